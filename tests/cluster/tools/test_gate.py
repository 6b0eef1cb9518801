"""Nothing drops out of the gate unnoticed."""

import re

import gate
from released import COMMITS, from_level
from torc_cluster import ROOT


def in_gate(tests, kind):
    return [test for test in tests if gate.has(test) and kind in gate.kinds_of(test)]


def test_each_line_of_the_list_names_tests(tests):
    assert [pattern for pattern in gate.FILES_LEFT_OUT if not list(gate.TESTS.glob(pattern))] == []
    assert set(gate.KINDS) - {kind for test in tests for kind in gate.kinds_of(test)} == set()


def test_each_pattern_of_cases_names_one(tests):
    found = {}
    for test in tests:
        for pattern in (each for mark in test.iter_markers() for each in mark.kwargs.get("cases", ())):
            key = test.nodeid.split("[")[0], pattern
            found[key] = found.get(key) or gate.is_case(test, pattern)
    assert found and [key for key in found if not found[key]] == []


def test_each_promise_has_a_test_in_the_gate(tests):
    promised = re.findall(r"^(\d+)\. \*\*", (ROOT / "docs" / "guarantees.md").read_text(), re.MULTILINE)
    tested = {mark.args[0] for test in in_gate(tests, "promise") for mark in gate.marks_of(test)
              if mark.name == "promise"}
    assert len(promised) >= 10 and tested == set(map(int, promised))


def test_the_gate_upgrades_from_the_last_release_and_opens_the_files_of_all(tests):
    def releases(kind, name):
        names = " ".join(test.name for test in in_gate(tests, kind) if name in test.name)
        return [commit for commit in COMMITS if commit[:12] in names]

    assert any("replaced_one_by_one" in test.name for test in in_gate(tests, "last_release"))
    assert releases("sample", "state_file") == COMMITS
    assert releases("sample", "files_of_a_release_are_opened") == from_level(2)
    assert releases("sample", "stored_cluster_of_three") == COMMITS
    assert releases("sample", "init_folder") == from_level(6)
    assert releases("sample", "backup") == from_level(4)
    assert releases("sample", "flash_file") == from_level(6)
