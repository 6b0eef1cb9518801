"""The key group for the rest: all keys that are in no other group live in one slot.

sim_real has its timing, and random workloads beside it."""

import json
import threading

import pytest
import redis
from redis.sentinel import Sentinel

import ring_tool
from key_groups import LIMIT, change, contents, wait_steady
from libtorc import Shell, seeds_of
from persisted import contents as saved_contents, fill, kill_all, ok, persisting, start_all
from torc_cluster import SENTINEL_PORT, Raw, parse_info, slot_of, wait_until

SLOT = slot_of("main")
READ_TWO = "return redis.call('mget', 'a', '{b}c')"


def make(cluster, *words):
    assert change(cluster[0], *words) == b"OK"
    wait_steady(cluster)


def total(cluster, field):
    return sum(int(parse_info(node.ask("INFO", "all"))[field]) for node in cluster.running())


def primary_of(cluster, slot):
    return cluster.primaries()[slot]


@pytest.mark.long
def test_all_keys_move_in_and_out_beside_other_groups(new_cluster):
    cluster = new_cluster(3)
    clients = [cluster[1].client(), cluster[2].client(db=7)]
    for client in clients:
        client.mset({f"{prefix}{i}": i for prefix in ("q:", "m:{tag}", "{tag}", "other:") for i in range(40)})
        client.mset({"": 1, "\0ab": 2, "\0abc": 3})
        client.hset("hash", mapping={"a": 1})
        client.set("timed", 1, ex=1000)
    before = [contents(client) for client in clients]
    jobs, mail = slot_of("jobs"), slot_of("mail")
    own = {key: slot_of(key) for key in ("q:1", "m:{tag}1", "{tag}1", "", "\0abc")}
    rest = dict.fromkeys(own, SLOT)
    for words, slots in (
            (("ADD", "jobs", "PREFIXES", "q:"), own | {"q:1": jobs}),
            (("ADD", "main", "REST"), rest | {"q:1": jobs}),
            (("ADD", "mail", "PREFIXES", "m:"), rest | {"q:1": jobs, "m:{tag}1": mail}),
            (("REMOVE", "jobs"), rest | {"m:{tag}1": mail}),
            (("ADD", "main", "PREFIXES", "other:"), rest | {"m:{tag}1": mail}),
            (("REMOVE", "main"), own | {"m:{tag}1": mail})):
        make(cluster, *words)
        assert {key: cluster[2].ask("CLUSTER", "KEYSLOT", key) for key in own} == slots
        assert cluster[2].ask("CLUSTER", "KEYSLOT", "\0ab") == slot_of("\0ab")
        assert [contents(client) for client in clients] == before
        for pattern, count in (("*", 165), ("o*", 40), ("m*", 40), ("q:1*", 11)):
            assert len(clients[1].keys(pattern)) == len(set(clients[1].scan_iter(pattern, 50))) == count


def test_nothing_crosses_slots_and_commands_on_all_keys_work(new_cluster):
    cluster = new_cluster(3)
    plan = ring_tool.well(cluster, "group", "add", "main", "--rest", "--yes")
    assert "All keys move that are in no other group" in plan and "wait for about" in plan
    wait_steady(cluster)
    assert cluster[1].ask("TORC.GROUP", "LIST") == [
        [b"name", b"main", b"slot", SLOT, b"keep", 0, b"prefixes", [], b"rest", 1]]
    listed, = json.loads(ring_tool.well(cluster, "group", "list", "--json"))["groups"]
    assert (listed["rest"], listed["prefixes"]) == (True, [])
    assert ring_tool.well(cluster, "group", "list").endswith(" no   --rest\n")
    assert "'main' has the rest already" in str(change(cluster[1], "ADD", "more", "REST"))
    for words in (["KEEP"], ["REST", "REST"], ["REST", "PREFIXES"], ["REST", "q:"]):
        assert "syntax" in str(change(cluster[1], "ADD", "more", *words))
    for i, node in enumerate(cluster.nodes, 1):
        assert node.client().pipeline().incr("a").incr("{b}c").execute() == [i, i]
        for direct in (False, True):
            assert node.ask("EVAL", READ_TWO, 0, direct=direct) == [b"%d" % i] * 2
            assert node.ask("MSETNX", "a", 0, "x", 0, direct=direct) == 0
    assert total(cluster, "transactions_committed") == 0

    cluster_client = redis.RedisCluster("127.0.0.1", cluster[0].direct_port)
    assert cluster_client.mset_nonatomic({f"key{i}": i for i in range(50)})
    assert len(set(cluster_client.scan_iter("key*"))) == 50
    cluster_client.close()
    with cluster[1].raw() as subscriber:
        assert subscriber.command("SSUBSCRIBE", "news")[0] == b"ssubscribe"
        cluster[2].ask("SPUBLISH", "news", "hello")
        assert subscriber.reply() == [b"smessage", b"news", b"hello"]
    with cluster[1].raw() as raw:
        assert raw.command("RANDOMKEY") is not None
        assert (raw.command("SWAPDB", 0, 1), raw.command("DBSIZE")) == (b"OK", 0)
        assert (raw.command("SELECT", 1), raw.command("DBSIZE")) == (b"OK", 52)
        assert raw.command("MOVE", "a", 0) == 1
        assert (raw.command("FLUSHDB"), raw.command("DBSIZE")) == (b"OK", 0)
    assert cluster[2].ask("KEYS", "*") == [b"a"]


