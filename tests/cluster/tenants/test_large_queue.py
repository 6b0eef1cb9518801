"""One kept queue that fills its primary's share of the memory."""

import pytest

from filling import fill, numbered
from memory_limit import MEGABYTE
from memory_peak import send
from persisted import ok
from torc_cluster import key_for, wait_until

MEMORY, ROOM = 64 * MEGABYTE, 32 * MEGABYTE
VALUE = b"x" * 8000


def check_scripts_and_transactions(cluster):
    """In one slot and over several, only those that add to the queue are refused, and as a whole."""
    node, primaries = cluster[0], cluster.primaries()
    slot = ok(node, "CLUSTER", "KEYSLOT", "jobs")
    near = key_for(lambda other: other == slot, "near")
    far = key_for(lambda other: other != slot and primaries[other] is primaries[slot], "far")
    script = "redis.call('RPUSH', KEYS[1], 'x') return redis.call('RPUSH', ARGV[1], 'x')"
    for first, second in (near, near), (near, far), (near, "jobs"), (far, "jobs"):
        for requests in ([("MULTI",), ("RPUSH", first, "x"), ("RPUSH", second, "x"), ("EXEC",)],
                         [("EVAL", script, 1, first, second)],
                         [("MULTI",), ("EVAL", script, 1, first, second), ("EXEC",)],
                         [("EVAL", "#!lua\n" + script, 2, first, second, second)]):
            reply = send(node, requests)[-1]
            assert ("OOM" in str(reply)) == (second == "jobs"), requests
            assert ok(node, "DEL", near, far) == (0 if second == "jobs" else len({first, second})), requests


@pytest.mark.long
@pytest.mark.parametrize("rule", ["TORC.TENANT SET jobs PREFIX jobs EVICT never LIMIT 26mb",
                                  "TORC.GROUP ADD jobs KEEP PREFIXES jobs"], ids=["tenant", "group"])
def test_only_the_queue_is_refused(new_cluster, rule):
    cluster = new_cluster(3, ["--memory", MEMORY])
    node = cluster[0]
    for each in cluster.nodes:
        each.pin_overhead(MEMORY - ROOM)

    def is_refused():
        return "OOM" in str(send(node, [("RPUSH", "jobs", VALUE)] * 100)[0])

    wait_until(lambda: node.ask(*rule.split()) == b"OK")
    wait_until(is_refused, 30)
    assert ok(node, "LLEN", "jobs") * len(VALUE) > 0.45 * ROOM
    pages = numbered("page:", 300)

    def stores_pages():
        fill(node, pages, VALUE)
        return ok(node, "EXISTS", *pages) == len(pages)

    wait_until(stores_pages)  # a census must first count the queue
    check_scripts_and_transactions(cluster)

    for turn in range(12):
        fill(node, numbered(f"flood:{turn}:", 400), VALUE)
        is_refused()
    length = ok(node, "LLEN", "jobs")
    assert length * len(VALUE) < 0.6 * ROOM
    assert max(each.counted_bytes(peak=True) for each in cluster.nodes) <= 1.1 * MEMORY
    ok(node, "LTRIM", "jobs", length // 2, -1)
    wait_until(lambda: not is_refused())
