"""CLIENT TRACKING: whoever keeps what it has read is told when that changes, by whatever and wherever."""

import socket
import threading

import pytest

from libtorc import Near, pause
from recovery import epoch, fast_arguments, wait_recovered
from seeds import generator
from torc_cluster import Cluster, Raw, encode, key_for, parse_info, slot_of, wait_until
from tracking_client import ALL, CHANNEL, Client, NearCache, redirected, resp3, subscriber, wait_told


@pytest.fixture(scope="module")
def alone_cluster():
    with Cluster(1, ["--threads", 3]) as cluster:
        yield cluster


@pytest.fixture
def alone(alone_cluster):
    """One node, empty, with nobody who tracks."""
    node = alone_cluster[0]
    alone_cluster.empty()
    yield node
    for client in Client.opened:
        client.socket.close()
    Client.opened.clear()
    wait_until(lambda: tracking_info(node)["tracking_clients"] == 0)


@pytest.fixture(scope="module")
def quick():
    """Three nodes that notice faults soon."""
    with Cluster(3, fast_arguments(lease_ms=400)) as cluster:
        yield cluster


@pytest.mark.parametrize("options", [(), ("BCAST", "PREFIX", "own:")])
def test_a_client_that_redirects_to_itself_is_told_of_keys_at_all_nodes(cluster, options):
    keys = [f"own:{number}" for number in range(30)]
    client = Client(cluster[0].port)
    with client.socket:
        own_id = client.number("CLIENT", "ID")
        assert client.ask("CLIENT", "TRACKING", "ON", "REDIRECT", own_id, *options) == b"+OK"
        client.ask("MGET", *keys)
        client.ask("SUBSCRIBE", CHANNEL)
        cluster[1].client().mset(dict.fromkeys(keys, "new"))
        wait_told(client, *keys)
        cluster[1].client().flushall()
        wait_told(client, ALL)


@pytest.mark.quick
def test_each_client_learns_from_a_flush_that_its_receiver_is_gone(alone):
    to = subscriber(alone.direct_port)
    clients = [resp3(alone.direct_port, "ON", "REDIRECT", to.id) for _ in range(3)]
    assert alone.ask("CLIENT", "KILL", "ID", to.id) == 1
    wait_until(lambda: alone.ask("CLIENT", "LIST", "ID", to.id) == b"")
    alone.ask("FLUSHALL")
    for client in clients:
        wait_told(client, "broken")


@pytest.mark.quick
def test_subscribers_are_listed(alone):
    client = Client(alone.direct_port)
    listed = [client.ask("CLIENT", "LIST", "TYPE", kind)[1] for kind in ("pubsub", "normal")]
    mark = b"id=%d " % client.number("CLIENT", "ID")
    assert [mark in text for text in listed] == [False, True]
    client.ask("SUBSCRIBE", CHANNEL)
    listed = [alone.ask("CLIENT", "LIST", "TYPE", kind) for kind in ("pubsub", "normal")]
    assert [mark in text for text in listed] == [True, False]


def tracking_info(node):
    return {name: int(value) for section in ("clients", "stats")
            for name, value in parse_info(node.ask("INFO", section)).items() if "tracking" in name}


@pytest.mark.quick
def test_figures(alone):
    assert set(tracking_info(alone).values()) == {0}
    to = subscriber(alone.direct_port)
    clients = [redirected(alone.direct_port, to) for _ in range(3)]
    broad = resp3(alone.direct_port, "ON", "BCAST", "PREFIX", "x", "PREFIX", "y")
    for key in "pqrs":
        for client in clients:
            client.value(key)
            client.value(key)
    assert tracking_info(alone) == {"tracking_clients": 4, "tracking_total_keys": 4,
                                    "tracking_total_items": 12, "tracking_total_prefixes": 2}
    clients[0].ask("SET", "p", 1)
    assert to.changes() == ["p"] * 3
    clients[1].socket.close()
    wait_until(lambda: tracking_info(alone)["tracking_clients"] == 3)
    broad.ask("CLIENT", "TRACKING", "OFF")
    clients[0].ask("SET", "q", 1)
    assert to.changes() == ["q"] * 2, "of who is gone nobody is told"
    alone.ask("FLUSHALL")
    assert tracking_info(alone)["tracking_total_keys"] == 0
    assert ALL in to.changes()


