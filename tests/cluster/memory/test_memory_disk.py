"""A disk or a replica that falls behind costs no key, and the log copies no large value as a whole.

The tests whose names begin with test_resident measure the resident size, and are not in the gate."""

import concurrent.futures
import contextlib
import pathlib
import threading

import pytest

from filling import fill, numbered
from memory_limit import MEGABYTE, MEMORY, wait_for_overhead, wait_resident, watched
from persisted import MODES, info, kill_all, ok, persisting, probe, start_all
from seeds import random_bytes
from torc_cluster import BUILD, encode, key_for, parse_info, wait_until

VALUE = random_bytes(50_000)
KEYS = 40_000  # of 1 kB
TAG = key_for(lambda slot: slot < 10)  # a snapshot logs writes only to slots that it has written
HOT = [f"{{{TAG}}}{i}" for i in range(10)]


@pytest.fixture
def hanging(monkeypatch, tmp_path):
    """Inside `with hanging(node)`, the node's disk hangs. Ask for it before the nodes start."""
    monkeypatch.setenv("LD_PRELOAD", str(BUILD / "tests" / "programs" / "libhanging-disk.so"))
    monkeypatch.setenv("TORC_TEST_HANG_FILE", str(tmp_path / "hang"))

    @contextlib.contextmanager
    def hang(node):
        path = pathlib.Path(f"{tmp_path}/hang.{node.process.pid}")
        path.touch()
        try:
            yield
        finally:
            path.unlink()

    return hang


