"""What ./dev test installs, builds and runs for a path or a pattern.

These are dry runs: the real command chooses among the real tests, but only writes down what it would do."""

import re
import subprocess
from types import SimpleNamespace

import pytest

from checkout import PASSED, Checkout
from torc_cluster import BUILD, ROOT

RECORDERS = f"""
note() {{ printf '%s\\n' "${{@:2}}" >>"$NOTES/$1"; }}
run() {{ note runs "$*"; say '{PASSED}' >"$RESULTS/${{STAGES[-1]}}.xml"; }}
need_packages() {{ note installs "$@"; }}
need_node_modules() {{ note installs node_modules; }}
tools/build_released.sh() {{ note releases "${{1:-last}}"; }}
build() {{ [ "$2" = help ] || note builds "${{@:2}}"; }}
build_dir() {{ say build; }}
usual_preset() {{ say quick; }}
run_ctest() {{ run ctest "$@" ${{TORC_TEST_NAME:-}}; }}
run_pytest() {{ run pytest "$@"; }}
"""
PROGRAMS_OF_PYTEST = ["node/all", "client/all", "bench/all", "tests/programs/all"]
STEADY, FAILOVER = "-m (quick or not quick) and not failover", "-m (quick or not quick) and failover"
ZIPF = "tests/unit/bench/test_zipf.c"
RECIPES = (ROOT / "docs" / "internals" / "extending.md").read_text()
FIRST_STEPS = (ROOT / "CONTRIBUTING.md").read_text()


@pytest.fixture(scope="module")
def dry_run(tmp_path_factory):
    checkout = Checkout(tmp_path_factory.mktemp("choice"), RECORDERS)
    (checkout.root / "tests").symlink_to(ROOT / "tests")
    (checkout.root / "build").symlink_to(BUILD)

    def run(arguments):
        status, lines = checkout.run(f"./dev test {arguments}")
        notes = {name: checkout.take_note(name) for name in ("installs", "builds", "releases", "runs")}
        return SimpleNamespace(status=status, text="\n".join(lines), **notes)

    return run


@pytest.fixture(scope="module")
def quick_packages(dry_run):
    return set(dry_run("").installs)


def commands_of(page):
    """The arguments of each ./dev test that chooses tests. The gate and --all are meant to be large."""
    return [words for words in re.findall(r"\./dev test ([^`\n]+)", page)
            if not words.startswith(("--gate", "--all"))]


def check_is_light(dry_run, quick_packages, commands):
    assert len(commands) >= 4
    for arguments in commands:
        done = dry_run(arguments)
        assert done.status == 0 and done.runs, f"{arguments}: {done.text}"
        assert (set(done.installs) - quick_packages, done.releases) == (set(), []), arguments


def test_no_recipe_installs_more_than_the_quick_tier_or_builds_a_release(dry_run, quick_packages):
    check_is_light(dry_run, quick_packages, commands_of(RECIPES))


@pytest.mark.long
def test_the_first_steps_are_as_light(dry_run, quick_packages):
    check_is_light(dry_run, quick_packages, commands_of(FIRST_STEPS))


@pytest.mark.parametrize("arguments, program, run", [
    (ZIPF, "unit/unit_bench_test_zipf", "quick -R ^(bench/test_zipf)$"),
    (f"--asan {ZIPF}", "unit/unit_bench_test_zipf", "debug -R ^(bench/test_zipf)$"),
    ("tests/unit/commands/string/test_string_get.c::getdel", "unit/unit_commands_test_string_get",
     "quick -R ^(commands/test_string_get)$ getdel"),
    ("tests/sim/real/once.c::real_pins", "sim/real/sim_real", "quick -R ^(sim/real_pins)$"),
], ids=["unit", "asan", "function", "simulation"])
def test_a_c_file_builds_only_its_program(dry_run, arguments, program, run):
    done = dry_run(arguments)
    assert (done.status, done.builds, done.runs) == (0, [f"tests/{program}"], [f"ctest {run}"]), done.text


