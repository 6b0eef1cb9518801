"""torc-node --export-data and TORC.RESCUE: what is left of a cluster that cannot start goes into an RDB file,
and a new cluster loads that file. test_runbook.py follows the manual through the same disasters."""

import ast
import os
import re
import resource
import shutil
import signal
import subprocess

import pytest

from data_samples import ENDS, FOLDER as SAMPLES
from everything import LIBRARY
from disks import SmallDisk, run as run_tool
from persisted import (MODES, Bank, contents, data_files, fill, kill_all, ok, persisting, probe, start_all,
                       stop_all)
from released import LEVELS, from_level
from released_tenants import expect_tenants
from ring_tool import WELL, address, run, well
from torc_cluster import NODE, PATIENCE, SLOT_COUNT, run_node, slot_of, wait_until

COMPLETE, PARTIAL, FAILED, OUTDATED = range(4)
failover = pytest.mark.failover


def export(path, *words):
    """`words` are nodes, folders and options."""
    return run_node("--export-data", path, *(getattr(word, "state_dir", word) for word in words), limit=60)


def load(cluster, path, report=""):
    """The import must warn of what the report of the export has named, and of nothing else."""
    ok(cluster[0], "FLUSHALL")
    ok(cluster[0], "FUNCTION", "FLUSH")
    code, _, warnings = run(cluster, "import", path)
    missing = sum(map(int, re.findall(r"^missing +(\d+) slots", report, re.MULTILINE)))
    older = sum(map(int, re.findall(r"^older +(\d+) slots", report, re.MULTILINE)))
    absent = set(re.findall(r"none: (no sound \S+) was found", report))
    assert code == WELL and len(warnings.splitlines()) == (missing > 0) + (older > 0) + len(absent), warnings
    assert all(each in warnings for each in absent)
    assert not missing or f"lacks the keys of {missing} of the 16384 slots" in warnings
    assert not older or f"{older} slots are older than the rest" in warnings
    return cluster[0]


def exported(cluster, tmp_path, *words, code=COMPLETE):
    """Exports, and loads the file into the cluster. Returns a node of that cluster, and the report."""
    path = tmp_path / "saved.rdb"
    found, text = export(path, "--replace", *words)
    assert found == code, text[-2000:]
    return load(cluster, path, text), text


def missing_slots(text):
    ranges = re.search(r"^not found \d+ slots \((.*)\)$", text, re.MULTILINE)[1].split(", ")
    return {slot for each in ranges for slot in range(int(each.split("-")[0]), int(each.split("-")[-1]) + 1)}


def listing(folder):
    return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes())
            for path in folder.rglob("*")}


def remove_state_files(cluster):
    for node in cluster.nodes:
        (node.state_dir / "node.state").unlink()


def with_and_without_state(cluster):
    yield True
    remove_state_files(cluster)
    yield False


def unpack(tmp_path, archive, folder):
    subprocess.run(["tar", "-xJf", SAMPLES / f"{archive}.tar.xz", "--no-same-owner", "-C", tmp_path, folder],
                   check=True)
    return tmp_path / folder


@pytest.fixture
def sample(tmp_path):
    """The state directory of a stopped node."""
    return unpack(tmp_path, "66ec32649c45", "everysec-stop")


@pytest.fixture
def target(new_cluster):
    return new_cluster(1)


def sample_contents(folder):
    return ast.literal_eval((folder / "contents.txt").read_text())


# ---- one node

@pytest.mark.parametrize("commit", from_level(2), ids=lambda commit: commit[:12])
@pytest.mark.sample
def test_the_files_of_a_release_are_exported(target, tmp_path, commit):
    """They have all types, two databases, a key group, a function and a recovery: see data_samples.py."""
    for name in (f"{mode}-{end}" for mode in MODES for end in ENDS):
        folder = unpack(tmp_path, commit[:12], name)
        for _ in ("with the state file", "without it"):
            before = listing(folder)
            node, text = exported(target, tmp_path, folder)
            assert contents(node) == sample_contents(folder), name
            assert ok(node, "FCALL", "answer", 0) == 42
            assert ("every write" in text) == (name.endswith("stop") or name.startswith("always")), text
            assert ("groups    1" in text) == (folder / "node.state").exists(), text
            assert [group[1] for group in ok(node, "TORC.GROUP", "LIST")] == [b"jobs"]
            if LEVELS[commit] >= 5:
                assert "tenants   4" in text
                expect_tenants(node)
            assert listing(folder) == before
            (folder / "node.state").unlink(missing_ok=True)


