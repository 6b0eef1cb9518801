"""Files on tmpfs and on btrfs."""

import pytest

from disks import SmallDisk, disk_with_sectors, run
from findings import of_status
from ring_tool import address
from torc_cluster import Cluster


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
