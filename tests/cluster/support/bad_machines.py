"""Ways in which a machine turns bad without dying, and a light load that counts slow requests.

    with FAULTS["100 ms late"](Machine(network, 2, [node.process.pid])):
        ...

A machine is a place in a network of netns.py, with the processes that run there.
"""

import contextlib
import dataclasses
import functools
import itertools
import os
import pathlib
import signal
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import netns
from torc_cluster import BUILD, Raw

SLOW_SECONDS = 0.08
TIMEOUT_SECONDS = 1
Address = tuple[str, int]


@dataclasses.dataclass
class Machine:
    network: netns.Network
    place: int
    pids: list[int]


@contextlib.contextmanager
def bad_link(machine: Machine, receives_well: bool = False, **rule: float) -> Iterator[None]:
    """`rule`: see switch.py."""
    machine.network.spoil(machine.place, rule, both=not receives_well)
    try:
        yield
    finally:
        machine.network.heal()


@contextlib.contextmanager
def freezing(machine: Machine, frozen_seconds: float, period_seconds: float) -> Iterator[None]:
    over = threading.Event()

    def send(number: int) -> None:
        for pid in machine.pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def run() -> None:
        while not over.is_set():
            send(signal.SIGSTOP)
            over.wait(frozen_seconds)
            send(signal.SIGCONT)
            over.wait(period_seconds - frozen_seconds)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


@contextlib.contextmanager
def disks_that_can_be_slow() -> Iterator[None]:
    """For the processes that start within the block."""
    with tempfile.TemporaryDirectory(prefix="torc-slow-disk.") as folder:
        added = {"LD_PRELOAD": str(BUILD / "tests" / "programs" / "libslow-disk.so"),
                 "TORC_TEST_SLOW_FILE": f"{folder}/slow"}
        os.environ.update(added)
        try:
            yield
        finally:
            for name in added:
                del os.environ[name]


@contextlib.contextmanager
def slow_disk(machine: Machine) -> Iterator[None]:
    """Within disks_that_can_be_slow."""
    paths = [pathlib.Path(f"{os.environ['TORC_TEST_SLOW_FILE']}.{pid}") for pid in machine.pids]
    for path in paths:
        path.touch()
    try:
        yield
    finally:
        for path in paths:
            path.unlink()


Fault = Callable[[Machine], contextlib.AbstractContextManager[None]]
LATE, LOSSY, NARROW = "100 ms late", "loses 20 % of its packets", "a link of 1 Mbit/s"
STARVED, SLOW_DISK = "runs for 10 ms in 200", "300 ms for a sync"
WRONG_MTU, SENDS_NO_LARGE = "loses packets over 1 400 bytes", "cannot send such packets"
FAULTS: dict[str, Fault] = {
    LATE: functools.partial(bad_link, receives_well=True, delay_ms=100),
    LOSSY: functools.partial(bad_link, loss=0.2),
    NARROW: functools.partial(bad_link, bits_per_s=10**6),
    STARVED: functools.partial(freezing, frozen_seconds=0.19, period_seconds=0.2),
    SLOW_DISK: slow_disk,
    WRONG_MTU: functools.partial(bad_link, mtu=1400),
    SENDS_NO_LARGE: functools.partial(bad_link, receives_well=True, mtu=1400),
    "frozen for 3 s in 10": functools.partial(freezing, frozen_seconds=3, period_seconds=10),
}


class Load:
    """Writes and reads in turn at a fixed rate, however long the replies take, during a `with` block.

    The clients are on one healthy machine. They begin at `addresses`, and follow MOVED.
    """

    def __init__(self, namespace: netns.Namespace, addresses: list[Address], value_size: int,
                 per_second: int = 90, writes: bool = True) -> None:
        self.namespace, self.addresses = namespace, addresses
        self.value, self.per_second, self.writes = b"v" * value_size, per_second, writes
        self.results: list[tuple[float, bool]] = []  # when a request was due, and whether it was slow
        self.written: set[str] = set()  # the keys of acknowledged writes; each write has its own
        self.idle: dict[Address, list[Raw]] = {}
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self) -> "Load":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.over.set()
        self.thread.join()
        for raw in itertools.chain(*self.idle.values()):
            raw.socket.close()

    def ask(self, address: Address, words: tuple[object, ...]) -> object:
        idle = self.idle.setdefault(address, [])
        try:
            raw = idle.pop()
        except IndexError:
            with self.namespace:
                raw = Raw(address[1], TIMEOUT_SECONDS, address[0])
        try:
            reply = raw.attempt(*words)
        except BaseException:
            raw.socket.close()
            raise
        idle.append(raw)
        return reply

    def request(self, number: int, due: float) -> None:
        is_write = self.writes and number % 2 == 0
        key = f"load:{number if is_write else number // 4 * 2}"
        words = ("SET", key, self.value) if is_write else ("GET", key)
        try:
            reply = self.ask(self.addresses[number // 2 % len(self.addresses)], words)
            if isinstance(reply, Exception) and str(reply).startswith("MOVED"):
                host, _, port = str(reply).split()[2].rpartition(":")
                reply = self.ask((host, int(port)), words)
        except (OSError, EOFError) as error:
            reply = error
        if is_write and reply == b"OK":
            self.written.add(key)
        self.results.append((due, isinstance(reply, Exception) or time.monotonic() - due > SLOW_SECONDS))

    def run(self) -> None:
        began = time.monotonic()
        with ThreadPoolExecutor(2 * self.per_second * TIMEOUT_SECONDS) as pool:
            for number in itertools.count():
                due = began + number / self.per_second
                if self.over.wait(due - time.monotonic()):
                    return
                pool.submit(self.request, number, due)

    def slow_share(self, since: float, until: float = float("inf")) -> float:
        """Of the requests that were due in that time, by time.monotonic()."""
        slow = [is_slow for due, is_slow in self.results if since <= due < until]
        return sum(slow) / len(slow)
