"""Passwords: every port, limits before a login, options, and nodes that join, restart or were cut off."""

import hashlib
import shutil
import socket
import stat

import pytest

from data_samples import STATE_FOLDER
from netns import NetCluster, Network
from recovery import fast_arguments
from released import COMMITS
from secure_cluster import Keys, TlsCluster, write_secrets
from torc_cluster import REPLICA_PORT, Node, Raw, encode, free_port_base, parse_info, run_node, wait_until
from users import (EVERYTHING, LockedCluster, add_user, anonymous, code, error, http_get, login, set_user,
                   try_login)

PASSWORD = "open sesame"


@pytest.fixture(scope="module")
def locked(tmp_path_factory):
    path = tmp_path_factory.mktemp("password") / "password"
    path.write_bytes(PASSWORD.encode() + b"\r\n")
    with LockedCluster(2, ["--requirepass-file", path], [PASSWORD], room=3) as cluster:
        yield cluster


def restart(cluster, *nodes):
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start()
    cluster.wait_formed()


@pytest.mark.parametrize("direct", [False, True])
def test_both_client_ports_need_the_password(locked, direct):
    for node in locked.nodes:
        with anonymous(node, direct) as client:
            assert code(client.attempt("AUTH", "wrong")) == "WRONGPASS"
            assert code(client.attempt("PING")) == "NOAUTH"
            assert client.command("HELLO", 2, "AUTH", "default", PASSWORD, "SETNAME", "me")[0] == b"server"
            assert client.command("CLIENT", "GETNAME") == b"me"
            assert client.command("RESET") == b"RESET"
            assert code(client.attempt("PING")) == "NOAUTH"


def test_only_the_commands_for_logging_in_need_no_login(locked):
    answered = set()
    for command in locked[0].ask("COMMAND"):
        for name, arity, *_ in command[9] or [command]:
            words = name.split(b"|")
            with anonymous(locked[0]) as client:
                if "NOAUTH" not in str(client.attempt(*words, *["1"] * (abs(arity) - len(words)))):
                    answered.add(name)
    assert answered == {b"auth", b"item.noop", b"quit", b"reset", b"torc.seed"}


def test_the_http_port_follows_the_same_users(locked):
    node = locked[1]
    add_user(locked[0], "scraper", "+info")
    add_user(locked[0], "reader", "+@read", "~*")
    assert {http_get(node, path).status for path in ("/healthz", "/readyz", "/safe-to-stop")} <= {200, 503}
    assert http_get(node, "/view").getheader("WWW-Authenticate").startswith("Basic ")
    expected = {None: (401, 401), "default:wrong": (401, 401), "no colon": (401, 401),
                "reader:pw": (403, 403),
                "scraper:pw": (200, 403), f"default:{PASSWORD}": (200, 404), f":{PASSWORD}": (200, 404)}
    assert {who: tuple(http_get(node, path, who).status for path in ("/view", "/other"))
            for who in expected} == expected
    set_user(locked[0], "scraper", "off")
    assert http_get(node, "/view", "scraper:pw").status == 401
    wait_until(lambda: 429 in {http_get(node, "/view", "guesser:x").status for _ in range(20)})


@pytest.mark.parametrize("sent, last_words", [
    (b"*2\r\n$4\r\nAUTH\r\n$100000000\r\n", b"unauthenticated bulk length"),
    (b"*1000000\r\n", b"unauthenticated multibulk length"),
    (b"x" * 20000, b"unauthenticated bulk length"),
    (b"PING\r\n" * 1000, b"too many requests without a login"),
    (b"PING\r\nRESET\r\n" * 500, b"too many requests without a login")],
    ids=["bulk", "array", "inline", "many", "reset"])
def test_requests_before_a_login_are_small_and_few(locked, sent, last_words):
    with anonymous(locked[0]) as client:
        client.send(sent)
        lines = client.rest().splitlines()
    assert lines[-1].endswith(last_words) and len(lines) <= 65


def test_a_large_request_may_follow_auth_in_one_pipeline(locked):
    with anonymous(locked[0]) as client:
        client.send(encode("AUTH", PASSWORD) + encode("SET", "large", "x" * 200000))
        assert (client.reply(), client.reply()) == (b"OK", b"OK")


def test_a_client_that_never_logs_in_is_closed(locked):
    with locked[0].raw() as admin:
        assert admin.command("CONFIG", "SET", "login-timeout", 1) == b"OK"
        with locked[0].raw() as known, anonymous(locked[0]) as silent:
            assert silent.rest() == b""
            assert known.command("CONFIG", "SET", "login-timeout", 60) == b"OK"


