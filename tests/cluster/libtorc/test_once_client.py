"""TORC.ONCE: a write that its client names is carried out once however often it is sent: at the owner, at
any other node, after the owner was killed, and after its slot has moved."""

import pytest
import redis

from libtorc import Writer
from recovery import epoch, fast_arguments, wait_recovered
from torc_cluster import encode, key_for, slot_of, wait_until

CLIENTS_MAX = 256  # of which a slot remembers what became of their writes
AGE_MAX_MS = 60000


@pytest.fixture
def writer():
    return Writer()


def text(reply):
    assert isinstance(reply, redis.ResponseError), reply
    return str(reply)


def test_a_name_counts_once_at_any_node_and_port(cluster, writer):
    key = key_for(lambda slot: True, "once")
    first = writer.name("INCR", key)
    owner = cluster.primary(key)
    others = [node for node in cluster.nodes if node is not owner]
    assert owner.ask(*first, direct=True) == 1
    for node in cluster.nodes:
        assert node.ask(*first) == 1
    assert text(others[0].ask(*first, direct=True)).startswith("MOVED ")
    # Named at another node, which forwards it; asked for again at the owner.
    second = writer.name("INCRBY", key, 10, settled=1)
    assert others[0].ask(*second) == others[1].ask(*second) == owner.ask(*second, direct=True) == 11
    assert owner.ask(*first) == 1, "it is not settled"
    # The same id of another origin is another write; keys of one slot may be several.
    assert owner.ask(*Writer().name("INCR", key)) == 12
    assert owner.ask(*writer.name("DEL", "{%s}a" % key, key, "{%s}b" % key)) == 1
    assert "has been answered before" in text(owner.ask("TORC.ONCE", writer.origin,
                                                       1, 1, 0, "INCR", key))


def test_a_subcommand_may_have_a_name(cluster, writer):
    create = writer.name("XGROUP", "CREATE", "once:stream", "group", "$", "MKSTREAM")
    assert [node.ask(*create) for node in cluster.nodes] == [b"OK"] * len(cluster.nodes)
    assert "is not a write" in text(cluster[0].ask(*writer.name("XGROUP", "HELP")))


COUNT = "for _, key in ipairs(ARGV) do redis.call('incr', key) end return redis.call('incr', KEYS[1])"


@pytest.mark.parametrize("undeclared", [[], ["once:b"], ["{once:a}" + "x" * 150] * 9000],
                         ids=["one slot", "two slots", "large"])
def test_a_script_counts_once_at_any_node(cluster, writer, undeclared):
    cluster[0].ask("DEL", "once:a", *undeclared[:1])
    sha = cluster[0].ask("SCRIPT", "LOAD", COUNT)
    library = f"#!lua name=once\nredis.register_function('count', function(KEYS, ARGV) {COUNT} end)"
    assert cluster[0].ask("FUNCTION", "LOAD", "REPLACE", library) == b"once"
    for count, script in enumerate([("EVAL", COUNT), ("EVALSHA", sha), ("FCALL", "count")], 1):
        words = writer.name(*script, 1, "once:a", *undeclared)
        assert [node.ask(*words) for node in cluster.nodes] == [count] * 3
    for key in undeclared[:1]:
        assert int(cluster[0].ask("GET", key)) == 3 * len(undeclared)
    assert cluster[0].ask("FUNCTION", "DELETE", "once") == b"OK"


def test_a_script_needs_a_declared_key_for_its_id(cluster, writer):
    for words in (("EVAL",), ("EVAL", COUNT, 0, "k"), ("EVAL", COUNT, 2, "k"), ("EVAL_RO", COUNT, 1, "k")):
        assert "is not a write with keys" in text(cluster[0].ask(*writer.name(*words)))
    reads = writer.name("EVAL", "#!lua flags=no-writes\nreturn 7", 1, "k")
    assert [node.ask(*reads) for node in cluster.nodes] == [7] * 3


@pytest.mark.parametrize("rest", [COUNT, "return 1", "redis.call('exists', 'once:b') return 1"],
                         ids=["writes", "writes nothing", "reads another slot"])
def test_a_repeated_script_does_not_publish_again(cluster, writer, rest):
    words = writer.name("EVAL", "redis.call('publish', 'once', 'first') " + rest, 1, "once:publisher")
    with cluster[0].raw() as subscriber:
        subscriber.command("SUBSCRIBE", "once")
        assert cluster[0].ask(*words) == 1
        for node in cluster.nodes:
            assert text(node.ask(*words)).startswith("UNCERTAIN the write was made")
        cluster[0].ask("PUBLISH", "once", "last")
        assert [subscriber.reply()[2] for _ in range(2)] == [b"first", b"last"]


