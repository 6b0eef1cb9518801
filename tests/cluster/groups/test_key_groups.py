"""Key groups: keys with a prefix live in one slot, and move there and back while they are used."""

import contextlib
import itertools

import pytest

import tracking_client
from key_groups import LIMIT, add, change, contents, remove, wait_steady
from libtorc import Shell, seeds_of
from ring_tool import REFUSED, run
from seeds import random_bytes
from torc_cluster import encode, key_for, parse_info, run_node, slot_of, wait_until

SLOT = slot_of("jobs")
ORIGIN = "0123456789abcdef" * 2


def wait_blocked(node, count):
    wait_until(lambda: parse_info(node.ask("INFO", "clients"))["blocked_clients"] == str(count))


def test_keys_of_all_types_and_databases_move_in_and_out(new_cluster):
    cluster = new_cluster(3)
    clients = [cluster[1].client(), cluster[2].client(db=7)]
    for client in clients:
        client.mset({f"{prefix}{i}": i for prefix in ("q:", "rq:{tag}", "other:") for i in range(40)})
        client.set("q:large", random_bytes(3 << 20), ex=1000)
        client.rpush("q:list", *range(20000))
        client.hset("q:hash", mapping={"a": 1, "b": 2})
        client.execute_command("HPEXPIREAT", "q:hash", 1 << 44, "FIELDS", 1, "a")
        client.sadd("q:set", 1, "x")
        client.zadd("q:zset", {"a": 2, "b": 1})
        client.xadd("q:stream", {"f": "v"})
        client.xgroup_create("q:stream", "group", 0)
        client.xreadgroup("group", "one", {"q:stream": ">"})
    before = [contents(client) for client in clients]
    token = cluster[0].ask("TORC.LOCK", "q:lock", "me", 100000)
    for move, slot in ((add, lambda key: SLOT), (remove, slot_of)):
        move(cluster)
        assert cluster[2].ask("TORC.UNLOCK", "q:lock", "me") == 1
        assert [contents(client) for client in clients] == before
        for key in ("q:1", "rq:{tag}1"):
            assert cluster[2].ask("CLUSTER", "KEYSLOT", key) == slot(key)
        assert cluster[2].ask("CLUSTER", "KEYSLOT", "other:1") == slot_of("other:1")
        assert cluster.copies(slot_of("tag")) == ([] if move is add else [40, 40])
        assert clients[1].execute_command("HPEXPIRETIME", "q:hash", "FIELDS", 1, "a") == [1 << 44]
        assert clients[1].xpending("q:stream", "group")["pending"] == 1
        assert sorted(clients[1].keys("rq:*")) == sorted(clients[1].scan_iter("rq:*", 7))
        assert len(clients[1].keys("rq:*")) == 40
        token, last = cluster[0].ask("TORC.LOCK", "q:lock", "me", 100000), token
        assert token > last


