"""No connection between nodes is silent for so long that a firewall forgets it."""

import os
import pathlib
import time

import pytest

from netns import NetCluster, Network
from torc_cluster import wait_until

FORGET_SECONDS = 30  # see docs/networks.md
ESTABLISHED, KEEPALIVE_TIMER = "01", "02"  # in /proc/net/tcp


def write_through_each_node(cluster):
    for number in range(60):
        assert cluster[number % 3].ask("SET", f"key:{number}", number) == b"OK"


def seconds_to_keepalive(cluster):
    """For both ends of each connection to a bus port. None: another timer runs, or none."""
    addresses = {f"0100007F:{node.bus_port:04X}" for node in cluster.nodes}
    found = {}
    for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]:
        _, local, remote, state, _, timer, *_ = line.split()
        if state == ESTABLISHED and {local, remote} & addresses:
            kind, ticks = timer.split(":")
            seconds = int(ticks, 16) / os.sysconf("SC_CLK_TCK")
            found[local, remote] = seconds if kind == KEEPALIVE_TIMER else None
    return found


@pytest.mark.parametrize("has_secret", [False, True], ids=["plain", "secret"])
@pytest.mark.long(cases=["secret"])
def test_both_ends_of_every_connection_between_nodes_send_keepalives(new_cluster, tmp_path, has_secret):
    secret = tmp_path / "secret"
    secret.touch(0o600)
    secret.write_text("0123456789abcdef" * 4)
    cluster = new_cluster(3, ["--tcp-keepalive", 0, *(["--secret-file", secret] if has_secret else [])])
    write_through_each_node(cluster)
    seen = {}

    def all_are_seen():
        timers = seconds_to_keepalive(cluster)
        seen.update({ends: seconds for ends, seconds in timers.items() if seconds is not None})
        return timers.keys() <= seen.keys()

    wait_until(all_are_seen)
    assert len(seen) >= 6 and max(seen.values()) < FORGET_SECONDS


@pytest.mark.long
def test_writes_pass_a_firewall_that_forgets_idle_connections():
    with Network(3) as network:
        network.everywhere(forget_s=FORGET_SECONDS)
        with NetCluster(network, ["--threads", 4]) as cluster:
            write_through_each_node(cluster)
            time.sleep(FORGET_SECONDS + 5)  # the idle time is the input
            write_through_each_node(cluster)
