"""Comparing copies while there are writes, by TORC.CHECK and by torc-ring check; and a replica that was
damaged."""

import itertools
import json
import subprocess
import threading
import types

import pytest
import redis

from copy_check import Checked, status
from long_scripts import BUSY_SCRIPT
from other_servers import rewriting
from ring_tool import RING, well
from seeds import generator
from torc_cluster import PATIENCE, SLOT_COUNT, Cluster, encode, slot_of, wait_until


def ring_check(node, *options):
    """torc-ring check: its exit code and what it prints."""
    done = subprocess.run([RING, "-s", f"127.0.0.1:{node.port}", "check",
                           *options], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True, timeout=60 * PATIENCE, check=False)
    assert done.stderr == ""
    return done.returncode, done.stdout


@pytest.fixture
def copied(cluster):
    """The shared cluster, once every slot is on two nodes and nothing is being filled."""
    wait_until(lambda: Checked(cluster).unsent == 0, 20, "all copies are there")
    return cluster


def change_any(pipe, numbers):
    name = numbers.randrange(2000)
    pipe.set(f"text:{name}", numbers.random(), px=numbers.randrange(1, 300))
    pipe.incr(f"number:{name}")
    pipe.append(f"number:{name}", name % 10)
    pipe.delete(f"number:{numbers.randrange(2000)}")
    pipe.rpush(f"list:{name}", "x" * (name % 50), name)
    pipe.lpop(f"list:{numbers.randrange(2000)}")
    pipe.hset(f"hash:{name % 10}", numbers.randrange(1500), name)
    pipe.hdel(f"hash:{name % 10}", numbers.randrange(1500))
    pipe.xadd(f"stream:{name % 10}", {"field": name}, maxlen=1000)
    pipe.xtrim(f"stream:{numbers.randrange(10)}", maxlen=500)


class Writer(threading.Thread):
    """Makes changes, of keys of every type, through one node, until it is told to stop."""

    def __init__(self, node, change=change_any):
        super().__init__()
        self.change = change
        self.client = node.client(single_connection_client=True)
        self.stopped = threading.Event()
        self.rounds = 0
        self.error = None

    def run(self):
        numbers = generator(7)
        try:
            while not self.stopped.is_set():
                pipe = self.client.pipeline(transaction=False)
                for _ in range(100):
                    self.change(pipe, numbers)
                pipe.execute(raise_on_error=False)
                self.rounds += 1
        except redis.RedisError as error:
            self.error = error

    def __enter__(self):
        self.start()
        wait_until(lambda: self.rounds > 0, what="something is written")
        return self

    def __exit__(self, *_):
        self.stopped.set()
        self.join()
        self.client.close()


def checks_beside(cluster, *writers):
    """Three checks, and more until each writer has ended a round meanwhile."""
    begun = [writer.rounds for writer in writers]
    for count in itertools.count(1):
        yield Checked(cluster)
        assert all(writer.is_alive() for writer in writers), [writer.error for writer in writers]
        if count >= 3 and all(writer.rounds > rounds for writer, rounds in zip(writers, begun)):
            return


def test_copies_are_equal_under_writes(copied):
    with Writer(copied[0]) as first, Writer(copied[1]) as second:
        for checked in checks_beside(copied, first, second):
            assert checked.clean(), str(vars(checked))
            assert checked.slots == SLOT_COUNT
            assert checked.sent >= SLOT_COUNT
            assert checked.compared == checked.sent
        code, out = ring_check(copied[1])
        assert code == 0 and out.endswith("\nAll is well.\n"), out
        assert all(len(line) <= 80 for line in out.splitlines())
        assert (first.error, second.error) == (None, None)


def test_a_slot_of_many_keys_is_compared_in_parts(copied):
    copied[0].client().mset({f"{{many}}:{i}": "x" * 100 for i in range(5000)})
    # A replica compares nothing in a slot in which it still applies a large write.
    checked = wait_until(lambda: (lambda seen: seen.clean() and seen)(Checked(copied)), 20, "all is compared")
    assert SLOT_COUNT + 10 <= checked.compared == checked.sent < SLOT_COUNT + 500


