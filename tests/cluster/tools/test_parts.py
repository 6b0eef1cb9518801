"""Each test is in some part of ./dev test --all, and none runs twice with the same build and options.

The plan is what the real command does when its runners only write their arguments down."""

import argparse
import collections
import itertools
import re
import subprocess
from types import SimpleNamespace

import pytest
import yaml
from _pytest.mark import deselect_by_keyword, deselect_by_mark

import gate
from checkout import Checkout
from torc_cluster import BUILD, ROOT

RECORDERS = r"""
record() {
    local IFS=$'\t'
    local line=("${RESULTS##*/}" "${STAGES[-1]}" "${TORC_TEST_OPTIONS:-}${TORC_CLIENT_BUILD:-}" "$@")
    say "${line[*]}" >>"$NOTES/stages"
    : >"$RESULTS/${STAGES[-1]}.xml"
}
run_pytest() { record pytest "$@"; }
run_ctest() { record ctest "$@"; }
tools/build_released.sh() { say "${RESULTS##*/} ${1:-last}" >>"$NOTES/releases"; }
totals() { :; }
digest() { say same; }
"""
ORDINARY = ("release", "")  # a build and options


class Stage:
    def __init__(self, line):
        self.part, name, options, self.runner, preset, *self.arguments = line.split("\t")
        self.name = f"{self.part}/{name}"
        self.setup = preset, options


@pytest.fixture(scope="module")
def notes(tmp_path_factory):
    checkout = Checkout(tmp_path_factory.mktemp("plan"), RECORDERS)
    (checkout.root / "tests").symlink_to(ROOT / "tests")
    status, lines = checkout.run("./dev test --all")
    assert status == 0, lines
    return {name: checkout.take_note(name) for name in ("stages", "releases")}


@pytest.fixture
def plan(notes):
    return [Stage(line) for line in notes["stages"]]


def chosen_by_ctest(arguments):
    listed = subprocess.check_output(["ctest", "--test-dir", BUILD, "-N", *arguments], text=True)
    return re.findall(r"^ *Test +#\d+: (.+)$", listed, re.MULTILINE)


def is_within(test, paths):
    beginnings = tuple(path + end for path in paths for end in ("/", "::", "["))
    return f"tests/{test.nodeid}[".startswith(beginnings)


def chosen_by_pytest(arguments, tests):
    """Without collecting the tests again for each stage, which would take minutes."""
    parser = argparse.ArgumentParser()
    parser.add_argument("-m", dest="markexpr", default="")
    parser.add_argument("-k", dest="keyword", default="")
    parser.add_argument("-o")
    parser.add_argument("--gate", action="store_true")
    parser.add_argument("--ignore", action="append", default=[])
    parser.add_argument("paths", nargs="+")
    option = parser.parse_intermixed_args(arguments)
    assert [path for path in option.paths if not (ROOT / path.split("::")[0]).exists()] == []
    chosen = [test for test in tests if is_within(test, option.paths) and not is_within(test, option.ignore)]
    config = SimpleNamespace(option=option, hook=SimpleNamespace(pytest_deselected=lambda items: None))
    deselect_by_mark(chosen, config)
    deselect_by_keyword(chosen, config)
    return [test.nodeid for test in chosen if not option.gate or gate.has(test)]


def check_once(plan, runner, choose, names, setups):
    """Each of the names runs with each of the setups, none runs twice with any, and no stage is empty."""
    runs = collections.defaultdict(list)
    for stage in plan:
        if stage.runner == runner:
            chosen = choose(stage.arguments)
            assert chosen, f"{stage.name} has no test"
            for name in chosen:
                runs[name, stage.setup].append(stage.name)
    assert [run for run in itertools.product(names, setups) if run not in runs] == []
    assert {run: stages for run, stages in runs.items() if len(stages) > 1} == {}


class StandIn(pytest.Item):
    def runtest(self):
        raise NotImplementedError


def stand_ins(session, path):
    """Tests of each kind, for a file that is not collected: it may import what is not installed."""
    module = pytest.Module.from_parent(session, path=path)
    may_run_release = not path.exists() or re.search(r"def \w+\(.*\bold\b", path.read_text())
    releases = [[], ["last_release"]] if may_run_release else [[]]
    for number, (failover, release) in enumerate(itertools.product([[], ["failover"]], releases)):
        test = StandIn.from_parent(module, name=f"test[{number}]")
        for mark in ("long", "nightly", *failover, *release):
            test.add_marker(mark)
        yield test


def with_stand_ins(tests, session):
    files = {path for path in gate.TESTS.rglob("test_*.py") if "node_modules" not in path.parts}
    others = files - {test.path for test in tests} | {gate.TESTS / "cluster" / "new_room" / "test_new.py"}
    return [*tests, *(test for path in others for test in stand_ins(session, path))]


def test_each_python_test_runs_once(plan, tests, request):
    tests = with_stand_ins(tests, request.session)
    check_once(plan, "pytest", lambda arguments: chosen_by_pytest(arguments, tests),
               [test.nodeid for test in tests], [ORDINARY])


def test_a_part_builds_the_last_release_if_its_tests_run_it(notes, plan, tests, request):
    """Otherwise a test builds the release itself, beside tests that need the cores."""
    tests = with_stand_ins(tests, request.session)
    upgrades = [test for test in tests if test.get_closest_marker("last_release")]
    needed = {f"{stage.part} last" for stage in plan
              if stage.runner == "pytest" and chosen_by_pytest(stage.arguments, upgrades)}
    assert set(notes["releases"]) == needed


def test_only_the_parts_that_a_change_of_the_readme_voids_read_it(plan, tests, request):
    """If this fails, correct unused_by in tools/test_parts.sh."""
    names_it = re.compile(r'ROOT / "README[.]md"|"[.][.]/README[.]md"|"ls-files", "[*][.]md"')
    tests = with_stand_ins(tests, request.session)
    files = {path for path in gate.TESTS.glob("*/**/test_*.py") if names_it.search(path.read_text())}
    readers = [test for test in tests if test.path in files]
    reading = {stage.part for stage in plan
               if stage.runner == "pytest" and chosen_by_pytest(stage.arguments, readers)}
    assert reading == {"gate", "clients", "readme"}


def test_each_test_of_ctest_runs_once_and_once_under_asan(plan):
    check_once(plan, "ctest", chosen_by_ctest, chosen_by_ctest([]), [ORDINARY, ("debug", "")])


def test_nodes_also_run_with_16_workers_and_with_poll(plan):
    setups = {stage.setup for stage in plan}
    assert ("release", "--threads 16") in setups
    assert any("--io poll" in options for _, options in setups)


def test_the_workflow_the_help_and_the_manual_name_each_part(plan):
    parts = list(dict.fromkeys(stage.part for stage in plan))
    workflow = yaml.safe_load((ROOT / ".github" / "workflows" / "nightly.yml").read_text())
    jobs = workflow["jobs"]["nightly"]["strategy"]["matrix"]["arguments"]
    assert [job.removeprefix("test --all ") for job in jobs if job.startswith("test ")] == parts
    assert any(job.startswith("hunt ") for job in jobs)
    said = subprocess.check_output([ROOT / "dev", "help", "test"], text=True)
    assert f": {', '.join(parts)} Results" in " ".join(said.split())
    manual = (ROOT / "docs" / "internals" / "releasing.md").read_text()
    assert [part for part in parts if f"`{part}`" not in manual] == []