@pytest.mark.quick
def test_a_ping_comes_behind_what_was_changed_before(alone):
    """Whichever of the workers has the connection that is told, that which reads and that which writes."""
    listeners = [subscriber(alone.direct_port) for _ in range(5)]
    readers = [redirected(alone.direct_port, to) for to in listeners]
    writers = [Client(alone.direct_port) for _ in range(4)]
    for number in range(400):
        key = f"key:{number % 7}"
        values = {reader.value(key) for reader in readers}
        assert len(values) == 1
        assert writers[number % 4].ask("SET", key, number) == b"+OK"
        assert [to.changes() for to in listeners] == [[key]] * 5


def read_expiring(client, key):
    """Time stands still in a transaction, so the key is there when it is read."""
    for words in ("MULTI",), ("SET", key, "v", "PX", 100), ("GET", key), ("EXEC",):
        client.ask(*words)


def test_expiry_and_eviction(alone):
    client = resp3(alone.direct_port, "ON")
    read_expiring(client, "soon")
    wait_until(lambda: "soon" in client.changes(), what="the sweep deletes it, and that is told")
    assert client.value("soon") is None
    kept = {f"kept:{number}": None for number in range(500)}
    client.ask("MSET", "{a}", "b" * 1000)
    for key in kept:
        client.ask("SET", key, "x" * 1000)
        client.value(key)
    client.changes()
    before = alone.client().info("memory")["used_memory"]
    try:
        assert alone.ask("CONFIG", "SET", "maxmemory", 24 << 20) == b"OK"
        filler = alone.client(direct=True)
        told = set()
        for number in range(200):
            with filler.pipeline(transaction=False) as pipe:
                for index in range(100):
                    # Keys that nobody reads would be evicted before the tracked keys, which were read.
                    key = f"fill:{number}:{index}"
                    pipe.set(key, "y" * 2000).get(key).get(key)
                pipe.execute()
            told.update(client.changes())
            if len(told & set(kept)) > 100:
                break
        missing = {key for key in kept if not alone.client(direct=True).exists(key)}
        told.update(client.changes())
        assert len(missing) > 100, f"used before: {before}"
        assert missing <= told
    finally:
        alone.ask("CONFIG", "SET", "maxmemory", 0)


@pytest.mark.quick
def test_no_more_keys_than_there_may_be(alone):
    to = subscriber(alone.direct_port)
    client = redirected(alone.direct_port, to)
    try:
        assert alone.ask("CONFIG", "SET", "tracking-table-max-keys", 10) == b"OK"
        told = set()
        for number in range(60):
            client.value(f"many:{number}")
            told.update(to.changes())
        wait_until(lambda: tracking_info(alone)["tracking_total_keys"] <= 10)
        told.update(to.changes())
        assert 50 <= len(told) < 60
        for number in range(60):
            client.ask("SET", f"many:{number}", 1)
        told.update(to.changes())
        assert told == {f"many:{number}" for number in range(60)}
    finally:
        alone.ask("CONFIG", "SET", "tracking-table-max-keys", 1000000)


@pytest.mark.quick
def test_a_lower_limit_drops_keys_at_once(alone):
    to = subscriber(alone.direct_port)
    client = redirected(alone.direct_port, to)
    try:
        for number in range(10):
            client.value(f"fewer:{number}")
        before = tracking_info(alone)["tracking_total_keys"]
        assert before >= 10
        assert alone.ask("CONFIG", "SET", "tracking-table-max-keys", 3) == b"OK"
        wait_until(lambda: tracking_info(alone)["tracking_total_keys"] <= 3)
        assert len(set(to.changes())) >= 7
    finally:
        alone.ask("CONFIG", "SET", "tracking-table-max-keys", 1000000)


