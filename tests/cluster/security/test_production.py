"""An operator follows docs/production.md, and then the pages that it links to, with their own commands."""

import contextlib
import itertools
import json
import os
import re
import socket
import ssl
import textwrap
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from installed_machines import TORC_ID, machines
from torc_cluster import ROOT, Raw, parse_info, wait_until

INDENTED = re.compile(r"(?<=\n\n)(?: {4}.*\n)+")
FENCED = re.compile(r"^```text\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def read_page(name):
    return (ROOT / "docs" / name).read_text().replace("10.0.0.", "10.77.0.")


def blocks_of(name, heading):
    return FENCED.findall(read_page(name).split(f"# {heading}\n")[1].split("\n#")[0])


def loop_in(text):
    return re.search(r"^    for host .*?^    done\n", text, re.MULTILINE | re.DOTALL)[0]


def commands_of(heading):
    """A test has no terminal at which torc-ring could ask."""
    section = PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return INDENTED.findall(section.replace("--watch", "--watch --yes"))


PAGE = read_page("production.md")
INIT, = commands_of("1. Write the files")
COPY, LOOK, ALIAS = commands_of("2. Start the nodes")
MOVE_TIMER, BACK_UP = commands_of("4. Back up every day")
CHECK_BACKUPS, = commands_of("5. Check the backups")
CHANGE, = commands_of("Change torc.conf")
GO_AWAY, COME_BACK = commands_of("Take a machine away for a day")
RETIRE, = commands_of("Retire a machine")
UPDATE_LIST, = commands_of("Update the list of machines")
ADD_THREE, DRAIN_THREE = commands_of("Replace all machines")
NEW_ADDRESS, = commands_of("Change a machine's address")
ROTATE, = commands_of("Rotate the secret")
IMPATIENT_CHANGE = CHANGE.replace("seconds=600", "seconds=1")
SHELL = LOOK.splitlines(keepends=True)[0] + ALIAS
SETTINGS, = FENCED.findall(PAGE)
DRILL, = blocks_of("backup.md", "Rehearse a restore")
KEYS = {f"key:{number}": "saved" for number in range(2000)}


class Site:
    def __init__(self, made):
        self.machines = made
        self.hosts = made.hosts
        self.folder = made.folder / "mycluster"
        self.client = None  # whose certificate the connections show

    def password(self, user):
        return (self.folder / f"{user}.password").read_text().strip()

    def connect(self, host, user, password=None, name=None, client=None, port=7001):
        context = ssl.create_default_context(cafile=self.folder / "ca.crt")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        if client := client or self.client:
            context.load_cert_chain(*(self.folder / f"clients/{client}.{kind}" for kind in ("crt", "key")))
        with self.machines.operator:
            raw = Raw(port, 30, host)
        raw.socket = context.wrap_socket(raw.socket, server_hostname=name or host)
        raw.command("AUTH", user, password or self.password(user))
        return raw

    def ask(self, *words, user="default", host=None):
        with self.connect(host or self.hosts[0], user) as raw:
            return raw.command(*words)

    def cluster_info(self):
        with self.connect(self.hosts[0], "default", port=8001) as raw:
            return parse_info(raw.command("CLUSTER", "INFO"))

    def shell(self, script):
        return self.machines.run(SHELL + script)

    def wait_well(self):
        def is_well():
            info = self.cluster_info()
            return (int(info["cluster_size"]) == len(self.hosts) and info["cluster_ring_changing"] == "0"
                    and self.machines.attempt(LOOK).returncode == 0)
        wait_until(is_well, 90)

    def fill(self):
        self.ask("MSET", *itertools.chain(*KEYS.items()), user="app")

    def assert_all_keys(self):
        assert self.ask("MGET", *KEYS, user="app") == [value.encode() for value in KEYS.values()]

    def assert_only_the_keys(self):
        self.assert_all_keys()
        assert self.ask("DBSIZE") == len(KEYS)

    def option(self, name, host=None):
        return self.ask("CONFIG", "GET", name, host=host)[1].decode()

    def members(self):
        status = json.loads(self.machines.attempt(SHELL + "torc-ring status --json").stdout)
        return {node["host"]: node for node in status["nodes"]}

    def pids(self):
        return [self.machines.pid(host) for host in self.hosts]

    def twice(self, script):
        """The second run restarts no node, and all keys stay. Returns what the two runs print."""
        first = self.shell(script)
        pids = self.pids()
        second = self.shell(script)
        assert self.pids() == pids
        self.assert_all_keys()
        return first, second

    def edit(self, script, host="*"):
        self.machines.run(f"sed -i '{script}' mycluster/{host}/torc.conf")

    def config_on(self, host):
        return (self.machines.folder / host / "etc/torc/torc.conf").read_text()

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


@contextlib.contextmanager
def empty_site(folder, room=3):
    with machines(room, folder) as made:
        for _ in range(3):
            made.install()
        yield Site(made)


def start(site, init=INIT):
    printed = site.machines.run(init)
    site.machines.run(loop_in(printed))
    site.wait_well()
    site.fill()
    return printed


def init_of(release):
    """The page's command, without the option that the last release lacks."""
    return INIT.replace("torc-ring", str(release.ring)).replace(" --hide-cluster", "")


def follow_the_page(site):
    printed = start(site)
    assert loop_in(printed) == COPY and LOOK in printed
    pids = site.pids()
    site.edit("$a clients-max 77")
    for script in (INIT, COPY, LOOK, MOVE_TIMER, BACK_UP):
        site.twice(script)
    assert site.pids() == pids and "clients-max" not in site.config_on(site.hosts[0])

    site.ask("SET", "written", "after the backup")
    for said in site.twice(CHECK_BACKUPS):
        assert len(re.findall(rf"^string +{len(KEYS)} ", said, re.MULTILINE)) == 2
    first, second = site.twice(CHANGE)
    assert (first.count("restarts"), second.count("is up to date")) == (3, 3)
    for host in site.hosts:
        assert site.ask("CONFIG", "GET", "clients-max", host=host)[1] == b"77"
    assert site.ask("DBSIZE") == len(KEYS) + 1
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
    pages = read_page("operations.md") + read_page("runbook.md")
    lines = re.findall(r"^ +(redis-cli .* cluster (?:info|nodes|slots|shards))$", pages, re.MULTILINE)
    assert lines
    for line in lines:
        assert re.search("cluster_state:ok|myself,master", site.shell(line)), line


def add_a_machine(site):
    site.ask("ACL", "SETUSER", "made-by-command")
    host = site.machines.install()
    command, = blocks_of("operations.md", "Add a node")
    site.twice(loop_in(site.twice(command)[0]))
    site.wait_well()
    assert b"made-by-command" in site.ask("ACL", "USERS", host=host)


def renew_the_certificates(site):
    before = {host: site.certificate_of(host) for host in site.hosts}
    command, = blocks_of("security.md", "Renew a certificate")
    site.twice(loop_in(site.twice(command)[1]))
    for host in site.hosts:
        wait_until(lambda host=host: site.certificate_of(host) != before[host], 30)
        assert parse_info(site.ask("INFO", "security", host=host))["failed_reloads"] == "0"


def add_the_name_of_a_balancer(site):
    with pytest.raises(ssl.SSLCertVerificationError, match="Hostname mismatch"):
        site.connect(site.hosts[0], "app", name="cache.example.com")
    command, = blocks_of("security.md", "A load balancer's name")
    site.twice(loop_in(site.twice(command)[0]))
    reach_all_by_that_name(site)


def reach_all_by_that_name(site):
    def is_reached(host):
        with site.connect(host, "app", name="cache.example.com") as raw:
            return raw.command("GET", "key:0") == b"saved"

    for host in site.hosts:
        wait_until(lambda host=host: is_reached(host), 30)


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


@pytest.mark.failover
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


@pytest.mark.failover
def test_the_first_loop_leaves_members_alone_that_serve_nothing(tmp_path):
    with empty_site(tmp_path) as site:
        start(site)
        pids = site.pids()
        for place in range(3):
            site.machines.network.isolate(place)
        for host in site.hosts:
            wait_until(lambda host=host: site.machines.attempt(
                f"ssh {host} systemctl -q is-active torc-node").returncode != 0, 30)
        assert site.machines.run(COPY).count("is left alone") == 3 and site.pids() == pids
        site.machines.network.heal()
        site.wait_well()
        site.assert_all_keys()


@pytest.mark.failover
def test_a_mistyped_address_and_a_mistyped_option_are_corrected(tmp_path):
    with empty_site(tmp_path) as site:
        made = site.machines
        made.run(INIT.replace(site.hosts[2], "10.77.0.33"))
        made.run(COPY.replace(f" {site.hosts[2]}", ""))
        made.run("rm -r mycluster" + "".join(f"; ssh {host} rm -f /etc/torc/secret" for host in site.hosts))
        made.run(INIT)
        site.edit("$a memroy 1gb", site.hosts[1])
        said = made.attempt(COPY).stdout
        assert "memroy" in said and f"{site.hosts[1]} is not set up" in said
        site.edit("/memroy/d")
        assert made.run(COPY).count("is left alone") == 1
        site.wait_well()


@pytest.mark.failover
def test_a_change_ends_at_the_first_failure(tmp_path):
    with empty_site(tmp_path) as site:
        start(site)
        first, second, third = site.hosts

        def refusal(change=CHANGE, host=first):
            done = site.machines.attempt(change)
            assert done.returncode == 1 and f"stopped at {host}" in done.stdout, done.stdout
            assert site.pids()[1:] == pids[1:] and "# edited" not in site.config_on(second)
            return done.stdout

        pids = site.pids()
        site.edit("$a memroy 1gb # edited")
        assert "memroy" in refusal() and site.pids() == pids and "memroy" not in site.config_on(first)

        site.edit("s/^memroy 1gb/clients-max 77/")
        site.machines.power_off(third)
        wait_until(lambda: site.cluster_info()["cluster_nodes_down"] == "1", 30)
        assert "No route to host" in refusal(host=third)
        assert site.pids() == pids
        site.machines.power_on(third)
        site.wait_well()

        pids = site.pids()
        site.edit("$a memcached-port 11211")
        with site.machines.network.namespaces[0]:
            taken = socket.create_server(("", 11211))  # which the check of the file cannot know
        with taken:
            refusal()
        site.twice(CHANGE)
        assert all("# edited" in site.config_on(host) for host in site.hosts)


@pytest.mark.failover
def test_a_second_run_brings_a_wrong_file_to_no_further_node(tmp_path):
    """Once the others have replaced the first node, /safe-to-stop no longer holds the loop back."""
    with empty_site(tmp_path, 4) as site, contextlib.ExitStack() as taken:
        made = site.machines
        start(site, INIT.replace(" --memory", f" {made.install()} --memory"))
        site.ask("CONFIG", "SET", "replace-after", 1)
        first, second = site.hosts[:2]
        pids = site.pids()
        site.edit("$a memcached-port 11211")
        for place in range(4):
            with made.network.namespaces[place]:
                taken.enter_context(socket.create_server(("", 11211)))
        for _ in range(2):
            ask = f"ssh {second} curl -s http://127.0.0.1:9001/safe-to-stop"
            wait_until(lambda ask=ask: made.run(ask) == "safe\n", 60)
            said = made.attempt("set +e\n" + CHANGE).stdout  # as in a terminal
            assert f"stopped at {first}" in said and site.pids()[1:] == pids[1:]
        taken.close()
        site.twice(CHANGE)
        site.wait_well()
        site.assert_only_the_keys()


@pytest.mark.failover
def test_the_first_loop_reports_a_node_that_exits(tmp_path):
    with empty_site(tmp_path) as site:
        made = site.machines
        made.run(INIT)
        with made.network.namespaces[1]:
            old_sentinel = socket.create_server(("", 26379))
        with old_sentinel:
            for _ in range(2):
                said = made.attempt("set +e\n" + COPY).stdout  # as in a terminal
                assert "port 26379" in said and re.findall(r"(\S+) is not set up", said) == [site.hosts[1]]
        assert made.run(COPY).count("is left alone") == 2
        site.wait_well()
        site.fill()
        assert site.twice(COPY)[0].count("is left alone") == 3


def starve(site, host):
    """Gives the node too little memory for its kept keys, so that it runs but does not serve."""
    site.edit("s/^memory .*/memory 64mb/", host)
    done = site.machines.attempt(CHANGE.replace("timeout $seconds", "timeout 10"))
    assert done.returncode == 1 and f"stopped at {host}" in done.stdout, done.stdout
    wait_until(lambda: "--memory" in site.machines.attempt(LOOK).stdout, 60)
    assert site.machines.runs(host)


@pytest.mark.failover
def test_a_node_that_runs_but_does_not_serve_is_repaired(tmp_path):
    large = [f"large:{number}" for number in range(1500)]
    with empty_site(tmp_path) as site:
        start(site, INIT + "sed -i '$a eviction none' mycluster/*/torc.conf")
        first, second, third = site.hosts
        with site.connect(first, "app") as raw:
            for key in large:
                raw.command("SET", key, os.urandom(100_000))
        starve(site, second)
        pids = site.pids()
        site.edit("$a clients-max 77", first)
        assert f"stopped at {second}" in site.machines.attempt(IMPATIENT_CHANGE).stdout
        assert site.pids() == pids

        site.edit("s/^memory .*/memory 2gb/")
        said, again = site.twice(CHANGE)
        assert re.findall(r"(\S+) restarts", said) == [second, first, third]
        assert again.count("is up to date") == 3
        site.wait_well()
        assert site.ask("DBSIZE") == len(KEYS) + len(large) and site.ask("EXISTS", *large) == len(large)


@pytest.mark.failover
def test_a_node_that_does_not_serve_is_not_restarted_while_it_is_needed(tmp_path):
    with empty_site(tmp_path, 5) as site:
        made = site.machines
        start(site, INIT.replace(" --memory", f" {made.install()} {made.install()} --memory"))
        pids = site.pids()
        site.edit("$a clients-max 77", site.hosts[3])
        health = f"ssh {site.hosts[0]} curl -s http://127.0.0.1:9001/cluster-health"

        def look():
            down_count = int(site.cluster_info()["cluster_nodes_down"])
            return down_count, made.run(health) == "all slots are served\n"

        # First another node is down too. Then the node is the only one, but has the only copies.
        for copies, places, are_all_served in ((3, (3, 4), True), (1, (3,), False)):
            site.shell(f"torc-ring copies {copies} --watch --yes")
            for place in places:
                made.network.isolate(place)
            wait_until(lambda wanted=(len(places), are_all_served): look() == wanted, 60)
            assert f"stopped at {site.hosts[3]}" in made.attempt(CHANGE.replace("=600", "=3")).stdout
            assert site.pids() == pids
            made.network.heal()
            site.wait_well()
            site.assert_only_the_keys()


@pytest.mark.failover
def test_a_machine_returns_with_another_address(tmp_path):
    old, new = "10.77.0.3", "10.77.0.13"
    with empty_site(tmp_path, 13) as site:
        made = site.machines
        start(site, INIT + "sed -i '$a clients-max 77' mycluster/*/torc.conf")
        node_id, pids = site.members()[old]["id"], site.pids()
        made.power_off(old)
        made.change_address(old, new)
        made.power_on(new)

        mistaken = made.attempt(SHELL + NEW_ADDRESS.replace(new, site.hosts[1]))
        assert mistaken.returncode == 1 and "is not the machine" in mistaken.stdout
        made.run(SHELL + NEW_ADDRESS.replace(new, site.hosts[1]).replace(old, site.hosts[1]))
        assert (site.folder / site.hosts[1] / "node.key").exists()
        wait_until(lambda: site.cluster_info()["cluster_state"] == "ok"
                   and site.members()[old]["status"] != "up", 60)
        for step in (NEW_ADDRESS, UPDATE_LIST, CHANGE):
            site.twice(step)
        site.wait_well()
        site.twice(NEW_ADDRESS + UPDATE_LIST + CHANGE)
        assert site.members()[new]["id"] == node_id and site.pids()[:2] == pids[:2]
        assert site.option("clients-max", new) == "77"
        made.run(f"ssh {new} systemctl start torc-backup.service")
        assert_lists_name_all_machines(site)
        site.assert_only_the_keys()


def assert_lists_name_all_machines(site):
    addresses = ",".join(sorted(f"{host}:7001" for host in site.hosts))
    assert site.shell("echo $TORC_SERVER") == f"rediss://{addresses}\n"
    assert {path.parent.name for path in site.folder.glob("*/torc.conf")} == set(site.hosts)
    for host in site.hosts:
        assert f"\njoin {addresses}\n" in site.config_on(host)
        assert site.config_on(host) == (site.folder / host / "torc.conf").read_text()


def retire(site, host):
    site.hosts.remove(host)
    # The shell may point at machines that are gone, or at another cluster.
    site.twice("TORC_SERVER=rediss://10.77.0.1:7002\n" + RETIRE.replace("10.77.0.1", host))
    site.twice(UPDATE_LIST)
    assert set(site.members()) == set(site.hosts) and not site.machines.runs(host)
    assert_lists_name_all_machines(site)
    site.assert_only_the_keys()


def reinstall(site, host):
    """The machine has only its folder to find the cluster by."""
    node_id = site.members()[host]["id"]
    site.machines.reinstall(host)
    site.machines.run(re.sub("for host in .*;", f"for host in {host};", COPY))
    wait_until(lambda: site.members().get(host, {"id": node_id})["id"] != node_id, 60)
    site.wait_well()
    site.assert_only_the_keys()


@pytest.mark.failover
def test_all_machines_are_replaced(tmp_path):
    with empty_site(tmp_path, 6) as site:
        start(site)
        old_hosts = list(site.hosts)
        for _ in range(3):
            site.machines.install()
        site.twice(loop_in(site.twice(ADD_THREE)[0]))
        site.twice(UPDATE_LIST)
        site.wait_well()
        site.twice(DRAIN_THREE)
        for host in old_hosts:
            retire(site, host)
        reinstall(site, site.hosts[1])


@pytest.mark.failover
def test_machines_are_retired_one_by_one_alive_or_dead(tmp_path):
    with empty_site(tmp_path, 6) as site:
        made = site.machines
        start(site)
        first, second, third = site.hosts
        for _ in range(3):
            made.run(loop_in(made.run(f"torc-ring init mycluster {made.install()}")))
            site.wait_well()
        site.shell(f"torc-ring move key key:0 {first}:7001 {second}:7001 --watch --yes")

        # Without an answer to its question, or without the cluster, the recipe touches nothing.
        for script in (RETIRE.replace(" --yes", ""), RETIRE.replace("--json", "--json -s 10.77.0.1:7002")):
            assert made.attempt(SHELL + script).returncode != 0
            assert made.runs(first) and (site.folder / first).exists()
        for wrong in ("", f"{first}/"):
            assert "has no machine" in site.shell(RETIRE.replace(f"host={first}", f"host={wrong}"))

        retire(site, first)
        left = {path.name for path in (made.folder / first / "etc/torc").iterdir()}
        assert "torc.conf" in left and not left & {"secret", "node.key", "backup.password"}
        retire(site, second)
        site.wait_well()
        made.power_off(third)
        wait_until(lambda: site.members()[third]["status"] == "down", 30)
        retire(site, third)
        site.wait_well()
        reinstall(site, site.hosts[0])


def secrets_of(site):
    """What the nodes have loaded, and what their files and the folder have."""
    ids = {parse_info(site.ask("INFO", "security", host=host))["secret_ids"] for host in site.hosts}
    paths = [*site.machines.folder.glob("*/etc/torc/secret"), *site.folder.glob("**/secret")]
    assert len(paths) == 2 * len(site.hosts) + 1
    return ids, {path.read_text() for path in paths}


@pytest.mark.failover
def test_the_secret_is_rotated_and_an_interrupted_rotation_goes_on(tmp_path):
    with empty_site(tmp_path, 4) as site, ThreadPoolExecutor(1) as pool:
        made = site.machines
        start(site)
        pids, seen = site.pids(), [secrets_of(site)]

        def rotate():
            site.shell(ROTATE)
            (ids,), (secret,) = now = secrets_of(site)
            assert "," not in ids and secret.count("\n") == 1 and now not in seen
            assert not (site.folder / "secret.new").exists()
            seen.append(now)
            return secret

        load = Load(site, site.hosts[0], pool)
        try:
            rotate()
            rotate()
            for phase in ("secret", "/dev/null"):
                step = f"send_with {phase};"
                assert made.attempt(SHELL + ROTATE.replace(step, step + " exit 9;")).returncode == 9
                assert len(secrets_of(site)[0]) == 2
                begun = (site.folder / "secret.new").read_text()
                assert rotate() == begun
            load.wait_for_a_new_login()
        finally:
            load.stopping.set()
        load.future.result()
        assert site.pids() == pids and "is down" not in site.shell("torc-ring events")

        host = made.install()
        made.run(loop_in(made.run(f"torc-ring init mycluster {host}")))
        site.wait_well()
        made.run(f"mv mycluster/{host} forgotten")  # a rotation would cut this member off
        refused = made.attempt(SHELL + ROTATE)
        assert refused.returncode == 1 and "exactly the 3 machines" in refused.stdout
        site.assert_all_keys()
        assert site.ask("DBSIZE") == len(KEYS) + len(load.keys)


@pytest.mark.failover
@pytest.mark.parametrize("drain", ["no", "yes"])
def test_a_machine_is_away_for_a_day(tmp_path, drain):
    go_away, come_back = (block.replace("drain=no", f"drain={drain}") for block in (GO_AWAY, COME_BACK))
    with empty_site(tmp_path, 4) as site:
        made = site.machines
        start(site, INIT + "sed -i '$a replace-after 777' mycluster/*/torc.conf")
        away = site.hosts[2]
        if drain == "yes":
            made.run(loop_in(made.run(f"torc-ring init mycluster {made.install()}")))
            site.wait_well()

        # A node that does not answer at this port may still run, and be needed.
        unheard = made.attempt(SHELL + go_away.replace(":9001", ":9002").replace("drain=yes", "drain=no"))
        assert unheard.returncode != 0 and made.runs(away)

        assert "stopped already" in site.twice(go_away)[1]
        made.power_off(away)
        made.power_on(away)
        assert not made.runs(away)
        wait_until(lambda: site.members()[away]["status"] == "down", 30)
        assert (site.option("replace-after"), site.members()[away]["weight"]) == {
            "no": ("172800", 1), "yes": ("777", 0)}[drain]
        if drain == "no":
            second = site.hosts[1]
            refused = made.attempt(SHELL + go_away.replace(away, second).replace("--retry 60", "--retry 1"))
            assert f"({away}:7001) is down" in refused.stdout and made.runs(second)
        site.ask("SET", "written", "meanwhile")

        site.twice(come_back)
        site.wait_well()
        assert (site.option("replace-after"), site.members()[away]["weight"]) == ("777", 1)
        assert site.ask("DBSIZE") == len(KEYS) + 1


@pytest.mark.failover
def test_the_node_whose_disk_is_the_reason_is_restarted(tmp_path):
    ask, restart = blocks_of("runbook.md", "Restart the node whose disk is the reason")
    with empty_site(tmp_path) as site:
        start(site, INIT + "sed -i 's/^#persist/persist/' mycluster/*/torc.conf")
        third = site.hosts[2]
        site.machines.run(f"ssh {third} runuser -u torc -- prlimit --fsize=100000 --pid {site.pids()[2]}")
        for number in range(30):
            site.ask("SET", f"large:{number}", os.urandom(20_000))
        behind = rf"the files of node \w+ \({third}:7001\) are behind\n"
        wait_until(lambda: re.fullmatch(behind, site.machines.run(ask)), 60)
        site.edit("$a data-dir /var/lib/torc/other-disk", third)
        assert re.search(behind, site.machines.attempt(IMPATIENT_CHANGE).stdout)
        for _ in range(2):
            site.machines.run(restart)
        wait_until(lambda: site.machines.run(ask) == "safe\n", 60)
        assert "other-disk" in site.config_on(third) and site.ask("DBSIZE") == len(KEYS) + 30


@pytest.mark.failover
def test_the_page_with_all_suggested_options(tmp_path):
    """One of them requires certificates of the clients, and so of torc-ring and of the backups."""
    with empty_site(tmp_path) as site:
        command, = blocks_of("security.md", "Client certificates")
        site.machines.run(INIT + command + r"sed -i 's/^#\([a-z]\)/\1/' mycluster/*/torc.conf" + "\n" + COPY)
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
        site.shell(ALIAS.replace("--tls", f"--tls {options}") + ROTATE)

        site.client = None
        with pytest.raises((OSError, EOFError)):
            site.ask("PING")


@pytest.mark.failover
@pytest.mark.upgrade
def test_the_folder_that_a_release_has_written_works(tmp_path, old):
    """Only init is that of the release."""
    with empty_site(tmp_path, 4) as site:
        start(site, init_of(old))
        assert site.shell(COPY).count("is left alone") == 3
        site.shell(BACK_UP + CHECK_BACKUPS)
        connect_as_libraries_do(site)
        add_the_name_of_a_balancer(site)
        add_a_machine(site)
        renew_the_certificates(site)
        reach_all_by_that_name(site)
        site.twice(ROTATE)
        retire(site, site.hosts[0])


def test_the_examples_of_the_manual_take_their_server_from_the_environment():
    """The exceptions are for ./dev up, a pod, nodes outside the cluster, and lines that speak of TLS."""
    pages = [*(ROOT / "docs").glob("*.md"), ROOT / "docs" / "man" / "torc-ring.1"]
    lines = [line for page in pages for line in page.read_text().splitlines() if "torc-ring -s " in line]
    exceptions = re.compile(r"build/client/|kubectl|stray\.rdb|:7501|--tls")
    assert [line for line in lines if not exceptions.search(line)] == []
