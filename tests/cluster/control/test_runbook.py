"""Each disaster of docs/runbook.md is brought about. The test sees the section's log lines, and runs its
commands from the page, in their order. It does by itself only what the page says in prose."""

import os
import pathlib
import re
import subprocess

import pytest

from everything import FUNCTIONS, GROUPS, INDEXES, add_groups, contents, fill
from persisted import (arguments, data_files, kill_all, ok, persisting, probe, start, start_all, stop_all,
                       wait_ready)
from released import NEW
from ring_tool import address, run, run_at
from torc_cluster import BUILD, PATIENCE, ROOT, wait_until

pytestmark = pytest.mark.failover

PAGE = (ROOT / "docs" / "runbook.md").read_text()
FENCED = re.compile(r"^```text\n(.*?)^```$", re.MULTILINE | re.DOTALL)
COMMANDS = re.compile(r"(?<=\n\n)(?: {4,}\S.*\n)+")
ENVIRONMENT = dict(os.environ, PATH=f"{BUILD}/node:{BUILD}/client:{os.environ['PATH']}")


class Section:
    """An operator with one section of the page. The first of the `machines` is the default."""

    def __init__(self, title, folder, machines):
        text = re.search(rf"^#+ {title}\n(.*?)(?=^#|\Z)", PAGE, re.MULTILINE | re.DOTALL)[1]
        self.lines = [line for block in FENCED.findall(text) for line in block.splitlines()]
        self.steps = COMMANDS.findall(text)
        self.folder = folder
        self.machines = machines
        self.names = {}

    def lock(self, node):
        """Gives the cluster a password: a node that has no lease then refuses most commands."""
        ok(node, "CONFIG", "SET", "requirepass", "word")
        self.names["redis-cli"] = "redis-cli -a word"

    def sees(self, node, line=0):
        pattern = ".*".join(map(re.escape, self.lines[line].split("…")))
        wait_until(lambda: re.search(pattern, node.log()), 30, self.lines[line])

    def translate_address(self, match):
        node = self.machines[match[1]]
        return f"127.0.0.1{match[2]}{node.port if match[3] == '7001' else node.direct_port}"

    def translate(self, line):
        line, _, machine = line.partition("# on ")
        node = self.machines[machine] if machine else next(iter(self.machines.values()))
        line = re.sub(r"^ *torc-ring (?!-s )", "TORC_SERVER=10.0.0.1:7001 torc-ring ", line)
        line = line.replace(". newcluster/env", "export TORC_SERVER=10.0.1.1:7001")
        line = re.sub(r"(10\.0\.\d\.\d)( -p |:)([78]001)", self.translate_address, line)
        for name, value in {"/var/lib/torc": node.state_dir, **self.names}.items():
            line = line.replace(name, str(value))
        assert not re.search(r"10\.0\.|/var/|/mnt/|<", line), line
        return line.replace("redis-cli", "redis-cli -e")

    def step(self, *codes):
        """Runs the next block of commands, which must end with these codes, or 0. Returns their output."""
        lines = self.steps.pop(0).splitlines()
        said = ""
        for line, code in zip(lines, codes or [0] * len(lines), strict=True):
            stopping = re.search(r"-h (\S+) .* shutdown", line)
            if stopping:
                self.machines[stopping[1]].expected_to_end = True
            done = subprocess.run(self.translate(line), shell=True, cwd=self.folder, text=True, check=False,
                                  env=ENVIRONMENT,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  timeout=60 * PATIENCE)
            assert done.returncode == code, f"{line}\n{done.stdout[-2000:]}"
            if stopping:
                assert self.machines[stopping[1]].process.wait(30 * PATIENCE) == 0
            said += done.stdout
        return said

    def skip(self):
        """For a step that the page asks for only in another case."""
        self.steps.pop(0)


@pytest.fixture
def section(tmp_path):
    opened = []

    def open_section(title, cluster):
        machines = {f"10.0.0.{index + 1}": node for index, node in enumerate(cluster.nodes)}
        opened.append(Section(title, tmp_path, machines))
        return opened[-1]

    yield open_section
    assert [each.steps for each in opened if each.steps] == [], "commands of the page were not run"


