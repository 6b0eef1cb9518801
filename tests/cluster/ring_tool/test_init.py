"""The files of torc-ring init. tests/cluster/security/test_production.py runs a cluster on them."""

import hashlib
import re
import resource
import shutil
import signal
import socket
import subprocess

import pytest

from ring_tool import PROBLEM, RING, USAGE, WELL
from torc_cluster import PATIENCE, free_port_base

HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
DAY_S = 86400
LOOPBACK = {"localhost", "127.0.0.1", "0:0:0:0:0:0:0:1"}


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def init(*words, code=WELL, ring=RING, **options):
    done = subprocess.run([ring, "init", *words], capture_output=True, text=True, timeout=30 * PATIENCE,
                          check=False, **options)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def openssl(words):
    return subprocess.run(["openssl", *words.split()], capture_output=True, check=False).returncode == 0


def snapshot(folder):
    """A file that is written again differs, even with the same content."""
    return {str(path.relative_to(folder)): path.is_file() and (path.read_bytes(), path.stat().st_ctime_ns)
            for path in folder.rglob("*")}


def changed(before, after):
    return {name for name in before.keys() | after.keys() if before.get(name) != after.get(name)}


def config(folder):
    return dict(re.findall(r"^(\w\S*) (.*)", (folder / "torc.conf").read_text(), re.MULTILINE))


def names_of(folder):
    text = subprocess.check_output(["openssl", "x509", "-in", folder / "node.crt", "-noout", "-ext",
                                    "subjectAltName"], text=True)
    names = [name.split(":", 1)[1] for name in text.splitlines()[1].strip().split(", ")]
    assert len(names) == len(set(names)) and LOOPBACK <= set(names)
    return set(names) - LOOPBACK


def is_client(name, folder="c"):
    check = f"verify -x509_strict -CAfile {folder}/ca.crt -purpose %s {folder}/clients/{name}.crt"
    return openssl(check % "sslclient") and not openssl(check % "sslserver")


def public_key(words):
    return subprocess.check_output(["openssl", *words.split()])


@pytest.fixture
def made(tmp_path):
    init("c", *HOSTS, "--memory", "4gb")
    return tmp_path / "c"


def test_the_config_file_gives_a_cache(made, new_cluster):
    elsewhere = re.compile(r"^(port|bind|announce|join|bootstrap|tls-|\S+-port |\S+ /).*", re.MULTILINE)
    (made / "here.conf").write_text(elsewhere.sub("", (made / HOSTS[0] / "torc.conf").read_text()))
    node = new_cluster(1, ["--config", made / "here.conf"])[0]
    assert node.ask("CONFIG", "GET", "memory")[1] == b"%d" % (4 << 30)
    assert node.ask("CONFIG", "GET", "eviction")[1] == b"s3fifo"


def test_secrets_stay_where_they_belong(tmp_path):
    printed = init("c", *HOSTS, "--memory", "4gb", umask=0)
    folder = tmp_path / "c"
    assert "warning" not in printed and max(map(len, printed.splitlines())) <= 80
    for path in tmp_path.rglob("*"):
        assert path.stat().st_mode & 0o777 == (0o700 if path.is_dir() else 0o600), path
    secrets = {path.name: path.read_text().strip()
               for path in [folder / "ca.key", folder / "secret", *folder.glob("*.password")]}
    assert len(set(secrets.values())) == 6
    assert not any(secret in printed + (folder / "env").read_text() for secret in secrets.values())
    for host in HOSTS:
        everything = "".join(path.read_text() for path in (folder / host).iterdir())
        assert {name for name in secrets if secrets[name] in everything} == {"secret", "backup.password"}
    assert len({(folder / host / "node.key").read_text() for host in HOSTS}) == 3


def test_it_contacts_no_machine():
    port = free_port_base(1)
    with socket.create_server(("127.0.0.1", port)) as listener:
        init("c", f"127.0.0.1:{port}", env={"TORC_SERVER": f"127.0.0.1:{port}"})
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()


LONG_NAME = ".".join(["a" * 63] * 3 + ["b" * 61])
LONG_CLIENT = "a." + "b" * 62