@pytest.mark.quick
def test_told_while_it_waits(alone):
    """A command that waits for values does not keep what is to be told; what was read before it comes first."""
    client = resp3(alone.direct_port, "ON")
    client.send(encode("GET", "k") + encode("BLPOP", "none", 0))
    assert client.next()[0] == b"_"
    alone.ask("SET", "k", 1)
    assert client.next()[1] == ["k"]
    alone.ask("RPUSH", "none", "v")
    assert client.next()[0][0] == b"*2"


@pytest.mark.quick
def test_a_read_that_was_held_is_noted(alone):
    client = resp3(alone.direct_port, "ON")
    assert alone.ask("CLIENT", "PAUSE", 10000, "WRITE") == b"OK"
    client.send(encode("SET", "k", 1) + encode("GET", "k"))
    assert alone.ask("CLIENT", "UNPAUSE") == b"OK"
    assert client.next()[0] == b"+OK"
    assert client.next()[0] == (b"$1", b"1\r\n")
    assert alone.ask("SET", "k", 2) == b"OK"
    assert client.next()[1] == ["k"]


def test_who_does_not_read_is_closed(alone):
    to = subscriber(alone.direct_port)
    to.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    broad = [Client(alone.direct_port) for _ in range(32)]
    for client in broad:
        assert client.ask("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", to.id) == b"+OK"
    key = "k" * 12000
    writer = Client(alone.direct_port)
    mark = b"id=%d " % to.id
    for _ in range(300):
        writer.ask("SET", key, 1)
        if mark not in alone.ask("CLIENT", "LIST"):
            break
    wait_until(lambda: mark not in alone.ask("CLIENT", "LIST"))
    writer.ask("SET", key, 1)
    wait_until(lambda: b"broken_redirect" in repr(broad[0].ask("CLIENT", "TRACKINGINFO")).encode())


class Writers:
    """Threads that write to keys until told to stop, at any node."""

    def __init__(self, cluster, keys, seed):
        self.cluster = cluster
        self.keys = keys
        self.ends = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(seed + i,)) for i in range(2)]
        self.writes = 0

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ends.set()
        for thread in self.threads:
            thread.join()

    def run(self, seed):
        rng = generator(seed)
        raw = None
        while not self.ends.is_set():
            try:
                if raw is None:
                    raw = Raw(rng.choice(self.cluster.running()).port)
                key = rng.choice(self.keys)
                words = rng.choice([("SET", key, rng.random()), ("DEL", key), ("APPEND", key, "x"),
                                    ("SET", key, rng.random(), "PX", rng.randrange(1, 100))])
                raw.attempt(*words)
                self.writes += 1
            except (OSError, EOFError):
                raw = None


def find_stale(cluster, caches, keys):
    with cluster.running()[0].raw() as raw:
        for key in keys:
            now = raw.attempt("GET", key)
            for cache in caches:
                kept = cache.kept.get(key, (None, now))[1]
                kept = kept[1][:-2] if isinstance(kept, tuple) else None if kept in (b"_", b"$-1") else kept
                if kept != now:
                    return f"{key} at RESP{cache.protocol}, direct {cache.direct}: {kept}, not {now}"
    return ""


def check_nothing_stale(cluster, caches, keys):
    """What was read at its owner is never stale once everybody has been asked; what was read through another
    node not for long."""
    for cache in caches:
        cache.settle()
    assert not find_stale(cluster, [cache for cache in caches if cache.direct], keys)

    def fresh():
        for cache in caches:
            cache.settle()
        stale = find_stale(cluster, caches, keys)
        if stale:
            raise OSError(stale)  # so that wait_until shows the last one
        return True

    wait_until(fresh)
    return sum(len(cache.kept) for cache in caches)


def read_for(rng, caches, table, keys, count):
    for _ in range(count):
        key = rng.choice(keys)
        for cache in caches:
            cache.get(key, table[slot_of(key)])
        for cache in caches:
            if cache.links and rng.random() < 0.2:
                cache.listen(rng.choice(list(cache.links)))


