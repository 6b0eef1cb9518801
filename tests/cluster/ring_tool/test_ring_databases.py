"""torc-ring destroys keys only in the database that was typed, by --db or in a URL."""

import pty
import subprocess

import pytest

from ring_tool import REFUSED, RING, USAGE, WELL, address, run_at, well
from torc_cluster import Raw, wait_until


def sizes(cluster):
    return [cluster[0].client(db=database).dbsize() for database in (0, 1)]


@pytest.fixture
def url(cluster):
    for database in (0, 1):
        cluster[0].client(db=database).set("key", 1)
    return f"redis://{address(cluster[0])}"


@pytest.mark.parametrize("server, options, code, left", [
    ("URL/0", "", WELL, [0, 1]), ("URL/0 ,URL", "", WELL, [0, 1]), ("URL/0", "--db 0", WELL, [0, 1]),
    ("URL/", "", WELL, [0, 0]), ("URL/0", "--db 1", USAGE, [1, 1]), ("URL/1", "", USAGE, [1, 1]),
    ("URL", "--db 0 --db 1", USAGE, [1, 1])])
def test_delete_does_what_was_typed_or_nothing(cluster, url, server, options, code, left):
    assert run_at(server.replace("URL", url), "delete", "*", "--yes", *options.split())[0] == code
    assert sizes(cluster) == left


@pytest.fixture
def source_url(installed_redis):
    with Raw(installed_redis) as raw:
        raw.command("CONFIG", "SET", "repl-diskless-sync-delay", 0)
        raw.command("SET", "key", "saved")
    return f"redis://127.0.0.1:{installed_redis}"


@pytest.mark.parametrize("option", ["--flush", "--replace"])
def test_an_import_destroys_nothing_beyond_the_database_of_a_url(cluster, url, source_url, tmp_path, option):
    well(cluster, "export", tmp_path / "all.rdb")
    for server, source in ((f"{url}/0", tmp_path / "all.rdb"), (url, f"{source_url}/0")):
        code, _, err = run_at(server, "import", source, option, "--yes")
        assert code == REFUSED and "1 keys in other databases" in err and "leave out the URL's /0" in err
        assert sizes(cluster) == [1, 1]


@pytest.mark.parametrize("option, other", [("--flush", None), ("--replace", b"later")])
def test_an_import_restores_if_only_database_0_has_keys(cluster, source_url, tmp_path, option, other):
    url = f"redis://{address(cluster[0])}"
    cluster[0].client().set("key", "saved")
    well(cluster, "export", tmp_path / "all.rdb")
    for server, source in ((f"{url}/0", tmp_path / "all.rdb"), (url, f"{source_url}/0")):
        cluster[0].client().mset({"key": "later", "other": "later"})
        code, _, err = run_at(server, "import", source, option, "--yes")
        assert code == WELL, err
        assert cluster[0].ask("MGET", "key", "other") == [b"saved", other]


def test_a_key_that_comes_while_the_import_asks_stops_it(cluster, tmp_path):
    cluster[0].client().set("key", 1)
    well(cluster, "export", tmp_path / "all.rdb")
    keyboard, terminal = pty.openpty()
    words = [RING, "-s", f"redis://{address(cluster[0])}/0", "import", tmp_path / "all.rdb", "--flush"]
    with open(keyboard, "wb", 0) as typed, open(terminal) as stdin, open(tmp_path / "out", "w") as out:
        with subprocess.Popen(words, stdin=stdin, stdout=out, stderr=out) as process:
            try:
                wait_until(lambda: "Delete all 1 keys" in (tmp_path / "out").read_text())
                cluster[0].client(db=1).set("key", 1)
            finally:
                typed.write(b"yes\n")
    assert (process.returncode, sizes(cluster)) == (REFUSED, [1, 1])


def test_an_export_says_that_it_has_all_databases(url, tmp_path):
    code, _, err = run_at(f"{url}/0", "export", tmp_path / "all.rdb")
    assert code == WELL and "covers all databases" in err
    code, _, err = run_at(f"{url}/0", "slots", "key")
    assert (code, err) == (WELL, "")
