"""Starts what is measured, on ports and in folders of its own, and runs torc-bench at it."""

import contextlib
import dataclasses
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "cluster" / "support"))

import bad_machines  # noqa: E402, F401 (found by the line above)
import counters  # noqa: E402, F401
import netns  # noqa: E402
import recovery  # noqa: E402, F401
import slow_disks  # noqa: E402, F401
import thinned_containers  # noqa: E402, F401
import torc_cluster  # noqa: E402

VALKEY, REDIS = "valkey 9.1", "redis 8.8"
SERVER_CORE, LOAD_CORE, ALL_CORES = "0", "1", ""
LOOPBACK = "127.0.0.1"
VALUE_SIZE = 64
LIMIT_SECONDS = 600  # for whatever takes as long as the data is large
WRONG_DATA = 4  # the exit status of torc-bench --check after a lost write or a stale read
LEAD_SECONDS = 0.3  # for which a load runs before the event beside it begins
REST_SECONDS = 1  # after which a server counts as one that never rests
RING = torc_cluster.BUILD / "client" / "torc-ring"

Words = Sequence[object]
Process = subprocess.Popen[Any]
Figures = dict[str, Any]  # the JSON report of torc-bench


class Failed(Exception):
    """A measurement that could not be made; the text says why."""


def find_release(release: str) -> str:
    done = subprocess.run([ROOT / "tools" / "control_redis.sh", *release.split()], stdout=subprocess.PIPE,
                          text=True, check=False)
    if done.returncode != 0:
        raise Failed(f"found no {release}; --server names another")
    return done.stdout.rstrip("\n")


def name_of(program: str) -> str:
    """As in "Valkey 9.1"."""
    said = subprocess.run([program, "--version"], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=60, check=False).stdout
    match = re.match(r"(\w+) server v=(\d+\.\d+)", said)
    if match is None:
        raise Failed(f"'{program}' is no valkey-server or redis-server")
    return f"{match[1]} {match[2]}"


def memcached_name() -> str:
    """As in "memcached 1.6.18"."""
    return subprocess.check_output(["memcached", "--version"], text=True).strip()


def machine() -> str:
    system = os.uname()
    node = os.path.relpath(torc_cluster.NODE, ROOT)
    return f"{system.sysname} {system.release} {system.machine}, {os.cpu_count()} cores; {node}"


def pinned(cores: str) -> list[str]:
    if cores and not {int(SERVER_CORE), int(LOAD_CORE)} <= os.sched_getaffinity(0):
        raise Failed("cores 0 and 1 are needed: one for the server, one for the load")
    return ["taskset", "-c", cores] if cores else []


