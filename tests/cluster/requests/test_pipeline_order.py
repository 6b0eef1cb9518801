"""Order on a connection: data first, then what refers to it, then the last write and messages. The
simulator checks the promise under faults. Here CLIENT PAUSE holds the first command at one node, and the
tests look whether a later one passes it."""

import contextlib
import hashlib
import select
import signal

import pytest

from differential import Wire, seeded
from node_figures import command_figures
from pins import owners_of
from torc_cluster import encode, key_for, slot_of, wait_until

CONFINED = "return redis.call('set', KEYS[1], 1)"
UNDECLARED = "return redis.call('set', ARGV[1], 1)"
SCRIPTS = {"confined": CONFINED, "undeclared": UNDECLARED,
           "sha": hashlib.sha1(CONFINED.encode()).hexdigest()}
LIBRARY = f"""#!lua name=order
redis.register_function('confined', function(KEYS) {CONFINED} end)"""
OTHER_LIBRARY = f"""#!lua name=disorder
redis.register_function('undeclared', function(KEYS, ARGV) {UNDECLARED} end)"""

# The first command, whose key `held` is at the paused node; and the second, which creates `key`.
WAITS = [
    ("HSET held field 1", "LPUSH key 1"),
    ("SET held 1", "XADD key * field 1"),
    ("MSET other 1 held 1", "SADD key 1"),
    ("DEL other held", "ZADD key 1 a"),
    ("SET held 1", "MULTI; SET key 1; EXEC"),
    ("SET held 1", "EVAL $confined 1 key"),
    ("SET held 1", "PUBLISH key 1"),
    ("LPUSH held 1", "PUBLISH key 1"),
    ("EXPIRE held 100", "SPUBLISH key 1"),
    ("EVAL $confined 1 held", "PUBLISH key 1"),
    ("LPUSH held 1", "MULTI; SET other 1; PUBLISH key 1; EXEC"),
    ("LPUSH held 1", "MSETNX key 1 other 1"),
    ("LPUSH held 1", "EVAL $undeclared 1 key key"),
    ("LPUSH held 1", "FCALL undeclared 1 key key"),
    ("LPUSH held 1", "BLPOP other 0.001; SET key 1"),
    ("LPUSH held 1", "CLIENT SETNAME name; SET key 1"),
    ("EVAL $undeclared 1 held held", "SET key 1"),
    ("CLIENT PIPELINE-ORDER STRICT; SET held 1", "SET key 1"),
    # The last write.
    ("SET held 1", "SET key 1"),
    ("LPUSH held 1", "LPUSH key 1"),
    ("EXPIRE held 100", "HSET key field 1"),
    ("LPUSH held 1", "EVAL $confined 1 key"),
    ("LPUSH held 1", "MULTI; SET key 1; EXEC"),
    ("SET held 1", "SET key 1; EXPIRE key 100; GET other"),
    ("SET held 1", "SET key 1; MULTI; SET other 1; DISCARD"),
    ("SET held 1", "SET key 1; EVAL_RO return(1) 1 other"),
    ("SET held 1", "SET key 1; MULTI; GET other; EXEC"),
    # Writes behind a member.
    ("MULTI; SET other 1; SET held 1; EXEC", "SET key 1; SET last 1"),
    ("MSET other 1 held 1", "EVAL $confined 1 key; SET last 1"),
    ("MSET other 1 held 1", "PUBLISH key 1"),
    ("LPUSH held 1", "MSET key 1 other 1; SET last 1"),
]
# Here `SET last 1` follows, so the second is not the last write.
PASSES = [
    ("SET held 1", "SET key 1"),
    ("LPUSH held 1", "LPUSH key 1"),
    ("LPUSH held 1", "HSET key field 1"),
    ("EXPIRE held 100", "LPUSH key 1"),
    ("SET held 1; LPUSH other 1", "SET key 1"),
    ("SET held 1; PING; GET other", "SET key 1"),
    ("MULTI; SET held 1; EXEC", "MULTI; SET key 1; EXEC"),
    ("EVAL $confined 1 held", "EVAL $confined 1 key"),
    ("EVALSHA $sha 1 held", "EVALSHA $sha 1 key"),
    ("FCALL confined 1 held", "FCALL confined 1 key"),
]


