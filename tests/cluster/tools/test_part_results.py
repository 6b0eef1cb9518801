"""How ./dev test judges parts and keeps their results, with stand-ins for the stages."""

import os
import re
import shutil
import signal

import pytest

from checkout import FAILED, PASSED, Checkout, outcome
from torc_cluster import wait_until

pytestmark = pytest.mark.long

# A note of a stage's name has its code. Without one, it passes.
RUNNERS = f"""
passes() {{ say '{PASSED}' >"$RESULTS/${{STAGES[-1]}}.xml"; }}
fails() {{ say '{FAILED}' >"$RESULTS/${{STAGES[-1]}}.xml"; return 1; }}
act() {{
    say "${{STAGES[-1]}}" >>"$NOTES/ran"
    say "${{TORC_SEED:-none}}" >>"$NOTES/seeds"
    if [ -e "$NOTES/${{STAGES[-1]}}" ]; then source "$NOTES/${{STAGES[-1]}}"; else passes; fi
}}
"""
TWO_PARTS = RUNNERS + """
PARTS=(one two)
part_one() { stage a act; stage b act; stage c act; }
part_two() { [ ! -e "$NOTES/broken" ] || die "the build failed"; stage d act; }
run_quick_tier() { begin_results; stage quick act; totals quick; }
"""
REAL_GATE = RUNNERS + """
PARTS=(gate)
cluster_files() { :; }
run_pytest() { act; }
run_ctest() { act; }
verb_lint() { [ ! -e "$NOTES/lint" ] || die "lint failed"; }
"""
# The real names, so that the real rules say which files count for each.
REAL_NAMES = RUNNERS + """
for name in "${PARTS[@]}"; do eval "part_${name//-/_}() { stage $name act; }"; done
totals() { :; } # starting Python for each part would take most of the time
"""
RECORD = "tools/part_results.txt"
GATE_STAGES = ["failover", "nodes", "nodes-16", "sim", "unit"]
WAITING_TEST = """
import os, pathlib, time
def test_passes(): pass
def test_waits():
    pathlib.Path(os.environ["NOTES"], "pid").write_text(f"{os.getpid()}\\n")
    time.sleep(600)
"""


@pytest.fixture
def parts(tmp_path):
    return Checkout(tmp_path, TWO_PARTS)


@pytest.fixture
def real_gate(tmp_path):
    return Checkout(tmp_path, REAL_GATE)


def line_of(checkout, part, verdict, changes=""):
    return f"part {part} at {checkout.git('rev-parse', '--short=8', 'HEAD')}{changes}: {verdict}"


def ending(result):
    """The exit status and the last line, whose minutes a busy machine may raise."""
    status, lines = result
    return status, without_minutes(lines[-1])


def without_minutes(line):
    return re.sub(r" in \d+ min", "", line)


def recorded(checkout):
    """The lines of the record, without their digests."""
    lines = (checkout.root / RECORD).read_text().splitlines()
    return [without_minutes(line.split(" ", 1)[1]) for line in lines]


def test_a_part_runs_only_its_stages_and_ends_with_its_line(parts):
    (parts.notes / "d").write_text("fails")
    assert ending(parts.run("./dev test --all two")) == (1, line_of(parts, "two", "FAILED"))
    assert ending(parts.run("./dev test --all one")) == (0, line_of(parts, "one", "passed"))
    assert parts.take_note("ran") == ["d", "a", "b", "c"]
    assert parts.take_note("seeds") == ["none"] * 4
    assert parts.git("status", "--porcelain") == f"M {RECORD}"
    assert recorded(parts) == [line_of(parts, "one", "passed"), line_of(parts, "two", "FAILED")]


@pytest.mark.parametrize("code", ["fails", "true", "passes; return 2",
                                  "say '<testsuite/>' >$RESULTS/b.xml"],
                         ids=["failure", "no result", "ended early", "no test"])
def test_only_a_stage_that_has_not_passed_runs_again(parts, code):
    (parts.notes / "b").write_text(code)
    assert ending(parts.run("./dev test --all one")) == (1, line_of(parts, "one", "FAILED"))
    assert parts.take_note("ran") == ["a", "b", "c"]
    (parts.notes / "b").unlink()
    status, lines = parts.run("./dev test --all one")
    assert ending((status, lines)) == (0, line_of(parts, "one", "passed, resumed"))
    assert "3 passed, 0 failed" in lines and parts.take_note("ran") == ["b"]


def has_ended(pid):
    try:
        return not os.readlink(f"/proc/{pid}/exe")
    except OSError:
        return True


