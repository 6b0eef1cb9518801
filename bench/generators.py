"""Sends a load to one server with valkey-benchmark or torc-bench, and measures the server's CPU time.

The ratio between two servers depends on the generator. The README quotes Valkey's, which favours Torc less.
"""

import abc
import dataclasses
import functools
import pathlib
import subprocess
import time
from collections.abc import Callable

import servers
from servers import Target, Words

WARM_UP_OPERATIONS = 30_000


@dataclasses.dataclass(frozen=True)
class Load:
    commands: list[str]  # one operation, with torc-bench's placeholders __key__, __same__ and __value__
    pipeline: int = 16  # operations
    clients: int = 32
    keys: int = 0  # 0 = all that the generator has filled in
    size: int = servers.VALUE_SIZE
    tls_ca: pathlib.Path | None = None


@dataclasses.dataclass
class Generator(abc.ABC):
    keys: int
    seconds: float  # of one measurement

    @abc.abstractmethod
    def fill(self, target: Target) -> None:
        """Writes every key that __key__ can stand for."""

    @abc.abstractmethod
    def prepare(self, target: Target, load: Load) -> Callable[[], float]:
        """Sends the load once, to create its keys. The result measures the µs of CPU per operation."""


class TorcBench(Generator):
    def fill(self, target: Target) -> None:
        target.fill(self.keys)

    def prepare(self, target: Target, load: Load) -> Callable[[], float]:
        def cpu_us() -> float:
            return float(target.bench(
                *servers.commands(*load.commands), "--pipeline", load.pipeline, "--clients", load.clients,
                "--keys", load.keys or self.keys, "--size", load.size, "--seconds", self.seconds,
                *(["--tls-ca", load.tls_ca] if load.tls_ca else []))["cpu_us"])

        cpu_us()
        return cpu_us


class ValkeyBenchmark(Generator):
    @functools.cached_property
    def program(self) -> pathlib.Path:
        beside_server = pathlib.Path(servers.find_release(servers.VALKEY)).with_name("valkey-benchmark")
        if not beside_server.exists():
            raise servers.Failed(f"{beside_server} is missing; --torc-bench measures without it")
        return beside_server

    def fill(self, target: Target) -> None:
        self._send(target, Load(["SET __key__ __value__"], pipeline=64, clients=4), self.keys, "--sequential")

    def prepare(self, target: Target, load: Load) -> Callable[[], float]:
        # Its --duration takes only whole seconds, so the first run tells how many operations fill the time.
        trial, began = min(WARM_UP_OPERATIONS, self.keys), time.monotonic()
        self._send(target, load, trial)
        rounds = int(self.seconds * trial / (time.monotonic() - began)) // (load.clients * load.pipeline)
        operations = max(1, rounds) * load.clients * load.pipeline

        def cpu_us() -> float:
            before = target.cpu_ns()
            self._send(target, load, operations)
            return (target.cpu_ns() - before) / 1e3 / operations

        return cpu_us

    def _send(self, target: Target, load: Load, operations: int, *more: object) -> None:
        text = " ; ".join(load.commands)
        key = "key:__rand_1st__" if "__same__" in text else "key:__rand_int__"
        text = text.replace("__key__", key).replace("__same__", key).replace("__value__", "__data__")
        host, port = target.addresses[0]
        line: Words = [*target.runner, self.program, "-h", host, "-p", port, "-q", "-c", load.clients,
                       "-P", load.pipeline, "-r", load.keys or self.keys, "-d", load.size,
                       "-n", operations * len(load.commands),  # -n counts commands, but -P counts operations
                       *(["--tls", "--cacert", load.tls_ca] if load.tls_ca else []), *more,
                       "--", *text.split()]
        done = subprocess.run(list(map(str, line)), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=servers.LIMIT_SECONDS, check=False)
        if done.returncode != 0:
            raise servers.Failed(f"valkey-benchmark: {done.stderr.strip()[-500:]}")
