"""torc-bench against real nodes: load in both modes, and a replay of a real trace."""

import json
import lzma
import re
import subprocess
import sys
import xml.etree.ElementTree

import pytest

from torc_cluster import BENCH, PATIENCE, ROOT, free_port_base

TRACE = ROOT / "bench" / "traces" / "web12.keys.xz"


def run_bench(cluster, tmp_path, *arguments, limit=60):
    result = tmp_path / "bench.json"
    done = subprocess.run(
        [BENCH, "-s", f"127.0.0.1:{cluster[0].port}", "--json", result, *map(str, arguments)],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        timeout=limit * PATIENCE, check=False)
    assert done.returncode == 0, done.stdout[-3000:]
    return json.loads(result.read_text()), done.stdout


@pytest.mark.parametrize("mode", ["any", "direct"])
def test_load_without_errors(cluster, tmp_path, mode):
    report, text = run_bench(cluster, tmp_path, "--mode", mode, "--clients", 8, "--pipeline", 8,
                             "--keys", 1000, "--size", 64, "--seconds", 1)
    assert report["operations"] > 1000, text
    assert report["failed"] == 0 and report["errors"] == {}, text
    assert report["hit_ratio"] == 1, text
    assert cluster[0].client().dbsize() == 1000


@pytest.mark.slow
def test_replay_of_a_trace_with_room_for_everything_misses_each_key_once(cluster, tmp_path):
    with lzma.open(TRACE, "rt") as trace:
        keys = trace.read().split()
    distinct = len(set(keys))
    ideal = 1 - distinct / len(keys)
    report, text = run_bench(cluster, tmp_path, "--trace", TRACE, "--clients", 1, "--threads", 1,
                             "--pipeline", 1)
    assert report["hit_ratio"] == pytest.approx(ideal, abs=0.005), text
    assert cluster[1].client().dbsize() == distinct


