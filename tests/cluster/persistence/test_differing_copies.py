"""After a power cut, a primary that is behind gets only the keys that differ from the longer copy.
The simulator counts the bytes, and has slow disks: tests/sim/real/fetches.h."""

import pytest

from filling import fill
from persisted import data_files, kill_all, ok, persisting, start_all
from torc_cluster import BUILD, encode, parse_info, wait_until

pytestmark = pytest.mark.failover

KEYS = [f"{{large}}{number}" for number in range(1000)]


def test_a_primary_that_is_behind_keeps_its_equal_keys(new_cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("LD_PRELOAD", str(BUILD / "tests" / "programs" / "libhanging-disk.so"))
    monkeypatch.setenv("TORC_TEST_HANG_FILE", str(tmp_path / "hang"))
    cluster = persisting(new_cluster, 2, "always")
    primary = cluster.primary("large")
    replica = cluster[1 - primary.index]
    fill(primary, KEYS, b"v" * 1000)

    (tmp_path / f"hang.{primary.process.pid}").touch()
    with primary.raw() as raw:
        # RENAME is a fence: a command behind it would wait for the disk, and so for a failover.
        raw.send(encode("SET", "{large}added", 1) + encode("RENAME", KEYS[0], "{large}renamed"))
        wait_until(lambda: any(b"{large}renamed" in path.read_bytes() for path in data_files(replica)),
                   what="the replica's files have the writes")
        kill_all(cluster)
    start_all(cluster)

    assert ok(primary, "MGET", KEYS[0], "{large}renamed", "{large}added") == [None, b"v" * 1000, b"1"]
    assert ok(primary, "EXISTS", *KEYS) == len(KEYS) - 1
    kept = int(parse_info(primary.ask("INFO", "migration"))["migration_keys_unchanged"])
    assert kept > 0.9 * len(KEYS)
