"""Messages of transactions and scripts leave once, in order, when these have taken effect, and before their
replies."""

import contextlib
import itertools
import re

import pytest

from libtorc import Writer
from netns import NetCluster, Network
from persisted import ok
from recovery import wait_recovered
from torc_cluster import PATIENCE, encode, key_for, slot_of, wait_until

WRITE = "for _, key in ipairs(KEYS) do redis.call('incr', key) end "
PUBLISH = "redis.call('publish', 'news', ARGV[1]) "
# Each gives the commands that write keys of two slots, or some of them, and publish a text.
FORMS = {
    "transaction": lambda one, _, text: [("MULTI",), ("INCR", one), ("PUBLISH", "news", text), ("EXEC",)],
    "transaction over slots": lambda one, two, text: [
        ("MULTI",), ("INCR", one), ("PUBLISH", "news", text), ("INCR", two), ("EXEC",)],
    "transaction without keys": lambda *words: [("MULTI",), ("PUBLISH", "news", words[2]), ("EXEC",)],
    "shard channel": lambda one, _, text: [("MULTI",), ("INCR", one), ("SPUBLISH", "news", text), ("EXEC",)],
    "script": lambda one, _, text: [("EVAL", WRITE + PUBLISH, 1, one, text)],
    "script that only reads": lambda one, _, text: [("EVAL", PUBLISH, 1, one, text)],
    "script over slots": lambda one, two, text: [("EVAL", WRITE + PUBLISH, 2, one, two, text)],
    "script without keys": lambda *words: [("EVAL", PUBLISH, 0, words[2])],
    "script that begins again": lambda one, two, text: [
        ("EVAL", PUBLISH + "redis.call('incr', ARGV[2]) redis.call('incr', ARGV[3])", 0, text, one, two)],
    "script on a helper": lambda one, _, text: [
        ("EVAL", PUBLISH + "for i = 1, 5e5 do end " + WRITE, 1, one, text)],
    "plain": lambda *words: [("PUBLISH", "news", words[2])],
}


def send(raw, commands):
    raw.send(b"".join(encode(*words) for words in commands))


def last_reply(raw, commands):
    return [raw.reply() for _ in commands][-1]


def ask(raw, commands):
    send(raw, commands)
    return last_reply(raw, commands)


@contextlib.contextmanager
def subscriber(node):
    with node.raw(limit=30) as raw:
        assert raw.command("SUBSCRIBE", "news")[0] == b"subscribe"
        assert raw.command("SSUBSCRIBE", "news")[0] == b"ssubscribe"
        yield raw


def heard(raw, node):
    """All messages so far, up to one that is published at the node now."""
    wait_until(lambda: not isinstance(node.ask("PUBLISH", "news", "end"), Exception), 30)
    return list(iter(lambda: raw.reply()[-1].decode(), "end"))


def rounds(name, count):
    """(text, commands) in all forms, with keys at all nodes."""
    for number, (form, make) in zip(range(count), itertools.cycle(FORMS.items())):
        text = f"{number} {form}"
        yield text, make(f"{name}:one:{number}", f"{name}:two:{number}", text)


def test_messages_of_awaited_transactions_come_in_order(cluster):
    """Each is sent to another node than the one before: its message has to be there before its reply."""
    with contextlib.ExitStack() as stack:
        subscribers = [stack.enter_context(subscriber(node)) for node in cluster.nodes]
        clients = itertools.cycle([stack.enter_context(node.raw()) for node in cluster.nodes])
        texts = []
        for text, commands in rounds("awaited", 50 * len(FORMS)):
            assert not isinstance(ask(next(clients), commands), Exception)
            texts.append(text)
        assert cluster[0].ask("PUBLISH", "news", "end") >= len(subscribers)
        for raw in subscribers:
            assert [raw.reply()[-1].decode() for _ in range(len(texts) + 1)] == [*texts, "end"]