class Pipelines:
    """Clients of node 0, which leads `key`. Node 1 leads `held` and `beside`, and node 2 the others."""

    def __init__(self, cluster):
        self.cluster = cluster
        primaries = cluster.primaries()
        self.keys = {name: key_for(lambda slot, node=node: primaries[slot] is node, name)
                     for name, node in zip(("key", "held", "other", "beside", "last"),
                                           [*cluster.nodes, cluster[1], cluster[2]])}
        self.words = self.keys | {"$" + name: text for name, text in SCRIPTS.items()}
        self.sender, self.observer, self.subscriber = (cluster[0].raw() for _ in range(3))
        self.awaited = 0
        # A new connection forwards one command at a time, until the node knows how large its replies are.
        self.send(*["GET held"] * 20)
        self.replies()

    def close(self):
        for raw in (self.sender, self.observer, self.subscriber):
            raw.socket.close()

    def send(self, *texts):
        """With one write."""
        requests = [[self.words.get(word, word) for word in request.split()]
                    for request in ";".join(texts).split(";")]
        self.sender.send(b"".join(encode(*words) for words in requests))
        self.awaited += len(requests)

    def replies(self):
        replies = [self.sender.reply() for _ in range(self.awaited)]
        self.awaited = 0
        assert not any(isinstance(reply, Exception) for reply in replies), replies
        return replies

    def ask(self, text):
        return self.observer.attempt(*(self.words.get(word, word) for word in text.split()))

    def has_run(self):
        return bool(select.select([self.subscriber.socket], [], [], 0)[0]) or self.ask("EXISTS key") == 1

    @contextlib.contextmanager
    def paused(self):
        assert self.cluster[1].ask("CLIENT", "PAUSE", 60000, "WRITE") == b"OK"
        try:
            yield
        finally:
            self.cluster[1].ask("CLIENT", "UNPAUSE")

    def let_others_pass(self):
        """What waits for nothing needs fewer round trips than this."""
        for _ in range(10):
            self.ask("MGET key beside")


@pytest.fixture
def pipelines(cluster):
    made = Pipelines(cluster)
    yield made
    made.close()


@pytest.fixture
def with_scripts(cluster):
    cluster[0].ask("SCRIPT", "LOAD", CONFINED)
    names = [cluster[0].ask("FUNCTION", "LOAD", library) for library in (LIBRARY, OTHER_LIBRARY)]
    yield
    assert [cluster[0].ask("FUNCTION", "DELETE", name) for name in names] == [b"OK"] * 2


@pytest.mark.parametrize("first, second", WAITS)
@pytest.mark.promise(10)
def test_the_second_waits(pipelines, with_scripts, first, second):
    if "PUBLISH" in second:
        pipelines.subscriber.command("SSUBSCRIBE" if "SPUB" in second else "SUBSCRIBE", pipelines.keys["key"])
    with pipelines.paused():
        pipelines.send(first, second)
        pipelines.let_others_pass()
        assert not pipelines.has_run()
    pipelines.replies()
    wait_until(pipelines.has_run)


@pytest.mark.parametrize("first, second", PASSES)
def test_the_second_passes(pipelines, with_scripts, first, second):
    with pipelines.paused():
        pipelines.send(first, second, "SET last 1")
        wait_until(pipelines.has_run)
        assert pipelines.cluster[1].ask("EXISTS", pipelines.keys["held"]) == 0
    pipelines.replies()


@pytest.fixture(params=["default", "with rules"])
def any_user(request, pipelines, cluster):
    """The node cannot tell in advance whether access rules will refuse a command."""
    if request.param == "default":
        yield
        return
    assert cluster[0].ask("ACL", "SETUSER", "ruled", "on", ">pw", "~*", "&*", "+@all", "-append") == b"OK"
    assert pipelines.sender.command("AUTH", "ruled", "pw") == b"OK"
    yield
    assert cluster[0].ask("ACL", "DELUSER", "ruled") == 1


@pytest.mark.parametrize("release", [
    "DEL key", "UNLINK key; SET last 1", "GETDEL key; SET last 1", "DELIFEQ key mine; SET last 1",
    "DEL key; SET key next NX; SET last 1", "DEL key; SETNX key next; SET last 1", "DEL key; SET key next",
    "DEL key other; SET last 1", "SET key free"])
