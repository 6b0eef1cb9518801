"""Which keys a client with BCAST hears of, and in how many messages."""

from torc_cluster import encode
from tracking_client import resp3


def test_keys_with_one_prefix_share_a_message(new_cluster):
    """As in Redis, for BCAST. A client that tracks single keys gets a message for each."""
    node = new_cluster(1)[0]
    keys = ["{t}a1", "{t}a2", "{t}a3", "{t}b1", "{t}b2"]
    some = resp3(node.port, "ON", "BCAST", "PREFIX", "{t}a", "PREFIX", "{t}b")
    single = resp3(node.port, "ON")
    # The writer's own worker cannot send anything between two of the changes.
    for client, expected in ((some, [keys[:3], keys[3:]]), (single, [[key] for key in keys])):
        client.ask("MGET", *keys)
        client.changes()
        client.send(encode("MSET", *[word for key in keys for word in (key, 1)]))
        assert client.next()[0] == b"+OK"
        assert [client.next()[1] for _ in expected] == expected
        assert client.changes() == []


def test_reads_before_a_switch_to_bcast_are_forgotten(new_cluster):
    client = resp3(new_cluster(1)[0].port, "ON")
    client.ask("MGET", "{t}in", "{t}out")
    assert client.ask("CLIENT", "TRACKING", "OFF") == b"+OK"
    assert client.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "{t}in") == b"+OK"
    client.ask("MSET", "{t}in", 1, "{t}out", 1)
    assert client.changes() == ["{t}in"]
