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


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def init(*words, code=WELL, **options):
    done = subprocess.run([RING, "init", *words], capture_output=True, text=True, timeout=30 * PATIENCE,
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


@pytest.fixture
def made(tmp_path):
    init("c", *HOSTS, "--memory", "4gb")
    return tmp_path / "c"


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


def test_the_name_of_the_folder_stays_text(tmp_path):
    folder = tmp_path / "it's $(touch ran) `touch ran`; \"ü\" *"
    folder.mkdir()  # an empty folder is accepted
    printed = init(folder.name + "/", "n1")
    commands = re.search(r"    for host.*done\n", printed, re.DOTALL)[0] + re.search(r"    \. .*", printed)[0]
    script = f'ssh() {{ tar -t; }}\n{commands}\ncd /; cat "$TORC_TLS_CA"; env'
    said = subprocess.check_output(["sh", "-ec", script], text=True, timeout=30 * PATIENCE)
    assert "./torc.conf" in said and (folder / "ca.crt").read_text() in said
    assert "TORC_PASSWORD=" + (folder / "default.password").read_text() in said
    assert list(tmp_path.iterdir()) == [folder]


def test_a_second_run_writes_only_the_new_folder(made):
    (made / "notes").write_text("mine")
    (made / "app.password").write_text("rotated\n")
    before = snapshot(made)
    assert "nothing is written" in init("c", *HOSTS, "--memory", "8gb")
    printed = init("c", "10.0.0.4", *HOSTS)
    assert "rotated the secret" in printed and "for host in 10.0.0.4;" in printed
    assert {name.split("/")[0] for name in changed(before, snapshot(made))} == {"10.0.0.4"}
    new = made / "10.0.0.4"
    assert config(new) == {**config(made / HOSTS[0]), "announce": "10.0.0.4", "bootstrap": "no"}
    assert hashlib.sha256(b"rotated").hexdigest() in (new / "users.acl").read_text()
    init("c", "10.0.0.5", "--memory", "1.5 GB")
    assert config(made / "10.0.0.5")["memory"] == "1536mb"


@pytest.mark.parametrize("hosts", [[], HOSTS[1:2]])
def test_renewal_rewrites_only_certificates(made, hosts):
    before = snapshot(made)
    assert "warning" not in init("c", "--renew", *hosts)
    assert changed(before, snapshot(made)) == {f"{host}/{name}.crt" for host in hosts or HOSTS
                                               for name in ("ca", "node")}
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


REFUSALS = {
    "given twice": ["new a b a", "new a A", "new a:7001 a:7002", "new fd00::1 [fd00:0::1]", "c n n",
                    "c 10.0.0.1 10.0.0.1"],
    "no certificate can hold": ["new a a_b", "new bücher", "new *.a", "new a..b", "new a.", "new ..",
                                "new a-", "new :7001", "new a\nport", "new " + "a" * 64, f"new {LONG_NAME}b"],
    "four numbers": ["new 10.0.0.256", "new 010.0.0.1", "new 10.1", "new 0x7f000001", "new a 7001"],
    "of one machine": ["new 0.0.0.0", "new ::", "new 224.0.0.1", "new fe80::1"],
    "1024 to 55535": ["new a:", "new a:x", "new a:443", "new a:55536"],
    "argument of its own": ["new a,b", "new ../a", "new rediss://a"],
    "an IPv6 address": ["new a:1:2", "new [::1"],
    "loopback": ["new a localhost", "c 127.0.0.1"],
    "has this name": ["new env", "new app.password", "c ca.key"],
    "the folder comes first": ["10.0.0.1 10.0.0.2 10.0.0.3"],
    "the folder's path": ["a\nb a", "a\\n a", " a", "a" * 1025 + " a"],
    "neither empty nor a cluster's folder": [". a", "c/10.0.0.1 a", ". --renew"],
    "Not a directory": ["c/env a"],
    "with the port 7001": ["c 10.0.0.4 10.0.0.1:7002"],
    "has no machine 10.0.0.4": ["c --renew 10.0.0.1 10.0.0.4"],
    "missing or empty": ["new --renew"],
    "a host is missing": ["new", "c"],
    "is no size": ["new a --memory 4", "new a --memory much"],
    "not with": ["c --renew --memory 1gb", "new a -s a:1", "new a --password x", "new a --json"],
    "only with": ["new a --dry-run", "new a --replace"],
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
    ("10.0.0.3/node.key", "--renew"), ("10.0.0.2/torc.conf", "n")])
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
