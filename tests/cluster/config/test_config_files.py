"""Files that people write: options, users, passwords and secrets."""

import hashlib
import re
import shlex
import subprocess

import pytest

from other_servers import ask, serving
from secure_cluster import write_secrets
from torc_cluster import BUILD, ROOT, Raw, free_port_base, pairs, run_node, running_server, wait_until
from users import LockedCluster, add_user, code, error, login, set_user, try_login


def restart(node):
    node.terminate()
    node.start()
    wait_until(lambda: node.ask("SET", "key", "value") == b"OK")


def test_files_as_editors_and_valkey_save_them(tmp_path):
    secret = "5e" * 32
    (tmp_path / "secret").write_text(secret + " \r\n", encoding="utf-16")
    (tmp_path / "password").write_text("pw \r\n \r\n", encoding="utf-8-sig")
    (tmp_path / "users").write_text(
        "user a on >pw ~* alldbs +@all -@array -vadd (db=1,2 +get) (resetdbs +ping)\n")
    (tmp_path / "1.conf").write_text(f"secret-file {tmp_path}/secret\naclfile /nothing", encoding="utf-16")
    (tmp_path / "2.conf").write_text(f"aclfile {tmp_path}/users\nrequirepass-file {tmp_path}/password")
    (tmp_path / "main").write_text(f"include {tmp_path}/*.conf\n")
    with LockedCluster(1, ["--config", tmp_path / "main"], ["pw "], room=2) as cluster:
        cluster.settle()
        assert "password ends with a blank" in cluster[0].log()
        assert try_login(cluster[0], "a", "pw") == b"OK"
        for text, cause in [("pw \r\n", ""), ("pw  \n", "the password in the file ends with a blank")]:
            (tmp_path / "login").write_text(text, encoding="utf-16")
            done = subprocess.run([BUILD / "client" / "torc-ring", "status", "--password-file",
                                   tmp_path / "login", "-s", f"127.0.0.1:{cluster[0].port}"],
                                  capture_output=True, text=True, check=False)
            assert cause in done.stderr and ("WRONGPASS" in done.stderr) == bool(cause)
        assert b"resetdbs" in cluster[0].ask("ACL", "LIST")[0]
        assert "Unknown command" in error(cluster[0].ask("ACL", "SETUSER", "b", "-flushal"))
        cluster.add("--secret-file", write_secrets(tmp_path / "clean", secret))
        cluster.wait_formed()
    (tmp_path / "2.conf").write_text(f"include {tmp_path}/main")
    status, output = run_node("--config", tmp_path / "main")
    assert status == 2 and "does a file include itself?" in output


def test_a_config_file_as_config_rewrite_leaves_it(tmp_path):
    path, digest = tmp_path / "valkey.conf", hashlib.sha256(b"pw").hexdigest()
    users = [f"user app on sanitize-payload #{digest} ~a* resetchannels db=1 -@all +get",
             f"user default on sanitize-payload #{digest} ~* &* +@all"]
    text = 'requirepass "pw"\ntls-ca-cert-file ""\ntls-session-caching yes\n' + "\n".join(users)
    path.write_text(text.replace("&*", "&* alldbs"))
    with LockedCluster(1, ["--config", path], ["pw"]) as cluster:
        assert cluster[0].ask("ACL", "LIST") == [line.encode() for line in users]
        assert "once all nodes" not in cluster[0].log()
        assert "no effect in Torc:\n    tls-session-caching" in cluster[0].log()
    (tmp_path / "acl").write_text("")
    for more, cause in [('user "b" on', "valkey.conf:6: user: write"),
                        ("user b on # why", "--config:3: Error"),
                        (f"aclfile {tmp_path}/acl", "not both"), ("user b " + "on " * 6000, "too long")]:
        path.write_text(f"{text}\n{more}")
        status, output = run_node("--config", path, "--port", free_port_base(1),
                                  "--state-dir", tmp_path / "state")
        assert status != 0 and cause in output


