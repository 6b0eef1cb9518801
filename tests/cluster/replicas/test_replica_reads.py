"""On the client port a replica answers reads itself, where they stay linearizable."""

import time

import pytest

from placement import led_by
from torc_cluster import encode, parse_info, slot_of, wait_until


@pytest.fixture
def cluster(cluster):
    assert cluster[0].ask("CONFIG", "SET", "replica-reads", "yes") == b"OK"
    yield cluster
    assert cluster[0].ask("CONFIG", "SET", "replica-reads", "no") == b"OK"


def replica_reads(node):
    return int(parse_info(node.ask("INFO", "torc"))["replica_reads"])


def replica_of(cluster, key):
    """A node that has a copy of the key, which exists, and does not lead its slot."""
    primary = cluster.primary(key)
    return next(node for node in cluster.nodes if node is not primary and
                node.kept_raw().command("CLUSTER", "COUNTKEYSINSLOT", slot_of(key)))


def answers(node, client, *words):
    """The reply, and whether the node has made it as a replica."""
    before = replica_reads(node)
    return client.attempt(*words), replica_reads(node) > before


def warm_up(cluster, key):
    """Sets the key. Returns a replica that answers reads of it."""
    assert cluster[0].ask("SET", key, "value") == b"OK"
    replica = replica_of(cluster, key)
    with replica.raw() as client:
        wait_until(lambda: answers(replica, client, "GET", key) == (b"value", True))
    return replica