def test_what_is_kept_is_never_stale(quick):
    """Through writes, expiry, and a hand-over of all slots of a node in the middle."""
    rng = generator()
    keys = [f"near:{number}" for number in range(40)]
    caches = [NearCache(quick, protocol, direct) for protocol in (2, 3) for direct in (True, False)]
    kept = 0
    for turn in range(2):
        table = quick.primaries()
        before = epoch(quick, quick[0])
        with Writers(quick, keys, 2 * turn):
            read_for(rng, caches, table, keys, 150)
            if turn == 1:
                assert quick[1].ask("CLUSTER", "FAILOVER") == b"OK"
            read_for(rng, caches, table, keys, 150)
        wait_recovered(quick, after=before if turn == 1 else 0)  # CLUSTER FAILOVER replies before its view
        # Whatever expires has expired.
        wait_until(lambda: all(quick[0].ask("PTTL", key) < 0 for key in keys))
        kept += check_nothing_stale(quick, caches, keys)
    assert kept > 0 and all(cache.hits > 0 for cache in caches)
    for cache in caches:
        cache.close()


def test_a_reply_comes_before_what_it_says_has_changed(quick):
    """On one connection; also when the reply has to wait for the replicas, which stand still meanwhile."""
    wait_recovered(quick)
    node, *stopped = quick.nodes
    key = led_by(quick, node, "order")[0]
    client = resp3(node.direct_port, "ON")
    before = tracking_info(node)["tracking_total_keys"]
    with node.raw(direct=True) as writer:
        for replica in stopped:
            pause(replica)
        try:
            client.send(encode("SET", key, "first") + encode("GET", key))
            wait_until(lambda: tracking_info(node)["tracking_total_keys"] > before)
            writer.send(encode("SET", key, "second"))
            wait_until(lambda: tracking_info(node)["tracking_total_keys"] == before)
        finally:
            for replica in stopped:
                replica.resume()
        assert client.next()[0] == b"+OK"
        assert client.next()[0] == (b"$5", b"first\r\n")
        assert client.next()[1] == [key]


def test_keys_with_one_prefix_share_a_message(alone):
    """As in Redis, for BCAST. A client that tracks single keys gets a message for each."""
    keys = ["{t}a1", "{t}a2", "{t}a3", "{t}b1", "{t}b2"]
    some = resp3(alone.port, "ON", "BCAST", "PREFIX", "{t}a", "PREFIX", "{t}b")
    single = resp3(alone.port, "ON")
    # The writer's own worker cannot send anything between two of the changes.
    for client, expected in ((some, [keys[:3], keys[3:]]), (single, [[key] for key in keys])):
        client.ask("MGET", *keys)
        client.changes()
        client.send(encode("MSET", *[word for key in keys for word in (key, 1)]))
        assert client.next()[0] == b"+OK"
        assert [client.next()[1] for _ in expected] == expected
        assert client.changes() == []


def bcast(*prefixes):
    return ["ON", "BCAST", *[word for prefix in prefixes for word in ("PREFIX", prefix)]]


def keys_at_all_nodes(prefix):
    return [f"{prefix}{number}" for number in range(30)]


def test_other_nodes_forget_the_prefixes_of_clients_that_have_left(new_cluster):
    cluster = new_cluster(2, ["--threads", 1])
    node, other = cluster.nodes

    def prefixes_at_other():
        return tracking_info(other)["tracking_total_prefixes"]

    def expect_to_hear(client, prefix):
        keys = keys_at_all_nodes(prefix)
        other.client().mset(dict.fromkeys(keys, 1))
        assert sorted(wait_told(client, *keys)) == sorted(keys)

    stays = resp3(node.port, *bcast("stays:"))
    leaving = [resp3(node.port, *bcast(f"leaves:{number}:")) for number in range(20)]
    leaving.append(resp3(node.port, *bcast()))
    covered = resp3(node.port, *bcast("covered:"))  # no node is told of it yet
    assert prefixes_at_other() == 22
    for client in leaving:
        client.socket.close()
    wait_until(lambda: tracking_info(node)["tracking_clients"] == 2)
    wait_until(lambda: prefixes_at_other() == 2)
    expect_to_hear(stays, "stays:")
    expect_to_hear(covered, "covered:")
    expect_to_hear(resp3(node.port, *bcast("leaves:7:")), "leaves:7:")


