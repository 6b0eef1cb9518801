"""torc-bench against real nodes, and each verb of ./dev bench in its tiny form."""

import concurrent.futures
import importlib
import json
import lzma
import os
import statistics
import subprocess
import sys

import pytest

from bench_tool import run_bench
from torc_cluster import BENCH, MEMCACHED_PORT, NODE, PATIENCE, ROOT, Raw, parse_info, wait_until

TRACE = ROOT / "bench" / "traces" / "web12.keys.xz"


@pytest.mark.parametrize("mode", ["any", "direct"])
def test_load_without_errors(cluster, tmp_path, mode):
    report, text = run_bench(cluster, tmp_path, "--mode", mode, "--clients", 8, "--pipeline", 8,
                             "--keys", 1000, "--size", 64, "--requests", 10_000)
    assert report["operations"] == 10_000, text
    assert report["failed"] == 0 and report["errors"] == {}, text
    assert report["hit_ratio"] == 1, text
    assert cluster[0].client().dbsize() == 1000


@pytest.mark.slow
@pytest.mark.long
def test_replay_of_a_trace_with_room_for_everything_misses_each_key_once(cluster, tmp_path):
    with lzma.open(TRACE, "rt") as trace:
        keys = trace.read().split()
    distinct = len(set(keys))
    ideal = 1 - distinct / len(keys)
    report, text = run_bench(cluster, tmp_path, "--trace", TRACE, "--clients", 1, "--threads", 1,
                             "--pipeline", 1, limit=240)  # each request waits for a core of a busy machine
    assert report["hit_ratio"] == pytest.approx(ideal, abs=0.005), text
    assert cluster[1].client().dbsize() == distinct


def test_real_values_are_written_in_turn(cluster, tmp_path):
    values = [b"first", b"", bytes(range(256))]
    (tmp_path / "values").write_bytes(b"".join(len(each).to_bytes(4, "little") + each for each in values))
    report, _ = run_bench(cluster, tmp_path, "--values", tmp_path / "values", "--key-prefix", "real",
                          "--keys", 5, "--requests", 10)
    assert report["options"]["value_bytes"] == 87
    with Raw(cluster[0].port) as raw:
        assert raw.command("MGET", *(f"real{n}" for n in range(5))) == values + values[:2]


