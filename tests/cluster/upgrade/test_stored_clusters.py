"""All nodes of a release have ended, and this version starts from their folders. No old program runs:
cluster_samples.py has made the samples, and says what they have."""

import pytest

from cluster_samples import ENDS, THINNING_MEMORY, TRANSACTIONS, loaded
from netns import ip
from persisted import ok, setting, start_all, stop_all
from released import COMMITS
from ring_tool import well
from sample_cluster import contents
from stored_forms import stored_id
from torc_cluster import Raw

pytestmark = pytest.mark.failover

# For each level, the end that the gate tries.
GATE_ENDS = ["vote", "kill", "prepared", "thinned", "in-turn", "kill", "ring-change", "in-turn", "prepared",
             "ring-change"]


def case_id(level, end):
    return f"{COMMITS[level][:12]}-{end}"


def take_transactions(found):
    """Removes their keys. No client has got a reply, so each may have committed or not."""
    for keys in TRANSACTIONS:
        assert [found.pop((0, key.encode()), None) for key in keys] in ([None] * 2, [(b"new", -1)] * 2), keys


@pytest.mark.sample(cases=[case_id(*case) for case in enumerate(GATE_ENDS)])
@pytest.mark.parametrize("level, end", [pytest.param(level, end, id=case_id(level, end))
                                        for end, form in ENDS.items() for level in form.levels])
def test_a_stored_cluster_of_three_opens(level, end):
    with loaded(end, level) as cluster:
        ids = [stored_id(node) for node in cluster.nodes]
        cluster.open()
        assert [ok(node, "CLUSTER", "MYID").decode() for node in cluster.nodes] == ids
        found = contents(cluster[2])
        if end == "prepared":
            take_transactions(found)
        assert found == cluster.noted("contents")
        assert len(found) >= 200 or level < 2
        if level >= 1:
            assert ok(cluster[1], "AUTH", "reader", "word") == b"OK"
            assert setting(cluster[1], "timeout") == "777"
        # No slot is still locked, and all copies are equal.
        ok(cluster[1], "MSET", *(word for keys in TRANSACTIONS for key in keys for word in (key, "later")))
        well(cluster, "check")


@pytest.mark.parametrize("level", [3, 4], ids=lambda level: COMMITS[level][:12])
def test_copies_that_lack_expiring_keys_open_with_little_memory(level):
    """Their positions have a rank where later releases have a mark."""
    with loaded("thinned", level) as cluster:
        cluster.open("--memory", THINNING_MEMORY, "--eviction", "volatile-lru")
        for node in cluster.nodes:
            ok(node, "CONFIG", "SET", "maxmemory", "1gb")
        before, found = cluster.noted("contents"), contents(cluster[0])
        assert found == {key: before[key] for key in before if key in found or before[key][1] == -1}
        well(cluster, "check")


@pytest.mark.sample
def test_a_cluster_of_the_first_release_gets_settings_but_no_protected_mode():
    outside = "10.77.0.1"  # a client that connects to this address does not come from loopback
    with loaded("kill", 0) as cluster:
        assert list(cluster.folder.glob("*/settings.state")) == []
        ip("address", "add", outside, "dev", "lo")
        cluster.open("--bind", "0.0.0.0", "--announce", "127.0.0.1")
        ok(cluster[0], "ACL", "SETUSER", "app")
        stop_all(cluster)
        start_all(cluster)
        for node in cluster.nodes:
            with Raw(node.port, host=outside) as client:
                assert client.attempt("ACL", "USERS") == [b"app", b"default"]
            node.wait_for_log("an older release founded the cluster")
