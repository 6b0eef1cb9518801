"""Flash on disks with small and large sectors, to which O_DIRECT must align each transfer."""

import pytest

from disks import disk_with_sectors
from forced_flash import flash_metric, force, wait_absent
from seeds import generator
from torc_cluster import BUILD, Cluster, Node, free_port_base, parse_info, run_node, wait_until


def options(folder):
    return ["--threads", 1, "--memory", "128mb", "--flash-dir", folder, "--flash-size", "16mb"]


def read_cold_values(folder):
    """Checks that all values come back from the disk. Returns the mean size of a read."""
    rng = generator("sectors", 0)
    values = {f"key:{size}": rng.randbytes(size) for size in range(600, 2000, 14)}
    with Cluster(1, options(folder)) as cluster:
        node = cluster[0]
        node.client().mset(values)
        force(cluster)
        wait_absent(cluster, sum(map(len, values.values())))
        wait_until(lambda: parse_info(node.ask("INFO", "memory"))["memory_reserved"] == "0",
                   what="the buffers are written")
        assert [key for key, value in values.items() if node.client().get(key) != value] == []
        return flash_metric(cluster, "read_bytes") / len(values)


def imitate_sectors(monkeypatch, size):
    monkeypatch.setattr(Node, "runner", ())  # that of TORC_TEST_JITTER_MS would replace LD_PRELOAD
    monkeypatch.setenv("LD_PRELOAD", str(BUILD / "tests" / "programs" / "liblarge-sectors.so"))
    monkeypatch.setenv("TORC_TEST_SECTOR_SIZE", str(size))


@pytest.mark.long
@pytest.mark.parametrize("sector_size", [512, 4096])
@pytest.mark.parametrize("file_system", ["ext4", "xfs"])
def test_cold_values_are_read_by_the_sectors_of_a_real_device(tmp_path, file_system, sector_size):
    with disk_with_sectors(tmp_path / "disk", file_system, sector_size) as folder:
        assert sector_size <= read_cold_values(folder) < 2000 + 2 * sector_size


def test_cold_values_are_read_from_imitated_sectors_of_4096_bytes(tmp_path, monkeypatch):
    imitate_sectors(monkeypatch, 4096)
    assert read_cold_values(tmp_path) >= 4096


def test_a_disk_with_larger_sectors_is_refused(tmp_path, monkeypatch):
    imitate_sectors(monkeypatch, 16384)
    code, text = run_node("--port", free_port_base(1), "--state-dir", tmp_path, *options(tmp_path / "flash"))
    assert code == 1 and "cannot write blocks of 4096 bytes" in text
