#!/usr/bin/python3
"""Values on flash, beside Debian's memcached with extstore, and beside the disk as fio finds it.

A server has one worker, and all its threads share core 0. torc-bench has core 1.
Values are random bytes, and have 4 KiB unless a row says otherwise. --only takes:

  bulk          what a node holds after a load at full speed, and its resident size
  cold          GETs a second that read the file, from 64 clients; also "cold 64"
  zipf          the hit ratio with SET on a miss, for keys of 16 times the file
  lone          how long a lone client waits for a value on flash
  instructions  of a hot GET and SET, without flash and with it
  stall         how long hot keys wait while the disk stalls for 0.5 s
  written       bytes written for each admitted, when keys are overwritten
  refill        of one of three nodes after a restart; they share the disk and the cores

For cold and zipf, a memory cgroup limits each server and its page cache to 64 MB
more than --megabytes. That needs root and cgroup v1. The files are removed afterwards.
"""

import contextlib
import dataclasses
import functools
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import socket
import statistics
import struct
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator

import gigabytes
import harness
import queues
import servers
import tenants
from report import Report
from servers import Figures, Server, Target, Words, torc_cluster

KIB, MIB = 1 << 10, 1 << 20
SIZE = 4 * KIB
COLD_SIZES = (KIB, 4 * KIB, 64 * KIB)
CLIENTS = 64  # and fio's queue depth
CGROUP_EXTRA_BYTES = 64 * MIB  # so that 256 MB are 80 % of the limit, as a node chooses in a container
LIVE_SHARE = 0.75  # of the file, in a bulk load before it is full, and under overwrites
ZIPF_EXPONENT = 0.9
STALL_SECONDS = 0.5
FILLS = 3
FLUSH_SECONDS = 0.1


@dataclasses.dataclass
class Cache:
    """A server with a flash file."""

    target: Target
    flash_reads: Callable[[], int]