def test_only_requests_for_moving_keys_wait(new_cluster):
    cluster = new_cluster(3, ["--proxy-timeout-ms", 600_000])  # a change then waits for a pause of 30 s
    owner = cluster.primary("jobs")
    node = next(node for node in cluster.nodes if node is not owner)
    node.client().mset({"q:a": 1, "other": 2})
    node.ask("RPUSH", "names", "a")
    elsewhere = key_for(lambda slot, primaries=cluster.primaries(): primaries[slot] is not node, "q:")
    here = key_for(lambda slot, primaries=cluster.primaries(): primaries[slot] is node, "q:")
    read = ("EVAL_RO", "return redis.call('get', ARGV[1])", 0)
    pops = [("BLPOP", here, 4), ("BLPOP", elsewhere, 4), ("BLPOP", here, elsewhere, 4),
            ("XREAD", "BLOCK", 4000, "STREAMS", elsewhere, "$")]
    waiting = [((*read, "q:a"), b"1"), (("SORT_RO", "names", "BY", "nosort", "GET", "q:*"), [b"1"]),
               (("EVAL_RO", "return {redis.call('get', KEYS[1]), redis.call('get', 'q:a')}", 1, "other"),
                [b"2", b"1"]),
               (("EVAL_RO", "redis.call('get', 'other') return redis.call('dbsize')", 0), 3),
               (("BLPOP", "q:late", 0.001), None)]
    with contextlib.ExitStack() as stack:
        def begin(*commands):
            raw = stack.enter_context(node.raw(limit=LIMIT))
            raw.send(b"".join(encode(*words) for words in commands))
            return raw

        cache = tracking_client.resp3(node.port, "ON")
        assert (cache.value("other"), cache.value("q:a"), cache.value("q:absent")) == ("2", "1", None)
        watchers = [begin(("WATCH", key)) for key in ("other", "q:absent")]
        assert [raw.reply() for raw in watchers] == [b"OK"] * 2
        node.ask("SET", "{other}neighbour", 1)
        node.ask("DEL", "{other}neighbour")
        poppers = [begin(words) for words in pops]
        # In each of their slots: the pause would hold one that is still on its way there.
        wait_until(lambda: sum(each.ask("DEBUG", "REQUESTS").count(b"wait=value")
                               for each in cluster.nodes) == 5)
        assert owner.ask("CLIENT", "PAUSE", 29_000, "WRITE") == b"OK"  # it holds the copying up
        adder = begin(("TORC.GROUP", "ADD", "jobs", "PREFIXES", "q:"))
        wait_until(lambda: all("step copy" in each.log() for each in cluster.nodes), 60)

        assert [raw.reply() for raw in poppers] == [None] * len(pops)
        waiters = [begin(words, ("GET", "other")) for words, _ in waiting]
        wait_until(lambda: node.ask("DEBUG", "REQUESTS").count(b"wait=groups") == len(waiting))
        assert node.ask(*read, "other") == b"2"
        assert node.client().pipeline().execute_command(*read, "other").execute() == [b"2"]
        assert node.ask("SORT_RO", "names", "BY", "nosort", "GET", "o*") == [None]
        assert node.ask("KEYS", "o*") == list(node.client().scan_iter("o*")) == [b"other"]
        assert node.ask("PUBSUB", "CHANNELS") == []
        assert not any("step switch" in each.log() for each in cluster.nodes)

        assert owner.ask("CLIENT", "UNPAUSE") == b"OK" == adder.reply()
        assert [(raw.reply(), raw.reply()) for raw in waiters] == [(reply, b"2") for _, reply in waiting]
        assert [[raw.command(name) for name in ("MULTI", "PING", "EXEC")][2] for raw in watchers] == [
            [b"PONG"], None]
        assert "other" not in tracking_client.wait_told(cache, "q:a", "q:absent")


def test_a_watcher_aborts_if_its_key_was_away(new_cluster):
    cluster = new_cluster(2)
    key = key_for(lambda slot, primaries=cluster.primaries(): primaries[slot] is not primaries[SLOT], "q:")
    with cluster[0].raw() as watcher:
        assert watcher.command("WATCH", key) == b"OK"
        add(cluster)
        assert (cluster[0].ask("INCR", key), cluster[0].ask("DEL", key)) == (1, 1)
        remove(cluster)
        assert [watcher.command(name) for name in ("MULTI", "PING", "EXEC")][2] is None


def test_waiters_follow_watchers_abort_and_a_repeated_write_counts_once(new_cluster):
    cluster = new_cluster(3)
    node = cluster[1]
    for number, move in enumerate((add, remove), 1):
        last_id = node.ask("XADD", "q:stream", "*", "old", 1)
        with node.raw(limit=LIMIT) as one, node.raw(limit=LIMIT) as many, node.raw(limit=LIMIT) as reader, \
                node.raw(limit=LIMIT) as watcher:
            one.send(encode("BLPOP", "q:one", 0))
            many.send(encode("BLPOP", "other", "q:a", "rq:b", 0))
            reader.send(encode("XREAD", "BLOCK", 0, "STREAMS", "q:stream", "$"))
            wait_blocked(node, 3)
            assert watcher.command("WATCH", "q:watched") == b"OK"
            assert node.ask("TORC.ONCE", ORIGIN, 2 * number, 1, 0, "INCR", "q:once") == 2 * number - 1
            cursor, seen = node.ask("SCAN", 0, "COUNT", 1)
            move(cluster)
            for other in cluster.nodes:
                assert other.ask("TORC.ONCE", ORIGIN, 2 * number, 1, 5, "INCR", "q:once") == 2 * number - 1
            assert node.ask("TORC.ONCE", ORIGIN, 2 * number + 1, 1, 5, "INCR", "q:once") == 2 * number
            assert cluster[2].ask("RPUSH", "q:one", "x") == cluster[2].ask("RPUSH", "rq:b", "y") == 1
            new_id = cluster[0].ask("XADD", "q:stream", "*", "new", 2)
            assert (one.reply(), many.reply()) == ([b"q:one", b"x"], [b"rq:b", b"y"])
            assert reader.reply() == [[b"q:stream", [[new_id, [b"new", b"2"]]]]] and new_id != last_id
            assert cluster[2].ask("SET", "q:watched", number) == b"OK"
            assert [watcher.command("MULTI"), watcher.command("PING"), watcher.command("EXEC")][2] is None
            while cursor != b"0":
                cursor, more = node.ask("SCAN", cursor)
                seen += more
            assert {b"q:stream", b"q:once"} <= set(seen)


