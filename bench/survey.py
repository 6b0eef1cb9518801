#!/usr/bin/python3
"""The servers' CPU for each family of commands, with a small and a large input.

A row's ratio is Torc's CPU as a multiple of the better peer's. The stages are:

  one node            all rows of bench/survey_rows.py, and an import
  three nodes         with two copies, at their client ports. A peer is one
                      server with its replica
  with a disk         one node; each server syncs its log once a second
  with TLS            one node
  the memcached port  one node, beside memcached

Each server has one thread for commands. Most rows have four clients, which send
pipelines of 32 operations. A single server has core 0, and the clients core 1.

PATTERN is a regular expression. It is searched in "STAGE: ROW":

  ./dev bench survey 'three nodes'
  ./dev bench survey 'one node: (APPEND|SETRANGE)' --seconds 0.2
"""

import argparse
import contextlib
import dataclasses
import functools
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable

import harness
import servers
from report import Report, ratio_text, rounded
from servers import Server, Target, torc_cluster
from survey_load import MEMCACHED, RESP, SILENCE_SECONDS, Endpoint, Load, WrongReply
from survey_rows import IMPORT, LONG_SCRIPT, MEMCACHED_ROWS, MODULES, ROWS, SHORT_SCRIPT, Row, Tag

from secure_cluster import Keys  # found through servers

TORC, BASELINE = "Torc", "baseline"
RATIO_COLUMNS = {TORC: "ratio", BASELINE: "baseline's ratio"}
MARKS = {Tag.OVER_SLOTS: "over slots", Tag.ALL_KEYS: "on all keys"}
FAR_AHEAD, BEHIND = 0.5, 1.25
FREEING_POLL_SECONDS = 0.04  # rare enough that the questions add little CPU


@dataclasses.dataclass
class Side:
    """A server or cluster that is measured."""

    target: Target
    endpoint: Endpoint


Sides = dict[str, Side]  # by column
Rounds = dict[str, list[float]]  # µs for an operation, by column


def plain(target: Target) -> Side:
    return Side(target, Endpoint(target.addresses))


def programs(options: harness.Options) -> dict[str, pathlib.Path]:
    return {TORC: torc_cluster.NODE} | ({BASELINE: options.baseline.resolve()} if options.baseline else {})


def start_peer(stack: contextlib.ExitStack, program: str, *arguments: object) -> Server:
    return stack.enter_context(servers.start_release(program, *arguments))


def start_node(stack: contextlib.ExitStack, program: pathlib.Path, *arguments: object) -> Server:
    node = stack.enter_context(servers.start_torc(*arguments, program=[program]))
    servers.wait_serves(node)
    return node


def start_one_node(options: harness.Options, stack: contextlib.ExitStack) -> Sides:
    peers = {name: plain(start_peer(stack, program, "--enable-debug-command", "local"))
             for name, program in options.releases.items()}
    return peers | {name: plain(start_node(stack, program)) for name, program in programs(options).items()}


def start_three_nodes(options: harness.Options, stack: contextlib.ExitStack) -> Sides:
    sides = {name: plain(servers.start_replicated(stack, program))
             for name, program in options.releases.items()}
    for name, program in programs(options).items():
        with torc_cluster.Cluster.seeded_for("survey"):  # the same placement for each program
            cluster = torc_cluster.Cluster(3, servers.cluster_options(), program=program)
        sides[name] = plain(servers.cluster_target(stack.enter_context(cluster)))
    return sides


def start_with_disk(options: harness.Options, stack: contextlib.ExitStack) -> Sides:
    peers = {name: plain(start_peer(stack, program, "--appendonly", "yes", "--appendfsync", "everysec"))
             for name, program in options.releases.items()}
    return peers | {name: plain(start_node(stack, program, "--persist", "everysec", "--data-dir", "data"))
                    for name, program in programs(options).items()}


def start_with_tls(options: harness.Options, stack: contextlib.ExitStack) -> Sides:
    folder = servers.new_folder()
    stack.callback(shutil.rmtree, folder)
    keys = Keys(folder)
    certificate, key = keys.pair("node")
    starts = {name: functools.partial(start_peer, stack, program, "--tls-cert-file", certificate,
                                      "--tls-key-file", key, "--tls-auth-clients", "no",
                                      "--tls-ciphersuites", "TLS_AES_128_GCM_SHA256")  # which Torc prefers
              for name, program in options.releases.items()}
    starts |= {name: functools.partial(start_node, stack, program, *keys.options())
               for name, program in programs(options).items()}
    sides = {}
    for name, start in starts.items():
        port = torc_cluster.free_port_base(1)
        endpoint = Endpoint([(servers.LOOPBACK, port)], tls=keys.context())
        sides[name] = Side(start("--tls-port", port), endpoint)
    return sides


