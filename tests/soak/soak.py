"""./dev soak: rounds of load and a fault. Each ends with a check of the answers, and measurements."""

import argparse
import contextlib
import math
import os
import pathlib
import random
import shutil
import signal
import statistics
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from typing import TypeVar

import redis  # type: ignore[import]

sys.path += [str(pathlib.Path(__file__).resolve().parents[2] / folder)
             for folder in ("tests/cluster/support", "bench")]

import everything  # noqa: E402 (found by the line above)
import persisted  # noqa: E402
import sabotage  # noqa: E402
import soak_features  # noqa: E402
from netns import FastNetwork  # noqa: E402
from recovery import wait_recovered  # noqa: E402
from servers import cpu_ns  # noqa: E402
from soak_application import Application  # noqa: E402
from soak_cache import KEY_PREFIX, Cache  # noqa: E402
from soak_cluster import LIMIT_SECONDS, PLACES, PREFIX, SoakCluster, SoakNode, disk_limit  # noqa: E402
from soak_faults import Fault, Faults  # noqa: E402
from soak_checkers import Checkers  # noqa: E402
from soak_report import Report, Round, Sample  # noqa: E402
from soak_week import Week  # noqa: E402
from torc_cluster import ROOT, raise_file_limit  # noqa: E402

OUTPUT = ROOT / "build-soak"
PROBLEMS_MAX = 30  # more of them would tell nothing new
ROUND_SECONDS_MAX = 1800  # a hang must not cost the night
IDLE_SECONDS = 1.5
MEMORY_EXCESS = 1.1  # what docs/memory.md promises
MB = 1 << 20
INTERRUPTIONS = (OSError, EOFError, redis.ConnectionError, redis.TimeoutError)
REFUSED = ("CLUSTERDOWN", "TRYAGAIN", "UNCERTAIN")

Result = TypeVar("Result")