def test_a_lock_is_released_after_the_write_before_it(pipelines, any_user, release):
    pipelines.ask("SET key mine")
    with pipelines.paused():
        pipelines.send("SET held 1", release)
        pipelines.let_others_pass()
        assert pipelines.ask("GET key") == b"mine"
    pipelines.replies()
    assert pipelines.ask("GET key") != b"mine"


@pytest.mark.parametrize("commands", [
    "SET held 1; DEL key; SET key 1 EX 100", "SET held 1; DEL key; GET other; HSET key field 1",
    "DEL held; DEL key; INCR key"])
def test_a_loader_deletes_without_waiting(pipelines, any_user, commands):
    with pipelines.paused():
        pipelines.send(commands, "SET last 1")
        wait_until(pipelines.has_run)
    pipelines.replies()


@pytest.mark.parametrize("refused", ["SET last", "MSET last 1 other", "NOSUCH last 1", "APPEND last 1"])
def test_a_refused_write_is_not_the_last(pipelines, cluster, refused):
    if refused.startswith("APPEND"):
        cluster[0].ask("ACL", "SETUSER", "ruled", "on", ">pw", "~*", "+@all", "-append")
        assert pipelines.sender.command("AUTH", "ruled", "pw") == b"OK"
    try:
        with pipelines.paused():
            pipelines.send("SET held 1", "SET key 1", refused)
            pipelines.let_others_pass()
            assert not pipelines.has_run()
        *accepted, error = (pipelines.sender.reply() for _ in range(3))
        assert accepted == [b"OK", b"OK"] and isinstance(error, Exception)
    finally:
        cluster[0].ask("ACL", "DELUSER", "ruled")


def test_a_write_stops_being_the_last_when_another_arrives(pipelines, any_user):
    with pipelines.paused():
        pipelines.send("SET held 1", "SET key 1")
        pipelines.let_others_pass()
        assert not pipelines.has_run()
        pipelines.send("SET last 1")
        wait_until(pipelines.has_run)
        assert pipelines.ask("EXISTS last") == 0
    pipelines.replies()


def test_only_the_last_write_of_a_long_pipeline_waits(pipelines, cluster):
    primaries = cluster.primaries()
    keys = [key for key in (f"load:{i}" for i in range(400)) if primaries[slot_of(key)] is not cluster[1]]
    with pipelines.paused():
        pipelines.send("SET held 1", *(f"SET {key} 1" for key in keys), "SET key 1")
        wait_until(lambda: pipelines.ask("EXISTS " + " ".join(keys)) == len(keys))
        assert not pipelines.has_run()
    pipelines.replies()


@pytest.mark.parametrize("member", ["MULTI; SET other new; SET held 1; EXEC", "MSET other new held 1"])
def test_a_read_passes_a_transaction_unless_it_shares_a_slot(pipelines, cluster, member):
    def reads():
        return command_figures(cluster[0]).get("strlen", {"calls": 0})["calls"]

    before = reads()
    with pipelines.paused():
        pipelines.send(member, "GET other", "STRLEN key", "MGET key other")
        wait_until(lambda: reads() > before)
        assert pipelines.ask("GET other") is None
    assert pipelines.replies()[-3:] == [b"new", 0, [None, b"new"]]


def test_no_read_passes_a_transaction_in_the_strict_order(pipelines):
    with pipelines.paused():
        pipelines.send("CLIENT PIPELINE-ORDER STRICT", "MSET held 1 other 1", "GET key")
        pipelines.let_others_pass()
        pipelines.ask("SET key later")
    assert pipelines.replies()[-1] == b"later"


def test_a_script_reads_an_undeclared_key_after_the_write_before_it(pipelines):
    with pipelines.paused():
        pipelines.send("SET held new", "EVAL return(redis.call('get',ARGV[1])) 1 key held")
        pipelines.let_others_pass()
    assert pipelines.replies() == [b"OK", b"new"]


def test_the_scripts_before_it_do_not_change_what_waits_for_a_script(pipelines):
    pipelines.send(*["EVAL $confined 1 held"] * 1000)
    pipelines.replies()
    with pipelines.paused():
        pipelines.send("EVAL $undeclared 1 held key", "SET key second")
        pipelines.let_others_pass()
    pipelines.replies()
    assert pipelines.ask("GET key") == b"second"