@pytest.mark.parametrize("replies", ["on", "off"])
def test_messages_of_a_pipeline_come_in_order(cluster, replies):
    texts, requests = zip(*rounds(f"pipeline:{replies}", 20 * len(FORMS)))
    commands = [words for request in requests for words in request]
    with subscriber(cluster[0]) as near, subscriber(cluster[1]) as far, cluster[0].raw() as raw:
        if replies == "on":
            ask(raw, commands)
        else:
            send(raw, [("CLIENT", "REPLY", "OFF"), *commands])
            assert raw.command("CLIENT", "REPLY", "ON") == b"OK"
        assert heard(near, cluster[2]) == list(texts)
        assert [far.reply()[-1].decode() for _ in texts] == list(texts)


def test_publish_behind_a_transaction_counts_all_receivers(cluster):
    commands = [*FORMS["transaction over slots"]("counted:1", "counted:2", ""), ("PUBLISH", "counted", "")]
    with cluster[1].raw() as one, cluster[1].raw() as two, cluster[0].raw() as raw:
        for subscriber in one, two:
            assert subscriber.command("SUBSCRIBE", "counted") == [b"subscribe", b"counted", 1]
        assert ask(raw, commands) == 2


def test_the_message_of_a_client_that_has_gone_leaves(cluster):
    with subscriber(cluster[1]) as listening:
        for number in range(20):
            with cluster[0].raw() as raw:
                send(raw, FORMS["transaction"](f"gone:{number}", None, number))
            assert listening.reply()[-1] == b"%d" % number


@pytest.mark.parametrize("form", ["transaction", "transaction over slots"])
def test_a_transaction_that_watch_has_stopped_has_no_message(cluster, form):
    with subscriber(cluster[1]) as listening, cluster[0].raw() as raw:
        assert raw.command("WATCH", "stopped:one") == b"OK"
        cluster[2].ask("INCR", "stopped:one")
        assert ask(raw, FORMS[form]("stopped:one", "stopped:two", "text")) is None
        assert heard(listening, cluster[0]) == []


# ---- faults ----


def recover(cluster):
    cluster.network.heal()
    for node in cluster.nodes:
        if not node.alive():
            node.start()
    wait_recovered(cluster)


@pytest.fixture(scope="module")
def network_cluster():
    arguments = ["--lease-ms", int(1500 * PATIENCE), "--proxy-timeout-ms", 30000, "--copies", 2]
    with Network(3) as network, NetCluster(network, arguments) as cluster:
        yield cluster
        recover(cluster)  # or a stopping node would wait to hand its slots over


@pytest.fixture
def faulty(network_cluster):
    recover(network_cluster)
    return network_cluster


def has_copy(node, key):
    return node.ask("CLUSTER", "COUNTKEYSINSLOT", slot_of(key), direct=True) > 0


def key_owned_by(cluster, primary, replica, name):
    primaries = cluster.primaries()
    for number in range(100):
        key = key_for(lambda slot: primaries[slot] is primary, f"{name}:{number}")
        assert primary.ask("SET", key, 1) == b"OK"
        copied = has_copy(replica, key)
        assert primary.ask("DEL", key) == 1
        if copied and not has_copy(replica, key):
            return key
    raise AssertionError("no such key")


@pytest.mark.failover
def test_what_the_replica_never_got_has_no_message_and_no_event(faulty):
    primary = faulty[0]
    one, two, three = (key_owned_by(faulty, primary, faulty[1], name) for name in "abc")
    assert primary.ask("CONFIG", "SET", "notify-keyspace-events", "KEA") == b"OK"
    with subscriber(primary) as listening, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(primary.raw(limit=30)) for _ in range(3)]
        assert listening.command("SUBSCRIBE", "__keyevent@0__:incrby")[0] == b"subscribe"
        faulty.network.isolate(primary.index)
        requests = [FORMS["transaction"](one, None, "vanishes"), FORMS["script"](two, None, "vanishes"),
                    [("INCR", three)]]
        for raw, commands in zip(clients, requests):
            send(raw, commands)
        wait_until(lambda: faulty[1].ask("EXISTS", one, two) == 0, 30)
        faulty.network.heal()
        assert listening.rest() == b""  # its node was taken for down
        for raw, commands in zip(clients, requests):
            assert str(last_reply(raw, commands)).startswith("UNCERTAIN")
    assert faulty[1].ask("CONFIG", "SET", "notify-keyspace-events", "") == b"OK"