@pytest.mark.parametrize("given, host, join, bind, check", [
    ("10.0.0.1:6380", "10.0.0.1", "10.0.0.1:6380", "0.0.0.0", "ip"),
    ("Cache-1.Example", "cache-1.example", "cache-1.example:7001", "0.0.0.0", "hostname"),
    (LONG_NAME, LONG_NAME, LONG_NAME + ":7001", "0.0.0.0", "hostname"),
    ("FD00:0::1", "fd00::1", "[fd00::1]:7001", "::", "ip"),
    ("[fd00::1]:7002", "fd00::1", "[fd00::1]:7002", "::", "ip"),
    ("127.0.0.2", "127.0.0.2", "127.0.0.2:7001", "127.0.0.2", "ip"),
], ids=["port", "name", "long", "ipv6", "ipv6-port", "loopback"])
def test_kinds_of_host(tmp_path, given, host, join, bind, check):
    printed = init("c", given)
    assert "without --memory" in printed and "needs three machines" in printed
    options = config(tmp_path / "c" / host)
    assert (options["announce"], options["join"], options["bind"]) == (host, join, bind)
    assert openssl(f"verify -x509_strict -purpose sslserver -CAfile c/ca.crt -verify_{check} {host} "
                   f"c/{host}/node.crt")


def test_only_listed_nodes_may_found_a_large_cluster(tmp_path):
    hosts = [f"n{i}" for i in range(7)]
    init("c", *hosts)
    for host in hosts:
        options = config(tmp_path / "c" / host)
        assert options["join"] == "n0:7001,n1:7001,n2:7001,n3:7001,n4:7001"
        assert (options["bootstrap"] == "yes") == (host in options["join"])


def test_an_added_machine_also_names_the_newest_machines(made):
    def join_of(number):
        options = config(made / f"10.0.0.{number}")
        assert options["bootstrap"] == "no"
        return [int(last) for last in re.findall(r"(\d+):7001", options["join"])]

    init("c", "10.0.0.4", "10.0.0.5", "10.0.0.6")
    assert [join_of(number) for number in (4, 5, 6)] == [[1, 2, 3, 5, 6], [1, 2, 3, 4, 6], [1, 2, 3, 4, 5]]
    for number in range(7, 14):
        init("c", f"10.0.0.{number}")
    assert join_of(7) == [1, 2, 3, 4, 5, 6]
    assert join_of(13) == [1, 2, 3, 4, 5, 9, 10, 11, 12]


def test_the_longest_join_fits_its_line(tmp_path):
    hosts = [letter + LONG_NAME[1:] for letter in "abcdefghijklmnopqrst"]
    init("c", *hosts[:10])
    init("c", *hosts[10:])
    join = config(tmp_path / "c" / hosts[10])["join"]
    assert len(join.split(",")) == 10 and len(join) <= 4095


def test_the_name_of_the_folder_stays_text(tmp_path):
    folder = tmp_path / "it's $(touch ran) `touch ran`; \"ü\" *"
    folder.mkdir()  # an empty folder is accepted
    printed = init(folder.name + "/", "n1")
    commands = re.search(r"    torc-fleet apply (.*\n)", printed)[1] + re.search(r"    \. .*", printed)[0]
    script = f'find {commands}\ncd /; cat "$TORC_TLS_CA"; env'
    said = subprocess.check_output(["sh", "-ec", script], text=True, timeout=30 * PATIENCE)
    assert "/n1/torc.conf" in said and (folder / "ca.crt").read_text() in said
    assert "TORC_PASSWORD=" + (folder / "default.password").read_text() in said
    assert list(tmp_path.iterdir()) == [folder]


def test_a_second_run_writes_only_the_new_folder(made):
    (made / "notes").write_text("mine")
    (made / "app.password").write_text("rotated\n")
    before = snapshot(made)
    assert "nothing is written" in init("c", *HOSTS, "--memory", "8gb")
    printed = init("c", "10.0.0.4", *HOSTS)
    assert "1 new machine" in printed and "\n    torc-fleet apply c\n" in printed
    assert {name.split("/")[0] for name in changed(before, snapshot(made))} == {"10.0.0.4"}
    new = made / "10.0.0.4"
    assert config(new) == {**config(made / HOSTS[0]), "announce": "10.0.0.4", "bootstrap": "no"}
    assert hashlib.sha256(b"rotated").hexdigest() in (new / "users.acl").read_text()
    init("c", "10.0.0.5", "--memory", "1.5 GB")
    assert config(made / "10.0.0.5")["memory"] == "1536mb"


@pytest.mark.parametrize("edit", ["", "memory much\n", 'announce "10.0.0.1" # quoted\n'],
                         ids=["same", "damaged", "quoted"])