def test_a_command_that_waits_keeps_its_database_and_its_place_in_the_slot(pipelines):
    with pipelines.paused():
        pipelines.send("SET held 1", "RPUSH key a", "LLEN key", "DEL key", "RPUSH key b", "SELECT 1",
                       "RPUSH key c", "LRANGE key 0 -1")
        pipelines.let_others_pass()
    assert pipelines.replies() == [b"OK", 1, 1, 1, 1, b"OK", 1, [b"c"]]
    assert pipelines.ask("LRANGE key 0 -1") == [b"b"]


def test_a_blocking_command_over_slots_comes_after_the_push_before_it(pipelines):
    pipelines.ask("RPUSH key a")
    with pipelines.paused():
        pipelines.send("RPUSHX held b c", "BRPOPLPUSH key held 0.001")
        pipelines.let_others_pass()
    assert pipelines.replies() == [0, b"a"]
    for _ in range(50):
        pipelines.send("DEL key held", "RPUSH key a", "BLMOVE key key LEFT RIGHT 1e-320",
                       "BRPOPLPUSH other held 0.001", "RPUSHX held b c", "BRPOPLPUSH key held 0.001")
        assert pipelines.replies()[-2:] == [0, b"a"]


def test_the_setting_holds_at_all_nodes_unless_a_connection_has_its_own(pipelines, cluster):
    assert cluster[2].ask("CONFIG", "SET", "pipeline-order", "strict") == b"OK"
    try:
        with pipelines.paused():
            pipelines.send("SET held 1", "SET key 1", "SET last 1")
            pipelines.let_others_pass()
            assert not pipelines.has_run()
        pipelines.send("DEL key", "CLIENT PIPELINE-ORDER RANKED")
        pipelines.replies()
        with pipelines.paused():
            pipelines.send("SET held 1", "SET key 1", "SET last 1")
            wait_until(pipelines.has_run)
        pipelines.replies()
    finally:
        assert cluster[1].ask("CONFIG", "SET", "pipeline-order", "ranked") == b"OK"


def test_the_direct_port_has_the_ranks_but_no_last_write(new_cluster):
    """`SET held 1` waits for a frozen replica. The other keys have the same primary, and another replica."""
    cluster = new_cluster(3)
    primary, frozen, healthy = cluster.nodes
    owners = owners_of(cluster)
    held = key_for(lambda slot: owners[slot] == [primary, frozen], "held")
    queue, lock, loaded, last = (key_for(lambda slot: owners[slot] == [primary, healthy], name)
                                 for name in ("queue", "lock", "loaded", "last"))
    commands = [("SET", held, 1), ("LPUSH", queue, 1), ("DEL", lock), ("DEL", loaded), ("SET", loaded, 1),
                ("SET", last, 1)]
    with primary.raw(direct=True) as sender:
        # A new connection defers one command at a time, until the node knows how large its replies are.
        for _ in range(20):
            sender.send(encode("SET", held, 1) + encode("DEL", queue))
            assert [sender.reply(), sender.reply()] == [b"OK", 0]
        assert sender.command("SET", lock, "mine") == b"OK"
        frozen.pause()
        try:
            sender.send(b"".join(encode(*words) for words in commands))
            wait_until(lambda: primary.ask("EXISTS", loaded) == primary.ask("EXISTS", last) == 1)
            assert (primary.ask("EXISTS", queue), primary.ask("GET", lock)) == (0, b"mine")
        finally:
            frozen.resume()
        assert [sender.reply() for _ in commands] == [b"OK", 1, 1, 0, b"OK", b"OK"]


