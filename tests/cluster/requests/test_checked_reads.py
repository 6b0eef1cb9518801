"""MGET and EXISTS over slots see one moment: a read that may have seen two is repeated.

Most tests split a read in two. A paused write holds its part at the second node, while its part at the
first node is executed at once."""

import contextlib

import pytest

import users
from node_figures import command_figures, counter
from placement import keys_of, led_by
from shifted_clocks import ShiftedCluster
from slot_locks import WRITER, is_silent, requests_at, running, tags_of, waiting
from torc_cluster import Cluster, encode, slot_of, wait_until
from tracking_client import Client

MEMORY = 64 << 20


@pytest.fixture(scope="module")
def started():
    with Cluster(3, ["--threads", 2]) as cluster:
        yield cluster


@pytest.fixture
def nodes(started):
    started.empty()
    return started


def repeated(node):
    return counter(node, "reads_repeated")


def total(nodes, name):
    return sum(counter(node, name) for node in nodes.nodes)


def data_and_flag(nodes):
    keys = keys_of(nodes, nodes[0], nodes[1])
    for key in keys:
        assert nodes[0].ask("SET", key, "old") == b"OK"
    return keys


@contextlib.contextmanager
def torn(nodes, raw, write, *reads):
    """Sends a write of a key of the second node, and the reads. The write and the reads of its slot are
    executed when the block ends."""
    raw.send(encode("DEL", led_by(nodes, nodes[1], "unused")) * 30)
    replies(raw, 30)  # a node takes a pipeline only if it knows the client's replies
    assert nodes[1].ask("CLIENT", "PAUSE", 60000, "WRITE") == b"OK"
    try:
        raw.send(b"".join(encode(*words) for words in (write, *reads)))
        wait_until(lambda: {"pause", "earlier"} <= {request["wait"] for request in requests_at(nodes[1])})
        yield
    finally:
        assert nodes[1].ask("CLIENT", "UNPAUSE") == b"OK"


def replies(raw, count):
    return [raw.reply() for _ in range(count)]


@pytest.mark.parametrize("entry", [0, 2], ids=["at a primary", "through another node"])
def test_a_flag_is_not_newer_than_its_data(nodes, entry):
    data, flag = data_and_flag(nodes)
    before, hits = repeated(nodes[entry]), counter(nodes[0], "keyspace_hits")
    with nodes[entry].raw() as raw:
        with torn(nodes, raw, ("SET", flag, "new"), ("MGET", data, flag, "none")):
            wait_until(lambda: counter(nodes[0], "keyspace_hits") > hits)
            assert nodes[0].ask("SET", data, "new") == b"OK"
        assert replies(raw, 2) == [b"OK", [b"new", b"new", None]]
    assert repeated(nodes[entry]) == before + 1


def test_exists_does_not_count_a_key_that_went_before_the_other_came(nodes):
    data, flag = data_and_flag(nodes)
    assert nodes[0].ask("DEL", flag) == 1
    with nodes[0].raw() as raw:
        with torn(nodes, raw, ("SET", flag, "new"), ("EXISTS", data, flag, flag)):
            assert nodes[0].ask("DEL", data) == 1
        assert replies(raw, 2) == [b"OK", 2]


@pytest.mark.parametrize("command", ["MGET", "EXISTS"])
def test_a_read_sees_all_of_a_transaction(nodes, command):
    tags = tags_of(nodes)
    late, = keys_of(nodes, nodes[2])
    script = WRITER.replace("return 1", f"redis.call('set', '{late}', 'new') return 1")
    misses = counter(nodes[2], "keyspace_misses")
    with nodes[2].raw() as raw:
        with running(nodes, "EVAL", script, tags):
            raw.send(encode(command, late, tags[0] + "own"))
            wait_until(lambda: waiting(nodes) == 1 and counter(nodes[2], "keyspace_misses") > misses)
            assert nodes[0].ask("SET", "go", 1) == b"OK"
            assert raw.reply() == ([b"new", b"new"] if command == "MGET" else 2)


@pytest.mark.parametrize("count, repetitions", [(1000, 1), (1001, 0)])
def test_up_to_a_thousand_keys_are_checked(nodes, count, repetitions):
    data, flag = data_and_flag(nodes)
    before = repeated(nodes[0])
    others = [f"other:{number}" for number in range(count - 2)]
    with nodes[0].raw() as raw:
        with torn(nodes, raw, ("SET", flag, "new"), ("MGET", data, flag, *others)):
            assert nodes[0].ask("SET", data, "new") == b"OK"
        assert replies(raw, 2)[1] == [b"new" if repetitions else b"old", b"new"] + [None] * len(others)
    assert repeated(nodes[0]) == before + repetitions