@pytest.mark.parametrize("command", ["./dev test --all one", "./dev test --all"])
@pytest.mark.parametrize("kill, number", [(os.killpg, signal.SIGINT), (os.kill, signal.SIGTERM),
                                          (os.killpg, signal.SIGKILL)], ids=["ctrl-c", "term", "kill"])
def test_an_interrupted_run_stops_pytest_and_resumes(parts, command, kill, number):
    parts.write("test_waiting.py", WAITING_TEST)
    parts.commit()
    (parts.notes / "b").write_text("JOBS=1 run_pytest release test_waiting.py")
    process = parts.start(command)
    try:
        pid = wait_until(lambda: int((parts.notes / "pid").read_text()), 60)
    finally:
        kill(process.pid, number)
    status, lines = outcome(process)
    assert status != 0 and parts.take_note("ran") == ["a", "b"], lines
    if number != signal.SIGKILL:
        assert any(line.startswith("part one") and "no result" in line for line in lines), lines
    wait_until(lambda: has_ended(pid))
    (parts.notes / "b").unlink()
    assert ending(parts.run("./dev test --all one")) == (0, line_of(parts, "one", "passed, resumed"))
    assert parts.take_note("ran") == ["b", "c"]


@pytest.mark.parametrize("change", [
    lambda parts: parts.write("docs/page.md", "Another example.\n"),
    lambda parts: parts.write("node/new.c", ""),
    lambda parts: (parts.root / "docs" / "page.md").unlink(),
    lambda parts: (parts.root / "docs" / "page.md").chmod(0o755),
], ids=["page", "new file", "removed file", "mode"])
def test_a_change_of_any_file_needs_new_results(parts, change):
    parts.run("./dev test --all two")
    change(parts)
    assert ending(parts.run("./dev test --all two")) == (0, line_of(parts, "two", "passed", " with changes"))
    assert parts.take_note("ran") == ["d", "d"]


def test_another_clone_has_the_recorded_results(parts):
    first = parts.run("./dev test --all one")[1][-1]
    parts.run("./dev test --all two")
    parts.commit()
    parts.take_note("ran")
    shutil.rmtree(parts.root / "build-results")
    os.chmod(parts.root / "docs" / "page.md", 0o600)  # as with another umask
    status, lines = parts.run("./dev test --all")
    assert (status, lines[-3]) == (0, first) and parts.take_note("ran") == []
    assert parts.git("status", "--porcelain") == ""


def test_a_new_result_replaces_the_recorded_one_unless_it_has_settings(parts):
    parts.run("./dev test --all two")
    parts.write("node/new.c", "")
    parts.commit()
    parts.run("./dev test --all two")
    parts.run("./dev test --all two", TORC_SEED="7")
    assert recorded(parts) == [line_of(parts, "two", "passed")]


def test_a_change_voids_only_the_parts_that_use_the_file(tmp_path):
    checkout = Checkout(tmp_path, REAL_NAMES)

    def voided_by(name):
        checkout.write(name, "changed")
        assert checkout.run("./dev test --all")[0] == 0
        return set(checkout.take_note("ran"))

    every_part = voided_by("docs/page.md")
    of_ctest = {"simulations", "scenarios", "variants", "asan-units", "asan-simulations"}
    sanitized_nodes = {"asan-nodes", "asan-threads", "tsan-nodes", "tsan-threads"}
    assert voided_by("README.md") == {"gate", "clients", "readme"}
    assert voided_by("docs/man/torc.3") == every_part - of_ctest - sanitized_nodes
    assert voided_by("node/README.md") == every_part - of_ctest - sanitized_nodes
    assert voided_by("tests/cluster/support/helper.py") == every_part - of_ctest
    assert voided_by("tests/unit/test_unit.c") == every_part - sanitized_nodes
    assert voided_by("node/file.c") == every_part > of_ctest | sanitized_nodes


def test_a_commit_a_build_and_other_runs_leave_the_results_alone(parts):
    parts.write("docs/page.md", "Another example.\n")
    first = parts.run("./dev test --all two")[1][-1]
    parts.commit()
    parts.write("build/program", "")
    os.utime(parts.root / "dev", (0, 0))
    (parts.notes / "d").write_text("fails")
    assert parts.run("./dev test")[0] == 0
    assert ending(parts.run("./dev test --all two", TORC_SEED="7")) == (
        1, line_of(parts, "two", "FAILED", ", TORC_SEED=7"))
    assert parts.take_note("seeds") == ["none", "none", "7"]
    status, lines = parts.run("./dev test --all two", TORC_TEST_PATIENCE="2")
    assert (status, lines[-1]) == (0, first) and parts.take_note("seeds") == []