def filled(new_cluster, count, mode, *more, **options):
    """A cluster with one of everything, and its contents."""
    cluster = (persisting(new_cluster, count, mode, *more, **options) if mode
               else new_cluster(count, arguments(None, *more), **options))
    fill(cluster[0])
    return cluster, contents(cluster[0])


def flip(path, at=10):
    data = bytearray(path.read_bytes())
    data[at] ^= 1
    path.write_bytes(data)


def refuses_to_start(node):
    assert node.start().process.wait(30 * PATIENCE) == 1
    node.expected_to_end = True


def test_every_section_with_commands_has_a_test():
    parts = re.split(r"^#+ (.*)\n", PAGE, flags=re.MULTILINE)
    tested = set(re.findall(r'section\("(.*?)"', pathlib.Path(__file__).read_text()))
    assert {title for title, text in zip(parts[1::2], parts[2::2]) if COMMANDS.search(text)} <= tested


def test_the_first_commands_and_a_bug_report(new_cluster, section, tmp_path):
    cluster = new_cluster(3)
    assert "nodes 3 (3 up)" in section("Runbook", cluster).step()
    section("Report a bug", cluster).step()
    assert sorted(path.name for path in tmp_path.glob("*.tar.gz")) == ["before.tar.gz", "report.tar.gz"]


@pytest.mark.parametrize("all_crash", [False, True])
def test_a_machine_never_returns(new_cluster, section, all_crash):
    cluster, written = filled(new_cluster, 3, "everysec")
    page = section("A machine never returns", cluster)
    name = page.names["<id>"] = ok(cluster[2], "CLUSTER", "MYID").decode()
    ok(cluster[0], "SAVE")
    if all_crash:
        kill_all(cluster)
        start(cluster.nodes[:2])
    else:
        cluster[2].kill()
    page.sees(cluster[0], int(all_crash))
    assert re.search(f"^{name} .*fail", page.step(), re.MULTILINE)
    cluster.wait_formed(60)
    assert contents(cluster[0]) == written
    page.step()
    cluster[2].start().wait_answers()
    cluster.wait_formed(60)
    assert contents(cluster[2]) == written


def held_by(node, written):
    """The definitions, and the keys of which the node has a copy."""
    with node.raw(direct=True) as raw:
        return {(database, key): value for (database, key), value in written.items()
                if database is None
                or raw.command("CLUSTER", "COUNTKEYSINSLOT", raw.command("CLUSTER", "KEYSLOT", key))}


def stop_in_turn(nodes):
    for node in nodes:
        assert node.terminate() == 0


@pytest.mark.parametrize("keeps_older", [True, False])
@pytest.mark.recovery(cases=["True"])
def test_the_last_node_to_stop_never_returns(new_cluster, section, keeps_older):
    cluster, written = filled(new_cluster, 3, "everysec")
    page = section("Keep the older keys", cluster)
    name = ok(cluster[2], "CLUSTER", "MYID").decode()
    page.names["<id>"] = name[:8]  # as status shows it
    held = held_by(cluster[1], written)
    stop_in_turn(cluster.nodes[:1])
    changed = next(key for database, key in written.keys() - held.keys() if key.startswith(b"key:"))
    ok(cluster[1], "SET", changed, "only the last node has this")
    stop_in_turn(cluster.nodes[1:])
    assert "the cluster stops serving" in cluster[1].log()
    assert "only voter" not in cluster[2].log().partition("is up, leaving")[2]

    start(cluster.nodes[:2])
    page.sees(cluster[0])
    cluster[0].wait_for_log(f"TORC.RECOVER KEEP-OLDER {name}")
    emptied = re.findall(r"(\d+) slots would begin empty", cluster[0].log())[-1]
    status = page.step(1)
    assert f"{emptied} slots would begin empty" in status and f"TORC.RECOVER KEEP-OLDER {name}" in status
    alive = ok(cluster[1], "CLUSTER", "MYID")
    for words, error in [([alive], "not found that node down"), (["0" * 40], "unknown"), (["x"], "syntax"),
                         ([alive[:8]], "not found that node down"), (["0" * 8], "Unknown node"),
                         ([], "syntax")]:
        assert error in str(cluster[0].ask("TORC.RECOVER", "KEEP-OLDER", *words))
    if keeps_older:
        page.step()
    else:
        page.skip()
        assert ok(cluster[0], "CLUSTER", "FORGET", name[:8]) == b"OK"
    wait_ready(cluster)
    assert contents(cluster[0]) == (written if keeps_older else held)


