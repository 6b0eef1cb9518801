"""An orderly stop keeps the flash file, and the next refill sends only what differs."""

import shutil
import socket
import stat
import subprocess

import pytest

import ring_tool
from data_samples import FLASH_FOLDER, FLASH_KEY_COUNT, FLASH_OPTIONS, expect_cold_keys, write_cold_keys
from filling import fill, numbered
from forced_flash import fill_all, flash_dir, flash_options, force, wait_absent
from memcached_wire import Memcached, found, storing
from memory_peak import LIMIT, send, send_well
from persisted import start_all
from recovery import wait_recovered
from released import NEW, from_level
from seeds import random_bytes
from torc_cluster import MEMCACHED_PORT, USUAL_OVERHEAD, parse_info, slot_of, wait_until

pytestmark = pytest.mark.failover

SIZE = 2000
KEYS = numbered("key:", 3000)  # their list has several batches
OPTIONS = ["--threads", 2, "--copies", 2, "--lease-ms", 5000]


def value_of(key):
    return key.encode().ljust(SIZE, b".")


def figure(nodes, name):
    return sum(int(parse_info(node.ask("INFO", "everything"))[name]) for node in nodes)


def files(node):
    return {path.name: stat.S_IMODE(path.stat().st_mode) for path in flash_dir(node).iterdir()}


def move_out(cluster):
    force(cluster)
    wait_absent(cluster, 2 * len(KEYS) * SIZE)


@pytest.fixture
def cold(new_cluster):
    cluster = new_cluster(3, [*OPTIONS, "--memory", "256mb", *flash_options()])
    fill(cluster[0], KEYS, value_of)
    move_out(cluster)
    return cluster


def stop(node):
    """Returns how many values it had on flash."""
    held = figure([node], "flash_values")
    assert node.terminate(60) == 0
    return held


def bring_back(node):
    """Returns the keys and the bytes that the other nodes have sent for it, and their reads of flash."""
    others = node.cluster.running()
    names = ("migration_keys_sent", "migration_bytes_sent", "flash_reads")
    before = [figure(others, name) for name in names]
    node.start().wait_answers()
    wait_recovered(node.cluster, limit=90)
    return [figure(others, name) - earlier for name, earlier in zip(names, before)]


def assert_right(cluster, changed=()):
    expected = {key: value_of(key) for key in KEYS} | dict(changed)
    assert send(cluster[0], (["GET", key] for key in expected)) == list(expected.values())
    ring_tool.well(cluster, "check")
    assert figure(cluster.running(), "flash_failed_reads") == 0


@pytest.mark.recovery
def test_a_restart_copies_only_the_keys_that_have_changed(cold):
    held = stop(cold[1])
    assert files(cold[1]) == {"torc.flash": 0o600, "torc.keys": 0o600}
    changed = {key: random_bytes(SIZE) for key in KEYS[:50]}
    fill(cold[0], changed, changed.get)
    send_well(cold[0], [["DEL", key] for key in KEYS[50:100]])
    send_well(cold[0], [["EXPIRE", key, 9999] for key in KEYS[100:150]])
    keys, size, reads = bring_back(cold[1])
    assert 0 < keys <= 100 and reads <= 120 and size < held * SIZE / 2
    assert list(files(cold[1])) == ["torc.flash"]
    assert_right(cold, changed | dict.fromkeys(KEYS[50:100]))


def unpack(commit, name, folder):
    """Replaces the folder by that of the sample."""
    shutil.rmtree(folder)
    folder.mkdir()
    subprocess.run(["tar", "-xJf", FLASH_FOLDER / f"{commit[:12]}.tar.xz", "--no-same-owner",
                    "--strip-components=1", "-C", folder, name], check=True)


@pytest.mark.parametrize("commit", from_level(6), ids=lambda commit: commit[:12])
@pytest.mark.sample
def test_the_flash_file_of_a_release_is_used(new_cluster, commit):
    """The file is of use only beside a primary of its cluster that has the same keys: see data_samples.py."""
    cluster = new_cluster(1, FLASH_OPTIONS)
    stop(cluster[0])
    unpack(commit, "state", cluster[0].state_dir)
    start_all(cluster)
    node = cluster.add()
    cluster.wait_formed()
    stop(node)
    unpack(commit, "flash", flash_dir(node))
    write_cold_keys(cluster[0])
    keys_sent, _, _ = bring_back(node)
    assert (keys_sent, figure([node], "flash_values")) == (0, FLASH_KEY_COUNT)
    stop(cluster[0])
    expect_cold_keys(node)
    assert figure([node], "flash_failed_reads") == 0