def test_very_many_prefixes(new_cluster):
    """Comparing each prefix with each other would take minutes."""
    cluster = new_cluster(2, ["--threads", 1])
    client = resp3(cluster[0].port, *bcast(*[f"{number}:" for number in range(100_000)]))
    keys = keys_at_all_nodes("54321:")
    cluster[1].client().mset(dict.fromkeys([*keys, "54321", "100000:"], 1))
    assert set(wait_told(client, *keys)) - {ALL} == set(keys)


@pytest.mark.parametrize("prefixes, error", [
    (["x", "b", "a", "ab", "bc", "b"], b"'b' overlaps with another provided prefix 'bc'"),
    (["x", "ab", "old", "a"], b"'ab' overlaps with another provided prefix 'a'"),
    (["x", "old", "a", "ab", "ol"], b"'old' overlaps with an existing prefix 'old:1'"),
    (["old:2:more"], b"'old:2:more' overlaps with an existing prefix 'old:2'"),
])
def test_the_error_names_the_first_prefix_that_overlaps(alone, prefixes, error):
    client = resp3(alone.port, *bcast("old:2", "old:1"))
    assert client.ask("CLIENT", "TRACKING", *bcast(*prefixes)) == (
        b"-ERR Prefix " + error + b". Prefixes for a single client must not overlap.")


def test_reads_before_a_switch_to_bcast_are_forgotten(alone):
    client = resp3(alone.port, "ON")
    client.ask("MGET", "{t}in", "{t}out")
    assert client.ask("CLIENT", "TRACKING", "OFF") == b"+OK"
    assert client.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "{t}in") == b"+OK"
    client.ask("MSET", "{t}in", 1, "{t}out", 1)
    assert client.changes() == ["{t}in"]


def test_all_changes_at_the_client_port(quick):
    """BCAST at any node, for the keys of all of them. Each change is told once."""
    wait_recovered(quick)
    node = quick[0]
    keys = [led_by(quick, owner, "user")[0] for owner in quick.nodes]
    others = [led_by(quick, owner, "other")[0] for owner in quick.nodes]
    to = subscriber(node.port)
    clients = {"any": resp3(node.port, "ON", "BCAST"),
               "some": resp3(node.port, "ON", "BCAST", "PREFIX", "nobody", "PREFIX", "user"),
               "resp2": to}
    redirected(node.port, to, "BCAST", "PREFIX", "other")
    for number, (key, other) in enumerate(zip(keys, others)):
        quick[number].ask("SET", key, 1)
        quick[number - 1].ask("SET", other, 1)
        quick[number - 2].ask("DEL", key)
        quick[0].ask("SET", key, "soon", "PX", 1)
        wait_until(lambda key=key: quick[0].ask("EXISTS", key) == 0)
    last = {name: f"{prefix}:last" for name, prefix in (("any", "user"), ("some", "user"), ("resp2", "other"))}
    seen = {}
    for name, client in clients.items():
        for owner in quick.nodes:  # what a node tells comes in order
            mark = key_for(lambda slot, owner=owner: quick.primaries()[slot] is owner, last[name])
            quick[1].ask("SET", mark, 1)
            seen.setdefault(name, []).extend(wait_told(client, mark))
        seen[name] = sorted(key for key in seen[name] if ":last" not in key)
    assert seen == {"any": sorted(keys * 4 + others), "some": sorted(keys * 4), "resp2": sorted(others)}


@pytest.mark.parametrize("options", [["BCAST"], []], ids=["prefixes", "reads"])
@pytest.mark.parametrize("repeats", [1, 6], ids=["atomic MSET", "large MSET"])
def test_own_changes_are_not_told(quick, options, repeats):
    """NOLOOP, whichever node makes the change; also for reads that are kept at another node. Nothing is read
    after a write: a read that crosses the report of a change in its slot is invalidated, whoever has written."""
    wait_recovered(quick)
    tags = [led_by(quick, owner, f"own:{len(options)}:{repeats}")[0] for owner in quick.nodes]
    by_set, by_mset, by_another = ([f"{{{tag}}}{kind}" for tag in tags] for kind in range(3))
    keys = by_set + by_mset + by_another
    client = resp3(quick[0].port, "ON", "NOLOOP", *options)
    other = resp3(quick[0].port, "ON", *options)
    for reader in (client, other):
        reader.ask("MGET", *keys)
    for key in by_set:
        client.ask("SET", key, 1)
    client.ask("MSET", *[word for key in by_mset * repeats for word in (key, 2)])
    assert sorted(wait_told(other, *by_set, *by_mset)) == sorted(by_set + by_mset)
    for key in by_another:
        quick[1].ask("SET", key, 3)
    assert sorted(wait_told(client, *by_another)) == sorted(by_another)


