"""Flash files that are corrupt or hang, what torc-ring says of flash, and flash beside persistence."""

import contextlib
import json
import pathlib
import random
import time

import pytest

import ring_tool
from filling import fill
from http_port import scrape
from torc_cluster import (BUILD, Cluster, Node, encode, free_port_base, parse_info, run_node, slot_of,
                          wait_until)

SIZE = 2000
VALUES = {f"key:{number}": random.Random(number).randbytes(SIZE) for number in range(300)}
STEPPED_DOWN = "this node has stepped down"


class FlashNode(Node):
    def __init__(self, cluster, index, port, arguments):
        self.flash_dir = cluster.folder / f"flash-{index}"
        own = ["--flash-dir", self.flash_dir, "--flash-size", "16mb"] if index in cluster.with_flash else []
        super().__init__(cluster, index, port, [*arguments, *own])

    def flash(self, name):
        return int(parse_info(self.ask("INFO", "flash"))[f"flash_{name}"])

    def move_out(self):
        """Until all its values are only on the disk."""
        def is_written():
            held = sum(self.kept_raw().command("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in slots)
            # The buffers are reserved memory. The written bytes would not tell, since they include padding.
            return (self.flash("value_bytes") == held * SIZE > 0
                    and parse_info(self.ask("INFO", "memory"))["memory_reserved"] == "0")

        slots = {slot_of(key) for key in VALUES}
        self.close_clients()
        assert self.ask("DEBUG", "FLASH-ALL", 1) == b"OK"
        wait_until(is_written, what="all values are written")

    def corrupt(self):
        (path,) = self.flash_dir.iterdir()
        with open(path, "r+b") as file:
            file.write(b"x" * path.stat().st_size)


class FlashCluster(Cluster):
    node_class = FlashNode

    def __init__(self, count, *arguments, with_flash=range(9)):
        super().__init__(count, ["--threads", 2, "--memory", "128mb", *arguments], room=count + 1)
        self.with_flash = with_flash

    def led_by(self, node):
        primaries = self.primaries()
        return [key for key in VALUES if primaries[slot_of(key)] is node]


def read(node, key):
    """Repeats a GET that the cluster refuses for the moment."""
    return wait_until(lambda: [node.client().get(key)], 30, f"{key} is read")[0]


def read_at_once(node, keys):
    with node.raw(limit=30) as raw, contextlib.suppress(OSError, EOFError):
        raw.send(b"".join(encode("GET", key) for key in keys))
        for key in keys:
            reply = raw.reply()
            assert isinstance(reply, Exception) or reply in (None, VALUES[key])


def count_lost(node):
    found = {key: read(node, key) for key in VALUES}
    assert all(value in (None, VALUES[key]) for key, value in found.items())
    return sum(value is None for value in found.values())


def fail(cluster, node, witness):
    """Returns when the node has stepped down."""
    before = node.log().count(STEPPED_DOWN)
    node.move_out()
    node.corrupt()
    read_at_once(witness, cluster.led_by(node))
    wait_until(lambda: node.log().count(STEPPED_DOWN) > before, 20, "the node steps down")


def wait_refilled(cluster, node, starts):
    wait_until(lambda: node.log().count("this node starts") == starts, 20, "the node starts again")
    cluster.wait_formed()


def status(cluster):
    return json.loads(ring_tool.run(cluster, "status", "--json")[1])


def kinds(cluster):
    return {finding["kind"] for finding in status(cluster)["findings"]}


@pytest.fixture(name="hanging")
def hanging_fixture(monkeypatch, tmp_path):
    """hanging(node) is a path. While it exists, the node's disk hangs."""
    monkeypatch.setenv("LD_PRELOAD", str(BUILD / "tests" / "programs" / "libhanging-disk.so"))
    monkeypatch.setenv("TORC_TEST_HANG_FILE", str(tmp_path / "hang"))
    return lambda node: pathlib.Path(f"{tmp_path}/hang.{node.process.pid}")


@pytest.mark.failover
@pytest.mark.long
def test_a_node_with_a_corrupt_file_is_refilled_once_and_then_stays_out():
    with FlashCluster(3) as cluster:
        fill(cluster[0], VALUES, VALUES.get)
        bad = cluster[1]
        identity = bad.ask("CLUSTER", "MYID")
        fail(cluster, bad, cluster[0])
        wait_refilled(cluster, bad, 2)
        assert (bad.ask("CLUSTER", "MYID"), bad.flash("failed")) == (identity, 0)
        assert scrape(bad).value("torc_flash_failed_reads_total") >= 8
        assert "flash-reads-fail" in kinds(cluster)
        assert count_lost(bad) < 8
        fail(cluster, bad, cluster[0])
        wait_until(lambda: bad.log().count("this node starts") == 3)
        assert count_lost(cluster[0]) < 16
        assert "stays out" in bad.log() and "down" in kinds(cluster)
        assert bad.alive() and not list(bad.flash_dir.iterdir())
        metrics = wait_until(lambda: scrape(bad))
        assert metrics.value("torc_flash_failed_reads_total") >= 16
        assert metrics.value("torc_flash_failed") == 1


@pytest.mark.failover
@pytest.mark.long
def test_of_two_nodes_one_goes_on_without_its_bad_disk():
    with FlashCluster(2) as cluster:
        fill(cluster[0], VALUES, VALUES.get)
        for starts in (2, 3):
            fail(cluster, cluster[0], cluster[1])
            wait_refilled(cluster, cluster[0], starts)
        assert cluster[0].flash("enabled") == 0
        assert {kind for kind in kinds(cluster) if "flash" in kind} == {"flash-given-up"}
        assert count_lost(cluster[0]) < 16


@pytest.mark.failover
@pytest.mark.long
def test_two_nodes_that_fail_at_once_keep_what_is_in_memory():
    with FlashCluster(3) as cluster:
        fill(cluster[0], VALUES, VALUES.get)
        keys = [key for pair in zip(*map(cluster.led_by, cluster.nodes[1:])) for key in pair]
        for node in cluster.nodes[1:]:
            node.move_out()
        for number in range(300):
            cluster[0].client().hset(f"hash:{number}", "field", number)
        for node in cluster.nodes[1:]:
            node.corrupt()
        read_at_once(cluster[0], keys)
        for node in cluster.nodes[1:]:
            wait_until(lambda log=node.log: log().count("this node starts") == 2, 40, "it starts again")
        cluster.wait_formed()
        count_lost(cluster[0])
        for number in range(300):
            assert int(cluster[0].client().hget(f"hash:{number}", "field")) == number


def test_the_last_copy_stays_and_evicts_what_is_lost():
    with FlashCluster(1) as cluster:
        node = cluster[0]
        fill(cluster[0], VALUES, VALUES.get)
        node.move_out()
        node.client().hset("hash", "field", 1)
        node.corrupt()
        assert read(node, "key:0") is None
        assert "flash-reads-fail" in kinds(cluster)
        assert count_lost(node) == len(VALUES)
        assert "flash-failed" in kinds(cluster)
        node.wait_for_log("so it stays")
        moved = node.flash("moved_values")
        fill(cluster[0], VALUES, VALUES.get)
        assert count_lost(node) == 0 and node.flash("moved_values") == moved
        assert node.ask("HGET", "hash", "field") == b"1"


def test_a_kept_key_at_the_last_copy_is_an_error_and_never_a_miss():
    with FlashCluster(1) as cluster:
        node = cluster[0]
        fill(cluster[0], VALUES, VALUES.get)
        node.move_out()
        node.client().config_set("eviction", "none")
        node.corrupt()
        assert "cannot be read" in str(node.ask("GET", "key:0"))
        node.wait_for_log("so it stays")
        for key in ("key:0", "key:1", "key:1"):
            assert "cannot be read" in str(node.ask("GET", key))
        assert node.ask("DBSIZE") == len(VALUES)


@pytest.mark.failover
@pytest.mark.long
def test_a_lost_key_does_not_come_back_empty_from_a_refill():
    def touch_all():
        with node.raw(limit=30) as raw, contextlib.suppress(OSError, EOFError):
            raw.send(b"".join(encode("EXPIRE", key, 1000) for key in VALUES))
            for _ in VALUES:
                raw.reply()
        return STEPPED_DOWN in node.log()

    with FlashCluster(1, "--migration-rate", "1mb") as cluster:
        node = cluster[0]
        fill(cluster[0], VALUES, VALUES.get)
        node.move_out()
        node.client().config_set("eviction", "none")
        node.corrupt()
        assert "cannot be read" in str(node.ask("GET", "key:0"))
        other = cluster.add()
        wait_until(touch_all, 60, "the node steps down")
        assert count_lost(other) == len(VALUES)


@pytest.mark.failover
@pytest.mark.long
@pytest.mark.parametrize("hangs", [False, True])
def test_a_rescue_beside_a_bad_disk_saves_the_keys_in_memory(hanging, hangs):
    with FlashCluster(2) as cluster:
        node = cluster[1]
        fill(cluster[0], VALUES, VALUES.get)
        for number in range(100):
            node.client().hset(f"hash:{number}", "field", number)
        node.move_out()
        cluster[0].kill()
        node.wait_for_log("has lost its lease", 20)
        hanging(node).touch() if hangs else node.corrupt()
        with node.raw(limit=60) as raw:
            reply = raw.command("TORC.RESCUE")
        hanging(node).unlink(missing_ok=True)
        assert reply.decode().endswith("has 100 keys of 16384 slots; 0 slots are missing; "
                                       f"{len(VALUES)} keys cannot be read from flash")


@pytest.mark.failover
@pytest.mark.long
def test_a_hanging_disk_sets_its_node_aside_and_a_short_stall_does_not(hanging):
    with FlashCluster(3) as cluster:
        fill(cluster[0], VALUES, VALUES.get)
        bad = cluster[1]
        keys = cluster.led_by(bad)
        bad.move_out()
        time.sleep(2)  # the probes learn their usual wait
        with cluster[0].raw() as raw:
            hanging(bad).touch()
            raw.send(encode("GET", keys[0]))
            time.sleep(0.5)
            hanging(bad).unlink()
            assert raw.reply() == VALUES[keys[0]]
            time.sleep(7)
            assert "slow disk" not in cluster[0].log()
            hanging(bad).touch()
            raw.send(encode("GET", keys[1]))
            wait_until(lambda: "slow disk" in cluster[0].log() and not cluster.led_by(bad), 20)
        assert count_lost(cluster[0]) == 0
        assert bad.terminate(20) == 1 and "(--flash-dir) hangs" in bad.log()


def test_status_shows_flash_and_names_the_node_without_it_and_persistence_is_refused():
    with FlashCluster(2, with_flash=[1]) as cluster:
        fill(cluster[0], VALUES, VALUES.get)
        cluster[1].move_out()
        text = " ".join(ring_tool.run(cluster, "status")[1].split())
        assert "flash: 586k bytes of values, in files of 16.0M" in text
        assert f"{cluster[0].port}) has no flash" in text
        assert {node["flash_value_bytes"] for node in status(cluster)["nodes"]} == {None, SIZE * len(VALUES)}
        for node in cluster.nodes:
            assert "cannot be used with flash" in str(node.ask("CONFIG", "SET", "persist", "everysec"))
            for command in ("SAVE", "BGSAVE", "BGREWRITEAOF"):
                assert "persistence is off" in str(node.ask(command))
        cluster.with_flash = []
        asker = cluster.add("--persist", "always")
        asker.wait_for_log("--persist always has no effect")
        assert asker.ask("CONFIG", "GET", "persist") == [b"persist", b"off"]


def test_a_node_with_flash_does_not_join_a_cluster_that_persists():
    with FlashCluster(1, with_flash=[1]) as cluster:
        assert cluster[0].client().config_set("persist", "everysec")
        node = cluster.start_next()
        node.expected_to_end = True
        assert node.process.wait(30) == 1 and "the cluster has persist everysec" in node.log()
        assert cluster.formed()


def test_a_config_file_cannot_turn_persistence_on_beside_flash(tmp_path):
    (tmp_path / "torc.conf").write_text(f"persist snapshot\nflash-dir {tmp_path}\nflash-size 16mb\n")
    code, text = run_node("--config", tmp_path / "torc.conf", "--port", free_port_base(1),
                          "--state-dir", tmp_path)
    assert code == 2 and "--flash-dir cannot be used with --persist" in text


def test_values_on_flash_that_become_kept_count_as_memory_that_a_new_copy_needs():
    with FlashCluster(1) as cluster:
        def unevictable():
            return int(parse_info(cluster[0].ask("INFO"))["memory_unevictable_bytes"])

        fill(cluster[0], VALUES, VALUES.get)
        cluster[0].move_out()
        assert unevictable() == 0
        cluster[0].client().config_set("eviction", "none")
        wait_until(lambda: unevictable() > SIZE * len(VALUES))
        assert cluster[0].flash("value_bytes") == SIZE * len(VALUES)