def test_the_data_files_alone_give_the_last_cut(target, tmp_path, sample):
    folder = unpack(tmp_path, "66ec32649c45", "everysec-crash")
    alone = shutil.move(folder / "data", tmp_path / "alone")
    node, text = exported(target, tmp_path, alone)
    assert contents(node) == sample_contents(folder)
    assert "has no sound manifest: give its --state-dir" in text and "functions none" in text
    assert "manifest" not in exported(target, tmp_path, alone, "--state-dir", folder)[1]


def test_a_read_only_mount_will_do(tmp_path, sample):
    disk = SmallDisk(tmp_path / "disk", "32m")
    try:
        folder = shutil.copytree(sample, disk.folder / "node")
        run_tool("mount", "-o", "remount,ro", disk.folder)
        assert export(tmp_path / "saved.rdb", folder)[0] == COMPLETE
        assert run_node("--check-data", folder)[0] == 0
    finally:
        disk.remove()


def test_a_failure_leaves_no_file_and_keeps_the_old_one(tmp_path, sample):
    folder = tmp_path / "out"
    folder.mkdir()
    path = folder / "saved.rdb"
    path.write_bytes(b"good")
    code, text = export(path, sample)
    assert code == FAILED and "--replace overwrites it" in text
    done = subprocess.run([NODE, "--export-data", path, "--replace", sample], capture_output=True, text=True,
                          preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000)),
                          check=False)
    assert done.returncode == FAILED and "File too large" in done.stderr
    data = sorted((sample / "data").iterdir())
    for each in data:
        os.truncate(each, 4096)
    code, text = export(path, "--replace", sample)
    assert code == FAILED and "no complete copy of any slot" in text
    assert list(folder.iterdir()) == [path] and path.read_bytes() == b"good"


def test_what_cannot_be_exported_is_refused(tmp_path, sample):
    other = unpack(tmp_path, "66ec32649c45", "always-stop")
    path = tmp_path / "saved.rdb"
    for words, said in [([], "usage"), ([sample, "--port", 1], "usage"), ([sample, "--for", "x"], "usage"),
                        ([sample, "--memory", "much"], "usage"), ([tmp_path / "no"], "has no data files"),
                        ([sample, other], "of different clusters"), ([sample, sample], "of the same node")]:
        code, text = export(path, *words)
        assert code == FAILED and said in text, text
    assert export(tmp_path, "--replace", sample)[0] == export(tmp_path / "no" / "folder", sample)[0] == FAILED
    assert "first option" in run_node("--port", 1, "--export-data", path)[1]
    shutil.copy(other / "data" / "00000002.data", sample / "data")
    code, text = export(path, sample)
    assert code == FAILED and "belongs to another node" in text and not path.exists()


def test_a_running_node_is_refused(new_cluster, tmp_path):
    node = persisting(new_cluster, 1, "everysec")[0]
    code, text = export(tmp_path / "saved.rdb", node)
    assert code == FAILED and f"a node is running in {node.state_dir}" in text
    assert "use torc-ring export" in str(node.ask("TORC.RESCUE"))


@pytest.mark.parametrize("name, said", [
    ("node.state", "--export-data"), ("settings.state", "Remove it"), ("manifest", "Remove it")])
def test_a_small_file_is_checked_and_the_way_out_is_named(tmp_path, sample, name, said):
    path = sample / name
    data = path.read_bytes()
    path.write_bytes(data[:10] + bytes([data[10] ^ 1]) + data[11:])
    code, text = run_node("--check-data", sample)
    assert code == 1 and f"{path} is damaged" in text and said in text, text
    assert export(tmp_path / "saved.rdb", sample)[0] == COMPLETE
    path.unlink()
    code, text = run_node("--check-data", sample)
    assert (code, f"{path} is missing" in text) == ((0, False) if name == "settings.state" else (1, True))


def test_damage_gives_what_lies_before_it(new_cluster, target, tmp_path):
    cluster = persisting(new_cluster, 1, "always")
    ok(cluster[0], "SET", "early", 1)
    ok(cluster[0], "SET", "late", "x" * 1000)
    stop_all(cluster)
    path = data_files(cluster[0])[-1]
    path.write_bytes(path.read_bytes().replace(b"x" * 1000, b"y" * 1000))
    node, text = exported(target, tmp_path, cluster[0], code=OUTDATED)
    assert ok(node, "KEYS", "*") == [b"early"]
    assert f"{path} is damaged" in text and re.search(r"older +16384 slots.*can be read", text), text