@pytest.mark.parametrize("lost", ["empty", "older"])
def test_older_keys_stay_out_of_the_slots_that_they_have_left(new_cluster, lost):
    """The lost node is replaced at its address, as in Kubernetes."""
    cluster = persisting(new_cluster, 3, "everysec", "--last-copy-lost", lost)
    keys = [f"k{number}" for number in range(300)]
    name = ok(cluster[2], "CLUSTER", "MYID")
    ok(cluster[0], "MSET", *(word for key in keys for word in (key, "old")))
    stop_in_turn(cluster.nodes[:1])
    ok(cluster[1], "TORC.GROUP", "ADD", "g", "PREFIXES", "k")
    stop_in_turn(cluster.nodes[1:])
    start(cluster.nodes[:2])
    cluster[2].forget()
    start(cluster.nodes[2:])
    cluster[0].wait_for_log("another state directory runs at its address", 30)
    for node in cluster.nodes[:2]:
        health = probe(node, "/cluster-health")[1]
        assert f"files of node {name.decode()[:8]} " in health.splitlines()[0], health
        assert not any(f":{intact.port})" in health for intact in cluster.nodes[:2]), health
    ok(cluster[0], *(["CLUSTER", "FORGET"] if lost == "older" else ["TORC.RECOVER", "KEEP-OLDER"]), name)
    wait_ready(cluster)
    found = ok(cluster[0], "DEL", *keys)
    wait_until(lambda: cluster[0].ask("DBSIZE") == 0, 30, f"no key is left beside the {found} deleted ones")
    stop_all(cluster)
    start_all(cluster)
    ok(cluster[0], "TORC.GROUP", "REMOVE", "g")
    assert ok(cluster[0], "DBSIZE") == 0


def test_two_machines_never_return(new_cluster):
    cluster = persisting(new_cluster, 5, "everysec")
    ok(cluster[0], "SAVE")
    kill_all(cluster)
    start(cluster.nodes[:3])
    line = r"if all 2 down nodes are forgotten, \d+ slots would begin empty"
    said = wait_until(lambda: re.search(line, cluster[0].log()), 30, line)[0]
    status = run_at(address(cluster[0]), "status")[1]
    assert said in status and "its share is" not in status


@pytest.mark.parametrize("count, copies", [(5, 2), (3, 3)])
def test_too_few_nodes_have_returned(new_cluster, section, count, copies):
    cluster, written = filled(new_cluster, count, "everysec", "--copies", copies)
    page = section("Too few nodes have returned", cluster)
    last = cluster[count - 1]
    name = ok(last, "CLUSTER", "MYID")
    stop_in_turn(cluster.nodes)
    assert (f"(127.0.0.1:{last.port}) is the only voter" in last.log()) == (copies == count)
    start(cluster.nodes[:-2] if count == 5 else cluster.nodes[:-1])
    cluster[0].ask("CLUSTER", "FORGET", name)  # a minority decides nothing
    for line in range(2):
        page.sees(cluster[0], line)
    log = cluster[0].log()
    assert f"Start all {count} nodes" in log and re.search(rf"Missing: .*\(127.0.0.1:{last.port}\)", log)
    assert "lost for good" not in log and "which is down" not in log.rpartition("is up, leaving")[2]
    if count == 5:
        status = run_at(address(cluster[0]), "status")[1]
        assert "Start all 5 nodes" in status and "is down in the view, but answers" in status
        assert "FORGET" not in status and "KEEP-OLDER" not in status
    start([node for node in cluster.nodes if not node.alive()])
    wait_ready(cluster)
    assert contents(cluster[0]) == written