def test_acl_save_with_a_read_only_file(tmp_path):
    path = tmp_path / "users.acl"
    path.write_text("user a on >pw\n")
    with LockedCluster(1, ["--aclfile", path], []) as cluster:
        node = cluster[0]
        node.runner = ("unshare", "--map-root-user", "--mount", "sh", "-c",
                       'mount --bind -o ro "$0" "$0" && exec "$@"', str(tmp_path))
        restart(node)
        add_user(node, "b")
        assert node.ask("ACL", "SAVE") == b"OK"
        assert path.read_text() == "user a on >pw\n"
        add_user(node, "c")
        restart(node)
        assert node.ask("ACL", "USERS") == [b"a", b"b", b"c", b"default"]
        for text, users in [("user a wrong\n", [b"a", b"b", b"c"]), ("user a on >pw\n", [b"a", b"b"]),
                            ("user d\n", [b"d"]), ("user a on >pw\n", [b"a"])]:
            path.write_text(text)
            assert (node.ask("ACL", "LOAD") == b"OK") == ("wrong" not in text)
            assert node.ask("ACL", "USERS") == [*users, b"default"]


def run_import(log):
    command = shlex.split(re.search(r"torc-ring -s .*", log)[0])
    subprocess.run([BUILD / "client" / command[0], *command[1:]], check=True, capture_output=True)


@pytest.fixture(name="with_dump")
def with_dump_fixture(control_program, tmp_path):
    """The options of a node whose `dir` has a file of Redis."""
    with serving(control_program, "--dir", tmp_path, "--dbfilename", "my keys.rdb") as server:
        ask(server, "SET kept 1", "SAVE")
    (tmp_path / "redis.conf").write_text(f'dir {tmp_path}\ndbfilename "my keys.rdb"\n')
    return ["--config", tmp_path / "redis.conf"]


@pytest.mark.parametrize("more", ["", "--check-config", "--join 127.0.0.1:{port} --bootstrap yes"])
def test_a_founder_refuses_data_of_redis_and_names_the_steps(with_dump, new_cluster, tmp_path, more):
    port = free_port_base(1)
    for _ in range(2):  # the first try must not make it a member
        status, output = run_node(*with_dump, "--port", port, "--threads", 1, *more.format(port=port).split())
        assert status == 1 and "my keys.rdb has data of Redis" in output and "or remove 'dir'" in output
    moved = (tmp_path / "my keys.rdb").rename(tmp_path / "moved.rdb")
    node = new_cluster(1, with_dump)[0]
    run_import(output.replace(f":{port} import FILE", f":{node.port} import {shlex.quote(str(moved))}"))
    assert node.ask("GET", "kept") == b"1"


def test_a_joiner_and_a_member_start_beside_data_of_redis(with_dump, new_cluster):
    cluster = new_cluster(1)
    cluster[0].arguments += with_dump
    restart(cluster[0])
    cluster.add(*with_dump)
    cluster.wait_formed()
    for node in cluster.nodes:
        node.wait_for_log("my keys.rdb has data of Redis")
    run_import(cluster[1].log())
    assert cluster[0].ask("GET", "kept") == b"1"


def test_maxmemory_without_a_policy_evicts_nothing_until_the_file_has_one(new_cluster, tmp_path):
    path = tmp_path / "redis.conf"
    path.write_text("appendonly yes\nmaxmemory 40mb\n")
    node = new_cluster(1, ["--config", path, "--threads", 1])[0]
    node.ask("RPUSH", "queue", "job")
    replies = (node.ask("SET", number, bytes(100_000)) for number in range(800))
    assert code(next((reply for reply in replies if reply != b"OK"), None)) == "OOM"
    assert node.ask("LLEN", "queue") == 1 and b"evicted_keys:0\r" in node.ask("INFO", "stats")
    node.ask("FLUSHALL")
    restart(node)
    assert get(node, "maxmemory-policy") == ["noeviction"]
    path.write_text(path.read_text() + "maxmemory-policy allkeys-lru\n")
    restart(node)
    assert get(node, "maxmemory-policy") == ["allkeys-lru"]


def test_the_file_of_the_package_gives_a_cache(new_cluster):
    node = new_cluster(1, ["--config", ROOT / "deploy" / "torc.conf"])[0]
    assert get(node, "eviction", "persist") == ["s3fifo", "off"]


def test_a_file_with_a_unix_socket_and_no_port_gets_a_cure_that_fits(new_cluster, tmp_path):
    (tmp_path / "valkey.conf").write_text(f"log-format legacy\nport 0\nunixsocket {tmp_path}/s\n")
    status, output = run_node("--config", tmp_path / "valkey.conf")
    assert status == 2 and "Replace 0 with a port" in output and "tls" not in output
    node = new_cluster(1, ["--config", tmp_path / "valkey.conf"])[0]  # which gives --port
    assert get(node, "log-format") == ["text"] and (tmp_path / "s").is_socket()