def each_damage(node, since, path):
    """Damages the node's last data file at each batch from that offset on, the last batch first. Yields the
    report and the bytes of each export."""
    file = data_files(node)[-1]
    data = file.read_bytes()
    offsets = [4096]
    while offsets[-1] < len(data):
        offsets.append(offsets[-1] + int.from_bytes(data[offsets[-1] + 9:offsets[-1] + 16], "little"))
    for offset in reversed([offset for offset in offsets[:-1] if offset >= since]):
        os.truncate(file, offset)
        code, text = export(path, "--replace", node)
        assert code == OUTDATED, text
        yield text, path.read_bytes()


def test_a_transaction_is_whole_wherever_the_log_ends(new_cluster, tmp_path):
    """With `always` the votes, the decision and the commit are batches of their own."""
    cluster = persisting(new_cluster, 1, "always")
    since = data_files(cluster[0])[-1].stat().st_size
    cluster[0].client().pipeline().set("a", "first").set("b", "second").set("c", "third").execute()
    stop_all(cluster)
    found = [{value in file for value in (b"first", b"second", b"third")}
             for _, file in each_damage(cluster[0], since, tmp_path / "saved.rdb")]
    assert found[0] == {True} and found[-1] == {False} and all(len(each) == 1 for each in found), found


@pytest.mark.parametrize("from_the_rest", [False, True])
def test_a_key_of_a_group_is_there_once_wherever_the_log_ends(new_cluster, tmp_path, from_the_rest):
    cluster = persisting(new_cluster, 1, "always")
    if from_the_rest:
        ok(cluster[0], "TORC.GROUP", "ADD", "main", "REST")
    ok(cluster[0], "SET", "job:1", "payload")
    since = data_files(cluster[0])[-1].stat().st_size
    ok(cluster[0], "TORC.GROUP", "ADD", "jobs", "PREFIXES", "job:")
    stop_all(cluster)
    found = list(each_damage(cluster[0], since, tmp_path / "saved.rdb"))
    assert {file.count(b"payload") for _, file in found} == {1}
    assert any("doubtful  1 keys" in text for text, _ in found)


def export_within_64mb(path, node):
    """Returns the report."""
    # The peak resident size, in KiB. A child of pytest itself would inherit the peak of pytest.
    script = "import os, sys; print(os.wait4(os.spawnv(os.P_NOWAIT, sys.argv[1], sys.argv[1:]), 0)[2][2])"
    said = subprocess.run(["/usr/bin/python3", "-c", script, NODE, "--export-data", path, "--memory", "64mb",
                           node.state_dir], capture_output=True, text=True, check=True).stdout
    assert int(said.split()[-1]) < 64 * 1024 * 1.1, said
    return said


@pytest.mark.resident
def test_a_slot_of_numbers_takes_no_more_memory_than_in_its_node(new_cluster, tmp_path):
    cluster = persisting(new_cluster, 1, "snapshot")
    ok(cluster[0], "RPUSH", "{tag}0", *range(2**62, 2**62 + 800))
    for number in range(1, 3000):  # 24 MB, and 75 MB as text
        ok(cluster[0], "COPY", "{tag}0", f"{{tag}}{number}")
    stop_all(cluster)
    assert "3000 keys" in export_within_64mb(tmp_path / "saved.rdb", cluster[0])


