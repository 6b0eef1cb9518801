"""torc-ring destroys keys only in the database that was typed, by --db or in a URL."""

import pytest

from ring_tool import USAGE, WELL, address, run_at, well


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


@pytest.mark.parametrize("option", ["--flush", "--replace"])
def test_an_import_destroys_nothing_beyond_the_database_of_a_url(cluster, url, tmp_path, option):
    well(cluster, "export", tmp_path / "all.rdb")
    for server, source in ((f"{url}/0", tmp_path / "all.rdb"), (url, f"{url}/0")):
        code, _, err = run_at(server, "import", source, option, "--yes")
        assert code == USAGE and "leave out its /0" in err


def test_an_export_says_that_it_has_all_databases(url, tmp_path):
    code, _, err = run_at(f"{url}/0", "export", tmp_path / "all.rdb")
    assert code == WELL and "covers all databases" in err
    code, _, err = run_at(f"{url}/0", "slots", "key")
    assert (code, err) == (WELL, "")
