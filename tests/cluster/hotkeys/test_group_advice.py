"""torc-ring status says which key groups are wanted. The rules are in tests/unit/hotkeys/test_group_advice.c.

The nodes are the test's own, because advice lasts a minute."""

import json
import subprocess

import ring_tool
from torc_cluster import encode, wait_until

ODD = b"it's $(a) \xc2\x9b\xff,=`b`\\:"
UNDECLARED = "redis.call('hset', KEYS[1] .. ':' .. ARGV[1], 1, 1) redis.call('lpush', KEYS[1] .. ':wait', 1)"


def commands(cluster):
    """As a shell reads them, by the name of the group."""
    status = json.loads(ring_tool.well(cluster, "status", "--json"))
    found = [subprocess.check_output(["bash", "-c", f"printf '%s\\n' {advice['command']}"]).splitlines()
             for advice in status["advice"]]
    assert all(words[:2] + words[3:5] == [b"torc-ring", b"-s", b"group", b"add"] for words in found)
    assert {words[2].decode() for words in found} <= {ring_tool.address(node) for node in cluster.nodes}
    return {words[5].decode(): set(words[6:]) for words in found}


def test_queues_get_advice_and_caches_none(new_cluster):
    cluster = new_cluster(3)
    wanted = {"it-s-a-b": {ODD}, "ticket": {b"ticket"}, "mail": {b"mail:"}, "move": {b"move:"}}

    def is_advised():
        requests = []
        for number in range(100):
            cache = [f"cache:{number}", "cache:0"]
            requests += [
                ("MULTI",), ("HSET", ODD + b"%d" % number, "a", 1), ("LPUSH", ODD + b"wait", 1), ("EXEC",),
                ("EVAL", UNDECLARED, 1, "ticket", number),
                ("LPUSH", "mail:1", 1), ("BRPOP", "mail:0", "mail:1", 0),
                ("LPUSH", "move:0", 1), ("RPOPLPUSH", "move:0", "move:1"),
                ("MGET", *cache), ("DEL", *cache), ("MSETNX", cache[0], 1, cache[1], 1),
                ("MULTI",), ("MSET", cache[0], 1, cache[1], 1), ("SADD", "tags", 1), ("EXEC",)]
        with cluster[0].raw() as raw:
            raw.send(b"".join(encode(*words) for words in requests))
            assert not any(isinstance(raw.reply(), Exception) for _ in requests)
        found = commands(cluster)
        found.pop("rest", None)  # until the prefixes are known
        assert found.items() <= wanted.items()
        return found == wanted

    wait_until(is_advised, 60)
    shown = ring_tool.well(cluster, "status")
    assert " group add mail mail:\n" in shown and "\x9b" not in shown

    # Only who may read all keys sees their names, and only when asking for them.
    assert cluster[0].ask("ACL", "SETUSER", "some", "on", ">secret", "+@all", "~cache:*") == b"OK"
    assert cluster[0].ask("ACL", "SETUSER", "all", "on", ">secret", "+info", "%R~*") == b"OK"
    node = next(node for node in cluster.nodes if b"group_advice" in node.ask("INFO", "advice"))
    assert b"group_advice" not in node.ask("INFO", "everything")
    with node.raw() as raw:
        wait_until(lambda: raw.command("AUTH", "all", "secret") == b"OK")
        assert b"group_advice" in raw.command("INFO", "advice")
        assert raw.command("AUTH", "some", "secret") == b"OK"
        assert raw.command("INFO", "advice") == b""
    for node in cluster.nodes:
        with node.raw() as raw:
            wait_until(lambda: raw.command("AUTH", "some", "secret") == b"OK")
            for keys in ([], ["cache:1"], ["cache:1", "cache:2", "cache:3"]):
                assert raw.command("EVAL", "return redis.call('info', 'advice')", len(keys), *keys) == b""
                raw.command("MULTI")
                for key in keys:
                    raw.command("GET", key)
                raw.command("INFO", "advice")
                assert raw.command("EXEC")[-1] == b""

    ring_tool.well(cluster, "group", "add", "mail", "mail:", "--yes")
    assert "mail" not in commands(cluster)