@pytest.mark.peak
def test_data_larger_than_the_memory_goes_in_passes(new_cluster, target, tmp_path):
    cluster = persisting(new_cluster, 1, "snapshot")
    for number in range(300):
        ok(cluster[0], "SETRANGE", number, 499_999, "x")
    stop_all(cluster)
    path = tmp_path / "saved.rdb"
    assert "300 keys" in export_within_64mb(path, cluster[0])
    assert ok(load(target, path), "STRLEN", 299) == 500_000

    process = subprocess.Popen([NODE, "--export-data", tmp_path / "cut.rdb", cluster[0].state_dir],
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert "reading" in process.stdout.readline()
    process.send_signal(signal.SIGINT)
    text = process.communicate(timeout=60 * PATIENCE)[0]
    assert (process.returncode, len(list(tmp_path.glob("cut.rdb*")))) in [(FAILED, 0), (COMPLETE, 1)], text


# ---- several nodes

@failover
@pytest.mark.parametrize("mode", MODES)
def test_a_stopped_cluster_gives_all_and_one_node_gives_its_slots(new_cluster, target, tmp_path, mode):
    cluster = persisting(new_cluster, 3, mode)
    ok(cluster[0], "FUNCTION", "LOAD", LIBRARY)
    fill(cluster[0])
    ok(cluster[0], "SET", "only in 0", 1)
    ok(cluster[0], "SWAPDB", 0, 5)
    written = contents(cluster[0])
    stop_all(cluster)
    for _ in with_and_without_state(cluster):
        node, text = exported(target, tmp_path, *cluster.nodes)
        assert contents(node) == written and ok(node, "FCALL", "answer", 0) == 42
        assert f"{len(written)} keys" in text
        node, text = exported(target, tmp_path, cluster[1], code=PARTIAL)
        lost = missing_slots(text)
        assert 0.3 < len(lost) / SLOT_COUNT < 0.37
        assert contents(node) == {key: value for key, value in written.items() if slot_of(key[1]) not in lost}


@failover
@pytest.mark.parametrize("mode", ["everysec", "always"])
@pytest.mark.parametrize("given", [3, 2])
def test_transactions_are_whole_after_a_crash(new_cluster, target, tmp_path, mode, given):
    cluster = persisting(new_cluster, 3, mode)
    bank = Bank(cluster)
    bank.open()
    bank.wait_transfers(200)
    saved = bank.acknowledged()
    ok(cluster[0], "SAVE")
    bank.wait_transfers(200)
    kill_all(cluster)
    if given == 2:
        remove_state_files(cluster)
    exported(target, tmp_path, *cluster.nodes[:given])
    bank.cluster = target
    bank.check(saved if mode == "everysec" else None)


@failover
@pytest.mark.parametrize("end", ["terminate", "kill"])
def test_a_node_that_ended_earlier_gives_only_what_no_other_has(new_cluster, target, tmp_path, end):
    cluster = persisting(new_cluster, 3, "everysec")
    keys = [f"key:{number}" for number in range(300)]
    cluster[0].client().mset(dict.fromkeys(keys, "old"))
    ok(cluster[0], "SAVE")
    getattr(cluster[2], end)()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 30)
    for _ in range(3):  # so that the files know of a durable cut that the node has missed
        cluster[0].client().mset(dict.fromkeys(keys, "new"))
        ok(cluster[0], "SAVE")
    stop_all(cluster)
    for _ in with_and_without_state(cluster):
        node, text = exported(target, tmp_path, cluster[2], cluster[1], cluster[0])
        assert set(ok(node, "MGET", *keys)) == {b"new"}
        absent = missing_slots(exported(target, tmp_path, cluster[0], code=PARTIAL)[1])
        node, text = exported(target, tmp_path, cluster[2], cluster[0], code=OUTDATED)
        assert ok(node, "MGET", *keys) == [b"old" if slot_of(key) in absent else b"new" for key in keys]
        assert re.search(rf"older +{len(absent)} slots.*{cluster[2].state_dir}", text), text


@failover
def test_slots_that_have_moved_away_are_not_resurrected(new_cluster, target, tmp_path):
    cluster = persisting(new_cluster, 2, "everysec", "--copies", 1, room=3)
    keys = [f"key:{number}" for number in range(300)]
    cluster[0].client().mset(dict.fromkeys(keys, "old"))
    ok(cluster[0], "SAVE")
    cluster.add()
    cluster.wait_formed()
    moved = {slot for slot, node in cluster.primaries().items() if node is cluster[2]}
    ok(cluster[0], "DEL", *(key for key in keys if slot_of(key) in moved))
    ok(cluster[0], "SAVE")
    kill_all(cluster)
    for _ in with_and_without_state(cluster):
        node, text = exported(target, tmp_path, cluster[0], cluster[1], code=PARTIAL)
        assert missing_slots(text) == moved
        assert set(ok(node, "KEYS", "*")) == {key.encode() for key in keys if slot_of(key) not in moved}


