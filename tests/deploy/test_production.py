"""An operator follows docs/production.md, and then the pages that it links to, with their own commands.

test_fleet.py has "Change torc.conf", and the other tasks of docs/machines.md."""

import itertools
import json
import re
import ssl
import textwrap
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from operators import (ALIAS, APPLY, BACK_UP, CHECK_BACKUPS, FENCED, INIT, KEYS, LOOK, MOVE_TIMER, SHELL,
                       blocks_of, commands_of, empty_site, read_page, start)
from torc_cluster import ROOT, parse_info, wait_until

pytestmark = pytest.mark.failover

PAGE = read_page("production.md")
SETTINGS, = FENCED.findall(PAGE)
DRILL, = blocks_of("backup.md", "Rehearse a restore")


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
    printed = start(site)
    assert APPLY in printed and LOOK in printed
    runs = site.runs()
    for script in (INIT, APPLY, LOOK, MOVE_TIMER, BACK_UP):
        site.twice(script)
    assert site.runs() == runs
    hours = site.machines[site.hosts[1]].run("systemctl show --property TimersCalendar torc-backup.timer")
    assert re.findall(r"OnCalendar=\S+ (\S+)", hours) == ["15:00:00"]

    site.set("written", "after the backup")
    for said in site.twice(CHECK_BACKUPS):
        assert len(re.findall(rf"^string +{len(KEYS)} ", said, re.MULTILINE)) == 2
    site.assert_only_the_keys()
    return printed


def check_the_checklist(site, printed):
    for host in site.hosts:
        assert parse_info(site.ask("INFO", "security", host=host))["secret_mode"] == "require"
        assert site.ask("CONFIG", "GET", "maxmemory", host=host)[1] == b"%d" % (4 << 30)
        machine = site.machines[host]
        modes = machine.run("find /etc/torc -mindepth 1 -printf '%u:%g %m\\n'")
        assert set(modes.splitlines()) == {"root:torc 640"}
        assert (site.folder / "secret").read_text().strip() not in machine.run("journalctl")
        checked = machine.run("runuser -u torc -- torc-node --config /etc/torc/torc.conf --check-config 2>&1")
        assert "warning" not in checked
        listening = set(re.findall(r":(\d+) ", machine.run("ss -Hlntu"))) - {"22"}
        assert listening == set(re.search(rf"^ +([\d ]+) {host}$", printed, re.MULTILINE)[1].split())
        assert "TLS" in site.machines.attempt(f"redis-cli -h {host} -p 7001 ping").stdout
        assert "NOAUTH" in site.shell(f"command redis-cli --tls --cacert $TORC_TLS_CA -h {host} -p 7001 ping")
    for user, command in (("app", "FLUSHALL"), ("app", "CONFIG GET port"), ("monitor", "GET key:0"),
                          ("backup", "DEL key:0")):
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
        assert client.get("key:0") == b"saved"
    assert "redis_version" in parse_info(site.ask("INFO", user="app"))
    assert site.ask("ROLE", user="app")[0] == b"master"


def see_one_server(site):
    """StackExchange.Redis takes a server for a cluster if INFO says so, or if CLUSTER NODES is answered."""
    for host in site.hosts:
        with site.connect(host, "app") as raw:
            assert str(raw.attempt("CLUSTER", "NODES")) == "ERR This instance has cluster support disabled"
            info = parse_info(raw.command("INFO"))
            assert (info["redis_mode"], info["role"]) == ("standalone", "master")


def run_the_cluster_commands_of_other_pages(site):
    pages = "".join(read_page(path.name) for path in (ROOT / "docs").glob("*.md"))
    lines = re.findall(r"^ +(redis-cli .* cluster (?:info|nodes|slots|shards))$", pages, re.MULTILINE)
    assert lines
    for line in lines:
        assert re.search("cluster_state:ok|myself,master", site.shell(line)), line


def add_a_machine(site):
    site.ask("ACL", "SETUSER", "made-by-command")
    host = site.machines.install()
    site.twice("".join(commands_of("Add a machine", "machines.md")))
    site.wait_well()
    assert b"made-by-command" in site.ask("ACL", "USERS", host=host)


def renew_the_certificates(site):
    before = {host: site.certificate_of(host) for host in site.hosts}
    command, = blocks_of("tls.md", "Renew a certificate")
    runs = site.runs()
    site.twice(command)
    assert site.runs() == runs
    for host in site.hosts:
        wait_until(lambda host=host: site.certificate_of(host) != before[host], 30)
        assert parse_info(site.ask("INFO", "security", host=host))["failed_reloads"] == "0"


def add_the_name_of_a_balancer(site):
    with pytest.raises(ssl.SSLCertVerificationError, match="Hostname mismatch"):
        site.connect(site.hosts[0], "app", name="cache.example.com")
    command, = blocks_of("tls.md", "A load balancer's name")
    site.twice(command)
    reach_all_by_that_name(site)