def flip(path, share):
    data = bytearray(path.read_bytes())
    data[int(len(data) * share)] ^= 1
    path.write_bytes(data)


def cut(path):
    path.write_bytes(path.read_bytes()[:-1])


HARMS = {
    "head": (lambda node: flip(flash_dir(node) / "torc.keys", 0), "its list of keys is damaged"),
    "last batch": (lambda node: flip(flash_dir(node) / "torc.keys", 0.999), "torc.keys is damaged"),
    "short list": (lambda node: cut(flash_dir(node) / "torc.keys"), "torc.keys is damaged"),
    "short file": (lambda node: cut(flash_dir(node) / "torc.flash"), "is for another file"),
    "size": (lambda node: node.arguments.extend(["--flash-size", "40mb"]), "--flash-size has changed"),
}


@pytest.mark.long
@pytest.mark.parametrize("harm, message", HARMS.values(), ids=HARMS)
def test_damage_costs_only_time(cold, harm, message):
    held = stop(cold[1])
    harm(cold[1])
    keys, _, _ = bring_back(cold[1])
    assert message in cold[1].log()
    assert 0 < keys < held if "torc.keys" in message else keys >= held
    assert_right(cold)


@pytest.mark.long
@pytest.mark.parametrize("end", [stop, lambda node: node.kill()], ids=["stop", "crash"])
def test_the_list_of_an_earlier_stop_is_refused(cold, end):
    path = flash_dir(cold[1]) / "torc.keys"
    stop(cold[1])
    earlier = path.read_bytes()
    bring_back(cold[1])
    end(cold[1])
    path.write_bytes(earlier)
    bring_back(cold[1])
    assert "is for another file" in cold[1].log()
    assert_right(cold)


@pytest.mark.long
def test_the_files_of_another_cluster_are_refused(cold, new_cluster):
    (other,) = new_cluster(1, flash_options()).nodes
    stop(other)
    stop(cold[1])
    flash_dir(cold[1]).replace(flash_dir(other))
    other.start().wait_answers()
    other.wait_for_log("it is not from the cluster")
    assert figure([other], "flash_values") == 0


@pytest.mark.long
def test_no_client_sees_spare_keys_and_without_another_copy_they_go(cold):
    held = stop(cold[1])
    cold[0].kill()
    cold[2].kill()
    cold[1].start().wait_answers()
    wait_until(lambda: "has not joined" not in str(cold[1].ask("CLUSTER", "COUNTKEYSINSLOT", 0)))
    assert figure([cold[1]], "flash_values") == held
    for key in KEYS[:20]:
        assert cold[1].ask("CLUSTER", "COUNTKEYSINSLOT", slot_of(key)) == 0
        assert cold[1].ask("CLUSTER", "GETKEYSINSLOT", slot_of(key), 9) == []
    cold[0].start().wait_answers()
    bring_back(cold[2])
    assert_right(cold, dict.fromkeys(KEYS))
    wait_until(lambda: figure([cold[1]], "flash_values") == 0)


@pytest.mark.long
def test_a_start_that_fails_keeps_the_file(cold):
    stop(cold[1])
    with socket.create_server(("127.0.0.1", cold[1].port)):
        cold[1].start()
        assert cold[1].process.wait(30) == 1
    assert bring_back(cold[1])[0] == 0
    assert_right(cold)


@pytest.mark.long
def test_kept_keys_come_from_the_other_nodes(cold):
    send_well(cold[0], [["TORC.TENANT", "SET", "kept", "PREFIX", "key:1", "EVICT", "expiring"]])
    cold.settle()
    held = stop(cold[1])
    assert held / 4 < bring_back(cold[1])[0] < held / 2
    assert_right(cold)


