"""--memory holds while large values arrive: at every moment, and no more is evicted than they need."""

import concurrent.futures

import pytest

import ring_tool
from filling import SMALL, fill, numbered
from memory_limit import MEGABYTE, MEMORY, all_replies, wait_resident, watched
from seeds import random_bytes
from torc_cluster import encode, key_for, parse_info, slot_of, wait_until

pytestmark = pytest.mark.resident

LARGE = random_bytes(MEGABYTE) * 24  # a quarter


@pytest.fixture
def full_node(new_cluster):
    """A node with 96 MB whose memory is used up by small values."""
    node = new_cluster(1, ["--memory", "96mb", "--threads", 2])[0]
    fill(node, numbered("small:", 95_000))
    wait_resident([node])
    return node


def test_large_values_find_room(full_node):
    node = full_node
    client = node.client(socket_timeout=60)
    with watched([node]) as peaks:
        for number in range(4):
            assert client.set(f"large:{number}", LARGE)
            assert client.strlen(f"large:{number}") == len(LARGE)
    assert peaks[0] <= 1.10
    wait_resident([node], 1.02)
    kept = [number for number in range(4) if client.exists(f"large:{number}")]
    assert 3 in kept and len(kept) >= 2, "no more is evicted than they need"
    assert client.get("large:3") == LARGE


def test_workers_do_not_each_evict_a_large_value_for_the_same_lack(new_cluster):
    node = new_cluster(1, ["--memory", "160mb", "--threads", 8])[0]
    assert node.ask("DEBUG", "WORKERS", 8) == b"OK"
    client = node.client(socket_timeout=60)
    counts = []
    for number in range(40):
        assert client.set(f"large:{number}", LARGE)
        counts.append(client.dbsize())
    assert min(counts[10:]) >= max(counts) - 1 >= 3, counts


HALF = len(LARGE) // 2


@pytest.mark.parametrize("writes, read", [
    ([("APPEND", LARGE[:HALF]), ("APPEND", LARGE[HALF:])], ("GET",)),
    ([("SETRANGE", 0, LARGE)], ("GETRANGE", 0, -1)),
    ([("RPUSH", LARGE)], ("LINDEX", 0)),
    ([("HSET", "field", LARGE)], ("HGET", "field")),
], ids=["append", "setrange", "list", "hash"])
def test_commands_that_copy_a_large_value_wait_for_room(full_node, writes, read):
    client = full_node.client(socket_timeout=60)
    with watched([full_node]) as peaks:
        for verb, *arguments in writes:
            assert client.execute_command(verb, "large", *arguments) > 0
    assert peaks[0] <= 1.10
    fill(full_node, numbered("small:", 45_000))  # uses up the room that was made
    wait_resident([full_node])
    with watched([full_node]) as peaks:
        is_whole = client.execute_command(read[0], "large", *read[1:]) == LARGE
    assert is_whole and peaks[0] <= 1.10
    assert client.dbsize() > 10_000, "no more is evicted than the copy needs"


def test_small_requests_that_need_much_memory_wait_for_room(full_node):
    client = full_node.client(socket_timeout=60)
    size = 20 * MEGABYTE
    for words in (("SETRANGE", "{a}", size, "x"), ("BITOP", "NOT", "{a}not", "{a}"),
                  ("SETBIT", "bits", 8 * size, 1)):
        with watched([full_node]) as peaks:
            client.execute_command(*words)
        assert peaks[0] <= 1.10, words
    assert client.strlen("bits") == size + 1


@pytest.mark.parametrize("verb", [("SUNIONSTORE", "{a}all"), ("ZUNIONSTORE", "{a}all", 2)],
                         ids=lambda verb: verb[0])
