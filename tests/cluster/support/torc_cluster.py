"""Clusters of real torc-node processes for tests.

Each cluster has its own ports and its own folder, and stops exactly what it started. Nothing sleeps for
a fixed time: `wait_until` polls a condition and has a limit. A node that ends or complains to a
sanitizer without having been told to fails the test that used it.
"""

import itertools
import contextlib
import os
import pathlib
import random
import re
import resource
import shutil
import signal
import socket
import subprocess
import tempfile
import time

import redis
from redis.crc import key_slot

from node_state import NODE_ID_SIZE, write_identity
from seeds import generator

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILD = pathlib.Path(os.environ.get("TORC_BUILD", ROOT / "build"))
USUAL_OVERHEAD = 26 << 20  # of a small node
NODE = pathlib.Path(os.environ.get("TORC_NODE_PROGRAM", BUILD / "node" / "torc-node"))
BENCH = BUILD / "bench" / "torc-bench"
SLOT_COUNT = 16384
# A sanitized or an overloaded build may be slow; every limit is multiplied by this.
PATIENCE = float(os.environ.get("TORC_TEST_PATIENCE", "1"))
# Options of the nodes of this build, unless a test names its own: "--io poll".
OPTIONS = os.environ.get("TORC_TEST_OPTIONS", "").split()

# The shell may be set up for a real cluster, which no test or benchmark must reach.
for variable in ("TORC_SERVER", "TORC_USER", "TORC_PASSWORD", "TORC_TLS_CA", "TORC_TLS_CERT", "TORC_TLS_KEY",
                 "TORC_TLS_NAME", "REDISCLI_AUTH"):
    os.environ.pop(variable, None)
# What nodes are run by, so that their threads are late now and then: see tests/programs/jitter.c.
# A library that the test preloads stays, and comes first.
JITTER = ("sh", "-c", 'export LD_PRELOAD="$LD_PRELOAD $0" && exec "$@"',
          str(BUILD / "tests" / "programs" / "libjitter.so"))

# The least lease of a steady cluster: no machine is so busy that a node stands still for so long.
STEADY_LEASE_MS = 20000

# Client, direct, HTTP, bus, Sentinel, replica and memcached port of a node, counted from its --port. All stay
# below the range from which the kernel takes ports for outgoing connections (32768 and up).
PORT_OFFSETS = (0, 1000, 2000, 10000, 3000, 4000, 5000)
SENTINEL_PORT = "(the Sentinel port)"  # among the options of a cluster: that of each node
REPLICA_PORT = "(the replica port)"  # likewise
MEMCACHED_PORT = "(the memcached port)"  # likewise
FLASH_DIR = "(the flash folder)"  # likewise
PORT_FIRST, PORT_LAST = 10100, 18900
SPARE_PORTS = 3  # for the nodes that a test adds to a cluster, unless it gives `room`
# Processes that run tests at one time each keep to their share of every thousand ports, which the offsets
# above do not leave.
SHARE_COUNT = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
SHARE = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")) % SHARE_COUNT
SANITIZER_MARKS = re.compile(
    r"(AddressSanitizer|LeakSanitizer|ThreadSanitizer|runtime error:|Assertion `)"
)
_port_bases = itertools.count(random.Random(os.getpid()).randrange(PORT_FIRST, PORT_LAST))


def wait_until(condition, limit=10.0, what=None):
    """Polls until condition() is truthy and returns what it returned. A condition that raises counts
    as not yet; the last thing seen is in the failure's text."""
    limit *= PATIENCE
    deadline = time.monotonic() + limit
    pause = 0.002
    while True:
        try:
            seen = condition()
            if seen:
                return seen
        except (redis.RedisError, OSError, EOFError) as error:
            seen = error
        if time.monotonic() >= deadline:
            name = what or getattr(condition, "__name__", "condition")
            raise AssertionError(f"not within {limit:g} s: {name}; last seen: {seen!r}")
        time.sleep(pause)
        pause = min(pause * 1.5, 0.05)