def test_a_first_attempt_that_comes_after_its_retry_and_a_move_changes_nothing(new_cluster):
    cluster = new_cluster(3)
    writes = [("INCR", "q:count"), ("LMOVE", "q:list", "other", "LEFT", "LEFT"),
              ("SORT", "q:list", "BY", "q:*", "STORE", "q:sorted"), ("DEL", "q:a", "b")]
    assert cluster[0].ask("RPUSH", "q:list", *range(9)) == 9
    attempts = []
    moves = (add, remove, lambda _: change(cluster[0], "ADD", "new", "PREFIXES", "q:"))
    for number, move in enumerate(moves):
        assert cluster[0].ask("MSET", "q:a", 1, "b", 1) == b"OK"
        for words, wanted in zip(writes, (number + 1, b"%d" % number, 8 - number, 2)):
            name = ("TORC.ONCE", ORIGIN, len(attempts) + 1, 1)
            assert cluster[number].ask(*name, 5, *words) == wanted
            attempts.append(((*name, 0, *words), wanted))
        move(cluster)
        wait_steady(cluster)
        for (words, wanted), node in zip(attempts, itertools.cycle(cluster.nodes)):
            assert node.ask(*words) == wanted, words
    assert cluster[0].ask("GET", "q:count") == b"3" and cluster[0].ask("LLEN", "other") == 3


def test_libtorc_follows_and_goes_straight_to_the_group(new_cluster):
    cluster = new_cluster(3)
    keys = [f"q:{i}" for i in range(30)]

    def forwarded():
        return sum(int(parse_info(node.ask("INFO", "all"))["commands_proxied"]) for node in cluster.nodes)

    with Shell(seeds_of(cluster)) as shell:
        counts = itertools.count(1)

        def goes_straight():
            """For some minutes after a move, writes ask the former slots of their keys too."""
            count = next(counts)
            assert shell.pipeline(*(f"INCR {key}" for key in keys))[2] == [f"({count})"] * len(keys)
            before = forwarded()
            assert shell.pipeline(*(f"EXISTS {key}" for key in keys))[2] == ["(1)"] * len(keys)
            assert shell.ask(".mget " + " ".join(keys)).count(str(count)) == len(keys)
            return forwarded() == before

        wait_until(goes_straight)
        for move in (add, remove):
            move(cluster)
            wait_until(goes_straight, 30)


def test_a_cluster_client_is_served_at_any_node(new_cluster):
    cluster = new_cluster(3)
    add(cluster)
    for i, node in enumerate(cluster.nodes, 1):
        assert node.ask("INCR", "q:{tag}n", direct=True) == i
        assert node.ask("MSET", "q:{tag}a", i, "{tag}b", i, direct=True) == b"OK"
        assert node.ask("EVAL", "return redis.call('get', '{tag}b')", 1, "q:{tag}a", direct=True) == b"%d" % i
        assert node.ask("RPUSH", "q:list", "a", direct=True) == 1
        assert node.ask("SORT", "q:list", "BY", "nosort", "GET", "q:{tag}*", direct=True) == [b"%d" % i]
        assert node.ask("BLPOP", "q:list", 0, direct=True) == [b"q:list", b"a"]
    many = [f"{i:0100}" for i in range(9000)]  # a helper routes so many
    assert str(cluster[0].ask("EXISTS", *many, direct=True)).startswith("CROSSSLOT ")
    assert cluster[0].ask("EXISTS", *many, "q:{tag}a", direct=True) == 1
    elsewhere = key_for(lambda slot, primaries=cluster.primaries(): primaries[slot] is not cluster[0])
    assert str(cluster[0].ask("GET", elsewhere, direct=True)).startswith("MOVED ")
    assert cluster[1].ask("TORC.GROUP", "LIST") == [
        [b"name", b"jobs", b"slot", SLOT, b"keep", 0, b"prefixes", [b"q:", b"rq:"]]]
    refusal = change(cluster[1], "ADD", "more", "PREFIXES", "q:x")
    assert "'q:x' overlaps 'q:' of the group 'jobs'" in str(refusal)
    assert "syntax" in str(change(cluster[1], "ADD", "more", "KEEP", "PREFIXES"))


