"""Idempotent producers and released entries of streams, where they meet replicas, files and other servers.
test_differential_newer.py compares the replies with those of Redis 8.8, and sim_real has the failovers."""

import contextlib
import pathlib

import pytest

from import_data import following
from other_servers import ask, loaded, server_program, serving, version_of
from persisted import MODES, kill_all, ok, persisting, start_all
from ring_tool import WELL, end, well
from torc_cluster import encode, pairs, wait_until
from waiters import Waiters, all_waiting

RETRIES = ("XADD s IDMP p a * f 1", "XADD s IDMPAUTO p * f 2 g 2", "XADD s IDMP q a * f 3")


def add_stream(raw):
    """Returns the ids that the retries must get."""
    ask(raw, *(f"XADD s {number} f v" for number in range(1, 6)), "XGROUP CREATE s g 0",
        "XCFGSET s IDMP-DURATION 9000 IDMP-MAXSIZE 7", "XREADGROUP GROUP g ann COUNT 4 STREAMS s >",
        "XNACK s g SILENT IDS 2 3 1", "XNACK s g FATAL IDS 1 2", "XNACK s g FAIL IDS 1 5 FORCE RETRYCOUNT 9",
        "XREADGROUP GROUP g bob COUNT 1 CLAIM 9000000 STREAMS s >")
    return retry(raw)


def retry(raw):
    return [ask(raw, words) for words in RETRIES]


