"""A cache for the tests of torc-bench, which loses, delays and refuses what a test tells it to.

It speaks enough of RESP and of memcached's protocol. A test overrides `get`, `set` or `other`. Each
runs under one lock, and may raise Refusal, HangUp or Silence.
"""

import contextlib
import socket
import socketserver
import threading


class Refusal(Exception):
    """Its text is sent as an error."""


class HangUp(Exception):
    """The connection is closed without a reply."""


class Silence(Exception):
    """The connection stays open, and gets no more replies."""


def bulk(value: bytes | None) -> bytes:
    return b"$-1\r\n" if value is None else b"$%d\r\n%s\r\n" % (len(value), value)


class Handler(socketserver.StreamRequestHandler):
    server: "MockCache"
    disable_nagle_algorithm = True

    def answer_resp(self, line: bytes) -> bytes:
        name, *words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2]
                        for _ in range(int(line[1:]))]
        with self.server.lock:
            if name == b"GET":
                return bulk(self.server.get(words[0]))
            if name == b"SET":
                covered = self.server.set(words[0], words[1])
                return bulk(covered) if words[2:] == [b"GET"] else b"+OK\r\n"
            return self.server.other([name, *words])

    def answer_memcached(self, line: bytes) -> bytes:
        name, *words = line.split()
        value = self.rfile.read(int(words[3]) + 2)[:-2] if name == b"set" else b""
        with self.server.lock:
            if name == b"get":
                found = self.server.get(words[0])
                head = b"" if found is None else b"VALUE %s 0 %d\r\n%s\r\n" % (words[0], len(found), found)
                return head + b"END\r\n"
            if name == b"set":
                self.server.set(words[0], value)
                return b"STORED\r\n"
            return self.server.other([name, *words])

    def handle(self) -> None:
        with contextlib.suppress(HangUp, ConnectionError):
            try:
                while line := self.rfile.readline():
                    is_resp = line.startswith(b"*")
                    try:
                        self.wfile.write(self.answer_resp(line) if is_resp else self.answer_memcached(line))
                    except Refusal as refusal:
                        self.wfile.write(f"{'-' if is_resp else ''}{refusal}\r\n".encode())
            except Silence:
                self.rfile.read()


class MockCache(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.port = self.server_address[1]
        self.address = f"127.0.0.1:{self.port}"
        self.lock = threading.Lock()
        self.values: dict[bytes, bytes] = {}
        threading.Thread(target=self.serve_forever, args=(0.01,)).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def get(self, key: bytes) -> bytes | None:
        return self.values.get(key)

    def set(self, key: bytes, value: bytes) -> bytes | None:
        """Returns the value that it covers."""
        covered = self.values.get(key)
        self.values[key] = value
        return covered

    def other(self, words: list[bytes]) -> bytes:
        if words[0] != b"PING":
            raise Refusal("ERROR unknown command")
        return b"+PONG\r\n"