def start_memcached_port(options: harness.Options, stack: contextlib.ExitStack) -> Sides:
    peer = stack.enter_context(servers.Memcached())
    sides = {servers.memcached_name(): Side(peer, Endpoint(peer.addresses, MEMCACHED))}
    for name, program in programs(options).items():
        port = torc_cluster.free_port_base(1)
        sides[name] = Side(start_node(stack, program, "--memcached-port", port),
                           Endpoint([(servers.LOOPBACK, port)], MEMCACHED))
    return sides


@dataclasses.dataclass
class Stage:
    name: str
    start: Callable[[harness.Options, contextlib.ExitStack], Sides]
    rows: list[Row]
    is_pinned: bool = True


STAGES = [
    Stage("one node", start_one_node, [*ROWS, IMPORT]),
    Stage("three nodes", start_three_nodes, [row for row in ROWS if Tag.THREE in row.tags], is_pinned=False),
    Stage("with a disk", start_with_disk, [row for row in ROWS if Tag.DISK in row.tags]),
    Stage("with TLS", start_with_tls, [row for row in ROWS if Tag.TLS in row.tags]),
    Stage("the memcached port", start_memcached_port, MEMCACHED_ROWS),
]


def marks_of(row: Row) -> list[str]:
    return [mark for tag, mark in MARKS.items() if tag in row.tags]


def label_of(row: Row) -> str:
    return row.label + "".join(f" ({mark})" for mark in marks_of(row))


def is_freeing(side: Side) -> bool:
    """Servers free a large value after the reply, and Torc does that on a timer."""
    return side.endpoint.protocol is RESP and any(
        Target([], [address]).info("memory")["lazyfree_pending_objects"] != "0"
        for address in side.target.addresses)


def wait_freed(side: Side) -> bool:
    """Returns whether there was anything to wait for."""
    had_work = False
    deadline = time.monotonic() + SILENCE_SECONDS
    while is_freeing(side):
        if time.monotonic() > deadline:
            raise servers.Failed("a server never ends freeing its deleted values")
        had_work = True
        time.sleep(FREEING_POLL_SECONDS)
    return had_work


def cpu_us(side: Side, work: Callable[[], int]) -> float:
    """For one of the operations that `work` counts. What the servers do after their replies is included."""
    wait_freed(side)
    before = side.target.cpu_ns_at_rest()
    operations = work()
    after = side.target.cpu_ns_at_rest()
    if wait_freed(side):
        after = side.target.cpu_ns_at_rest()
    return (after - before) / 1e3 / operations


def take_turns(options: harness.Options, sides: Sides, one_round: Callable[[str], float]) -> Rounds:
    return harness.take_turns(options.rounds, {name: functools.partial(one_round, name) for name in sides})


def measure_commands(options: harness.Options, row: Row, sides: Sides, stack: contextlib.ExitStack) -> Rounds:
    def one_round(name: str) -> float:
        loads[name].renew()
        return cpu_us(sides[name], functools.partial(loads[name].run, options.seconds))

    loads = {name: stack.enter_context(Load(row, side.endpoint)) for name, side in sides.items()}
    lines = {name: load.prepare() for name, load in loads.items()}
    if len(set(lines.values())) > 1:
        raise WrongReply(f"the servers' replies differ in their lines: {lines}")
    return take_turns(options, sides, one_round)


def measure_import(options: harness.Options, sides: Sides) -> Rounds:
    """Each peer loads its own file, and Torc gets that of the first. The CPU of torc-ring is left out."""
    def load_file(name: str) -> int:
        target = sides[name].target
        if name in options.releases:
            target.command("DEBUG", "RELOAD", "NOSAVE")
        else:
            host, port = target.addresses[0]
            done = subprocess.run([servers.RING, "-s", f"{host}:{port}", "import", file], text=True,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  check=False)
            if done.returncode != 0:
                raise WrongReply(f"torc-ring: {done.stdout.strip()[-500:]}")
        return IMPORT.shape.numbers

    def one_round(name: str) -> float:
        target = sides[name].target
        target.command("FLUSHALL", "SYNC")
        figure = cpu_us(sides[name], functools.partial(load_file, name))
        if target.command("DBSIZE") != IMPORT.shape.numbers:
            raise WrongReply(f"keys are missing in {name}")
        return figure

    for name in options.releases:
        with Load(IMPORT, sides[name].endpoint) as load:
            load.write_keys()
            load.ask("FUNCTION FLUSH; SAVE")
    _, folder = sides[next(iter(options.releases))].target.command("CONFIG", "GET", "dir")
    file = pathlib.Path(os.fsdecode(folder)) / "dump.rdb"
    return take_turns(options, sides, one_round)


def sides_that_know(row: Row, sides: Sides) -> Sides:
    if row not in MODULES:
        return sides
    return {name: side for name, side in sides.items()
            if side.target.command("COMMAND", "INFO", row.operation.split()[0]) != [None]}


