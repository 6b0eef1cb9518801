"""A test that is renamed must not drop out of the gate unnoticed."""

import subprocess
import sys

import gate
from torc_cluster import ROOT


def collect(marks):
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "--collect-only", "-m", marks]
    out = subprocess.run([*command, "cluster", "clients", "deploy"], cwd=ROOT / "tests", check=True,
                         stdout=subprocess.PIPE, text=True, timeout=300).stdout
    return [line for line in out.splitlines() if "::" in line]


def unmatched(patterns, tests):
    return [pattern for pattern in patterns if not any(gate.matches(test, pattern) for test in tests)]


def test_each_line_of_the_list_names_a_test():
    failover = collect("gate and failover")
    assert unmatched(gate.ADDED, failover) == []
    assert unmatched(gate.LEFT_OUT, collect("not gate and not failover")) == []
    lines = (ROOT / "tools/released_commits.txt").read_text().splitlines()
    released = [line for line in lines if not line.startswith("#")]
    assert unmatched([f"*replaced_one_by_one*[{commit[:12]}]" for commit in released], failover) == []