class Soak:
    def __init__(self, cache: Cache, report: Report, seed: int, has_tenants: bool) -> None:
        self.cluster = cluster = cache.cluster
        self.report = report
        self.seed = seed
        self.cache = cache
        self.faults = Faults(cluster, self.cache, seed)
        self.log_sizes: dict[pathlib.Path, int] = {}
        self.too_large: set[int] = set()  # processes that have been reported
        self.where = "the start"
        everything.fill(cluster[0])
        soak_features.prepare(cluster[0])
        cluster.keep_checked_keys()
        if has_tenants:
            self.faults.change("tenant", "set", "limited", "--db", 0, "--prefix", f"{KEY_PREFIX}01",
                               "--prefix", f"{KEY_PREFIX}02", "--limit", self.cache.capacity // 200)
            self.faults.change("tenant", "set", "kept", "--db", soak_features.DATABASE, "--evict", "never",
                               "--limit", "8mb")
        self.lasting = self.read_lasting()
        self.steadily(self.cache.fill)
        self.steadily(self.measure)  # the log of the start belongs to no round
        self.started = time.monotonic()

    def read_lasting(self) -> dict[object, object]:
        return everything.contents(self.cluster[0], f"[^{PREFIX}]*")

    @contextlib.contextmanager
    def checking(self, check: str) -> Iterator[None]:
        """The soak goes on after such a finding, since the next round has other keys."""
        try:
            yield
        except (AssertionError, redis.ResponseError) as error:
            self.report.problems.append((check, f"{self.where}: {error!s:.2000}"))
            print(*self.report.problems[-1], sep=": ", flush=True)

    def steadily(self, action: Callable[[], Result]) -> Result:
        """On a busy machine nodes also lose their leases between faults, and then refuse or disconnect
        clients. That counts as a fault, and the action is repeated. A wrong answer is not."""
        for _ in range(2):
            try:
                return action()
            except Exception as error:
                if not isinstance(error, INTERRUPTIONS) and not any(word in str(error) for word in REFUSED):
                    raise
                print(f"{self.where}: interrupted by {error!r:.200}", flush=True)
                self.report.faults["unplanned"] += 1
                self.recover()
        return action()

    def check_lasting(self) -> None:
        """What was written at the start."""
        def may_be_evicted(name: object, was: object) -> bool:
            """Keys with an expiry; and binary keys, for which keep_checked_keys makes no group."""
            if not isinstance(was, tuple) or not isinstance(name, tuple):
                return False
            return bool(was[1] != -1 or (self.cluster.evicts_any_key and name[1].startswith(b"\0")))

        before, now = self.lasting, self.read_lasting()
        assert "ResponseError(" not in repr(now), repr(now).partition("ResponseError")[2][:200]
        self.lasting = {name: now[name] for name in before if name in now}
        changed = [name for name, was in before.items() if now.get(name) != was
                   and (name in now or not may_be_evicted(name, was))]
        assert not changed, f"lost or changed: {changed}"

    def check_copies(self) -> None:
        """A view that comes in between fails one check. Copies that differ fail every one."""
        for _ in range(3):
            code, text = self.cluster.ring("check")
            if code == 0 or "is not what" in text:
                break
        assert code == 0, text

    def check_peaks(self) -> None:
        peaks = {node: node.resident_bytes(peak=True) // MB for node in self.cluster.nodes
                 if node.process.pid not in self.too_large}
        over = {node: peak for node, peak in peaks.items() if peak > self.cluster.megabytes * MEMORY_EXCESS}
        self.too_large.update(node.process.pid for node in over)
        assert not over, ", ".join(f"node {node.index} has had {peak} MB" for node, peak in over.items())

    def check_disks(self) -> None:
        for node in self.cluster.nodes:
            size, limit = sum(node.file_sizes()), disk_limit(node.figures("memory"))
            assert size <= limit, f"node {node.index} has {size // MB} MB, and may have {limit // MB} MB"

    def measure_node(self, node: SoakNode) -> dict[str, float]:
        files = node.file_sizes()
        log_before = self.log_sizes.get(node.log_path, 0)
        self.log_sizes[node.log_path] = node.log_path.stat().st_size
        return {"memory": node.resident_bytes() / MB,
                "overhead": int(node.figures("memory")["used_memory_overhead"]) / MB,
                "descriptors": len(os.listdir(f"/proc/{node.process.pid}/fd")),
                "files": len(files), "data files": sum(files) / MB,
                "log": (self.log_sizes[node.log_path] - log_before) / 1024}

    def measure(self) -> Sample:
        probe = self.cache.probe(self.cluster[0])
        keys = persisted.ok(self.cluster[0], "DBSIZE")
        started, before = time.monotonic_ns(), [cpu_ns(node.process) for node in self.cluster.nodes]
        time.sleep(IDLE_SECONDS)
        after, elapsed = [cpu_ns(node.process) for node in self.cluster.nodes], time.monotonic_ns() - started
        first, *others = [self.measure_node(node) | {"idle CPU": 100 * (end - start) / elapsed}
                          for node, start, end in zip(self.cluster.nodes, before, after)]
        sample = {(name, "the node that is never restarted"): value for name, value in first.items()}
        sample |= {(name, "mean of the others"): statistics.mean(node[name] for node in others)
                   for name in first}
        return sample | {(name, "the cluster"): value for name, value in {
            "median latency": probe["latency"]["GET"]["p50_us"] / 1000,
            "p99 latency": probe["latency"]["GET"]["p99_us"] / 1000,
            "keys": keys,
            "hit ratio": 100 * probe["hit_ratio"]}.items()}

    def recover(self, after: int = 0) -> None:
        def alive() -> None:
            ended = {node.index: node.process.poll() for node in self.cluster.nodes if not node.alive()}
            assert not ended, f"nodes have ended by themselves, with these codes: {ended}"

        alive()  # wait_recovered would wait to its limit
        wait_recovered(self.cluster, limit=LIMIT_SECONDS, after=after)
        alive()

    def begin_round(self, name: str) -> None:
        self.where = f"round {len(self.report.rounds) + 1}, {name}"
        self.report.faults[name] += 1
        signal.alarm(ROUND_SECONDS_MAX)

    def end_round(self, name: str) -> None:
        with self.checking("memory limit"):
            self.check_peaks()
        with self.checking("data files"):
            self.steadily(self.check_disks)
        sample = self.steadily(self.measure)
        self.report.requests += self.cache.requests
        self.cache.requests = 0
        self.report.rounds.append(Round(self.hours(), name, sample))
        self.report.hours = self.hours()
        (OUTPUT / "soak.html").write_text(self.report.page())
        print(f"{self.hours():.3f} hours: {self.where}", flush=True)

    def round(self, name: str, fault: Fault) -> None:
        self.begin_round(name)
        checkers = Checkers(self.cluster, self.cache, self.seed, len(self.report.rounds) + 1)
        self.faults.history = checkers.history
        with self.cache.in_use("--rate", 200, "--clients", 10), checkers:
            self.faults.within(0.5, 1)
            self.recover(fault() or 0)
            with self.checking("service"):
                checkers.wait_served()
        self.report.requests += checkers.requests()
        self.recover()
        for check, run in (("history", checkers.check_history), ("collections", checkers.check_collections),
                           ("transactions", checkers.check_transactions),
                           ("features", checkers.check_features), ("errors", self.cache.check_errors),
                           ("copies", self.check_copies)):
            with self.checking(check):
                self.steadily(run)
        self.steadily(checkers.delete_keys)
        with self.checking("lasting keys"):
            self.steadily(self.check_lasting)
        self.steadily(self.cache.fill)
        self.end_round(name)

    def hours(self) -> float:
        return (time.monotonic() - self.started) / 3600

    def is_over(self, hours: float) -> bool:
        return self.hours() >= hours or len(self.report.problems) >= PROBLEMS_MAX

    def run(self, hours: float) -> None:
        for name, fault in self.faults.deal():
            self.round(name, fault)
            if self.is_over(hours):
                break


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev soak")
    parser.add_argument("--hours", type=float, default=2)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    parser.add_argument("--megabytes", type=int, default=256)
    parser.add_argument("--threads", type=int, default=16)
    parser.add_argument("--eviction", choices=["volatile-lru", "s3fifo"])
    parser.add_argument("--flash", type=int, default=0)
    parser.add_argument("--tenants", action="store_true")
    parser.add_argument("--week", action="store_true")
    parser.add_argument("--sabotage", action="store_true")
    parser.add_argument("--only-parse", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.week and (options.eviction == "volatile-lru" or options.tenants or options.sabotage):
        parser.error("--week has the default policy and its own tenants, and cannot be sabotaged")
    options.eviction = options.eviction or ("s3fifo" if options.week else "volatile-lru")
    if not 0 < options.hours < math.inf:
        parser.error("--hours wants a number above 0")
    if options.seed < 0:
        parser.error("--seed wants a number from 0 on")
    if options.megabytes < 96:
        parser.error("--megabytes wants 96 or more: 16 workers need about half of that")
    if options.flash != 0 and options.flash < 16:
        parser.error("--flash wants 16 or more")
    if options.threads < 1:
        parser.error("--threads wants a number from 1 on")
    if os.geteuid() != 0:
        parser.error("it needs root, for network namespaces and small disks")
    return options


def hangs(*_: object) -> None:
    raise RuntimeError(f"the round has not ended within {ROUND_SECONDS_MAX} s")


def main() -> int:
    options = parse()
    if options.only_parse:
        return 0
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    signal.signal(signal.SIGALRM, hangs)
    signal.alarm(ROUND_SECONDS_MAX)
    raise_file_limit()
    shutil.rmtree(OUTPUT, ignore_errors=True)
    OUTPUT.mkdir()
    report = Report(f"./dev soak --seed {options.seed} --megabytes {options.megabytes} "
                    f"--threads {options.threads} --eviction {options.eviction} "
                    + (f"--flash {options.flash} " if options.flash else "")
                    + ("--tenants " if options.tenants else "")
                    + ("--week " if options.week else "")
                    + ("--sabotage" if options.sabotage else f"--hours {options.hours:g}"))
    print(f"{report.repeat}\nstarting and filling the nodes", flush=True)
    soak = None
    try:
        with (FastNetwork(PLACES) as network,
              SoakCluster(network, options.megabytes, options.threads, options.eviction,
                          options.flash) as cluster):
            try:
                cache = (Application if options.week else Cache)(cluster, options.seed)
                soak = Soak(cache, report, options.seed, options.tenants)
                if options.sabotage:
                    sabotage.run(soak)
                elif options.week:
                    Week(soak).run(options.hours)
                else:
                    soak.run(options.hours)
                soak.where = "the end"
            finally:
                report.hours = soak.hours() if soak else 0
                for log in cluster.folder.glob("*.log"):
                    shutil.copy(log, OUTPUT)
    except (Exception, KeyboardInterrupt) as error:  # the page of the hours before is still wanted
        traceback.print_exc()
        report.problems.append(("stopped", f"{soak.where if soak else 'the start'}: {error!r:.2000}"))
    (OUTPUT / "soak.html").write_text(report.page())
    print(f"\n{report.details()}{report.summary()}\npage:      {OUTPUT / 'soak.html'}")
    fired = {check for check, _ in report.findings()}
    if options.sabotage:
        quiet = sorted(sabotage.CHECKS - fired)
        print(f"checks that did not fire: {', '.join(quiet)}" if quiet else "every check has fired")
        return int(bool(quiet))
    return int(bool(fired))


if __name__ == "__main__":
    sys.exit(main())
