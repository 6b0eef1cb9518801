"""Real client libraries that increment counters, and the check of what they were told.

Each program in tests/clients/counters is a driver for the libraries of one language:

    PROGRAM CLIENT plain|sentinel|cluster defaults|timeouts HOST:PORT...

With `timeouts` the driver sets the timeouts that docs/connect.md advises. Each line of its input is a key.
The driver increments that key, and prints one line: the new count, or the library's error. Only the library
may try again. A driver for a job queue adds a job to the list with that key, and prints the list's length.

A driver for memcached's clients gets the protocol, text or binary, in place of the mode. It stores the count
inside a serialized object, which needs the item's flags, and changes the object by compare-and-swap."""

import contextlib
import dataclasses
import itertools
import subprocess
import sys
import threading
import time

from torc_cluster import ROOT, key_for

FOLDER = ROOT / "tests" / "clients" / "counters"
PYTHON = [sys.executable, FOLDER / "counter.py"]
NODE_JS = ["node", FOLDER / "counter.mjs"]
RUBY = ["ruby", FOLDER / "counter.rb"]
PHP = ["php", FOLDER / "counter.php"]
PROGRAMS = {"redis-py": PYTHON, "Celery": PYTHON, "ioredis": NODE_JS, "node-redis": NODE_JS, "GLIDE": NODE_JS,
            "redis-rb": RUBY, "Sidekiq": RUBY, "phpredis": PHP, "Predis": PHP,
            "Perl": ["perl", FOLDER / "counter.pl"]}
REST_SECONDS = 0.01  # between two increments, so that the drivers leave the cores to the nodes


@dataclasses.dataclass
class Count:
    """What a client was told about one key."""

    acknowledged: int = 0
    failed: int = 0  # each of these increments may or may not have been made
    missing: int = 0
    latest: int = 0
    asked_at: float = 0  # when the latest acknowledged increment was sent

    def acknowledge(self, value, asked_at):
        self.missing += max(0, self.latest + 1 - value)
        self.acknowledged += 1
        self.latest, self.asked_at = value, asked_at


class Counter:
    """Makes a driver increment its keys in turn, until `stop`."""

    def __init__(self, name, process, keys):
        self.name, self.process = name, process
        self.counts = {key: Count() for key in keys}
        self.errors = []
        self.longest_stall = 0  # in seconds, between two acknowledged increments
        self.is_stopping = False
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        acknowledged_at = None
        for key in itertools.takewhile(lambda _: not self.is_stopping, itertools.cycle(self.counts)):
            asked_at = time.monotonic()
            with contextlib.suppress(BrokenPipeError):
                self.process.stdin.write(f"{key}\n".encode())
            reply = self.process.stdout.readline().decode().strip()
            if reply.isdigit():
                now = time.monotonic()
                self.counts[key].acknowledge(int(reply), asked_at)
                self.longest_stall = max(self.longest_stall, now - (acknowledged_at or now))
                acknowledged_at = now
            else:
                self.counts[key].failed += 1
                self.errors.append(reply or f"the driver has ended with {self.process.wait()}")
                if not reply:
                    return
            time.sleep(REST_SECONDS)

    def has_counted_since(self, moment):
        """Whether each key has an acknowledged increment that was sent after that time."""
        return all(count.asked_at > moment for count in self.counts.values())

    def has_ended(self):
        return not self.thread.is_alive()

    def stop(self, limit):
        """An increment that is still without an answer after `limit` seconds counts as failed."""
        self.is_stopping = True
        self.thread.join(limit)
        self.process.kill()
        self.thread.join()

    def describe(self, client):
        acknowledged = sum(count.acknowledged for count in self.counts.values())
        missing, doubled = self.compare(client)
        texts = sorted({error[:100] for error in self.errors})[:3]
        return (f"{self.name}: {acknowledged} acknowledged, {missing} missing, {doubled} doubled, "
                f"{len(self.errors)} errors, longest stall {self.longest_stall:.2f} s {' '.join(texts)}")

    def compare(self, client):
        """(missing, doubled) increments, by the counts that `client` reads."""
        missing = doubled = 0
        for key, count in self.counts.items():
            stored = client.llen(key) if client.type(key) == b"list" else int(client.get(key) or 0)
            missing += count.missing + max(0, count.latest - stored)
            doubled += max(0, stored - count.acknowledged - count.failed)
        return missing, doubled


@contextlib.contextmanager
def counting(program, name, arguments, cluster, keys_per_node=1):
    """Runs a driver with keys at each node of the cluster. Sidekiq needs the keys' prefix."""
    primaries = cluster.primaries()
    keys = [key_for(lambda slot: primaries[slot] is node, f"queue:{name}:{number}")
            for number in range(keys_per_node) for node in cluster.nodes]
    with subprocess.Popen([*program, name, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          bufsize=0) as process:
        counter = Counter(name, process, keys)
        try:
            yield counter
        finally:
            counter.stop(0)
