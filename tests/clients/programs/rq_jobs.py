"""RQ: jobs that a worker process does at another server. `rq_jobs.py PORT PORT`; see socket_io.mjs.

The worker is `rq worker`, at the first port. It loads this file too."""

import pathlib
import subprocess
import sys
import time

import redis
import rq
from rq.command import send_stop_job_command
from rq.job import JobStatus


def add(left, right):
    return left + right


def wait_long():
    time.sleep(60)


def result(job):
    while (found := job.latest_result()) is None:
        time.sleep(0.02)
    return found.return_value


def work(queue):
    jobs = [queue.enqueue(add, number, 1) for number in range(5)]
    assert [result(job) for job in jobs] == [1, 2, 3, 4, 5]


def stop(queue):
    job = queue.enqueue(wait_long)
    while job.get_status() != JobStatus.STARTED:
        time.sleep(0.02)
    send_stop_job_command(queue.connection, job.id)
    while job.get_status() != JobStatus.STOPPED:
        time.sleep(0.02)


def wait_idle(queue):
    """The worker survives a broken connection only while it waits for a job."""
    while not any(client["cmd"] == "blpop" and "b" in client["flags"]
                  for client in queue.connection.client_list()):
        time.sleep(0.02)


def main():
    worker_port, port = sys.argv[1:]
    queue = rq.Queue(connection=redis.Redis(port=int(port)))
    with subprocess.Popen(["rq", "worker", "--url", f"redis://127.0.0.1:{worker_port}"],
                          cwd=pathlib.Path(__file__).parent) as worker:
        try:
            work(queue)
            stop(queue)  # now: when its connection breaks, the worker gives up the thread that listens
            wait_idle(queue)
            print("ready", flush=True)
            input()
            work(queue)
        finally:
            worker.terminate()


if __name__ == "__main__":
    import rq_jobs  # the name by which the worker knows the functions
    rq_jobs.main()
