"""Many clients in one batch, with io_uring and without, and where the kernel refuses it."""

import contextlib
import ctypes
import errno
import os
import pathlib
import socket
import struct
import subprocess
import time

import pytest

from seeds import generator
from torc_cluster import BUILD, encode, parse_info, wait_until

WITHOUT_URING = BUILD / "tests" / "programs" / "without-uring"
SYS_IO_URING_SETUP = 425  # on every architecture
SEEDS = int(os.environ.get("TORC_SEEDS", "2"))


def kernel_has_uring():
    """A kernel that allows the call complains of its missing argument."""
    ctypes.CDLL(None, use_errno=True).syscall(SYS_IO_URING_SETUP, 1, None)
    return ctypes.get_errno() == errno.EFAULT


def info(node, name):
    return parse_info(node.ask("INFO"))[name]


@contextlib.contextmanager
def one_batch(node):
    """What is sent meanwhile is ready at the same time."""
    node.pause()
    tasks = list(pathlib.Path(f"/proc/{node.process.pid}/task").iterdir())
    wait_until(lambda: all("(stopped)" in (task / "status").read_text() for task in tasks))
    yield
    node.resume()


@contextlib.contextmanager
def clients_of(node, count):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.raw()) for _ in range(count)]
        assert all(client.command("PING") == b"PONG" for client in clients)
        node.ask("PING")  # by now epoll has noticed that the last of them has nothing to read
        yield clients


def count_in_one_batch(node):
    with clients_of(node, 100) as clients:
        generator(1).shuffle(clients)
        with one_batch(node):
            for client in clients:
                client.send(encode("INCR", "turn"))
        return [client.reply() for client in clients]


def restarted(cluster, refused):
    node = cluster[0]
    node.kill()
    node.runner = (WITHOUT_URING, refused)
    return node.start()


@pytest.mark.parametrize("io", ["auto", "poll"])
def test_a_batch_keeps_the_order_of_arrival(new_cluster, io):
    node = new_cluster(1, ["--threads", 1, "--io", io])[0]
    assert count_in_one_batch(node) == list(range(1, 101))
    uring = io == "auto" and kernel_has_uring()
    assert info(node, "io_transport") == ("uring" if uring else "poll")
    node.cluster.settle()
    assert ("network I/O: io_uring" if uring else "network I/O: recv and send") in node.log()


@pytest.mark.failover
@pytest.mark.parametrize("refused", ["setup", "enter"])
def test_a_node_serves_where_the_kernel_refuses(new_cluster, refused):
    cluster = new_cluster(1, ["--threads", 1, "--io", "auto", "--lease-ms", 500])
    node = restarted(cluster, refused)
    wait_until(lambda: node.ask("SET", "turn", 0) == b"OK")
    assert sorted(count_in_one_batch(node)) == list(range(1, 101))
    wait_until(lambda: info(node, "io_transport") == "poll")
    assert "recv and send" in node.log()


@pytest.mark.failover
def test_a_node_that_must_use_uring_does_not_start_without(new_cluster):
    cluster = new_cluster(1)
    cluster[0].arguments = [*cluster[0].arguments, "--io", "uring"]
    node = restarted(cluster, "setup")
    node.expected_to_end = True
    assert node.process.wait(30) == 1
    assert "--io uring: the kernel refuses io_uring (Operation not permitted)" in node.log()


def test_one_client_of_a_batch_does_not_disturb_the_next(new_cluster):
    node = new_cluster(1, ["--threads", 1])[0]
    with clients_of(node, 5) as (waiter, broken, quitter, slow, pusher):
        with one_batch(node):
            waiter.send(encode("BLPOP", "list", 0) + encode("ECHO", "after"))
            broken.send(encode("ECHO", "before") + b"*1\r\n+wrong\r\n" + encode("SET", "never", 1))
            quitter.send(encode("QUIT") + encode("SET", "never", 1))
            slow.send(encode("ECHO", "whole")[:-4])
            pusher.send(encode("RPUSH", "list", "job") + encode("EXISTS", "never"))
        assert [pusher.reply(), pusher.reply()] == [1, 0]
        assert [waiter.reply(), waiter.reply()] == [[b"list", b"job"], b"after"]
        assert broken.reply() == b"before" and b"Protocol error" in broken.rest()
        assert quitter.rest() == b"+OK\r\n"
        slow.send(b"le\r\n")
        assert slow.reply() == b"whole"


