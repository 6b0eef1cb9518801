"""Celery and RQ without a key group: every transaction is over slots, and has a hot key. Several workers
and producers use one node, so that their transactions are merged. Another node is killed meanwhile."""

import collections
import contextlib
import os
import subprocess
import sys

import pytest

from node_figures import counter
from torc_cluster import wait_until

JOBS, PRODUCERS, WORKERS = 1200, 4, 4

# `jobs.py work`, or `jobs.py add FIRST END`. A job appends its number to the file "done", and a producer
# appends to "doubted" the number of a job that it adds again after an error.
PROGRAM = """
import os, sys
URL = "redis://127.0.0.1:" + os.environ["PORT"]
def note(name, number):
    with open(name, "a") as file:
        file.write(f"{number}\\n")
def report(number):
    note("done", number)
%s
if sys.argv[1] == "work":
    %s
else:
    for number in range(int(sys.argv[2]), int(sys.argv[3])):
        while True:
            try:
                %s
                break
            except Exception:
                note("doubted", number)
"""
PROGRAMS = {
    "celery": PROGRAM % (
        "import celery; app = celery.Celery(broker=URL)\n"
        "task = app.task(name='report', ignore_result=True)(report)",
        "app.worker_main(['worker', '--pool=solo', '--without-mingle', '--without-gossip'])",
        "task.delay(number)"),
    "rq": PROGRAM % (
        "import redis, rq; queue = rq.Queue(connection=redis.from_url(URL))",
        "rq.SimpleWorker([queue], connection=queue.connection).work(logging_level='WARNING')",
        "queue.enqueue('__main__.report', number)"),
}
HOT_KEYS = {"celery": "unacked_index", "rq": "rq:queues"}


def numbers_in(path):
    return [int(line) for line in path.read_text().split()] if path.exists() else []


@pytest.mark.failover
@pytest.mark.parametrize("name", PROGRAMS)
def test_each_job_is_done_once_through_a_kill(new_cluster, tmp_path, name):
    cluster = new_cluster(3, ["--threads", 1, "--proxy-timeout-ms", 20000])
    victim = cluster.primary(HOT_KEYS[name])
    node = next(node for node in cluster.nodes if node is not victim)
    (tmp_path / "jobs.py").write_text(PROGRAMS[name])
    each = JOBS // PRODUCERS
    roles = WORKERS * [["work"]] + [["add", str(first), str(first + each)] for first in range(0, JOBS, each)]
    with contextlib.ExitStack() as stack:
        for role in roles:
            process = stack.enter_context(subprocess.Popen(
                [sys.executable, "jobs.py", *role], cwd=tmp_path, env=dict(os.environ, PORT=str(node.port)),
                stdin=subprocess.DEVNULL))
            stack.callback(process.kill)
        wait_until(lambda: counter(node, "transactions_merged") > 20, 120, "transactions are merged")
        victim.kill_process()
        assert len(numbers_in(tmp_path / "done")) < JOBS
        wait_until(lambda: len(set(numbers_in(tmp_path / "done"))) == JOBS, 240, "all jobs are done")
    assert numbers_in(tmp_path / "doubted") == []
    assert collections.Counter(numbers_in(tmp_path / "done")) == dict.fromkeys(range(JOBS), 1)
