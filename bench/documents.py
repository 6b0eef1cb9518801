#!/usr/bin/python3
"""JSON documents: their memory beside strings, and the CPU of the JSON commands beside other servers.

The documents are the corpora of corpora.py, each repeated under many keys. Compression is off.
Kvrocks keeps its data on disk, so it has no row for memory.
"""

import contextlib
import functools
import itertools
import pathlib
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable

import corpora
import harness
import servers
from report import Report
from servers import Target
from torc_cluster import encode, free_port_base

CORPORA = ("flights", "strikes", "quakes", "packages", "pages")
KVROCKS = "2.14"
DOCUMENT_SIZE = 800
PIPELINE = 16
BATCH_BYTES = 64_000
START_SECONDS, REST_SECONDS = 1, 4
STRINGS, TORC, VALKEY = "Torc, as strings", "Torc", "valkey-json"


def find_kvrocks() -> str:
    folder = servers.ROOT / f"build-control-kvrocks-{KVROCKS}"
    found = shutil.which("kvrocks") or shutil.which("kvrocks", path=folder / "bin")
    if found is None:
        conda = next(filter(shutil.which, ("micromamba", "mamba", "conda")), None)
        if conda is None:
            raise servers.Failed("found no kvrocks in PATH, and no micromamba to fetch it")
        subprocess.run([conda, "create", "--quiet", "--yes", "--prefix", folder, "--override-channels",
                        "--channel", "conda-forge", f"kvrocks={KVROCKS}"], stdin=subprocess.DEVNULL,
                       stdout=subprocess.DEVNULL, check=True)
    return found or str(folder / "bin" / "kvrocks")


def start_kvrocks() -> servers.Server:
    program, folder, port = find_kvrocks(), servers.new_folder(), free_port_base(1)
    return servers.Server([program, "--port", port, "--bind", servers.LOOPBACK, "--dir", folder,
                           "--workers", 1], port, folder)


def starters(options: harness.Options) -> dict[str, Callable[[], servers.Server]]:
    """Of the servers that hold documents in memory."""
    result: dict[str, Callable[[], servers.Server]] = {TORC: lambda: servers.start_torc("--compress", "off")}
    if options.valkey_json:
        result[VALKEY] = lambda: servers.start_release(servers.find_release(servers.VALKEY), "--loadmodule",
                                                       options.valkey_json.resolve())
    return result


def store(target: Target, texts: list[bytes], count: int, as_string: bool) -> None:
    """Keys have 10 bytes."""
    batch_size = max(1, BATCH_BYTES * len(texts) // sum(map(len, texts)))
    requests = (encode("SET", key, text) if as_string else encode("JSON.SET", key, "$", text)
                for key, text in zip((f"k{i:09}" for i in range(count)), itertools.cycle(texts)))
    with target.connect() as raw:
        while batch := list(itertools.islice(requests, batch_size)):
            raw.send(b"".join(batch))
            assert all(raw.reply() == b"OK" for _ in batch), "a document was refused"


def measure_memory(options: harness.Options, report: Report, corpus: dict[str, list[bytes]]) -> None:
    start = {STRINGS: starters(options)[TORC]} | starters(options)
    report.table("resident bytes per key", start)
    ratios: dict[str, list[float]] = {name: [] for name in start}
    for label in filter(report.wants, corpus):
        size = round(statistics.mean(map(len, corpus[label])))
        count = options.megabytes * 10**6 // size
        with contextlib.ExitStack() as stack:
            targets = {name: stack.enter_context(begin()) for name, begin in start.items()}
            time.sleep(0 if options.quick else START_SECONDS)
            empty = {name: target.resident_bytes() for name, target in targets.items()}
            for name, target in targets.items():
                store(target, corpus[label], count, name == STRINGS)
            time.sleep(0 if options.quick else REST_SECONDS)
            each = {name: (target.resident_bytes() - empty[name]) / count for name, target in targets.items()}
        report.ratios(f"{label}, {size} bytes of text", {name: [each[name]] for name in each}, "bytes")
        for name, seen in ratios.items():
            seen.append(each[name] / each[STRINGS])
    if len(ratios[TORC]) == len(corpus):
        report.row("average", {name: statistics.mean(seen) for name, seen in ratios.items()})


def cpu_us(options: harness.Options, target: Target, command: str, *more: object) -> float:
    return float(target.bench(*servers.commands(command), "--pipeline", PIPELINE,
                              "--seconds", options.seconds, *more)["cpu_us"])


def measure_commands(options: harness.Options, report: Report, targets: dict[str, Target],
                     text: bytes) -> None:
    loads = {f"`JSON.SET` of {len(text)} bytes": "JSON.SET __key__ $ __value__",
             "`JSON.GET` of it all": "JSON.GET __key__",
             "`JSON.GET` of one member": "JSON.GET __key__ $.properties.place",
             "`JSON.NUMINCRBY`": "JSON.NUMINCRBY __key__ $.properties.time 1"}
    folder = servers.new_folder()
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, folder)
        corpora.write(folder / "values", [text])
        more = ("--keys", options.keys, "--values", folder / "values")
        for target in targets.values():  # so many writes miss no key
            target.bench(*servers.commands("JSON.SET __key__ $ __value__"), *more, "--pipeline", PIPELINE,
                         "--requests", 20 * options.keys)
        report.table(f"CPU per operation, pipeline {PIPELINE}", targets)
        for label in filter(report.wants, loads):
            runs = {name: functools.partial(cpu_us, options, target, loads[label], *more)
                    for name, target in targets.items()}
            report.ratios(label, harness.take_turns(options.rounds, runs), "µs")