@pytest.mark.parametrize("rest", ["", "redis.call('exists', 'once:b') "], ids=["one slot", "two slots"])
def test_a_script_that_publishes_and_asks_for_a_retry_does_not_publish_again(cluster, writer, rest):
    script = "redis.call('publish', 'once', 'first') " + rest + "return redis.error_reply('TRYAGAIN later')"
    with cluster[0].raw() as subscriber:
        subscriber.command("SUBSCRIBE", "once")
        assert text(cluster[0].ask(*writer.name("EVAL", script, 1, "once:publisher"))) == "TRYAGAIN later"
        again = cluster[0].ask(*writer.name("EVAL", script, 1, "once:publisher", new=False, age=1))
        cluster[0].ask("PUBLISH", "once", "last")
        assert [subscriber.reply()[2] for _ in range(2)] == [b"first", b"last"]
        assert text(again).startswith("UNCERTAIN the write was made")


@pytest.mark.parametrize("small", [0, 1], ids=["at its node", "at the primary"])
def test_a_retry_that_is_refused_for_its_size_is_uncertain(new_cluster, writer, small):
    cluster = new_cluster(2, ["--memory", 256 << 20, "--copies", 1, "--eviction", "none"])
    table = cluster.primaries()
    key = key_for(lambda slot: table[slot] is cluster[1], "large")
    words = ("SET", key, bytes(12 << 20), "NX")
    assert cluster[0].ask(*writer.name(*words)) == b"OK"
    assert cluster[0].ask(*writer.name(*words, new=False, age=1)) == b"OK"
    assert cluster[small].ask("CONFIG", "SET", "maxmemory", 32 << 20) == b"OK"
    assert text(cluster[0].ask(*writer.name(*words, new=False, age=1))).startswith("UNCERTAIN the write may")
    assert text(cluster[0].ask(*writer.name(*words))).startswith("OOM "), "a first attempt"
    assert cluster[0].ask("STRLEN", key) == 12 << 20


def test_a_retry_gets_the_refusal_that_its_slot_has_stored(new_cluster, writer):
    node = new_cluster(1, ["--min-replicas-to-write", 1])[0]
    for age in 0, 1:
        assert text(node.ask(*writer.name("INCR", "k", new=age == 0, age=age))).startswith("NOREPLICAS ")


@pytest.mark.parametrize("code, change", [
    ("NOPERM", ("ACL", "SETUSER", "app", "-incr")),
    ("LIMITED", ("TORC.LIMIT", "SET", "USER", "app", 1, "BURST", 1))], ids=["rights", "rate"])
def test_a_retry_that_its_user_may_not_send_is_uncertain(new_cluster, writer, code, change):
    cluster = new_cluster(1)
    cluster.settle()
    node = cluster[0]
    assert node.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all") == b"OK"
    with node.raw() as raw:
        assert raw.command("AUTH", "app", "secret") == b"OK"
        assert raw.command(*writer.name("INCR", "k")) == 1
        assert node.ask(*change) == b"OK"
        replies = pipelined(raw, [writer.name("INCR", "k", new=False, age=1)] * 30)
        refusals = [text(reply) for reply in replies if reply != 1]
        assert refusals and all(one.startswith("UNCERTAIN ") and f"got {code} " in one for one in refusals)
        replies = pipelined(raw, [writer.name("INCR", "k") for _ in range(30)])
        assert {text(reply).split()[0] for reply in replies if not isinstance(reply, int)} == {code}


def test_what_is_no_lawful_name_is_refused(cluster, writer):
    node = cluster[0]
    origin = writer.origin
    for words in (("x" * 32, 1, 1, 0), (origin[:31], 1, 1, 0), (origin, 0, 0, 0), (origin, 1, 2, 0),
                  (origin, 1, 1, -1), (origin, "a", 1, 0)):
        assert text(node.ask("TORC.ONCE", *words, "INCR", "k")).startswith("ERR TORC.ONCE: a request ID")
    assert "wrong number of arguments" in text(node.ask("TORC.ONCE", origin, 1, 1, 0))
    assert "wrong number of arguments" in text(node.ask(*writer.name("INCR")))
    assert text(node.ask(*writer.name("NOSUCH", "k"))).startswith("ERR unknown command 'NOSUCH'")
    for command in (("GET", "k"), ("FLUSHALL",), ("PING",), ("TORC.ONCE", "k"), ("torc.flushslot", "1")):
        assert "is not a write with keys" in text(node.ask(*writer.name(*command)))
    assert text(node.ask(*writer.name("MSET", "a", 1, "b", 2), direct=True)).startswith("CROSSSLOT")
    late = text(node.ask(*writer.name("INCR", "late", age=AGE_MAX_MS + 1)))
    assert late.startswith("UNCERTAIN the write was first sent more than 60 s ago")
    assert node.ask(*writer.name("INCR", "late", age=AGE_MAX_MS)) == 1
    # What changed nothing is not executed again either: it would come after later writes.
    assert node.ask("SET", "text", "x") == b"OK"
    failed = writer.name("INCR", "text")
    assert "not an integer" in text(node.ask(*failed))
    assert node.ask("SET", "text", "4") == b"OK"
    assert "not an integer" in text(node.ask(*failed))


