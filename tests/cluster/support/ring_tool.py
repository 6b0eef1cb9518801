"""torc-ring, run against the nodes of a test."""

import subprocess

from torc_cluster import BUILD, PATIENCE

RING = BUILD / "client" / "torc-ring"
WELL, PROBLEM, USAGE, UNREACHABLE, REFUSED, UNCONFIRMED, NOT_BEGUN = range(7)
BAD_SOURCE, UNFINISHED = 8, 9


def begin_at(server, *arguments, **options):
    return subprocess.Popen([RING, "-s", server, *map(str, arguments)], stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options)


def begin(cluster, *arguments, **options):
    return begin_at(f"127.0.0.1:{cluster[0].port}", *arguments, **options)


def end(process, limit=30):
    out, err = process.communicate(timeout=limit * PATIENCE)
    return process.returncode, out, err


def run_at(server, *arguments):
    return end(begin_at(server, *arguments))


def run(cluster, *arguments):
    return end(begin(cluster, *arguments))


def well(cluster, *arguments):
    code, out, err = run(cluster, *arguments)
    assert (code, err) == (WELL, ""), (code, out, err)
    return out


def address(node):
    return f"127.0.0.1:{node.port}"