@pytest.mark.parametrize("name", ["CK_RUN_CASE", "ASAN_OPTIONS", "PYTEST_ADDOPTS"])
def test_a_run_with_fewer_checks_does_not_count_for_an_ordinary_one(parts, name):
    weakened = parts.run("./dev test --all two", **{name: "less"})
    assert ending(weakened) == (0, line_of(parts, "two", "passed", f", {name}=less"))
    assert ending(parts.run("./dev test --all two")) == (0, line_of(parts, "two", "passed"))
    assert parts.take_note("ran") == ["d", "d"]


def test_a_stage_during_which_files_change_does_not_count(parts):
    (parts.notes / "b").write_text("say more >>docs/page.md; passes")
    assert ending(parts.run("./dev test --all one")) == (1, line_of(parts, "one", "no result"))
    (parts.notes / "b").unlink()
    parts.git("checkout", "docs")
    assert parts.run("./dev test --all one")[0] == 0
    assert parts.take_note("ran") == ["a", "b", "c", "b", "c"]


def test_all_lists_each_part_and_fails_unless_each_has_passed(parts):
    def listing():
        status, lines = parts.run("./dev test --all")
        return status, [without_minutes(line) for line in lines[lines.index("== parts") + 1:]]

    passed = line_of(parts, "one", "passed")
    (parts.notes / "broken").touch()
    assert listing() == (1, [passed, "part two: no result", "1 of 2 parts have passed"])
    (parts.notes / "broken").unlink()
    (parts.notes / "d").write_text("fails")
    assert listing() == (1, [passed, line_of(parts, "two", "FAILED"), "1 of 2 parts have passed"])
    (parts.notes / "d").unlink()
    assert listing() == (0, [passed, line_of(parts, "two", "passed"), "2 of 2 parts have passed"])
    assert parts.take_note("ran") == ["a", "b", "c", "d", "d"]


def test_ci_skips_nothing_ends_with_the_totals_and_counts_as_the_part(real_gate):
    for _ in range(2):
        status, lines = real_gate.run(".ci/run", TORC_SEED="7")
        assert (status, lines[-1]) == (0, "6 passed, 0 failed"), lines
        assert line_of(real_gate, "gate", "passed") in map(without_minutes, lines)
        assert sorted(real_gate.take_note("ran")) == GATE_STAGES
        assert set(real_gate.take_note("seeds")) == {"none"}
        assert real_gate.git("status", "--porcelain") == ""
    assert real_gate.run("./dev test --all")[0] == 0 and real_gate.take_note("ran") == []
    assert recorded(real_gate) == [line_of(real_gate, "gate", "passed")]


def test_a_recorded_pass_lets_ci_skip_nothing_and_yields_to_its_failure(real_gate):
    assert real_gate.run("./dev test --all gate")[0] == 0
    real_gate.commit()
    shutil.rmtree(real_gate.root / "build-results")
    (real_gate.notes / "unit").write_text("fails")
    assert real_gate.run("./dev test --gate --no-failover")[0] == 1
    assert real_gate.git("status", "--porcelain") == ""
    assert real_gate.run("./dev test --all gate")[0] == 1
    assert recorded(real_gate) == [line_of(real_gate, "gate", "FAILED, resumed")]


@pytest.mark.parametrize("stage", [*GATE_STAGES, "lint"])
def test_each_stage_can_fail_the_gate_and_takes_its_pass_back(real_gate, stage):
    assert real_gate.run("./dev test --all gate")[0] == 0
    (real_gate.notes / stage).write_text("fails")
    assert ending(real_gate.run(".ci/run")) == (1, "5 passed, 1 failed")
    resumed = real_gate.run("./dev test --all gate")
    assert ending(resumed) == (1, line_of(real_gate, "gate", "FAILED, resumed"))


def test_the_gate_without_failover_is_not_the_whole_part(real_gate):
    assert ending(real_gate.run("./dev test --gate --no-failover")) == (0, "5 passed, 0 failed")
    real_gate.take_note("ran")
    assert real_gate.run("./dev test --all gate")[0] == 0 and real_gate.take_note("ran") == ["failover"]


def test_a_failed_build_fails_the_gate(tmp_path):
    checkout = Checkout(tmp_path, REAL_GATE + 'build() { die "the build failed"; }')
    status, lines = checkout.run(".ci/run")
    assert status == 1 and "the build failed" in lines[-1] and checkout.take_note("ran") == []