@pytest.mark.parametrize("mode", [None, "snapshot", "everysec", "always"])
def test_the_majority_is_lost_for_good(new_cluster, section, mode):
    cluster, written = filled(new_cluster, 3, mode)
    page = section("The majority is lost for good", cluster)
    survivor = cluster[2]
    held = held_by(survivor, written)
    if mode:
        ok(survivor, "SAVE")
    ok(survivor, "CONFIG", "SET", "proxy-timeout-ms", 500)
    page.lock(survivor)
    for node in cluster.nodes[:2]:
        node.pause()
    for node in cluster.nodes[:2]:
        node.kill()
    page.sees(survivor)
    assert "The majority is lost for good" in survivor.log()
    said = page.step()
    assert f"has {sum(database is not None for database, _ in held)} keys" in said and held != written
    missing = re.search(r"(\d+) slots are missing", said)[1]
    page.names.update({"<pid>": survivor.process.pid, "/mnt/disk": cluster[0].state_dir})
    survivor.expected_to_end = True
    page.step()
    assert survivor.process.wait(60 * PATIENCE) == 0
    page.step() if mode else page.skip()
    new = page.machines["10.0.1.1"] = new_cluster(1)[0]
    if mode:
        assert "lacks the keys" not in page.step()
        page.skip()
    else:
        page.skip()
        assert f"warning: rescue.rdb lacks the keys of {missing} of the 16384 slots" in page.step()
    assert contents(new) == (written if mode else held) and ok(new, "FCALL", "answer", 0) == 42
    page.step()
    assert [node for node in cluster.nodes if any(node.state_dir.iterdir())] == [survivor]


def test_a_member_loses_its_state_file(new_cluster, section):
    cluster, written = filled(new_cluster, 3, "everysec")
    node = cluster[2]
    assert node.terminate() == 0
    flip(node.state_dir / "node.state")
    refuses_to_start(node)
    section("A state file is lost", cluster).sees(node)
    assert "cluster_slots_assigned:16384" in section("If the other nodes serve all slots", cluster).step()
    node.start().wait_answers()
    cluster.wait_formed(60)
    assert contents(node) == written


@pytest.mark.parametrize("is_removed", [False, True])
@pytest.mark.recovery(cases=["False"])
def test_a_lone_node_loses_its_state_file(new_cluster, section, is_removed):
    cluster, written = filled(new_cluster, 1, "everysec")
    node = cluster[0]
    stop_all(cluster)
    (os.remove if is_removed else flip)(node.state_dir / "node.state")
    refuses_to_start(node)
    section("A state file is lost", cluster).sees(node, int(is_removed))
    assert f"torc-node --export-data FILE.rdb {node.state_dir}" in node.log()
    page = section("If the node was alone", cluster)
    assert "The node will not start" in page.step(1, 0, 0)
    start_all(cluster)
    add_groups(node)
    page.step()
    assert contents(node) == written and ok(node, "FCALL", "answer", 0) == 42


@pytest.mark.parametrize("count", [1, 3])
def test_a_damaged_settings_file(new_cluster, section, count):
    cluster, written = filled(new_cluster, count, "everysec")
    page = section("The settings file is damaged", cluster)
    stop_all(cluster)
    flip(cluster[0].state_dir / "settings.state")
    refuses_to_start(cluster[0])
    page.sees(cluster[0])
    page.step()
    start_all(cluster)
    wait_until(lambda: (cluster[0].ask("FCALL", "answer", 0) == 42) == (count > 1))
    assert contents(cluster[0]) == (written if count > 1 else {**written, FUNCTIONS: [], INDEXES: {}})


