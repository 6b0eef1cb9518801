"""Some effects keep an older meaning than their commands, for stored logs. The copies must agree all the
same, whichever release leads the slot, and logs must load as they were written."""

import pytest

from persisted import kill_all, ok, persisting, start_all
from released import NEW
from torc_cluster import key_for
from upgrade_steps import upgrade

pytestmark = pytest.mark.failover

WRITES = """ZADD @a 5 m; ZADD @b inf m -5 n; ZINTERSTORE @both 2 @a @b WEIGHTS 1 0;
    XADD @s 1 f v; XADD @s 2 f v; XADD @s 3 f v; XGROUP CREATE @s high $ ENTRIESREAD 100;
    XGROUP CREATE @s set 0; XGROUP SETID @s set 1 ENTRIESREAD 100; XGROUP CREATE @s g 0;
    XREADGROUP GROUP g c STREAMS @s >; XDEL @s 1; XREADGROUP GROUP g d CLAIM 0 STREAMS @s >;
    XSETID @s 3 ENTRIESADDED 2"""


def write(cluster, primary, prefix):
    """Returns the hash tag of the keys."""
    table = cluster.primaries()
    tag = "{%s}" % key_for(lambda slot: table[slot] is primary, prefix)
    for command in WRITES.replace("@", tag).split(";"):
        ok(primary, *command.split())
    return tag


def results(node, tag):
    return ok(node, "ZSCORE", f"{tag}both", "m"), ok(node, "XPENDING", f"{tag}s", "g")[0]


@pytest.mark.upgrade
def test_corrected_writes_are_the_same_in_all_copies_and_logs(new_cluster, old):
    cluster = persisting(new_cluster, 2, "always", "--copies", 2, program=old.node)
    upgrade(cluster, cluster[0])
    tags = [write(cluster, node, f"of{node.index}:") for node in cluster.nodes]
    written = [results(cluster[0], tag) for tag in tags]
    assert written[0] == (b"5", 2)
    NEW.run_ring(cluster[0], "check")
    kill_all(cluster)
    cluster[1].program = NEW.node
    start_all(cluster)
    assert [results(cluster[0], tag) for tag in tags] == written
    NEW.run_ring(cluster[0], "check")