@failover
def test_a_node_that_was_removed_gives_nothing(new_cluster, target, tmp_path):
    cluster = persisting(new_cluster, 3, "everysec")
    cluster[0].client().mset({number: "old" for number in range(300)})
    ok(cluster[0], "SAVE")
    old = shutil.copytree(cluster[2].state_dir, tmp_path / "old")
    cluster[2].expected_to_end = True
    well(cluster, "remove", address(cluster[2]), "--yes", "--watch")
    cluster[2].process.wait(30 * PATIENCE)
    ok(cluster[0], "FLUSHALL")
    ok(cluster[0], "SAVE")
    stop_all(cluster)
    assert ok(exported(target, tmp_path, old, cluster[0])[0], "DBSIZE") == 0


@failover
@pytest.mark.parametrize("step", ["copy", "switch", "clean"])
def test_a_crash_during_a_change_of_groups_gives_each_key_once(new_cluster, target, tmp_path, step):
    cluster = persisting(new_cluster, 1, "always")
    node = cluster[0]
    values = {f"job:{number}".encode(): b"%d" % number for number in range(5000)}
    node.client().mset(values)
    with node.raw() as raw:
        raw.send(b"TORC.GROUP ADD jobs PREFIXES job:\r\n")
        node.wait_for_log(f"step {step}", 30)
        kill_all(cluster)
    # A node uses a view before it saves it, so the state file may lack the last groups.
    saved_epoch = int.from_bytes((node.state_dir / "node.state").read_bytes()[40:48], "little")
    has_last_view = f"view {saved_epoch + 1}:" not in node.log()
    for has_state in with_and_without_state(cluster):
        path = tmp_path / "saved.rdb"
        code, text = export(path, "--replace", node)
        assert code == (OUTDATED if "doubtful" in text else COMPLETE) and "5000 keys," in text, text
        assert ok(load(target, path, text), "MGET", *values) == list(values.values())
        assert "doubtful" not in text or not (has_state and has_last_view)


@failover
def test_a_restart_without_a_majority_takes_nothing_away(new_cluster, target, tmp_path):
    cluster = persisting(new_cluster, 2, "snapshot")
    fill(cluster[0], large=False)
    stop_all(cluster)
    start_all(cluster)
    ok(cluster[0], "SET", "after the snapshot", 1)
    written = contents(cluster[0])
    stop_all(cluster)
    cluster[1].start().wait_answers()
    stop_all(cluster)
    assert contents(exported(target, tmp_path, cluster[1])[0]) == written


@failover
def test_the_memory_of_a_survivor_has_whole_transactions(new_cluster, target):
    cluster = new_cluster(3, ["--copies", 3, "--lease-ms", int(1000 * PATIENCE), "--proxy-timeout-ms", 2000])
    survivor = cluster[2]
    bank = Bank(cluster)
    bank.open()
    bank.wait_transfers(300)
    for node in cluster.nodes[:2]:
        node.signal(signal.SIGSTOP)
    for node in cluster.nodes[:2]:
        node.kill()
    wait_until(lambda: "no lease" in probe(survivor, "/safe-to-stop")[1], 30)
    assert b"of 16384 slots; 0 slots are missing" in ok(survivor, "TORC.RESCUE")
    assert "the file exists" in str(survivor.ask("TORC.RESCUE"))
    load(target, survivor.state_dir / "rescue.rdb")
    bank.cluster = target
    bank.check()


@failover
def test_a_survivor_goes_by_the_users_that_it_knew_last(new_cluster):
    cluster = new_cluster(2, ["--lease-ms", int(1000 * PATIENCE), "--proxy-timeout-ms", 500])
    voter, survivor = cluster.nodes
    wait_until(lambda: voter.ask("ACL", "SETUSER", "app", "on", ">a", "~*", "+@all", "-@admin") == b"OK")
    ok(voter, "CONFIG", "SET", "requirepass", "word")
    voter.kill()
    survivor.wait_for_log("reaches no majority", 30)

    def rescue(*login):
        with survivor.raw() as raw:
            raw.attempt("AUTH", *login)
            return raw.attempt("TORC.RESCUE")

    assert "NOPERM" in str(rescue("app", "a")) and isinstance(rescue("wrong"), Exception)
    assert not (survivor.state_dir / "rescue.rdb").exists()
    assert b"0 slots are missing" in rescue("word")
    assert (survivor.state_dir / "rescue.rdb").stat().st_mode & 0o077 == 0
