#!/usr/bin/env python3
"""Tries new seeds for a while, and prints a command that repeats each failure. `./dev hunt` runs this.

usage: hunt.py MINUTES

The random simulations, the scripted ones and the differential tests run side by side, from the programs in
build/. TORC_SEED sets the first seed.
"""

import contextlib
import itertools
import os
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

LOGS = Path("build-results/hunt")
SIM_REAL = "build/tests/sim/real/sim_real"
SIM_CLUSTER = "build/tests/sim/sim_cluster"
CLUSTER_MODES = ["", "--compare", "--refusals", "--histories", "--watchers", "--pairs", "--settings"]
DIFFERENTIAL_FILES = ["*/test_*differential*.py", "*/test_*_model.py"]
PYTEST = f"{sys.executable} -m pytest -q -p no:cacheprovider"
RUN_SECONDS_MAX = 3600  # a run that takes longer hangs
STOP_SECONDS = 30  # for pytest to stop its nodes

SIMULATOR_FAILURE = re.compile(r"^repeat it: sim_real (.*)$", re.MULTILINE)
TEST_FAILURE = re.compile(r"^FAILED (.*) \((TORC_SEED=\d+)\)$", re.MULTILINE)  # see tests/conftest.py


def random_simulations(first_seed: int) -> Iterator[str]:
    for seed, mode in zip(itertools.count(first_seed), itertools.cycle(CLUSTER_MODES)):
        yield f"{SIM_REAL} --seed {seed}"
        yield f"{SIM_CLUSTER} --seed {seed} {mode}".rstrip()


def scripted_simulations(first_seed: int) -> Iterator[str]:
    for seed in itertools.count(first_seed):
        yield f"{SIM_REAL} --scripted --seed {seed}"


def differential_tests(first_seed: int) -> Iterator[str]:
    """Without the tests that a busy machine can fail."""
    files = sorted(file for pattern in DIFFERENTIAL_FILES for file in Path("tests/cluster").glob(pattern))
    random.Random(first_seed).shuffle(files)  # so that short hunts differ
    for seed, file in zip(itertools.count(first_seed), itertools.cycle(files)):
        yield f"TORC_SEED={seed} {PYTEST} -m 'not (failover or resident or timing)' {file}"


def named_failures(output: str) -> list[str]:
    """A command for each failure that sim_real or pytest has reported."""
    return ([f"{SIM_REAL} {arguments}" for arguments in SIMULATOR_FAILURE.findall(output)]
            + [f"{seed} {PYTEST} {shlex.quote('tests/' + test)}"
               for test, seed in TEST_FAILURE.findall(output)])


def stop(process: subprocess.Popen[bytes]) -> None:
    """Lets pytest stop its nodes, and then ends whatever is left."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGINT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(STOP_SECONDS)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Hunt:
    def __init__(self) -> None:
        self.is_over = threading.Event()
        self.lock = threading.Lock()  # for the fields below, and the generators of commands
        self.failures: list[str] = []
        self.run_count = 0

    def work(self, commands: Iterator[str]) -> None:
        while not self.is_over.is_set():
            with self.lock:
                command = next(commands)
                self.run_count += 1
                log = LOGS / f"{self.run_count}.log"
            self.report(self.run(command, log), log)

    def run(self, command: str, log: Path) -> list[str]:
        """Returns the commands that repeat its failures. The end of the hunt is no failure."""
        limit = time.monotonic() + RUN_SECONDS_MAX
        with log.open("w") as output:
            process = subprocess.Popen(["env", *shlex.split(command)], stdin=subprocess.DEVNULL,
                                       stdout=output, stderr=subprocess.STDOUT, start_new_session=True)
        while process.poll() is None and time.monotonic() < limit and not self.is_over.wait(0.05):
            pass
        has_failed = process.returncode != 0 if process.poll() is not None else not self.is_over.is_set()
        said = log.read_text(errors="replace")  # before the signal, which may look like a failure
        stop(process)
        return list(dict.fromkeys(named_failures(said))) or ([command] if has_failed else [])

    def report(self, failures: list[str], log: Path) -> None:
        if not failures:
            log.unlink()
        with self.lock:
            self.failures += failures
            for command in failures:
                print(f"FAILED, see {log}: {command}", flush=True)


def main(minutes: float) -> int:
    first_seed = int(os.environ.get("TORC_SEED") or random.randrange(10**6, 10**9))
    print(f"== hunting for {minutes:g} min, from TORC_SEED={first_seed}", flush=True)
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    hunt = Hunt()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    # Only one pytest runs at a time: two would take each other's ports.
    simulations = [random_simulations(first_seed), scripted_simulations(first_seed)]
    lanes = [differential_tests(first_seed), *simulations * max(1, (len(os.sched_getaffinity(0)) - 1) // 2)]
    with ThreadPoolExecutor(len(lanes)) as pool:
        ends = pool.map(hunt.work, lanes)
        with contextlib.suppress(KeyboardInterrupt):
            time.sleep(minutes * 60)
        hunt.is_over.set()
        list(ends)  # raises what a thread has raised
    print("\n== failures" if hunt.failures else "", *hunt.failures, sep="\n")
    print(f"hunt from TORC_SEED={first_seed}: {hunt.run_count} runs, {len(hunt.failures)} failures")
    return 1 if hunt.failures else 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(float(sys.argv[1])))
