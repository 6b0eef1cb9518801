"""Sends a row of the survey to one server or cluster.

All requests are encoded beforehand, and no reply is parsed. A first pass counts the lines of the replies,
and later passes read just as many. So a miss in place of a hit is noticed, and so is any error.

The training of the optimized node uses this file where only Python's own library is installed.
"""

import contextlib
import dataclasses
import functools
import hashlib
import itertools
import random
import re
import select
import socket
import ssl
import time
from collections.abc import Callable, Sequence

from survey_rows import Row, Tag
from survey_scripts import TEXTS

CRLF = b"\r\n"
FIRST_NUMBER = 100_000
NUMBER = "######"  # as wide as each number, so that a command is encoded only once
UNITS = {"": 1, "KB": 1000, "MB": 1000**2}
SILENCE_SECONDS = 30
CHUNK_SIZE = 1 << 18
ERROR_START_SIZE = 16  # enough to recognize an error that two reads have split


class WrongReply(Exception):
    """An error, or a reply of another length than before."""


@functools.cache
def value_of(name: str) -> bytes:
    """What <NAME> stands for in a row."""
    if size := re.fullmatch(r"(\d+)(|KB|MB)", name):
        count = int(size[1]) * UNITS[size[2]]
        return random.Random(count).randbytes(count // 2 + 1).hex()[:count].encode()
    if name.startswith("sha:"):
        return hashlib.sha1(value_of(name.removeprefix("sha:"))).hexdigest().encode()
    return TEXTS[name].encode()


def encode_resp(words: list[str], dump: bytes) -> bytes:
    values = [word.encode() if word[0] != "<" else dump if word.startswith("<dump:") else value_of(word[1:-1])
              for word in words]
    return b"*%d\r\n" % len(values) + b"".join(b"$%d\r\n%s\r\n" % (len(value), value) for value in values)


def encode_memcached(words: list[str], _: bytes) -> bytes:
    line = " ".join(str(len(value_of(word[1:-1]))) if word[0] == "<" else word for word in words)
    return line.encode() + CRLF + b"".join(value_of(word[1:-1]) + CRLF for word in words if word[0] == "<")


@dataclasses.dataclass(frozen=True)
class Protocol:
    encode: Callable[[list[str], bytes], bytes]
    flush: str
    last_request: bytes  # its reply shows where replies of an unknown length end
    last_reply: bytes
    error: re.Pattern[bytes]


RESP = Protocol(encode_resp, "FLUSHALL SYNC", b"*2\r\n$4\r\nECHO\r\n$7\r\nthe end\r\n", b"$7\r\nthe end\r\n",
                re.compile(rb"\r\n(-[A-Z]{3}[^\r]*)"))
MEMCACHED = Protocol(encode_memcached, "flush_all", b"mn\r\n", b"MN\r\n",
                     re.compile(rb"\r\n((?:CLIENT_|SERVER_|ERROR|NOT_)[^\r]*)"))


@functools.lru_cache(maxsize=64)
def encode(text: str, protocol: Protocol, dump: bytes = b"") -> bytes:
    commands = map(str.split, text.replace("#", NUMBER).split(";"))
    return b"".join(protocol.encode(words, dump) for words in commands if words)


def numbered(request: bytes, numbers: Sequence[int]) -> bytes:
    return b"".join(request.replace(NUMBER.encode(), b"%d" % (FIRST_NUMBER + number)) for number in numbers)


@dataclasses.dataclass(frozen=True)
class Endpoint:
    addresses: Sequence[tuple[str, int]]  # the clients are spread over them
    protocol: Protocol = RESP
    tls: ssl.SSLContext | None = None


class Connection:
    chunk = memoryview(bytearray(CHUNK_SIZE))  # shared: one thread reads all connections

    def __init__(self, endpoint: Endpoint, index: int = 0) -> None:
        host, port = endpoint.addresses[index % len(endpoint.addresses)]
        self.protocol = endpoint.protocol
        self.socket = socket.create_connection((host, port), SILENCE_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if endpoint.tls:
            self.socket = endpoint.tls.wrap_socket(self.socket, server_hostname=host)

    def close(self) -> None:
        self.socket.close()

    def send(self, requests: bytes, lines: int | None) -> None:
        """`lines`: of the replies, if that is known."""
        self.socket.sendall(requests + self.protocol.last_request if lines is None else requests)

    def receive(self, lines: int | None) -> bytearray:
        replies, seen = bytearray(CRLF), 0  # so that the first reply too follows the end of a line
        while not replies.endswith(self.protocol.last_reply) if lines is None else seen < lines:
            start = len(replies)
            replies += self._read()
            seen += replies.count(CRLF, start - 1)
            if error := self.protocol.error.search(replies, max(0, start - ERROR_START_SIZE)):
                raise WrongReply(error[1].decode(errors="replace"))
        if lines is None:
            del replies[-len(self.protocol.last_reply):]
        elif seen > lines:
            raise WrongReply("the replies have more lines than at first")
        del replies[:len(CRLF)]
        return replies

    def ask(self, requests: bytes) -> bytes:
        self.send(requests, None)
        return bytes(self.receive(None))

    def _read(self) -> memoryview:
        try:
            size = self.socket.recv_into(self.chunk)
        except TimeoutError:
            raise WrongReply("a reply is missing, or has fewer lines than at first") from None
        if size == 0:
            raise WrongReply("the server has closed the connection")
        return self.chunk[:size]


@dataclasses.dataclass
class Batch:
    """What one client sends before it waits."""

    requests: bytes
    lines: int | None = None  # of the replies


Step = list[Batch]  # one for each client
Turn = list[Step]  # in which each client gets through one pipeline of operations


class Load:
    """One row at one endpoint. `with` closes its connections."""

    def __init__(self, row: Row, endpoint: Endpoint) -> None:
        self.connections = contextlib.ExitStack()
        self.row, self.endpoint = row, endpoint
        self.clients: list[Connection] = []
        self.listeners: list[socket.socket] = []
        self.turns: list[Turn] = []
        self.next_turn = 0
        self.control = self._connect(0)

    def __enter__(self) -> "Load":
        return self

    def __exit__(self, *_: object) -> None:
        self.connections.close()

    def ask(self, text: str) -> bytes:
        return self.control.ask(encode(text, self.endpoint.protocol))

    def write_keys(self) -> None:
        """Deletes all keys, and sends the setup."""
        self.ask(self.endpoint.protocol.flush)
        for has_number, commands in itertools.groupby(self.row.setup.split(";"), lambda text: "#" in text):
            requests = encode(";".join(commands), self.endpoint.protocol)
            self.control.ask(numbered(requests, range(self.row.shape.numbers if has_number else 1)))

    def prepare(self) -> int:
        """Sends each operation once. Returns the number of lines in all replies, unless that varies."""
        row = self.row
        for name in re.findall(r"<sha:(.+?)>", row.operation):
            self.ask(f"SCRIPT LOAD <{name}>")
        self.write_keys()
        self.turns = self._encode_turns(self._whole_scan() if "<cursor>" in row.operation else row.operation)
        self.clients = [self._connect(index) for index in range(len(self.turns[0][0]))]
        for index in range(row.listeners):
            listener = self._connect(index)
            listener.ask(encode(f"HELLO 3; {row.listen}", self.endpoint.protocol))
            self.listeners.append(listener.socket)
        total = 0
        for step in itertools.chain(*self.turns):
            for batch, answer in zip(step, self._exchange(step)):
                if Tag.VARIES not in row.tags:
                    batch.lines = answer.count(CRLF)
                    total += batch.lines
        return total

    def renew(self) -> None:
        """Call it before each run."""
        if Tag.CONSUMES in self.row.tags:
            self.write_keys()

    def run(self, seconds: float | None = None) -> int:
        """For so long, or else each operation once. Returns the number of operations."""
        if seconds is None or Tag.CONSUMES in self.row.tags:
            return sum(self._take_turn() for _ in self.turns)
        deadline = time.monotonic() + seconds
        operations = self._take_turn()
        while time.monotonic() < deadline:
            operations += self._take_turn()
        return operations

    def _connect(self, index: int) -> Connection:
        return self.connections.enter_context(contextlib.closing(Connection(self.endpoint, index)))

    def _whole_scan(self) -> str:
        commands: list[str] = []
        cursor = "0"
        while not commands or cursor != "0":
            commands.append(self.row.operation.replace("<cursor>", cursor))
            cursor = self.ask(commands[-1]).split(CRLF)[2].decode()
        return "|".join(commands)

    def _dump(self) -> bytes:
        key = re.search(r"<dump:(.+?)>", self.row.operation)
        return self.ask(f"DUMP {key[1]}").removesuffix(CRLF).partition(CRLF)[2] if key else b""

    def _encode_turns(self, operation: str) -> list[Turn]:
        shape, protocol, dump = self.row.shape, self.endpoint.protocol, self._dump()
        partner = [encode(self.row.partner, protocol)] if self.row.partner else []
        steps = [[encode(text, protocol, dump), *partner] for text in operation.split("|")]
        size = shape.clients * shape.pipeline
        turns = []
        for first in range(0, shape.numbers if "#" in operation else 1, size):
            numbers = [number % shape.numbers for number in range(first, first + size)]
            turns.append([[Batch(numbered(request, numbers[client::shape.clients]))
                           for request in requests for client in range(shape.clients)] for requests in steps])
        return turns

    def _take_turn(self) -> int:
        if Tag.CONNECTS in self.row.tags:
            for index, client in enumerate(self.clients):
                client.close()
                self.clients[index] = self._connect(index)
        for step in self.turns[self.next_turn]:
            self._exchange(step)
        self.next_turn = (self.next_turn + 1) % len(self.turns)
        return self.row.shape.clients * self.row.shape.pipeline

    def _exchange(self, step: Step) -> list[bytearray]:
        for client, batch in zip(self.clients, step):
            client.send(batch.requests, batch.lines)
        replies = [client.receive(batch.lines) for client, batch in zip(self.clients, step)]
        if self.row.listen:
            for listener in select.select(self.listeners, [], [], 0)[0]:
                listener.recv_into(Connection.chunk)
        return replies
