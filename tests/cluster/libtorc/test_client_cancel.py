"""pthread_cancel ends a thread that waits in libtorc, and the others go on. The cases are in
tests/programs/client_cancel.c."""

import contextlib
import select
import socket
import subprocess

import pytest

from libtorc import PROGRAMS
from relay import Relay
from torc_cluster import PATIENCE, wait_until


@contextlib.contextmanager
def after_the_case(name, port):
    """Meanwhile, the program's handles are still open."""
    with socket.create_server(("127.0.0.1", 0)) as silent, subprocess.Popen(
            [PROGRAMS / "client-cancel", f"127.0.0.1:{port}", f"127.0.0.1:{silent.getsockname()[1]}", name],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            assert select.select([process.stdout], [], [], 60 * PATIENCE)[0], "the program hangs"
            assert process.stdout.readline() == "ok\n"
            yield
            assert process.communicate(timeout=60 * PATIENCE)[0] == "" and process.returncode == 0
        finally:
            process.kill()


@pytest.mark.parametrize("name", ["polling", "sleeping", "pipeline", "future", "lock", "loads", "unsubscribe",
                                  "connect", "busy"])
def test_a_cancelled_thread_ends_and_leaves_no_blocked_command(cluster, name):
    with after_the_case(name, cluster[0].port):
        wait_until(lambda: b"blocked_clients:0\r\n" in cluster[0].ask("INFO", "clients"))


def test_a_thread_is_cancelled_while_it_subscribes_or_begins_to_consume(cluster):
    with Relay(cluster[0].port) as relay:
        relay.hold(b"SUBSCRIBE", b"XGROUP")
        with after_the_case("held", relay.port):
            relay.release()