def expect_filled(raw, ids):
    info = pairs(ask(raw, "XINFO STREAM s"))
    names = (b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked")
    assert [info[name] for name in names] == [9000, 7, 2, 3]
    assert retry(raw) == ids and ask(raw, "XLEN s") == 8
    assert [row[1] for row in ask(raw, "XPENDING s g - + 9")] == [b"", b"", b"bob", b"ann", b""]
    claimed = ask(raw, "XREADGROUP GROUP g cat COUNT 3 CLAIM 9000000 STREAMS s >")[0][1]
    assert [(row[0], row[3]) for row in claimed] == [(b"1-0", 0), (b"2-0", 2**63 - 1), (b"5-0", 9)]


def test_replicas_have_the_same_and_forget_with_their_primary(cluster):
    with cluster[0].raw() as raw:
        add_stream(raw)
        ask(raw, *RETRIES, "COPY s brief", "XCFGSET brief IDMP-DURATION 1",
            *(f"XADD brief IDMP p{number % 9} {number} * f v" for number in range(300)))
        assert "All is well" in well(cluster, "check")
        wait_until(lambda: pairs(ask(raw, "XINFO STREAM brief"))[b"pids-tracked"] == 0)
        assert "All is well" in well(cluster, "check")


def test_a_released_entry_ends_a_wait_and_a_client_that_leaves_is_forgotten(cluster):
    ask_for = ("XREADGROUP", "GROUP", "g", "bob", "BLOCK", 0, "CLAIM", 9000000, "STREAMS", "s", ">")
    with cluster[0].raw() as raw, contextlib.closing(Waiters(cluster)) as waiters:
        ask(raw, "XADD s 1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g ann STREAMS s >")
        first, *_ = [waiters.add(node, *ask_for) for node in cluster.nodes]
        ask(raw, "XNACK s g FAIL IDS 1 1")
        assert first.reply()[0][1][0][:2] == [b"1-0", [b"f", b"v"]]
        assert all_waiting(cluster) == 2
    wait_until(lambda: all_waiting(cluster) == 0)


@pytest.mark.failover
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.recovery(cases=["everysec"])
def test_all_survives_a_kill(new_cluster, mode):
    cluster = persisting(new_cluster, 1, mode)
    with cluster[0].raw() as raw:
        ids = add_stream(raw)
    ok(cluster[0], "SAVE")
    kill_all(cluster)
    start_all(cluster)
    with cluster[0].raw() as raw:
        expect_filled(raw, ids)


def test_an_export_has_the_version_that_the_stream_needs(cluster, control_program, tmp_path):
    path = tmp_path / "all.rdb"
    with cluster[0].raw() as raw:
        ask(raw, "FUNCTION FLUSH", RETRIES[0])
        version, out = version_of(cluster, path)
        assert version == "REDIS0013" and "for Redis 8.6 or later" in out
        ask(raw, "DEL s")
        ids = add_stream(raw)
        assert version_of(cluster, path, "--for", "redis-7.0")[0] == "REDIS0010"
        with loaded(control_program, path) as server:
            assert ask(server, "XPENDING s g")[3] == [[b"ann", b"1"], [b"bob", b"1"], [b"released", b"3"]]
            assert ask(server, "XAUTOCLAIM s g cat 9000000 0 JUSTID")[1] == [b"1-0", b"2-0", b"5-0"]
        assert version_of(cluster, path, "--for", "valkey")[0] == "REDIS0010"
        assert version_of(cluster, path)[0] == "REDIS0014"
        ask(raw, "DEL s")
        well(cluster, "import", path)
        expect_filled(raw, ids)


def test_a_replayed_xadd_does_what_the_source_did(cluster, tmp_path):
    """Redis logs a retry with the id *."""
    first, second = "4102444800000-0", "4102444800000-1"
    commands = [f"XADD s IDMP p a {first} f v", "XADD s IDMP p a * f v", "XADD s IDMP p gone * f v",
                f"XADD s IDMPAUTO p MAXLEN = 9 LIMIT 5 {second} f w"]
    (tmp_path / "file").write_bytes(b"".join(encode(*words.split()) for words in commands))
    well(cluster, "import", tmp_path / "file")
    with cluster[0].raw() as raw:
        assert ask(raw, "XADD s IDMP p a * f v") == first.encode()
        assert ask(raw, "XADD s IDMPAUTO p * f w") == second.encode()
        assert ask(raw, "XLEN s") == 2


@pytest.mark.slow
@pytest.mark.fetches
def test_redis_8_takes_an_export_and_a_dump(cluster, tmp_path):
    with cluster[0].raw() as raw:
        ids = add_stream(raw)
        ask(raw, "XADD only IDMP p a * f v")
        version_of(cluster, tmp_path / "all.rdb")
        with loaded(server_program("redis", "8.8"), tmp_path / "all.rdb") as server:
            assert "they are equal" in well(cluster, "compare", server.url)
            expect_filled(server, ids)
            for key in ("s", "only"):
                ask(server, ("RESTORE", key, 0, ask(raw, f"DUMP {key}"), "REPLACE"))
            expect_filled(server, ids)
            assert ask(server, "XADD only IDMP p a * f v") == ask(raw, "XADD only IDMP p a * f v")


@pytest.mark.slow
@pytest.mark.parametrize("way", ["snapshot", "follow", "log", "rewritten log"])
@pytest.mark.fetches
def test_redis_8_is_imported(cluster, way):
    with serving(server_program("redis", "8.8"), "--appendonly", "yes", "--appendfsync", "always",
                 "--aof-use-rdb-preamble", "no") as source, cluster[0].raw() as raw:
        if way == "follow":
            with following(cluster, source.url, "--follow") as process:
                ids = add_stream(source)
                ask(source, *RETRIES, "SET last 1")
                wait_until(lambda: raw.command("GET", "last"))
                process.terminate()
                assert end(process)[::2] == (WELL, "")
        else:
            ids = add_stream(source)
            ask(source, *RETRIES, "BGREWRITEAOF" if way == "rewritten log" else "PING")
            wait_until(lambda: b"aof_rewrite_in_progress:0" in ask(source, "INFO persistence"))
            folder = pathlib.Path(ask(source, "CONFIG GET dir")[1].decode()) / "appendonlydir"
            well(cluster, "import", source.url if way == "snapshot" else folder)
        assert "they are equal" in well(cluster, "compare", source.url)
        expect_filled(raw, ids)