@pytest.mark.failover
def test_all_changes_while_nodes_come_and_go(quick):
    """What may have gone unheard is told: everything. Then each change is told again."""
    wait_recovered(quick)
    client = resp3(quick[0].port, "ON", "BCAST")
    node = quick[2]
    key = led_by(quick, node, "back")[0]
    node.kill()
    try:
        wait_told(client, ALL)
    finally:
        node.start().wait_answers()
    wait_recovered(quick)
    wait_told(client, ALL)
    wait_until(lambda: quick[1].ask("SET", key, 1) == b"OK" and key in client.changes())


def test_what_was_read_at_another_node(quick):
    """At the client port of a node that leads none of the keys, or some."""
    wait_recovered(quick)
    asked, owner = quick[0], quick[1]
    owner.ask("FLUSHALL")
    quick.settle()
    keys = led_by(quick, owner, "far")[:20] + led_by(quick, asked, "near")[:20]
    to, client = subscriber(asked.port), resp3(asked.port, "ON", "OPTOUT")
    other = redirected(asked.port, to)
    for key in keys[1:10]:
        client.value(key)
    for _ in range(2):  # what is asked for again is noted once
        client.ask("MGET", *keys[10:])
        other.ask("MGET", *keys[1:])

    def told(who, *wanted):
        seen = []

        def is_told():
            seen.extend(who.changes())
            return set(wanted) <= set(seen)

        wait_until(is_told, what=f"told of {wanted}")
        assert ALL in wanted or set(seen) == set(wanted), seen

    for reader, listener in (client, client), (other, to):
        read_expiring(reader, keys[0])
        told(listener, keys[0])
    for number, key in enumerate(keys[1:], 1):
        quick[number % 3].ask(*[("SET", key, "w"), ("RPUSH", key, "w"), ("HSET", key, "f", "w")][number % 3])
    told(client, *keys[1:])
    told(to, *keys[1:])
    quick[2].ask("SET", keys[1], "again")
    assert client.ask("CLIENT", "CACHING", "NO") == b"+OK"
    client.value(keys[1])
    client.value(keys[2])
    other.value(keys[3])
    quick[2].ask("DEL", keys[1])
    quick[2].ask("DEL", keys[2])
    told(client, keys[2])
    quick[2].ask("FLUSHALL")
    told(client, ALL)
    told(to, ALL)
    quick.settle()
    assert not any(tracking_info(node)["tracking_total_keys"] for node in quick.nodes)


def test_a_change_that_overtakes_the_reply(quick):
    """The owner has noted the read and answers when the replica has what was read; by then it has told of a
    change already. Whoever asked is told behind the reply."""
    wait_recovered(quick)
    asked, owner, replica = quick.nodes

    def is_copied(key):
        return [node.kept_raw().command("CLUSTER", "COUNTKEYSINSLOT", slot_of(key)) for node in quick.nodes]

    for key in led_by(quick, owner, "overtaken"):
        assert owner.ask("SET", key, "zeroth") == b"OK"
        if is_copied(key) == [0, 1, 1]:
            break
    client = resp3(asked.port, "ON")
    before = tracking_info(owner)["tracking_total_keys"]
    # Another client writes first: a forwarded read would not leave its node before its own client's write.
    with owner.raw(direct=True) as first, owner.raw(direct=True) as second:
        pause(replica)
        try:
            first.send(encode("SET", key, "first"))
            wait_until(lambda: b"wait=replicas" in owner.ask("DEBUG", "REQUESTS"))
            client.send(encode("GET", key))
            wait_until(lambda: tracking_info(owner)["tracking_total_keys"] > before)
            second.send(encode("SET", key, "second"))
            wait_until(lambda: tracking_info(owner)["tracking_total_keys"] == before)
        finally:
            replica.resume()
        assert client.next()[0] == (b"$5", b"first\r\n")
        assert client.next()[1] == [key]


