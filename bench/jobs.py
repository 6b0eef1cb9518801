#!/usr/bin/python3
"""Job queues: ./dev bench jobs. Each figure has its target.

Sidekiq, Celery and BullMQ do the same number of jobs, with one redis-server and with three nodes that keep
two copies. Shown is the CPU that all server processes take for a job, user and system, beside that of
redis-server: with the names that the programs give their keys, which are in many slots, and with a hash tag
in front of them, which puts all into one slot.

The programs are those of tests/clients/programs, which check that every job is done once. A program knows one
node; each round it is another one. Much depends on which nodes lead the slots, so every third round has a new
cluster. What the servers take when idle, as a share of a core, does not count: programs that are slow to
start would look expensive.
"""

import argparse
import contextlib
import pathlib
import subprocess
import sys
import textwrap
import time

import rows
import servers
from rows import Row
from servers import torc_cluster

FOLDER = servers.ROOT / "tests" / "clients" / "programs"
NODES = 3
IDLE_SECONDS = 2
LIMIT_SECONDS = 900  # for one run of a program
PROGRAMS = {  # the command, and what puts all keys into one slot
    "sidekiq": (["ruby", "sidekiq.rb"], "{jobs}"),
    "celery": ([sys.executable, "celery_jobs.py"], "{jobs}:"),
    "bullmq": (["node", "bullmq.mjs"], "{jobs}"),
}
NAMES = {"names": ("default names", 4.0), "tag": ("one hash tag", 2.0)}


class Side:
    """One redis-server, or the nodes of a cluster."""

    def __init__(self, processes, ports):
        self.processes = processes
        self.ports = ports
        before = self.cpu_ns()
        began = time.monotonic()
        time.sleep(IDLE_SECONDS)
        self.idle = (self.cpu_ns() - before) / (time.monotonic() - began) / 1e9

    def cpu_ns(self):
        return sum(servers.cpu_ns(process) for process in self.processes)

    def run(self, words, arguments, number):
        """Has a program do its jobs; CPU ns and the seconds that it took."""
        port = self.ports[number % len(self.ports)]
        with torc_cluster.Raw(port, 30) as raw:
            raw.command("FLUSHALL")
        before, began = self.cpu_ns(), time.monotonic()
        done = subprocess.run([words[0], FOLDER / words[1], str(port), *arguments], text=True, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=LIMIT_SECONDS)
        took = time.monotonic() - began
        if done.returncode != 0:
            raise servers.Failed(f"{pathlib.Path(words[1]).stem} has failed: {done.stdout.strip()[-700:]}")
        return self.cpu_ns() - before - self.idle * took * 1e9, took


class Nodes(Side):
    """A cluster that is founded anew after each node has had its round."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.found()
        super().__init__(self.processes, self.ports)

    def found(self) -> None:
        self.stack.close()
        cluster = self.stack.enter_context(torc_cluster.Cluster(NODES, ["--threads", 1, "--copies", 2]))
        self.processes = [node.process for node in cluster.nodes]
        self.ports = [node.port for node in cluster.nodes]
        time.sleep(IDLE_SECONDS)  # nodes that have just formed are not idle yet

    def run(self, words: list[str], arguments: list[str], number: int) -> tuple[float, float]:
        if number > 0 and number % NODES == 0:
            self.found()
        return super().run(words, arguments, number)


def measure(options, sides, program, names):
    what, target = NAMES[names]
    words, tag = PROGRAMS[program]
    arguments = [str(options.jobs)] + ([tag] if names == "tag" else [])
    figures = {name: {"cpu_us": 0, "jobs_per_second": 0} for name in sides}
    row = Row(f"{program}-{names}", f"CPU of redis's: {program}, {what}", None, target=target,
              figures=figures)
    try:
        for number in range(options.rounds):
            for name, side in sides.items():
                cpu_ns, took = side.run(words, arguments, number)
                figures[name]["cpu_us"] += cpu_ns / 1e3 / options.jobs / options.rounds
                figures[name]["jobs_per_second"] += options.jobs / took / options.rounds
    except servers.Failed as failure:
        print(f"\n{failure}")
        row.missing = "failed"
        return row
    row.value = figures["cluster"]["cpu_us"] / figures["redis"]["cpu_us"]
    row.table = [["", "CPU us a job", "jobs a second"]] + [
        [name, f"{seen['cpu_us']:.0f}", f"{seen['jobs_per_second']:.0f}"] for name, seen in figures.items()]
    return row


def parse():
    parser = argparse.ArgumentParser(prog="./dev bench jobs", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=PROGRAMS, help="this program (all)")
    parser.add_argument("--names", choices=NAMES, help="default names, or a hash tag (both)")
    parser.add_argument("--jobs", type=rows.count, help="in each run (3000)")
    rows.add_run_options(parser, 3, shown="mean")
    options = parser.parse_args()
    options.jobs = options.jobs or (50 if options.quick else 3000)
    options.rounds = options.rounds or (1 if options.quick else 3)
    return options


def main():
    options = parse()
    print(textwrap.fill(f"{servers.machine()}; means of {options.rounds} rounds of {options.jobs} jobs",
                        rows.WIDTH))
    shown = []
    with servers.start_redis(cores=servers.ALL_CORES) as redis, contextlib.ExitStack() as stack:
        sides = {"redis": Side([redis.process], [redis.port]), "cluster": Nodes(stack)}
        print("idle, as a share of a core:",
              ", ".join(f"{name} {side.idle:.1%}" for name, side in sides.items()))
        for program in [options.only] if options.only else PROGRAMS:
            for names in [options.names] if options.names else NAMES:
                shown.append(measure(options, sides, program, names))
                rows.print_group(f"{program}, {NAMES[names][0]}", shown[-1:])
    rows.finish(options, servers.machine(), shown)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (servers.Failed, subprocess.TimeoutExpired, OSError) as error:
        sys.exit(f"jobs.py: {error}")