class Talker:
    """A client whose requests leave in random pieces, and whose replies are unlike any other's."""

    def __init__(self, node, chance):
        self.raw, self.unsent, self.expected = node.raw(), b"", []
        self.raw.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.piece = chance.choice([1, 7, 100, 5000, 50_000])
        for _ in range(chance.randrange(1, 3 if self.piece < 100 else 40)):
            key = chance.randbytes(8)
            value = chance.randbytes(chance.choice([5, 5, self.piece // 5]))
            self.unsent += encode("SET", key, value) + encode("ECHO", key) + encode("GET", key)
            self.expected += [b"OK", key, value]

    def step(self, chance):
        """False once it has left."""
        size = chance.randint(1, self.piece)
        self.raw.send(self.unsent[:size])
        self.unsent = self.unsent[size:]
        if chance.random() < 0.01:  # a reset, with requests and replies under way
            self.raw.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        elif self.unsent:
            return True
        else:
            assert [self.raw.reply() for _ in self.expected] == self.expected
        self.raw.socket.close()
        return False


@pytest.mark.parametrize("io", ["auto", "poll"])
def test_every_client_gets_its_own_replies_in_any_interleaving(new_cluster, io):
    node = new_cluster(2, ["--threads", 1, "--io", io])[0]
    before = int(info(node, "connected_clients"))
    for seed in range(SEEDS):
        chance = generator(seed)
        talkers = [Talker(node, chance) for _ in range(80)]
        while talkers:
            chance.shuffle(talkers)
            talkers = [talker for talker in talkers if talker.step(chance)]
    wait_until(lambda: int(info(node, "connected_clients")) <= before, what="all have left")


def wakeups(node):
    tasks = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
    lines = (line for task in tasks for line in (task / "status").read_text().splitlines())
    return sum(int(line.split()[1]) for line in lines if line.startswith("voluntary_ctxt_switches"))


@pytest.mark.failover
def test_nodes_without_load_rest_and_still_notice_a_failure(new_cluster):
    cluster = new_cluster(3, ["--threads", 1])
    for number in range(50):
        cluster[0].ask("SET", f"later:{number}", 1, "EX", 1000)

    def rests():
        before = wakeups(cluster[0])
        time.sleep(0.5)  # the period of the count: a node that does not rest wakes 60 times in it
        return wakeups(cluster[0]) - before < 25

    wait_until(rests, 20)
    views = cluster[0].log().count("is applied")
    cluster[2].kill()
    wait_until(lambda: cluster[0].log().count("is applied") > views)  # a request would end the rest
    assert cluster[0].client().mset({f"key:{number}": 1 for number in range(50)})


def test_keys_expire_at_a_node_that_rests(new_cluster):
    node = new_cluster(1, ["--notify-keyspace-events", "Ex"])[0]
    with node.raw() as raw:
        raw.command("SUBSCRIBE", "__keyevent@0__:expired")
        assert node.ask("SET", "soon", 1, "PX", 4000) == b"OK"
        assert raw.reply()[-1] == b"soon"


def test_one_thread_comes_before_the_workers_where_the_system_allows_it(new_cluster):
    node = new_cluster(1, ["--threads", 2])[0]
    own = os.getpriority(os.PRIO_PROCESS, 0)
    allowed = subprocess.check_output(["nice", "-n", "-10", "nice"]) == b"-10\n"

    def urgent():
        tasks = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
        return [(task / "comm").read_text() for task in tasks
                if os.getpriority(os.PRIO_PROCESS, int(task.name)) < own]

    wait_until(lambda: urgent() == (["torc-node\n"] if allowed else []), what="only one thread is urgent")