def test_reset_does_not_extend_the_time_for_a_login(locked):
    with locked[0].raw() as admin:
        assert admin.command("CONFIG", "SET", "login-timeout", 1) == b"OK"
        with anonymous(locked[0]) as client:
            client.send(encode("PING"))
            client.socket.recv(1, socket.MSG_PEEK)  # its time is running
            assert admin.command("CONFIG", "SET", "login-timeout", 60) == b"OK"
            client.send(encode("RESET"))
            assert b"too many" not in client.rest()


def test_a_pool_may_reset_and_log_in_without_end(locked):
    with anonymous(locked[0]) as client:
        for _ in range(100):
            assert (client.command("RESET"), client.command("AUTH", PASSWORD)) == (b"RESET", b"OK")


def test_failed_logins_are_slowed_and_logged(locked):
    node = locked[0]
    add_user(node, "target", "+ping")
    add_user(node, "bystander", "+ping")
    guessers = [anonymous(node) for _ in range(60)]
    for number, client in enumerate(guessers):
        client.send(encode("AUTH", "target", f"guess-{number}"))
    guessers.pop().socket.close()  # while it waits
    # A random hash gives one other name in 4 096 the same limit, so two log in at the same time.
    with anonymous(node) as default, anonymous(node) as bystander:
        default.send(encode("AUTH", PASSWORD))
        bystander.send(encode("AUTH", "bystander", "pw"))
        assert b"OK" in (default.reply(), bystander.reply())
    assert {code(client.reply()) for client in guessers} == {"WRONGPASS", "TRYAGAIN"}
    assert try_login(node, "target", "pw") == b"OK"
    locked.settle()
    assert node.log().count(" as target") == 1
    assert "guess-" not in node.log()


def test_the_password_is_stored_and_shown_nowhere(locked):
    assert code(try_login(locked[0], PASSWORD, "default")) == "WRONGPASS"
    for node in locked.nodes:
        assert PASSWORD not in node.log() + str(node.ask("CONFIG", "GET", "*"))
        for path in node.state_dir.glob("*.state"):
            assert PASSWORD.encode() not in path.read_bytes()
            assert stat.S_IMODE(path.stat().st_mode) == 0o600


@pytest.mark.failover
def test_a_nodes_proof_opens_only_the_questions_of_a_join(locked):
    stored = hashlib.sha256(PASSWORD.encode()).hexdigest()
    proof = hashlib.sha256(f"torc.seed:{stored}".encode()).hexdigest()
    with anonymous(locked[1]) as client:
        assert client.command("TORC.SEED", "default", proof) == b"OK"
        assert "node_id" in parse_info(client.command("INFO", "torc"))
        assert {code(client.attempt(*words))
                for words in (["GET", "a"], ["INFO"], ["ACL", "LIST"])} == {"NOAUTH"}
    options = ["--requirepass", "other", "--secret-mode", "none", *locked.join_words()]
    stranger = Node(locked, 2, locked.base + 2, options).start()
    try:
        stranger.wait_for_log("it asks for a login")
    finally:
        stranger.kill()


@pytest.mark.failover
def test_options_count_when_they_are_new_and_undo_nothing_otherwise():
    with LockedCluster(2, fast_arguments(), []) as cluster:
        cluster[1].arguments += ["--requirepass", "first"]
        cluster.credentials = ["first"]
        restart(cluster, cluster[1])
        assert code(anonymous(cluster[0]).attempt("PING")) == "NOAUTH"
        assert cluster[1].ask("CONFIG", "GET", "requirepass") == [b"requirepass", b""]

        add_user(cluster[0], "app", "+ping")
        assert cluster[0].ask("CONFIG", "SET", "requirepass", "second") == b"OK"
        cluster.credentials = ["second"]
        restart(cluster, *cluster.nodes)
        assert code(try_login(cluster[1], "first")) == "WRONGPASS"
        assert "options does not count" in cluster[1].log()

        cluster[1].arguments[-1] = "third"
        cluster.credentials = ["third"]
        restart(cluster, cluster[1])
        assert code(try_login(cluster[0], "second")) == "WRONGPASS"
        assert try_login(cluster[1], "app", "pw") == b"OK"