def test_a_slot_remembers_so_many_clients_and_refuses_more(cluster):
    key = key_for(lambda slot: True, "full")
    owner = cluster.primary(key)
    with owner.raw(direct=True) as raw:
        # Other tests' clients may have written to this slot of the shared cluster.
        writers = []
        more = Writer()
        while len(writers) <= CLIENTS_MAX:
            reply = raw.attempt(*more.name("INCR", key))
            if isinstance(reply, redis.ResponseError):
                break
            writers.append(more)
            assert reply == len(writers)
            more = Writer()
        assert CLIENTS_MAX - 20 < len(writers) <= CLIENTS_MAX
        assert text(reply).startswith("ONCEFULL ")
        other = [node for node in cluster.nodes if node is not owner][0]
        assert text(other.ask(*more.name("INCR", key))).startswith("ONCEFULL ")
        for number, one in enumerate(writers):
            assert raw.command(*one.name("INCR", key, new=False)) == number + 1
        assert raw.command(*writers[0].name("INCR", key)) == len(writers) + 1
        assert raw.command("INCR", key) == len(writers) + 2, "without a name it is as ever"
        assert other.ask(*more.name("INCR", key, age=1)) == len(writers) + 3, "a retry keeps its ID"


def pipelined(raw, requests):
    raw.send(b"".join(encode(*request) for request in requests))
    return [raw.reply() for _ in requests]


def test_request_ids_take_little_memory_and_have_a_limit(new_cluster):
    memory = 64 << 20
    node = new_cluster(1, ["--memory", memory])[0]
    keys = [f"key:{number}" for number in range(100)]
    with node.raw() as raw:
        for writer in (Writer() for _ in range(200)):
            assert pipelined(raw, [writer.name("SET", key, 1) for key in keys]) == [b"OK"] * len(keys)
        info = node.client().info("memory")
        assert 0 < info["used_memory_request_ids"] < len(keys) * 500
        assert info["request_ids_full"] == 0

        # A writer that settles nothing, and whose replies are long.
        assert raw.command("SET", "long", "x" * 1000) == b"OK"
        writer = Writer()
        requests = [writer.name("GETEX", "long", "PERSIST", settled=1) for _ in range(4000)]
        replies = [reply for at in range(0, 4000, 100) for reply in pipelined(raw, requests[at:at + 100])]
        accepted = replies.count(b"x" * 1000)
        assert 2000 < accepted < 4000
        assert all(text(reply).startswith("ONCEFULL ") for reply in replies[accepted:])
        info = node.client().info("memory")
        assert 0.04 * memory < info["used_memory_request_ids"] <= 0.05 * memory
        assert info["request_ids_full"] == 1
        assert raw.command("SET", "long", "new") == b"OK"
        assert raw.command(*requests[0]) == b"x" * 1000, "no ID was dropped for the limit"
    node.wait_for_log("request IDs have filled their share")


@pytest.mark.failover
def test_it_holds_when_the_owner_is_killed_and_when_the_slot_moves(new_cluster, writer):
    cluster = new_cluster(3, fast_arguments(lease_ms=400))
    table = cluster.primaries()
    key = key_for(lambda slot: table[slot] is cluster[2], "kept")
    made = [writer.name("RPUSH", key, number, settled=1) for number in range(20)]
    for number, name in enumerate(made):
        assert cluster[number % 3].ask(*name) == number + 1
    before = epoch(cluster, cluster[0])
    cluster[2].kill()
    wait_until(lambda: cluster[0].ask("LLEN", key) == 20, 10, "another node leads the slot")
    for number, name in enumerate(made):
        assert cluster[number % 2].ask(*name) == number + 1

    # It comes back, is refilled, and leads again: what it did not see itself it has been told.
    cluster[2].start().wait_answers()
    wait_recovered(cluster, [key], after=before)
    wait_until(lambda: cluster.primaries()[slot_of(key)] is cluster[2], 15, "it leads the slot again")
    for name, number in zip(made, range(1, 21)):
        assert cluster[2].ask(*name, direct=True) == number
    assert cluster[0].ask("LLEN", key) == 20
