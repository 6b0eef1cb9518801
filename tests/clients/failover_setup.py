"""What the tests of clients in a failover share: a load balancer, and programs in Go."""

import contextlib
import os
import re
import socket
import subprocess
import time

import counters
from torc_cluster import ROOT, free_port_base, wait_until

MANUAL = (ROOT / "docs" / "load-balancer.md").read_text()
LIMIT_SECONDS = 90


def build_go(name, folder):
    subprocess.run(["go", "build", "-o", folder / name, "main.go", f"{name}.go"], cwd=counters.FOLDER / "go",
                   env=dict(os.environ, GO111MODULE="off", GOPATH="/usr/share/gocode"), check=True)
    return [folder / name]


@contextlib.contextmanager
def load_balancer(nodes, folder, balanced="port"):
    """HAProxy with the configuration of the manual, except that all clients begin at the first node."""
    port = free_port_base(1)
    text = re.search(r"^```haproxy\n(.*?)^```", MANUAL, re.MULTILINE | re.DOTALL)[1]
    text = re.sub(r"\b([79]00)([1-3])\b", lambda match: str(
        getattr(nodes[int(match[2]) - 1], balanced if match[1] == "700" else "http_port")), text)
    (folder / "haproxy.cfg").write_text(text.replace(":6379", f":{port}").replace("leastconn", "first"))
    with subprocess.Popen(["/usr/sbin/haproxy", "-db", "-f", folder / "haproxy.cfg"]) as process:
        try:
            wait_until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None)
            yield port
        finally:
            process.kill()


def find_stuck(running, limit=LIMIT_SECONDS):
    """Waits until each client has incremented each key once more. Returns the names of those that fail to."""
    now = time.monotonic()
    with contextlib.suppress(AssertionError):
        wait_until(lambda: all(each.has_counted_since(now) or each.has_ended() for each in running), limit)
    return {counter.name for counter in running if not counter.has_counted_since(now)}
