"""./dev hunt, with stand-ins for the simulators and the differential tests."""

import re
import signal
import subprocess

import pytest

from checkout import Checkout, outcome
from torc_cluster import ROOT, wait_until

pytestmark = pytest.mark.long

# The first seed is 100. The last run of each simulator lasts until the hunt ends it.
SIM_REAL = """
case $* in
'--seed 101') echo 'repeat it: sim_real --seed 101 --trace'; exit 1 ;;
'--seed 101 --trace' | *' --script '*) exit 1 ;;
'--scripted --seed 101')
    printf 'repeat it: sim_real --seed 101 --trace --script %s\\n' outages mixed-cache
    touch "$NOTES/scripted"
    sleep 600 ;;
'--scripted --seed 100' | '--seed 10'[0-3]) ;;
'--seed 104') touch "$NOTES/random"; sleep 600 ;;
*) sleep 600 ;;
esac
"""
SIM_CLUSTER = '[ "$*" != "--seed 102 --refusals" ]'  # fails without a word
DIFFERENTIAL_TEST = """
import os, pathlib, pytest, time
@pytest.mark.parametrize("case", ["right", "a wrong reply"])
def test_replies(case):
    if os.environ["TORC_SEED"] == "101":
        pathlib.Path(os.environ["NOTES"], "differential").touch()
        time.sleep(600)
    assert case == "right"
"""


@pytest.fixture
def checkout(tmp_path):
    made = Checkout(tmp_path)
    (made.root / "tests" / "cluster").mkdir(parents=True)
    for name in ("conftest.py", "pytest.ini", "gate.txt", "cluster/support"):
        (made.root / "tests" / name).symlink_to(ROOT / "tests" / name)
    made.environment["TORC_NODE_PROGRAM"] = "/bin/false"
    made.write("tests/cluster/room/test_differential_replies.py", DIFFERENTIAL_TEST)
    made.write_program("build/tests/sim/real/sim_real", SIM_REAL)
    made.write_program("build/tests/sim/sim_cluster", SIM_CLUSTER)
    return made


def test_each_failure_gets_a_command_that_repeats_it(checkout):
    process = checkout.start("./dev hunt --minutes 5", TORC_SEED="100")
    try:
        wait_until(lambda: len(list(checkout.notes.iterdir())) == 3, 60)
    finally:
        process.send_signal(signal.SIGINT)
    status, lines = outcome(process)
    assert status == 1 and lines[-1].endswith(" 5 failures"), lines
    test, *simulations = commands = sorted(lines[lines.index("== failures") + 1:-1])
    assert re.fullmatch(r"TORC_SEED=100 .* 'tests/cluster/room/.*::test_replies\[a wrong reply\]'", test)
    assert simulations == ["build/tests/sim/real/sim_real --seed 101 --trace",
                           "build/tests/sim/real/sim_real --seed 101 --trace --script mixed-cache",
                           "build/tests/sim/real/sim_real --seed 101 --trace --script outages",
                           "build/tests/sim/sim_cluster --seed 102 --refusals"]
    for command in commands:
        done = subprocess.run(command, shell=True, cwd=checkout.root, env=checkout.environment,
                              capture_output=True, check=False)
        assert done.returncode == 1, done
    assert len(list(checkout.root.glob("build-results/hunt/*.log"))) == 4


def test_a_hunt_has_new_seeds_and_its_end_is_no_failure(checkout):
    checkout.write("tests/cluster/room/test_differential_replies.py", "def test_passes(): pass")
    first, second = (checkout.run("./dev hunt --minutes 0.01") for _ in range(2))
    for status, lines in (first, second):
        assert status == 0 and lines[-1].endswith(" 0 failures"), lines
    assert first[1][0] != second[1][0]