def test_a_damaged_manifest(new_cluster, section):
    cluster, written = filled(new_cluster, 1, "everysec")
    page = section("The manifest is damaged", cluster)
    ok(cluster[0], "SAVE")
    stop_all(cluster)
    flip(cluster[0].state_dir / "manifest")
    refuses_to_start(cluster[0])
    page.sees(cluster[0])
    assert "Remove it" in cluster[0].log()
    page.step()
    start_all(cluster)
    page.sees(cluster[0], 1)
    assert contents(cluster[0]) == written


def test_data_files_are_damaged_everywhere(new_cluster, section):
    cluster, written = filled(new_cluster, 2, "everysec")
    page = section("Data files are damaged everywhere", cluster)
    ok(cluster[0], "SAVE")
    ok(cluster[0], "SET", "late", "x" * 1000)
    page.lock(cluster[0])
    stop_all(cluster)
    for node in cluster.nodes:
        path = data_files(node)[-1]
        flip(path, path.read_bytes().index(b"x" * 1000))
        node.log_start = len(node.log())
        node.start()
    page.sees(cluster[0])
    assert "is damaged" in page.step(1)
    page.step()
    with cluster[0].raw() as raw:
        raw.attempt("AUTH", "word")
        wait_until(lambda: raw.command("CONFIG", "SET", "requirepass", "") == b"OK", 30)
    wait_ready(cluster)
    assert contents(cluster[0]) == written


def test_a_backup_is_restored(new_cluster, section, tmp_path):
    cluster, written = filled(new_cluster, 3, "snapshot")
    page = section("Restore a backup", cluster)
    wait_until(lambda: run(cluster, "export", tmp_path / "backup.rdb")[0] == 0, 30)
    ok(cluster[0], "FLUSHDB")
    ok(cluster[0], "SET", "wrong", 1)
    ok(cluster[0], "TORC.GROUP", "REMOVE", "jobs")
    before = contents(cluster[0])
    assert before[GROUPS] != written[GROUPS] and before[INDEXES] != written[INDEXES]
    page.step()
    assert contents(cluster[0]) == before
    page.names["--flush"] = "--flush --yes"  # nobody is at the terminal
    page.step()
    page.step()
    kill_all(cluster)
    start_all(cluster)
    assert contents(cluster[0]) == written and ok(cluster[0], "FCALL", "answer", 0) == 42


def move_to_a_cluster_with_more_databases(new_cluster, section, programs):
    cluster, written = filled(new_cluster, 1, None, room=2)
    page = section("Change what the founder has set", cluster)
    page.sees(cluster.add("--databases", 32))
    cluster.wait_formed()
    new = new_cluster(3, ["--databases", 32], program=programs.node)
    page.machines["10.0.1.1"] = new[0]
    page.step()
    assert contents(new[0]) == written and ok(new[0], "SELECT", 31) == b"OK"


def test_more_databases(new_cluster, section):
    move_to_a_cluster_with_more_databases(new_cluster, section, NEW)


def test_the_same_steps_lead_to_the_last_release(new_cluster, section, old):
    move_to_a_cluster_with_more_databases(new_cluster, section, old)


def test_a_clock_is_wrong(new_cluster, section):
    cluster = new_cluster(3)
    page = section("A clock is wrong", cluster)
    node = cluster[0]
    assert node.terminate() == 0
    shifted = BUILD / "tests" / "programs" / "libshifted-clock.so"
    node.runner = ("env", f"LD_PRELOAD={shifted}", "TORC_TEST_CLOCK_MS=5000")
    node.start().wait_for_log("the clock of this machine is", 20)
    assert 4500 < int(re.search(r"clock_offset_ms:(\d+)", page.step())[1]) < 5500


def test_two_clusters_become_one(new_cluster, section):
    stray, written = filled(new_cluster, 1, "everysec")
    cluster = new_cluster(1, arguments(None))
    page = section("Two clusters should be one", cluster)
    node = page.machines["10.0.1.1"] = stray[0]
    stop_all(stray)
    node.arguments += ["--join", address(cluster[0])]
    start_all(stray)
    page.sees(node)
    page.step()
    page.step()
    node.start().wait_answers()
    wait_until(lambda: cluster.formed([cluster[0], node]), 60)
    assert contents(node) == written