@pytest.mark.failover
def test_the_successor_of_a_primary_answers_with_the_messages(faulty):
    """The primary's answers are lost, and then it dies."""
    primary, replica, asked = faulty.nodes
    cases = [(form, form) for form in ("transaction", "script", "transaction over slots",
                                       "script over slots")]
    cases.append(("script", "too long to be kept" * 100))
    with subscriber(asked) as listening, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(asked.raw(limit=30)) for _ in cases]
        keys = [(key_owned_by(faulty, primary, replica, f"first:{number}"),
                 key_owned_by(faulty, replica, primary, f"second:{number}"))
                for number in range(len(cases))]
        for raw, (one, _) in zip(clients, keys):
            assert raw.command("GET", one) is None  # opens the connections between the nodes
        ok(asked, "SCRIPT", "LOAD", WRITE + PUBLISH)
        faulty.network.cut([primary.index], [asked.index], both=False)
        requests = [FORMS[form](*pair, text) for (form, text), pair in zip(cases, keys)]
        for raw, commands in zip(clients, requests):
            send(raw, commands)
        wait_until(lambda: all(has_copy(replica, one) for one, _ in keys))
        primary.kill()  # the cut stays: the kernel would still send what the node has written
        *replies, too_long = [last_reply(raw, commands) for raw, commands in zip(clients, requests)]
        assert not any(isinstance(reply, Exception) for reply in replies), replies
        assert sorted(heard(listening, replica)) == sorted(text for _, text in cases[:-1])
        assert replica.ask("MGET", *[one for one, _ in keys]) == [b"1"] * len(keys)
        assert str(too_long).startswith("UNCERTAIN")


def count_publishes(node):
    """Unlike a read, INFO waits for no replica."""
    stats = node.ask("INFO", "commandstats").decode()
    return sum(int(calls) for calls in re.findall("cmdstat_s?publish:calls=([0-9]+)", stats))


@pytest.mark.failover
def test_a_retried_script_that_only_publishes_does_so_once(faulty):
    """The replica does not hear of the first attempts, and then their primary dies."""
    primary, replica, asked = faulty.nodes
    publish = "redis.call(ARGV[2], 'news', ARGV[1]) "
    library = f"#!lua name=news\nredis.register_function('news', function(KEYS, ARGV) {publish} end)"
    assert asked.ask("FUNCTION", "LOAD", "REPLACE", library) == b"news"
    faulty.settle()
    other = key_owned_by(faulty, primary, replica, "other")
    forms = {"script": ("EVAL", publish), "function": ("FCALL", "news"),
             "script over slots": ("EVAL", publish + f"redis.call('exists', '{other}')")}
    attempts = {}
    for (form, words), verb in itertools.product(forms.items(), ("publish", "spublish")):
        text = f"{form} {verb}"
        key = key_owned_by(faulty, primary, replica, text)
        writer = Writer()
        script = (*words, 1, key, text, verb)
        attempts[text] = writer.name(*script), writer.name(*script, new=False, age=1)
    with subscriber(asked) as listening, contextlib.ExitStack() as stack:
        before = count_publishes(primary)
        faulty.network.cut([primary.index], [replica.index], both=False)
        for first, _ in attempts.values():
            send(stack.enter_context(primary.raw()), [first])
        wait_until(lambda: count_publishes(primary) >= before + 4)  # those in one slot
        messages = heard(listening, primary)
        primary.kill()
        replies = {text: asked.ask(*retry) for text, (_, retry) in attempts.items()}
        messages += heard(listening, replica)
    for text, reply in replies.items():
        assert reply is None or str(reply).startswith("UNCERTAIN the write was made"), text
        assert messages.count(text) in ((1,) if reply is None else (0, 1)), text
