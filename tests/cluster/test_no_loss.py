"""No acknowledged write is lost while one in-sync copy of it lives, whatever happens to processes.

Random rounds of faults under load: kill -9 with and without the state directory, pauses shorter and
longer than a lease, two faults near each other. The seed is printed with a failure; TORC_SEED
repeats it (the choice of faults, not their timing). TORC_SOAK_SECONDS=N makes each of the three clusters
go on with rounds for N seconds:

    TORC_SOAK_SECONDS=600 /usr/bin/python3 -m pytest -q tests/cluster/test_no_loss.py -k random
"""

import os
import random
import threading
import time

import pytest

from history import History, endpoints
from recovery import epoch, fast_arguments, lease_seconds, wait_recovered
from seeds import SEED
from torc_cluster import wait_until

pytestmark = pytest.mark.failover

SOAK_SECONDS = float(os.environ.get("TORC_SOAK_SECONDS", "0"))
SERVED_SECONDS = 30  # after a round, for every key to take writes again


class Rounds:
    """A cluster under load and the faults of its rounds. Each fault returns the epoch that the recovered
    view must be beyond; 0 where the view need not change."""

    def __init__(self, cluster, history, seed):
        self.cluster = cluster
        self.history = history
        self.rng = random.Random(seed)
        self.lease = lease_seconds(cluster)
        self.copies = int(cluster.arguments[cluster.arguments.index("--copies") + 1])

    def victims(self, count=1):
        return self.rng.sample(self.cluster.nodes, count)

    def epoch(self):
        return max(epoch(self.cluster, node) for node in self.cluster.nodes)

    def within(self, least, most):
        """Lets a random part of a lease go by, under load."""
        threading.Event().wait(self.lease * self.rng.uniform(least, most))

    def restart(self, node):
        before = self.epoch()
        node.kill()
        self.within(0, 2)
        node.start().wait_answers()
        return before

    def fail_over(self):
        """The others serve everything while the node is away."""
        (node,) = self.victims()
        before = self.epoch()
        node.kill()
        self.history.wait_progress(SERVED_SECONDS, "the others serve every key")
        node.start().wait_answers()
        return before

    def restart_as_a_stranger(self, node):
        """Its disk is lost with its memory: at its address, sooner or later, a node nobody knows."""
        before = self.epoch()
        node.kill()
        self.within(0, 3)
        node.forget()
        node.start().wait_answers()
        return before

    def pause(self, node, least, most):
        node.pause()
        try:
            self.within(least, most)
        finally:
            node.resume()
        return 0

    def kill_during_a_pause(self):
        """One is stopped, another dies: the memory of the first is the copy that lives."""
        paused, killed = self.victims(2)
        before = self.epoch()
        paused.pause()
        try:
            self.within(0, 0.3)
            killed.kill()
            self.within(0, 0.4)
        finally:
            paused.resume()
        killed.start().wait_answers()
        return before

    def pause_after_a_restart(self):
        """A node comes back empty and, while it is being filled, another one stops for a while."""
        killed, paused = self.victims(2)
        before = self.restart(killed)
        self.pause(paused, 0.1, 0.7)
        return before

    def kill_two(self):
        """With three copies one is left of everything."""
        before = self.epoch()
        victims = self.victims(2)
        for node in victims:
            node.kill()
            self.within(0, 0.5)
        self.within(0, 1.5)
        for node in victims:
            node.start()
        for node in victims:
            node.wait_answers()
        return before

    def faults(self):
        known = {
            "fail over": self.fail_over,
            "restart": lambda: self.restart(*self.victims()),
            "restart the founder": lambda: self.restart(self.cluster[0]),
            "restart as a stranger": lambda: self.restart_as_a_stranger(*self.victims()),
            "short pause": lambda: self.pause(*self.victims(), 0.2, 0.8),
            "long pause": lambda: self.pause(*self.victims(), 1.5, 4),
            "kill during a pause": self.kill_during_a_pause,
            "pause after a restart": self.pause_after_a_restart,
        }
        if self.copies > 2:
            known["kill two"] = self.kill_two
        return known

    def run(self, count):
        """`count` rounds, each kind of fault in turn in a random order; or as many as the soak has time
        for."""
        end = time.monotonic() + SOAK_SECONDS
        done = 0
        faults = self.faults()
        order = []
        while done < count or time.monotonic() < end:
            order = order or self.rng.sample(sorted(faults), len(faults))
            name = order.pop()
            started = time.monotonic()
            try:
                after = faults[name]()
                wait_recovered(self.cluster, [record.key for record in self.history.records],
                               after=after)
                self.history.wait_progress(SERVED_SECONDS)
            except AssertionError as error:
                raise AssertionError(f"round {done + 1}, {name}, TORC_SEED={SEED}: {error}") \
                    from error
            done += 1
            print(f"round {done}: {name}, {time.monotonic() - started:.1f} s, seed {SEED}")


