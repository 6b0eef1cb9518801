"""torc-ring delete."""

import os
import pty
import re
import signal
import subprocess

import pytest

from filling import fill, numbered
from ring_tool import REFUSED, RING, UNCONFIRMED, UNFINISHED, USAGE, WELL, address, begin, end, run, well
from torc_cluster import wait_until
from users import set_user

MB = 1 << 20


def answered(cluster, answer, *arguments):
    keyboard, terminal = pty.openpty()
    try:
        os.write(keyboard, answer + b"\n")
        return end(subprocess.Popen([RING, "-s", address(cluster[0]), "delete", *arguments], stdin=terminal,
                                    stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
    finally:
        os.close(keyboard)
        os.close(terminal)


def test_matching_keys_go_from_all_nodes_and_databases_after_a_yes(cluster):
    fill(cluster[0], numbered("page:", 3000), "v")
    fill(cluster[0], numbered("user:", 500), "v")
    other = cluster[0].client(db=3)
    other.mset({"page:1": 1, "user:1": 1})
    assert run(cluster, "delete", "page:*")[0] == USAGE  # nobody can be asked
    code, out, _ = answered(cluster, b"", "page:*")
    assert code == UNCONFIRMED and cluster[0].ask("DBSIZE") == 3500
    assert re.search(r"0: 3000 of 3500 keys match, such as\n(  page:\d+\n){5}Database 3: 1 of 2", out)
    assert answered(cluster, b"y", "page:*")[1].endswith("Deleted 3001 keys.\n")
    assert cluster[0].ask("DBSIZE") == 500 and other.keys() == [b"user:1"]

    assert well(cluster, "delete", "page:*", "--yes").endswith("No key matches.\n")
    assert "end the pattern with *" in well(cluster, "delete", "user:", "--yes")
    code, _, err = run(cluster, "delete", "*", "--db", 99, "--yes")
    assert code == USAGE and "no database 99" in err
    assert well(cluster, "delete", "*", "--db", 3, "--yes").endswith("Deleted 1 key.\n")
    assert (cluster[0].ask("DBSIZE"), other.dbsize()) == (500, 0)


def test_binary_names_are_shown_harmlessly_and_can_be_typed(cluster):
    cluster[0].client().mset({b"\x00\xff*\x1b[2J a": 1, b"\x00\xffx": 1, "订单:1": 1, b"": 1})
    assert "  \\x00\\xff*\\x1b[2J a\nDeleted 1 key." in well(cluster, "delete", r"\x00\xff\x2a*", "--yes")
    assert "  订单:1\nDeleted 1 key." in well(cluster, "delete", "订单:*", "--yes")
    assert "Deleted 2 keys." in well(cluster, "delete", "*", "--yes")


def test_a_user_deletes_nothing_without_the_right(new_cluster):
    cluster = new_cluster(1)
    fill(cluster[0], numbered("mine:", 10), "v")
    fill(cluster[0], numbered("theirs:", 10), "v")
    set_user(cluster[0], "reader", "on", ">pw", "~*", "+@all", "-unlink")
    set_user(cluster[0], "tenant", "on", ">pw", "~mine:*", "+command", "+torc.view", "+cluster|slot-stats",
             "+select", "+dbsize", "+scan", "+unlink")
    for user, pattern in [("reader", "mine:*"), ("tenant", "theirs:*")]:
        code, out, err = run(cluster, "delete", pattern, "--yes", "--user", user, "--password", "pw")
        assert code == REFUSED and "NOPERM" in err and "Deleted 0 keys" in out
    out = well(cluster, "delete", "mine:*", "--yes", "--user", "tenant", "--password", "pw")
    assert "Deleted 10 keys" in out


def test_it_frees_a_full_node_that_may_not_evict(new_cluster):
    cluster = new_cluster(1, ["--memory", 32 * MB, "--eviction", "none"])
    well(cluster, "group", "add", "jobs", "job:", "--keep", "--yes")
    cluster[0].pin_overhead(28 * MB)
    assert cluster[0].ask("SADD", "job:set", *range(5000)) == 5000
    count = 1
    with cluster[0].raw() as raw:
        for size in (50000, 1000, 10):
            while (reply := raw.attempt("SET", f"job:{count}", "v" * size)) == b"OK":
                count += 1
        assert "OOM" in str(reply)
    assert f"Deleted {count} keys" in well(cluster, "delete", "job:*", "--yes")


@pytest.mark.long
@pytest.mark.parametrize("group", [(), ("page:",), ("--rest",)], ids=["slots", "group", "rest"])
def test_many_keys_are_estimated_and_ctrl_c_stops_the_deletion(new_cluster, group):
    cluster = new_cluster(1)
    if group:
        well(cluster, "group", "add", "main", *group, "--yes")
    fill(cluster[0], numbered("page:", 200000), "v")
    fill(cluster[0], numbered("user:", 100000), "v")
    process = begin(cluster, "delete", "page:*", "--yes")
    wait_until(lambda: cluster[0].ask("DBSIZE") < 300000, 60)
    process.send_signal(signal.SIGINT)
    code, out, err = end(process)
    assert int(re.search(r"about (\d+) of 300000 keys", out)[1]) == pytest.approx(200000, rel=0.05)
    assert code == UNFINISHED and "interrupted; run it again" in err
    deleted = int(re.search(r"Deleted (\d+) key", out)[1])
    assert 0 <= 300000 - cluster[0].ask("DBSIZE") - deleted <= 100  # a batch may be on its way


@pytest.mark.failover
@pytest.mark.parametrize("event", ["first dies", "last dies", "drain", "group"])
def test_it_goes_on_while_the_cluster_changes(new_cluster, event):
    cluster = new_cluster(3)
    fill(cluster[0], numbered("page:", 40000), "v")
    fill(cluster[0], numbered("user:", 1000), "v")
    cluster.wait_copied([f"user:{i}" for i in range(20)])
    process = begin(cluster, "delete", "page:*", "--yes")
    wait_until(lambda: cluster[0].ask("DBSIZE") < 41000, 60)
    process.send_signal(signal.SIGSTOP)
    try:
        assert cluster[0].ask("DBSIZE") > 1000
        if event == "drain":
            well(cluster, "drain", address(cluster[2]), "--yes")
        elif event == "group":
            well(cluster, "group", "add", "pages", "page:", "--yes")
        else:
            by_id = sorted(cluster.nodes, key=lambda node: node.ask("CLUSTER", "MYID"))
            by_id[0 if event == "first dies" else -1].kill()
    finally:
        process.send_signal(signal.SIGCONT)
    code, _, err = end(process, 90)
    assert (code, err) == (WELL, "")
    assert cluster.running()[0].ask("DBSIZE") == 1000