@pytest.mark.parametrize("key_size, repetitions", [(1000, 1), (1100, 0)])
def test_up_to_a_mebibyte_of_keys_is_checked(nodes, key_size, repetitions):
    """A large request follows no write, so a script holds its part."""
    tags = tags_of(nodes)
    others = [str(number).ljust(key_size, "k") for number in range(999)]
    before = repeated(nodes[2])
    with nodes[2].raw() as raw:
        with running(nodes, "EVAL", WRITER, tags):
            raw.send(encode("MGET", tags[0] + "own", *others))
            wait_until(lambda: waiting(nodes) >= 1)
        assert raw.reply() == [b"new"] + [None] * len(others)
    assert repeated(nodes[2]) == before + repetitions


# ---- what needs no repetition ----

def test_earlier_writes_cause_no_repetition(nodes):
    a, b = keys_of(nodes, nodes[0], nodes[0])
    before = repeated(nodes[0])
    with nodes[0].raw() as raw:
        for number in range(20):
            raw.send(encode("SET", a, number) + encode("MGET", a, b))
            assert replies(raw, 2) == [b"OK", [b"%d" % number, None]]
            assert nodes[1].ask("SET", a, "forwarded") == b"OK"
            assert raw.command("MGET", a, b) == [b"forwarded", None]
    assert repeated(nodes[0]) == before


def test_old_keys_of_other_nodes_need_no_transaction(nodes):
    keys = keys_of(nodes, nodes[0], nodes[1], nodes[1], nodes[2])
    assert nodes[0].ask("MSET", *(word for key in keys for word in (key, "value"))) == b"OK"

    def is_read_once():
        before = repeated(nodes[0]), total(nodes, "transactions_committed")
        assert nodes[0].ask("MGET", *keys) == [b"value"] * 4
        return (repeated(nodes[0]), total(nodes, "transactions_committed")) == before
    wait_until(is_read_once)


def test_a_hot_key_does_not_spoil_its_slot(nodes):
    data, flag = data_and_flag(nodes)

    def is_read_once():
        before = repeated(nodes[0])
        with nodes[0].raw() as raw:
            with torn(nodes, raw, ("INCR", "{%s}hot" % flag), ("MGET", data, flag)):
                pass
            assert replies(raw, 2)[1] == [b"old", b"old"]
        return repeated(nodes[0]) == before
    wait_until(is_read_once)


# ---- the order on a connection ----

@pytest.mark.parametrize("later, expected", [
    ("GET DATA", b"new"),
    ("GET {DATA}near", b"new"),
    ("MGET DATA {DATA}near", [b"new", b"new"]),
    ("MGET DATA other", [b"new", None]),
    ("EXISTS {DATA}made other", 1),
    ("TOUCH {DATA}made other", 1),
    ("EVAL_RO return(redis.call('get',KEYS[1])) 1 DATA", b"new"),
    ("GETDEL DATA", b"new"),
])
def test_nothing_passes_a_repeated_read(nodes, later, expected):
    data, flag = data_and_flag(nodes)
    near, made = "{%s}near" % data, "{%s}made" % data
    assert nodes[0].ask("SET", near, "old") == b"OK"
    with nodes[0].raw() as raw:
        words = later.replace("DATA", data).split()
        with torn(nodes, raw, ("SET", flag, "new"), ("MGET", data, flag), words):
            assert nodes[0].ask("MSET", data, "new", near, "new", made, "new") == b"OK"
        assert replies(raw, 3) == [b"OK", [b"new", b"new"], expected]


def test_later_checked_reads_run_at_once_and_share_the_repetition(nodes):
    data, flag = data_and_flag(nodes)
    _, other, unrelated, free = keys_of(nodes, *[nodes[0]] * 4)
    assert nodes[0].ask("SET", other, "other") == b"OK"
    nodes.settle()
    before = repeated(nodes[0]), total(nodes, "transactions_committed"), counter(nodes[0], "keyspace_misses")
    later = [("MGET", other, data, "{%s}none" % other)] * 5
    later += [("MGET", unrelated, free), ("GET", "{%s}x" % flag)]
    with nodes[0].raw() as raw:
        with torn(nodes, raw, ("SET", flag, "new"), ("MGET", data, flag), *later):
            wait_until(lambda: counter(nodes[0], "keyspace_misses") == before[2] + 7)
            assert nodes[0].ask("SET", data, "new") == b"OK"
        assert replies(raw, 9) == [b"OK", [b"new"] * 2, *[[b"other", b"new", None]] * 5, [None] * 2, None]
    nodes.settle()
    assert (repeated(nodes[0]), total(nodes, "transactions_committed")) == (before[0] + 6, before[1] + 1)