def figures_of(rounds: Rounds) -> dict[str, float]:
    """The median of each column. A ratio is the median of the rounds' ratios to the better peer."""
    figures = {name: statistics.median(seen) for name, seen in rounds.items()}
    better = rounds[min(rounds.keys() - RATIO_COLUMNS.keys(), key=figures.__getitem__)]
    return figures | {column: statistics.median(ours / theirs for ours, theirs in zip(rounds[name], better))
                      for name, column in RATIO_COLUMNS.items() if name in rounds}


Results = dict[Row, dict[str, float]]


def measure_stage(options: harness.Options, stage: Stage, rows: list[Row], failures: list[str]) -> Results:
    results = {}
    with contextlib.ExitStack() as stack:
        all_sides = stage.start(options, stack)
        if stage.is_pinned:
            stack.callback(os.sched_setaffinity, 0, os.sched_getaffinity(0))
            os.sched_setaffinity(0, {int(servers.LOAD_CORE)})
        for row in rows:
            sides = sides_that_know(row, all_sides)
            if sides.keys() <= RATIO_COLUMNS.keys():
                continue
            try:
                with contextlib.ExitStack() as clients:
                    results[row] = figures_of(measure_import(options, sides) if row is IMPORT
                                              else measure_commands(options, row, sides, clients))
            except WrongReply as error:
                failures.append(f"{stage.name}: {label_of(row)}: {error}")
    return results


def report_means(report: Report, stages: dict[str, Results]) -> None:
    report.table("stage", ["rows", "geometric mean", f"at most {FAR_AHEAD}", f"above {BEHIND}",
                           "of those, over slots or on all keys"])
    for stage, results in stages.items():
        for name, column in RATIO_COLUMNS.items():
            ratios = {row: figures[column] for row, figures in results.items() if column in figures}
            if not ratios:
                continue
            mean = statistics.geometric_mean(ratios.values())
            behind = [row for row, ratio in ratios.items() if ratio > BEHIND]
            figures = dict(zip(report.columns, [
                len(ratios), mean, sum(ratio <= FAR_AHEAD for ratio in ratios.values()), len(behind),
                sum(bool(marks_of(row)) for row in behind)]))
            cells = {title: str(figure) for title, figure in figures.items()}
            report.add(stage if name == TORC else f"{stage}, {name}", figures,
                       cells | {"geometric mean": ratio_text(mean)})


def report_rows(report: Report, stage: str, results: Results) -> None:
    columns = max(results.values(), key=len)  # a peer may lack some rows
    report.table(stage, columns)
    for row, figures in sorted(results.items(), key=lambda item: -item[1][RATIO_COLUMNS[TORC]]):
        cells = {column: ratio_text(figure) if column in RATIO_COLUMNS.values() else f"{rounded(figure)} µs"
                 for column, figure in figures.items()}
        report.add(label_of(row), figures, cells)
    if LONG_SCRIPT in results and SHORT_SCRIPT in results:
        long, short = results[LONG_SCRIPT], results[SHORT_SCRIPT]
        ratios = [f"{name} {ratio_text(long[name] / short[name])}" for name in RATIO_COLUMNS if name in long]
        report.note(f"{LONG_SCRIPT.label}, as a multiple of a short one: {', '.join(ratios)}.")


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    stages: dict[str, Results] = {}
    failures: list[str] = []
    for stage in STAGES:
        rows = [row for row in stage.rows
                if options.pattern.search(f"{stage.name}: {label_of(row)}".replace("`", ""))]
        if rows:
            print(f"measuring: {stage.name}", file=sys.stderr)
            if results := measure_stage(options, stage, rows, failures):
                stages[stage.name] = results
    report_means(report, stages)
    for name, results in stages.items():
        report_rows(report, name, results)
    if failures:
        raise servers.Failed("these rows have failed, and are left out:\n" + "\n".join(failures))
    if not stages:
        raise servers.Failed(f"'{options.pattern.pattern}' matches no row that a peer can run")


def pattern(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as error:
        raise argparse.ArgumentTypeError(f"'{text}' is no regular expression: {error}") from None


def executable(text: str) -> pathlib.Path:
    if not os.path.isfile(text) or not os.access(text, os.X_OK):
        raise argparse.ArgumentTypeError(f"'{text}' is no program")
    return pathlib.Path(text)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.add_argument("pattern", nargs="?", type=pattern, default="", metavar="PATTERN",
                           help="the stages and rows to measure (all)")
    benchmark.rounds(5, 3)
    benchmark.size("seconds", "of each measurement", 0.03, 0.02, 0.001, harness.seconds)
    benchmark.peers()
    benchmark.add_argument("--baseline", type=executable, metavar="PROGRAM",
                           help="another torc-node, which gets its own ratios and means")
    benchmark.run(measure)
