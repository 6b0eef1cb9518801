"""torc-ring export -, the time of the last backup, and the script of the timer and the CronJob."""

import os
import re
import shlex
import socket
import subprocess

import pytest

from ring_tool import RING, UNFINISHED, UNREACHABLE, USAGE, WELL, address, well
from torc_cluster import PATIENCE, ROOT, wait_until

MEGABYTE = 1 << 20


def export(cluster, stdout=subprocess.PIPE):
    return subprocess.Popen([RING, "-s", address(cluster[0]), "export", "-"], stdin=subprocess.DEVNULL,
                            stdout=stdout, stderr=subprocess.PIPE)


def end(process):
    out, err = process.communicate(timeout=60 * PATIENCE)
    return process.returncode, out, err.decode()


def last_backup(cluster):
    return max(node.client().info("torc")["last_backup_time"] for node in cluster.nodes)


def test_a_pipe_gets_the_file_and_nothing_else(new_cluster, tmp_path):
    cluster = new_cluster(1)
    value = os.urandom(MEGABYTE)
    cluster[0].ask("SET", "key", value)
    code, out, err = end(export(cluster))
    assert code == WELL and "standard output: 1.0M bytes for Redis" in err and "before 0.4" not in err
    assert last_backup(cluster) > 0
    (tmp_path / "piped.rdb").write_bytes(out)
    well(cluster, "import", tmp_path / "piped.rdb", "--flush", "--yes")
    assert cluster[0].ask("GET", "key") == value


def test_an_export_that_is_not_whole_fails_and_is_no_backup(new_cluster):
    cluster = new_cluster(1)
    with open("/dev/full", "wb") as full:  # the node has sent all, but it was not written
        code, _, err = end(export(cluster, full))
    assert code == UNFINISHED and "cannot write standard output: No space left" in err
    for number in range(40):
        cluster[0].ask("SET", number, os.urandom(MEGABYTE))

    reader, writer = os.pipe()
    os.close(reader)
    code, _, err = end(export(cluster, writer))
    os.close(writer)
    assert code == UNFINISHED and "Broken pipe" in err
    assert last_backup(cluster) == 0


def test_an_export_that_breaks_does_not_begin_again_in_the_pipe(new_cluster):
    cluster = new_cluster(1)
    for number in range(40):  # more than the sockets hold
        cluster[0].ask("SET", number, os.urandom(MEGABYTE))
    process = export(cluster)
    assert os.read(process.stdout.fileno(), 5) == b"REDIS"
    assert cluster[0].ask("CLIENT", "KILL", "TYPE", "normal") > 0
    code, out, _ = end(process)
    assert code == UNFINISHED and b"REDIS00" not in out and len(out) < 40 * MEGABYTE


def test_a_terminal_gets_no_export(cluster):
    reader, writer = os.openpty()
    code, _, err = end(export(cluster, writer))
    os.close(reader)
    os.close(writer)
    assert code == USAGE and "terminal" in err


def back_up(folder, count, server, *options):
    return subprocess.run([ROOT / "deploy/torc-backup", folder, str(count), "-s", server, *options],
                          env=dict(os.environ, PATH=f"{RING.parent}:{os.environ['PATH']}"),
                          check=False, timeout=60 * PATIENCE).returncode


def test_the_script_keeps_the_last_files_and_deletes_none_after_a_failure(new_cluster, tmp_path):
    node = new_cluster(1)[0]
    node.client().set("key", 1)
    server = address(node)
    foreign = {"mine.rdb", "torc-20000101T030000Z-keep-EU-AZ.rdb", "torc-1-AT1Z.rdb"}
    names = {*foreign, *(f"torc-{year}0101T030000Z.rdb" for year in (2001, 2002, 2003, 2999))}
    for name in names:
        (tmp_path / name).touch()
    with socket.socket() as deaf:  # it keeps the port from other tests' servers
        deaf.bind(("127.0.0.1", 0))
        nobody = f"127.0.0.1:{deaf.getsockname()[1]}"
        assert (back_up(tmp_path, 1, nobody), back_up(tmp_path, 0, server)) == (UNREACHABLE, USAGE)
    assert set(os.listdir(tmp_path)) == names
    assert back_up(tmp_path, 3, server) == WELL
    (new,) = set(os.listdir(tmp_path)) - names
    assert (tmp_path / new).read_bytes().startswith(b"REDIS")
    assert set(os.listdir(tmp_path)) == {
        *foreign, new, "torc-20030101T030000Z.rdb", "torc-29990101T030000Z.rdb"}


