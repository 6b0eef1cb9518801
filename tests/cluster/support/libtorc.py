"""Programs that use libtorc, driven from a test."""

import contextlib
import os
import pathlib
import re
import secrets
import subprocess
import threading

from torc_cluster import BUILD, PATIENCE, wait_until

# The programs may come from another build than the nodes, such as one with a sanitizer.
CLIENT_BUILD = pathlib.Path(os.environ.get("TORC_CLIENT_BUILD", BUILD))
EXAMPLES = CLIENT_BUILD / "client" / "examples"
PROGRAMS = CLIENT_BUILD / "tests" / "programs"
LIBRARY = BUILD / "client" / "libtorc.so"
MADE_UP_NAMES = os.environ | {"LD_PRELOAD": str(BUILD / "tests" / "programs" / "libmade-up-names.so")}
EINVAL, ENOTFOUND, EEXIST, ETIMEOUT, ECLOSED = -2, -6, -7, -9, -10

NEAR = (1_000_000, 2000)

LOAD = PROGRAMS / "client-load"


class Shell:
    """The interactive example. A line in, a line out."""

    def __init__(self, seeds, timeout_ms=5000, connected=True, password="-", zone="", near=(),
                 command=(EXAMPLES / "shell",)):
        self.timeout_ms = int(timeout_ms * PATIENCE)
        self.process = subprocess.Popen(
            [*command, seeds, str(self.timeout_ms), password, zone, *map(str, near)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            text=True, errors="replace", bufsize=1)
        self.connect_error = None if connected else self.read()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind:
            self.process.kill()  # it may be blocked for ever
        self.process.stdin.close()
        errors = self.process.stderr.read()
        code = self.process.wait(timeout=10 * PATIENCE)
        self.process.stdout.close()
        self.process.stderr.close()
        assert kind or (code == 0 and not errors), f"the shell ended with {code}: {errors}"

    def read(self):
        """A line. A shell that hangs fails the test."""
        watchdog = threading.Timer(2 * self.timeout_ms / 1000 + 20, self.process.kill)
        watchdog.start()
        try:
            line = self.process.stdout.readline()
        finally:
            watchdog.cancel()
        assert line, "the shell has ended, or did not answer by its deadline"
        return line.rstrip("\n")

    def say(self, line):
        self.process.stdin.write(line + "\n")

    def ask(self, line):
        self.say(line)
        return self.read()

    def wait_connected(self):
        """A busy machine may miss a short timeout. The shell then prints an error, and connects later."""
        self.say(".timeout 0")  # changes nothing, and prints an empty line
        while self.read():
            pass
        wait_until(lambda: self.ask("PING") == "PONG", what="the shell has connected")

    def pipeline(self, *lines):
        """(error, text, replies)"""
        for line in (".begin", *lines, ".execute"):
            self.say(line)
        error, _, text = self.read().partition(" ")
        return int(error), text, [self.read() for _ in lines]


def seeds_of(cluster):
    return ",".join(f"127.0.0.1:{node.port}" for node in cluster.nodes)


def error_code(line):
    found = re.match(r"!(-\d+) ", line)
    return int(found.group(1)) if found else None


def pause(node):
    """Stops it, and waits until every thread of it has stopped."""
    node.pause()
    tasks = pathlib.Path(f"/proc/{node.process.pid}/task")
    wait_until(lambda: all((task / "stat").read_text().rsplit(")", 1)[1].split()[0] == "T"
                           for task in tasks.iterdir()), what="the node has stopped")


@contextlib.contextmanager
def frozen(node):
    pause(node)
    try:
        yield
    finally:
        node.resume()


class Near(Shell):
    """A shell with a near cache."""

    def __init__(self, seed, near=NEAR, **options):
        super().__init__(seed, near=near, **options)

    def stats(self):
        return dict(zip(("hits", "misses", "invalidations", "nodes"), map(int, self.ask(".near").split())))

    def get(self, key):
        return self.ask(f".get {key}")

    def is_hit(self, key):
        before = self.stats()["hits"]
        self.get(key)
        return self.stats()["hits"] == before + 1

    def wait_for_hits(self, *keys):
        """Until each of them is served from near. The first reading of all makes a node track."""
        for key in keys:
            wait_until(lambda key=key: self.is_hit(key), 10, f"{key} is kept")


class Load:
    def __init__(self, seeds, threads=6, program=LOAD, kind=(), environment=None):
        self.process = subprocess.Popen([program, seeds, str(threads), *kind], env=environment,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                        text=True)

    def wait_progress(self, read):
        """Until the first thread has counted on with each of its keys. `read` gets a key's value."""
        def counts():
            return [int(read(f"load:0:{number}") or 0) for number in range(40)]

        before = counts()
        wait_until(lambda: all(now >= then + 20 for now, then in zip(counts(), before)), 60,
                   "the load goes on")

    def finish(self):
        """[(key, acknowledged, unknown, refused)]"""
        output, errors = self.process.communicate(timeout=40 * PATIENCE)
        assert self.process.returncode == 0 and not errors, errors
        return [(key, *map(int, counts)) for key, *counts in map(str.split, output.splitlines())]


def check_counters(counters, read, refused_are_few=True):
    total = sum(acknowledged for _, acknowledged, _, _ in counters)
    assert total > 500
    for key, acknowledged, unknown, _ in counters:
        value = int(read(key) or 0)
        assert acknowledged <= value <= acknowledged + unknown, (key, value, acknowledged, unknown)
    if refused_are_few:
        assert sum(refused for *_, refused in counters) < total / 20
    return total


class Writer:
    """One origin. Each write is sent as often as a test wants."""

    def __init__(self):
        self.origin = secrets.token_hex(16)
        self.id = 0

    def name(self, *command, settled=None, age=0, new=True):
        self.id += new
        settled = self.id if settled is None else settled
        return ("TORC.ONCE", self.origin, self.id, settled, age, *command)