@pytest.mark.failover
def test_an_acl_file_is_loaded_and_saved(tmp_path):
    path = tmp_path / "users.acl"
    lines = "\ufeff# people\r\nuser default off\r\n\r\nuser 100%admin on >pw ~* &* +@all\r\n"
    path.write_text(lines + "user old on >pw (+get ~a)", encoding="utf-8")
    with LockedCluster(2, ["--aclfile", path, *fast_arguments()], ["100%admin", "pw"]) as cluster:
        old, admin = login(cluster[1], "old"), cluster[1].raw()
        path.write_text(lines + "user new on >pw +nothing\n", encoding="utf-8")
        assert f"{path}:5: " in error(cluster[0].ask("ACL", "LOAD"))
        assert old.command("GET", "a") is None
        path.write_text(lines + "user new on >pw\n", encoding="utf-8")
        assert cluster[0].ask("ACL", "LOAD") == b"OK"
        assert old.rest() == b""
        assert admin.command("ACL", "USERS") == [b"100%admin", b"default", b"new"]

        assert admin.command("ACL", "SAVE") == b"OK"
        assert path.read_bytes().splitlines() == admin.command("ACL", "LIST")
        assert admin.command("ACL", "DELUSER", "new") == 1
        restart(cluster, *cluster.nodes)
        assert cluster[0].ask("ACL", "USERS") == [b"100%admin", b"default"]


@pytest.mark.parametrize("option, content, words", [
    ("--requirepass-file", None, "No such file"), ("--requirepass-file", "\n", "one line with a password"),
    ("--requirepass-file", "hunter2\nhunter2", "one line with a password"),
    ("--aclfile", None, "No such file"),
    ("--aclfile", "user a on hunter2", ":1: Error in"), ("--aclfile", "user a (>hunter2)", "Syntax error"),
    ("--aclfile", "\nhunter2", ":2: the line should start"),
    ("--aclfile", "user a\nuser a", "Duplicate user 'a'"),
    ("--aclfile", "user\0\0", "not a text file"),
    ("--config", "requirepass " + "hunter2" * 600, "4096 bytes")],
    ids=lambda value: str(value)[:20])
def test_a_bad_file_stops_the_start(tmp_path_factory, option, content, words):
    path = tmp_path_factory.mktemp("start") / "file"
    if content is not None:
        path.write_text(content)
    status, output = run_node("--port", free_port_base(1), "--state-dir", path.parent, option, path)
    assert status != 0 and words in output and str(path) in output and "hunter2" not in output


@pytest.mark.failover
def test_a_node_that_was_cut_off_serves_nobody_on_old_users():
    with Network(3) as network, NetCluster(network, fast_arguments()) as cluster:
        away, admin = cluster[2], cluster[0].raw()
        for name in ("app", "gone"):
            add_user(cluster[0], name, *EVERYTHING)
        app, gone = away.raw(), away.raw()
        assert (app.command("AUTH", "app", "pw"), gone.command("AUTH", "gone", "pw")) == (b"OK", b"OK")
        assert admin.command("CONFIG", "SET", "proxy-timeout-ms", 60000) == b"OK"
        network.isolate(2)
        wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1")
        assert admin.command("ACL", "DELUSER", "gone") == 1
        add_user(cluster[0], "gone", *EVERYTHING)  # another user of the same name
        set_user(cluster[0], "app", "-set", "resetpass", ">new")
        set_user(cluster[0], "default", ">locked")

        stranger, old, new = away.raw(), away.raw(), away.raw()
        app.send(encode("SET", "a", 1))
        stranger.send(encode("SET", "b", 1))
        old.send(encode("AUTH", "app", "pw"))
        new.send(encode("HELLO", 2, "AUTH", "app", "new") + encode("ACL", "WHOAMI"))
        wait_until(lambda: away.ask("CLIENT", "LIST", direct=True).count(b"cmd=set") == 2)
        network.heal()
        assert code(old.reply()) == "WRONGPASS"
        assert (new.reply()[0], new.reply()) == (b"server", b"app")
        assert code(app.reply()) in ("CLUSTERDOWN", "TRYAGAIN")
        assert b"+OK" not in stranger.rest() + gone.rest()
        assert admin.command("EXISTS", "a", "b") == 0


@pytest.mark.failover
def test_a_node_without_a_majority_lets_known_users_only_look_at_it():
    with LockedCluster(3, ["--requirepass", "pw", *fast_arguments()], ["pw"]) as cluster:
        assert cluster[0].ask("CONFIG", "SET", "proxy-timeout-ms", 500) == b"OK"
        for node in cluster.nodes[:2]:
            node.pause()
        wait_until(lambda: "missed changes" in str(cluster[2].ask("ACL", "LIST")))
        with login(cluster[2], "default") as client:
            assert "node_id" in parse_info(client.command("INFO"))
            assert http_get(cluster[2], "/view", "default:pw").status == 200
            assert http_get(cluster[2], "/", "default:pw").status == 200
            assert http_get(cluster[2], "/", "default:wrong").status == 401
            for path in "/dashboard/figures", "/dashboard/ring":
                assert http_get(cluster[2], path, "default:pw").status == 503
            assert {code(client.attempt(*words)) for words in (["GET", "a"], ["SUBSCRIBE", "a"], ["SHUTDOWN"],
                                                               ["AUTH", "wrong"])} == {"CLUSTERDOWN"}
            for node in cluster.nodes[:2]:
                node.resume()
            wait_until(lambda: client.command("GET", "a") is None)