def test_a_copy_of_a_folder_is_no_machine(made, edit):
    copies = ["10.0.0.1.bak", "0-old"]
    for name in copies:
        shutil.copytree(made / HOSTS[0], made / name)
        with open(made / name / "torc.conf", "a") as file:
            file.write(edit)
    before = snapshot(made)
    for words in ("10.0.0.4", "--renew", "--shared-name lb", "--client shop"):
        printed = init("c", *words.split())
        assert max(map(len, printed.splitlines())) <= 80
        for name in copies:
            assert f"warning: the folder {name} is skipped" in printed and printed.count(name) == 1
    assert config(made / "10.0.0.4")["join"] == config(made / HOSTS[0])["join"]
    assert not any(name.startswith(tuple(copies)) for name in changed(before, snapshot(made)))


@pytest.mark.parametrize("line", ["announce 192.0.2.1", "announce clients", "announce ../c/10.0.0.1", ""])
def test_a_machine_whose_announce_was_edited_is_still_renewed(made, line):
    path = made / "10.0.0.2/torc.conf"
    path.write_text(path.read_text().replace("announce 10.0.0.2", line))
    printed = init("c", "--renew")
    assert "certificates of 3 machines" in printed and "warning" not in printed


@pytest.mark.parametrize("user, password, doubt", [
    ("app", "hush ", "ends with a blank"), ("backup", "\thush", "begins with a blank"),
    ("default", '"hush"', "includes the quotes")])
def test_a_doubtful_password_is_named_and_kept(made, user, password, doubt):
    (made / f"{user}.password").write_text(password + "\n")
    printed = init("c", "new")
    assert re.findall(rf"warning: the password in (\S+) {doubt}", printed) == [f"{user}.password"]
    assert "hush" not in printed and max(map(len, printed.splitlines())) <= 80
    digest = hashlib.sha256(password.encode()).hexdigest()
    assert f"user {user} on #{digest} " in (made / "new/users.acl").read_text()


@pytest.mark.parametrize("hosts", [[], HOSTS[1:2]])
def test_renewal_rewrites_only_certificates(made, hosts):
    before = snapshot(made)
    assert "warning" not in init("c", "--renew", *hosts)
    expected = {f"{host}/{name}.crt" for host in hosts or HOSTS for name in ("ca", "node")}
    assert changed(before, snapshot(made)) == expected | (set() if hosts else {"clients/operator.crt"})
    assert (made / HOSTS[1] / "node.crt").read_bytes() != before[f"{HOSTS[1]}/node.crt"][0]
    assert openssl(f"x509 -in c/{HOSTS[1]}/node.crt -checkend {729 * DAY_S}")


def test_an_old_authority_is_renewed_and_its_clients_go_on(made):
    assert openssl("x509 -in c/ca.crt -key c/ca.key -days 30 -out old.crt")
    shutil.copy("old.crt", made / "ca.crt")
    assert "--renew first" in init("c", "10.0.0.4", code=USAGE)
    assert "to all clients" in init("c", "--renew")
    assert openssl(f"x509 -in c/ca.crt -checkend {3649 * DAY_S}")
    for authority in ("old.crt", "c/ca.crt"):
        assert openssl(f"verify -x509_strict -CAfile {authority} c/10.0.0.1/node.crt")


@pytest.mark.parametrize("port, sentinel", [("", 26379), (":7001", 26379), (":6380", 9380)])
def test_a_new_cluster_has_sentinel_and_prints_all_addresses(tmp_path, port, sentinel):
    printed = init("c", *(host + port for host in HOSTS))
    for host in HOSTS:
        assert config(tmp_path / "c" / host)["sentinel-port"] == str(sentinel)
        assert f" {host}:{sentinel}\n" in printed and re.search(rf" {sentinel} .* {host}\n", printed)


@pytest.mark.parametrize("line, same_port, other_port", [
    ("", None, None), ("sentinel-port 0", None, None), ("sentinel-port 26379", "26379", "10002"),
    ('sentinel-port "5000" # ours', "5000", "10002")])
def test_an_added_machine_gets_the_sentinel_setting(made, line, same_port, other_port):
    for path in made.glob("*/torc.conf"):
        path.write_text(path.read_text().replace("sentinel-port 26379", line))
    init("c", "same", "other:7002")
    assert config(made / "same").get("sentinel-port") == same_port
    assert config(made / "other").get("sentinel-port") == other_port


def hiding(folder):
    return {path.parent.name for path in folder.glob("*/torc.conf")
            if config(path.parent).get("cluster-commands") == "no"}


def test_a_hidden_cluster_stays_hidden_when_it_grows(tmp_path):
    words = ["c", *HOSTS, "--memory", "4gb", "--hide-cluster"]
    for _ in range(2):
        assert "warning" not in init(*words)
    assert "--hide-cluster" not in init("c", "plain") + init("c", "flagged", "--hide-cluster")
    assert hiding(tmp_path / "c") == {*HOSTS, "plain", "flagged"}


