"""No small request costs the others their keys, the node its memory limit, or a worker its time.

Each input of multiplying_inputs.py is sent to a filled node, in each of the WAYS. The commands come from the
node's own table, so a new command fails here until it has inputs.
"""

import dataclasses
import itertools
import pathlib
import re

import pytest

from input_tables import CALLER, NEW, NOISE, TAG, Input, Subjects, in_multi, name_of, run, table_of
from multiplying_inputs import INPUTS, NOT_SENT
from torc_cluster import SENTINEL_PORT, Cluster, Raw, encode, parse_info, slot_of

MEMORY = 64 * 2**20
VALUE_SIZE = 10_000
KEYS_EACH_NODE = 2000
OPTIONS = ["--memory", MEMORY, "--threads", 1, "--sentinel-port", SENTINEL_PORT]
OVERRUN_MAX = 2 * 65536  # steps: twice as many as a worker gives a request
REQUEST_SIZE_MAX = 100_000
SLOT = slot_of(TAG)
# The errors of a request that is too much for the node.
REFUSAL = re.compile("OOM|out of memory|result of SORT would exceed|value would be larger")


def repeated(given):
    new = NEW.encode()
    return [[new + b"%d" % number if word == new else word for word in given.words] if new in given.words
            else given.words for number in range(given.times)]


WAYS = {
    "alone": lambda given: [given.words],
    "in_multi": lambda given: in_multi([given.words]),
    "often_in_multi": lambda given: in_multi(repeated(given)),
    "in_script": lambda given: [[b"EVAL", CALLER, 1, TAG, *given.words]],
    "through_another_node": lambda given: [given.words],
}


@dataclasses.dataclass
class Outcome:
    given: Input
    way: str
    error: str | None
    keys_before: int
    keys_after: int
    has_written: bool
    has_changed: bool  # in spite of an error
    reply_size: int
    overrun: int
    helper_tasks: int
    peak: int


def exchange(port, requests):
    """Sends on a new connection. Returns the start of the last reply, and the size of all."""
    encoded = {id(words): encode(*words) for words in {id(words): words for words in requests}.values()}
    with Raw(port, limit=60) as raw:
        raw.send(b"".join(encoded[id(words)] for words in requests) + encode("QUIT"))
        replies = raw.rest()
    start = 0
    for _ in requests[:-1]:  # OK, QUEUED or an error
        start = replies.find(b"\r\n", start) + 2
    return replies[start:start + 300], len(replies)


