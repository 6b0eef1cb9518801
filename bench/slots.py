#!/usr/bin/python3
"""Scripts, transactions and waits over many slots: ./dev bench slots.

Three nodes with two copies and one worker each. Keys have no hash tags.
CPU is that of all server processes, user and system.

  script   CPU of a script that deletes 2000 jobs, against one of 200
  beside   other clients read and write in the slots of a script of 5000 keys
  readers  CPU of 48 MULTIs of 1200 HGETs: from 16 clients, against one
  queue    jobs a second of one queue, with a round trip of 1 ms between
           nodes: 16 clients against one. It needs root, for network namespaces
  waiters  CPU for 300 workers in BRPOP of 270 queues, idle and with 200 jobs
           a second, against one redis-server, or the server of --peer
"""

import argparse
import concurrent.futures
import contextlib
import functools
import itertools
import random
import selectors
import sys
import textwrap
import time
from collections.abc import Callable, Sequence
from typing import Any

import rows
import servers
from rows import Row
from servers import torc_cluster

import netns  # servers has put its folder into the path

NODES = 3
ARGUMENTS = ["--threads", 1, "--copies", 2]
CLIENTS = 16
LIMIT_SECONDS = 120  # for a reply
ROUND_TRIP_MS = 1
BLOCK_SECONDS = 2
JOBS_PER_SECOND = 200

DRAIN = """local count = 0
for _, id in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do
    if redis.call('HGET', 'job:' .. id, 'data') then
        count = count + redis.call('DEL', 'job:' .. id)
    end
end
redis.call('DEL', KEYS[1])
return count"""
QUEUE_KEYS = ("queue:id", "queue:wait", "queue:active", "queue:done", "queue:events")
ADD_JOB = """local id = redis.call('INCR', KEYS[1])
redis.call('HSET', 'queue:job:' .. id, 'data', 'x')
redis.call('LPUSH', KEYS[2], id)
redis.call('XADD', KEYS[5], 'MAXLEN', '~', 1000, '*', 'added', id)"""
TAKE_JOB = """local id = redis.call('RPOPLPUSH', KEYS[2], KEYS[3])
redis.call('XADD', KEYS[5], 'MAXLEN', '~', 1000, '*', 'active', id)
return {id, redis.call('HGET', 'queue:job:' .. id, 'data')}"""
FINISH_JOB = """redis.call('LREM', KEYS[3], -1, ARGV[1])
redis.call('DEL', 'queue:job:' .. ARGV[1])
redis.call('ZADD', KEYS[4], ARGV[1], ARGV[1])
redis.call('XADD', KEYS[5], 'MAXLEN', '~', 1000, '*', 'done', ARGV[1])"""

Options = argparse.Namespace
Raw = torc_cluster.Raw
Cluster = torc_cluster.Cluster


def ask(raw: Raw, *commands: Sequence[object]) -> Any:
    """Sends all of them at once, and returns the last reply."""
    raw.send(b"".join(torc_cluster.encode(*words) for words in commands))
    replies = [raw.reply() for _ in commands]
    for reply in replies:
        if isinstance(reply, Exception):
            raise servers.Failed(f"a server has answered: {reply}")
    return replies[-1]


def in_parallel(works: Sequence[Callable[[], Any]]) -> list[Any]:
    with concurrent.futures.ThreadPoolExecutor(len(works)) as pool:
        return [future.result() for future in [pool.submit(work) for work in works]]


def cpu_ms(processes: Sequence[Any]) -> float:
    return sum(servers.cpu_ns(process) for process in processes) / 1e6


def processes_of(cluster: Cluster) -> list[Any]:
    return [node.process for node in cluster.nodes]


def ratio(figure: float, base: float) -> float:
    return figure / max(base, 1e-3)  # the kernel may not have counted any CPU in a short run


def ratio_row(name: str, what: str, unit: str, seen: dict[str, dict[str, float]], **target: Any) -> Row:
    """The second figure against the first."""
    base, other = (figures[unit] for figures in seen.values())
    table = [["", unit]] + [[side, f"{figures[unit]:.1f}"] for side, figures in seen.items()]
    return Row(name, what, ratio(other, base), table=table, figures=seen, **target)