def get(node, *names):
    return [node.ask("CONFIG", "GET", name)[1].decode() for name in names]


def wait_users_can_change(node):
    """A node that has just started needs its first lease and the cluster's settings for that."""
    wait_until(lambda: node.ask("SET", "key", 1) == node.ask("ACL", "SETUSER", "default") == b"OK")


def test_a_file_of_redis_8_starts_and_says_what_differs(new_cluster, tmp_path):
    (tmp_path / "redis.conf").write_text(
        "replicaof no one\nmaxmemory-policy allkeys-lrm\nnotify-keyspace-events KEAoc\n"
        "acl-pubsub-default allchannels\nmin-replicas-to-write 1\nmin-slaves-max-lag 0\n"
        "user app on >pw +@all\nuser deaf on >pw resetchannels +@all\n")
    node = new_cluster(1, ["--config", tmp_path / "redis.conf", "--threads", 1])[0]
    wait_until(lambda: node.ask("SET", "key", "without a replica") == b"OK")
    assert get(node, "maxmemory-policy", "notify-keyspace-events") == ["allkeys-lru", "AKE"]
    log = node.log()
    assert "conf:2: maxmemory-policy: Torc uses allkeys-lru" in log and "letters 'oc'" in log
    assert "no effect in Torc:\n    replicaof\n" in log
    with login(node, "app") as app, login(node, "deaf") as deaf:
        assert app.command("PUBLISH", "news", "x") == 0
        assert code(deaf.attempt("PUBLISH", "news", "x")) == "NOPERM"


def test_a_lag_of_zero_turns_the_check_of_replicas_off(new_cluster):
    cluster = new_cluster(2, ["--min-replicas-to-write", 2, "--threads", 1])
    keys = [f"key:{number}" for number in range(20)]
    for lag, expected in [(0, "OK"), (10, "NOREPLICAS")]:
        assert cluster[0].ask("CONFIG", "SET", "min-replicas-max-lag", lag) == b"OK"
        replies = [cluster[1].ask("SET", key, 1) for key in keys]
        assert {"OK" if reply == b"OK" else code(reply) for reply in replies} == {expected}


def test_new_users_get_channels_as_in_redis(control_program, new_cluster):
    def channels(server):
        return [re.findall(rb"&\S*?(?=[ )])|resetchannels", line) for line in server.command("ACL", "LIST")]

    cluster = new_cluster(2, ["--threads", 1])
    wait_users_can_change(cluster[1])
    with (running_server(control_program) as port, Raw(port) as theirs,
          cluster[0].raw() as first, cluster[1].raw() as ours):
        for line in ["ACL SETUSER before", "ACL SETUSER reset", "CONFIG SET acl-pubsub-default allchannels",
                     "ACL SETUSER before on (+get)", "ACL SETUSER reset reset", "ACL SETUSER new",
                     "ACL SETUSER few resetchannels &a (resetchannels &b)", "ACL SETUSER wrong &* &a",
                     "CONFIG SET acl-pubsub-default resetchannels", "ACL SETUSER new on",
                     "ACL SETUSER after"]:
            asked = first if line.startswith("CONFIG") else ours
            assert str(asked.attempt(*line.split())) == str(theirs.attempt(*line.split()))
            assert channels(ours) == channels(theirs), line


def test_a_pattern_narrows_the_channels_that_only_the_default_gave(new_cluster, tmp_path):
    def channels(name):
        user = pairs(node.ask("ACL", "GETUSER", name))
        return [user[b"channels"], *(pairs(selector)[b"channels"] for selector in user[b"selectors"])]

    (tmp_path / "redis.conf").write_text("acl-pubsub-default allchannels\nuser filed &a &b (&c) (+get)\n")
    node = new_cluster(1, ["--config", tmp_path / "redis.conf", "--threads", 1])[0]
    wait_users_can_change(node)
    assert channels("filed") == [b"&a &b", b"&c", b"&*"]
    for commands in (["&a"], ["reset &a"], ["on", "+get", "&a"]):
        node.ask("ACL", "DELUSER", "app")
        for rules in commands:
            set_user(node, "app", *rules.split())
        assert channels("app") == [b"&a"], commands
    for rule in ("allchannels", "&*"):
        set_user(node, "app", "reset", rule)
        assert "Try 'resetchannels'" in error(node.ask("ACL", "SETUSER", "app", "&a"))
    assert "Try 'resetchannels'" in error(node.ask("ACL", "SETUSER", "default", "&a"))
