"""Whatever changes or reads a key, by any path, reaches every observer: WATCH, clients that track
keys, keyspace events, waiting commands and hot keys. A key that is only named reaches none.

The expected values are those of Redis 7.4, which however invalidates nothing for SWAPDB and has no
limit on the reads of a script. Each test asks at every node in turn, so that the key's primary is the
client's own node once, and another one twice."""

import contextlib
import time

import pytest

from multi_exec import transaction
from torc_cluster import Cluster, encode, pairs, slot_of, wait_until
from tracking_client import ALL, Client, resp3
from waiters import all_waiting

KEY, SPARE, NEAR = "{t}key", "{t}spare", "{t}near"  # in one slot; nothing changes SPARE
FAR = "far"  # in another slot
PADDING = "x" * 600_000  # a helper executes a request with it
BUSY = "for i = 1, 1000000 do end "  # and a script with this


class Names:
    """Gives "{t}" a new meaning in each round. Notifications travel behind replies, so one of an earlier
    round could otherwise pass for a false one."""

    def __init__(self):
        self.round = 0

    def __call__(self, word):
        return word.replace("{t}", f"{{t{self.round}}}") if isinstance(word, str) else word


named = Names()


def request(*words):
    return encode(*map(named, words))


@pytest.fixture(scope="module")
def observed():
    with Cluster(3, ["--notify-keyspace-events", "KA"]) as cluster:
        yield cluster


@pytest.fixture
def connect():
    """Opens connections, and closes them at the end."""
    with contextlib.ExitStack() as stack:
        yield lambda node: stack.enter_context(node.raw())
    while Client.opened:
        Client.opened.pop().socket.close()


def run(raw, requests):
    raw.send(b"".join(request(*words) for words in requests))
    replies = [raw.reply() for _ in requests]
    assert "Error" not in repr(replies) and "b'-" not in repr(replies), replies
    return replies


