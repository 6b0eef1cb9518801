"""Fixtures for tests against real nodes: tests/cluster and tests/clients."""

import fcntl
import pathlib
import shutil
import subprocess
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parent / "cluster" / "support"))
# The assertions of these helpers have no messages of their own, so pytest must show their values.
pytest.register_assert_rewrite(
    "copy_check", "import_data", "key_groups", "libtorc", "long_scripts", "memory_peak", "node_figures",
    "other_servers", "random_hashes", "random_sets", "random_transactions", "random_zsets", "search_changes",
    "search_requests", "slot_locks", "upgrade_steps")

import gate  # noqa: E402 (found by the line above)
import torc_cluster  # noqa: E402
from comparison import NODE_ARGUMENTS, Comparison  # noqa: E402
from released import LAST_RELEASE, released  # noqa: E402
from seeds import SEED  # noqa: E402


def pytest_addoption(parser):
    parser.addoption("--gate", action="store_true", help="only the tests that tests/gate.txt chooses")


def pytest_configure(config):
    if not config.option.collectonly and not torc_cluster.NODE.exists():
        raise pytest.UsageError(f"{torc_cluster.NODE} is not built; ./dev test builds it")
    config.pluginmanager.register(EarlyFailures(config))


class EarlyFailures:
    """Names a test as soon as it has failed. pytest itself does that at the end, minutes later."""

    def __init__(self, config):
        self.config = config

    def pytest_runtest_logreport(self, report):
        terminal = self.config.pluginmanager.get_plugin("terminalreporter")
        if report.failed and terminal is not None:
            errors = [line for line in report.longreprtext.splitlines() if line.startswith("E ")]
            title = f"FAILED {report.nodeid} (TORC_SEED={SEED})"
            terminal.write("\n".join(["", title, *errors[:3], ""]), flush=True)


def pytest_ignore_collect(collection_path, config):
    """A file that the gate leaves out may import what is not installed."""
    return config.option.gate and not gate.has_file(collection_path) or None


def is_quick(item):
    """The quick tier has the gate's tests of tests/cluster that run on the shared nodes alone. They start
    no cluster and wait for no lease. The marks `quick` and `slow` make exceptions."""
    return (item.path.parents[1].name == "cluster" and gate.has(item) and "shared" in item.fixturenames
            and not {"new_cluster", "old"} & set(item.fixturenames)
            and not {"slow", "failover"} & gate.kinds_of(item))


@pytest.fixture(scope="module")
def measure(request):
    """The case of a test with the mark `counted`. A fixture that keeps nodes for several such tests must ask
    for it, so that each case gets its own nodes."""
    return request.param


@pytest.hookimpl(trylast=True)  # so that the id of a case ends with its measure
def pytest_generate_tests(metafunc):
    if metafunc.definition.get_closest_marker("counted"):
        if "measure" not in metafunc.fixturenames:
            metafunc.fixturenames.append("measure")
        cases = ["counted", pytest.param("resident", marks=pytest.mark.resident)]
        metafunc.parametrize("measure", cases, indirect=True)


def add_tier_marks(items):
    for item in items:
        if is_quick(item):
            item.add_marker("quick")
        if not gate.has(item):
            item.add_marker("nightly")
        if "old" in getattr(item, "fixturenames", ()):
            item.add_marker("last_release")


@pytest.hookimpl(tryfirst=True)  # before -m looks at the marks
def pytest_collection_modifyitems(config, items):
    add_tier_marks(items)
    if config.option.gate:
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("nightly")])
        items[:] = [item for item in items if not item.get_closest_marker("nightly")]


@pytest.hookimpl(tryfirst=True)  # before fixtures start clusters
def pytest_runtest_setup(item):
    torc_cluster.Cluster.steady = item.get_closest_marker("failover") is None
    torc_cluster.Cluster.counted = gate.parameter(item, "measure") == "counted"


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item):
    with torc_cluster.Cluster.seeded_for(item.path.name, item.name):
        yield


@pytest.hookimpl(hookwrapper=True)
def pytest_fixture_setup(fixturedef, request):
    """A module's fixture gets the same nodes whichever test needs it first."""
    with torc_cluster.Cluster.seeded_for(pathlib.Path(request.node.nodeid).name, fixturedef.argname):
        yield