@pytest.mark.parametrize("line, hides", [
    ("", False), ("cluster-commands yes", False), ("cluster-commands no\ncluster-commands yes", False),
    ("cluster-commands no", True), ('cluster-commands "No" # for the shop', True)])
def test_an_added_machine_follows_a_cluster_that_was_hidden_by_hand(made, line, hides):
    for path in made.glob("*/torc.conf"):
        path.write_text(path.read_text().replace("#cluster-commands no", line))
    init("c", "new")
    assert ("new" in hiding(made)) == hides


@pytest.mark.parametrize("words", [[], HOSTS, ["new"], ["--renew"], ["--client", "shop"]], ids=" ".join)
def test_it_says_when_hiding_comes_too_late(made, words):
    printed = init("c", *words, "--hide-cluster")
    assert "--hide-cluster has no effect" in printed and "CONFIG SET cluster-commands no" in printed
    assert hiding(made) == set()


def test_shared_names_reach_all_machines_and_stay(tmp_path):
    folder = tmp_path / "c"
    init("c", "a", "--shared-name", "Cache.Example")
    init("c", "b")
    assert names_of(folder / "b") == {"b", "cache.example"}
    before = snapshot(folder)
    words = ["c", "new", "--shared-name", "10.0.0.9", "--shared-name", "cache.example"]
    assert re.findall(r"of (\d+ .*?machines?)", init(*words)) == ["2 machines", "1 new machine"]
    assert {name for name in changed(before, snapshot(folder)) if not name.startswith("new")} == {
        "a/ca.crt", "a/node.crt", "b/ca.crt", "b/node.crt"}
    before = snapshot(folder)
    assert "nothing is written" in init(*words) and snapshot(folder) == before
    init("c", "--renew")
    for host in ("a", "b", "new"):
        assert names_of(folder / host) == {host, "cache.example", "10.0.0.9"}


def test_a_name_that_was_added_by_hand_stays_with_its_machine(made):
    assert openssl("req -config /dev/null -x509 -subj /CN=mine -CA c/ca.crt -CAkey c/ca.key "
                   "-key c/10.0.0.1/node.key -out c/10.0.0.1/node.crt "
                   "-addext subjectAltName=IP:10.0.0.1,DNS:*.mine.example,URI:spiffe://mine")
    init("c", "--renew")
    init("c", "--shared-name", "lb")
    (made / "10.0.0.2/node.crt").unlink()  # a new machine does not need it
    init("c", "new")
    assert names_of(made / "10.0.0.1") == {"10.0.0.1", "*.mine.example", "spiffe://mine", "lb"}
    assert names_of(made / "new") == {"new", "lb"}


def test_a_client_gets_its_certificate_once(made):
    before = snapshot(made)
    assert "c/clients/shop.crt" in init("c", "--client", "Shop", "--client", "shop", "--client", LONG_CLIENT)
    assert changed(before, snapshot(made)) == {f"clients/{name}.{kind}" for name in ("shop", LONG_CLIENT)
                                               for kind in ("crt", "key")}
    assert is_client("shop") and is_client(LONG_CLIENT)
    before = snapshot(made)
    assert "already" in init("c", "--client", "shop")
    assert snapshot(made) == before

    (made / "clients/shop.crt").unlink()
    before = snapshot(made)
    assert "'c/clients/shop.key'" in init("c", "--client", "shop", "--shared-name", "lb", code=PROBLEM)
    assert snapshot(made) == before


def test_renewal_needs_no_key_of_a_client_and_skips_other_files(made):
    init("c", "--client", "shop")
    init("other", "a")
    shutil.move(made / "clients/shop.key", ".")
    shutil.copy(made / "ca.crt", made / "clients")
    shutil.copy("other/clients/operator.crt", made / "clients/foreign.crt")
    before = snapshot(made / "clients")
    assert "c/clients/shop.crt" in init("c", "--renew")
    assert changed(before, snapshot(made / "clients")) == {"operator.crt", "shop.crt"}
    assert is_client("shop")
    assert public_key("x509 -in c/clients/shop.crt -noout -pubkey") == public_key("pkey -in shop.key -pubout")


def test_what_it_prints_fits_80_columns(made):
    for words in ("new a b c --client shop", "c 10.0.0.4 --shared-name lb --client shop", "c --client shop",
                  "c 10.0.0.4", "c --renew", "c --hide-cluster", "--help", "--h"):
        assert max(map(len, init(*words.split()).splitlines())) <= 80, words