def test_the_default_eviction_misses_less_than_redis(tmp_path):
    done = subprocess.run(
        [sys.executable, ROOT / "bench" / "traces.py", "--sizes", "30", "--megabytes", "32", "--policies",
         "s3fifo", "--json", tmp_path / "traces.json"],
        capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 0, done.stderr
    assert json.loads((tmp_path / "traces.json").read_text())[0]["objects"] == 4126
    assert "\n0 of 3 targets are fallen short of" in done.stdout, done.stdout


def test_replay_of_a_trace_under_a_memory_limit_still_hits(new_cluster, tmp_path):
    cluster = new_cluster(1, ["--memory", "26mb", "--eviction", "lru"])
    report, text = run_bench(cluster, tmp_path, "--trace", TRACE, "--size", 4000, "--clients", 1,
                             "--threads", 1, "--pipeline", 1)
    # An empty node takes half of that. About 3 000 of 13 756 objects fit: LRU hits some 75 % there, random
    # noise could not.
    assert 0.60 < report["hit_ratio"] < 0.85, text


def test_each_row_of_the_comparison_has_its_target_and_verdict(tmp_path):
    done = subprocess.run(
        [sys.executable, ROOT / "bench" / "compare.py", "--quick", "--only", "cpu", "single", "latency",
         "idle", "memory", "growth",
         "--json", tmp_path / "all.json", "--chart", tmp_path / "all.svg"],
        capture_output=True, text=True, timeout=100, check=False)
    assert done.returncode == 0, done.stderr
    assert all(len(line) <= 80 for line in done.stdout.splitlines()), done.stdout
    rows = {row["row"]: row for row in json.loads((tmp_path / "all.json").read_text())["rows"]}
    assert list(rows) == ["cpu-64", "cpu-16", "cpu-1", "cpu-1-poll", "cpu-many", "cpu-many-poll", "p99",
                          "idle", "memory", "memory-ttl", "memory-16", "growth"]
    summary = done.stdout[done.stdout.index("\n---"):]
    drawn = "".join(xml.etree.ElementTree.parse(tmp_path / "all.svg").getroot().itertext())
    for row in rows.values():
        assert row["verdict"] == ("pass" if row["value"] <= row["target_at_most"] else "falls short")
        line = next(line for line in summary.splitlines() if line.startswith(row["what"] + "  "))
        target = re.search(r"<= ([0-9.]+)  ", line).group(1)
        assert float(target) == row["target_at_most"] and line.endswith(row["verdict"])
        assert row["what"] in drawn
    assert rows["cpu-1"]["figures"]["torc"]["cpu_ns"] > 0 < rows["cpu-1"]["figures"]["redis"]["ops"]
    assert rows["memory"]["figures"]["redis"] > rows["memory"]["figures"]["torc"] > 0


def test_other_servers_are_compared_by_their_command(tmp_path):
    port = free_port_base(1)
    words = [sys.executable, ROOT / "bench" / "compare.py", "--quick", "--only", "cpu"]
    command = f"redis-server --port {port} --save '' --bind 127.0.0.1"
    done = subprocess.run([*words, "--peer", f"other={port}:{command}", "--json", tmp_path / "all.json"],
                          capture_output=True, text=True, timeout=100, check=False)
    assert done.returncode == 0, done.stderr
    row = json.loads((tmp_path / "all.json").read_text())["rows"][0]
    assert row["figures"]["other"]["cpu_ns"] > 0
    done = subprocess.run([*words, "--peer", "other=redis-server"], capture_output=True, text=True,
                          timeout=100, check=False)
    assert done.returncode == 2 and "is not NAME=PORT:COMMAND" in done.stderr


def test_a_whole_cluster_is_compared(tmp_path):
    done = subprocess.run(
        [sys.executable, ROOT / "bench" / "cluster.py", "--quick", "--json", tmp_path / "all.json"],
        capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 0, done.stderr
    assert all(len(line) <= 80 for line in done.stdout.splitlines()), done.stdout
    rows = {row["row"]: row for row in json.loads((tmp_path / "all.json").read_text())["rows"]}
    assert len(rows) == 1 + 2 * 3 * 3
    assert rows["client port 1:9 64"]["target_at_most"] == 0.85
    assert all(row["value"] > 0 for name, row in rows.items() if name != "memory")


def quick_rows(script, tmp_path):
    done = subprocess.run(
        [sys.executable, ROOT / "bench" / script, "--quick", "--json", tmp_path / "all.json"],
        capture_output=True, text=True, timeout=100, check=False)
    assert done.returncode == 0, done.stderr
    assert all(len(line) <= 80 for line in done.stdout.splitlines()), done.stdout
    return json.loads((tmp_path / "all.json").read_text())["rows"]


def test_bits_are_compared(tmp_path):
    targets = {row["row"]: row["target_at_most"] for row in quick_rows("bits.py", tmp_path)}
    assert (targets["BITCOUNT"], targets["GEOSEARCH, box"]) == (0.5, 0.7)


def test_an_import_is_measured(tmp_path):
    rows = {row["row"]: row for row in quick_rows("imports.py", tmp_path)}
    assert rows["time"]["value"] > 0 and rows["lag"]["value"] > 0 and rows["drops"]["verdict"] == "pass"


def test_streams_are_compared(tmp_path):
    rows = quick_rows("streams.py", tmp_path)
    assert [row["row"] for row in rows] == ["xadd", "xreadgroup", "xack"]
    assert all(row["value"] > 0 and row["target_at_most"] == 0.7 for row in rows)


def test_pipelines_are_timed_in_both_orders(tmp_path):
    rows = quick_rows("pipelines.py", tmp_path)
    assert len(rows) == 4
    assert all(row["figures"][order]["ms"] > 0 for row in rows for order in ("ranked", "strict"))


def test_work_over_many_slots_is_measured(tmp_path):
    rows = quick_rows("slots.py", tmp_path)
    assert [row["row"] for row in rows] == ["script", "beside-read", "beside-errors", "readers", "queue",
                                            "queue-round-trip", "waiters-idle", "waiters-jobs"]
    assert all(row["value"] is not None for row in rows)


def test_transactions_are_compared_or_the_refusal_is_shown(tmp_path):
    done = subprocess.run(
        [sys.executable, ROOT / "bench" / "transactions.py", "--quick", "--json", tmp_path / "all.json"],
        capture_output=True, text=True, timeout=100, check=False)
    assert done.returncode == 0, done.stderr
    assert all(len(line) <= 80 for line in done.stdout.splitlines()), done.stdout
    rows = {row["row"]: row for row in json.loads((tmp_path / "all.json").read_text())["rows"]}
    measured = [row for row in rows.values() if row["value"] is not None]
    assert {"multi-1", "multi-16", "eval-1", "eval-16", "evalsha-1", "evalsha-16"} <= {
        row["row"] for row in measured}
    for row in measured:
        assert row["verdict"] == ("pass" if row["value"] <= row["target_at_most"] else "falls short")
    summary = done.stdout[done.stdout.index("\n---"):]
    for name in ("multi-3", "MULTI-again", "MULTI-wait", "script-again", "script-wait"):
        row = rows[name]
        if row["value"] is None:
            line = next(line for line in summary.splitlines() if line.startswith(row["what"] + " "))
            assert re.search(r" (CROSSSLOT|uncounted) +<= [0-9.]+ +not measured$", line)