@pytest.mark.long
def test_shutdown_nosave_deletes_the_files(cold):
    cold[1].expected_to_end = True
    with cold[1].raw() as raw:
        raw.send(b"SHUTDOWN NOSAVE\r\n")
        assert cold[1].process.wait(60) == 0
    assert files(cold[1]) == {}


@pytest.mark.long
def test_a_node_that_was_forgotten_deletes_the_files(cold):
    node_id = cold[2].ask("CLUSTER", "MYID")
    stop(cold[2])
    wait_until(lambda: cold[0].ask("CLUSTER", "FORGET", node_id) == b"OK")
    cold[0].wait_for_log("is removed from the cluster", 60)
    cold[2].start().expected_to_end = True
    assert cold[2].process.wait(60) == 0
    assert "using the flash file" in cold[2].log() and files(cold[2]) == {}


@pytest.mark.long
def test_items_expiries_and_other_databases_stay_too(new_cluster):
    cluster = new_cluster(3, [*OPTIONS, "--memcached-port", MEMCACHED_PORT, *flash_options()])
    flags = {key: 7 ** (number % 12) for number, key in enumerate(KEYS[:100])}
    with Memcached(cluster[0].memcached_port) as client:
        for key in flags:
            client.send(storing(key, value_of(key), flags=flags[key]))
            client.expect(b"STORED\r\n")
    send_well(cluster[0], [["SELECT", 5], *(["SET", key, value_of(key), "EX", 9999] for key in flags)])
    force(cluster)
    wait_absent(cluster, 4 * len(flags) * SIZE)
    force(cluster, False)
    send(cluster[0], (["GET", key] for key in KEYS[:50]))  # these are in memory too
    stop(cluster[1])
    assert bring_back(cluster[1])[0] == 0
    ring_tool.well(cluster, "check")
    with Memcached(cluster[1].memcached_port) as client:
        for key in flags:
            client.send(f"get {key}\r\n".encode())
            client.expect(found(key, value_of(key), flags[key]) + b"END\r\n")


@pytest.mark.long
@pytest.mark.resident
def test_loading_ends_below_a_lowered_memory_limit(new_cluster):
    keys = numbered("k" * 990, 70_000)
    cluster = new_cluster(2, [*OPTIONS, "--memory", "256mb", *flash_options("256mb")])
    force(cluster)
    fill(cluster[0], keys, b"value")
    wait_absent(cluster, 2 * len(keys) * len("value"))
    stop(cluster[1])
    cluster[0].kill()
    cluster[1].arguments += ["--memory", "64mb"]
    cluster[1].start().wait_answers()
    cluster[1].wait_for_log("does not fit into --memory")
    assert 0 < figure([cluster[1]], "flash_values") < len(keys)
    assert cluster[1].resident_bytes(peak=True) < 1.1 * (64 << 20)


@pytest.mark.long
def test_the_file_is_kept_at_every_step_of_an_upgrade(new_cluster, old):
    """Each version compares its file with the keys of the other version."""
    cluster = new_cluster(3, [*OPTIONS, "--memory", "256mb", *flash_options()], program=old.node)
    fill(cluster[0], KEYS, value_of)
    move_out(cluster)
    for index, programs in ((0, NEW), (1, NEW), (2, old), (2, NEW)):
        stop(cluster[index])
        cluster[index].program = programs.node
        assert bring_back(cluster[index])[0] == 0
    assert_right(cluster)


@pytest.mark.long
def test_with_ten_times_the_memory_on_flash_a_restart_copies_a_fifth_at_most(new_cluster):
    keys = numbered("key:", 20_000)
    cluster = new_cluster(3, [*OPTIONS, "--memory", LIMIT, *flash_options("1gb")])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    fill_all(cluster[0], keys, random_bytes(54_000))
    on_flash = figure([cluster[1]], "flash_value_bytes")
    stop(cluster[1])
    _, size, _ = bring_back(cluster[1])
    written = figure([cluster[1]], "flash_written_bytes")
    print(f"{on_flash} bytes were on flash; {size} were sent, and {written} written")
    assert max(size, written) <= on_flash / 5
    assert cluster[0].ask("DBSIZE") == len(keys)