@pytest.fixture
def outside():
    """Runs the test in a namespace; a client that connects to this address does not come from loopback."""
    with Network(1) as network, network.namespaces[0]:
        yield network.address(0)


def ask_from(host, node, *words):
    with Raw(node.port, host=host) as client:
        return client.attempt(*words)


@pytest.mark.failover
def test_protected_mode_refuses_clients_from_elsewhere(outside):
    options = ["--bind", "0.0.0.0", "--replica-port", REPLICA_PORT, *fast_arguments()]
    with LockedCluster(1, options, [], room=2) as cluster:
        node = cluster[0]
        restart(cluster, node)
        for port in (node.port, node.direct_port, node.replica_port):
            with Raw(port, host=outside) as client:
                client.send(encode("AUTH", "default", "x") + encode("SET", "a", 1))
                [line] = client.rest().splitlines()
                assert line.startswith(b"-DENIED")
                assert b"--requirepass-file" in line and b"--protected-mode no" in line
        paths = ("/healthz", "/view", "/safe-to-stop")
        assert [http_get(node, path, host=outside).status for path in paths] == [200, 403, 403]
        assert "running in protected mode" in node.log()
        joiner = Node(cluster, 1, cluster.base + 1, ["--join", f"{outside}:{node.port}"]).start()
        try:
            joiner.wait_for_log("it is in protected mode")
        finally:
            joiner.kill()

        assert node.ask("CONFIG", "SET", "protected-mode", "no") == b"OK"
        assert ask_from(outside, node, "GET", "a") is None
        assert node.ask("CONFIG", "SET", "protected-mode", "yes") == b"OK"
        assert node.ask("CONFIG", "SET", "requirepass", "pw") == b"OK"
        assert ask_from(outside, node, "AUTH", "pw") == b"OK"
        assert [http_get(node, path, host=outside).status for path in paths] == [200, 401, 401]


def test_the_secret_admits_nodes_but_no_clients(outside, tmp_path):
    options = ["--bind", "0.0.0.0", "--secret-file", write_secrets(tmp_path / "secret", "5e" * 32)]
    with LockedCluster(1, options, [], room=3) as cluster:
        cluster.join_words = lambda: ["--join", f"{outside}:{cluster[0].port}"]
        cluster.add()
        cluster.wait_formed()
        assert code(ask_from(outside, cluster[1], "PING")) == "DENIED"
        assert cluster[0].ask("CONFIG", "SET", "requirepass", "pw") == b"OK"
        cluster.credentials = ["pw"]
        late = cluster.add("--requirepass", "outdated")
        late.wait_for_log("options does not count")
        assert ask_from(outside, late, "AUTH", "pw") == b"OK"
        assert code(ask_from(outside, late, "AUTH", "outdated")) == "WRONGPASS"


@pytest.mark.failover
@pytest.mark.sample
def test_a_cluster_of_the_first_release_gets_no_protected_mode(outside):
    """That release had no settings file, and served clients from elsewhere."""
    with LockedCluster(1, ["--bind", "0.0.0.0", "--cluster-name", "kept"], []) as cluster:
        node = cluster[0]
        assert node.terminate() == 0
        shutil.copyfile(STATE_FOLDER / f"{COMMITS[0][:12]}.state", node.state_dir / "node.state")
        (node.state_dir / "settings.state").unlink()
        for _ in range(2):  # the second start has the settings that the first has written
            node.start().wait_answers()
            wait_until(lambda: ask_from(outside, node, "SET", "key", "value") == b"OK")
            assert node.terminate() == 0


def test_a_required_certificate_passes_protected_mode(outside, tmp_path):
    with TlsCluster(Keys(tmp_path), 1, ["--bind", "0.0.0.0", "--tls-clients", "required"],
                    plain=True) as cluster:
        assert code(ask_from(outside, cluster[0], "PING")) == "DENIED"
        with Raw(cluster[0].tls_port, host=outside) as client:
            client.socket = cluster.context.wrap_socket(client.socket, server_hostname="127.0.0.1")
            assert client.command("PING") == b"PONG"
