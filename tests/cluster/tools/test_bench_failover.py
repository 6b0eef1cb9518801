"""torc-bench leaves a server that has failed, as the clients of an application do."""

import collections
import socketserver
import threading

import pytest

from bench_tool import commands, running_bench
from torc_cluster import wait_until


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        while line := self.rfile.readline():
            count = int(line[1:])
            name, *_ = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2] for _ in range(count)]
            self.wfile.write(self.server.answer(name))
            self.server.seen[name] += 1


class Server(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.port = self.server_address[1]
        self.owners = (self, self)  # of the two halves of the slots
        self.reply = b"+OK\r\n"
        self.is_frozen = False
        self.seen = collections.Counter()
        threading.Thread(target=self.serve_forever, args=(0.01,)).start()

    def answer(self, name):
        if self.is_frozen:
            return b""
        if name != b"CLUSTER":
            return self.reply
        row = b"*3\r\n:%d\r\n:%d\r\n*2\r\n$9\r\n127.0.0.1\r\n:%d\r\n"
        return b"*2\r\n" + row % (0, 8191, self.owners[0].port) + row % (8192, 16383, self.owners[1].port)


@pytest.fixture
def servers():
    """The second server would take over the half of the first, which has the key `b`."""
    with Server() as first, Server() as second:
        first.owners = second.owners = (first, second)
        yield first, second
        first.shutdown()
        second.shutdown()


@pytest.mark.parametrize("mode, fault", [("direct", "frozen"), ("direct", "cut off"), ("any", "frozen")])
def test_the_load_moves_without_a_redirection(servers, mode, fault):
    first, second = servers
    with running_bench([first.port, second.port], "--mode", mode, "--clients", 1, "--timeout", 100,
                       "--key-prefix", "{b}", "--ratio", "1:0"):
        wait_until(lambda: first.seen[b"SET"] + second.seen[b"SET"] > 0)
        first.is_frozen = fault == "frozen"
        first.reply = b"-CLUSTERDOWN no majority\r\n"
        second.owners = (second, second)
        wait_until(lambda: second.seen[b"SET"] > 0)


@pytest.mark.parametrize("redirection", ["MOVED", "ASK"])
def test_a_redirected_transaction_is_sent_again_whole(servers, redirection):
    first, second = servers
    first.reply = f"-{redirection} 1 127.0.0.1:{second.port}\r\n".encode()
    with running_bench([first.port], "--mode", "direct", "--clients", 1, "--requests", 5, "--no-load",
                       "--key-prefix", "{b}", *commands("MULTI", "INCR __key__", "EXEC")) as report:
        wait_until(lambda: second.seen[b"EXEC"] == 5)
    assert (report["operations"], report["failed"], report["reconnects"]) == (5, 0, 0)
    assert second.seen[b"ASKING"] == report["asked"] == 5 - report["moved"]


@pytest.mark.long
def test_a_warm_up_that_is_not_answered_ends(servers):
    first, second = servers
    first.answer = lambda name: b"+PONG\r\n" if name == b"PING" else b""
    with running_bench([first.port, second.port], "--clients", 1, "--no-load", "--warmup", "0.1s") as report:
        wait_until(lambda: second.seen[b"GET"] > 0, 30)
    assert report["errors"] == {"(unanswered)": 1}
