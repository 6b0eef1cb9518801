"""A fleet reads, changes and invalidates rows, while nodes and loaders are killed and frozen. Its history
must keep the three promises of leased loads. tests/programs/client_fleet.c describes the rows and events."""

import collections
import contextlib
import signal
import struct
import subprocess

import pytest

import seeds
from libtorc import ENOTFOUND, PROGRAMS, pause, seeds_of
from libtorc_driver import EIO
from torc_cluster import PATIENCE, ROOT, wait_until

pytestmark = pytest.mark.failover

TIMEOUT_MS = 200
# A process that is never harmed takes leases that never expire. If it loses one, others wait for ever.
SHORT_LEASE_MS, ENDLESS_LEASE_MS = 500, 3_600_000
MISSING_ROW, FAILING_ROW, SLOW_ROW = 6, 7, 8
Read = collections.namedtuple("Read", "row began waited_until invalidated newest result version")


class Member:
    def __init__(self, fleet, program, is_steady):
        self.output = fleet.folder / f"history-{len(fleet.members)}"
        self.program = program
        self.is_new = program == PROGRAMS / "client-fleet"
        self.is_steady, self.is_killed = is_steady, False
        words = [program, fleet.seeds, TIMEOUT_MS, ENDLESS_LEASE_MS if is_steady else SHORT_LEASE_MS,
                 SLOW_ROW + is_steady, fleet.rng.randrange(10**9), fleet.database]
        with open(self.output, "wb") as output:
            self.process = subprocess.Popen(list(map(str, words)), stdin=subprocess.PIPE, stdout=output,
                                            bufsize=0)

    def events(self, kind):
        lines = self.output.read_text().split("\n")[:-1]
        return [tuple(map(int, line.split()[1:])) for line in lines if line.startswith(kind)]


class Fleet:
    def __init__(self, cluster, folder, stack):
        self.seeds, self.folder, self.stack = seeds_of(cluster), folder, stack
        self.rng = seeds.generator("fleet")
        self.database = folder / "database"
        self.database.write_bytes(bytes(4096))
        self.members = []

    def add(self, program, is_steady=False):
        member = Member(self, program, is_steady)
        self.members.append(member)
        self.stack.enter_context(member.process)
        self.stack.callback(member.process.kill)

    def living(self):
        return [member for member in self.members if not member.is_killed]

    def go_on(self):
        """For about ten calls of each process."""
        def order():
            return struct.unpack_from("l", self.database.read_bytes())[0]

        goal = order() + 30 * len(self.living())
        wait_until(lambda: order() >= goal, 60, "the fleet goes on")

    def harm_loaders(self):
        killed, frozen = self.rng.sample([member for member in self.living() if not member.is_steady], 2)
        killed.is_killed = True
        killed.process.kill()
        self.add(killed.program)
        frozen.process.send_signal(signal.SIGSTOP)
        self.go_on()
        frozen.process.send_signal(signal.SIGCONT)


def harm_node(cluster, fleet, node, fault):
    if fault == "kill":
        node.kill()
    else:
        pause(node)
    if fault != "pause":
        other = cluster[(node.index + 1) % 3]
        wait_until(lambda: node not in cluster.primaries(other).values(), 30, "the others have taken over")
    fleet.go_on()
    if fault == "kill":
        node.start().wait_answers()
    else:
        node.resume()
    cluster.wait_formed(60)


def result_of(row, version):
    if row == MISSING_ROW or version % 7 == 3:
        return ENOTFOUND, -1
    return (EIO, -1) if row >= FAILING_ROW or version % 7 == 5 else (0, version)


def count_awaited(read, loads):
    """The most loads that ran one after the other while the call waited."""
    count, now = 0, read.began
    for _, began, ended in loads:
        if now < began and ended < read.waited_until:
            count, now = count + 1, ended
    return count


def check_history(fleet):
    reads = [Read(*event) for member in fleet.members if member.is_new for event in member.events("read")]
    assert {read.result for read in reads if read.invalidated > 0} == {0, ENOTFOUND, EIO}
    stale = [read for read in reads if (read.result, read.version) not in
             {result_of(read.row, version) for version in range(read.invalidated, read.newest + 1)}]
    assert not stale, f"{len(stale)} of {len(reads)} reads got an invalidated row"

    # Only the slow row's loads last longer than the pause between polls, so that a call sees each one.
    loads = [load for member in fleet.members for load in member.events("load") if load[0] == SLOW_ROW]
    loads.sort(key=lambda load: load[2])
    awaited = collections.Counter(count_awaited(read, loads) for read in reads if read.row == SLOW_ROW)
    # Two that it has waited for. Another one may fit into its reads of the cache and its pauses.
    assert 1 <= max(awaited) <= 3, awaited
    print(f"{len(reads)} reads; loads awaited: {awaited}")


def run_fleet(new_cluster, tmp_path, steady, programs):
    """Of so many members that are never harmed, and one that is harmed for each of the programs."""
    cluster = new_cluster(3, ["--lease-ms", int(2000 * PATIENCE)])
    with contextlib.ExitStack() as stack:
        fleet = Fleet(cluster, tmp_path, stack)
        for _ in range(steady):
            fleet.add(PROGRAMS / "client-fleet", is_steady=True)
        for program in programs:
            fleet.add(program)
        faults = fleet.rng.sample(["kill", "freeze", "pause"], 3)
        for fault in [*faults, "pause"]:
            fleet.go_on()
            fleet.harm_loaders()
            row = fleet.rng.choice([MISSING_ROW, FAILING_ROW])
            harm_node(cluster, fleet, cluster.primary(f"row:{row}"), fault)

        for member in fleet.living():
            member.process.stdin.write(b"\n")
        wait_until(lambda: all(member.output.read_text().endswith("idle\n") for member in fleet.living()),
                   60, "all calls have returned")
        wait_until(lambda: cluster[0].ask("KEYS", "*#lease:*") == [], 30, "all leases are given back")
        for member in fleet.living():
            member.process.stdin.close()
            assert member.process.wait(30 * PATIENCE) == 0
    check_history(fleet)


def test_a_fleet_keeps_its_promises(new_cluster, tmp_path):
    run_fleet(new_cluster, tmp_path, 4, [PROGRAMS / "client-fleet"] * 2)


def test_a_fleet_of_fifty_keeps_them_beside_a_released_library(new_cluster, tmp_path, old):
    program = tmp_path / "old-fleet"
    subprocess.run(["cc", f"-I{ROOT}/client/include", f"{ROOT}/tests/programs/client_fleet.c", old.library,
                    f"-Wl,-rpath,{old.library.parent}", "-o", program], check=True)
    run_fleet(new_cluster, tmp_path, 26, [PROGRAMS / "client-fleet"] * 12 + [program] * 12)