def test_reads_of_other_databases_are_repeated_apart(nodes):
    data, flag = data_and_flag(nodes)
    with nodes[0].raw() as raw:
        with torn(nodes, raw, ("SET", flag, "new"), ("MGET", data, flag), ("SELECT", 1), ("MGET", data, flag),
                  ("SELECT", 0), ("EXISTS", data, flag), ("EXISTS", data, "none")):
            pass
        assert replies(raw, 7) == [b"OK", [b"old", b"new"], b"OK", [None, None], b"OK", 2, 1]


def test_the_reads_of_a_killed_client_end(nodes):
    data, flag = data_and_flag(nodes)
    with nodes[0].raw() as raw:
        number = raw.command("CLIENT", "ID")
        with torn(nodes, raw, ("SET", flag, "new"), ("MGET", data, flag), ("MGET", data, "other"),
                  ("GET", data)):
            assert nodes[0].ask("CLIENT", "KILL", "ID", number) == 1
    wait_until(lambda: not any(request.get("cmd") in ("mget", "get") for request in requests_at(nodes[0])))


# ---- what else a read does ----

def test_a_repeated_read_counts_once(nodes):
    data, flag = data_and_flag(nodes)

    def counts():
        nodes.settle()
        calls = sum(command_figures(node).get("mget", {}).get("calls", 0) for node in nodes.nodes)
        return total(nodes, "keyspace_hits"), total(nodes, "keyspace_misses"), calls
    before = counts()
    with nodes[0].raw() as raw:
        with torn(nodes, raw, ("SET", flag, "new"), ("MGET", data, flag, "{%s}none" % data)):
            pass
        assert replies(raw, 2)[1] == [b"old", b"new", None]
    assert [now - then for now, then in zip(counts(), before)] == [2, 1, 1]


def test_a_user_needs_no_right_to_transactions(nodes):
    data, flag = data_and_flag(nodes)
    users.add_user(nodes[0], "reader", "~*", "+mget", "+set", "+del")
    try:
        with users.login(nodes[0], "reader") as raw:
            with torn(nodes, raw, ("SET", flag, "new"), ("MGET", data, flag)):
                assert nodes[0].ask("SET", data, "new") == b"OK"
            assert replies(raw, 2) == [b"OK", [b"new", b"new"]]
    finally:
        users.forget_users(nodes)


@pytest.mark.parametrize("entry", [0, 2], ids=["at a primary", "through another node"])
def test_a_repetition_invalidates_only_what_has_changed(nodes, entry):
    data, flag = data_and_flag(nodes)
    before, hits = repeated(nodes[entry]), counter(nodes[0], "keyspace_hits")
    client = Client(nodes[entry].port)
    with client.socket:
        client.ask("HELLO", 3)
        client.ask("CLIENT", "TRACKING", "ON")
        with torn(nodes, client, ("SET", flag, "new"), ("MGET", data, flag)):
            wait_until(lambda: counter(nodes[0], "keyspace_hits") > hits)
            assert nodes[0].ask("SET", data, "new") == b"OK"
        client.reply()
        assert [value[1] for value in client.reply()[1:]] == [b"new\r\n"] * 2
        assert repeated(nodes[entry]) == before + 1
        assert client.told == []  # or the client would keep a key that is no longer tracked
        assert wait_until(client.changes) == [data]

        assert nodes[0].ask("SET", flag, "newer") == b"OK"
        assert wait_until(client.changes) == [flag]