def test_a_replica_answers_reads_and_scripts_that_only_read(cluster):
    replica = warm_up(cluster, "{r}k")
    with replica.raw() as client:
        for number in range(20):
            assert cluster[number % 3].ask("SET", "{r}k", number) == b"OK"
            assert answers(replica, client, "GET", "{r}k") == (b"%d" % number, True)
        assert answers(replica, client, "MGET", "{r}k", "{r}none") == ([b"19", None], True)
        assert answers(replica, client, "MGET", "{r}k", "elsewhere") == ([b"19", None], True)
        assert answers(replica, client, "EVAL_RO", "return redis.call('get', KEYS[1])", 1,
                       "{r}k") == (b"19", True)
        client.send(b"".join(encode("INCR", "{r}k") + encode("GET", "{r}k") for _ in range(50)))
        assert [int(client.reply()) for _ in range(100)] == [20 + i // 2 for i in range(100)]


@pytest.mark.parametrize("words", [
    ("PTTL", "{r}lasting"),
    ("GET", "{r}expiring"),
    ("HSCAN", "{r}hash", 0),
    ("OBJECT", "ENCODING", "{r}k"),
    ("EVAL_RO", "return redis.call('time')", 1, "{r}k"),
    ("EVAL_RO", "return redis.call('hkeys', KEYS[1])", 1, "{r}hash"),
    ("EVAL_RO", "return {redis.call('get', 'elsewhere')}", 1, "{r}k"),
], ids=lambda words: " ".join(map(str, words[:2])))
def test_what_needs_the_primary_is_forwarded(cluster, words):
    replica = warm_up(cluster, "{r}k")
    with replica.raw() as client:
        client.command("HSET", "{r}hash", "field", 1)
        client.command("SET", "{r}lasting", 1, "EX", 1000)
        client.command("SET", "{r}expiring", 1, "PX", 1500)
        wait_until(lambda: answers(replica, client, "GET", "{r}lasting") == (b"1", True))
        before = replica_reads(replica)
        reply = client.command(*words)
        # Once the primary has deleted the key, the replica knows that it is gone.
        assert reply is None or replica_reads(replica) == before


@pytest.mark.parametrize("words, stops", [
    (("SET", "{r}k", "value", "EX", 1000), False),
    (("SET", "{r}a", 1, "PX", 2001), False),
    (("SET", "{r}a", 1, "PX", 2000), True),
    (("SET", "{r}a", 1, "EXAT", 4_000_000_000), True),
    (("SET", "{r}a", 1, "NX"), False),
    (("TORC.ONCE", "7" * 32, 1, 1, 0, "SETEX", "{r}a", 1000, 1), False),
    (("EXPIRE", "{r}k", 1000, "LT"), False),
    (("EXPIREAT", "{r}k", 4_000_000_000), True),
    (("GETEX", "{r}k", "EX", 1000), False),
    (("HSETEX", "{r}hash", "EX", 1000, "FIELDS", 1, "f", 1), False),
    (("MSETEX", 2, "{r}a", 1, "{r}b", 1, "EX", 1000), True),
    (("XADD", "{r}stream", "*", "f", 1), True),
    (("EVAL", "return redis.call('incr', KEYS[1])", 1, "{r}count"), True),
    (("MSETEX", 2, "{r}a", 1, "elsewhere", 1, "EX", 1000), True),
    (("COPY", "{r}k", "another"), False),
    (("DEL", "{r}a", "{r}b"), True),
    (("DEL", "{r}a"), False),
    (("HSET", "{r}hash", "f", 1), False),
    (("RPUSH", "{r}list", 1), False),
], ids=lambda value: " ".join(map(str, value[:5])) if isinstance(value, tuple) else "")
def test_a_replica_stops_reading_before_a_write_that_may_use_the_time(cluster, words, stops):
    """A long TTL of one key is no such use."""
    replica = warm_up(cluster, "{r}k")
    with replica.raw() as client:
        client.command(*words)
        assert answers(replica, client, "GET", "{r}k") == (b"value", not stops)
        wait_until(lambda: answers(replica, client, "GET", "{r}k") == (b"value", True))


def test_a_replica_stops_reading_before_a_transaction_in_its_slot(cluster):
    replica = warm_up(cluster, "{r}k")
    with replica.raw() as client:
        client.send(encode("MULTI") + encode("SET", "{r}a", 1) + encode("EXPIRE", "{r}a", 1000) +
                    encode("EXEC"))
        assert [client.reply() for _ in range(4)][-1] == [b"OK", 1]
        assert answers(replica, client, "GET", "{r}k") == (b"value", False)
        wait_until(lambda: answers(replica, client, "GET", "{r}k") == (b"value", True))


def test_reads_are_forwarded_for_clients_that_cache(cluster):
    replica = warm_up(cluster, "k")
    with replica.raw() as client, replica.raw() as other:
        assert client.command("CLIENT", "TRACKING", "ON") == b"OK"
        assert answers(replica, client, "GET", "k") == (b"value", False)
        assert answers(replica, other, "GET", "k") == (b"value", True)
    with cluster.primary("k").raw() as listener, replica.raw() as other:
        assert listener.command("CLIENT", "TRACKING", "ON", "BCAST") == b"OK"
        wait_until(lambda: answers(replica, other, "GET", "k") == (b"value", False))
    warm_up(cluster, "k")


def test_the_primary_learns_what_a_replica_has_read(new_cluster):
    cluster = new_cluster(2, ["--replica-reads", "yes", "--eviction", "lru"])
    tag = "{%s}" % led_by(cluster, cluster[0], "tag")
    asked, read, idle = tag + "asked", tag + "read", tag + "idle"
    cluster[0].ask("MSET", asked, "value", read, "value", idle, "value")
    cluster.wait_copied([idle])
    replica = warm_up(cluster, tag + "other")
    time.sleep(2.1)  # idle times are whole seconds

    def is_fresh(client, key):
        return client.command("OBJECT", "IDLETIME", key) < client.command("OBJECT", "IDLETIME", idle)

    with replica.raw() as client, cluster[0].raw() as primary:
        assert answers(replica, client, "GET", asked) == (b"value", True)
        assert is_fresh(client, asked)
        assert answers(replica, client, "GET", read) == (b"value", True)
        wait_until(lambda: is_fresh(primary, read))


@pytest.mark.parametrize("copies, persist", [(3, "off"), (2, "always")])
def test_if_others_must_have_a_write_the_first_read_after_it_is_forwarded(new_cluster, copies, persist):
    cluster = new_cluster(copies, ["--replica-reads", "yes", "--copies", copies, "--persist", persist])
    cluster[0].ask("SET", "k", 1)
    cluster.wait_copied(["k"], copies)
    replica = warm_up(cluster, "k")
    with replica.raw() as client:
        assert cluster.primary("k").ask("SET", "k", "new") == b"OK"
        assert answers(replica, client, "GET", "k") == (b"new", False)
        wait_until(lambda: answers(replica, client, "GET", "k") == (b"new", True))


def test_with_acks_primary_no_replica_answers(new_cluster):
    cluster = new_cluster(2, ["--replica-reads", "yes", "--acks", "primary"])
    cluster[0].ask("SET", "k", "value")
    cluster.wait_copied(["k"])
    replica = replica_of(cluster, "k")
    with replica.raw() as client:
        for number in range(20):
            assert client.command("SET", "k", number) == b"OK"
            assert answers(replica, client, "GET", "k") == (b"%d" % number, False)


def test_a_replica_answers_only_while_the_option_is_on(new_cluster):
    cluster = new_cluster(2)
    cluster[0].ask("SET", "k", "value")
    cluster.wait_copied(["k"])
    replica = replica_of(cluster, "k")
    with replica.raw() as client:
        assert [answers(replica, client, "GET", "k") for _ in range(20)] == [(b"value", False)] * 20
        assert cluster[0].ask("CONFIG", "SET", "replica-reads", "yes") == b"OK"
        wait_until(lambda: answers(replica, client, "GET", "k") == (b"value", True))
        assert cluster[0].ask("CONFIG", "SET", "replica-reads", "no") == b"OK"
        assert answers(replica, client, "GET", "k") == (b"value", False)


@pytest.mark.long
def test_slots_that_a_script_has_only_read_wait_for_no_replica_that_answers_no_reads(new_cluster):
    cluster = new_cluster(3, ["--lease-ms", 60000])
    candidates = [f"key{number}" for number in range(200)]
    assert cluster[0].ask("MSET", *(word for key in candidates for word in (key, key))) == b"OK"
    cluster.wait_copied(candidates)
    keys = [key for key in candidates if cluster.primary(key) is not cluster[2] and
            cluster[2].kept_raw().command("CLUSTER", "COUNTKEYSINSLOT", slot_of(key))]
    assert {cluster.primary(key) for key in keys} == {cluster[0], cluster[1]}
    home = cluster.primary(keys[0])  # a forwarded EVAL would leave its request ID at the replica
    cluster[2].pause()
    try:
        assert home.ask("EVAL", "return redis.call('mget', unpack(KEYS))", len(keys),
                        *keys) == [key.encode() for key in keys]
    finally:
        cluster[2].resume()
