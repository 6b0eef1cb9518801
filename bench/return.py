#!/usr/bin/python3
"""What it takes to bring a node back, beside a replica of Valkey.

Three nodes have one worker each, two copies, and values of 200 bytes. Valkey's
primary and its replica have as many keys as one node. Clients send one SET to
nine GETs at a fixed rate, to the servers that stay. All share the cores.
--only takes:

  frozen   the node stands still for --seconds
  empty    it is killed, and starts without keys; for Valkey, a full sync
  away     it stands still while a tenth of the keys change
  dies     halfway through its refill, a sender is killed and starts again
  flash    it has ten times its memory on flash, stops in order, and starts

A node's data is the names and values of its keys. Times and latencies count
from the node's return until every slot has its copies. No key may be lost,
except when the sender dies. A million --keys need 0.7 GB of memory.
"""

import abc
import contextlib
import dataclasses
import pathlib
import signal
import tempfile
import time
from collections.abc import Callable, Iterator

import flash
import harness
import servers
from report import Report
from servers import Figures, Target, Words, torc_cluster

SIZE = 200
CHANGED_SHARE = 0.1
FLASH_PER_MEMORY = 10
HALF_REFILL_SECONDS = 2  # before the sender dies; slow enough that the middle is not missed
FROZEN, EMPTY, AWAY = "frozen", "restarted empty", "away while 10 % of the keys change"
DIES, FLASH = "the sender dies", "ten times the memory on flash, orderly restart"


@dataclasses.dataclass
class Return:
    seconds: float
    sent_share: float  # of the node's data
    p99_ms: float


def wait_until(condition: Callable[[], object], what: str) -> None:
    torc_cluster.wait_until(condition, servers.LIMIT_SECONDS, what)


def p99_ms(figures: Figures) -> float:
    return float(max(kind["p99_us"] for kind in figures["latency"].values()) / 1000)


class System(abc.ABC):
    """Servers with data, of which one goes away and returns."""

    def __init__(self, options: harness.Options, staying: Target, keys: int, size: int) -> None:
        self.options, self.staying, self.keys = options, staying, keys
        self.key_bytes = len(f"key:{keys - 1}") + size
        self.data: Words = ["--keys", keys, "--size", size]
        self.load: Words = [*self.data, "--clients", 50, "--rate", options.rate]

    @abc.abstractmethod
    def freeze(self) -> None:
        """Returns when the others serve without the node."""

    @abc.abstractmethod
    def thaw(self) -> None: ...

    @abc.abstractmethod
    def kill(self) -> None:
        """Returns when the others serve without the node."""

    @abc.abstractmethod
    def start(self) -> None: ...

    @abc.abstractmethod
    def wait_whole(self) -> None: ...

    @abc.abstractmethod
    def sent_bytes(self) -> int:
        """By the servers that stay, so far."""

    @abc.abstractmethod
    def keys_of_node(self) -> int: ...

    def prepare_freeze(self) -> None:
        """Undoes what an earlier freeze has left behind."""

    def drop_link(self) -> None:
        """As after a long absence."""

    def measure_return(self, bring_back: Callable[[], None]) -> Return:
        keys = self.staying.command("DBSIZE")
        with self.staying.under_load(*self.load) as figures:
            sent, began = self.sent_bytes(), time.monotonic()
            bring_back()
            self.wait_whole()
            seconds, sent = time.monotonic() - began, self.sent_bytes() - sent
        if (left := self.staying.command("DBSIZE")) < keys:
            raise servers.Failed(f"after a return, {left} of {keys} keys are left")
        return Return(seconds, sent / (self.keys_of_node() * self.key_bytes), p99_ms(figures))

    def frozen(self) -> Return:
        self.prepare_freeze()
        with self.staying.under_load(*self.load, may_fail=True):
            until = time.monotonic() + self.options.seconds
            self.freeze()
            time.sleep(max(0, until - time.monotonic()))
        return self.measure_return(self.thaw)

    def empty(self) -> Return:
        self.kill()
        return self.measure_return(self.start)

    def away(self) -> Return:
        self.prepare_freeze()
        self.freeze()
        self.drop_link()
        self.change_keys()
        return self.measure_return(self.thaw)

    def change_keys(self) -> None:
        """Gives every tenth key a value that it has never had."""
        value, digits = str(time.time_ns()).ljust(SIZE, "v"), len(str(self.keys - 1))
        numbers = range(0, self.keys, round(1 / CHANGED_SHARE))
        with self.staying.connect() as raw:
            for first in range(0, len(numbers), 1000):
                names = (f"key:{number:0{digits}}" for number in numbers[first:first + 1000])
                raw.command("MSET", *(word for name in names for word in (name, value)))