def cpu_ns(process: Process) -> int:
    """Of all its threads so far, user and system."""
    total = 0
    for task in pathlib.Path(f"/proc/{process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has just ended
            total += int((task / "schedstat").read_text().split()[0])
    return total


def is_running(process: Process) -> bool:
    """Whether one of its threads has a core, or waits for one."""
    for task in pathlib.Path(f"/proc/{process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has just ended
            if b") R " in (task / "stat").read_bytes():
                return True
    return False


def commands(*texts: str) -> list[str]:
    """The options by which torc-bench sends these as one operation."""
    return [word for text in texts for word in ("--command", text)]


@dataclasses.dataclass
class Target:
    """A server or a cluster, as its clients see it."""

    processes: list[Process]
    addresses: list[tuple[str, int]]
    options: Words = ()  # of torc-bench
    runner: Words = ()  # the words before it
    namespace: netns.Namespace | None = None  # of the clients

    def cpu_ns(self) -> int:
        return sum(map(cpu_ns, self.processes))

    def cpu_ns_at_rest(self) -> int:
        """For short measurements: the kernel's count for a thread lags until that thread sleeps."""
        deadline = time.monotonic() + REST_SECONDS
        while any(map(is_running, self.processes)) and time.monotonic() < deadline:
            time.sleep(0.0002)
        return self.cpu_ns()

    def resident_bytes(self) -> int:
        pages = (pathlib.Path(f"/proc/{each.pid}/statm").read_text().split()[1] for each in self.processes)
        return os.sysconf("SC_PAGE_SIZE") * sum(map(int, pages))

    def connect(self) -> torc_cluster.Raw:
        host, port = self.addresses[0]
        with self.namespace or contextlib.nullcontext():
            return torc_cluster.Raw(port, LIMIT_SECONDS, host)

    def command(self, *words: object) -> Any:
        with self.connect() as raw:
            reply = raw.attempt(*words)
        if isinstance(reply, Exception):
            raise Failed(f"{words[0]} was answered with: {reply}")
        return reply

    def info(self, *sections: str) -> dict[str, str]:
        return dict(torc_cluster.parse_info(self.command("INFO", *sections)))

    def _start_bench(self, words: Words, errors: int = subprocess.PIPE) -> Process:
        inside = ["ip", "netns", "exec", self.namespace.name] if self.namespace else []
        addresses = ",".join(f"{host}:{port}" for host, port in self.addresses)
        line = [*inside, *self.runner, torc_cluster.BENCH, "-s", addresses, "--json", "-",
                "--size", VALUE_SIZE, "--no-load", *self.options, *words]
        return subprocess.Popen(list(map(str, line)), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=errors, text=True)

    def bench(self, *words: object, may_fail: bool = False) -> Figures:
        """Runs torc-bench. "cpu_us" is added: what the servers took for an operation."""
        before = self.cpu_ns()
        with self._start_bench(words) as load:
            try:
                figures = figures_of(*load.communicate(), load.returncode, may_fail)
            finally:
                load.kill()
        return figures | {"cpu_us": (self.cpu_ns() - before) / 1e3 / max(1, figures["operations"])}

    @contextlib.contextmanager
    def under_load(self, *words: object, may_fail: bool = False) -> Iterator[Figures]:
        """Runs torc-bench during the block. Its figures are there afterwards."""
        figures: Figures = {}
        with Terminal() as terminal, self._start_bench([*words, "--seconds", 86400], terminal.fd) as load:
            try:
                # It first reads its files, connects, and waits for the INFO of each server.
                torc_cluster.wait_until(lambda: load.poll() is not None or "measuring" in terminal.lines,
                                        LIMIT_SECONDS, "torc-bench measures")
                time.sleep(LEAD_SECONDS * torc_cluster.PATIENCE)
                yield figures
                load.send_signal(signal.SIGINT)
                out, _ = load.communicate()
                figures |= figures_of(out, terminal.finish(), load.returncode, may_fail)
            finally:
                load.kill()

    def fill(self, keys: int, size: int = VALUE_SIZE) -> None:
        """Writes the keys that torc-bench uses with --keys."""
        self.bench("--keys", keys, "--size", size, "--load", "--seconds", 0, "--clients", 4)

    def read_everywhere(self, quick: bool) -> None:
        """Reads in every slot at each address, unless `quick`: a replica forwards its first read there."""
        times = 1000 if quick else 20 * torc_cluster.SLOT_COUNT
        for address in self.addresses:
            dataclasses.replace(self, addresses=[address]).repeat("GET __key__", times)

    def repeat(self, command: str, times: int, *words: object) -> Figures:
        """Its __key__ is nearly always a new one. It has 10 bytes, unless `words` change the prefix."""
        return self.bench(*commands(command), "--key-prefix", "k", "--keys", 10**9, "--requests", times,
                          "--clients", 4, "--pipeline", 64, *words)


class Terminal(contextlib.AbstractContextManager["Terminal"]):
    """Collects the lines that a program writes to `fd`. torc-bench shows its progress only on a terminal."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.screen, self.fd = os.openpty()
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self) -> None:
        with open(self.screen, errors="replace") as screen, contextlib.suppress(OSError):  # EIO is its end
            for line in screen:
                self.lines.append(line.strip())

    def finish(self) -> str:
        """Call it once the program has ended. Returns all that it has written."""
        if self.reader.is_alive():
            os.close(self.fd)
            self.reader.join()
        return "\n".join(self.lines)

    def __exit__(self, *_: object) -> None:
        self.finish()


def figures_of(out: str, errors: str, status: int, may_fail: bool) -> Figures:
    """Takes the result of torc-bench. No operation may have failed, unless `may_fail`."""
    if may_fail and status == WRONG_DATA:
        return dict(json.loads(out))
    if status not in (0, int(may_fail)):
        raise Failed(f"torc-bench: {json.loads(out)['first_error'] if out else errors.strip()[-500:]}")
    return dict(json.loads(out))


class Server(Target):
    """One process. `with` stops it and removes its folder."""

    def __init__(self, words: Words, port: int, folder: pathlib.Path, cores: str = SERVER_CORE,
                 host: str = LOOPBACK, namespace: netns.Namespace | None = None) -> None:
        super().__init__([], [(host, port)], runner=pinned(LOAD_CORE if cores else ""), namespace=namespace)
        inside = ["ip", "netns", "exec", namespace.name] if namespace else []
        self.words = [*inside, *pinned(cores), *map(str, words)]
        self.port, self.folder, self.log = port, folder, folder / "log"
        try:
            self.start()
        except BaseException:
            self.stop()
            raise

    def start(self) -> None:
        """Returns when it answers, if only with an error."""
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.words, cwd=self.folder, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)
        self.processes = [self.process]
        torc_cluster.wait_until(self.answers, 20, f"{' '.join(self.words)} answers")

    def check_runs(self) -> None:
        if self.process.poll() is not None:
            raise Failed(f"a server has ended: {self.log.read_text(errors='replace')[-500:]}")

    def answers(self) -> bool:
        self.check_runs()
        with self.connect() as raw:
            return raw.attempt("PING") is not None

    def __enter__(self) -> "Server":
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


class Memcached(Server):
    def __init__(self, cores: str = SERVER_CORE, threads: int = 1, megabytes: int = 16000,
                 program: Words = ("memcached",)) -> None:
        port = torc_cluster.free_port_base(1)
        super().__init__([*program, "-l", LOOPBACK, "-p", port, "-t", threads, "-m", megabytes,
                          "-u", "nobody"], port, new_folder(), cores)

    def answers(self) -> bool:
        self.check_runs()
        socket.create_connection(self.addresses[0]).close()
        return True


def new_folder() -> pathlib.Path:
    return pathlib.Path(tempfile.mkdtemp(prefix="torc-bench."))


def start_torc(*arguments: object, cores: str = SERVER_CORE, program: Words = (torc_cluster.NODE,)) -> Server:
    folder, port = new_folder(), torc_cluster.free_port_base(1)
    return Server([*program, "--port", port, "--state-dir", folder / "state", "--threads", 1, *arguments],
                  port, folder, cores)


def path_of(program: str) -> str:
    """A server runs in a folder of its own, where a relative path would not lead to it."""
    return os.path.abspath(shutil.which(program) or program)


def start_release(program: str, *arguments: object, cores: str = SERVER_CORE, host: str = LOOPBACK,
                  namespace: netns.Namespace | None = None) -> Server:
    """A valkey-server or redis-server."""
    port = torc_cluster.free_port_base(1)
    return Server([path_of(program), "--port", port, "--bind", host,
                   "--save", "", "--repl-diskless-sync-delay", 0, *arguments],
                  port, new_folder(), cores, host, namespace)


def start_each(stack: contextlib.ExitStack, releases: dict[str, str],
               cores: str = SERVER_CORE) -> dict[str, Target]:
    """One server of each release, and one node."""
    started: dict[str, Target] = {name: stack.enter_context(start_release(program, cores=cores))
                                  for name, program in releases.items()}
    return started | {"Torc": stack.enter_context(start_torc(cores=cores))}


def wait_serves(server: Server) -> None:
    deadline = time.monotonic() + LIMIT_SECONDS
    with server.connect() as raw:
        while isinstance(reply := raw.attempt("GET", "key"), Exception):
            if time.monotonic() > deadline:
                raise Failed(f"a server still answers: {reply}")
            time.sleep(0.005)


def wait_replicates(replica: Target) -> None:
    torc_cluster.wait_until(lambda: replica.info("replication").get("master_link_status") == "up", 30,
                            "the replica has its primary's data")


def start_replicated(stack: contextlib.ExitStack, program: str) -> Target:
    primary = stack.enter_context(start_release(program, cores=ALL_CORES))
    replica = stack.enter_context(start_release(program, "--replicaof", *primary.addresses[0],
                                                cores=ALL_CORES))
    wait_replicates(replica)
    return Target([primary.process, replica.process], primary.addresses)


def form_cluster(primaries: Sequence[Target], replicas: Sequence[Target]) -> None:
    """Makes a Valkey or Redis Cluster of these servers."""
    nodes = [*primaries, *replicas]
    for number, node in enumerate(primaries):
        first, end = (torc_cluster.SLOT_COUNT * each // len(primaries) for each in (number, number + 1))
        node.command("CLUSTER", "SET-CONFIG-EPOCH", number + 1)
        node.command("CLUSTER", "ADDSLOTSRANGE", first, end - 1)
    for number, node in enumerate(nodes):
        for other in nodes[:number]:
            node.command("CLUSTER", "MEET", *other.addresses[0])
    torc_cluster.wait_until(
        lambda: all(b"cluster_state:ok" in node.command("CLUSTER", "INFO") for node in nodes), 30,
        "the servers have formed a cluster")
    for primary, replica in zip(primaries, replicas):
        replica.command("CLUSTER", "REPLICATE", primary.command("CLUSTER", "MYID"))
    for replica in replicas:
        wait_replicates(replica)


def cluster_options(copies: int = 2) -> Words:
    return ["--threads", 1, "--copies", copies]


def cluster_target(cluster: torc_cluster.Cluster, direct: bool = False) -> Target:
    """Its present nodes, by their client ports or their direct ones."""
    nodes = cluster.running()
    return Target([node.process for node in nodes],
                  [(node.host, node.direct_port if direct else node.port) for node in nodes],
                  ["--mode", "direct"] if direct else [])