def suspend(process):
    """Returns when all threads of a child have stopped. After the signal alone they may still answer requests."""
    os.kill(process.pid, signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


def _port_is_free(port):
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                return False
    return True


def free_port_base(count):
    """A base B such that all ports of nodes B+0 .. B+count-1 are free."""
    for candidate in itertools.islice(_port_bases, 2000):
        base = PORT_FIRST + (candidate - PORT_FIRST) % (PORT_LAST - PORT_FIRST)
        if {port % 1000 * SHARE_COUNT // 1000 for port in range(base, base + count)} != {SHARE}:
            continue
        wanted = [base + i + offset for i in range(count) for offset in PORT_OFFSETS]
        if all(_port_is_free(port) for port in wanted):
            for _ in range(count - 1):
                next(_port_bases)
            return base
    raise RuntimeError("no free ports")


def listening_socket():
    """A listening TCP socket on a port of its own; the caller closes it."""
    server = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    server.bind(("127.0.0.1", 0))
    server.listen(16)
    return server


@contextlib.contextmanager
def running_server(program, *options):
    """Runs a redis-server or valkey-server, and gives its port."""
    with listening_socket() as free:
        port = free.getsockname()[1]
    with tempfile.TemporaryDirectory() as folder:
        process = subprocess.Popen(
            [program, "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--dir", folder,
             *map(str, options)],
            stdout=subprocess.DEVNULL)
        try:
            wait_until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None,
                       what=f"{program} listens")
            yield port
        finally:
            process.terminate()
            process.wait(timeout=10)


def raise_file_limit():
    """Raises this process's limit of open files, which nodes inherit, and returns it."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = 25000
    if os.geteuid() == 0 and hard < wanted:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, wanted))
            return wanted
        except (ValueError, OSError):
            pass  # a container may forbid even root; the hard limit is what there is
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    return hard


def run_node(*arguments, limit=10.0):
    """Runs torc-node to its end: (exit code, its output). For programs that ought to stop at once."""
    done = subprocess.run(
        [NODE, *map(str, arguments)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        timeout=limit * PATIENCE,
        check=False,
    )
    return done.returncode, done.stdout


class Raw:
    """A bare connection, for bytes that no client library would send."""

    def __init__(self, port, limit=10.0, host="127.0.0.1"):
        self.socket = socket.create_connection((host, port), timeout=limit * PATIENCE)
        self.buffer = bytearray()  # grows and loses its head without a copy of the rest

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data)

    def command(self, *words):
        """Returns the reply. An error reply is raised, as redis.ResponseError."""
        reply = self.attempt(*words)
        if isinstance(reply, Exception):
            raise reply
        return reply

    def attempt(self, *words):
        """For a command that may fail: an error reply is returned like any other."""
        self.send(encode(*words))
        return self.reply()

    def _more(self):
        data = self.socket.recv(65536)
        if not data:
            raise EOFError(f"closed by the node; left over: {self.buffer!r}")
        self.buffer += data

    def _line(self):
        while (end := self.buffer.find(b"\r\n")) < 0:
            self._more()
        return self._take(end, 2)

    def _take(self, size, dropped=0):
        """The next `size` bytes. `dropped` more are removed behind them."""
        while len(self.buffer) < size + dropped:
            self._more()
        data = bytes(self.buffer[:size])
        del self.buffer[:size + dropped]
        return data

    def reply(self):
        """One RESP2 reply: bytes, int, None, list, or an Exception for an error."""
        line = self._line()
        kind, rest = line[:1], line[1:]
        if kind == b"+":
            return rest
        if kind == b"-":
            return redis.ResponseError(rest.decode())
        if kind == b":":
            return int(rest)
        if kind == b"$":
            size = int(rest)
            return None if size < 0 else self._take(size, 2)
        if kind == b"*":
            count = int(rest)
            return None if count < 0 else [self.reply() for _ in range(count)]
        raise AssertionError(f"not a RESP2 reply: {line!r}")

    def rest(self):
        """Everything until the node closes. A reset counts as closing."""
        try:
            while True:
                self._more()
        except (EOFError, ConnectionResetError):
            return bytes(self.buffer)


def encode(*words):
    parts = [b"*%d\r\n" % len(words)]
    for word in words:
        word = word if isinstance(word, bytes) else str(word).encode()
        parts.append(b"$%d\r\n%s\r\n" % (len(word), word))
    return b"".join(parts)


class Node:
    """One torc-node process, its ports and its folder."""

    host = "127.0.0.1"
    # Words before the program: what it is run by.
    runner: tuple[str, ...] = JITTER if os.environ.get("TORC_TEST_JITTER_MS") else ()

    def __init__(self, cluster, index, port, arguments):
        self.cluster = cluster
        self.index = index
        (self.port, self.direct_port, self.http_port, self.bus_port, self.sentinel_port, self.replica_port,
         self.memcached_port) = (port + offset for offset in PORT_OFFSETS)
        self.program = cluster.program
        self.state_dir = cluster.folder / f"node-{index}"
        self.log_path = cluster.folder / f"node-{index}.log"
        own = {SENTINEL_PORT: self.sentinel_port, REPLICA_PORT: self.replica_port,
               MEMCACHED_PORT: self.memcached_port, FLASH_DIR: cluster.folder / f"flash-{index}"}
        self.arguments = [own.get(word, word) for word in arguments]
        self.process = None
        self.expected_to_end = False
        self._clients = {}
        self._raw = None

    def start(self):
        assert not self.alive()
        self.close_clients()
        self.expected_to_end = self.is_pinned = False
        if not self.state_dir.exists():
            self.state_dir.mkdir()
            write_identity(self.state_dir, self.cluster.node_ids.randbytes(NODE_ID_SIZE))
        options = [*OPTIONS, *(["--stuck-after-ms", -1, "--slow-node-ms", 60000] if self.cluster.steady else [])]
        command = [*self.runner, self.program, "--port", self.port, "--state-dir", self.state_dir,
                   *(options if self.program == NODE else []), *self.arguments]
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [str(word) for word in command],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self.cluster.folder,
            )
        return self

    def forget(self):
        """Removes the state of a node that has ended: the next start is that of a node nobody knows,
        which joins those that run now."""
        assert not self.alive()
        shutil.rmtree(self.state_dir)
        words = iter(self.arguments)
        kept = [word for word in words if word != "--join" or next(words) is None]
        self.arguments = [*kept, *self.cluster.join_words()]

    def wait_answers(self, limit=10.0):
        def answers():
            assert self.alive(), f"node {self.index} ended at once:\n{self.log()[-2000:]}"
            return self.ask("PING") == b"PONG"

        wait_until(answers, limit, f"node {self.index} answers PING")
        if Cluster.counted and "--memory" in self.arguments:
            self.pin_overhead(USUAL_OVERHEAD)

    def has_lease(self):
        """A node gets its first lease a moment after the view that has it up."""
        return parse_info(self.ask("INFO", "torc"))["lease_ms_left"] != "0"

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def signal(self, number):
        os.kill(self.process.pid, number)

    def children(self):
        """The pids of the child processes: the watcher, unless it has died or the release has none."""
        pid = self.process.pid
        return [int(word) for word in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]

    def kill(self):
        """As when the machine dies: the watcher dies too, so the other nodes wait for the lease to end."""
        for pid in self.children():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.kill_process()

    def kill_process(self):
        """As `kill -9` or the OOM killer: the watcher lives on, and tells the voters."""
        assert not self.cluster.steady, "a test that kills a node needs the mark `failover`"
        self.expected_to_end = True
        self.signal(signal.SIGKILL)
        self.process.wait(timeout=10)

    def terminate(self, limit=10.0):
        """As an operator: SIGTERM. Returns the exit code."""
        self.expected_to_end = True
        self.signal(signal.SIGTERM)
        return self.process.wait(timeout=limit * PATIENCE)

    def pause(self):
        suspend(self.process)

    def resume(self):
        self.signal(signal.SIGCONT)

    def is_frozen(self):
        return ") T " in pathlib.Path(f"/proc/{self.process.pid}/stat").read_text()

    def wait_for_log(self, text, limit=10.0, start=0):
        """For a line that time or a fault will cause. `start`: the length of the log before that."""
        wait_until(lambda: text in self.log()[start:], limit, f"node {self.index} logs {text!r}")

    def log(self):
        """It has the lines that a command has caused only after Cluster.settle."""
        try:
            return self.log_path.read_text(errors="replace")
        except OSError:
            return ""

    def client(self, direct=False, **options):
        """A plain client of the client port, or of the direct one. Kept, unless options are given."""
        port = self.direct_port if direct else self.port
        if options:
            return self._new_client(port, **options)
        if port not in self._clients:
            self._clients[port] = self._new_client(port)
        return self._clients[port]

    @staticmethod
    def _new_client(port, **options):
        options.setdefault("socket_timeout", 10 * PATIENCE)
        return redis.Redis("127.0.0.1", port, **options)

    def raw(self, direct=False, limit=10.0):
        return Raw(self.direct_port if direct else self.port, limit, self.host)

    def ask(self, *words, direct=False):
        """Raw.attempt on a connection of its own. It may return an error, so compare what it returns."""
        with self.raw(direct) as raw:
            return raw.attempt(*words)

    def kept_raw(self):
        """A bare connection to the direct port that stays open, for many small questions."""
        if self._raw is None:
            self._raw = self.raw(direct=True)
        return self._raw

    def pin_overhead(self, size):
        """From now on only counters decide what the node evicts and refuses, and they are its size."""
        assert self.ask("DEBUG", "OVERHEAD", size) == b"OK"
        self.is_pinned = True

    def resident_bytes(self, peak=False):
        """What the kernel says."""
        text = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(rf"^Vm{'HWM' if peak else 'RSS'}:\s+(\d+) kB", text, re.MULTILINE).group(1)) * 1024

    def counted_bytes(self, peak=False):
        """What the node says: the sum of its counters and its overhead."""
        return int(parse_info(self.ask("DEBUG", "OVERHEAD"))["peak" if peak else "counted"])

    def size_bytes(self, peak=False):
        """The size that the node keeps within --memory. In a test with the mark `counted`, the name of the
        case says which one that is."""
        return self.counted_bytes(peak) if self.is_pinned else self.resident_bytes(peak)

    def close_clients(self):
        for client in self._clients.values():
            client.close()
        self._clients = {}
        if self._raw is not None:
            self._raw.socket.close()
            self._raw = None


def with_long_lease(arguments):
    words = list(arguments)
    if "--lease-ms" not in words:
        return ["--lease-ms", STEADY_LEASE_MS, *words]
    at = words.index("--lease-ms") + 1
    words[at] = max(int(words[at]), STEADY_LEASE_MS)
    return words


def with_open_bus(words):
    """Nodes that restrict their clients form a cluster only with a secret, or with --secret-mode none."""
    restricts = ({"--requirepass", "--requirepass-file", "--aclfile"} & set(words)
                 or ("--tls-clients", "required") in itertools.pairwise(words))
    if restricts and not {"--secret-file", "--secret-mode"} & set(words):
        return [*words, "--secret-mode", "none"]
    return words


class Cluster:
    """Several nodes. `with Cluster(3) as cluster:` has formed when the block begins."""

    live = []  # clusters not yet closed, for the logs of a failure
    node_class = Node
    seeds = generator("clusters")  # one for each new cluster: see seeded_for
    # A steady cluster has a long lease, no watchdog and no slow nodes, so that a busy machine causes no
    # failover. conftest.py sets this for each test: clusters are steady, unless it has the mark `failover`.
    steady = False
    counted = False  # conftest.py sets this for the case `counted` of a test with that mark

    def __init__(self, count=3, arguments=(), room=None, program=NODE, steady=None):
        self.steady = Cluster.steady if steady is None else steady
        self.program = program  # of the nodes that are added from now on
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="torc-test-"))
        self.arguments = [str(word) for word in (with_long_lease(arguments) if self.steady else arguments)]
        if count > 1 and program == NODE:  # a lone node, and a cluster that will be upgraded, keep the default
            self.arguments = with_open_bus(self.arguments)
        self.nodes = []
        self.base = free_port_base(max(count, room or count + SPARE_PORTS))
        self.count = count
        self.node_ids = random.Random(Cluster.seeds.random())

    @staticmethod
    @contextlib.contextmanager
    def seeded_for(*names):
        """The ids of the nodes, and so the placement, of the clusters that this block makes follow from
        TORC_SEED and the names. They do not depend on which tests have run before."""
        outer, Cluster.seeds = Cluster.seeds, generator("clusters", *names)
        try:
            yield
        finally:
            Cluster.seeds = outer

    def __enter__(self):
        Cluster.live.append(self)
        try:
            if self.count > 0:
                self.add()
            # Nodes that join together need one ring change, and not one each.
            for node in [self.start_next() for _ in range(1, self.count)]:
                node.wait_answers()
            self.wait_formed()
            if os.environ.get("TORC_TEST_COMPRESS_ALL"):
                self.compress_all()
        except BaseException:
            self.close(check=False)
            raise
        return self

    def __exit__(self, kind, *_):
        self.close(check=kind is None)

    def start_next(self, *arguments):
        """Starts one more node, which joins those that run; the first one is the founder."""
        index = len(self.nodes)
        words = [*self.arguments, *map(str, arguments), *self.join_words()]
        node = self.node_class(self, index, self.base + index, words)
        self.nodes.append(node)
        node.start()
        return node

    def add(self, *arguments):
        """As start_next, and waits until the node answers."""
        node = self.start_next(*arguments)
        node.wait_answers()
        return node

    def compress_all(self):
        """The nodes compress every string and small hash, until they end."""
        for node in self.running():
            assert node.program != NODE or node.ask("DEBUG", "COMPRESS-ALL", 1) == b"OK"

    def join_words(self):
        """The option by which a node joins those that run; nothing when none does."""
        running = ",".join(f"{node.host}:{node.port}" for node in self.running())
        return ["--join", running] if running else []

    def running(self):
        return [node for node in self.nodes if node.alive()]

    def __getitem__(self, index):
        return self.nodes[index]

    def info(self, node):
        """CLUSTER INFO as a dictionary of strings."""
        return parse_info(node.ask("CLUSTER", "INFO"))

    def formed(self, nodes=None):
        nodes = nodes or self.running()
        infos = [self.info(node) for node in nodes]
        same_epoch = len({info.get("cluster_current_epoch") for info in infos}) == 1
        return same_epoch and all(
            info["cluster_state"] == "ok"
            and int(info["cluster_slots_ok"]) == SLOT_COUNT
            and int(info["cluster_known_nodes"]) == len(nodes)
            and info["cluster_ring_changing"] == "0"
            and info["cluster_nodes_syncing"] == info["cluster_nodes_down"] == "0"
            for info in infos
        ) and all(node.has_lease() for node in nodes)

    def wait_formed(self, limit=20.0):
        nodes = self.running()
        wait_until(lambda: self.formed(nodes), limit, f"{len(nodes)} nodes agree on all slots")

    def settle(self):
        """Returns when all nodes have handled what is queued now, and have the same view. Never call it
        between two commands that Valkey orders: it would hide a fault.

        Nodes that have ended or are frozen are not asked. Of a release without DEBUG SETTLE, only the view
        counts."""
        nodes = [node for node in self.running() if not node.is_frozen()]
        request = encode("CLUSTER", "INFO") + encode("DEBUG", "SETTLE") + encode("CLUSTER", "INFO")

        def settle_in_one_view():
            epochs = set()
            with contextlib.ExitStack() as stack:
                raws = [stack.enter_context(node.raw(limit=20)) for node in nodes]
                for raw in raws:
                    raw.send(request + encode("QUIT"))
                for node, raw in zip(nodes, raws):
                    before, reply, after = raw.reply(), raw.reply(), raw.reply()
                    if reply != b"OK" and "unknown subcommand" not in str(reply):
                        # It is asked again: the node's 10 s do not grow with PATIENCE.
                        raise redis.ResponseError(f"node {node.index}: {reply}")
                    epochs |= {parse_info(info)["cluster_current_epoch"] for info in (before, after)}
                    raw.rest()  # so that the node no longer counts this client
            return len(epochs) <= 1

        wait_until(settle_in_one_view, 20)

    def empty(self):
        """Between two tests. The next one sees no key, closed client or invalidation of the last."""
        assert self[0].client().flushall()
        self.settle()

    def primaries(self, node=None):
        """slot -> the node that leads it, from CLUSTER SLOTS."""
        by_port = {node.direct_port: node for node in self.nodes}
        table = {}
        for first, last, primary, *_ in (node or self.running()[0]).ask("CLUSTER", "SLOTS"):
            for slot in range(first, last + 1):
                assert slot not in table, f"slot {slot} is in two rows"
                table[slot] = by_port[primary[1]]
        return table

    def primary(self, key):
        return self.primaries()[slot_of(key)]

    def copies(self, slot):
        """For each running node that holds keys of the slot: how many."""
        counts = [node.kept_raw().command("CLUSTER", "COUNTKEYSINSLOT", slot)
                  for node in self.running()]
        return [count for count in counts if count > 0]

    def wait_copied(self, keys, copies=2, limit=20.0):
        """Waits until each key is on `copies` nodes: those of a cluster that has just formed, or just
        changed, may still be filling."""
        wait_until(lambda: all(len(self.copies(slot_of(key))) == copies for key in keys), limit,
                   f"every key is on {copies} nodes")

    def wait_nobody_waits(self):
        """A command that has ended, or whose client has gone, may still count as waiting for a moment. A test that
        took the count then would expect a wrong one later."""
        def counts():
            infos = [parse_info(node.ask("INFO", "clients")) for node in self.running()]
            return {info[name] for info in infos for name in ("commands_waiting", "blocked_clients")}

        wait_until(lambda: counts() == {"0"}, what="no command waits")

    def close(self, check=True):
        """Stops every node by its pid. With `check`, a node that had ended by itself, or that does not
        end well when told to, fails the test."""
        problems = []
        for node in self.nodes:
            node.close_clients()
            if node.process is None or node.expected_to_end:
                continue
            code = node.process.poll()
            if code is not None:
                problems.append(f"node {node.index} had ended with {code}")
                continue
            node.resume()
            node.signal(signal.SIGTERM)
        # A node that misses the goodbye of another one waits for that node's lease to end.
        limit = 10 * PATIENCE + (3 * STEADY_LEASE_MS / 1000 if self.steady else 0)
        for node in self.nodes:
            if node.process is None:
                continue
            try:
                code = node.process.wait(timeout=limit)
                if code != 0 and not node.expected_to_end:
                    problems.append(f"node {node.index} ended with {code} after SIGTERM")
            except subprocess.TimeoutExpired:
                problems.append(f"node {node.index} did not end within {limit:g} s of SIGTERM")
                node.process.kill()
                node.process.wait(timeout=10)
            if SANITIZER_MARKS.search(node.log()):
                problems.append(f"node {node.index} has a sanitizer's or assertion's complaint")
            if "giving up this copy" in node.log():  # a refill would hide it
                problems.append(f"an effect has failed at node {node.index}")
        logs = self.log_tails()
        if self in Cluster.live:
            Cluster.live.remove(self)
        shutil.rmtree(self.folder, ignore_errors=True)
        assert not (check and problems), "; ".join(problems) + "\n" + logs

    def log_tails(self, size=3000):
        def excerpt(log):
            complaint = SANITIZER_MARKS.search(log)  # its first lines say the most
            return log[max(complaint.start() - size, 0):][:4 * size] if complaint else log[-size:]

        return "\n".join(
            f"--- node {node.index} (port {node.port}, {node.program})\n{excerpt(node.log())}"
            for node in self.nodes
        )


def pairs(flat):
    """A map as RESP2 sends it: [name, value, name, value ...]."""
    return dict(zip(flat[::2], flat[1::2]))


def slot_of(key):
    return key_slot(key if isinstance(key, bytes) else key.encode())


def parse_info(text):
    if isinstance(text, Exception):
        raise text
    return dict(line.split(":", 1) for line in text.decode().splitlines() if ":" in line)


def parse_nodes(text):
    """CLUSTER NODES as {id: {port, bus, flags, slots}}."""
    nodes = {}
    for line in text.decode().splitlines():
        words = line.split()
        address, bus = words[1].split(",")[0].split("@")
        slots = set()
        for word in words[8:]:
            if not word.startswith("["):
                first, _, last = word.partition("-")
                slots.update(range(int(first), int(last or first) + 1))
        nodes[words[0]] = {
            "port": int(address.rsplit(":", 1)[1]),
            "bus": int(bus),
            "flags": words[2].split(","),
            "slots": slots,
        }
    return nodes


def key_for(condition, prefix="key", limit=100000):
    """A key whose slot meets condition(slot)."""
    for number in range(limit):
        key = f"{prefix}:{number}"
        if condition(slot_of(key)):
            return key
    raise AssertionError("no such key")


def random_keys(count, seed, prefix="key"):
    """Keys of many shapes, all different: short, long, binary, with tags and with spaces."""
    rng = generator("keys", seed)
    keys = set()
    while len(keys) < count:
        shape = rng.randrange(5)
        if shape == 0:
            tail = rng.randbytes(rng.randint(1, 40))
        elif shape == 1:
            tail = b"{tag%d}:%d" % (rng.randrange(50), rng.randrange(10**6))
        elif shape == 2:
            tail = b"x" * rng.randint(100, 2000) + b"%d" % rng.randrange(10**9)
        else:
            tail = b"%d" % rng.randrange(10**9)
        keys.add(prefix.encode() + b":" + tail)
    return sorted(keys)