def test_a_worker_finds_each_job_that_it_pops(cluster):
    """More commands than may await their replies, and values that helpers store."""
    count = 1500
    with cluster[0].raw() as producer, cluster[1].raw() as worker:
        producer.send(encode("CLIENT", "REPLY", "OFF"))
        for first in range(0, count, count // 2):
            jobs = range(first, first + count // 2)
            producer.send(b"".join(
                encode("HSET", f"job:{job}", "data", b"x" * (600_000 if job % 250 == 0 else 10)) +
                encode("LPUSH", "queue", job) for job in jobs))
            for job in jobs:
                assert worker.command("BRPOP", "queue", 10) == [b"queue", b"%d" % job]
                assert worker.command("EXISTS", f"job:{job}") == 1


def test_all_is_executed_of_a_client_that_leaves_at_once(cluster):
    count = 300
    with cluster[0].raw() as producer:
        producer.send(encode("CLIENT", "REPLY", "OFF") + b"".join(
            encode("SET", f"job:{job}", 1) + encode("LPUSH", "queue", job) for job in range(count)))
    wait_until(lambda: cluster[1].ask("LLEN", "queue") == count, what="all jobs are queued")


def random_writes(rng, count):
    """Each key has the type that its name says, and a slot of its own."""
    makers = [lambda a, b: ["INCR", f"string:{a}"],
              lambda a, b: ["HINCRBY", f"hash:{a}", "field", 1],
              lambda a, b: ["RPUSH", f"list:{a}", rng.randrange(100)],
              lambda a, b: ["LMOVE", f"list:{a}", f"list:{b}", "LEFT", "RIGHT"],
              lambda a, b: ["LPOP", f"list:{a}"],
              lambda a, b: ["DEL", rng.choice(["string", "hash", "list"]) + f":{a}"],
              lambda a, b: ["EVAL", "return redis.call('incr', KEYS[1])", 1, f"string:{a}"]]
    return [rng.choice(makers)(*rng.sample(range(3), 2)) for _ in range(count)]


def snapshot(wire):
    reads = [words for i in range(3) for words in (
        ["GET", f"string:{i}"], ["HGET", f"hash:{i}", "field"], ["LRANGE", f"list:{i}", 0, -1])]
    wire.send(b"".join(encode(*words) for words in [["MULTI"], *reads, ["EXEC"]]))
    return [wire.reply() for _ in range(len(reads) + 2)][-1]


def test_a_strict_pipeline_goes_through_the_states_of_one_redis(cluster, redis_server):
    rng, where = seeded(lambda rng: rng)
    commands = random_writes(rng, 500)
    with Wire(redis_server) as redis:
        expected, states = [], [snapshot(redis)]
        for words in commands:
            expected.append(redis.attempt(*words))
            states.append(snapshot(redis))
    with Wire(cluster[0].port) as sender, Wire(cluster[1].port) as observer:
        assert sender.command("CLIENT", "PIPELINE-ORDER", "STRICT") == b"+OK"
        for first in range(0, len(commands), 50):
            sender.send(b"".join(encode(*words) for words in commands[first:first + 50]))
            for _ in range(10):
                assert snapshot(observer) in states[first:first + 51], f"{where}: from command {first} on"
            assert [sender.reply() for _ in range(50)] == expected[first:first + 50], where


def test_a_read_that_a_later_one_has_passed_survives_an_orderly_stop(new_cluster):
    """The first read waits until the frozen replica has its value, and the second is answered. The first
    cannot be retried then, so its node must wait for the reply of the primary that stops."""
    cluster = new_cluster(3, ["--threads", 1])
    written, untouched = "{tag}written", "{tag}untouched"
    primary = cluster.primary(written)
    assert primary.ask("SET", untouched, "old") == b"OK"
    cluster.wait_copied([untouched])
    entry, replica = sorted((node for node in cluster.nodes if node is not primary),
                            key=lambda node: node.ask("CLUSTER", "COUNTKEYSINSLOT", slot_of(written)))
    with entry.raw() as reader, primary.raw() as writer:
        assert reader.command("GET", untouched) == b"old"  # a connection's first read is sent alone
        replica.pause()
        writer.send(encode("SET", written, "new"))
        wait_until(lambda: b"wait=replicas" in primary.ask("DEBUG", "REQUESTS"))
        reader.send(encode("GET", written) + encode("GET", untouched))
        wait_until(lambda: command_figures(primary)["get"]["calls"] == 3)
        wait_until(lambda: entry.ask("DEBUG", "REQUESTS").count(b"wait=peer") == 1)
        primary.expected_to_end = True
        primary.signal(signal.SIGTERM)
        wait_until(lambda: cluster.primaries(entry)[slot_of(written)] is replica)
        replica.resume()
        assert [reader.reply(), reader.reply()] == [b"new", b"old"]
    assert primary.process.wait(timeout=30) == 0