def test_a_folder_has_all_its_programs(dry_run):
    expected = [f"tests/unit/unit_commands_{path.stem}"
                for path in (ROOT / "tests/unit/commands/string").glob("test_*.c")]
    assert sorted(dry_run("tests/unit/commands/string/").builds) == sorted(expected) != []


def test_a_simulator_runs_what_the_gate_has_and_names_the_rest(dry_run):
    done = dry_run("tests/sim/sim_cluster.c")
    assert "sim/cluster_quick|" in done.runs[0] and "sim/cluster_0" not in done.runs[0]
    assert "\n./dev test tests/sim/sim_cluster.c::cluster_0\n" in done.text


def test_a_file_in_python_gets_the_last_release_and_runs_failovers_apart(dry_run):
    path = "tests/cluster/upgrade/test_held_level.py"
    done = dry_run(path)
    assert (done.builds, done.releases) == (PROGRAMS_OF_PYTEST, ["last"])
    assert done.runs == [f"pytest quick {STEADY} {path}", f"pytest quick {FAILOVER} {path}"]
    path += "::test_a_node_that_has_missed_the_rise_returns"
    done = dry_run(path)
    assert (done.releases, done.runs) == ([], [f"pytest quick {FAILOVER} {path}"])


def test_a_file_gets_the_packages_of_the_modules_that_it_imports(dry_run, quick_packages):
    installs = dry_run("tests/cluster/tools/test_bench_page.py").installs
    assert set(installs) - quick_packages == {"python3-selenium", "chromium", "chromium-driver"}


def test_a_pattern_stays_in_the_quick_tier_and_names_the_slow_tests(dry_run, quick_packages):
    done = dry_run("multiplying")
    path = "tests/cluster/commands/test_multiplying_requests.py"
    assert done.runs == [f"pytest quick -m (quick) and not failover --gate -k multiplying {path}"]
    assert (done.status, set(done.installs) - quick_packages, done.releases) == (0, set(), [])
    assert re.search(rf"left out: [1-9]\d*\. .*\n(.*\n)*\./dev test {path}\n", done.text), done.text


def test_a_pattern_with_only_slow_tests_fails(dry_run, quick_packages):
    """That file imports a package which the quick tier lacks."""
    done = dry_run("test_bench_page.py")
    assert (done.status, done.builds, done.runs) == (1, [], []) and set(done.installs) <= quick_packages
    assert "./dev test tests/cluster/tools/test_bench_page.py\ndev: no quick test" in done.text


@pytest.mark.parametrize("arguments, said", [
    ("tests/unit/bench/test_none.c", "'tests/unit/bench/test_none.c' is no file or folder in tests/"),
    ("tools/hunt.py", "is no file or folder in tests/"),
    ("tests/programs", "found no test in tests/programs"),
    (f"{ZIPF}::none", "has no test that is named 'none'"),
    ("tests/sim/sim_cluster.c::none", "accepted: cluster_0, "),
    ("tests/cluster/tools/test_gate.py::none", "not found"),
    (f"{ZIPF} zipf", "give paths in tests/, or one pattern"),
    (f"{ZIPF} {ZIPF}::none", "only one path"),
    ("--asan", "give paths in tests/, or one pattern"),
])
def test_a_wrong_choice_is_named_before_anything_is_built(dry_run, arguments, said):
    done = dry_run(arguments)
    assert (done.status, done.builds, done.runs) == (1, [], []) and said in done.text, done.text


def test_a_unit_test_runs_only_the_named_function(build_folder):
    program = "tests/unit/unit_bench_test_zipf"
    subprocess.run(["ninja", "-C", BUILD, program], stdout=subprocess.DEVNULL, check=True)

    def count_checks(**variables):
        said = subprocess.check_output([BUILD / program], env=variables, text=True)
        return int(re.search(r"Checks: (\d+)", said)[1])

    name = re.search(r"tcase_add_test\(\w+, (\w+)\)", (ROOT / ZIPF).read_text())[1]
    assert count_checks(TORC_TEST_NAME=name) == 1 < count_checks()
