"""torc-ring group: adding, listing and removing key groups."""

import json

import pytest

from ring_tool import USAGE, address, run, well
from torc_cluster import slot_of, wait_until


def listed(cluster):
    return json.loads(well(cluster, "group", "list", "--json"))


def await_groups(cluster, expected):
    """The node that made the change may know of its end before the one that is asked."""
    def settled():
        shown = listed(cluster)
        groups = [(group["name"], group["keep"], group["prefixes"]) for group in shown["groups"]]
        return groups == expected and shown["group_change"] is None
    wait_until(settled, 20, f"the groups are {expected}")


def test_a_group_is_added_extended_and_removed(new_cluster):
    cluster = new_cluster(2, ["--copies", "2"])
    client = cluster[0].client()
    keys = {f"{prefix}{i}": b"x" for prefix in ("bull:", "rq:", "other:") for i in range(20)}
    client.mset(keys)
    slot = slot_of("jobs")
    assert well(cluster, "group", "list") == "There are no key groups.\n"

    out = well(cluster, "group", "add", "jobs", "bull:", "--yes")
    assert f"They go to slot {slot}, on 127.0.0.1:" in out and out.endswith("The change is made.\n")
    assert "(primary)" in out and "(replica)" in out and "These are 20 keys" in out
    assert all(len(line) <= 80 for line in out.splitlines()), out
    await_groups(cluster, [("jobs", False, ["bull:"])])
    assert well(cluster, "group", "add", "jobs", "bull:", "--yes").startswith("Nothing to do")
    assert "No key moves" in well(cluster, "group", "add", "jobs", "bull:", "--keep", "--yes")
    await_groups(cluster, [("jobs", True, ["bull:"])])

    done = json.loads(well(cluster, "group", "add", "jobs", "bull:", "rq:", "--yes", "--json"))
    assert (done["outcome"], done["prefixes"], done["slot"], done["keep"]) == ("done", ["rq:"], slot, True)
    await_groups(cluster, [("jobs", True, ["bull:", "rq:"])])
    name, shown_slot, primary, *rest = well(cluster, "group", "list").splitlines()[1].split()
    assert (name, int(shown_slot), rest) == ("jobs", slot, ["yes", "bull:", "rq:"])
    assert primary in map(address, cluster.nodes)
    assert "\nkey groups: jobs\n" in run(cluster, "status")[1]
    assert client.mget(keys) == list(keys.values())

    code, _, err = run(cluster, "group", "add", "mail", "rq:mail", "--yes")
    assert code == USAGE and "the prefix 'rq:mail' overlaps 'rq:' of the group 'jobs'" in err

    assert "they may be evicted" in well(cluster, "group", "remove", "jobs", "--yes")
    await_groups(cluster, [])
    assert client.mget(keys) == list(keys.values())


@pytest.mark.parametrize("arguments, named", [
    (["add", "jobs", "rq:"], "give --yes"),
    (["add", "my jobs", "rq:", "--yes"], "the name of a group has"),
    (["add", "jobs", "", "--yes"], "a prefix has 1 to"),
    (["remove", "jobs", "--yes"], "there is no key group 'jobs'"),
])
def test_a_mistake_changes_nothing(cluster, arguments, named):
    code, out, err = run(cluster, "group", *arguments)
    assert (code, out) == (USAGE, "") and named in err
    assert listed(cluster) == {"groups": [], "group_change": None}