def cpu_us_of_increments(options: harness.Options, target: Target, key: str, path: str) -> float:
    """The pipeline grows slowly, because an increment may take a server a large part of a second."""
    request = encode("JSON.NUMINCRBY", key, path, 1)
    with target.connect() as raw:
        before, began, count, batch = target.cpu_ns(), time.monotonic(), 0, 1
        while count == 0 or time.monotonic() < began + options.seconds:
            raw.send(request * batch)
            assert not any(isinstance(raw.reply(), Exception) for _ in range(batch)), "an increment failed"
            count += batch
            batch = min(2 * batch, 1024)
        return (target.cpu_ns() - before) / 1e3 / count


def measure_large(options: harness.Options, report: Report, targets: dict[str, Target],
                  records: list[bytes]) -> None:
    report.table("CPU of an increment in an array of flights", targets)
    sizes = {"1 KB": 1000, f"{options.large_megabytes} MB": options.large_megabytes * 10**6}
    for label in filter(report.wants, sizes):
        count = round(sizes[label] / statistics.mean(map(len, records)))
        text = b'{"flights":[%s]}' % b",".join(itertools.islice(itertools.cycle(records), count))
        for target in targets.values():
            target.command("JSON.SET", label, "$", text)
        path = f"$.flights[{count * 2 // 3}].delay"
        runs = {name: functools.partial(cpu_us_of_increments, options, target, label, path)
                for name, target in targets.items()}
        report.medians(f"of {label}", harness.take_turns(options.rounds, runs), "µs")


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    corpus = {name: corpora.read(corpora.path(name)) for name in CORPORA}
    measure_memory(options, report, corpus)
    start = starters(options) | {f"Kvrocks {KVROCKS}": start_kvrocks}
    targets: dict[str, Target] = {name: stack.enter_context(begin()) for name, begin in start.items()}
    quake = min(corpus["quakes"], key=lambda text: abs(len(text) - DOCUMENT_SIZE))
    measure_commands(options, report, targets, quake)
    measure_large(options, report, targets, corpus["flights"])


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.add_argument("--valkey-json", metavar="FILE", type=pathlib.Path,
                           help="libjson.so, built from github.com/valkey-io/valkey-json")
    benchmark.size("megabytes", "of text in each server, for memory", 100, 30, 1)
    benchmark.size("large-megabytes", "of the large document", 10, 10, 1)
    benchmark.keys(20_000, 5000)
    benchmark.rounds(5, 3)
    benchmark.seconds(2, 0.5)
    benchmark.only()
    benchmark.run(measure)