@pytest.mark.parametrize("nodes, copies, rounds", [(3, 2, 16), (3, 3, 9), (5, 3, 9)])
def test_random_faults_lose_nothing(new_cluster, nodes, copies, rounds):
    """Whatever is done to one node, or to two as long as a copy lives: when it is over, all nodes agree
    on one view, every slot is served with all its copies, and every acknowledged write is there, once,
    through every node. Nobody has read anything older than what was acknowledged before."""
    cluster = new_cluster(nodes, fast_arguments(copies=copies))
    where = endpoints(cluster) + (endpoints(cluster, direct=True) if copies == nodes else [])
    history = History(where, SEED)
    with history:
        history.wait_progress()
        wait_recovered(cluster, [record.key for record in history.records])
        Rounds(cluster, history, f"{SEED}/{nodes}/{copies}").run(rounds)
    wait_recovered(cluster)
    history.check()
    print(history.outcomes())


def test_the_last_copy_is_waited_for(new_cluster):
    """When of two copies one has died, and the process of the other stops for longer than a lease, then
    the slots of both wait for it: nobody serves them empty, and when it goes on so do they."""
    cluster = new_cluster(3, [*fast_arguments(), "--replace-after", 0])  # or it may be given up
    history = History(endpoints(cluster), SEED)
    with history:
        history.wait_progress()
        keys = [record.key for record in history.records]
        wait_recovered(cluster, keys)
        before = epoch(cluster, cluster[0])
        cluster[1].kill()
        wait_until(lambda: epoch(cluster, cluster[0]) > before, 20, "the killed node is missed")
        history.wait_progress(SERVED_SECONDS)
        cluster[2].pause()
        try:
            cluster[1].start()
            threading.Event().wait(3 * lease_seconds(cluster))
        finally:
            cluster[2].resume()
        wait_recovered(cluster, keys, after=before)
        history.wait_progress(SERVED_SECONDS)
    wait_recovered(cluster)
    history.check()


@pytest.mark.parametrize("victim", [0, 2], ids=["founder", "another"])
def test_a_killed_node_costs_other_nodes_clients_a_pause_and_no_error(new_cluster, victim):
    """Clients of the survivors' client ports wait while a killed node's slots pass to its replicas. The
    only error they may see is UNCERTAIN, for a write that was under way to the killed node."""
    cluster = new_cluster(3, fast_arguments())
    others = [node for node in cluster.nodes if node is not cluster[victim]]
    history = History(endpoints(cluster, nodes=others), SEED, stay=True)
    with history:
        history.wait_progress()
        wait_recovered(cluster, [record.key for record in history.records])
        cluster[victim].kill()
        history.wait_progress(SERVED_SECONDS, "the others serve every key")
    history.check()
    unlawful = [error for error in history.errors if "UNCERTAIN" not in error[2]]
    assert not unlawful, unlawful[:10]