# ---------------------------------------------------------------------------------- a long script

def add_jobs(raw: Raw, count: int) -> None:
    for first in range(0, count, 500):
        ids = range(first, min(first + 500, count))
        ask(raw, *(("HSET", f"job:{id_}", "data", "x") for id_ in ids), ("RPUSH", "jobs", *ids))


def drain(raw: Raw, count: int) -> None:
    if ask(raw, ("EVAL", DRAIN, 1, "jobs")) != count:
        raise servers.Failed("the script has not deleted all jobs")


def script(options: Options, cluster: Cluster) -> list[Row]:
    def run(count: int) -> dict[str, float]:
        with cluster[0].raw(limit=LIMIT_SECONDS) as raw:
            add_jobs(raw, count)
            ask(raw, ("DBSIZE",))
            before = cpu_ms(processes_of(cluster))
            drain(raw, count)
            ask(raw, ("DBSIZE",))  # it waits until the commit has reached all slots
            return {"CPU ms": cpu_ms(processes_of(cluster)) - before}

    few = 5 if options.quick else 200
    seen = rows.medians(options.rounds, {f"{count} jobs": functools.partial(run, count)
                                         for count in (few, 10 * few)})
    return [ratio_row("script", "CPU of a script with ten times the calls", "CPU ms", seen, target=12)]


def beside(options: Options, cluster: Cluster) -> list[Row]:
    count = 50 if options.quick else 5000

    def probe(ended: Callable[[], bool], name: str, *rest: str) -> dict[str, float]:
        """Each key is in a slot of the script, which does not touch it."""
        rng = random.Random(name)
        seen = {"requests": 0, "longest ms": 0.0, "errors": 0}
        with cluster[1].raw(limit=LIMIT_SECONDS) as raw:
            while seen["requests"] == 0 or not ended():
                began = time.monotonic()
                reply = raw.command(name, f"{{job:{rng.randrange(count)}}}:{name}", *rest)
                seen["longest ms"] = max(seen["longest ms"], 1e3 * (time.monotonic() - began))
                seen["errors"] += isinstance(reply, Exception)
                seen["requests"] += 1
                time.sleep(0.001)
        return seen

    runs = []
    for _ in range(options.rounds):
        with cluster[0].raw(limit=LIMIT_SECONDS) as raw, concurrent.futures.ThreadPoolExecutor(1) as pool:
            add_jobs(raw, count)
            running = pool.submit(drain, raw, count)
            runs.append(in_parallel([functools.partial(probe, running.done, "GET"),
                                     functools.partial(probe, running.done, "SET", "x")]))
            running.result()
    seen = {name: {"requests": sum(one["requests"] for one in probes),
                   "longest ms": max(one["longest ms"] for one in probes),
                   "errors": sum(one["errors"] for one in probes)}
            for name, probes in zip(("GET", "SET"), zip(*runs))}
    table = [["", *seen["GET"]]] + [[name, *(f"{figure:.0f}" for figure in figures.values())]
                                    for name, figures in seen.items()]
    return [Row("beside-read", "beside a long script: longest read", seen["GET"]["longest ms"], unit=" ms",
                form=".0f", target=50, table=table, figures=seen),
            Row("beside-errors", "beside a long script: errors", sum(one["errors"] for one in seen.values()),
                form=".0f", target=0)]


# ---------------------------------------------------------------------------------- many clients

def by_clients(options: Options, run: Callable[[int], dict[str, float]]) -> dict[str, dict[str, float]]:
    return rows.medians(options.rounds, {"1 client": functools.partial(run, 1),
                                         f"{CLIENTS} clients": functools.partial(run, CLIENTS)})