def multi(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


def script(commands, keys=(), before=""):
    calls = "".join(f"redis.call({', '.join(repr(str(word)) for word in words)}) " for words in commands)
    return ("EVAL", before + calls, len(keys), *keys)


def in_any_way(command, other):
    """Requests that execute `command` on KEY. Most also execute `other` on SPARE, or declare that."""
    near, far = ("INCR", NEAR), ("INCR", FAR)
    both = [command, other]
    return {
        "alone": [command],
        "multi": multi(*both),
        "multi that writes": multi(near, *both),
        "multi, long": multi(("SET", NEAR, PADDING), *both),
        "multi over slots, at home": multi(*both, far),
        "multi over slots, elsewhere": multi(far, *both),
        "multi over slots, long": multi(("SET", FAR, PADDING), *both),
        "script": [script(both, [KEY, SPARE])],
        "script, undeclared": [script(both, [SPARE])],
        "script without keys": [script(both)],
        "script, long": [script(both, [SPARE], BUSY)],
        "script without keys, long": [script(both, [], BUSY)],
        "script in multi": multi(script(both, [SPARE])),
        "script in multi over slots": multi(far, script(both, [SPARE])),
        "script over slots, declared": [script([far, *both], [FAR, KEY, SPARE])],
        "script over slots, at home": [script([*both, far], [SPARE])],
        "script over slots, elsewhere": [script([far, *both], [FAR])],
    }


# ---- changes ----

FILL_NEAR, FILL_FAR = ("RPUSH", NEAR, "x"), ("RPUSH", FAR, "x")
FILL_OTHER_DATABASE = [("SELECT", 1), ("RPUSH", KEY, "x")]
# Each makes KEY of database 0 a list that holds "x".
CHANGES = {
    **in_any_way(("RPUSH", KEY, "x"), ("LREM", SPARE, 0, "absent")),
    "multi that selects": [("SELECT", 1), *multi(("INCR", NEAR), ("SELECT", 0), ("RPUSH", KEY, "x"))],
    "lmove": [FILL_NEAR, ("LMOVE", NEAR, KEY, "LEFT", "LEFT")],
    "lmove over slots": [FILL_FAR, ("LMOVE", FAR, KEY, "LEFT", "LEFT")],
    "blmove over slots": [FILL_FAR, ("BLMOVE", FAR, KEY, "LEFT", "LEFT", 0)],
    "rename": [FILL_NEAR, ("RENAME", NEAR, KEY)],
    "rename over slots": [FILL_FAR, ("RENAME", FAR, KEY)],
    "copy": [("COPY", SPARE, KEY)],
    "copy over slots": [FILL_FAR, ("COPY", FAR, KEY)],
    "copy from a database": [*FILL_OTHER_DATABASE, ("COPY", KEY, KEY, "DB", 0)],
    "move": [*FILL_OTHER_DATABASE, ("MOVE", KEY, 0)],
    "move in multi over slots": [*FILL_OTHER_DATABASE, *multi(("INCR", FAR), ("MOVE", KEY, 0))],
    "sort": [("SORT", SPARE, "ALPHA", "STORE", KEY)],
    "sort over slots": [FILL_FAR, ("SORT", FAR, "ALPHA", "STORE", KEY)],
}


def reset(cluster, connect):
    named.round += 1
    run(connect(cluster[0]), [("SELECT", 1), ("DEL", FAR), ("SELECT", 0), ("DEL", FAR),
                              ("RPUSH", SPARE, "x")])


class Observers:
    """Of one key in database 0."""

    def __init__(self, node, connect, key):
        self.key = key = named(key)
        self.watcher = connect(node)
        self.tracker = resp3(node.port, "ON")
        self.broadcast = resp3(node.port, "ON", "BCAST", "PREFIX", key)
        self.subscriber = connect(node)
        run(self.watcher, [("WATCH", key)])
        self.tracker.ask("TYPE", key)
        run(self.subscriber, [("SUBSCRIBE", f"__keyspace@0__:{key}")])

    def is_aborted(self):
        return transaction(self.watcher, ("PING",)) is None

    def expect_change(self, events=True):
        for client in (self.tracker, self.broadcast):
            wait_until(lambda: {self.key, ALL} & set(client.changes()), what="an invalidation")
        assert not events or self.subscriber.reply()[0] == b"message"
        assert self.is_aborted()

    def expect_nothing(self):
        """Call it after another key of the slot was reported: that came the same way."""
        assert not self.is_aborted()
        assert self.tracker.changes() == self.broadcast.changes() == []
        assert self.subscriber.command("PING") == [b"pong", b""]


@pytest.mark.parametrize("path", CHANGES)
def test_a_change_reaches_the_observers_of_that_key_alone(observed, connect, path):
    for node in observed.nodes:
        reset(observed, connect)
        changed, spared = Observers(node, connect, KEY), Observers(node, connect, SPARE)
        run(connect(observed[0]), CHANGES[path])
        changed.expect_change()
        spared.expect_nothing()


@pytest.mark.parametrize("path", CHANGES)
def test_a_change_serves_those_who_wait(observed, connect, path):
    for node in observed.nodes:
        reset(observed, connect)
        waiter = connect(node)
        waiter.send(request("BLPOP", KEY, 0))
        wait_until(lambda: all_waiting(observed) == 1)
        run(connect(observed[0]), CHANGES[path])
        assert waiter.reply() == [named(KEY).encode(), b"x"]


def test_a_served_command_changes_keys_too(observed, connect):
    for node in observed.nodes:
        reset(observed, connect)
        changed, spared = Observers(node, connect, KEY), Observers(node, connect, SPARE)
        connect(observed[1]).send(request("BLMOVE", NEAR, KEY, "LEFT", "LEFT", 0))
        wait_until(lambda: all_waiting(observed) == 1)
        run(connect(observed[0]), [FILL_NEAR])
        changed.expect_change()
        spared.expect_nothing()


# What makes the key, and what removes it or a part of it.
REMOVALS = {
    "del": (("SET", KEY, 1), ("DEL", NEAR, KEY)),
    "del over slots": (("SET", KEY, 1), ("DEL", FAR, KEY)),
    "move": (("SET", KEY, 1), ("MOVE", KEY, 1)),
    "rename over slots": (("SET", KEY, 1), ("RENAME", KEY, FAR)),
}


@pytest.mark.parametrize("path", REMOVALS)
@pytest.mark.parametrize("way", ["alone", "multi over slots, at home", "multi over slots, elsewhere"])
def test_a_removal_reaches_every_observer(observed, connect, path, way):
    make, remove = REMOVALS[path]
    for node in observed.nodes:
        reset(observed, connect)
        run(connect(node), [make])
        changed, spared = Observers(node, connect, KEY), Observers(node, connect, NEAR)
        run(connect(observed[0]), in_any_way(remove, ("DEL", NEAR))[way])
        changed.expect_change()
        spared.expect_nothing()


@pytest.mark.parametrize("expire", [("PEXPIRE", KEY, 1000), ("HPEXPIRE", KEY, 1000, "FIELDS", 1, "a")],
                         ids=["key", "field"])
def test_expiry_reaches_every_observer(observed, connect, expire):
    def observe_in_time():
        reset(observed, connect)
        raw = connect(observed[0])
        run(raw, [("HSET", KEY, "a", 1, "b", 2), expire])
        observers = [Observers(node, connect, KEY) for node in observed.nodes]
        return observers if raw.command("HLEN", named(KEY)) == 2 else None

    for observers in wait_until(observe_in_time):
        observers.expect_change()


def test_eviction_reaches_every_observer(new_cluster, connect):
    node = new_cluster(1, ["--memory", "48mb", "--notify-keyspace-events", "Ke"])[0]
    raw = connect(node)
    run(raw, [("SET", KEY, PADDING)])
    observers = Observers(node, connect, KEY)
    for number in range(3000):
        run(raw, [("SET", number, PADDING[:100_000]), *3 * [("STRLEN", number)], ("GETRANGE", number, 0, 0)])
        if raw.command("EXISTS", named(KEY)) == 0:
            break
    observers.expect_change()


def test_a_key_of_another_database_is_another_key(observed, connect):
    for path in in_any_way((), ()):
        reset(observed, connect)
        watcher = connect(observed[0])
        run(watcher, [("WATCH", KEY)])
        run(connect(observed[1]), [("SELECT", 1), *CHANGES[path]])
        assert transaction(watcher, ("PING",)) == [b"PONG"], path


# ---- reads ----

READS = in_any_way(("LLEN", KEY), ("LREM", SPARE, 0, "absent"))
CACHING = {"always": ([], []), "optin": (["OPTIN"], [("CLIENT", "CACHING", "YES")])}


def expect_invalidation(client, writer):
    """The client may be told at once if no node tracks the key for it; but not of all keys."""
    run(writer, [("RPUSH", KEY, "y")])
    told = []
    wait_until(lambda: told.extend(client.changes()) or named(KEY) in told, what="an invalidation")
    assert ALL not in told


@pytest.mark.parametrize("path", READS)
@pytest.mark.parametrize("mode", CACHING)
def test_what_a_client_has_read_is_invalidated(observed, connect, path, mode):
    options, before = CACHING[mode]
    for node in observed.nodes:
        reset(observed, connect)
        client = resp3(node.port, "ON", *options)
        run(client, [*before, *READS[path]])
        expect_invalidation(client, connect(observed[0]))


@pytest.mark.parametrize("path", ["multi", "multi that writes", "script", "script, undeclared",
                                  "script in multi"])
def test_a_client_may_cache_what_it_has_read_in_one_slot_and_nothing_else(observed, connect, path):
    def may_cache(node):
        reset(observed, connect)
        client = resp3(node.port, "ON")
        run(client, READS[path])
        run(connect(observed[0]), [("RPUSH", SPARE, "y"), ("SET", NEAR, 1)])
        client.ask("GET", named(NEAR))  # comes the same way as an invalidation would
        return client.changes() == []

    # A script whose thread loses its core for a millisecond goes to a helper, and its reads are
    # invalidated at once.
    for node in observed.nodes:
        assert any(may_cache(node) for _ in range(5 if "script" in path else 1))


def test_caching_no_covers_a_transaction_and_nothing_behind_it(observed, connect):
    for node in observed.nodes:
        reset(observed, connect)
        client = resp3(node.port, "ON", "OPTOUT")
        run(client, [("CLIENT", "CACHING", "NO"), *multi(("LLEN", SPARE)), ("LLEN", KEY)])
        run(connect(observed[0]), [("RPUSH", SPARE, "y"), ("RPUSH", KEY, "y")])
        assert wait_until(client.changes) == [named(KEY)]


@pytest.mark.parametrize("way", ["multi", "script"])
def test_a_read_is_invalidated_by_a_write_of_the_same_request(observed, connect, way):
    for node in observed.nodes:
        reset(observed, connect)
        client = resp3(node.port, "ON")
        run(client, in_any_way(("LLEN", KEY), ("RPUSH", KEY, "x"))[way])
        assert wait_until(client.changes) == [named(KEY)]


@pytest.mark.parametrize("keys", [[], [SPARE]], ids=["no keys", "keys"])
def test_a_script_that_the_node_has_to_ask_for(observed, connect, keys):
    """Inside MULTI, only the node that executes EVAL learns the script."""
    for node in observed.nodes:
        reset(observed, connect)
        key = named(KEY)
        text = f"redis.call('llen', '{key}') return redis.sha1hex(ARGV[1])"
        sha = transaction(connect(observed.primary(key)), ("EVAL", text, 1, key, text))[0]
        client = resp3(node.port, "ON")
        run(client, [("EVALSHA", sha, len(keys), *keys, "")])
        expect_invalidation(client, connect(observed[0]))


@pytest.mark.parametrize("id_", ["0", "$"])
def test_what_a_served_read_has_returned_is_invalidated(observed, connect, id_):
    for node in observed.nodes:
        reset(observed, connect)
        writer, client = connect(observed[0]), resp3(node.port, "ON")
        client.send(request("XREAD", "BLOCK", 0, "STREAMS", KEY, id_))
        wait_until(lambda: all_waiting(observed) == 1)
        run(writer, [("XADD", KEY, "1-1", "a", 1)])
        client.reply()
        client.told.clear()  # before the reply: the client has cached nothing yet
        run(writer, [("XADD", KEY, "2-1", "a", 1)])
        assert named(KEY) in wait_until(client.changes)


@pytest.mark.parametrize("path", READS)
def test_hot_keys_are_those_that_commands_use(observed, connect, path):
    reset(observed, connect)
    raw = connect(observed[0])
    requests = in_any_way(("LLEN", KEY), ("PING",))[path]
    run(raw, [("HOTKEYS", "START", "METRICS", 1, "NET"), *requests, ("HOTKEYS", "STOP")])
    (report,), _ = run(raw, [("HOTKEYS", "GET"), ("HOTKEYS", "RESET")])
    counted = set(pairs(pairs(report)[b"by-net-bytes"]))
    assert counted - {named(NEAR).encode(), FAR.encode()} == {named(KEY).encode()}


# ---- last, because they invalidate all keys of all clients ----


@pytest.mark.parametrize("path", CHANGES)
def test_a_key_that_comes_and_goes_has_changed(observed, connect, path):
    """WATCH cannot tell it by looking at the key."""
    for node in observed.nodes:
        reset(observed, connect)
        watcher = connect(node)
        run(watcher, [("WATCH", KEY)])
        run(connect(node), CHANGES[path])
        run(watcher, [("FLUSHDB",)])
        assert transaction(watcher, ("PING",)) is None


@pytest.mark.parametrize("command", [("FLUSHDB",), ("FLUSHALL",), ("SWAPDB", 0, 1)], ids=str)
def test_a_command_on_a_whole_database(observed, connect, command):
    raw = connect(observed[0])
    reset(observed, connect)
    run(raw, [("SELECT", 1), ("RPUSH", SPARE, "y"), ("SELECT", 0)])
    observers = [Observers(node, connect, SPARE) for node in observed.nodes]
    elsewhere = connect(observed[0])
    run(elsewhere, [("SELECT", 2), ("WATCH", SPARE)])
    run(raw, [command])
    for each in observers:
        each.expect_change(events=False)
    assert transaction(elsewhere, ("PING",)) == [b"PONG"]


def test_a_script_that_reads_too_many_keys_invalidates_everything(observed, connect):
    text = "for i = 1, 5000 do redis.call('exists', KEYS[1] .. ARGV[1] .. i) end redis.call('llen', KEYS[1])"
    for node in observed.nodes:
        client = resp3(node.port, "ON")
        run(client, [("EVAL", text, 1, KEY, "x" * 1000)])
        assert ALL in wait_until(client.changes)


def test_a_broadcast_that_has_ended_invalidates_nothing(new_cluster, connect):
    """The reads wait at a frozen node while the reader's node gives up its connections for BCAST."""
    cluster = new_cluster(3, ["--threads", 1])
    node = cluster[0]
    primaries = cluster.primaries()
    key = next(key for key in map(str, range(100)) if primaries[slot_of(key.encode())] is cluster[1])
    tracker, broadcast = resp3(node.port, "ON"), resp3(node.port, "ON", "BCAST")
    tracker.ask("GET", key)
    cluster[1].pause()
    try:
        tracker.send(encode("GET", key))
        broadcast.ask("CLIENT", "TRACKING", "OFF")
        time.sleep(0.3)  # some ticks; no command shows that the connections are closed
    finally:
        cluster[1].resume()
    tracker.reply()
    assert tracker.changes() == []