def test_libtorc_goes_straight_to_the_primary(new_cluster):
    cluster = new_cluster(3)
    make(cluster, "ADD", "main", "REST")
    with Shell(seeds_of(cluster)) as shell:
        def goes_straight():
            """For some minutes after a move, writes ask the former slots of their keys too."""
            assert len(set(shell.pipeline(*(f"INCR key{i}" for i in range(30)))[2])) == 1
            before = total(cluster, "commands_proxied")
            assert len(set(shell.pipeline(*(f"GET key{i}" for i in range(30)))[2])) == 1
            return total(cluster, "commands_proxied") == before

        wait_until(goes_straight)


def test_the_programs_of_a_release_work_with_the_group(new_cluster, old):
    cluster = new_cluster(3)
    make(cluster, "ADD", "jobs", "PREFIXES", "q:")
    make(cluster, "ADD", "main", "REST")
    listed = json.loads(old.run_ring(cluster[0], "group", "list", "--json"))["groups"]
    assert [group["name"] for group in listed] == ["jobs", "main"]
    cluster[0].client().mset({f"key{i}": i for i in range(100)})
    assert old.run_ring(cluster[0], "check").endswith("\nAll is well.\n")
    # The import writes through libtorc, and the comparison reads through it.
    backup = cluster.folder / "backup.rdb"
    old.run_ring(cluster[0], "export", backup)
    old.run_ring(cluster[0], "import", backup, "--flush", "--yes")
    assert cluster[1].client().mget(f"key{i}" for i in range(100)) == [b"%d" % i for i in range(100)]
    assert cluster.copies(SLOT) == [100, 100]


def test_sentinel_names_the_primaries_of_groups(new_cluster):
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT])
    sentinel = Sentinel([("127.0.0.1", node.sentinel_port) for node in cluster.nodes])

    def named(node, name):
        with Raw(node.sentinel_port) as raw:
            return int(raw.command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)[1])

    def next_switch():
        name, _, old_port, _, new_port = subscriber.reply()[2].decode().split()
        return name, int(old_port), int(new_port)

    first = named(cluster[0], "mymaster")
    primaries = cluster.primaries()
    names = [f"group{i}" for i in range(100)]
    main = next(name for name in names if primaries[slot_of(name)].port != first)
    jobs = next(name for name in names if primaries[slot_of(name)].port == first)
    main_port = primaries[slot_of(main)].port
    make(cluster, "ADD", jobs, "PREFIXES", "q:")
    with Raw(cluster[1].sentinel_port, limit=LIMIT) as subscriber:
        subscriber.command("SUBSCRIBE", "+switch-master")
        make(cluster, "ADD", main, "REST")
        assert {next_switch(), next_switch()} == {("mymaster", first, main_port), (main, first, main_port)}
        for node in cluster.nodes:
            assert [named(node, name) for name in (jobs, main, "mymaster")] == [first, main_port, main_port]
        assert named(cluster[0], "any") == main_port
        before = total(cluster, "commands_proxied")
        assert sentinel.master_for(jobs).incr("q:1") == sentinel.master_for("mymaster").incr("other") == 1
        assert total(cluster, "commands_proxied") == before

        replica = next(node for node in cluster.nodes
                       if node.port != main_port and node.ask("CLUSTER", "COUNTKEYSINSLOT", slot_of(main)))
        assert replica.ask("CLUSTER", "FAILOVER") == b"OK"
        while (switch := next_switch())[0] != "mymaster":
            pass
        assert switch == ("mymaster", main_port, replica.port)


