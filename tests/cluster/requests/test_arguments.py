"""Requests of more arguments than nodes of release 0.1 accept. Few different words, so that they are written
quickly."""

import pytest

from torc_cluster import encode, key_for, wait_until

MANY = 1_050_000
WORDS = [b"%d" % number for number in range(1000)]
ARGUMENTS = b"".join(encode(word)[len(b"*1\r\n"):] for word in WORDS) * (MANY // len(WORDS))


def ask(node, *words):
    """Sends a command whose last arguments are the MANY."""
    with node.raw(limit=60) as raw:
        raw.send(encode(*words).replace(b"*%d" % len(words), b"*%d" % (len(words) + MANY), 1) + ARGUMENTS)
        return raw.reply()


@pytest.fixture(scope="module", autouse=True)
def risen(shared):
    """The shared cluster, once it takes such requests."""
    node = shared.take()[0]
    wait_until(lambda: node.client().info("torc")["torc_feature_level"] >= 1)


def test_a_list_at_another_node(cluster):
    table = cluster.primaries()
    key = key_for(lambda slot: table[slot] is cluster[0])
    assert ask(cluster[1], "RPUSH", key) == MANY
    for node in cluster.nodes:  # the replica among them
        with node.raw(direct=True) as raw:
            assert raw.command("READONLY") == b"OK"
            length = raw.attempt("LLEN", key)
            assert length == MANY or length.args[0].startswith("MOVED")
    assert cluster[2].client().lrange(key, -1, -1) == [WORDS[-1]]


def test_keys_of_all_slots(cluster):
    node = cluster[0]
    assert ask(node, "MSET") == b"OK"
    assert node.client().dbsize() == len(WORDS) // 2
    assert node.client().mget(WORDS[:4]) == [WORDS[1], None, WORDS[3], None]
    assert ask(node, "EXISTS") == MANY // 2
    assert ask(node, "DEL") == len(WORDS) // 2
    assert node.client().dbsize() == 0


@pytest.mark.long
def test_short_arguments_that_do_not_fit(new_cluster):
    """The node needs more for each than it has itself. The client can read why it is refused."""
    node = new_cluster(1, ["--memory", "96mb"])[0]
    wait_until(lambda: node.client().info("torc")["torc_feature_level"] >= 1)
    before = node.resident_bytes()
    with node.raw(limit=60) as raw:
        raw.send(b"*4000001\r\n$3\r\nDEL\r\n" + b"$1\r\n1\r\n" * 4_000_000)
        assert raw.reply().args[0].startswith("OOM")
    assert node.resident_bytes() < before + (96 << 20)
    assert node.client().dbsize() == 0
