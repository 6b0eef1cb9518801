"""Bare connections that speak memcached's protocols, and a real memcached to compare with."""

import collections
import contextlib
import socket
import struct
import subprocess

from torc_cluster import Raw, listening_socket, wait_until

(GET, SET, ADD, REPLACE, DELETE, INCREMENT, DECREMENT, QUIT, FLUSH, GETQ, NOOP, VERSION, GETK, GETKQ, APPEND,
 PREPEND, STAT, SETQ, ADDQ, REPLACEQ, DELETEQ, INCREMENTQ, DECREMENTQ, QUITQ, FLUSHQ, APPENDQ,
 PREPENDQ) = range(0x1b)
TOUCH, GAT, GATQ, SASL_LIST, SASL_AUTH, GATK, GATKQ = 0x1c, 0x1d, 0x1e, 0x20, 0x21, 0x23, 0x24
CONFIG_GET = 0x60  # of ElastiCache
HEADER = struct.Struct(">BBHBBHIIQ")
Response = collections.namedtuple("Response", "opcode status opaque token extras key value")


def as_bytes(text):
    return text if isinstance(text, bytes) else text.encode()


def packet(opcode, key=b"", value=b"", extras=b"", token=0, opaque=0):
    body = extras + as_bytes(key) + as_bytes(value)
    return HEADER.pack(0x80, opcode, len(key), len(extras), 0, 0, len(body), opaque, token) + body


def storing(key, value, name="set", flags=0, expiry=0, tail=""):
    return b"%s %s %d %d %d%s\r\n%s\r\n" % (
        name.encode(), as_bytes(key), flags, expiry, len(value), tail.encode(), as_bytes(value))


def found(key, value, flags=0):
    return b"VALUE %s %d %d\r\n%s\r\n" % (as_bytes(key), flags, len(value), as_bytes(value))


class Memcached(Raw):
    """With TLS unless the context is None."""

    def __init__(self, port, context=None, limit=30.0):
        super().__init__(port, limit)
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")

    def line(self):
        return self._line()

    def ask(self, request):
        """Sends a request, or a line without its end. Returns the first line of the reply."""
        self.send(request if isinstance(request, bytes) else request.encode() + b"\r\n")
        return self.line()

    def expect(self, wanted):
        got = self._take(len(wanted))
        assert got == wanted if len(wanted) < 1000 else hash(got) == hash(wanted), got[:1000]

    def until(self, end):
        """Everything before `end`, which is taken too."""
        while (at := self.buffer.find(end)) < 0:
            self._more()
        return self._take(at, len(end))

    def get(self, key):
        """The value; None for a miss."""
        line = self.ask(f"get {key}")
        if line == b"END":
            return None
        assert line.startswith(b"VALUE "), line
        value = self._take(int(line.split()[3]), 2)
        assert self.line() == b"END"
        return value

    def stats(self, group=""):
        self.send(f"stats {group}\r\n".encode())
        return dict(line.decode().split(" ", 2)[1:] for line in iter(self.line, b"END"))

    def response(self):
        magic, opcode, key_size, extras_size, _, status, size, opaque, token = HEADER.unpack(self._take(24))
        assert magic == 0x81
        body = self._take(size)
        return Response(opcode, status, opaque, token, body[:extras_size],
                        body[extras_size:extras_size + key_size], body[extras_size + key_size:])

    def call(self, *arguments, **options):
        self.send(packet(*arguments, **options))
        return self.response()


@contextlib.contextmanager
def real_memcached(*options):
    """Runs Debian's memcached, and gives its port."""
    with listening_socket() as free:
        port = free.getsockname()[1]
    process = subprocess.Popen(["memcached", "-l", "127.0.0.1", "-p", str(port), "-t", "1", "-u", "nobody",
                                *options])
    try:
        wait_until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None,
                   what="memcached listens")
        yield port
    finally:
        process.kill()
        process.wait(timeout=10)
