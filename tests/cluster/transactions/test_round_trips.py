"""What saves packets in a transaction over slots, and that it changes no result: requests that slots share,
votes that are asked for with the last steps, and pops that a script foresees."""

import contextlib

import pytest

from node_figures import counter
from placement import keys_at_each_node, led_by
from seeds import generator
from torc_cluster import Cluster, encode, slot_of, wait_until

TAKE_JOB = """redis.call('INCR', KEYS[2])
              local job = redis.call('RPOP', KEYS[1])
              if job then redis.call('HSET', KEYS[2] .. ':taken', job, 1) end
              return job"""


@pytest.fixture(scope="module")
def nodes():
    """One worker each, since every worker learns its own guesses."""
    with Cluster(3, ["--threads", 1, "--copies", 2]) as cluster:
        yield cluster


def requests_for(node, raw, request, replies):
    """The last reply, and how many requests the node has sent to others meanwhile. A slow node repeats
    decisions, so only the least of several such counts is exact."""
    before = counter(node, "commands_proxied")
    raw.send(request)
    last = [raw.reply() for _ in range(replies)][-1]
    return last, counter(node, "commands_proxied") - before


def tag_at(cluster, node):
    return "{" + led_by(cluster, node, "tag") + "}"


def multi(*commands):
    return b"".join(encode(*words) for words in (("MULTI",), *commands, ("EXEC",)))


@pytest.mark.parametrize("silent", [False, True])
def test_a_blocked_command_behind_a_transaction_holds_up_no_reply(nodes, silent):
    with nodes[0].raw() as raw:
        raw.send(encode("PING") + (encode("CLIENT", "REPLY", "OFF") if silent else b"") + multi(("PING",))
                 + encode("BLPOP", "nothing comes", 0))
        expected = [b"PONG"] if silent else [b"PONG", b"OK", b"QUEUED", [b"PONG"]]
        assert [raw.reply() for _ in expected] == expected


def test_a_slot_that_votes_before_others_are_held_waits_for_the_decision(nodes):
    """Such a slot is settled by a second request, also if it was only read. A transaction that only
    reads asks for the votes afterwards, and settles nothing."""
    home, read, written = keys_at_each_node(nodes, "early")
    with nodes[0].raw() as raw:
        for last, reply, expected in ((("GET", written), None, 4), (("SET", written, 1), b"OK", 4)):
            runs = [requests_for(nodes[0], raw, multi(("GET", home), ("GET", read), last), 5)
                    for _ in range(10)]
            assert [replies for replies, _ in runs] == [[None, None, reply]] * 10
            assert min(requests for _, requests in runs) == expected
    assert [node.ask("GET", read) for node in nodes.nodes] == [None] * 3


@pytest.mark.parametrize("count, expected", [(1, 2), (10, 2), (31, 2), (40, 4)])
def test_the_slots_of_a_node_share_their_requests(nodes, count, expected):
    """Up to 32 slots have one request for their steps and votes, and one for the commit."""
    home = led_by(nodes, nodes[0], "sharing")
    slots = nodes.primaries()
    by_slot = {slot_of(key): key for key in (f"sharing:{count}:{i}" for i in range(1000))}
    keys = [key for slot, key in by_slot.items() if slots[slot] is nodes[1]][:count]
    request = multi(("EXISTS", home), *(("INCR", key) for key in keys))
    with nodes[0].raw() as raw:
        runs = [requests_for(nodes[0], raw, request, count + 3) for _ in range(10)]
    assert [replies for replies, _ in runs] == [[0] + [number] * count for number in range(1, 11)]
    assert min(requests for _, requests in runs) == expected


def test_slots_that_were_only_read_are_free_once_the_last_node_has_voted(nodes):
    home, near = (led_by(nodes, nodes[0], prefix) for prefix in ("free home", "free near"))
    far = [led_by(nodes, nodes[1], prefix) for prefix in ("free one", "free two")]
    request = multi(("INCR", home), *(("GET", key) for key in (near, *far)))
    with nodes[0].raw() as raw:
        runs = [requests_for(nodes[0], raw, request, 6) for _ in range(10)]
    assert runs[-1][0] == [10, None, None, None]
    assert min(requests for _, requests in runs) == 1


def test_more_transactions_with_one_home_slot_than_a_worker_advances(nodes):
    keys = keys_at_each_node(nodes, "parked")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(nodes[number % 3].raw()) for number in range(300)]
        for raw in clients:
            raw.send(multi(*(("INCR", key) for key in keys)))
        replies = [[raw.reply() for _ in range(5)][-1] for raw in clients]
    assert sorted(replies) == [[number] * 3 for number in range(1, 301)]