@pytest.mark.failover
def test_the_other_node_is_gone(quick):
    """What was read there may change unheard: it is told to have changed."""
    wait_recovered(quick)
    owner = quick[1]
    keys = led_by(quick, owner, "gone")[:10]
    clients = [resp3(node.port, "ON") for node in (quick[0], quick[2])]
    for client in clients:
        client.ask("MGET", *keys)
    owner.pause()
    try:
        told = [set(), set()]
        for client, seen in zip(clients, told):
            while not set(keys) <= seen:
                seen.update(client.next()[1])
    finally:
        owner.resume()
    wait_recovered(quick)


def led_by(cluster, node, prefix):
    """A hundred keys."""
    table = cluster.primaries()
    return [key_for(lambda slot: table[slot] is node, f"{prefix}:{number}") for number in range(100)]


def test_a_slot_that_goes_takes_what_was_kept_with_it(quick):
    """CLUSTER FAILOVER: whoever keeps keys is told of each when the new owner may change it."""
    wait_recovered(quick)
    node = quick[2]
    node.ask("FLUSHALL")
    keys = led_by(quick, node, "moved")
    to, broad = subscriber(node.direct_port), resp3(node.direct_port, "ON", "BCAST")
    client = redirected(node.direct_port, to)
    assert client.ask("READONLY") == b"+OK"
    for key in keys:
        client.value(key)
    assert tracking_info(node)["tracking_total_keys"] == len(keys)
    before = epoch(quick, node)
    assert quick[0].ask("CLUSTER", "FAILOVER") == b"OK"
    wait_until(lambda: epoch(quick, node) > before, 10)
    wait_recovered(quick)
    table = quick.primaries()
    moved = {key for key in keys if table[slot_of(key)] is not node}
    assert moved
    # A replica may be the last to know: it answers no reads that are kept.
    assert client.ask("GET", min(moved)).startswith(b"-MOVED")
    assert set(to.changes()) == moved
    assert ALL in broad.changes()
    assert tracking_info(node)["tracking_total_keys"] == len(keys) - len(moved)


@pytest.mark.failover
def test_without_a_lease_nothing_may_be_kept(quick):
    """A node that reaches no majority tells everybody, once, and before it answers a PING."""
    wait_recovered(quick)
    node = quick[0]
    keys = led_by(quick, node, "lease")
    to, broad = subscriber(node.direct_port), resp3(node.direct_port, "ON", "BCAST")
    client, idle = redirected(node.direct_port, to), resp3(node.direct_port, "ON")
    for key in keys:
        client.value(key)
    quick[1].pause()
    quick[2].pause()
    try:
        assert idle.next()[1] == [ALL], "without being asked"
        assert ALL in to.changes() and ALL in broad.changes()
        assert tracking_info(node)["tracking_total_keys"] == 0
    finally:
        quick[1].resume()
        quick[2].resume()
    wait_recovered(quick)
    to.changes()
    key = led_by(quick, node, "again")[0]
    client.value(key)
    quick[1].ask("SET", key, "v")
    assert key in to.changes()


def test_the_near_cache_of_libtorc(quick):
    """It keeps what it reads from Torc's nodes, and hears of changes made through any of them."""
    wait_recovered(quick)
    keys = [led_by(quick, node, f"libtorc{node.index}")[0] for node in quick.nodes]
    with Near(f"127.0.0.1:{quick[0].port}") as near:
        for number in range(3):
            for key, node in zip(keys, quick.nodes):
                assert node.ask("SET", key, number) == b"OK"
            for key in keys:
                wait_until(lambda key=key, number=number: near.get(key) == str(number))
            near.wait_for_hits(*keys)
        assert near.stats()["nodes"] == 3