class Valkey(System):
    def __init__(self, options: harness.Options, primary: Target, replica: servers.Server) -> None:
        super().__init__(options, primary, options.keys * 2 // 3, SIZE)
        self.replica = replica

    def freeze(self) -> None:
        torc_cluster.suspend(self.replica.process)

    def thaw(self) -> None:
        self.replica.process.send_signal(signal.SIGCONT)

    def drop_link(self) -> None:
        self.staying.command("CLIENT", "KILL", "TYPE", "replica")

    def kill(self) -> None:
        self.replica.process.kill()
        self.replica.process.wait()
        (self.replica.folder / "dump.rdb").unlink(missing_ok=True)

    def start(self) -> None:
        self.replica.start()

    def wait_whole(self) -> None:
        offset = int(self.staying.info("replication")["master_repl_offset"])

        def has_caught_up() -> bool:
            info = self.replica.info("replication")
            return info["master_link_status"] == "up" and int(info["slave_repl_offset"]) >= offset

        wait_until(has_caught_up, "the replica has its primary's data")

    def sent_bytes(self) -> int:
        return int(self.staying.info("stats")["total_net_repl_output_bytes"])

    def keys_of_node(self) -> int:
        return int(self.replica.command("DBSIZE"))


class Torc(System):
    def __init__(self, options: harness.Options, cluster: torc_cluster.Cluster, keys: int, size: int) -> None:
        self.cluster, self.others, self.node = cluster, cluster.nodes[:2], cluster[2]
        super().__init__(options, Target([], [(node.host, node.port) for node in self.others]), keys, size)
        self.was_frozen = False

    def wait_missed(self) -> None:
        wait_until(lambda: all(self.cluster.info(node)["cluster_nodes_down"] == "1" for node in self.others),
                   "the node is missed")

    def prepare_freeze(self) -> None:
        """The voters keep a process out for a while if it fails again soon."""
        if self.was_frozen:
            self.empty()

    def freeze(self) -> None:
        self.was_frozen = True
        self.node.pause()
        self.wait_missed()

    def thaw(self) -> None:
        self.node.resume()

    def kill(self) -> None:
        self.node.kill_process()
        self.wait_missed()

    def start(self) -> None:
        self.was_frozen = False
        self.node.start()

    def wait_whole(self) -> None:
        wanted = {"cluster_nodes_down": "0", "cluster_nodes_syncing": "0"}
        wait_until(lambda: wanted.items() <= self.cluster.info(self.others[0]).items(),
                   "every slot has its copies")

    def sent_bytes(self) -> int:
        return sum(migration_counter(node, "migration_bytes_sent") for node in self.others)

    def keys_of_node(self) -> int:
        return sum(keys_by_slot(self.node))

    def orderly_restart(self) -> Return:
        self.node.terminate(servers.LIMIT_SECONDS)
        self.wait_missed()
        return self.measure_return(self.start)

    def lose_sender(self) -> tuple[int, int]:
        """The keys of the slots that the sender had finished, and how many of them are lost."""
        third, sender = self.others
        self.kill()
        half = self.keys // 6  # the sender shares a third of the keys with the node
        sender.ask("CONFIG", "SET", "migration-rate", half * self.key_bytes // HALF_REFILL_SECONDS)
        until = migration_counter(sender, "migration_keys_sent") + half
        self.start()
        wait_until(lambda: migration_counter(sender, "migration_keys_sent") >= until, "half is sent")
        sender.ask("CONFIG", "SET", "migration-rate", 1)
        elsewhere = keys_by_slot(third)
        finished = [0 if other else keys for keys, other in zip(keys_by_slot(self.node), elsewhere)]
        time.sleep(0.5)  # for the confirms of the last slots
        sender.kill_process()
        sender.start()
        self.wait_whole()
        return sum(finished), sum(max(0, had - has) for had, has in zip(finished, keys_by_slot(self.node)))


def migration_counter(node: torc_cluster.Node, name: str) -> int:
    return int(torc_cluster.parse_info(node.ask("INFO", "migration"))[name])


def keys_by_slot(node: torc_cluster.Node) -> list[int]:
    slots = range(torc_cluster.SLOT_COUNT)
    with node.raw(limit=servers.LIMIT_SECONDS) as raw:
        raw.send(b"".join(torc_cluster.encode("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in slots))
        return [raw.reply() for _ in slots]


@contextlib.contextmanager
def running(cluster: torc_cluster.Cluster) -> Iterator[torc_cluster.Cluster]:
    """Kills the nodes at the end, because an orderly stop would hand all data over."""
    with cluster:
        try:
            yield cluster
        finally:
            for node in cluster.running():
                node.kill()


def start_valkey(options: harness.Options, stack: contextlib.ExitStack, program: str) -> Valkey:
    unlimited = ["--client-output-buffer-limit", "replica 0 0 0"]  # so that the replica follows the fill
    primary = stack.enter_context(servers.start_release(program, *unlimited, cores=servers.ALL_CORES))
    replica = stack.enter_context(servers.start_release(
        program, "--replicaof", *primary.addresses[0], cores=servers.ALL_CORES))
    servers.wait_replicates(replica)
    valkey = Valkey(options, primary, replica)
    primary.fill(valkey.keys, SIZE)
    valkey.wait_whole()
    return valkey


def start_torc(options: harness.Options, stack: contextlib.ExitStack) -> Torc:
    cluster = stack.enter_context(running(torc_cluster.Cluster(3, servers.cluster_options())))
    servers.cluster_target(cluster, direct=True).fill(options.keys, SIZE)
    return Torc(options, cluster, options.keys, SIZE)


def measure_flash(options: harness.Options) -> list[Return]:
    sizes = harness.Options(**vars(options), flash_megabytes=2 * FLASH_PER_MEMORY * options.megabytes)
    with tempfile.TemporaryDirectory(prefix="torc-bench.", dir=options.dir.resolve()) as folder:
        setup = flash.Setup(sizes, pathlib.Path(folder))
        keys = (1 if options.quick else FLASH_PER_MEMORY) * setup.memory // flash.SIZE * 3 // 2
        with running(flash.FlashCluster(setup, folder)) as cluster:
            setup.load(servers.cluster_target(cluster, direct=True), keys)
            torc = Torc(options, cluster, keys, flash.SIZE)
            return [torc.orderly_restart() for _ in range(options.rounds)]


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    all_ways = {FROZEN: System.frozen, EMPTY: System.empty, AWAY: System.away}
    ways = {label: way for label, way in all_ways.items() if report.wants(label)}
    rows: dict[str, dict[str, list[Return]]] = {label: {} for label in ways}
    calm_p99_ms = {}

    def play(name: str, system: System) -> None:
        calm_p99_ms[name] = p99_ms(system.staying.bench(*system.load, "--seconds", options.seconds / 2))
        for _ in range(options.rounds):
            for label, way in ways.items():
                rows[label].setdefault(name, []).append(way(system))

    # The servers take no turns, because at ten times the keys they would not fit the memory together.
    for name, program in options.releases.items() if ways else ():
        play(name, start_valkey(options, stack, program))
        stack.close()
    if ways or report.wants(DIES):
        torc = start_torc(options, stack)
        play("Torc", torc)
        if report.wants(DIES):
            report.table("keys of finished slots", ["before", "lost"])
            report.row(DIES, dict(zip(report.columns, torc.lose_sender())))
        stack.close()
    try:
        if report.wants(FLASH):
            rows[FLASH] = {"Torc": measure_flash(options)}
    finally:  # the other rows have taken long
        show(report, [*options.releases, "Torc"], rows, calm_p99_ms)


def show(report: Report, columns: list[str], rows: dict[str, dict[str, list[Return]]],
         calm_p99_ms: dict[str, float]) -> None:
    def table(title: str, figure: Callable[[Return], float], unit: str = "") -> None:
        report.table(title, columns)
        for label, seen in rows.items():
            report.medians(label, {name: list(map(figure, rounds)) for name, rounds in seen.items()}, unit)

    table("bytes sent, as a share of the node's data", lambda each: each.sent_share)
    table("time until all copies are back", lambda each: each.seconds, "s")
    if EMPTY in rows:
        full_sync = report.figures[report.title][EMPTY][columns[0]]
        table(f"the same, against the full sync of {columns[0]}", lambda each: each.seconds / full_sync)
    table("p99 of the clients", lambda each: each.p99_ms, "ms")
    if rows and calm_p99_ms:
        report.row("while all are up", calm_p99_ms, "ms")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.peers(servers.VALKEY)
    benchmark.rounds(1, 1)
    benchmark.size("keys", "in the cluster", 3_000_000, 500_000, 30_000)
    benchmark.size("seconds", "for which the node is frozen", 5, 5, 0.2, harness.seconds)
    benchmark.size("rate", "requests a second", 2000, 2000, 500)
    benchmark.size("megabytes", "of memory of each node with flash", 64, 48, 48)
    benchmark.size("load-rate", "MB a second at which the flash is filled", 60, 60, 30)
    benchmark.only()
    benchmark.add_argument("--dir", type=pathlib.Path, default="/var/tmp",
                           help="a folder for the flash files, which take 60 times --megabytes (/var/tmp)")
    benchmark.run(measure)
