"""torc-ring import and compare with sources that are not a plain, healthy primary."""

import contextlib
import os
import pty
import select
import shutil
import subprocess

import pytest

from import_data import LIBRARY, assert_same, await_line, fill, saved
from other_servers import ask, replica_of, rewriting, sentinel_of, serving
from ring_tool import (BAD_SOURCE, PROBLEM, REFUSED, RING, UNFINISHED, UNREACHABLE, USAGE, WELL, address,
                       begin, end, run, well)
from seeds import random_bytes
from torc_cluster import REPLICA_PORT, SENTINEL_PORT, Raw, free_port_base, listening_socket, wait_until

FLUSH = ("--flush", "--yes")


@pytest.fixture
def source(control_program):
    with serving(control_program) as raw:
        yield raw


@pytest.fixture
def unchecked_source(control_program):
    """Its snapshots have no checksum, and are sent in one piece."""
    with serving(control_program, "--rdbchecksum", "no", "--repl-diskless-sync", "no") as raw:
        yield raw


@pytest.fixture
def target(cluster):
    """A cluster with one key, which a refused import must not delete."""
    cluster[0].ask("SET", "mine", 1)
    yield cluster
    cluster[0].ask("FUNCTION", "FLUSH")


@contextlib.contextmanager
def at_terminal(target, *arguments):
    """An import that asks its operator, and a function that types an answer."""
    keyboard, terminal = pty.openpty()
    process = subprocess.Popen([RING, "-s", address(target[0]), "import", *arguments], stdin=terminal,
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    try:
        yield process, lambda line: os.write(keyboard, line + b"\n")
    finally:
        process.kill()
        process.communicate()
        os.close(keyboard)
        os.close(terminal)


@contextlib.contextmanager
def cluster_node(program):
    bus = free_port_base(1)  # the kernel cannot choose it for the client port
    with serving(program, "--cluster-enabled", "yes", "--cluster-port", bus) as raw:
        raw.meet = f"CLUSTER MEET 127.0.0.1 {raw.port} {bus}"
        yield raw


def without_keyspace(server):
    return rewriting(server, (b"# Keyspace", b"#" * 10), (b"\r\ndb", b"\r\n##"))


def assert_keeps_keys(target, source, code, message, *options):
    result = run(target, "import", source, *FLUSH, *options)
    assert target[0].ask("GET", "mine") == b"1", result
    assert result[0] == code and message in result[2], result


def assert_unusable(target, url, code, message, *options):
    """The import deletes nothing, and compare gives no verdict, even if the cluster is empty."""
    assert_keeps_keys(target, url, code, message, *options)
    target[0].ask("DEL", "mine")
    code, out, err = run(target, "compare", url, *options)
    assert code > PROBLEM and "equal" not in out and message in err, (code, out, err)
    target[0].ask("SET", "mine", 1)


def test_a_sentinel_is_asked_for_its_master(control_program, source, target, tmp_path):
    fill(source)
    ask(source, "CONFIG SET requirepass secret")  # the sentinel has none
    with sentinel_of(control_program, tmp_path, shop=source) as sentinel:
        url = sentinel.url.replace("//", "//:secret@")
        assert_unusable(target, url.replace("secret", "wrong"), UNREACHABLE, "WRONGPASS")
        well(target, "import", url, *FLUSH)
        assert_same(source, target)
        assert "9 keys of the source and 9 of the cluster: they are equal" in well(target, "compare", url)


def test_one_of_several_masters_must_be_chosen(control_program, source, target, tmp_path):
    fill(source)
    with serving(control_program) as other, \
            sentinel_of(control_program, tmp_path, shop=source, blog=other) as sentinel:
        assert_unusable(target, sentinel.url, USAGE, "several masters; choose with --source-master NAME")
        assert_unusable(target, sentinel.url, USAGE, "'shop'", "--source-master", "absent")
        assert_unusable(target, source.url, USAGE, "is not a sentinel", "--source-master", "shop")
        ask(other, f"REPLICAOF 127.0.0.1 {source.port}")
        wait_until(lambda: b"master_link_status:up" in ask(other, "INFO replication"))
        assert_unusable(target, sentinel.url, REFUSED, "is a replica", "--source-master", "blog")
        well(target, "import", sentinel.url, "--source-master", "shop", *FLUSH)
        assert_same(source, target)
        target[0].ask("SET", "mine", 1)
        ask(sentinel, "SENTINEL REMOVE shop", "SENTINEL REMOVE blog")
        assert_unusable(target, sentinel.url, BAD_SOURCE, "monitors no master")


@pytest.mark.long
def test_the_cluster_is_not_its_own_source_but_another_cluster_is_one(new_cluster):
    ports = ["--sentinel-port", SENTINEL_PORT, "--replica-port", REPLICA_PORT]
    target, other = (new_cluster(count, ports) for count in (2, 1))
    target[0].ask("SET", "mine", 1)
    node = target[1]
    for host in ("127.0.0.1", "localhost"):
        for port in (target[0].port, node.port, node.direct_port, node.sentinel_port, node.replica_port):
            assert_unusable(target, f"redis://{host}:{port}", REFUSED, "is a node of this cluster")
    for port in (node.http_port, node.bus_port):
        assert_unusable(target, f"redis://127.0.0.1:{port}", UNREACHABLE, f"127.0.0.1:{port}")
    other[0].ask("SET", "theirs", 1)
    well(target, "import", f"redis://127.0.0.1:{other[0].sentinel_port}", *FLUSH)
    assert target[0].ask("KEYS", "*") == [b"theirs"]


@pytest.mark.parametrize("options", [(), ("--rename-command", "select", "")], ids=["databases", "no-select"])
def test_a_server_whose_info_has_no_keyspace_is_scanned(control_program, target, options):
    with serving(control_program, *options) as source, without_keyspace(source) as url:
        ask(source, "ACL SETUSER default -psync", "SET a 1", *(() if options else ("SELECT 15", "SET b 2")))
        count = 1 if options else 2
        target[0].ask("DEL", "mine")
        code, out, _ = run(target, "compare", url)
        assert code == PROBLEM and f"{count} keys of the source and 0 of the cluster: they differ" in out
        assert f"copied {count} keys" in well(target, "import", url, *FLUSH)
        assert f"{count} of the cluster: they are equal" in well(target, "compare", url)


def test_a_server_that_refuses_to_be_read(source, target):
    fill(source)
    ask(source, "ACL SETUSER default -psync -sync -scan")
    assert_unusable(target, source.url, BAD_SOURCE, "refuses SCAN")
    ask(source, "ACL SETUSER default +scan -dump")
    assert_keeps_keys(target, source.url, BAD_SOURCE, "refuses DUMP")
    ask(source, "ACL SETUSER default +dump -select")
    with without_keyspace(source) as url:
        assert_unusable(target, url, BAD_SOURCE, "refuses SELECT")
    ask(source, "CONFIG SET requirepass secret")
    assert_unusable(target, source.url, UNREACHABLE, "NOAUTH")


def test_a_server_that_is_loading(control_program, source, target):
    ask(source, "CONFIG SET rdbcompression no", *(f"SET key:{i} {i:02000}" for i in range(3000)))
    with serving(control_program, "--dir", saved(source).parent, "--key-load-delay", 100_000,
                 "--loading-process-events-interval-bytes", 1024) as loading:
        assert_unusable(target, loading.url, BAD_SOURCE, "is still loading")


def test_a_replica_that_has_never_synchronized(source, target):
    with listening_socket() as silent:
        ask(source, "ACL SETUSER default -psync", f"REPLICAOF 127.0.0.1 {silent.getsockname()[1]}")
        assert_unusable(target, source.url, BAD_SOURCE, "has not received its primary's keys")


def test_a_cluster_with_an_unreachable_shard(control_program, target):
    with cluster_node(control_program) as low:
        ask(low, "CLUSTER SET-CONFIG-EPOCH 1", "CLUSTER ADDSLOTSRANGE 0 8191")
        assert_unusable(target, low.url, UNREACHABLE, "slot 8192 of the source has no owner")
        with cluster_node(control_program) as high:
            ask(high, "CLUSTER SET-CONFIG-EPOCH 2", "CLUSTER ADDSLOTSRANGE 8192 16383", low.meet)
            wait_until(lambda: b"cluster_state:ok" in ask(low, "CLUSTER INFO"), 30)
            ask(low, "SET b 1")
        assert_unusable(target, low.url, UNREACHABLE, f"cannot connect to 127.0.0.1:{high.port}")


def test_flush_keeps_the_keys_if_a_file_is_bad_or_a_source_is_empty(source, target, tmp_path):
    assert_keeps_keys(target, source.url, BAD_SOURCE, "has no keys to copy")
    assert_keeps_keys(target, source.url, BAD_SOURCE, "has no keys to copy", "--switch")
    assert_keeps_keys(target, saved(source), BAD_SOURCE, "has no keys to copy")
    assert_keeps_keys(target, tmp_path / "absent", BAD_SOURCE, "cannot read")

    target[0].ask("DEL", "mine")
    target[0].ask("FUNCTION", "LOAD", LIBRARY)
    well(target, "import", source.url, *FLUSH)
    assert target[0].ask("FCALL", "moved", 0) == 7

    target[0].ask("SET", "mine", 1)
    fill(source)
    (tmp_path / "damaged").write_bytes(saved(source).read_bytes().replace(b"three", b"thre!"))
    assert_keeps_keys(target, tmp_path / "damaged", BAD_SOURCE, "the checksum is wrong")


def test_flush_keeps_the_keys_if_the_source_cannot_fit(source, new_cluster):
    target = new_cluster(1, ["--memory", "32mb"])
    target[0].ask("SET", "mine", 1)
    ask(source, *(("SET", i, random_bytes(1 << 20, i)) for i in range(40)))
    assert_keeps_keys(target, source.url, BAD_SOURCE, "needs more memory than the cluster has")


def test_flush_keeps_the_keys_if_one_value_cannot_fit(source, new_cluster):
    target = new_cluster(1, ["--memory", "64mb"])
    target[0].ask("SET", "mine", 1)
    ask(source, f"SETRANGE large {24 << 20} x")
    assert_keeps_keys(target, source.url, BAD_SOURCE, "needs more memory than the cluster has")
    code, out, err = run(target, "import", source.url)
    assert code == UNFINISHED and "the largest value has 24.0M bytes" in out and "OOM" in err


def exported_sets(new_cluster, path, count, members):
    """A small cluster with sets of integers, which its export at `path` has in their plain form."""
    cluster = new_cluster(1, ["--memory", "48mb"])
    with cluster[0].raw() as raw:
        for number in range(count):
            assert raw.command("SADD", number, *range(members)) == members
    assert run(cluster, "export", path)[0] == 0
    return cluster


@pytest.mark.long
def test_a_backup_of_small_collections_replaces_its_own_keys(new_cluster, tmp_path):
    cluster = exported_sets(new_cluster, tmp_path / "backup.rdb", 15000, 128)
    assert run(cluster, "import", tmp_path / "backup.rdb", "--flush", "--yes")[0] == 0
    assert cluster[0].ask("DBSIZE") == 15000


@pytest.mark.long
def test_a_script_imports_what_fits_although_the_estimate_is_higher(new_cluster, tmp_path):
    cluster = exported_sets(new_cluster, tmp_path / "backup.rdb", 4000, 500)
    code, out, _ = run(cluster, "import", tmp_path / "backup.rdb", "--replace")
    assert "which is too little" in out and code == 0


@pytest.mark.long
def test_the_memory_of_a_node_without_slots_does_not_count(source, new_cluster):
    target = new_cluster(1, ["--memory", "40mb"], room=2)
    target.add("--weight", 0, "--memory", "1gb")
    target.wait_formed()
    target[0].ask("SET", "mine", 1)
    ask(source, *(("SET", i, random_bytes(1 << 20, i)) for i in range(38)))  # the process needs the rest
    assert_keeps_keys(target, source.url, BAD_SOURCE, "needs more memory than the cluster has")
    for options in ((), ("--replace",)):
        code, _, err = run(target, "import", source.url, *options)
        assert code == REFUSED and "might be evicted" in err and target[0].ask("DBSIZE") == 1
    assert run(target, "import", source.url, "--yes")[0] == UNFINISHED


@pytest.mark.parametrize("rules, refused", [("~* -restore", "RESTORE"), ("~text", "RESTORE of any key"),
                                            ("~* -function|flush", "FUNCTION FLUSH"),
                                            ("~* -function|load", "FUNCTION LOAD")])
def test_flush_keeps_the_keys_if_the_user_may_not_write(source, target, rules, refused):
    fill(source)
    target[0].ask("ACL", "SETUSER", "mover", "on", ">secret", "+@all", *rules.split())
    try:
        assert_keeps_keys(target, source.url, REFUSED, f"refuses {refused}", "--user", "mover",
                          "--password", "secret")
    finally:
        target[0].ask("ACL", "DELUSER", "mover")


def test_a_scanned_source_is_not_needed_after_the_question(source, target):
    ask(source, "ACL SETUSER default -psync", "SET a 1")
    with at_terminal(target, source.url, "--flush") as (process, answer):
        await_line(process, "memory: about")
        ask(source, "CONFIG SET requirepass changed", "CLIENT KILL TYPE normal")
        answer(b"yes")
        assert end(process)[0] == WELL
    assert target[0].ask("KEYS", "*") == [b"a"]


def test_a_proxy_that_hides_the_cluster_itself_costs_no_key(target):
    with rewriting(target[1], (b"cluster_id:", b"##########:"), (b"torc_version:", b"############:")) as url:
        assert "copied 1 keys" in well(target, "import", url, *FLUSH)
    assert target[0].ask("GET", "mine") == b"1"


def test_flush_keeps_the_keys_if_the_file_is_overwritten_during_the_question(source, target):
    fill(source)
    path = saved(source)
    whole = path.read_bytes()
    for content in (whole[:-20], whole.replace(b"three", b"thre!")):
        path.write_bytes(whole)
        os.utime(path, (1, 1))
        with at_terminal(target, path, "--flush") as (process, answer):
            await_line(process, "memory: about")
            path.write_bytes(content)
            answer(b"yes")
            code, _, err = end(process)
        assert code == BAD_SOURCE and "has changed since" in err and target[0].ask("GET", "mine") == b"1"


def test_closed_connections_and_evictions_during_the_question_stop_no_import(source, new_cluster):
    target = new_cluster(1, ["--memory", "48mb"])
    fill(source)
    with target[0].raw() as raw:
        ask(raw, "SET mine 1")
        with at_terminal(target, source.url, "--flush") as (process, answer):
            await_line(process, "memory: about")
            wait_until(lambda: select.select([process.stderr], [], [], 0)[0], what="the question")
            for i in range(200):
                raw.attempt("SETRANGE", i, 250_000, "x")
            wait_until(lambda: b"evicted_keys:0" not in ask(raw, "INFO stats"))
            ask(raw, "CLIENT KILL TYPE normal")
            answer(b"yes")
            code, _, err = end(process)
    assert code == WELL, err
    assert_same(source, [None, target[0]])


def test_ctrl_c_ends_the_wait_for_a_decompressor(target, tmp_path):
    (tmp_path / "gzip").write_text(f"#!/bin/sh\n: > {tmp_path}/started\nexec /bin/sleep 600\n")
    (tmp_path / "gzip").chmod(0o755)
    (tmp_path / "dump.gz").write_bytes(b"\x1f\x8b")
    process = begin(target, "import", tmp_path / "dump.gz", *FLUSH, env={**os.environ, "PATH": str(tmp_path)})
    wait_until((tmp_path / "started").exists)
    process.terminate()
    code, _, err = end(process)
    assert code == UNFINISHED and "interrupted" in err and target[0].ask("GET", "mine") == b"1"


def test_compare_does_not_call_nothing_equal(source, cluster):
    assert "both are empty" in well(cluster, "compare", source.url)


def test_a_replica_that_has_lost_its_primary(control_program, source, target):
    ask(source, "SET a 1")
    with replica_of(control_program, source) as replica:
        source.send(b"SHUTDOWN NOSAVE NOW\r\n")
        wait_until(lambda: b"master_link_status:down" in ask(replica, "INFO replication"))
        assert_keeps_keys(target, replica.url, BAD_SOURCE, "send REPLICAOF NO ONE")
        assert "its keys may be old" in run(target, "compare", replica.url)[2]


def test_a_url_of_valkey_and_a_password_file_with_a_blank(source, target, tmp_path):
    url = source.url.replace("redis", "valkey")
    ask(source, "SET a 1", "CONFIG SET requirepass secret")
    (tmp_path / "password").write_text("secret \n")
    assert_unusable(target, url, UNREACHABLE, "the password in the file ends with a blank",
                    "--source-password-file", tmp_path / "password")
    code, out, err = run(target, "import", url.replace("//", "//default:secret@") + "/0")
    assert code == 0 and "copied 1 keys" in out and "covers all databases" in err
    code, _, err = run(target, "compare", f"valkeys://{address(target[0])}")
    assert code == UNREACHABLE and "TLS" in err


def test_a_part_of_a_backup_gets_a_warning(control_program, target, tmp_path):
    def warning(path):
        code, _, err = run(target, "import", path, "--dry-run")
        assert code == WELL
        return err

    with serving(control_program, "--dir", tmp_path, "--appendonly", "yes") as server:
        ask(server, "SET a 1", "SAVE", "SET b 2")
    parts = list((tmp_path / "appendonlydir").glob("*.[bi]*"))
    shutil.copy(next(part for part in parts if part.suffix == ".rdb"), tmp_path / "renamed")
    assert len(parts) == 2
    for path in (*parts, tmp_path / "renamed"):
        assert "is only one part of an append-only backup" in warning(path)
    assert warning(tmp_path / "appendonlydir") == ""
    os.utime(tmp_path / "dump.rdb", (1, 1))
    assert "appendonlydir has later writes" in warning(tmp_path / "dump.rdb")
    os.utime(tmp_path / "dump.rdb")
    assert warning(tmp_path / "dump.rdb") == ""
    with cluster_node(control_program) as shard:
        ask(shard, "CLUSTER ADDSLOTSRANGE 0 16383")
        wait_until(lambda: shard.command("SET", "a", 1) == b"OK", 30)
        assert "has the keys of one primary" in warning(saved(shard))


def test_a_switch_that_cannot_succeed_neither_deletes_nor_pauses(unchecked_source, target):
    source = unchecked_source
    ask(source, "ACL SETUSER default -scan", "SET a 1")
    assert_no_switch(target, source, "refuses SCAN")
    # The proxy makes the key's type that of a module's value, which Torc lacks.
    ask(source, "ACL SETUSER default +scan", "SET foreign 123456abc")
    module = b"\7\7foreign\x81" + bytes(8) + b"\0"
    with rewriting(source, (b"\0\7foreign\t123456abc", module)) as url:
        assert_keeps_keys(target, url, REFUSED, "keys would be left out", "--switch")


# ---- a switch from a source that can fail over

def await_sentinel(server):
    wait_until(lambda: ask(server, "PUBSUB NUMSUB __sentinel__:hello")[1] > 0, 30)


def assert_no_switch(target, source, message):
    assert_keeps_keys(target, source.url, REFUSED, message, "--switch")
    assert source.command("SET", "free", 1) == b"OK"


@pytest.mark.slow
@pytest.mark.long
def test_a_switch_under_sentinel_needs_replicas_that_cannot_be_promoted(control_program, source, target,
                                                                        tmp_path):
    fill(source)
    with replica_of(control_program, source) as first, replica_of(control_program, source) as second, \
            sentinel_of(control_program, tmp_path, shop=source) as sentinel:
        await_sentinel(source)
        for replica in (first, second):
            assert_no_switch(target, source, "Send CONFIG SET replica-priority 0 to every replica")
            ask(replica, "CONFIG SET replica-priority 0")
        ask(sentinel, "SENTINEL RESET shop")  # so that it reads the priorities now, not within ten seconds
        wait_until(lambda: [fields[fields.index(b"slave-priority") + 1]
                            for fields in ask(sentinel, "SENTINEL REPLICAS shop")] == [b"0", b"0"], 30)
        assert "Turn the applications over" in well(target, "import", sentinel.url, "--switch", *FLUSH)

        with Raw(sentinel.port, limit=60) as events:
            ask(events, "PSUBSCRIBE *")
            ask(sentinel, "SENTINEL SET shop down-after-milliseconds 500")
            while (event := events.reply()[2]) != b"-failover-abort-no-good-slave":
                assert event != b"+selected-slave"
        assert all("READONLY" in str(replica.attempt("SET", "late", 1)) for replica in (first, second))
        assert "they are equal" in well(target, "compare", sentinel.url)


def test_a_switch_is_refused_if_promotion_cannot_be_ruled_out(control_program, source, target, tmp_path):
    fill(source)
    with replica_of(control_program, source) as replica:
        ask(source, "ACL SETUSER default -pubsub")
        assert_no_switch(target, source, "replica-priority 0")
        ask(source, "ACL SETUSER default +pubsub")
        ask(replica, "CONFIG SET requirepass other")
        with sentinel_of(control_program, tmp_path, shop=source) as sentinel:
            await_sentinel(source)
            assert_no_switch(target, source, "send SENTINEL REMOVE to every sentinel")
            ask(sentinel, "SENTINEL REMOVE shop")
            wait_until(lambda: ask(source, "PUBSUB NUMSUB __sentinel__:hello")[1] == 0)
            assert "Turn the applications over" in well(target, "import", source.url, "--switch", *FLUSH)


def test_a_replica_that_comes_while_the_import_follows_stops_the_switch(control_program, source, target,
                                                                        tmp_path):
    fill(source)
    target[0].ask("DEL", "mine")
    with sentinel_of(control_program, tmp_path, shop=source), \
            at_terminal(target, source.url, "--switch") as (process, answer):
        await_sentinel(source)
        await_line(process, "caught up")
        with replica_of(control_program, source):
            answer(b"switch")
            code, out, err = end(process)
    assert code == UNFINISHED and "replica-priority 0" in err and "Turn" not in out
    assert b"cmdstat_client|unpause" not in ask(source, "INFO commandstats")  # it was never paused
    assert ask(source, "SET free 1") == b"OK"


@pytest.mark.slow
def test_a_switch_from_a_cluster_needs_replicas_that_cannot_be_promoted(control_program, target):
    with cluster_node(control_program) as primary, cluster_node(control_program) as replica:
        ask(primary, "CLUSTER ADDSLOTSRANGE 0 16383")
        ask(replica, primary.meet)
        name = ask(primary, "CLUSTER MYID")
        wait_until(lambda: replica.command("CLUSTER", "REPLICATE", name) == b"OK", 30)
        wait_until(lambda: b" slave " in ask(primary, "CLUSTER NODES"), 30)
        wait_until(lambda: primary.command("SET", "a", 1) == b"OK", 30)
        assert_no_switch(target, primary, f"could promote the replica 127.0.0.1:{replica.port},")
        ask(replica, "CONFIG SET cluster-replica-no-failover yes")
        wait_until(lambda: b"nofailover" in ask(primary, "CLUSTER NODES"), 30)
        # A replica that is still in its first sync is refused as a source.
        wait_until(lambda: b"master_link_status:up" in ask(replica, "INFO replication"), 30)
        assert "Turn the applications over" in well(target, "import", replica.url, "--switch", *FLUSH)