def test_backups_in_a_row_all_stay(new_cluster, tmp_path):
    node = new_cluster(1)[0]
    node.client().set("key", 1)
    assert [back_up(tmp_path, 7, address(node)) for _ in range(3)] == [WELL] * 3
    assert len(os.listdir(tmp_path)) == 3


def test_the_backup_of_an_emptied_cluster_does_not_displace_the_last_good_one(new_cluster, tmp_path):
    node = new_cluster(1)[0]
    # The file is large even without keys, and is written in several parts.
    library = f"#!lua name=long\nredis.register_function('f', function() end) --{os.urandom(200_000).hex()}"
    wait_until(lambda: node.ask("FUNCTION", "LOAD", library) == b"long")
    good = tmp_path / "torc-20010101T030000Z.rdb"
    good.write_bytes(b"x" * 10_000)
    for _ in range(2):
        assert back_up(tmp_path, 1, address(node)) == WELL
        kept, new = sorted(tmp_path.iterdir())
        assert kept == good and new.name.endswith("Z-empty.rdb")

    assert node.ask("FUNCTION", "FLUSH") == b"OK"
    node.client(db=3).set("written since the boot", 1)
    assert back_up(tmp_path, 1, address(node)) == WELL
    kept, new = sorted(tmp_path.iterdir())
    assert kept == good and new.name.endswith("Z.rdb")


def test_the_users_of_the_manual_can_back_up_and_monitor(new_cluster, tmp_path):
    cluster = new_cluster(1)
    (tmp_path / "password").write_text("choose-a-password")

    def add_user(page, name):
        rules = re.search(rf"acl setuser {name} (.*)", (ROOT / "docs" / page).read_text())[1]
        wait_until(lambda: cluster[0].ask("ACL", "SETUSER", name, *shlex.split(rules)) == b"OK")
        return "--user", name, "--password-file", tmp_path / "password"

    assert back_up(tmp_path, 1, address(cluster[0]), *add_user("backup.md", "backup")) == WELL
    monitor = add_user("monitoring.md", "monitor")
    assert re.search(r"backup: .* user 'backup'", well(cluster, *monitor, "events"))
    for verb in ("status", "links", "prefixes"):
        well(cluster, *monitor, verb)
    assert cluster[0].ask("ACL", "LOG") == []


@pytest.mark.fetches
def test_the_script_works_on_mounted_object_storage(new_cluster, tmp_path):
    """Such a file system has neither hard links nor RENAME_NOREPLACE."""
    cluster = new_cluster(1)
    cluster[0].client().set("key", os.urandom(MEGABYTE))
    bucket, mount = tmp_path / "bucket", tmp_path / "mount"
    bucket.mkdir()
    mount.mkdir()
    (bucket / "torc-20010101T030000Z.rdb").touch()
    with subprocess.Popen(["rclone", "mount", "--config", "", bucket, mount]) as rclone:
        try:
            wait_until(mount.is_mount, 60)
            assert back_up(mount, 1, address(cluster[0])) == WELL
            (saved,) = bucket.iterdir()
        finally:
            rclone.terminate()
    assert saved.suffix == ".rdb"
    well(cluster, "import", saved, "--flush", "--yes")
    assert cluster[0].client().strlen("key") == MEGABYTE