def reach_all_by_that_name(site):
    def is_reached(host):
        with site.connect(host, "app", name="cache.example.com") as raw:
            return raw.command("GET", "key:0") == b"saved"

    for host in site.hosts:
        wait_until(lambda host=host: is_reached(host), 30)


def rotate_the_password(site, loads):
    old = site.password("app")
    add, revoke = blocks_of("users.md", "Rotate a password")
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


def test_from_installed_machines_to_production_and_beyond(tmp_path):
    with empty_site(tmp_path, 4) as site, ThreadPoolExecutor(3) as pool:
        check_the_checklist(site, follow_the_page(site))
        connect_as_libraries_do(site)
        run_the_cluster_commands_of_other_pages(site)

        loads = [Load(site, host, pool) for host in site.hosts]
        try:
            add_the_name_of_a_balancer(site)
            add_a_machine(site)
            renew_the_certificates(site)
            reach_all_by_that_name(site)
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
        see_one_server(site)  # also at the added machine


def client_of_the_page(site):
    """The page's Python, which must have the page's settings."""
    code = re.search(r"^```python\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)[1]
    names = {}
    exec(code.replace("mycluster/", f"{site.folder}/"), names)
    assert [f"{host}:{port}" for host, port in names["sentinels"]] == re.findall(r"\S+:\d+", SETTINGS)
    for word in re.findall(r"(?:name|certificate|user|file) +(\S+)$", SETTINGS, re.MULTILINE):
        assert f'"{word}"' in code
    return names["cache"]


def test_the_application_and_the_backups_survive_each_machine(tmp_path):
    with empty_site(tmp_path) as site:
        assert textwrap.indent(SETTINGS, "    ") in start(site)
        cache = client_of_the_page(site)
        site.shell(MOVE_TIMER + BACK_UP)
        for round_, host in enumerate(site.hosts):
            site.machines.power_off(host)
            with site.machines.operator:
                wait_until(lambda: cache.set("written", round_) and cache.dbsize() == len(KEYS) + 1, 60)
                assert set(cache.mget(KEYS)) == {b"saved"}
            survivor = next(other for other in site.hosts[:2] if other != host)
            said = site.shell(CHECK_BACKUPS.replace(" ".join(site.hosts[:2]), survivor))
            assert re.search(rf"^string +{len(KEYS)} ", said, re.MULTILINE)
            site.machines.power_on(host)
            site.wait_well()
        cache.connection_pool.disconnect()


def test_the_page_with_all_suggested_options(tmp_path):
    """One of them requires certificates of the clients, and so of torc-ring and of the backups."""
    with empty_site(tmp_path) as site:
        command, = blocks_of("tls.md", "Client certificates")
        site.machines.run(INIT + command + r"sed -i 's/^#\([a-z]\)/\1/' mycluster/*/torc.conf" + "\n" + APPLY)
        site.client = "shop"
        site.wait_well()
        wait_until(lambda: site.ask("CONFIG", "GET", "persist")[1] == b"everysec", 30)
        site.shell(BACK_UP)
        assert "No such file" in site.machines.attempt(SHELL + CHECK_BACKUPS).stdout

        site.fill()
        site.shell(BACK_UP)
        site.ask("FLUSHALL")
        site.shell(BACK_UP)  # the newest files now have no keys
        site.ask("SET", "key:0", "live")
        assert len(re.findall(rf"^string +{len(KEYS)} ", site.shell(CHECK_BACKUPS), re.MULTILINE)) == 2
        for _ in range(2):
            said = site.shell(DRILL.replace("prefixes\n", "prefixes\ncommand redis-cli -p 7501 dbsize\n"))
            assert said.endswith(f"\n{len(KEYS)}\n"), said
        assert (site.ask("DBSIZE"), site.ask("GET", "key:0")) == (1, b"live")

        options = re.search(r"add `(--cert .*)` to the alias", PAGE)[1]
        ping = f"redis-cli -h {site.hosts[0]} -p 7001 ping"
        assert site.shell(ALIAS.replace("--tls", f"--tls {options}") + ping) == "PONG\n"
        site.shell("torc-fleet secret mycluster")

        site.client = None
        with pytest.raises((OSError, EOFError)):
            site.ask("PING")


def test_the_folder_that_a_release_has_written_works(tmp_path, old):
    """Only init is that of the release."""
    with empty_site(tmp_path, 4) as site:
        start(site, INIT.replace("torc-ring", str(old.ring)))
        assert site.shell(APPLY).count("is up to date") == 3
        site.shell(BACK_UP + CHECK_BACKUPS)
        connect_as_libraries_do(site)
        add_the_name_of_a_balancer(site)
        add_a_machine(site)
        renew_the_certificates(site)
        reach_all_by_that_name(site)
        site.twice("torc-fleet secret mycluster")
        site.twice(f"torc-fleet retire mycluster {site.hosts.pop(0)} --yes")