def readers(options: Options, cluster: Cluster) -> list[Row]:
    keys = [f"token:{number}" for number in range(20 if options.quick else 1200)]
    transaction = [("MULTI",), *(("HGET", key, "count") for key in keys), ("EXEC",)]
    with cluster[0].raw(limit=LIMIT_SECONDS) as raw:
        ask(raw, *(("HSET", key, "count", 1) for key in keys))

    def read(numbers: range) -> None:
        with cluster[0].raw(limit=LIMIT_SECONDS) as raw:
            for _ in numbers:
                if ask(raw, *transaction) != [b"1"] * len(keys):
                    raise servers.Failed("a MULTI has read other values")

    def run(clients: int) -> dict[str, float]:
        before = cpu_ms(processes_of(cluster))
        in_parallel([functools.partial(read, range(first, 3 * CLIENTS, clients)) for first in range(clients)])
        return {"CPU ms": cpu_ms(processes_of(cluster)) - before}

    seen = by_clients(options, run)
    return [ratio_row("readers", f"CPU of read-only MULTIs: {CLIENTS} clients to one", "CPU ms", seen,
                      target=1.3)]


def do_jobs(raw: Raw, until: float) -> int:
    """Adds, takes and finishes one job after the other; how many."""
    done = 0
    while done == 0 or time.monotonic() < until:
        ask(raw, ("EVAL", ADD_JOB, len(QUEUE_KEYS), *QUEUE_KEYS))
        id_, _ = ask(raw, ("EVAL", TAKE_JOB, len(QUEUE_KEYS), *QUEUE_KEYS))
        ask(raw, ("EVAL", FINISH_JOB, len(QUEUE_KEYS), *QUEUE_KEYS, id_))
        done += 1
    return done


def round_trip_ms(cluster: Cluster) -> float:
    """The least that a PING from one node's namespace to another node takes."""
    with cluster[0].namespace:
        raw = Raw(cluster[1].port, host=cluster[1].host)
    took = []
    with raw:
        for _ in range(50):
            began = time.monotonic()
            raw.command("PING")
            took.append(1e3 * (time.monotonic() - began))
    return min(took)


def queue(options: Options, _: Cluster) -> list[Row]:
    what = f"jobs a second of one queue: {CLIENTS} clients to one"

    def run(cluster: Cluster, clients: int) -> dict[str, float]:
        with contextlib.ExitStack() as stack:
            raws = [stack.enter_context(cluster[0].raw(limit=LIMIT_SECONDS)) for _ in range(clients)]
            began = time.monotonic()
            done = in_parallel([functools.partial(do_jobs, raw, began + options.seconds / 2) for raw in raws])
            took = time.monotonic() - began
        return {"jobs a second": sum(done) / took}

    try:
        with netns.Network(NODES) as network, netns.NetCluster(network, ARGUMENTS) as cluster:
            network.everywhere(delay_ms=ROUND_TRIP_MS / 2)
            took_ms = round_trip_ms(cluster)
            seen = by_clients(options, functools.partial(run, cluster))
    except netns.CannotMakeNetwork as error:
        print("\n" + textwrap.fill(str(error), rows.WIDTH))
        return [Row("queue", what, None, at_least=1.0, missing="no network")]
    return [ratio_row("queue", what, "jobs a second", seen, at_least=1.0),
            Row("queue-round-trip", "round trip between its nodes", took_ms, unit=" ms")]


# ---------------------------------------------------------------------------------- waiting

class Workers:
    """Clients that send the same BRPOP again and again, spread over the ports."""

    def __init__(self, stack: contextlib.ExitStack, ports: list[int], options: Options) -> None:
        self.queues = [f"queue:{number}" for number in range(27 if options.quick else 270)]
        self.timeout = 0.1 if options.quick else BLOCK_SECONDS
        self.request = torc_cluster.encode("BRPOP", *self.queues, self.timeout)
        self.selector = stack.enter_context(selectors.DefaultSelector())
        self.producer = stack.enter_context(Raw(ports[0], LIMIT_SECONDS))
        self.pushed: list[float] = []  # when, by job
        self.delays: list[float] = []
        count = 6 if options.quick else 300
        for port in itertools.islice(itertools.cycle(ports), count):
            raw = stack.enter_context(Raw(port, LIMIT_SECONDS))
            self.selector.register(raw.socket, selectors.EVENT_READ, raw)
            raw.send(self.request)
            self.work_until(time.monotonic() + self.timeout / count)  # so that they do not time out at once

    def work_until(self, end: float) -> None:
        while True:
            for key, _ in self.selector.select(max(0, end - time.monotonic())):
                job = key.data.reply()
                if isinstance(job, Exception):
                    raise servers.Failed(f"BRPOP was answered with: {job}")
                if job is not None:
                    self.delays.append(time.monotonic() - self.pushed[int(job[1])])
                key.data.send(self.request)
            if time.monotonic() >= end:
                return

    def do_jobs(self, count: int) -> None:
        rng = random.Random(count)
        began = time.monotonic()
        for number in range(count):
            self.pushed.append(time.monotonic())
            ask(self.producer, ("LPUSH", rng.choice(self.queues), len(self.pushed) - 1))
            self.work_until(began + (number + 1) / JOBS_PER_SECOND)
        while len(self.delays) < len(self.pushed):
            if time.monotonic() > self.pushed[-1] + LIMIT_SECONDS:
                raise servers.Failed("a job was not delivered")
            self.work_until(time.monotonic() + 0.001)