@pytest.mark.upgrade
def test_the_folder_of_a_release_takes_every_option(tmp_path, old):
    folder = tmp_path / "c"
    init("c", *HOSTS, ring=old.ring)
    before = snapshot(folder)
    init("c", "--renew")
    init("c", "--shared-name", "lb", "--client", "shop")
    init("c", "10.0.0.4")
    assert all(name.endswith(".crt") for name in changed(before, snapshot(folder)) & before.keys())
    for host in [*HOSTS, "10.0.0.4"]:
        assert names_of(folder / host) == {host, "lb"}
        assert config(folder / host).keys() == config(folder / HOSTS[0]).keys()
    assert is_client("shop")


REFUSALS = {
    "given twice": ["new a b a", "new a A", "new a:7001 a:7002", "new fd00::1 [fd00:0::1]", "c n n",
                    "c 10.0.0.1 10.0.0.1"],
    "no certificate can hold": ["new a a_b", "new bücher", "new *.a", "new a..b", "new a.", "new ..",
                                "new a-", "new :7001", "new a\nport", "new " + "a" * 64, f"new {LONG_NAME}b",
                                "c --shared-name *.a", "c --client a_b", "c --client ..", "c --client ",
                                "new a --shared-name $(a)", "c --client a\nb"],
    "one host name": ["c --shared-name a,DNS:b", "c --shared-name a:443", "c --shared-name [fd00::1]:7001",
                      "c --client ../a", "c --client a --client rediss://b"],
    "at most 64": [f"c --client {LONG_CLIENT}b"],
    "at most 16": ["c" + " --client a" * 17],
    "four numbers": ["new 10.0.0.256", "new 010.0.0.1", "new 10.1", "new 0x7f000001", "new a 7001"],
    "of one machine": ["new 0.0.0.0", "new ::", "new 224.0.0.1", "new fe80::1"],
    "1024 to 55535": ["new a:", "new a:x", "new a:443", "new a:55536"],
    "argument of its own": ["new a,b", "new ../a", "new rediss://a"],
    "an IPv6 address": ["new a:1:2", "new [::1"],
    "loopback": ["new a localhost", "c 127.0.0.1"],
    "has this name": ["new env", "new app.password", "c ca.key", "new clients"],
    "the folder comes first": ["10.0.0.1 10.0.0.2 10.0.0.3"],
    "the folder's path": ["a\nb a", "a\\n a", " a", "a" * 1025 + " a"],
    "neither empty nor a cluster's folder": [". a", "c/10.0.0.1 a", ". --renew"],
    "Not a directory": ["c/env a"],
    "with the port 7001": ["c 10.0.0.4 10.0.0.1:7002"],
    "has no machine 10.0.0.4": ["c --renew 10.0.0.1 10.0.0.4"],
    "missing or empty": ["new --renew", "new --client a", "new --shared-name a", "new --hide-cluster"],
    "a host is missing": ["new", "c"],
    "is no size": ["new a --memory 4", "new a --memory much"],
    "not with": ["c --renew --memory 1gb", "new a -s a:1", "new a --password x", "new a --json"],
    "only with": ["new a --dry-run", "new a --replace", "c --client a --memory 1gb"],
}


def test_bad_input_is_refused_and_nothing_is_written(made, tmp_path):
    before = snapshot(tmp_path)
    for reason, lines in REFUSALS.items():
        for line in lines:
            said = init(*line.split(" "), code=USAGE)
            assert reason in said and said.count("\n") == 1, line
    assert snapshot(tmp_path) == before


@pytest.mark.parametrize("name, word", [
    ("ca.key", "--renew"), ("ca.crt", "n"), ("secret", "n"), ("app.password", "n"),
    ("10.0.0.3/node.key", "--renew"), ("10.0.0.2/torc.conf", "n"), ("10.0.0.2/node.crt", "n"),
    ("clients/operator.crt", "--renew")])
def test_a_damaged_file_is_named(made, name, word):
    (made / name).write_text("")
    before = snapshot(made)
    assert f"'c/{name}'" in init("c", word, code=USAGE)
    assert snapshot(made) == before


def test_a_folder_without_machines_founds_no_second_cluster(made):
    for host in HOSTS:
        shutil.rmtree(made / host)
    assert "its cluster is unknown" in init("c", "10.0.0.4", code=USAGE)


def test_a_failed_write_leaves_nothing(tmp_path):
    def limit_files():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (900, 900))  # too little only for a long name

    assert f"cannot write 'c/{LONG_NAME}" in init("c", LONG_NAME, code=PROBLEM, preexec_fn=limit_files)
    assert snapshot(tmp_path) == {}