def overwrite(node, megabytes):
    """The different replies. It ends early at an error."""
    replies = set()
    with node.raw(limit=60) as raw:
        for _ in range(megabytes * MEGABYTE // (len(HOT) * len(VALUE))):
            raw.send(b"".join(encode("SET", key, VALUE) for key in HOT))
            replies |= {str(raw.reply()) for _ in HOT}
            if replies != {"b'OK'"}:
                break
    return replies - {"b'OK'"}


def wait_for_reply(node, *words):
    with node.raw(limit=60) as raw:
        return raw.attempt(*words)


def evicted(node):
    return int(parse_info(node.ask("INFO", "stats"))["evicted_keys"])


def await_save(node):
    wait_until(lambda: info(node)["disk_failing"] == "0", 60, "the files follow again")
    ok(node, "SAVE")


@pytest.mark.parametrize("mode, eviction",
                         [("snapshot", "s3fifo"), ("everysec", "s3fifo"), ("everysec", "none")])
@pytest.mark.long(cases=["everysec-none", "snapshot-*"])
def test_a_hanging_disk_costs_no_key(hanging, new_cluster, mode, eviction):
    # Another worker's part of a snapshot could fill the queue before the slot of TAG is written.
    workers = ["--threads", 1] if mode == "snapshot" else []
    node = persisting(new_cluster, 1, mode, "--memory", MEMORY, "--eviction", eviction, *workers)[0]
    fill(node, numbered("small:", KEYS))
    with hanging(node):
        if mode == "snapshot":
            ok(node, "BGSAVE")
            wait_until(lambda: int(info(node)["disk_queued_bytes"]) > 0)
        assert overwrite(node, 50) == set()
        node.wait_for_log("slower than the writes")
        wait_until(lambda: info(node)["disk_failing"] == "1")  # INFO has it only after the log
        assert int(info(node)["disk_queued_bytes"]) < MEGABYTE
        # For four leases the disk counts only as slow, which refuses no write.
        assert "MISCONF" in str(wait_for_reply(node, "SAVE"))
        assert overwrite(node, 5) == set()
    assert (evicted(node), ok(node, "DBSIZE")) == (0, KEYS + 10)
    await_save(node)


def test_a_hanging_disk_of_a_replica_costs_no_key(hanging, new_cluster):
    cluster = persisting(new_cluster, 2, "everysec", "--memory", MEMORY)
    primary = cluster.primary(TAG)
    replica = cluster[1 - primary.index]
    fill(primary, numbered("small:", KEYS))
    with hanging(replica):
        assert overwrite(primary, 50) == set()
        wait_until(lambda: info(replica)["disk_failing"] == "1")
    assert (evicted(primary), evicted(replica), ok(primary, "DBSIZE")) == (0, 0, KEYS + 10)


@pytest.mark.failover
def test_with_always_writes_wait_for_a_hanging_disk_within_the_bound(hanging, new_cluster):
    """The lease is long, because a disk that has hung for four leases gets no more writes."""
    cluster = persisting(new_cluster, 1, "always", "--memory", MEMORY, "--lease-ms", 8000)
    node = cluster[0]
    fill(node, numbered("small:", KEYS))
    errors = []
    with hanging(node):
        clients = [threading.Thread(target=lambda: errors.extend(overwrite(node, 1))) for _ in range(60)]
        for client in clients:
            client.start()
        wait_until(lambda: b"wait=backlog" in node.ask("DEBUG", "REQUESTS"), 30)
        assert int(info(node)["disk_queued_bytes"]) < (MEMORY - KEYS * 1000) / 2
    for client in clients:
        client.join()
    assert not any("OOM" in error for error in errors) and evicted(node) == 0
    ok(node, "SET", "last", 1)
    kill_all(cluster)
    start_all(cluster)
    assert ok(node, "DBSIZE") == KEYS + 11


@pytest.mark.failover
@pytest.mark.parametrize("mode", MODES)
def test_save_and_a_stop_end_while_all_disks_hang(hanging, new_cluster, mode):
    cluster = persisting(new_cluster, 2, mode, "--leave-timeout", 1)
    with hanging(cluster[0]), hanging(cluster[1]):
        assert "MISCONF" in str(wait_for_reply(cluster[0], "SAVE"))
        wait_until(lambda: "cannot write to their disks" in probe(cluster[0], "/safe-to-stop")[1], 30)
        assert info(cluster[0])["disk_error"] == "No answer"
        for node in cluster.nodes:
            node.expected_to_end = True
            node.process.terminate()
        assert [node.process.wait(60) for node in cluster.nodes] == [1, 1]
    assert "hangs: exiting" in cluster[0].log()


@pytest.mark.failover  # a disk counts as hung after four leases
def test_shutdown_keeps_a_lone_node_whose_disk_fails(hanging, new_cluster):
    node = persisting(new_cluster, 1, "everysec")[0]
    with hanging(node):
        ok(node, "SET", "key", "unsaved")
        wait_until(lambda: info(node)["disk_failing"] == "1", 60)
        assert "Errors trying to SHUTDOWN" in str(wait_for_reply(node, "SHUTDOWN"))
        assert ok(node, "GET", "key") == b"unsaved"


@contextlib.contextmanager
def behind_a_paused_replica(new_cluster):
    """A primary that has been written to until it refuses, while no reply waits for its replica."""
    cluster = new_cluster(2, ["--memory", MEMORY, "--threads", 2, "--acks", "primary",
                              "--proxy-timeout-ms", 2000])
    primary = cluster.primary(TAG)
    replica = cluster[1 - primary.index]
    fill(primary, numbered("small:", KEYS))
    replica.pause()
    try:
        yield primary
    finally:
        replica.resume()


@pytest.mark.timing
def test_a_hanging_replica_costs_no_key(new_cluster):
    with behind_a_paused_replica(new_cluster) as primary:
        errors = overwrite(primary, 100)
        assert errors and all("TRYAGAIN a replica" in error for error in errors)
        assert ok(primary, "GET", HOT[0]) == VALUE
    wait_until(lambda: primary.ask("SET", HOT[0], 1) == b"OK", 30)
    assert (evicted(primary), ok(primary, "DBSIZE")) == (0, KEYS + 10)


@pytest.mark.failover
@pytest.mark.parametrize("hangs", [False, True])
@pytest.mark.recovery
def test_a_value_that_the_log_cannot_copy_is_saved(hanging, new_cluster, hangs):
    cluster = persisting(new_cluster, 1, "everysec", "--memory", MEMORY)
    node = cluster[0]
    large = random_bytes(MEGABYTE) * 20
    fill(node, numbered("small:", KEYS))
    with hanging(node) if hangs else contextlib.nullcontext():
        ok(node, "SET", "large", large)
        assert int(info(node)["disk_queued_bytes"]) < len(large)
        if hangs:
            wait_until(lambda: info(node)["disk_failing"] == "1")
    await_save(node)
    kill_all(cluster)
    start_all(cluster)
    assert ok(node, "GET", "large") == large and "damage" not in node.log()


@pytest.mark.parametrize("count, mode", [(1, "everysec"), (1, "always"), (2, "everysec")])
@pytest.mark.resident
def test_resident_size_while_a_large_value_is_logged(new_cluster, count, mode):
    memory = 200 * MEGABYTE
    cluster = persisting(new_cluster, count, mode, "--memory", memory)
    large = random_bytes(MEGABYTE) * (50 // count)
    fill(cluster[0], numbered("small:", 200_000))
    wait_resident(cluster.nodes, memory=memory)
    with watched(cluster.nodes, memory) as peaks:
        ok(cluster[0], "BGREWRITEAOF")  # the new generation is read back, with the value in it
        ok(cluster[0], "SET", "large", large)
        wait_until(lambda: info(cluster[0])["aof_rewrite_in_progress"] == "0", 60)
        ok(cluster[0], "SAVE")
    assert max(peaks) <= 1.10
    assert [info(node)["disk_failures"] for node in cluster.nodes] == ["0"] * count


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.counted
@pytest.mark.long
def test_resident_size_and_cuts_of_a_full_node_under_a_flood(hanging, new_cluster, mode):
    node = persisting(new_cluster, 1, mode, "--memory", MEMORY)[0]
    fill(node, numbered("small:", 100_000))
    wait_for_overhead(node)
    assert overwrite(node, 10) == set()  # only writes free the 4 % that a full node leaves unused
    ended = threading.Event()
    errors = []

    def flood():
        while not ended.is_set():
            errors.extend(overwrite(node, 10))

    clients = [threading.Thread(target=flood) for _ in range(3)]
    with watched([node]) as peaks:
        for client in clients:
            client.start()
        try:
            if mode != "snapshot":
                ok(node, "BGREWRITEAOF")
                wait_until(lambda: info(node)["aof_rewrite_in_progress"] == "0", 60)
            ok(node, "SAVE")
            assert info(node)["disk_failures"] == "0" and errors == []
            keys = ok(node, "DBSIZE")
            if mode == "everysec":
                with hanging(node):
                    wait_until(lambda: info(node)["disk_failing"] == "1", 30)
        finally:
            ended.set()
            for client in clients:
                client.join()
    assert peaks[0] <= 1.10 and ok(node, "DBSIZE") >= 0.97 * keys and errors == []


@pytest.mark.parametrize("mode", ["everysec", "always"])
@pytest.mark.counted
@pytest.mark.long
def test_resident_size_under_transactions_of_many_clients(new_cluster, mode):
    cluster = persisting(new_cluster, 2, mode, "--memory", MEMORY)
    fill(cluster[0], numbered("small:", 100_000))
    wait_resident(cluster.nodes)

    def write(number):
        with cluster[number % 2].raw(limit=60) as raw:
            for i in range(40):
                raw.send(encode("MULTI") + b"".join(encode("SET", f"{number}:{k}", VALUE) for k in range(2)) +
                         encode("EXEC"))
                replies = [raw.reply() for _ in range(4)]
                assert replies[-1] == [b"OK"] * 2

    with watched(cluster.nodes) as peaks, concurrent.futures.ThreadPoolExecutor(40) as pool:
        list(pool.map(write, range(40)))
    assert [info(node)["disk_failures"] for node in cluster.nodes] == ["0", "0"] and max(peaks) <= 1.10


@pytest.mark.counted
@pytest.mark.long
def test_resident_size_behind_a_hanging_replica(new_cluster):
    with behind_a_paused_replica(new_cluster) as primary, watched([primary]) as peaks:
        assert overwrite(primary, 200)
    assert peaks[0] <= 1.10
