"""A handle of libtorc works in the child of a fork, and the parent notices nothing."""

import subprocess

import pytest

from libtorc import EXAMPLES, PROGRAMS, seeds_of
from secure_cluster import Keys, TlsCluster
from torc_cluster import PATIENCE

FORK = PROGRAMS / "client-fork"
CASES = ["children", "threads", "daemon", "waiting", "loop", "old-loop", "loader"]


def run(*words):
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", timeout=60 * PATIENCE, check=False)
    return done.returncode, done.stdout


def test_the_write_of_each_child_is_stored(cluster):
    assert run(EXAMPLES / "prefork", seeds_of(cluster)) == (0, "10 workers have reported\n")


@pytest.mark.parametrize("case", CASES)
def test_a_fork(cluster, case):
    assert run(FORK, seeds_of(cluster), case) == (0, "ok\n")


@pytest.mark.long
def test_a_child_leaves_the_tls_sessions_of_its_parent_alone(tmp_path):
    keys = Keys(tmp_path)
    with TlsCluster(keys, 1, ["--copies", 1], plain=True) as cluster:
        for case in CASES:
            assert cluster[0].ask("FLUSHALL") == b"OK"
            assert run(FORK, "--tls-ca", keys.ca, f"127.0.0.1:{cluster[0].tls_port}", case) == (0, "ok\n")