def measure_workers(options: Options, processes: list[Any], ports: list[int]) -> dict[str, float]:
    def share(work: Callable[[], None]) -> float:
        before, began = cpu_ms(processes), time.monotonic()
        work()
        return (cpu_ms(processes) - before) / (time.monotonic() - began) / 10

    with contextlib.ExitStack() as stack:
        workers = Workers(stack, ports, options)
        idle = share(lambda: workers.work_until(time.monotonic() + options.seconds))
        busy = share(lambda: workers.do_jobs(max(1, int(options.seconds * JOBS_PER_SECOND))))
    delays_ms = sorted(1e3 * delay for delay in workers.delays)
    return {"idle, % of a core": idle, "with jobs": busy,
            "job's delay, p50 ms": delays_ms[len(delays_ms) // 2],
            "p99": delays_ms[len(delays_ms) * 99 // 100]}


def waiters(options: Options, cluster: Cluster) -> list[Row]:
    name = options.peer[0] if options.peer else "redis"
    with servers.start_peer(*options.peer[1:]) if options.peer else servers.start_redis() as peer:
        seen = {name: measure_workers(options, [peer.process], [peer.port])}
    ours = measure_workers(options, processes_of(cluster), [node.port for node in cluster.nodes])
    idle, busy = (ratio(ours[head], seen[name][head]) for head in ("idle, % of a core", "with jobs"))
    seen["cluster"] = ours
    table = [["", *ours]] + [[side, *(f"{figure:.1f}" for figure in figures.values())]
                             for side, figures in seen.items()]
    return [Row("waiters-idle", f"CPU of {name}'s: BRPOP, idle", idle, target=4, table=table, figures=seen),
            Row("waiters-jobs", f"CPU of {name}'s: BRPOP, with jobs", busy, target=4)]


GROUPS = {"script": script, "beside": beside, "readers": readers, "queue": queue, "waiters": waiters}


def parse() -> Options:
    parser = argparse.ArgumentParser(prog="./dev bench slots", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=GROUPS, default=list(GROUPS), metavar="ROW",
                        help="of the rows above (all)")
    parser.add_argument("--peer", metavar="NAME=PORT:COMMAND", type=rows.peer,
                        help="compare the waiters with this server, which COMMAND starts at PORT")
    parser.add_argument("--seconds", type=rows.seconds, help="length of each timed measurement (4)")
    rows.add_run_options(parser, 3)
    options = parser.parse_args()
    options.seconds = options.seconds or (0.1 if options.quick else 4)
    options.rounds = options.rounds or (1 if options.quick else 3)
    return options


def main() -> int:
    options = parse()
    print(textwrap.fill(f"{servers.machine()}; medians of {options.rounds} rounds", rows.WIDTH))
    shown = []
    with Cluster(NODES, ARGUMENTS) as cluster:
        for name in options.only:
            made = GROUPS[name](options, cluster)
            rows.print_group(name, made)
            shown += made
    rows.finish(options, servers.machine(), shown)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (servers.Failed, OSError, EOFError) as error:
        sys.exit(f"slots.py: {error}")