class Shared:
    """Three nodes for every test that breaks nothing: one start for all of them. When one of them has
    broken something after all, that test fails and the next one gets new nodes."""

    def __init__(self, arguments=()):
        self.arguments = arguments
        self.cluster = None

    def take(self):
        if self.cluster is None:
            with torc_cluster.Cluster.seeded_for("shared", *self.arguments):
                self.cluster = torc_cluster.Cluster(3, self.arguments, steady=True).__enter__()
        return self.cluster

    def take_empty(self):
        try:
            self.take().empty()
        except AssertionError:
            self.close()
            raise
        return self.cluster

    def give_back(self):
        if len(self.cluster.running()) < len(self.cluster.nodes):
            self.close()
            return
        try:
            self.cluster.wait_nobody_waits()
        except AssertionError:
            self.close()
            raise

    def close(self):
        cluster, self.cluster = self.cluster, None
        if cluster is not None:
            cluster.close()


@pytest.fixture(scope="session")
def shared():
    holder = Shared()
    yield holder
    holder.close()


@pytest.fixture
def cluster(shared):
    """The shared three nodes, empty."""
    yield shared.take_empty()
    shared.give_back()


@pytest.fixture
def impatient(cluster):
    """The shared nodes, which soon say that they are busy."""
    for node in cluster.nodes:
        node.client().config_set("busy-reply-threshold", 100)
    yield cluster
    for node in cluster.nodes:
        node.client().config_set("busy-reply-threshold", 5000)


@pytest.fixture
def new_cluster():
    """Makes clusters of the test's own: new_cluster(3, ["--acks", "primary"])."""
    made = []

    def make(count=3, arguments=(), room=None, **options):
        made.append(torc_cluster.Cluster(count, arguments, room, **options).__enter__())
        return made[-1]

    yield make
    for cluster in made:
        cluster.close()


@pytest.fixture
def old():
    """The programs of the last release. Tests get them in no other way, so that `./dev test` knows when to
    build them."""
    return released(LAST_RELEASE)


@pytest.fixture
def useless_sentinel(new_cluster):
    """The port of a sentinel that runs, but has no lease."""
    node, *others = new_cluster(3, ["--sentinel-port", torc_cluster.SENTINEL_PORT]).nodes
    for other in others:
        other.kill()

    def has_no_quorum():
        with torc_cluster.Raw(node.sentinel_port) as raw:
            return str(raw.attempt("SENTINEL", "CKQUORUM", "any")).startswith("NOQUORUM")

    torc_cluster.wait_until(has_no_quorum)
    return node.sentinel_port


@pytest.fixture(scope="session")
def tests(request):
    """All tests of the gate's files, whichever files this run was given."""
    session = request.session
    modules = [pytest.Module.from_parent(session, path=path)
               for path in sorted(gate.TESTS.glob("*/**/test_*.py"))
               if gate.has_file(path) and "node_modules" not in path.parts]
    items = [item for module in modules for item in session.genitems(module)]
    add_tier_marks(items)
    return items


@pytest.fixture
def build_folder():
    """For tests that run CMake or Ninja in build/: two of those at one time would damage it."""
    with open(torc_cluster.ROOT / "CMakePresets.json") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@pytest.fixture(scope="session")
def control_program():
    """The redis-server that says what is right: 7.4 or later."""
    done = subprocess.run([torc_cluster.ROOT / "tools" / "control_redis.sh"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.rstrip("\n")


@pytest.fixture
def redis_server(control_program):
    """The port of a redis-server of the test's own, to compare Torc with."""
    with torc_cluster.running_server(control_program) as port:
        yield port


@pytest.fixture(scope="session")
def compared_nodes():
    holder = Shared(NODE_ARGUMENTS)
    yield holder
    holder.close()


@pytest.fixture
def comparison(redis_server, compared_nodes):
    """Three nodes beside a redis-server: see comparison.py."""
    yield Comparison(redis_server, compared_nodes.take_empty())
    compared_nodes.give_back()


@pytest.fixture
def installed_redis():
    """The port of the machine's own redis-server, of any version: for programs that need some server."""
    program = shutil.which("redis-server")
    assert program, "redis-server is not installed; ./dev test installs it"
    with torc_cluster.running_server(program) as port:
        yield port


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    report = outcome.get_result()
    if report.failed:
        report.sections.append(("seed", f"TORC_SEED={SEED}"))
        for cluster in torc_cluster.Cluster.live:
            report.sections.append(("logs of the nodes", cluster.log_tails()))