@pytest.mark.parametrize("is_paused", [False, True], ids=["deleted", "kept by a pause"])
def test_a_key_that_is_found_expired_is_new(nodes, is_paused):
    a, b, clock = keys_of(nodes, nodes[0], nodes[0], nodes[0])
    assert nodes[0].ask("DEBUG", "SET-ACTIVE-EXPIRE", 0) == b"OK"
    try:
        assert [nodes[0].ask("SET", key, "value", "PX", 20) for key in (a, clock)] == [b"OK"] * 2
        wait_until(lambda: nodes[0].ask("GET", clock) is None)
        assert nodes[0].ask("CLIENT", "PAUSE", 60000 * is_paused, "WRITE") == b"OK"
        before = repeated(nodes[0])
        assert nodes[0].ask("MGET", a, b) == [None, None]
        assert repeated(nodes[0]) == before + 1
    finally:
        assert nodes[0].ask("CLIENT", "UNPAUSE") == nodes[0].ask("DEBUG", "SET-ACTIVE-EXPIRE", 1) == b"OK"


def test_with_replica_reads_a_write_counts_from_its_acknowledgement(nodes):
    key, other = keys_of(nodes, nodes[0], nodes[0])
    assert nodes[0].ask("SET", key, "old") == b"OK"
    replica = next(node for node in nodes.nodes[1:]
                   if node.kept_raw().command("CLUSTER", "COUNTKEYSINSLOT", slot_of(key)))
    assert nodes[0].ask("CONFIG", "SET", "replica-reads", "yes") == b"OK"
    try:
        served = counter(replica, "replica_reads")
        wait_until(lambda: replica.ask("GET", key) == b"old" and counter(replica, "replica_reads") > served)
        before = repeated(nodes[0])
        with nodes[0].raw() as writer, nodes[0].raw() as reader:
            replica.pause()
            try:
                writer.send(encode("SET", key, "new"))
                wait_until(lambda: any(request["wait"] == "replicas" for request in requests_at(nodes[0])))
                reader.send(encode("MGET", key, other))
                wait_until(lambda: repeated(nodes[0]) == before + 1)
                assert is_silent(reader)
            finally:
                replica.resume()
            assert (writer.reply(), reader.reply()) == (b"OK", [b"new", None])
            assert writer.command("SET", key, "last") == b"OK"
            nodes.settle()
            assert reader.command("MGET", key, other) == [b"last", None]
            assert repeated(nodes[0]) == before + 1
    finally:
        assert nodes[0].ask("CONFIG", "SET", "replica-reads", "no") == b"OK"


def test_a_large_reply_is_repeated_too(new_cluster):
    nodes = new_cluster(3, ["--memory", MEMORY, "--eviction", "none"])
    data, flag = data_and_flag(nodes)
    values = {f"large:{number}": b"%d" % (number % 10) * 60_000 for number in range(200)}
    for key, value in values.items():
        assert nodes[0].ask("SET", key, value) == b"OK"
    with nodes[0].raw(limit=60) as raw:
        with torn(nodes, raw, ("SET", flag, "new"), ("MGET", flag, data, *list(values) * 3)):
            pass
        is_right = replies(raw, 2) == [b"OK", [b"new", b"old", *list(values.values()) * 3]]
    assert is_right and repeated(nodes[0]) == 1


@pytest.mark.parametrize("missing_count", [0, 300], ids=["small request", "large request"])
def test_a_reply_that_is_too_large_for_a_transaction_is_still_given(new_cluster, missing_count):
    missing = [str(number).ljust(2000, "k") for number in range(missing_count)]
    node = new_cluster(1, ["--memory", MEMORY, "--eviction", "none"])[0]
    values = {f"large:{number}": b"%d" % number * 2_000_000 for number in range(5)}
    assert node.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0) == b"OK"
    for words in (*values.items(), ("expired", "value", "PX", 1), ("clock", "value", "PX", 1)):
        assert node.ask("SET", *words) == b"OK"
    wait_until(lambda: node.ask("GET", "clock") is None)
    with node.raw(limit=60) as raw:
        reply = raw.command("MGET", "expired", *missing, *list(values) * 6)
    is_right = reply == [None] * (1 + missing_count) + list(values.values()) * 6
    assert is_right and repeated(node) == 1


def test_clocks_that_differ_refuse_no_read():
    with ShiftedCluster(3, ["--threads", 1]) as nodes:
        data, flag = data_and_flag(nodes)
        assert nodes[0].ask("EXPIRE", data, 50) == 1
        nodes[1].set_ahead(100)
        with nodes[2].raw() as raw:
            with torn(nodes, raw, ("SET", flag, "new"), ("MGET", flag, data), ("EXISTS", flag, data)):
                pass
            assert replies(raw, 3) == [b"OK", [b"new", b"old"], 2]
