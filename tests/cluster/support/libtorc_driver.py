"""Calls the functions of libtorc through tests/programs/client_driver.c, which lists its requests."""

import select
import socket
import subprocess

from libtorc import PROGRAMS, error_code
from torc_cluster import PATIENCE, Raw, encode

FORMS = ("blocking", "futures", "callbacks", "pipeline")
CALLED = b"called"  # the library has called the program's function
EAGAIN, EIO, EPROTOCOL, EREPLY, EUNSUPPORTED = -8, -11, -14, -17, -20


def code_of(reply):
    """The library's error; None for a reply of the server."""
    return error_code(str(reply))


class Thread(Raw):
    """A thread of a driver."""

    def __init__(self):
        self.socket, self.theirs = socket.socketpair()
        self.socket.settimeout(60 * PATIENCE)
        self.buffer = bytearray()

    def send_batch(self, form, *commands):
        """Each command is a text, or its words."""
        self.send(encode(".batch", form, len(commands)) + b"".join(
            encode(*(words.split() if isinstance(words, str) else words)) for words in commands))

    def batch(self, form, *commands):
        self.send_batch(form, *commands)
        return [self.reply() for _ in commands]

    def commit(self, *commands):
        """Ends the function of a .watch with these commands."""
        for line in commands:
            self.command(".append", *line.split())
        return self.attempt(".return", 0)

    def has_replied(self):
        return bool(self.buffer or select.select([self.socket], [], [], 0)[0])


class Driver(Thread):
    """A process with one handle, and `threads` more threads. `seed` is a port or a URL."""

    def __init__(self, seed, *options, timeout_ms=20_000, threads=0, environment=None):
        super().__init__()
        self.threads = [Thread() for _ in range(threads)]
        self.expected_code = 0
        seed = f"127.0.0.1:{seed}" if isinstance(seed, int) else seed
        sockets = [thread.theirs.fileno() for thread in self.threads]
        self.process = subprocess.Popen(
            [PROGRAMS / "client-driver", seed, str(int(timeout_ms * PATIENCE)), *options, *map(str, sockets)],
            stdin=self.theirs, stdout=self.theirs, stderr=subprocess.PIPE, text=True, pass_fds=sockets,
            env=environment)
        for thread in (self, *self.threads):
            thread.theirs.close()

    def __exit__(self, kind, *_):
        try:
            for thread in (self, *self.threads):
                thread.socket.shutdown(socket.SHUT_WR)
            if kind:
                self.kill()
            errors = self.process.communicate(timeout=30 * PATIENCE)[1]
            assert not errors and (kind or self.process.returncode == self.expected_code), errors
        finally:
            self.process.kill()
            for thread in (self, *self.threads):
                thread.socket.close()

    def kill(self):
        self.expected_code = -9
        self.process.kill()