def test_kept_keys_stay_and_others_make_room(new_cluster):
    cluster = new_cluster(2, ["--memory", 64 << 20, "--threads", 1])
    add(cluster, "KEEP")
    client = cluster[0].client()
    value = "x" * 10_000

    def write(prefix, first, count):
        pipeline = client.pipeline(transaction=False)
        for i in range(first, first + count):
            pipeline.set(f"{prefix}{i}", value)
        return sum(reply is True for reply in pipeline.execute(raise_on_error=False))

    assert write("q:", 0, 500) == 500
    for first in range(0, 8000, 100):
        write("cache:" if first % 1000 else "{jobs}cache:", first, 100)
    assert len(client.keys("q:*")) == 500 < client.dbsize() < 8000
    accepted = 500 + sum(write("q:", first, 100) for first in range(500, 8000, 100))
    assert 1000 < accepted == len(client.keys("q:*")) < 4000  # half of the memory is for copies


@pytest.mark.failover
@pytest.mark.parametrize("is_mover", [False, True])
def test_a_node_that_dies_while_keys_are_copied_loses_none(new_cluster, is_mover):
    cluster = new_cluster(3)
    mover = cluster.primary("jobs")
    asker, other = (node for node in cluster.nodes if node is not mover)
    values = {f"q:{i}": b"%d" % i for i in range(20_000)}
    asker.client().mset(values)
    with asker.raw(limit=LIMIT) as raw:
        raw.send(encode("TORC.GROUP", "ADD", "jobs", "PREFIXES", "q:"))
        mover.wait_for_log("step copy")
        (mover if is_mover else other).kill()
        assert raw.reply() == b"OK"
    wait_until(lambda: asker.client().dbsize() == len(values))
    assert asker.client().mget(values) == list(values.values())
    assert max(cluster.copies(SLOT)) == len(values)


def test_a_group_without_room_beside_its_keys_is_refused(new_cluster):
    cluster = new_cluster(1, ["--memory", 64 << 20, "--threads", 1, "--copies", 1, "--eviction", "none"])
    client = cluster[0].client()
    values = {f"q:{i}": b"%010d" % i * 1000 for i in range(3400)}
    for key, value in values.items():
        client.set(key, value)
    assert "no key has moved: the keys would not fit" in str(
        change(cluster[0], "ADD", "jobs", "PREFIXES", "q:"))
    assert cluster[0].ask("TORC.GROUP", "LIST") == []
    assert client.dbsize() == len(values)
    assert [key for key, value in values.items() if client.get(key) != value] == []


@pytest.mark.parametrize("is_primary", [True, False])
def test_a_group_that_would_not_fit_an_owner_freezes_and_evicts_nothing(new_cluster, is_primary):
    cluster = new_cluster(3, ["--memory", 256 << 20, "--threads", 1, "--eviction", "volatile-lru"])
    client = cluster[0].client()
    for i in range(2400):
        client.set(f"q:{i}", "x" * 10_000)
    client.set("{jobs}", 1)
    cluster.wait_copied(["{jobs}"])
    small = next(node for node in cluster.nodes if node.ask("CLUSTER", "COUNTKEYSINSLOT", SLOT) > 0 and
                 (node is cluster.primary("jobs")) == is_primary)
    # This leaves 42 MB for keys. The kept keys that it leads may take 54 %, and the group has 23.4 MB.
    small.pin_overhead(24 << 20)
    assert small.ask("CONFIG", "SET", "maxmemory", 64 << 20) == b"OK"
    code, _, error = run(cluster, "group", "add", "jobs", "q:", "--yes")
    assert code == REFUSED and f"127.0.0.1:{small.port} has room for" in error
    assert "the keys would not fit" in str(change(cluster[0], "ADD", "jobs", "PREFIXES", "q:"))
    assert client.dbsize() == 2401 and not any("step drain" in node.log() for node in cluster.nodes)


def test_a_config_file_adds_its_groups(new_cluster, tmp_path):
    path = tmp_path / "torc.conf"
    path.write_text("group jobs q: rq: --keep  # of the queues\ngroup mail m:\n")
    cluster = new_cluster(2, ["--config", path])
    wait_until(lambda: cluster[1].ask("TORC.GROUP", "LIST") == [
        [b"name", b"mail", b"slot", slot_of("mail"), b"keep", 0, b"prefixes", [b"m:"]],
        [b"name", b"jobs", b"slot", SLOT, b"keep", 1, b"prefixes", [b"q:", b"rq:"]]], 60)
    for line, named in (("group jobs", "write group NAME PREFIX"), ("group jobs a ab", "'ab' overlaps 'a'")):
        path.write_text(line + "\n")
        code, output = run_node("--config", path)
        assert code != 0 and f"{path}:1: group: " in output and named in output
