"""A cluster that an operator has set up by docs/production.md, and the commands of the manual."""

import contextlib
import itertools
import json
import os
import re
import signal
import ssl
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import redis

from machines import machines
from torc_cluster import ROOT, Raw, parse_info, wait_until

INDENTED = re.compile(r"(?<=\n\n)(?: {4,}.*\n)+")
FENCED = re.compile(r"^ *```text\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)


def read_page(name):
    return (ROOT / "docs" / name).read_text().replace("10.0.0.", "10.77.0.")


def section_of(name, heading):
    return "\n" + read_page(name).split(f"# {heading}\n")[1].split("\n#")[0]


def blocks_of(name, heading):
    return FENCED.findall(section_of(name, heading))


def commands_of(heading, name="production.md"):
    return INDENTED.findall(section_of(name, heading))


def with_options(command, options):
    return f"{command.rstrip()} {options}\n"


INIT, = commands_of("1. Write the files")
APPLY, LOOK, ALIAS = commands_of("2. Start the nodes")
MOVE_TIMER, BACK_UP = commands_of("4. Back up every day")
CHECK_BACKUPS, = commands_of("5. Check the backups")
SHELL = LOOK.splitlines(keepends=True)[0] + ALIAS
KEYS = {f"key:{number}": "saved" for number in range(2000)}


class Site:
    def __init__(self, made):
        self.machines = made
        self.hosts = made.hosts
        self.folder = made.folder / "mycluster"
        self.client = None  # whose certificate the connections show
        self.key_count = 0

    def password(self, user):
        return (self.folder / f"{user}.password").read_text().strip()

    def connect(self, host, user, password=None, name=None, port=7001, limit=30):
        context = ssl.create_default_context(cafile=self.folder / "ca.crt")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        if self.client:
            files = self.folder / "clients"
            context.load_cert_chain(files / f"{self.client}.crt", files / f"{self.client}.key")
        with self.machines.operator:
            raw = Raw(port, limit, host)
        raw.socket = context.wrap_socket(raw.socket, server_hostname=name or host)
        raw.command("AUTH", user, password or self.password(user))
        return raw

    def ask(self, *words, user="default", host=None):
        with self.connect(host or self.hosts[0], user) as raw:
            return raw.command(*words)

    def info(self, section, host=None):
        return parse_info(self.ask("INFO", section, host=host))

    def cluster_info(self):
        with self.connect(self.hosts[0], "default", port=8001) as raw:
            return parse_info(raw.command("CLUSTER", "INFO"))

    def shell(self, script):
        return self.machines.run(SHELL + script)

    def refusal(self, script, status=1):
        done = self.machines.attempt(script)
        assert done.returncode == status, done.stdout
        return done.stdout

    def interrupt(self, script, after):
        """Ctrl-C, as soon as the script has printed a line with `after`."""
        with self.machines.start(script) as process:
            said = ""
            while not re.search(after, said):
                line = process.stdout.readline()
                assert line, f"{script} has ended without '{after}':\n{said}"
                said += line
            os.killpg(process.pid, signal.SIGINT)
            said += process.stdout.read()
        print(f"$ {script.strip()}\n{said}^C\n")
        assert process.returncode != 0 and "Done" not in said

    def is_safe(self, host=None):
        ask = "curl -s --max-time 5 http://127.0.0.1:9001/safe-to-stop || true"
        return self.machines[host or self.hosts[0]].run(ask) == "safe"

    def wait_well(self):
        def is_well():
            info = self.cluster_info()
            return (int(info["cluster_size"]) == len(self.hosts) and self.is_safe()
                    and self.machines.attempt(LOOK).returncode == 0)
        wait_until(is_well, 90)

    def fill(self):
        self.ask("MSET", *itertools.chain(*KEYS.items()), user="app")
        self.key_count = len(KEYS)

    def set(self, key, value):
        self.ask("SET", key, value)
        self.key_count += 1

    def assert_all_keys(self):
        assert self.ask("MGET", *KEYS, user="app") == [value.encode() for value in KEYS.values()]

    def assert_only_the_keys(self):
        self.assert_all_keys()
        assert self.ask("DBSIZE") == self.key_count

    def option(self, name, host=None):
        return self.ask("CONFIG", "GET", name, host=host)[1].decode()

    def status(self):
        return json.loads(self.machines.attempt(SHELL + "torc-ring status --json").stdout)

    def members(self):
        return {node["host"]: node for node in self.status()["nodes"]}

    def runs(self):
        """An id for each machine that changes when its node starts."""
        return [self.machines[host].unit("InvocationID") if self.machines[host].init else None
                for host in self.hosts]

    def files(self):
        """Those of the folder and of all machines that run."""
        folders = [self.folder, *(self.machines[host].path("/etc/torc") for host in self.hosts)]
        return {path: path.read_bytes() for folder in folders for path in folder.rglob("*") if path.is_file()}

    @contextlib.contextmanager
    def unchanged(self):
        before = self.runs(), self.files()
        yield
        assert (self.runs(), self.files()) == before

    def dry_run(self, command):
        with self.unchanged():
            said = self.machines.run(with_options(command, "--dry-run"))
        assert "dry run" in said
        return said

    def twice(self, script):
        """The second run restarts no node, and all keys stay. Returns what the two runs print."""
        first = self.shell(script)
        runs = self.runs()
        second = self.shell(script)
        assert self.runs() == runs
        self.assert_all_keys()
        return first, second

    def edit(self, script, host="*"):
        self.machines.run(f"sed -i '{script}' mycluster/{host}/torc.conf")

    def config_on(self, host):
        return self.machines[host].path("/etc/torc/torc.conf").read_text()

    def certificate_of(self, host):
        with self.connect(host, "default") as raw:
            return raw.socket.getpeercert(binary_form=True)

    def add_machines(self, count=1):
        hosts = self.machines.install(count)
        self.machines.run(f"torc-ring init mycluster {hosts}\n{APPLY}")
        self.wait_well()
        return hosts

    @contextlib.contextmanager
    def under_load(self):
        """At the end, the cluster has its keys and those of the load, and no other."""
        load = Load(self)
        with ThreadPoolExecutor(1) as pool:
            future = pool.submit(load.run)
            try:
                yield load
            finally:
                load.stopping.set()
            future.result()
        keys = [f"{load.prefix}:{number}" for number in range(load.count)]
        assert keys and self.ask("EXISTS", *keys) == len(keys)
        self.key_count += len(keys)
        self.assert_only_the_keys()
        print(f"the load wrote {load.count} keys, and turned to another node {load.turns} times")


class Load:
    """An application that writes new keys and reads old ones. After an error it turns to the next machine."""

    def __init__(self, site):
        self.site = site
        self.prefix = f"load{site.key_count}"
        self.count = 0
        self.turns = 0
        self.stopping = Event()

    def work_at(self, raw):
        while True:
            raw.command("SET", f"{self.prefix}:{self.count}", "written")
            self.count += 1
            if self.stopping.wait(0.01):
                return
            assert raw.command("GET", f"{self.prefix}:{self.count // 2}") == b"written"
            assert raw.command("GET", f"key:{self.count % len(KEYS)}") == b"saved"

    def run(self):
        failures_at_end = 0
        while True:
            hosts = list(self.site.hosts)
            try:
                with self.site.connect(hosts[self.turns % len(hosts)], "app", limit=3) as raw:
                    return self.work_at(raw)
            except (OSError, EOFError, redis.RedisError):
                self.turns += 1
                failures_at_end += self.stopping.wait(0.05)
                if failures_at_end > 20:
                    raise


@contextlib.contextmanager
def empty_site(folder, room=3, count=3, packages=()):
    with machines(room, folder, packages) as made:
        made.install(count)
        yield Site(made)


def start(site, init=INIT):
    """Returns what init has printed."""
    printed = site.machines.run(init)
    site.machines.run(APPLY)
    site.wait_well()
    site.fill()
    return printed


@contextlib.contextmanager
def running_site(folder, room=3, count=3, line=""):
    """`line` is added to each torc.conf."""
    with empty_site(folder, room, count) as site:
        init = re.sub(r"(10\.77\.0\.\d+ )+", " ".join(site.hosts) + " ", INIT)
        start(site, init + (f"sed -i '$a {line}' mycluster/*/torc.conf" if line else ""))
        yield site