def change_big(pipe, numbers):
    """Changes what is in the big values, their ends included."""
    n = numbers.randrange(8000)
    pipe.hset("big:hash", f"field {n}", numbers.random())
    pipe.hdel("big:hash", f"field {numbers.randrange(8000)}")
    pipe.zincrby("big:zset", 1, f"member {n}")
    pipe.lpush("big:list", n)
    pipe.rpop("big:list")
    pipe.setrange("big:string", 100 * n, n)
    pipe.xadd("big:stream", {"field": n}, maxlen=8000, approximate=False)


def test_big_values_are_compared_in_parts_while_they_change(copied):
    client = copied[0].client()
    client.hset("big:hash", mapping={f"field {i}": "x" * 50 for i in range(8000)})
    client.zadd("big:zset", {f"member {i}": i for i in range(8000)})
    client.rpush("big:list", *(f"{i:050}" for i in range(8000)))
    client.set("big:string", "x" * 800_000)
    pipe = client.pipeline(transaction=False)
    for i in range(8000):
        pipe.xadd("big:stream", {"field": f"{i:050}"})
    pipe.execute()
    copied.settle()  # a replica acknowledges a large write first, and then applies it
    with Writer(copied[0], change_big) as writer:
        for checked in checks_beside(copied, writer):
            assert checked.clean(), str(vars(checked))
            # Some 2.4 MB in parts of 16 KiB.
            assert SLOT_COUNT + 80 <= checked.compared == checked.sent
    client.delete("big:hash", "big:zset", "big:list", "big:string", "big:stream")


def test_a_damaged_replica_is_found(copied):
    names = [f"{{damage:{i}}}:{j}" for i in range(3) for j in range(1000)]
    client = copied[0].client()
    client.mset({name: "x" for name in names})
    copied.settle()  # a replica acknowledges a large write first, and then applies it
    damaged = names[1234]
    slot = slot_of(damaged)
    primary = copied.primary(damaged)
    refused = primary.ask("DEBUG", "DAMAGE", damaged)
    assert isinstance(refused, redis.ResponseError) and "does not hold a replica" in str(refused)
    replica = next(node for node in copied.nodes
                   if node.ask("DEBUG", "DAMAGE", damaged) == b"OK")
    again = replica.ask("DEBUG", "DAMAGE", damaged)
    assert isinstance(again, redis.ResponseError) and "no such key" in str(again)
    assert client.get(damaged) == b"x"

    checked = Checked(copied)
    assert checked.found == [(slot, replica, primary)]
    assert checked.differing == 1
    assert checked.compared == checked.sent
    line = (f"the copy of slot {slot} differs from that of its primary "
            f"{primary.ask('CLUSTER', 'MYID')[:8].decode()}")
    assert replica.log().count(line) == 1
    ids = {node: node.ask("CLUSTER", "MYID").decode() for node in (primary, replica)}
    code, out = ring_check(copied[0])
    named = f"slot {slot}: the replica at {ids[replica][:8]} is not what {ids[primary][:8]} has"
    assert code == 1 and out.splitlines()[-1] == f"problem: {named}"
    code, out = ring_check(copied[0], "--json")
    seen = json.loads(out)
    assert code == 1 and not seen["well"] and seen["problems"] == [named]
    assert [(each["slot"], each["replica"]["id"], each["primary"]["id"])
            for each in seen["differing"]] == [(slot, ids[replica], ids[primary])]

    client.set(damaged, "y")  # now both have it
    seen = json.loads(ring_check(copied[0], "--json")[1])
    assert seen["well"] and seen["problems"] == seen["notes"] == seen["differing"] == []
    assert seen["slots_checked"] == SLOT_COUNT
    assert seen["ranges_compared"] == seen["ranges_sent"] >= SLOT_COUNT


def test_one_run_at_a_time(copied):
    with copied[0].raw() as raw:
        raw.send(b"TORC.CHECK START\r\nTORC.CHECK START\r\n")
        run = raw.reply()
        busy = raw.reply()
    assert isinstance(run, int)
    assert isinstance(busy, redis.ResponseError) and str(busy).startswith("BUSY"), busy
    assert str(run) in str(busy)
    wait_until(lambda: not status(copied[0])["running"], what="the check ends")
    assert Checked(copied).clean()