def test_status_advises_the_rest_if_the_keys_fit(new_cluster):
    cluster = new_cluster(2, ["--memory", 256 << 20])

    def advice():
        status = json.loads(ring_tool.run(cluster, "status", "--json")[1])
        return [each["command"] for each in status["advice"]]

    def transact(*patterns):
        for i in range(400):
            cluster[0].client().pipeline().incr(patterns[0] % i).incr(patterns[1] % i).execute()

    transact("{%d}a", "{%d}b")
    assert advice() == []
    wait_until(lambda: transact("a:%d", "b:%d") or advice(), 60)
    assert "all keys fit one node" in ring_tool.well(cluster, "status")
    assert advice()[0].endswith(" group add rest --rest")
    for i in range(70):
        cluster[0].ask("SETRANGE", f"large{i}", 1 << 20, "x")
    assert advice() == []


def test_a_group_that_has_filled_its_node_is_spread_out_without_a_loss(new_cluster):
    """With eviction the group borrows: see test_borrowing.py."""
    cluster = new_cluster(3, ["--memory", 96 << 20, "--threads", 1, "--eviction", "none"])
    make(cluster, "ADD", "main", "REST")
    client = primary_of(cluster, SLOT).client()
    for first in range(0, 12000, 200):
        pipeline = client.pipeline(transaction=False)
        for i in range(first, first + 200):
            pipeline.set(f"key{i}", "x" * 5000)
        pipeline.execute(raise_on_error=False)
    keys = set(client.keys())
    assert 4000 < len(keys) < 10000  # half of the memory is for copies
    make(cluster, "REMOVE", "main")
    assert keys == set(client.keys())


@pytest.mark.failover
@pytest.mark.parametrize("mode", ["snapshot", "everysec"])
def test_the_keys_survive_a_crash_of_all_nodes_and_a_backup(new_cluster, mode):
    cluster = persisting(new_cluster, 3, mode)
    fill(cluster[0], large=False)
    written = saved_contents(cluster[0])
    for words in (("ADD", "main", "REST"), ("REMOVE", "main"), ("ADD", "main", "REST")):
        ok(cluster[0], "TORC.GROUP", *words)
        kill_all(cluster)
        start_all(cluster)
        assert saved_contents(cluster[1]) == written
    ring_tool.well(cluster, "export", cluster.folder / "backup.rdb")
    ring_tool.well(cluster, "import", cluster.folder / "backup.rdb", "--flush", "--yes")
    assert saved_contents(cluster[2]) == written


@pytest.mark.failover
def test_a_large_slot_survives_a_failover_a_refill_and_a_ring_change_under_writes(new_cluster):
    cluster = new_cluster(3, room=4)
    make(cluster, "ADD", "main", "REST")
    primary = primary_of(cluster, SLOT)
    asked = next(node for node in cluster.nodes if node is not primary)
    for first in range(0, 200_000, 5000):
        asked.client().mset({f"key{i}": i for i in range(first, first + 5000)})
    acknowledged, stop = [], threading.Event()

    def write():
        with asked.raw(limit=LIMIT) as raw:
            while not stop.is_set():
                if raw.attempt("SET", f"new{len(acknowledged)}", 1) == b"OK":
                    acknowledged.append(1)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        primary.kill()
        wait_until(lambda: primary_of(cluster, SLOT) is not primary, LIMIT)
        primary.start().wait_answers()
        cluster.wait_formed(LIMIT)
        ring_tool.well(cluster, "drain", ring_tool.address(primary), "--yes", "--watch")
        assert ring_tool.well(cluster, "check").endswith("\nAll is well.\n")
    finally:
        stop.set()
        writer.join()
    assert primary.ask("CLUSTER", "COUNTKEYSINSLOT", SLOT) == 0
    assert cluster.copies(SLOT) == [200_000 + len(acknowledged)] * 2
