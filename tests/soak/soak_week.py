"""./dev soak --week: the events of an ordinary week. Keys and hits are counted before and after each."""

import contextlib
import re
from typing import TYPE_CHECKING, NamedTuple

from soak_application import HOT_PREFIX, LARGE_TAG, SESSION_PREFIX, Application, Holdings
from soak_faults import Fault
from torc_cluster import ROOT

if TYPE_CHECKING:
    from soak import Soak

HOT_RATIO_MIN = 0.9
HOT_TENANT_FILLED = 0.8  # of its limit

# The rows of the table in docs/internals/releasing.md.
RESTART = "a node restarts, crashes or pauses"
JOIN = "a node is added"
REMOVAL = "one node of six is removed"
GROUP = "a key group with 1 % of the keys is added and removed"
RESTORE = "a backup is restored"


class Day(NamedTuple):
    name: str
    row: str
    event: Fault


def allowed_falls() -> dict[str, float]:
    """For each row of the manual: the share by which the keys, and the hit ratio, may fall."""
    manual = (ROOT / "docs" / "internals" / "releasing.md").read_text()
    week = manual.split("\n### An ordinary week\n")[1].split("\n## ")[0]
    return {row: int(percent) / 100 for row, percent in re.findall(r"^\| (.+) \| (\d+) % \|$", week, re.M)}


def check_fall(before: Holdings, after: Holdings, allowed: float) -> None:
    assert after.keys >= before.keys * (1 - allowed), f"{after.keys} of {before.keys} keys are left"
    assert after.hit_ratio >= before.hit_ratio * (1 - allowed), (
        f"the hit ratio fell from {before.hit_ratio:.3f} to {after.hit_ratio:.3f}")


class Week:
    def __init__(self, soak: "Soak") -> None:
        assert isinstance(soak.cache, Application)
        self.soak = soak
        self.application = soak.cache
        self.faults = soak.faults
        self.allowed_falls = allowed_falls()
        hot_bytes = sum(len(self.application.value(key)) for key in self.application.hot)
        self.faults.change("tenant", "set", "hot", "--db", 0, "--prefix", HOT_PREFIX, "--evict", "any",
                           "--limit", int(hot_bytes / HOT_TENANT_FILLED))
        self.faults.change("tenant", "set", "sessions", "--db", 0, "--prefix", SESSION_PREFIX,
                           "--evict", "never", "--limit", "8mb")
        self.application.write_sessions()

    def change_group(self) -> None:
        """The keys' numbers have leading zeros, so a prefix names a range of them."""
        application = self.application
        digits = len(str(application.keys // 100)) - 1
        first = application.keys // 2
        numbers = range(first, first + application.keys // 100, 10 ** digits)
        names = [application.key(number).removesuffix(LARGE_TAG) for number in numbers]
        prefixes = [name[:-digits].decode() for name in names]
        self.faults.change("group", "add", "moving", *prefixes)
        self.faults.change("group", "remove", "moving")

    def restore(self) -> None:
        """With the runbook's commands."""
        cluster = self.soak.cluster
        backup = cluster.folder / "backup.rdb"
        code, text = cluster.ring("export", backup)
        assert code == 0, text
        self.faults.change("import", backup, "--flush", "--allow-eviction")
        backup.unlink()

    def days(self) -> list[Day]:
        faults = self.faults.faults()
        return [Day("stop and start", RESTART, faults["stop and start"]),
                Day("add", JOIN, self.faults.add),
                Day("remove", REMOVAL, lambda: self.faults.remove(self.soak.cluster.nodes[-1])),
                Day("kill the process", RESTART, faults["kill the process"]),
                Day("groups", GROUP, self.change_group),
                Day("long pause", RESTART, faults["long pause"]),
                Day("restore", RESTORE, self.restore)]

    def check_hot_tenant(self) -> None:
        evicted = [node.figures("stats")["evicted_for_tenant"] for node in self.soak.cluster.nodes]
        assert set(evicted) == {"keys=0"}, f"a tenant below its limit has evicted: {evicted}"

    def live(self, day: Day) -> None:
        soak, application = self.soak, self.application
        soak.begin_round(day.name)
        soak.steadily(application.fill)
        before = soak.steadily(application.holdings)
        # The runbook keeps the applications out during a restore.
        with contextlib.nullcontext() if day.row == RESTORE else application.running():
            soak.recover(day.event() or 0)
        after = soak.steadily(application.holdings)
        print(f"{day.name}: keys {before.keys} to {after.keys}, "
              f"hit ratio {before.hit_ratio:.3f} to {after.hit_ratio:.3f}", flush=True)
        with soak.checking("keys and hits"):
            check_fall(before, after, self.allowed_falls[day.row])
        with soak.checking("hot keys"):
            assert before.hot_ratio >= HOT_RATIO_MIN, f"the hot keys have a hit ratio of {before.hot_ratio}"
        for check, run in (("kept keys", application.check_sessions), ("tenants", self.check_hot_tenant),
                           ("errors", application.check_errors), ("copies", soak.check_copies),
                           ("lasting keys", soak.check_lasting)):
            with soak.checking(check):
                soak.steadily(run)
        soak.end_round(day.name)

    def run(self, hours: float) -> None:
        """Whole weeks, so that even a short run has every event."""
        while True:
            for day in self.days():
                self.live(day)
            if self.soak.is_over(hours):
                return