class Stage:
    """Filled nodes, with the subjects of one input at a time."""

    def __init__(self, cluster):
        self.nodes = cluster.nodes
        self.primary = cluster.primary(TAG)
        self.subjects = Subjects(self.primary.port)
        self.raw = self.subjects.raw
        self.table = table_of(self.primary.port, self.primary.direct_port)
        copies = min(len(self.nodes), 2)
        names = (f"filler:{number}" for number in itertools.count())
        self.fillers = list(itertools.islice((name for name in names if slot_of(name) != SLOT),
                                             KEYS_EACH_NODE * len(self.nodes) // copies))
        self.fill()
        run(self.raw, [["SET", TAG, 1]])
        cluster.wait_copied([TAG], copies)
        self.stranger = next((node for node in self.nodes if not self.names(node)), self.primary)
        self.clear()

    def fill(self):
        run(self.raw, [["SET", name, NOISE[:VALUE_SIZE], "NX"] for name in self.fillers])

    def names(self, node=None):
        return (node or self.primary).kept_raw().command("CLUSTER", "GETKEYSINSLOT", SLOT, 10_000)

    def count(self):
        return self.raw.command("DBSIZE")

    def values(self):
        names = sorted(self.names())
        return names, run(self.raw, [[verb, name] for name in names for verb in ("DUMP", "PEXPIRETIME")])

    def has_changed(self, values):
        """Even a refused request may cost a few keys, and the subject may be among them."""
        info = parse_info(self.primary.kept_raw().command("INFO", "stats"))
        return self.values() != values and info["evicted_keys"] == "0"

    def clear(self):
        for subject in list(self.subjects.present):
            self.subjects.drop(subject)
        run(self.raw, [["DEL", TAG, *self.names()]])

    def prepare(self, subjects):
        if list(self.subjects.present) != subjects:
            self.clear()
            for subject in subjects:
                self.subjects.make(subject)

    def figures(self):
        """The highest overrun of any node, and the tasks of all helpers."""
        infos = [parse_info(node.kept_raw().command("INFO", "torc")) for node in self.nodes]
        return (max(int(info["worker_overrun_steps"]) for info in infos),
                sum(int(info["helper_tasks"]) for info in infos))

    def measure(self, given, way):
        """Sends the input. Returns the start of its reply, and what it has cost the nodes."""
        for node in self.nodes:
            # Pages that earlier inputs have freed would count towards the peak of this one.
            run(node.kept_raw(), [["CONFIG", "RESETSTAT"], ["MEMORY", "PURGE"]])
            pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # resets the peak
        _, tasks_before = self.figures()
        port = self.stranger.sentinel_port if given.words[0] == b"SENTINEL" else self.stranger.port
        reply, size = exchange(port, WAYS[way](given))
        overrun, tasks = self.figures()
        return reply, {"reply_size": size, "overrun": overrun, "helper_tasks": tasks - tasks_before,
                       "peak": max(node.resident_bytes(peak=True) for node in self.nodes)}

    def try_out(self, given, way):
        flags = self.table[name_of(given, self.table)]
        may_write = b"readonly" not in flags
        self.prepare(given.subjects)
        keys_before, values = self.count(), may_write and self.values()
        reply, costs = self.measure(given, way)
        error = re.match(rb"(?:\*\d+\r\n)?-(.*)\r", reply)
        error = error and error[1].decode(errors="replace")
        keys_after = self.count()
        outcome = Outcome(
            given, way, error, keys_before, keys_after,
            has_written=b"write" in flags and error is None,
            has_changed=may_write and error is not None and self.has_changed(values), **costs)
        for words in given.undo:
            self.raw.attempt(*words)
        if may_write or keys_after < keys_before:
            self.clear()
            if self.count() < len(self.fillers):
                self.fill()
        return outcome


def outcomes_of(way):
    """After a fault, or while a node still evicts, the next input gets new nodes."""
    left = list(INPUTS)
    outcomes = []
    while left:
        assert sum(bool(faults(outcome)) for outcome in outcomes) < 20, report(outcomes, faults)
        with Cluster(3 if way == "through_another_node" else 1, OPTIONS, steady=True) as cluster:
            stage = Stage(cluster)
            while left:
                outcomes.append(stage.try_out(left.pop(0), way))
                if faults(outcomes[-1]) or peak_faults(outcomes[-1]) or stage.count() < len(stage.fillers):
                    break
    return outcomes


def faults(outcome):
    given, error = outcome.given, outcome.error
    # A reply that was delivered may have cost its size in keys. A script holds it three times.
    copies = 3 if outcome.way == "in_script" else 1
    may_go = outcome.keys_before // 10 + copies * outcome.reply_size // VALUE_SIZE
    is_as_meant = (error is not None and REFUSAL.search(error)) or (
        error is None if given.error is None else error is not None and given.error in error)
    checks = {
        f"{outcome.keys_after} of {outcome.keys_before} keys are left after {error}":
            outcome.has_written or outcome.keys_before - outcome.keys_after <= may_go,
        f"a reply of {outcome.reply_size} bytes": outcome.reply_size <= MEMORY,
        # A busy machine adds a few percent to a peak, so only peak_faults has the true limit.
        f"a peak of {outcome.peak * 100 // MEMORY} %": outcome.peak <= MEMORY * 1.5,
        "it was refused, and has changed a key": not outcome.has_changed,
        f"a worker took {outcome.overrun} steps too many": outcome.overrun <= OVERRUN_MAX,
        "it stayed on a worker, so its work was not counted":
            not given.is_long or error is not None or outcome.helper_tasks > 0,
        f"the input does not do what it is meant to: {error}": outcome.way != "alone" or is_as_meant,
    }
    return [fault for fault, holds in checks.items() if not holds]


def peak_faults(outcome):
    return [f"a peak of {outcome.peak * 100 // MEMORY} %"] if outcome.peak > MEMORY * 1.1 else []


def report(outcomes, find):
    return "\n".join(f"{outcome.given}: {fault}" for outcome in outcomes for fault in find(outcome))


@pytest.fixture(scope="module", params=WAYS)
def outcomes(request):
    return outcomes_of(request.param)


def test_every_command_has_inputs(cluster):
    table = table_of(cluster[0].port, cluster[0].direct_port)
    sent = {name_of(given, table) for given in INPUTS}
    assert sorted(set(table) - sent) == sorted(NOT_SENT), "see multiplying_inputs.py"
    assert [str(given) for given in INPUTS if len(encode(*given.words)) > REQUEST_SIZE_MAX] == []


@pytest.mark.long(cases=["*in_*", "through_another_node"])
def test_keys_stay_and_no_worker_is_held(outcomes):
    assert not report(outcomes, faults), report(outcomes, faults)


@pytest.mark.resident
def test_the_peak_is_within_the_limit(outcomes):
    assert not report(outcomes, peak_faults), report(outcomes, peak_faults)
