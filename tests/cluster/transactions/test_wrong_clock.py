"""A node whose clock is a minute ahead makes no key of a transaction over slots expire early."""

import os

import pytest
import redis

from torc_cluster import BUILD, Cluster, Node, key_for

RIGHT, AHEAD = 0, 1  # the nodes
BOTH_WAYS = pytest.mark.parametrize("home, other", [(AHEAD, RIGHT), (RIGHT, AHEAD)], ids=["ahead", "behind"])


class ShiftedNode(Node):
    def __init__(self, cluster, index, port, arguments):
        super().__init__(cluster, index, port, arguments)
        self.shift_file = cluster.folder / f"shift-{index}"
        self.shift_file.touch()
        if index == AHEAD:
            self.runner = ("env", f"LD_PRELOAD={BUILD / 'tests' / 'programs' / 'libshifted-clock.so'}",
                           f"TORC_TEST_CLOCK_FILE={self.shift_file}")

    def set_ahead(self, seconds):
        os.truncate(self.shift_file, seconds)


class ShiftedCluster(Cluster):
    node_class = ShiftedNode


@pytest.fixture(scope="module")
def nodes():
    with ShiftedCluster(2, ["--threads", 1], steady=True) as cluster:
        yield cluster


@pytest.fixture
def client(nodes):
    nodes[AHEAD].set_ahead(60)
    return nodes[RIGHT].client()


@pytest.fixture
def key_at(nodes, request):
    """key_at(n, name): a key of this test that node n leads."""
    primaries = nodes.primaries()
    return lambda place, name: key_for(lambda slot: primaries[slot] is nodes[place],
                                       f"{request.node.name}:{name}")


def refused():
    return pytest.raises(redis.ResponseError, match="the clocks of two nodes differ")


REQUESTS = {
    "reads": lambda client, far, lock: client.pipeline().get(far).get(lock).execute(),
    "writes": lambda client, far, lock: client.pipeline().incr(far).set(lock, "thief", nx=True).execute(),
    "script": lambda client, far, lock: client.eval(
        "redis.call('incr', KEYS[1]) return type(redis.pcall('get', KEYS[2]))", 2, far, lock),
    "msetnx": lambda client, far, lock: client.msetnx({far: 1, lock: "thief"}),
    "rename": lambda client, far, lock: client.rename(lock, far),
}


@pytest.mark.parametrize("name", REQUESTS)
def test_a_lock_that_has_expired_only_by_the_other_clock_stays(client, key_at, name):
    far, lock = key_at(AHEAD, "far"), key_at(RIGHT, "lock")
    client.set(lock, "owner", ex=30)
    with refused():
        REQUESTS[name](client, far, lock)
    assert client.mget(far, lock) == [None, b"owner"]


@pytest.mark.parametrize("listing", ["redis.call('keys', ARGV[1])",
                                     "redis.call('scan', 0, 'match', ARGV[1], 'count', 100000)[2]"],
                         ids=["keys", "scan"])
def test_a_script_lists_live_keys_and_its_own_writes(client, key_at, listing):
    far, tag = key_at(AHEAD, "far"), key_at(RIGHT, "tag")
    lock, written = f"{{{tag}}}:lock".encode(), f"{{{tag}}}:written".encode()
    client.set(lock, "owner", ex=30)
    script = f"redis.call('get', KEYS[1]) redis.call('set', KEYS[2], 1) return {listing}"
    assert {lock, written} <= set(client.eval(script, 2, far, written, "{*"))


def test_a_hash_field_stays_too(client, key_at):
    far, key = key_at(AHEAD, "far"), key_at(RIGHT, "hash")
    client.execute_command("HSETEX", key, "EX", 30, "FIELDS", 1, "field", "value")
    with refused():
        client.pipeline().incr(far).hgetall(key).execute()
    assert client.hget(key, "field") == b"value"


@BOTH_WAYS
def test_no_expiry_is_set_by_the_other_clock_until_that_is_nearly_right(nodes, client, key_at, home, other):
    counter, lock = key_at(home, "counter"), key_at(other, "lock")
    with refused():
        client.pipeline().incr(counter).set(lock, "owner", ex=30).execute()
    assert client.exists(counter, lock) == 0
    nodes[AHEAD].set_ahead(1)
    assert client.pipeline().incr(counter).set(lock, "owner", ex=30).execute() == [1, True]
    assert 0 < client.ttl(lock) <= 31


@BOTH_WAYS
def test_what_is_the_same_by_both_clocks_is_executed(client, key_at, home, other):
    counter, session, queue = key_at(home, "counter"), key_at(other, "session"), key_at(other, "queue")
    client.set(session, "value", ex=3600)
    with client.pipeline() as watching:
        watching.watch(counter, session)
        watching.multi()
        assert watching.incr(counter).get(session).rpush(queue, "job").execute() == [1, b"value", 1]
    assert client.eval("return redis.call('mget', unpack(KEYS))", 2, counter, session) == [b"1", b"value"]
    assert client.blpop([key_at(home, "empty"), queue], 10) == (queue.encode(), b"job")
    assert client.rename(session, counter) and client.ttl(counter) > 3000


@pytest.mark.long
def test_a_slow_script_is_not_taken_for_a_wrong_clock(new_cluster):
    """Each execution uses another slot, so it would never end if its age made it execute again.

    The test needs new nodes. The other tests have used slots at a time that is still to come, and such a
    slot rightly makes the script execute again."""
    cluster = new_cluster(2, ["--threads", 1])
    primaries = cluster.primaries()
    home = key_for(lambda slot: primaries[slot] is cluster[0])
    far = key_for(lambda slot: primaries[slot] is cluster[1])
    script = """
        redis.call('incr', KEYS[2])
        local name, began = 'slow:' .. redis.call('time')[2], os.clock()
        while os.clock() < began + 2.5 do end
        return redis.call('set', name, 1, 'ex', 30)"""
    with cluster[0].raw(limit=120) as raw:  # os.clock counts CPU time, which passes slowly on a busy machine
        assert raw.command("EVAL", script, 2, home, far) == b"OK"