def test_a_script_may_want_more_after_its_slots_have_voted(nodes):
    home, flag, other = keys_at_each_node(nodes, "more")
    script = """redis.call('INCR', KEYS[3])
                if redis.call('GET', KEYS[2]) then return redis.call('INCRBY', KEYS[3], 1000) end
                return 0"""
    words = "EVAL", script, 3, home, flag, other
    assert [nodes[0].ask(*words) for _ in range(10)] == [0] * 10
    restarted = counter(nodes[0], "transactions_restarted")
    nodes[0].ask("SET", flag, 1)
    assert nodes[0].ask(*words) == 1011
    assert counter(nodes[0], "transactions_restarted") > restarted
    assert nodes[1].ask("GET", other) == b"1011"


def test_a_transaction_that_has_voted_gives_way_to_a_slot_that_is_taken(new_cluster):
    """Its prepared slot cannot be taken from it, so it must not keep that while it waits."""
    nodes = new_cluster(3, ["--threads", "1", "--busy-reply-threshold", "100"])
    home, free, taken = keys_at_each_node(nodes, "taken")
    endless = "redis.call('GET', KEYS[1]) while true do end"
    with nodes[2].raw() as script, nodes[0].raw() as raw:
        script.send(encode("EVAL", endless, 1, taken))
        wait_until(lambda: str(nodes[2].ask("TOUCH", taken)).startswith("BUSY"), what="the script runs")
        raw.send(multi(("INCR", home), ("INCR", free), ("INCR", taken)))
        wait_until(lambda: counter(nodes[0], "transactions_restarted") > 0, what="it gives way")
        assert nodes[2].ask("SCRIPT", "KILL") == b"OK"
        assert [raw.reply() for _ in range(5)][-1] == [1, 1, 1]


def test_a_transaction_starts_although_an_endless_script_names_its_key(new_cluster):
    """The script never locks that key's slot, so only the start queue could hold the transaction up."""
    nodes = new_cluster(1, ["--threads", "1", "--busy-reply-threshold", "100"])
    with nodes[0].raw() as script, nodes[0].raw() as raw:
        script.send(encode("EVAL", "while true do end", 2, "taken", "named"))
        wait_until(lambda: str(nodes[0].ask("DEL", "taken")).startswith("BUSY"), what="the script runs")
        raw.send(multi(("INCR", "home"), ("INCR", "named")))
        assert [raw.reply() for _ in range(4)][-1] == [1, 1]
        assert nodes[0].ask("SCRIPT", "KILL") == b"OK"


def test_a_pop_at_the_coordinator_needs_no_round_of_its_own(nodes):
    queue, tag = tag_at(nodes, nodes[0]) + "queue", tag_at(nodes, nodes[1])
    rng = generator(1)
    counts = []
    with nodes[0].raw() as raw:
        for number in range(60):
            job = b"%d" % rng.getrandbits(60) if number % 3 else None
            if job:
                raw.command("LPUSH", queue, job)
            reply, requests = requests_for(nodes[0], raw, encode("EVAL", TAKE_JOB, 2, queue, tag), 1)
            assert reply == job
            counts += [requests] if job else []
    assert min(counts) == 2  # one step with its vote, and the decision
    assert nodes[1].ask("HLEN", tag + ":taken") == 40


@pytest.mark.parametrize("setup, first, expected", [
    (("RPUSH", "a", "b"), "redis.call('RPOP', KEYS[1])", b"a"),
    (("RPUSH", "a"), "redis.call('RPUSH', KEYS[1], 'new')", b"new"),
    (("RPUSH", "a"), "redis.call('DEL', KEYS[1])", None),
    (("RPUSH", "x" * 100_000), "", b"x" * 100_000),
    (("RPUSH", "a"), "redis.call('SELECT', 1)", None),
    (("SET", "a"), "", "WRONGTYPE"),
], ids=["popped", "pushed", "deleted", "large", "database", "type"])
def test_a_pop_that_is_hard_to_foresee(nodes, setup, first, expected):
    queue, tag = tag_at(nodes, nodes[0]) + "hard", tag_at(nodes, nodes[1]) + "hard"
    with nodes[0].raw() as raw:
        for _ in range(8):
            raw.command("DEL", queue)
            raw.command(setup[0], queue, *setup[1:])
            reply = raw.attempt("EVAL", first + " " + TAKE_JOB, 2, queue, tag)
            assert (str(reply).split()[0] if isinstance(reply, Exception) else reply) == expected
