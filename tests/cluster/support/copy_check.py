"""Compares the copies of all slots with TORC.CHECK."""

from torc_cluster import wait_until


def status(node):
    flat = node.ask("TORC.CHECK", "STATUS")
    return {name.decode(): value for name, value in zip(flat[::2], flat[1::2])}


class Checked:
    """One run of every node, once all is compared that they sent."""

    def __init__(self, cluster):
        runs = {node: node.ask("TORC.CHECK", "START") for node in cluster.running()}
        runs = {node: run for node, run in runs.items() if "has not joined" not in str(run)}
        assert all(isinstance(run, int) for run in runs.values()), runs
        nodes = list(runs)
        wait_until(lambda: not any(status(node)["running"] for node in nodes), 20, "checks end")
        ended = {node: status(node) for node in nodes}
        assert {node: ended[node]["run"] for node in nodes} == runs
        ids = {node.ask("CLUSTER", "MYID"): node for node in nodes}
        self.slots = sum(each["slots-checked"] for each in ended.values())
        self.gone = sum(each["slots-gone"] for each in ended.values())
        assert self.slots + self.gone == sum(each["slots-to-check"] for each in ended.values())
        self.sent = sum(each["ranges-sent"] for each in ended.values())
        self.unsent = sum(each["ranges-unsent"] for each in ended.values())
        of_this_run = [counts for each in ended.values() for counts in each["received"]
                       if counts[1] == runs[ids[counts[0]]]]
        self.compared, self.passed, self.differing = (
            sum(counts[i] for counts in of_this_run) for i in (2, 3, 4))
        # (slot, the node that differs, the primary it differs from)
        self.found = [(slot, node, ids[primary]) for node in nodes
                      for slot, primary in ended[node]["differing"]]

    def clean(self):
        return (self.differing, self.found, self.passed, self.unsent, self.gone) == (0, [], 0, 0, 0)