@pytest.mark.failover
def test_a_node_that_is_not_there_is_a_problem(new_cluster):
    cluster = new_cluster(3, ["--lease-ms", 500])
    wait_until(lambda: ring_check(cluster[0])[0] == 0, 20, "all is well")
    cluster[2].kill()
    code, out = ring_check(cluster[0])
    assert code == 1
    assert f"(127.0.0.1:{cluster[2].port})" in out, out
    assert "is not what" not in out


def test_a_copy_is_compared_while_slots_move(new_cluster):
    """What is compared is equal, and in the end everything is."""
    cluster = new_cluster(2, room=3)
    cluster[0].client().mset({f"moving:{i}": "x" * 100 for i in range(5000)})
    with Writer(cluster[0]):
        cluster.add()
        while not cluster.formed():
            checked = Checked(cluster)
            assert (checked.differing, checked.found) == (0, []), vars(checked)
            code, out = ring_check(cluster[0])
            assert code == 0, out
        checked = wait_until(lambda: (lambda seen: seen.unsent == 0 and seen)(Checked(cluster)), 20,
                             "all copies are there")
        assert checked.clean() and checked.compared == checked.sent


@pytest.mark.parametrize("busy_runs, code", [(2, 0), (3, 1)])
def test_a_copy_that_cannot_compare_is_a_problem_only_if_that_lasts(busy_runs, code):
    """A proxy lets the node say, in its next runs, that it has left a range out."""
    def report(run, unsent):
        counts = {"run": run, "running": 0, "slots-to-check": SLOT_COUNT, "slots-checked": SLOT_COUNT,
                  "slots-gone": 0, "ranges-sent": 0, "ranges-unsent": unsent}
        return "".join(f"${len(name)}\r\n{name}\r\n:{count}\r\n" for name, count in counts.items()).encode()

    cluster = Cluster(1, ["--copies", 1])
    replacements = [[b"", b""] for _ in range(busy_runs)]
    with rewriting(types.SimpleNamespace(port=cluster.base + 1000), *replacements) as url:
        cluster.arguments += ["--announce-direct-port", url.rpartition(":")[2]]
        with cluster:
            assert Checked(cluster).clean()
            for run, pair in enumerate(replacements, status(cluster[0])["run"] + 1):
                pair[:] = report(run, 0), report(run, 1)
            assert ring_check(cluster[0])[0] == code


@pytest.mark.long
def test_the_slots_of_long_scripts_are_named_and_all_others_compared(new_cluster):
    """One script has the lock of its slot. The other one is a transaction over two slots."""
    cluster = new_cluster(3)
    node = cluster[0]
    with node.raw(limit=120) as one, node.raw(limit=120) as several:
        one.send(encode("EVAL", BUSY_SCRIPT, 1, "x"))
        several.send(encode("EVAL", f"redis.call('mget', unpack(KEYS)) {BUSY_SCRIPT}", 2, "y", "z"))
        wait_until(lambda: sum(each.log().count("looping") for each in cluster.nodes) >= 2)
        code, text = ring_check(node)
        slots = " ".join(map(str, sorted(map(slot_of, "xyz"))))
        assert code == 1 and [line for line in text.splitlines() if line.startswith("problem:")] == [
            f"problem: 3 slots are busy, and were not compared: {slots}"], text
        assert sum(status(each)["slots-checked"] for each in cluster.nodes) == SLOT_COUNT - 3
        rows = [row for each in cluster.nodes
                for row in each.ask("CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, 16383)]
        assert sorted(slot for slot, _ in rows) == list(range(SLOT_COUNT))
        assert [slot_of("x"), [b"busy", 1]] in rows
        assert node.ask("SCRIPT", "KILL") == b"OK"
        assert isinstance(one.reply(), Exception) and isinstance(several.reply(), Exception)
    assert well(cluster, "check").endswith("\nAll is well.\n")
