"""Files on tmpfs, and on file systems that ignore O_DIRECT."""

import pytest

from disks import SmallDisk, disk_with_sectors, run
from findings import of_status
from forced_flash import force, wait_absent
from ring_tool import address
from seeds import generator
from torc_cluster import Cluster, parse_info, wait_until

IGNORES = "refuses or ignores O_DIRECT"


def options(folder, size):
    return ["--threads", 1, "--memory", "128mb", "--flash-dir", folder, "--flash-size", size]


@pytest.fixture(name="tmpfs")
def tmpfs_fixture(tmp_path):
    disk = SmallDisk(tmp_path / "ram", 64 << 20)
    yield disk.folder
    disk.remove()


@pytest.mark.long
def test_flash_in_ram_gets_a_warning(tmpfs):
    with Cluster(1, options(tmpfs, "16mb")) as cluster:
        assert "takes 16 MiB of memory beside --memory" in cluster[0].log()
        assert "flash-in-memory" in dict(of_status(address(cluster[0])))


@pytest.mark.long
def test_data_files_in_ram_get_a_warning(tmpfs):
    with Cluster(1, ["--persist", "everysec", "--data-dir", tmpfs / "data"]) as cluster:
        cluster[0].wait_for_log("a reboot loses them")


@pytest.mark.failover
def test_a_killed_node_starts_again_on_btrfs_with_a_file_of_over_half_the_disk(tmp_path):
    with disk_with_sectors(tmp_path / "disk", "btrfs", 512) as folder:
        run("mount", "-o", "remount,commit=300", folder)
        with Cluster(1, options(folder, "176mb")) as cluster:
            for _ in range(2):
                run("sync", "--file-system", folder)
                cluster[0].kill()
                cluster[0].start().wait_answers()
            assert "in RAM" not in cluster[0].log()


def cached_bytes_after_cold_reads(cluster, folder):
    rng = generator("page cache", 0)
    values = {f"key:{index}": rng.randbytes(3000) for index in range(300)}
    node = cluster[0]
    node.client().mset(values)
    force(cluster)
    wait_absent(cluster, sum(map(len, values.values())))
    wait_until(lambda: parse_info(node.ask("INFO", "memory"))["memory_reserved"] == "0",
               what="the buffers are written")
    assert [key for key, value in values.items() if node.client().get(key) != value] == []
    largest = max((path for path in folder.iterdir() if path.is_file()), key=lambda path: path.stat().st_size)
    return int(run("fincore", "--bytes", "--noheadings", "--output", "RES", largest))


@pytest.mark.long
@pytest.mark.parametrize("file_system, mount_options, is_cached", [
    ("ext4", "defaults", False), ("btrfs", "defaults", False), ("ext4", "data=journal", True)])
def test_the_file_is_not_cached_or_the_log_warns(tmp_path, file_system, mount_options, is_cached):
    with disk_with_sectors(tmp_path / "disk", file_system, 512, mount_options) as folder:
        with Cluster(1, options(folder, "16mb")) as cluster:
            assert (cached_bytes_after_cold_reads(cluster, folder) > 0) == is_cached
            assert (IGNORES in cluster[0].log()) == is_cached
