"""Rounds of faults under load, after which no acknowledged write may be missing."""

import os
import random
import threading
import time

from recovery import epoch, lease_seconds, wait_recovered
from seeds import SEED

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