def test_a_union_waits_for_room(full_node, verb):
    client = full_node.client(socket_timeout=60)
    for first in range(0, 20_000, 500):
        client.sadd("{a}%d" % (first // 500 % 2), *(b"%d%s" % (i, SMALL) for i in range(first, first + 500)))
    wait_resident([full_node])
    members = client.scard("{a}0") + client.scard("{a}1")
    with watched([full_node]) as peaks:
        assert client.execute_command(*verb, "{a}0", "{a}1") == members
    assert peaks[0] <= 1.10


def last_reply(node, commands):
    return all_replies(node, commands)[-1]


# A script, and a read over slots, hold their value three times. With a quarter of the memory, no other key is
# left to evict.
FIFTH = LARGE[:MEMORY // 5]


@pytest.mark.parametrize("value, writes, reads", [
    (LARGE, [("MULTI",), ("SET", "large", LARGE), ("EXEC",)], [("MULTI",), ("GET", "large"), ("EXEC",)]),
    (LARGE, [("MSET", "large", LARGE, "other", "x")], [("MGET", "large", "other")]),
    (FIFTH, [("EVAL", "redis.call('SET', KEYS[1], ARGV[1])", 1, "large", FIFTH)],
     [("EVAL", "return {redis.call('GET', KEYS[1])}", 1, "large")]),
    (FIFTH, [("MULTI",), ("SET", "other", "x"), ("SET", "large", FIFTH), ("EXEC",)],
     [("MULTI",), ("GET", "large"), ("GET", "other"), ("EXEC",)]),
], ids=["transaction", "several keys", "script", "transaction over slots"])
def test_compound_commands_wait_for_room(full_node, value, writes, reads):
    with watched([full_node]) as peaks:
        last_reply(full_node, writes)
    assert peaks[0] <= 1.10
    fill(full_node, numbered("small:", 45_000))
    wait_resident([full_node])
    with watched([full_node]) as peaks:
        is_whole = last_reply(full_node, reads)[0] == value
    assert is_whole and peaks[0] <= 1.10


@pytest.fixture
def full_pair(new_cluster):
    """full_pair(memory) starts two nodes that lead and copy half of the keys each, and fills them."""
    def start(memory):
        nodes = new_cluster(2, ["--memory", memory, "--threads", 2]).nodes
        fill(nodes[0], numbered("small:", 95_000 * memory // MEMORY))
        wait_resident(nodes, memory=memory)
        return nodes

    return start


def test_they_find_room_at_every_node_that_they_pass(full_pair):
    """From any node to the one that leads the slot, and from there to its replica. The nodes have the least
    memory for which memory.md promises 110 %."""
    memory = 256 * MEGABYTE
    quarter = random_bytes(MEGABYTE) * 64
    nodes = full_pair(memory)

    def write(number, value=quarter):
        client = nodes[number % 2].client(socket_timeout=60)
        key = f"large:{number}"
        assert client.set(key, value)
        return client.strlen(key) == len(value)

    with watched(nodes, memory) as peaks:
        assert all(write(number) for number in range(3)), "what was answered OK is there"
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            # Two that cross may evict each other. Each node then holds three: as the node that a client
            # asks, as a primary and as a replica. Three quarters would not fit beside the overhead.
            list(pool.map(write, range(3, 7), [quarter[:memory // 5]] * 4))
        assert write(7)
    assert max(peaks) <= 1.10
    wait_resident(nodes, 1.02, memory)


def test_copies_find_room_at_a_replica_and_at_a_node_that_forwards(full_pair):
    value = LARGE[:16 * MEGABYTE]
    nodes = full_pair(MEMORY)
    clients = [node.client(socket_timeout=60) for node in nodes]
    with watched(nodes) as peaks:
        assert clients[0].rpush("large", value) == 1
        assert all(client.lindex("large", 0) == value for client in clients)
    assert max(peaks) <= 1.10


@pytest.mark.parametrize("read", [("GET",), ("DUMP",), ("MGET", "other")], ids=lambda read: read[0])
def test_other_nodes_evict_for_a_reply_that_the_own_keys_leave_no_room_for(new_cluster, read):
    """Half of the node's data are copies, and most of the other half is the value itself."""
    cluster = new_cluster(2, ["--memory", "96mb", "--threads", 2])
    primary = cluster.primary("large")
    client = primary.client(socket_timeout=60)
    fill(primary, numbered("small:", 95_000))
    assert client.set("large", LARGE)
    fill(primary, numbered("small:", 8_000))
    wait_resident(cluster.nodes)
    with watched(cluster.nodes) as peaks:
        reply = last_reply(primary, [(read[0], "large", *read[1:])])
    is_whole = LARGE in reply
    assert is_whole and max(peaks) <= 1.10
    assert client.exists("large") and client.dbsize() > 10_000, "no more is evicted than the reply needs"


def test_large_values_that_gather_at_one_replica_find_room(new_cluster):
    """Each primary keeps to its part, but one node leads a large value and copies two more."""
    cluster = new_cluster(3, ["--memory", "96mb", "--threads", 2])
    crowded = cluster[0]
    table = cluster.primaries()
    fill(crowded, numbered("small:", 140_000))

    def is_copied(slot):
        return crowded.kept_raw().command("CLUSTER", "COUNTKEYSINSLOT", slot) > 0

    keys = [key_for(lambda slot: table[slot] is node and is_copied(slot)) for node in cluster.nodes[::-1]]
    wait_resident(cluster.nodes)
    client = crowded.client(socket_timeout=60)
    with watched(cluster.nodes) as peaks:
        for key in keys:
            assert client.set(key, LARGE)
            is_whole = client.get(key) == LARGE
            assert is_whole, "what was answered OK is there"
    assert max(peaks) <= 1.10
    wait_resident(cluster.nodes, 1.02)


@pytest.mark.parametrize("eviction", ["none", "s3fifo"])
def test_small_values_that_gather_at_one_replica_do_not_overfill_it(new_cluster, eviction):
    """Each node leads one hash tag, which fills its part, and one node has all three."""
    cluster = new_cluster(3, ["--memory", "96mb", "--threads", 1, "--eviction", eviction])
    crowded = cluster[0]
    table = cluster.primaries()
    fill(crowded, numbered("small:", 300))
    copied = {table[slot_of(key)]: key for key in (f"small:{i}" for i in range(300))
              if crowded.kept_raw().command("CLUSTER", "COUNTKEYSINSLOT", slot_of(key)) > 0}
    tags = [copied[node] for node in cluster.nodes]
    with watched(cluster.nodes) as peaks, crowded.raw(limit=60) as raw:
        for first in range(0, 4000, 20):
            keys = ["{%s}%d" % (tag, i) for i in range(first, first + 20) for tag in tags]
            raw.send(b"".join(encode("SET", key, SMALL * 10) for key in keys))
            errors = {str(reply)[:3] for reply in [raw.reply() for _ in keys] if reply != b"OK"}
            assert errors <= ({"OOM"} if eviction == "none" else set())
        assert max(peaks) <= 1.10
        if eviction == "none":
            assert errors == {"OOM"}
            assert raw.command("DEL", *("{%s}%d" % (tags[1], i) for i in range(2000))) > 0
            wait_until(lambda: raw.command("SET", "{%s}again" % tags[2], "x") == b"OK")


def test_a_value_that_would_be_evicted_at_once_is_refused(new_cluster):
    """With three copies a node has too little for a quarter of its memory among the keys that it leads."""
    cluster = new_cluster(3, ["--memory", "92mb", "--threads", 1, "--copies", 3])
    fill(cluster[0], numbered("small:", 10_000))
    assert "OOM" in str(last_reply(cluster[0], [("SET", "large", LARGE)]))
    assert cluster[0].client().dbsize() == 10_000


STORE = "redis.call('SET', KEYS[1], 'x') redis.call('SET', KEYS[#KEYS], %s)"


def copying_writes(value, near, far):
    """Each sets `near` to x, and then stores the value in a way that needs several copies of it."""
    beside = "{%s}large" % near
    return [
        [("MULTI",), ("SET", near, "x"), ("HSET", beside, "a", value, "b", "c"), ("EXEC",)],
        [("MULTI",), ("SET", near, "x"), ("SET", far, value), ("EXEC",)],
        [("MSETNX", near, "x", far, value)],
        [("EVAL", STORE % "ARGV[1]", 2, near, beside, value)],
        [("EVAL", STORE % "ARGV[1]", 2, near, far, value)],
        # What a script computes is working memory, which has less room.
        [("EVAL", STORE % "string.rep('x', ARGV[1])", 2, near, beside, len(value) // 4)],
    ]


@pytest.mark.parametrize("size, fits", [(4 * MEGABYTE, True), (len(LARGE), False)])
def test_a_write_has_room_for_its_copies_or_is_refused_whole(new_cluster, size, fits):
    cluster = new_cluster(2, ["--memory", "96mb", "--threads", 2])
    table = cluster.primaries()
    near = key_for(lambda slot: table[slot] is cluster[0])
    far = key_for(lambda slot: table[slot] is cluster[0] and slot != slot_of(near))
    client = cluster[0].client()
    fill(cluster[0], numbered("small:", 95_000))
    for commands in copying_writes(LARGE[:size], near, far):
        client.delete(near, far, "{%s}large" % near)
        fill(cluster[0], numbered("small:", 20_000))
        wait_resident(cluster.nodes)
        with watched(cluster.nodes) as peaks:
            reply = all_replies(cluster[0], commands)
        name = [words[0] for words in commands]
        assert max(peaks) <= 1.10, name
        assert ("OOM" not in str(reply)) == fits, (name, reply)
        assert client.exists(near, far, "{%s}large" % near) == (2 if fits else 0), name
        assert client.dbsize() > 10_000, "nothing is evicted for a write that cannot fit"


def test_a_script_that_runs_on_lets_others_make_room(full_node):
    with full_node.raw(limit=30) as script:
        script.send(encode("EVAL", "while true do end", 1, "key", LARGE[:8 * MEGABYTE]))
        wait_until(lambda: parse_info(full_node.ask("INFO", "torc"))["slots_held"] == "1")
        assert last_reply(full_node, [("RPUSH", "large", LARGE[:16 * MEGABYTE])]) == 1
        assert full_node.ask("SCRIPT", "KILL") == b"OK"


def test_a_script_does_not_keep_its_arguments(new_cluster):
    node = new_cluster(1)[0]
    before = node.resident_bytes()
    assert node.client().eval("return #ARGV[1]", 1, "key", LARGE * 2) == 2 * len(LARGE)
    wait_until(lambda: node.resident_bytes() < before + len(LARGE))


def test_without_eviction_they_are_refused_and_nothing_is_lost(full_node):
    node = full_node
    client = node.client(socket_timeout=60)
    client.config_set("eviction", "none")
    before = client.dbsize()
    with watched([node]) as peaks, node.raw(limit=30) as raw:
        raw.send(encode("SET", "large", LARGE, "EX", 100) + encode("EXISTS", "large") + encode("PING"))
        assert str(raw.reply()).startswith("OOM")
        assert [raw.reply(), raw.reply()] == [0, b"PONG"], "the connection serves what follows"
    assert peaks[0] <= 1.10
    assert client.dbsize() == before


def test_a_full_node_refuses_what_another_passes_on(new_cluster):
    """It does so while the value arrives, and the link between the two serves what follows."""
    cluster = new_cluster(2, ["--copies", 1, "--memory", "96mb", "--eviction", "none"])
    empty, full = cluster.nodes
    table = cluster.primaries()
    fill(full, [key for key in numbered("small:", 190_000) if table[slot_of(key)] is full], may_refuse=True)
    before = full.client(direct=True).dbsize()
    key = key_for(lambda slot: table[slot] is full)
    with watched([full]) as peaks, empty.raw(limit=30) as raw:
        for _ in range(2):
            raw.send(encode("SET", key, LARGE) + encode("EXISTS", key))
            assert str(raw.reply()).startswith("OOM")
            assert raw.reply() == 0
    assert peaks[0] <= 1.10
    assert full.client(direct=True).dbsize() == before


def test_what_can_never_fit_is_refused_without_evicting(full_node):
    client = full_node.client()
    before = client.dbsize()
    with full_node.raw(limit=30) as raw:
        raw.send(encode("SET", "giant", b"x" * MEMORY))
        assert str(raw.reply()).startswith("OOM")
        assert raw.command("PING") == b"PONG"
    assert client.dbsize() > before / 2


def test_a_node_without_a_limit_evicts_nothing_for_a_replica(new_cluster):
    cluster = new_cluster(1, ["--threads", 1])
    cluster.add("--memory", "32mb")
    cluster.wait_formed()
    table = cluster.primaries()
    own = [key for key in numbered("small:", 80_000) if table[slot_of(key)] is cluster[0]]
    for _ in range(3):  # the replica asks for room from the first round on
        fill(cluster[0], own, may_refuse=True)
    assert cluster[0].client().info("stats")["evicted_keys"] == 0


def test_evicted_queues_are_reported(new_cluster):
    cluster = new_cluster(1, ["--memory", "32mb", "--eviction", "lru", "--copies", 1])
    client = cluster[0].client()

    def push_much(name, seconds):
        for number in range(0, 400, 2):
            with client.pipeline() as pipeline:
                pipeline.rpush(f"{name}{number}", *[SMALL] * 100)
                pipeline.xadd(f"{name}{number + 1}", {"job": SMALL * 100})
                for key in (number, number + 1) if seconds else ():
                    pipeline.expire(f"{name}{key}", seconds)
                pipeline.execute()
        return client.info("stats")

    stats = push_much("cached", 3600)
    assert stats["evicted_keys"] > 0 == stats["evicted_queues"]
    assert "evict" not in ring_tool.run(cluster, "status")[1] and "evicting lists" not in cluster[0].log()
    client.flushall()
    client.config_resetstat()
    push_much("queue", None)
    client.config_set("eviction", "none")
    count = client.info("stats")["evicted_queues"]
    assert count == 400 - client.dbsize() > 0
    wait_until(lambda: cluster[0].log().count("evicting lists or streams that have no expiry") == 1)
    client.flushall()  # a full node without eviction would make status fail
    wait_until(lambda: ring_tool.run(cluster, "status")[0] == ring_tool.WELL)
    assert f"lists or streams without an expiry were evicted: {count}\n" in ring_tool.well(cluster, "status")
