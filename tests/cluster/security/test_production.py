"""An operator follows docs/production.md, and then the pages that it links to, with their own commands."""

import itertools
import json
import re
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from installed_machines import TORC_ID, machines
from released import each_of, from_level
from torc_cluster import ROOT, Raw, parse_info, wait_until

INDENTED = re.compile(r"(?<=\n\n)(?: {4}.*\n)+")
FENCED = re.compile(r"^```text\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def read_page(name):
    return (ROOT / "docs" / name).read_text().replace("10.0.0.", "10.77.0.")


def blocks_of(name, heading):
    return FENCED.findall(read_page(name).split(f"# {heading}\n")[1].split("\n#")[0])


def loop_in(text):
    return re.search(r"^    for host .*?^    done\n", text, re.MULTILINE | re.DOTALL)[0]


PAGE = read_page("production.md")
INIT, COPY, LOOK, ALIAS, BACK_UP, RESTORE = INDENTED.findall(PAGE)
SHELL = LOOK.splitlines(keepends=True)[0] + ALIAS


def test_the_page_has_at_most_15_commands():
    """The loop counts once for each machine, and a pipeline is one command."""
    in_loop = COPY.replace("|\n", "|").splitlines()[1:-1]
    assert len((INIT + LOOK + ALIAS + BACK_UP + RESTORE).splitlines()) + 3 * len(in_loop) <= 15


class Site:
    def __init__(self, made):
        self.machines = made
        self.hosts = made.hosts
        self.folder = made.folder / "mycluster"

    def password(self, user):
        return (self.folder / f"{user}.password").read_text().strip()

    def connect(self, host, user, password=None):
        context = ssl.create_default_context(cafile=self.folder / "ca.crt")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        with self.machines.operator:
            raw = Raw(7001, 30, host)
        raw.socket = context.wrap_socket(raw.socket, server_hostname=host)
        raw.command("AUTH", user, password or self.password(user))
        return raw

    def ask(self, *words, user="default", host=None):
        with self.connect(host or self.hosts[0], user) as raw:
            return raw.command(*words)

    def shell(self, script):
        return self.machines.run(SHELL + script)

    def wait_well(self):
        def is_well():
            info = parse_info(self.ask("CLUSTER", "INFO"))
            return (int(info["cluster_size"]) == len(self.hosts) and info["cluster_ring_changing"] == "0"
                    and self.machines.attempt(LOOK).returncode == 0)
        wait_until(is_well, 90)

    def certificate_of(self, host):
        with self.connect(host, "default") as raw:
            return raw.socket.getpeercert(binary_form=True)


class Load:
    """Writes at one machine without retries, on a connection that stays and on ever new ones."""

    def __init__(self, site, host, pool):
        self.site, self.host = site, host
        self.password = site.password("app")
        self.keys = []
        self.stopping = threading.Event()
        self.future = pool.submit(self.write)

    def write(self):
        with self.site.connect(self.host, "app", self.password) as old:
            while not self.stopping.wait(0.02):
                keys = [f"{self.host}:{len(self.keys) + i}" for i in range(20)]
                with self.site.connect(self.host, "app", self.password) as new:
                    for key, raw in zip(keys, itertools.cycle([old, new])):
                        assert raw.command("INCR", key) == 1
                self.keys += keys

    def wait_for_a_new_login(self):
        for _ in range(2):  # the first round may have logged in already
            count = len(self.keys)
            wait_until(lambda count=count: len(self.keys) > count or self.future.done(), 60)
        assert not self.future.done(), self.future.result()


def follow_the_page(site):
    printed = site.machines.run(INIT)
    assert loop_in(printed) == COPY and LOOK in printed
    site.machines.run(COPY)
    site.wait_well()

    url = site.machines.run("echo " + re.search(r"rediss://.*", printed)[0])
    assert [url.replace(site.password("app"), "PASSWORD")] == FENCED.findall(PAGE)
    with site.machines.operator, redis.from_url(url.strip(), ssl_ca_certs=site.folder / "ca.crt") as client:
        client.mset({"lost": "saved", "changed": "saved"})
        site.shell(BACK_UP)
        client.delete("lost")
        client.set("changed", "later")
        site.shell(RESTORE)
        assert client.mget("lost", "changed") == [b"saved", b"saved"]
    return printed


def check_the_checklist(site, printed):
    for host in site.hosts:
        assert parse_info(site.ask("INFO", "security", host=host))["secret_mode"] == "require"
        assert site.ask("CONFIG", "GET", "maxmemory", host=host)[1] == b"%d" % (4 << 30)
        for path in (site.machines.folder / host / "etc/torc").iterdir():
            state = path.stat()
            assert (state.st_uid, state.st_gid, state.st_mode & 0o777) == (0, TORC_ID, 0o640), path
        checked = site.machines.run(f"ssh {host} setpriv --reuid torc --regid torc --clear-groups "
                                    "torc-node --config /etc/torc/torc.conf --check-config")
        assert "warning" not in checked
        listening = set(re.findall(r":(\d+) ", site.machines.run(f"ssh {host} ss -Hlntu")))
        assert listening == set(re.search(rf"^ +([\d ]+) {host}$", printed, re.MULTILINE)[1].split())
        assert "TLS" in site.machines.attempt(f"redis-cli -h {host} -p 7001 ping").stdout
        assert "NOAUTH" in site.shell(f"command redis-cli --tls --cacert $TORC_TLS_CA -h {host} -p 7001 ping")
    for user, command in (("app", "FLUSHALL"), ("app", "CONFIG GET port"), ("monitor", "GET lost"),
                          ("backup", "DEL lost")):
        with pytest.raises(redis.ResponseError, match="NOPERM"):
            site.ask(*command.split(), user=user)
    site.shell("torc-ring status --user monitor --password-file mycluster/monitor.password")
    for path in ("/", "/metrics"):
        site.shell(f"curl -sSf --noproxy '*' --cacert $TORC_TLS_CA -u monitor:{site.password('monitor')} "
                   f"https://{site.hosts[0]}:9001{path}")


def connect_as_libraries_do(site):
    with site.machines.operator, redis.RedisCluster(
            site.hosts[0], 8001, username="app", password=site.password("app"), ssl=True,
            ssl_ca_certs=site.folder / "ca.crt") as client:
        assert client.get("lost") == b"saved"
    assert "redis_version" in parse_info(site.ask("INFO", user="app"))
    assert site.ask("ROLE", user="app")[0] == b"master"


def add_a_machine(site):
    site.ask("ACL", "SETUSER", "made-by-command")
    host = site.machines.install()
    command, = blocks_of("operations.md", "Add a node")
    site.shell(loop_in(site.shell(command)))
    site.wait_well()
    assert b"made-by-command" in site.ask("ACL", "USERS", host=host)


def renew_the_certificates(site):
    before = {host: site.certificate_of(host) for host in site.hosts}
    command, = blocks_of("security.md", "Renew a certificate")
    site.shell(loop_in(site.shell(command)))
    for host in site.hosts:
        wait_until(lambda host=host: site.certificate_of(host) != before[host], 30)
        assert parse_info(site.ask("INFO", "security", host=host))["failed_reloads"] == "0"


def rotate_the_password(site, loads):
    old = site.password("app")
    add, revoke = blocks_of("security.md", "Rotate a password")
    site.shell(add)
    for load in loads:
        load.wait_for_a_new_login()
        load.password = site.password("app")
        load.wait_for_a_new_login()
    site.shell(revoke)
    site.ask("ACL", "LOAD")
    for host in site.hosts:
        with pytest.raises(redis.ResponseError, match="WRONGPASS"):
            site.connect(host, "app", old)


def use_every_verb(site):
    """Some verbs open connections of their own."""
    for words in ("events", "links", "prefixes", "curve", "slots k", "check", "report report.tar.gz",
                  "export all.rdb", f"plan drain {site.hosts[3]}:7001", "group add jobs rq: --yes",
                  "tenant set pages --db 1 --limit 1gb --yes", "delete 'lo*' --yes", "watch"):
        site.shell(f"torc-ring {words}")
    assert len(json.loads(site.shell("torc-ring status --json"))["nodes"]) == 4


@pytest.mark.failover
def test_from_installed_machines_to_production_and_beyond(tmp_path):
    with machines(4, tmp_path) as made, ThreadPoolExecutor(3) as pool:
        for _ in range(3):
            made.install()
        site = Site(made)
        check_the_checklist(site, follow_the_page(site))
        connect_as_libraries_do(site)

        loads = [Load(site, host, pool) for host in site.hosts]
        try:
            add_a_machine(site)
            renew_the_certificates(site)
            rotate_the_password(site, loads)
            for load in loads:
                load.wait_for_a_new_login()
        finally:
            for load in loads:
                load.stopping.set()
        for load in loads:
            load.future.result()
            assert set(site.ask("MGET", *load.keys, user="app", host=site.hosts[3])) == {b"1"}
        print(sum(len(load.keys) for load in loads), "writes")
        use_every_verb(site)


@pytest.mark.failover
def test_the_page_with_the_suggested_options_and_no_keys(tmp_path):
    with machines(3, tmp_path) as made:
        for _ in range(3):
            made.install()
        site = Site(made)
        made.run(INIT + r"sed -i 's/^#\([a-z]\)/\1/' mycluster/*/torc.conf" + "\n" + COPY)
        site.wait_well()
        wait_until(lambda: site.ask("CONFIG", "GET", "persist")[1] == b"everysec", 30)
        site.shell(BACK_UP + RESTORE)


@pytest.mark.failover
@pytest.mark.upgrade
@each_of(from_level(6))
def test_the_folder_that_a_release_has_written_works(tmp_path, old):
    """Only init is that of the release. Its folder is no stored sample, because certificates expire."""
    with machines(4, tmp_path) as made:
        for _ in range(3):
            made.install()
        site = Site(made)
        made.run(loop_in(made.run(INIT.replace("torc-ring", str(old.ring)))))
        site.wait_well()
        site.ask("SET", "lost", "saved", user="app")
        site.shell(BACK_UP)
        site.ask("DEL", "lost", user="app")
        site.shell(RESTORE)
        connect_as_libraries_do(site)
        add_a_machine(site)
        renew_the_certificates(site)


def test_the_examples_of_the_manual_take_their_server_from_the_environment():
    """The exceptions are for ./dev up, a pod, a node outside the cluster, and lines that speak of TLS."""
    pages = [*(ROOT / "docs").glob("*.md"), ROOT / "docs" / "man" / "torc-ring.1"]
    lines = [line for page in pages for line in page.read_text().splitlines() if "torc-ring -s " in line]
    assert [line for line in lines if not re.search(r"build/client/|kubectl|stray\.rdb|--tls", line)] == []