@dataclasses.dataclass
class Setup:
    """The sizes of a run, and its files."""

    options: harness.Options
    folder: pathlib.Path

    def __post_init__(self) -> None:
        self.memory: int = self.options.megabytes * MIB
        self.flash: int = self.options.flash_megabytes * MIB
        # Most of this data is cold, its keys fit the memory, and it does not fill the file.
        self.data = min(5 * self.memory, self.flash // 2)
        self.seeds = itertools.count(1)  # so that a round does not find the last one's keys in memory

    def new_folder(self) -> tempfile.TemporaryDirectory[str]:
        return tempfile.TemporaryDirectory(dir=self.folder)

    def flash_options(self, folder: object) -> Words:
        return ["--flash-dir", folder, "--flash-size", self.flash]

    def values(self, size: int) -> Words:
        """The options of torc-bench."""
        path = self.folder / f"values-{size}"
        if not path.exists():
            draw = random.Random(1)
            path.write_bytes(b"".join(struct.pack("<I", size) + draw.randbytes(size) for _ in range(64)))
        return ["--values", path]

    def trace(self, numbers: Iterable[int], keys: int) -> Words:
        """The options by which torc-bench reads these of its `keys`, and writes those that it misses."""
        digits = len(str(keys - 1))
        with open(self.folder / "trace", "w", encoding="ascii") as file:
            file.writelines(f"key:{number:0{digits}}\n" for number in numbers)
        return ["--trace", file.name]

    def load(self, target: Target, keys: int, size: int = SIZE) -> None:
        """At a fixed rate, since both servers evict what their disk cannot take in time."""
        target.bench(*self.trace(range(keys), keys), *self.values(size), "--clients", 4, "--pipeline", 16,
                     "--rate", self.options.load_rate * MIB // size)

    def load_quickly(self, target: Target, keys: int, prefix: str = "key:") -> None:
        target.bench(*self.values(SIZE), "--keys", keys, "--key-prefix", prefix, "--load", "--seconds", 0,
                     "--clients", 4)

    def fio(self, size: int, depth: int) -> Figures:
        """Random reads with O_DIRECT. The file is fio's own: a node's has parts that no read would fetch."""
        line = ["fio", "--name=bare", f"--size={self.data}", "--rw=randread", "--direct=1", "--randrepeat=0",
                f"--bs={max(size, 4 * KIB)}", f"--ioengine={'libaio' if depth > 1 else 'psync'}",
                f"--iodepth={depth}", "--time_based", f"--runtime={round(1000 * self.options.seconds)}ms",
                "--output-format=json"]
        out = subprocess.check_output([*servers.pinned(servers.SERVER_CORE), *line], cwd=self.folder)
        return dict(json.loads(out[out.index(b"{"):])["jobs"][0]["read"])

    def disk_reads_per_second(self, size: int) -> float:
        return float(self.fio(size, CLIENTS)["iops"])


# ---- the servers ----

@contextlib.contextmanager
def memory_cgroup(size: int) -> Iterator[Words]:
    """Gives the words that run a program in it; none if there can be no cgroup.

    It lies below the present cgroup, whose limits thus still hold."""
    own = re.search(r"^\d+:memory:(.*)", pathlib.Path("/proc/self/cgroup").read_text(), re.M)
    parent = f"/sys/fs/cgroup/memory{own[1]}" if own else ""
    if not os.access(parent, os.W_OK):
        yield []
        return
    group = pathlib.Path(tempfile.mkdtemp(prefix="torc-bench.", dir=parent))
    try:
        (group / "memory.limit_in_bytes").write_text(str(size))
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', group / "cgroup.procs"]
    finally:
        torc_cluster.wait_until(lambda: not (group / "cgroup.procs").read_text(), what="the cgroup is empty")
        group.rmdir()


def counter(node: Target, name: str) -> int:
    return int(node.info()[name])


@contextlib.contextmanager
def running_node(setup: Setup, runner: Words = ()) -> Iterator[Server]:
    with setup.new_folder() as folder, servers.start_torc(
            "--memory", setup.memory, *setup.flash_options(folder),
            program=[*runner, torc_cluster.NODE]) as node:
        torc_cluster.wait_until(lambda: node.command("DBSIZE") == 0)
        yield node


@contextlib.contextmanager
def limited_torc(setup: Setup, _keys: int) -> Iterator[Cache]:
    with memory_cgroup(setup.memory + CGROUP_EXTRA_BYTES) as runner, running_node(setup, runner) as node:
        yield Cache(node, lambda: counter(node, "flash_reads"))


def memcached_counter(server: Server, name: str) -> int:
    with socket.create_connection(server.addresses[0], servers.LIMIT_SECONDS) as connection:
        connection.sendall(b"stats\r\nquit\r\n")
        with connection.makefile() as lines:
            return next(int(line.split()[2]) for line in lines if line.startswith(f"STAT {name} "))


@contextlib.contextmanager
def flushing(path: str) -> Iterator[None]:
    """Keeps writing a file's dirty pages to the disk.

    Cgroup v1 does not slow a writer down. If dirty pages fill the cgroup, the kernel may kill the writer."""
    done = threading.Event()

    def flush(descriptor: int) -> None:
        while not done.wait(FLUSH_SECONDS):
            os.fdatasync(descriptor)

    with open(path, "rb") as file:
        flusher = threading.Thread(target=flush, args=[file.fileno()])
        flusher.start()
        try:
            yield
        finally:
            done.set()
            flusher.join()


@contextlib.contextmanager
def limited_extstore(setup: Setup, keys: int) -> Iterator[Cache]:
    with memory_cgroup(setup.memory + CGROUP_EXTRA_BYTES) as runner, setup.new_folder() as folder:
        if os.geteuid() == 0:
            shutil.chown(folder, "nobody")
        path = f"{folder}/extstore"
        # memcached's wiki advises the last two for heavy writes.
        program = [*runner, "memcached", "-o",
                   f"ext_page_size=16,ext_path={path}:{setup.flash // MIB}m,"
                   f"ext_threads={setup.options.ext_threads},"
                   "ext_max_sleep=10000,slab_automove_freeratio=0.10"]
        with servers.Memcached(megabytes=setup.memory // MIB, program=program) as server, flushing(path):
            server.options = ["--memcached"]
            # The keys of values on flash need slabs of a small class, which memcached reassigns only slowly.
            # Small items take those slabs now, and are evicted first.
            server.bench("--key-prefix", "pad:", "--keys", keys, "--size", 10, "--load", "--seconds", 0)
            yield Cache(server, lambda: memcached_counter(server, "get_extstore"))


CACHES = {"extstore": limited_extstore, "Torc": limited_torc}


def note_limits(setup: Setup, report: Report) -> None:
    limit = setup.memory + CGROUP_EXTRA_BYTES
    version = subprocess.check_output(["memcached", "--version"], text=True).strip()
    with memory_cgroup(limit) as runner:
        report.note(f"{version} has {setup.options.ext_threads} threads for extstore. " + (
            f"A cgroup limits each server and its page cache to {limit // MIB} MB." if runner else
            "**No memory cgroup could be made, so extstore may read from the page cache.**"))


# ---- the measurements ----

def measure_bulk(setup: Setup, report: Report) -> None:
    with running_node(setup) as node:
        first, second = (int(setup.flash * share) // SIZE for share in (LIVE_SHARE, 0.5))
        began = time.monotonic()
        setup.load_quickly(node, first)
        evicted = first - node.command("DBSIZE")
        setup.load_quickly(node, second, "more:")
        seconds = time.monotonic() - began
        peak = re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())
        assert peak is not None
        report.table("a bulk load of 1.25 times the file", ["Torc"])
        for label, value in {
                "live values, times `--memory`": node.command("DBSIZE") * SIZE / setup.memory,
                f"keys evicted of the first {first}, {100 * LIVE_SHARE:.0f} % of the file": evicted,
                "peak resident size, % of `--memory`": 100 * int(peak[1]) * KIB / setup.memory,
                "MB a second": (first + second) * SIZE / MIB / seconds}.items():
            report.row(label, {"Torc": value})


def read_at_random(setup: Setup, cache: Cache, keys: int) -> tuple[float, float, float]:
    """Reads of the file a second, and the percentages of GETs that read it and that miss."""
    before = cache.flash_reads()
    figures = cache.target.bench("--ratio", "0:1", "--keys", keys, "--clients", CLIENTS,
                                 "--seconds", setup.options.seconds, "--seed", next(setup.seeds))
    reads, gets = cache.flash_reads() - before, figures["operations"]
    return reads / figures["seconds"], 100 * reads / gets, 100 * figures["misses"] / gets


def cold_sizes(report: Report) -> list[int]:
    return [size for size in COLD_SIZES if report.wants(f"cold {size // KIB}")]


def measure_cold(setup: Setup, report: Report) -> None:
    shares: dict[str, dict[str, float]] = {}
    report.table("cold reads a second", [*CACHES, "ratio", "fio"])
    for size in cold_sizes(report):
        label, keys = f"{size // KIB} KiB", setup.data // size
        with contextlib.ExitStack() as stack:
            caches = {name: stack.enter_context(start(setup, keys)) for name, start in CACHES.items()}
            for cache in caches.values():
                setup.load(cache.target, keys, size)
            os.sync()  # or extstore's writes would go on beside the reads
            runs = {name: functools.partial(read_at_random, setup, caches[name], keys) for name in caches}
            seen = harness.take_turns(setup.options.rounds, runs)
        rates = {name: [each[0] for each in rounds] for name, rounds in seen.items()}
        if not all(rates["extstore"]):
            raise servers.Failed("extstore did not read its file")
        ratios = [ours / theirs for theirs, ours in zip(*rates.values())]
        report.medians(label, rates | {"ratio": ratios, "fio": [setup.disk_reads_per_second(size)]})
        for at, what in ((1, "read the file"), (2, "miss")):
            shares[f"{label}: {what}"] = {name: statistics.median(each[at] for each in rounds)
                                          for name, rounds in seen.items()}
    report.table("% of these GETs", CACHES)
    for label, figures in shares.items():
        report.row(label, figures)


def zipf(keys: int, draw: random.Random) -> Iterator[int]:
    """By the inverse of the continuous distribution, which needs no table."""
    power = 1 - ZIPF_EXPONENT
    low, high = 0.5 ** power, (keys + 0.5) ** power
    while True:
        yield int(draw.uniform(low, high) ** (1 / power) - 0.5)


def measure_zipf(setup: Setup, report: Report) -> None:
    capacity = setup.flash // SIZE
    keys, measured = 16 * capacity, capacity // 4
    warm_up = capacity * 5 // 2  # these requests name 1.15 times as many keys as the file holds
    seen = {}
    for name, start in CACHES.items():
        numbers = zipf(keys, random.Random(1))
        with start(setup, capacity) as cache:
            for requests in (warm_up, measured):
                seen[name] = cache.target.bench(*setup.trace(itertools.islice(numbers, requests), keys),
                                                *setup.values(SIZE), "--clients", CLIENTS, "--pipeline", 4)
    report.table(f"Zipf {ZIPF_EXPONENT} over {keys} keys", CACHES)
    report.row("hit ratio", {name: each["hit_ratio"] for name, each in seen.items()})
    report.row("GETs a second", {name: measured / each["seconds"] for name, each in seen.items()})


def get_latency(figures: Figures, name: str) -> float:
    return float(figures["latency"]["GET"][name])


def measure_lone(setup: Setup, report: Report) -> None:
    keys = setup.data // SIZE
    middle = range(keys // 4, keys // 2)  # an eviction policy may keep the oldest keys, or the newest
    count = min(5000, len(middle) // setup.options.rounds)
    unread = iter(random.Random(1).sample(middle, len(middle)))
    with running_node(setup) as node:
        setup.load(node, keys)

        def median_us(numbers: Iterable[int]) -> float:
            return get_latency(node.bench(*setup.trace(numbers, keys), *setup.values(SIZE), "--clients", 1),
                               "p50_us")

        def cold_us() -> float:
            before = counter(node, "flash_reads")
            median = median_us(itertools.islice(unread, count))
            if (reads := counter(node, "flash_reads") - before) < 0.9 * count:
                raise servers.Failed(f"only {reads} of {count} cold GETs read the file")
            return median

        seen = harness.take_turns(setup.options.rounds, {
            "a bare read": lambda: float(setup.fio(SIZE, 1)["clat_ns"]["percentile"]["50.000000"]) / 1000,
            "a hot `GET`": lambda: median_us([keys - 1] * count),
            "a cold `GET`": cold_us})
    seen["cold, less the other two"] = [cold - bare - hot for bare, hot, cold in zip(*seen.values())]
    report.table("a lone client", ["median, µs"])
    for label, rounds in seen.items():
        report.medians(label, {"median, µs": rounds})


def count_instructions(setup: Setup, program: object, has_flash: bool) -> dict[str, float]:
    """With flash, other values are on it. The node is not full."""
    with setup.new_folder() as folder, servers.start_torc(
            *queues.PATIENT, "--memory", "1gb", *(setup.flash_options(folder) if has_flash else []),
            cores=servers.ALL_CORES, program=[program]) as node:
        torc_cluster.wait_until(lambda: node.command("DBSIZE") == 0)
        queues.restart_under_callgrind(node)
        if has_flash:
            node.command("DEBUG", "FLASH-ALL", 1)
            node.fill(100, SIZE)
            torc_cluster.wait_until(lambda: counter(node, "flash_values") == 100, 60, "values are on flash")
            node.command("DEBUG", "FLASH-ALL", 0)
        return {f"`{name}` of {size} bytes": queues.count_request(node, name, f"hot:{size}:",
                                                                  setup.options.counted, size)
                for size in (servers.VALUE_SIZE, KIB) for name in ("SET", "GET")}


def measure_instructions(setup: Setup, report: Report) -> None:
    baseline = setup.options.baseline and count_instructions(setup, setup.options.baseline.resolve(), False)
    without, flash = (count_instructions(setup, torc_cluster.NODE, has_flash) for has_flash in (False, True))
    report.table("instructions", [*(["baseline"] if baseline else []), "no flash", "flash",
                                  *(["no flash / baseline"] if baseline else []), "flash / no flash"])
    for label, count in without.items():
        figures = {"no flash": count, "flash": flash[label], "flash / no flash": flash[label] / count}
        if baseline:
            figures |= {"baseline": baseline[label], "no flash / baseline": count / baseline[label]}
        report.row(label, figures)


def measure_stall(setup: Setup, report: Report) -> None:
    """Other clients read and write cold keys meanwhile."""
    keys, hot_keys = setup.data // SIZE, 100
    shim = torc_cluster.BUILD / "tests" / "programs" / "libhanging-disk.so"
    runner = ["env", f"LD_PRELOAD={shim}", f"TORC_TEST_HANG_FILE={setup.folder}/hang"]
    with running_node(setup, runner) as node:
        setup.load(node, keys)
        setup.load_quickly(node, hot_keys, "hot:")
        hot = ["--key-prefix", "hot:", "--keys", hot_keys, "--ratio", "0:1", "--clients", 16]
        node.bench(*hot, "--requests", 100 * hot_keys)
        switch = setup.folder / f"hang.{node.process.pid}"

        def waits_us(stalls: bool) -> tuple[float, float]:
            with node.under_load(*setup.values(SIZE), "--keys", keys, "--clients", 16,
                                 "--rate", setup.options.rate / 10, "--seed", next(setup.seeds)) as cold:
                if stalls:
                    switch.touch()
                figures = node.bench(*hot, "--rate", setup.options.rate, "--seconds", STALL_SECONDS)
                switch.unlink(missing_ok=True)
            if stalls and get_latency(cold, "max_us") < 0.5e6 * STALL_SECONDS:
                raise servers.Failed("no cold read waited for the stalled disk")
            return get_latency(figures, "p99_us"), get_latency(cold, "max_us")

        seen = harness.take_turns(2 * setup.options.rounds - 1, {"a sound disk": lambda: waits_us(False),
                                                                 "it stalls": lambda: waits_us(True)})
    p99, longest = ({name: [each[at] for each in rounds] for name, rounds in seen.items()} for at in (0, 1))
    report.table("latency, µs", [*seen, "ratio"])
    report.medians("p99 of hot keys", p99 | {"ratio": [bad / good for good, bad in zip(*p99.values())]})
    report.medians("the longest of cold keys", longest)


def overwrite(setup: Setup, at_random: bool) -> list[float]:
    """Bytes written for each admitted in all fills, and in the last; and the live percentage of the file."""
    parts = 12  # after each of which the counters are read
    # Values that take about half of the memory are not in the file.
    keys = int(setup.flash * LIVE_SHARE + setup.memory / 2) // SIZE // parts
    with running_node(setup) as node:
        marks = [(0, 0)]  # admitted and written bytes
        for step in range(10 * FILLS * parts):
            if at_random and step >= parts:
                for part in range(parts):
                    node.bench(*setup.values(SIZE), "--key-prefix", f"key:{part}:", "--keys", keys,
                               "--ratio", "1:0", "--requests", keys // parts, "--clients", 4,
                               "--pipeline", 32, "--seed", next(setup.seeds))
            else:
                setup.load_quickly(node, keys, f"key:{step % parts}:")
            info = node.info("flash")
            admitted, written = int(info["flash_admitted_bytes"]), int(info["flash_written_bytes"])
            if admitted >= FILLS * setup.flash:
                earlier = next(mark for mark in reversed(marks) if mark[0] <= admitted - setup.flash)
                return [written / admitted, (written - earlier[1]) / (admitted - earlier[0]),
                        100 * int(info["flash_live_bytes"]) / setup.flash]
            marks.append((admitted, written))
    raise servers.Failed(f"the node admitted only {marks[-1][0]} bytes to its flash")


def measure_written(setup: Setup, report: Report) -> None:
    report.table("bytes written for each admitted", [f"in {FILLS} fills", "in the last", "% live"])
    for label, at_random in (("in order", False), ("at random", True)):
        report.row(label, dict(zip(report.columns, overwrite(setup, at_random))))


class FlashCluster(torc_cluster.Cluster):
    """Each node has a folder of its own for its flash file."""

    def __init__(self, setup: Setup, folder: str) -> None:
        super().__init__(3, [*servers.cluster_options(), "--memory", setup.memory])
        self.setup, self.flash_folder = setup, folder

    def start_next(self, *arguments: object) -> torc_cluster.Node:
        own = self.setup.flash_options(tempfile.mkdtemp(dir=self.flash_folder))
        node: torc_cluster.Node = super().start_next(*arguments, *own)
        return node


def keys_held(node: torc_cluster.Node) -> int:
    with node.raw(direct=True) as raw:
        return int(sum(tenants.ask(raw, [("CLUSTER", "COUNTKEYSINSLOT", slot)
                                         for slot in range(torc_cluster.SLOT_COUNT)])))


def measure_refill(setup: Setup, report: Report) -> None:
    with setup.new_folder() as folder, FlashCluster(setup, folder) as cluster:
        setup.load(servers.cluster_target(cluster, direct=True), setup.data // SIZE * 3 // 2)
        before, epoch = keys_held(cluster[2]), servers.recovery.epoch(cluster, cluster[0])
        gigabytes.restart([cluster[2]])
        began = time.monotonic()
        torc_cluster.wait_until(lambda: servers.recovery.epoch(cluster, cluster[0]) > epoch, 60,
                                "the restart is noticed")
        gigabytes.wait_whole(cluster)
        seconds = time.monotonic() - began
        after = keys_held(cluster[2])
    disk = setup.disk_reads_per_second(SIZE)
    report.table("a refill", ["seconds", "values a second", "fio", "ratio", "keys lost"])
    report.row(f"{SIZE // KIB} KiB", dict(zip(report.columns, (seconds, after / seconds, disk,
                                                               after / seconds / disk, before - after))))


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    if options.flash_megabytes < 4 * options.megabytes:
        raise servers.Failed("--flash-megabytes: give at least four times --megabytes")
    folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="torc-bench.", dir=options.dir.resolve()))
    os.chmod(folder, 0o711)  # memcached gives up root
    setup = Setup(options, pathlib.Path(folder))
    report.note(f"{options.megabytes} MB of memory, and {options.flash_megabytes} MB of flash.")
    if report.wants("bulk"):
        measure_bulk(setup, report)
    if cold_sizes(report) or report.wants("zipf"):
        note_limits(setup, report)
    measure_cold(setup, report)
    for name, part in {"zipf": measure_zipf, "lone": measure_lone, "instructions": measure_instructions,
                       "stall": measure_stall, "written": measure_written, "refill": measure_refill}.items():
        if report.wants(name):
            part(setup, report)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("megabytes", "of memory of each server", 256, 128, 48)
    benchmark.size("flash-megabytes", "of its file", 4096, 1024, 192)
    benchmark.size("load-rate", "MB a second at which cold data is loaded", 100, 100, 50)
    benchmark.size("rate", "of hot GETs a second beside a stalled disk", 10_000, 10_000, 1000)
    benchmark.size("ext-threads", "of memcached, which read and write its file", 16, 16, 4)
    benchmark.size("counted", "requests whose instructions are counted", 6400, 6400, 64)
    benchmark.rounds(3, 3)
    benchmark.seconds(2, 0.5)
    benchmark.only()
    benchmark.add_argument("--dir", type=pathlib.Path, default="/var/tmp",
                           help="a folder on the disk to measure, with space for three files (/var/tmp)")
    benchmark.add_argument("--baseline", type=pathlib.Path, metavar="PROGRAM",
                           help="another torc-node, whose instructions are counted too")
    benchmark.run(measure)