@pytest.mark.parametrize("content", [b"", b"one value a line\n", b"\5\0\0\0four"])
def test_a_file_of_values_in_another_format_is_refused(cluster, tmp_path, content):
    (tmp_path / "values").write_bytes(content)
    done = subprocess.run([BENCH, "-s", f"127.0.0.1:{cluster[0].port}", "--values", tmp_path / "values"],
                          capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2 and "each value must follow its size" in done.stderr


def test_commands_are_sent_together_and_count_once(cluster, tmp_path):
    report, _ = run_bench(cluster, tmp_path, "--keys", 10, "--no-load", "--requests", 500, "--pipeline", 4,
                          "--command", "INCR a:__key__", "--command", "INCRBY b:__same__ 2")
    assert report["operations"] == report["latency"]["all"]["operations"] == 500
    a, b = (list(map(int, cluster[0].ask("MGET", *(f"{name}:key:{n}" for n in range(10))))) for name in "ab")
    assert sum(a) == 500 and b == [2 * count for count in a]


def test_an_error_of_any_command_fails_its_operation_alone(cluster, tmp_path):
    cluster[0].ask("SET", "key:0", "no number")
    report, _ = run_bench(cluster, tmp_path, "--keys", 2, "--no-load", "--requests", 500, "--pipeline", 4,
                          "--command", "INCR __key__", "--command", "PING", "--command", "PING", code=1)
    assert report["operations"] == int(cluster[0].ask("GET", "key:1"))
    assert report["errors"] == {"ERR": 500 - report["operations"]}


@pytest.mark.parametrize("words", [["--pipeline", 2], ["--rate", 6]])
def test_an_operation_that_is_given_up_closes_its_connection(cluster, tmp_path, words):
    def connections():
        return int(parse_info(cluster[0].kept_raw().command("INFO", "stats"))["total_connections_received"])

    before = connections()
    report, text = run_bench(cluster, tmp_path, "--command", "BLPOP never 0", "--no-load", "--clients", 1,
                             "--requests", 12, "--timeout", 200, *words, code=1)
    sent = sum(second["sent"] for second in report["timeline"])
    assert report["errors"] == {"(timed out)": sent} and sent + report["behind"] == 12, text
    assert report["operations"] == 0 and f"in time     0 of {sent} sent" in text
    wait_until(lambda: connections() - before >= sent / report["options"]["pipeline"])


def test_an_operation_that_finds_no_idle_connection_opens_one(cluster, tmp_path):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        run = pool.submit(run_bench, cluster, tmp_path, "--command", "BLPOP jobs 0", "--no-load",
                          "--clients", 2, "--threads", 2, "--requests", 20, "--rate", "10:1,1000",
                          "--timeout", 50_000)
        wait_until(lambda: parse_info(cluster[0].ask("INFO", "clients"))["blocked_clients"] == "20")
        cluster[0].ask("RPUSH", "jobs", *range(20))
        report, _ = run.result()
    assert report["timeline"] == 2 * [{"sent": 10, "in_time": 10}]


@pytest.mark.parametrize("mode", ["any", "direct"])
def test_a_timeout_that_is_not_reached_changes_nothing(cluster, tmp_path, mode):
    report, text = run_bench(cluster, tmp_path, "--mode", mode, "--keys", 100, "--requests", 500,
                             "--clients", 1, "--rate", 20_000, "--timeout", 50_000)
    assert report["timeline"] == [{"sent": 500, "in_time": 500}] and report["hit_ratio"] == 1, text


@pytest.mark.parametrize("words", [["GET __same__"], [""], ["MGET __key__ __key__", "--mode", "direct"],
                                   ["PING", "--ratio", "1:1"], ["PING", *64 * ["--command", "PING"]]])
def test_a_wrong_command_is_refused(cluster, words):
    done = subprocess.run([BENCH, "-s", f"127.0.0.1:{cluster[0].port}", "--command", *words],
                          capture_output=True, text=True, timeout=10 * PATIENCE, check=False)
    assert done.returncode == 2 and "--command: " in done.stderr


def test_the_protocol_of_memcached(new_cluster, tmp_path):
    cluster = new_cluster(1, ["--memcached-port", MEMCACHED_PORT])
    words = ["-s", f"127.0.0.1:{cluster[0].memcached_port}", "--memcached", "--keys", 10, "--requests", 200]
    report, text = run_bench(cluster, tmp_path, *words, "--ratio", "0:1", "--no-load")
    assert report["misses"] == 200, text
    report, text = run_bench(cluster, tmp_path, *words, "--pipeline", 4)
    assert report["operations"] == 200 and report["hit_ratio"] == 1, text
    assert cluster[0].ask("STRLEN", "key:9") == 64 and cluster[0].ask("TTL", "key:9") > 0
    report, text = run_bench(cluster, tmp_path, *words, "--command", "get __key__ __key__",
                             "--command", "incr __same__ 1", code=1)
    assert report["errors"] == {"CLIENT_ERROR": 200}, text
    (tmp_path / "trace").write_text("a\nb\na\n")
    (tmp_path / "values").write_bytes(b"\3\0\0\0x\r\n")
    report, text = run_bench(cluster, tmp_path, *words, "--trace", tmp_path / "trace",
                             "--values", tmp_path / "values")
    assert (report["hits"], report["misses"], cluster[0].ask("GET", "b")) == (1, 2, b"x\r\n"), text


@pytest.mark.long
def test_replay_of_a_trace_under_a_memory_limit_still_hits(new_cluster, tmp_path):
    cluster = new_cluster(1, ["--memory", "26mb", "--eviction", "lru"])
    report, text = run_bench(cluster, tmp_path, "--trace", TRACE, "--size", 4000, "--clients", 1,
                             "--threads", 1, "--pipeline", 1)
    # An empty node takes half of that. About 3 000 of 13 756 objects fit: LRU hits some 75 % there, random
    # noise could not.
    assert 0.60 < report["hit_ratio"] < 0.85, text


def run_verb(verb, *words):
    return subprocess.run([sys.executable, ROOT / "bench" / f"{verb}.py", "--quick", *map(str, words)],
                          capture_output=True, text=True, timeout=100 * PATIENCE, check=False)


@pytest.fixture
def tables(tmp_path):
    """Runs a verb, and gives its figures by table, row and column. They must be printed in Markdown too."""
    def run(verb, *words):
        done = run_verb(verb, *words, "--json", tmp_path / "all.json")
        assert done.returncode == 0, done.stderr
        figures = json.loads((tmp_path / "all.json").read_text())["tables"]
        printed = [part for part in done.stdout.replace("`", "").split("\n\n") if part.startswith("|")]
        assert len(printed) == len(figures) > 0
        for text, (title, rows) in zip(printed, figures.items()):
            head, _, *lines = ([cell.strip() for cell in line[1:-1].split("|")] for line in text.splitlines())
            assert head[0] == title and [line[0] for line in lines] == list(rows)
            for line, row in zip(lines, rows.values()):
                assert ({name for name, cell in zip(head[1:], line[1:], strict=True) if cell}
                        == {name.replace("`", "") for name in row})
        return list(figures.values())
    return run


def shape(tables):
    """For each table, how many figures above 0 each row has."""
    return [[sum(value > 0 for value in row.values()) for row in rows.values()] for rows in tables]


@pytest.mark.parametrize("stage, least", [("one node", 150), ("three nodes", 60), ("with a disk", 20),
                                          ("with TLS", 10), ("the memcached port", 10)])
@pytest.mark.long
def test_the_survey_has_its_means_and_then_the_worst_rows(tables, control_program, stage, least):
    means, rows = tables("survey", f"^{stage}", "--server", control_program)
    ratios = [row["ratio"] for row in rows.values()]
    behind = [label for label, row in rows.items() if row["ratio"] > 1.25]
    assert len(ratios) >= least and ratios == sorted(ratios, reverse=True)
    assert means == {stage: {
        "rows": len(ratios), "geometric mean": pytest.approx(statistics.geometric_mean(ratios)),
        "at most 0.5": sum(ratio <= 0.5 for ratio in ratios), "above 1.25": len(behind),
        "of those, over slots or on all keys": sum(label.endswith(("slots)", "keys)")) for label in behind)}}


@pytest.mark.long
def test_the_survey_compares_a_baseline_with_the_same_peer(tables, control_program):
    means, rows = tables("survey", "one node: GET$", "--server", control_program, "--baseline", NODE)
    peer, torc, baseline, *ratios = rows["GET"].values()
    assert ratios == pytest.approx([torc / peer, baseline / peer])
    assert [row["geometric mean"] for row in means.values()] == pytest.approx(ratios)


@pytest.mark.parametrize("change, said", [("DEL key:100007; RPUSH key:100007 a", "WRONGTYPE"),
                                          ("DEL key:100007", "fewer lines")])
def test_the_survey_times_no_error_and_no_miss(cluster, monkeypatch, change, said):
    monkeypatch.syspath_prepend(ROOT / "bench")
    loads, rows = map(importlib.import_module, ("survey_load", "survey_rows"))
    row = rows.Row("", "GET key:#", "SET key:# <64>")
    with loads.Load(row, loads.Endpoint([(cluster[0].host, cluster[0].port)])) as load:
        assert load.prepare() == 2 * row.shape.numbers and load.run() == row.shape.numbers
        load.ask(change)
        if said == "fewer lines":
            load.clients[7 % row.shape.clients].socket.settimeout(0.1)
        with pytest.raises(loads.WrongReply, match=said):
            load.run()


@pytest.mark.long
def test_the_training_needs_only_the_library_of_python(new_cluster):
    """The image's build has neither redis-py nor tests/."""
    cluster = new_cluster(3)
    subprocess.run([sys.executable, "-B", "-S", ROOT / "bench" / "survey_training.py",
                    *(str(node.port) for node in cluster.nodes)], timeout=100 * PATIENCE, check=True)
    assert cluster[0].ask("EXISTS", "cart:100000") == 1  # of the last row


@pytest.mark.parametrize("verb, words, expected", [
    ("cluster", [], [5 * [4], 2 * [2], 2 * [1]]),
    ("latency", [], [10 * [4], 3 * [2]]),
    ("values", ["--only", "32 000"], 3 * [[4]]),
    ("full", ["--only", "Zipf"], 5 * [[2]]),
    ("capacity", ["--only", "full", "Twitter", "hashes"], [[2], 3 * [2], [2]]),
    ("pauses", [], [8 * [2], [2], [1]]),
    ("quiet", ["--only", "50 exp"], [[2]]),
    ("persistence", [], [13 * [2]]),
    ("client", [], [[2, 2, 2, 2, 2, 1, 1, 1, 1, 1], [1, 1]]),
    ("memory", ["--keys", 50000, "--only", "hash"], [3 * [2]]),
    ("memory", ["--keys", 50000, "--only", "value"], [4 * [2], 3 * [2]]),
])
@pytest.mark.long
def test_a_comparison_has_all_its_figures(tables, control_program, verb, words, expected):
    assert shape(tables(verb, "--server", control_program, *words)) == expected


@pytest.mark.long
def test_the_evictions_have_all_their_figures(tables, control_program):
    [rows] = tables("evictions", "--server", control_program)
    assert [len(row) for row in rows.values()] == [6, 6, 3, 6, 6, 6, 6]
    assert all(value > 50 for row in rows.values() for name, value in row.items() if name.endswith("peak"))


@pytest.mark.long
def test_the_return_of_a_node_has_all_its_figures(tables, control_program):
    lost, sent, *others = shape(tables("return", "--server", control_program))
    assert lost == [1]  # keys before, and none lost
    assert sent[1:] == [2, 2, 1]  # a frozen replica may need no byte
    assert others == [[2, 2, 2, 1], [2, 2, 2, 1], [2, 2, 2, 1, 2]]


@pytest.mark.parametrize("verb, expected", [("migration", [[2], 3 * [4]]),
                                            ("gigabytes", [[6, 6, 2, 6]]), ("joins", [[1, 1], [1], [1, 1]]),
                                            ("pins", [[3], [3]])])
@pytest.mark.long
def test_a_measurement_has_all_its_figures(tables, verb, expected):
    assert shape(tables(verb)) == expected


@pytest.mark.parametrize("outage, rows", [("served", 3), ("peak", 1), ("travels", 1), ("busy", 2),
                                          ("late", 1), ("evicts", 2)])
@pytest.mark.long
def test_an_outage_has_all_its_figures(tables, outage, rows):
    assert shape(tables("outages", "--only", outage)) == [rows * [1]]


@pytest.mark.long
def test_a_measurement_waits_for_a_load_that_starts_slowly(cluster, monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "bench")
    servers = importlib.import_module("servers")
    slowly = ["sh", "-c", f'sleep {PATIENCE}; exec "$@"', "sh"]
    target = servers.Target([], [(cluster[0].host, cluster[0].port)], runner=slowly)
    with target.under_load("--clients", 20, "--rate", 500) as figures:
        pass
    assert figures["operations"] > 0


@pytest.mark.long
def test_a_measurement_waits_for_a_load_that_asks_a_frozen_node(new_cluster, monkeypatch):
    """Before it measures, torc-bench waits 2 s for the INFO of each node. PING needs no other node."""
    monkeypatch.syspath_prepend(ROOT / "bench")
    servers, cluster = importlib.import_module("servers"), new_cluster(3)
    cluster[2].pause()
    with servers.Target([], [(cluster[0].host, cluster[0].port)]).under_load(
            "--command", "PING", "--rate", 500) as figures:
        pass
    cluster[2].resume()
    assert figures["operations"] > 0


@pytest.mark.long
@pytest.mark.failover
def test_the_failovers_have_all_their_figures(tables, control_program):
    rows = ["kill -9", "dies", "3 nodes", "000 nodes", "late", "sync", "requests"]
    failures, sizes, bad, alarms, placing = tables("failover", "--server", control_program, "--only", *rows)
    assert shape([failures, sizes, placing]) == [4 * [2], [4], [1]]
    assert shape([bad]) == [[2, 2]]  # slow requests, since the node has no time to give way
    assert [len(row) for row in bad.values()] == [4, 4]
    assert shape([alarms]) == [[0]]


@pytest.mark.long
@pytest.mark.failover
@pytest.mark.parametrize("fault", ["a kill", "a freeze", "a partition"])
def test_the_lost_writes_of_each_system_are_counted(tables, control_program, fault):
    [rows] = tables("failover", "--server", control_program, "--only", f"lost writes in {fault}")
    torc, _, *theirs = rows.values()
    assert all(row["acknowledged writes"] > 1000 and row["unread keys"] == 0 for row in rows.values())
    assert torc["lost writes"] == torc["stale reads"] == torc["missing keys"] == 0
    assert [row["lost writes"] > 0 or fault != "a partition" for row in theirs] == [True, True]


@pytest.mark.long
@pytest.mark.failover
def test_the_events_on_slow_disks_have_all_their_figures(tables, control_program):
    events, = tables("failover", "--server", control_program, "--only", "ms, one of three")
    assert len(events) == 4
    assert all(row["longest wait, s"] > 0 and row["errors"] == 0 for row in events.values())


@pytest.mark.long
def test_a_comparison_under_overload_has_all_its_figures(tables, control_program):
    surges, storms = tables("overload", "--server", control_program,
                            "--only", "LINSERT, 2 times, TLS", "at once")
    for row, whole in zip(surges.values(), (9, 8), strict=True):
        assert len(row) == (whole if row["offered"] >= 0.95 * 2 else 3)
    assert shape([storms]) == [[4, 4]]
    assert all(row["offered"] > 0 for row in surges.values())


@pytest.mark.long
def test_a_comparison_of_workers(tables, control_program):
    found = tables("workers", "--server", control_program, "--only", "direct port", "no pipeline")
    assert [list(rows) for rows in found] == 8 * [["1", "4"]]
    assert all(row["packets"] > 0 and row["CPU, µs"] > 0 for rows in found for row in rows.values())


@pytest.mark.long
def test_a_comparison_with_memcached(tables):
    memory, loss = tables("memcached", "--keys", 30000, "--only", "flags", "killed")
    assert shape([memory]) == [[2]]
    assert loss["is killed: misses"]["Torc"] == 0 and loss["is killed: misses"]["memcached"] > 20


@pytest.mark.parametrize("part, expected", [
    ("bulk", [4 * [1]]), ("cold 4", [[4], [2, 2]]), ("zipf", [[2, 2]]), ("lone", [4 * [1]]),
    ("instructions", [4 * [5]]), ("stall", [[3, 2]]), ("written", [[3, 3]]), ("refill", [[5]])])
@pytest.mark.long
@pytest.mark.failover
def test_a_measurement_of_flash_has_all_its_figures(tables, part, expected):
    found = tables("flash", "--baseline", NODE, "--only", part)
    assert [list(map(len, rows.values())) for rows in found] == expected
    assert all(rows[0] > 0 for rows in shape(found))  # later rows may count lost keys


@pytest.mark.long
def test_a_comparison_of_documents_has_all_its_figures(tables):
    assert shape(tables("documents", "--only", "JSON.", " KB", " MB")) == [4 * [2], 2 * [2]]


@pytest.mark.long
def test_a_measurement_finds_few_cache_lines_that_workers_share(tables):
    [rows] = tables("lines", "--only", "users", "rate limit", "HOTKEYS", "everysec")
    assert shape([rows]) == [4 * [4]]
    assert max(moves for row in rows.values() for moves in row.values()) < 1, rows


@pytest.mark.long
def test_a_measurement_of_search_has_all_its_figures(tables):
    assert shape(tables("search")) == [2 * [2], 4 * [2]]


@pytest.mark.long
def test_a_write_takes_two_round_trips_everywhere(tables, control_program):
    """The delay is a lower bound, on any machine."""
    [rows] = tables("latency", "--server", control_program, "--round-trip-ms", 2, "--only", "PING", "SET")
    assert min(rows["PING"].values()) >= 2000 and min(rows["SET, against WAIT 1"].values()) >= 4000


@pytest.mark.long
def test_transactions_that_cannot_merge_take_a_round_trip_each(tables):
    """The delay bounds their rate, on any machine."""
    rates, trips, crowd = tables("ceilings", "--round-trip-ms", 4, "--seconds", 0.5,
                                 "--only", "key", "connection")
    assert shape([rates, trips, crowd]) == [8 * [1], 2 * [1], [1]]
    assert rates["one connection, a command after each transaction"]["Torc"] <= 250
    assert all(row["Torc"] >= 1 for row in trips.values())


@pytest.mark.long
def test_the_default_eviction_misses_less_than_redis(tables, control_program):
    rows, curves = tables("traces", "--server", control_program)
    curve = curves["curve of web12, 30 %"]
    assert all(abs(curve[f"{name}: predicted"] - curve[f"{name}: real"]) < 0.05 for name in ("half", "twice"))
    *theirs, ours = rows["web12, 30 %"].values()
    assert ours < min(theirs) and ours <= 1.03 * 0.1950  # the simulated S3-FIFO of bench/traces/README.md


@pytest.mark.long
def test_mixed_sizes_hit_more_than_in_redis(tables, control_program):
    [rows] = tables("sizes", "--server", control_program, "--only", "1.5")
    *theirs, default, density = rows["sigma 1.5, reads"].values()
    assert max(theirs) < default < density
    assert all(0 < ratio < 1 for ratio in rows["sigma 1.5, bytes"].values())


@pytest.mark.long
def test_a_comparison_of_compression_has_all_its_figures(tables, control_program, tmp_path):
    values = [b"".join(b"<field-%d>%d" % (at, number % (at + 900)) for at in range(80))
              for number in range(2000)]
    (tmp_path / "values").write_bytes(b"".join(len(each).to_bytes(4, "little") + each for each in values))
    shown = tables("compression", "--server", control_program, "--values", tmp_path / "values", "--only",
                   "yours", "p99", "files")
    assert shape(shown) == [[3, 2], [3, 3], [2], [2]]
    _, off, auto = shown[0]["yours"].values()
    assert auto > 2 * off


@pytest.mark.long
def test_an_import_is_measured(tables, control_program):
    shown = tables("imports", "--server", control_program)
    rows = {label: figures for table in shown for label, figures in table.items()}
    assert rows["torc-ring import"]["seconds"] > 0 and rows["during an export"]["p99"] > 0
    assert rows["--follow"]["longest ms"] > 0 and rows["--switch"]["MB of the tool"] > 0


@pytest.mark.parametrize("words, said", [
    (["survey", "--server", "true"], "'true' is no valkey-server or redis-server"),
    (["survey", "("], "is no regular expression"),
    (["survey", "--server", "redis-server", "no such row"], "matches no row"),
    (["survey", "--baseline", "missing"], "'missing' is no program"),
    (["memory", "--server", "redis-server", "--only", "none"], "--only: no row"),
    (["cluster", "--seconds", "nan"], "not a number of seconds"),
    (["failover", "--nodes", 2], "3 or more"),
])
def test_a_wrong_argument_is_named(words, said):
    done = run_verb(*words)
    assert done.returncode != 0 and said in done.stderr and "Traceback" not in done.stderr


def test_a_release_is_found_in_path_behind_others_of_its_name(tmp_path):
    versions = ["Valkey server v=9.1.0", "Redis server v=8.6.1", "Redis server v=8.10.0"]
    programs = [tmp_path / str(number) / "redis-server" for number in range(len(versions))]
    for program, version in zip(programs, versions):
        program.parent.mkdir()
        program.write_text(f"#!/bin/sh\necho {version}\n")
        program.chmod(0o755)
    path = ":".join([*(str(program.parent) for program in programs), os.environ["PATH"]])
    found = subprocess.check_output([ROOT / "tools" / "control_redis.sh", "redis", "8.8"], text=True,
                                    env=dict(os.environ, PATH=path))
    assert found == f"{programs[-1]}\n"
