"""Maintenance notifications. node-redis follows them in tests/clients/test_sentinel_clients.py."""

import contextlib
import re
import time

import pytest

from torc_cluster import Raw, encode

ON = ("CLIENT", "MAINT_NOTIFICATIONS", "ON")
MOVING = re.compile(rb">4\r\n\$6\r\nMOVING\r\n:\d+\r\n:2\r\n(?:_|\$\d+\r\n(.*))\r\n")


def test_wrong_arguments(cluster):
    with cluster[0].raw() as raw:
        assert "need RESP3" in str(raw.attempt(*ON))
        assert "internal-ip" in str(raw.attempt(*ON, "moving-endpoint-type", "nearby"))
        for words in (["YES"], ["ON", "moving-endpoint-type"], ["ON", "type", "none"],
                      ["OFF", "moving-endpoint-type", "none"]):
            assert str(raw.attempt(*ON[:2], *words)) == "ERR syntax error"
        assert raw.command(*ON[:2], "OFF") == b"OK"


def prepare(raw, *commands):
    """Returns when they are executed, and their replies dropped."""
    raw.send(b"".join(encode(*words) for words in [("HELLO", 3), *commands, ("ECHO", "done")]))
    while not raw.buffer.endswith((b"done\r\n", b"+QUEUED\r\n")):
        raw._more()
    assert b"-ERR" not in raw.buffer
    raw.buffer.clear()
    return raw


@pytest.mark.failover
@pytest.mark.parametrize("reach", ["no", "yes"])
def test_who_is_told_what(new_cluster, reach):
    cluster = new_cluster(2, ["--bind", "0.0.0.0", "--announce", "127.0.0.1", "--leave-timeout", 5,
                              "--secret-mode", "none", "--clients-reach-nodes", reach])
    node, other = cluster.nodes
    named, null, nothing = b"127.0.0.1:%d" % other.port, None, b""
    address, none = ((*ON, "moving-endpoint-type", kind) for kind in ("internal-ip", "none"))
    here, mapped, direct = ("127.0.0.1", node.port), ("127.0.0.2", node.port), ("127.0.0.1", node.direct_port)
    cases = [
        (here, [address], named), (here, [ON], named), (here, [none], null),
        (mapped, [address], named if reach == "yes" else nothing),
        (mapped, [ON], named if reach == "yes" else null), (mapped, [none], null),
        (here, [("SELECT", 1), address], named), (here, [address, ("SELECT", 1)], nothing),
        (here, [address, ("SUBSCRIBE", "news")], nothing), (here, [address, ("MULTI",)], nothing),
        (here, [address, ("CLIENT", "TRACKING", "ON")], nothing), (here, [address, ("HELLO", 2)], nothing),
        (here, [address, (*ON[:2], "OFF")], nothing), (here, [address, ("RESET",), ("HELLO", 3)], nothing),
        (here, [address, ("WATCH", "a")], nothing), (here, [address, ("WATCH", "a"), ("UNWATCH",)], named),
        (here, [], nothing), (direct, [address], nothing)]
    with contextlib.ExitStack() as stack:
        clients = [prepare(stack.enter_context(Raw(port, host=host)), *commands)
                   for (host, port), commands, _ in cases]
        began = time.monotonic()
        assert node.terminate() == 0
        assert time.monotonic() - began > 1.99, "they have not moved, so they get all their time"
        for client, (place, commands, expected) in zip(clients, cases):
            pushed = client.rest()  # a client that tracks gets an invalidation
            told = MOVING.fullmatch(pushed)[1] if b"MOVING" in pushed else nothing
            assert told == expected, (place, commands)
