"""torc-bench compare, and what the JSON of a run holds for it."""

import copy
import json
import re
import subprocess

import pytest

from bench_tool import commands, run_bench
from torc_cluster import BENCH, PATIENCE


@pytest.fixture
def save(cluster, tmp_path, monkeypatch):
    """Saves a run under a name, in the current folder."""
    def run(name, *words):
        report, _ = run_bench(cluster, tmp_path, "--keys", 10, "--clients", 2, "--requests", 20, *words)
        (tmp_path / "bench.json").rename(tmp_path / name)
        return report

    monkeypatch.chdir(tmp_path)
    return run


def compare(*words, code=0):
    done = subprocess.run([BENCH, "compare", *words], capture_output=True, text=True, timeout=60 * PATIENCE,
                          check=False)
    assert done.returncode == code, done.stderr
    return done.stdout, done.stderr


def table(text):
    return {label: cells for label, *cells in (re.split("  +", line) for line in text.splitlines())}


def test_runs_stand_side_by_side(cluster, save, tmp_path):
    runs = [save("a.json"), save("b.json", "-s", f"127.0.0.1:{cluster[1].port}")]
    out, warnings = compare(tmp_path / "a.json", "b.json")
    rows = table(out)
    assert rows[""] == ["a.json", "b.json"] and warnings == ""
    assert rows["ops/s"] == [f"{run['operations_per_second']:.0f}" for run in runs]
    assert rows["GET p99, us"] == [f"{run['latency']['GET']['p99_us']:.1f}" for run in runs]
    assert rows["server memory, B"] == [str(sum(each["memory_bytes"] for each in run["server_costs"]))
                                        for run in runs]
    assert "commands p99, us" not in rows and len(set(map(len, out.splitlines()))) == 1


def test_a_figure_stands_only_beside_its_like(save, tmp_path):
    whole = save("a.json", "--check")
    older, partial = copy.deepcopy(whole), copy.deepcopy(whole)
    for server in older["server_costs"]:
        del server["resident_bytes"]
    partial["server_costs_incomplete"], partial["check"]["unjudged_keys"] = True, 1
    (tmp_path / "b.json").write_text(json.dumps(older))
    (tmp_path / "c.json").write_text(json.dumps(partial))
    rows = table(compare("a.json", "b.json", "c.json")[0])
    resident, memory = (str(sum(each[name] for each in whole["server_costs"]))
                        for name in ("resident_bytes", "memory_bytes"))
    assert [row for row in rows.items() if row[0].startswith("server ") and row[0].endswith(", B")] == [
        ("server resident, B", [resident, "-", "-"]), ("server memory, B", [memory, memory, "-"])]
    assert rows["lost writes"] == ["0", "0", "at least 0"]


def test_the_json_has_the_data_of_the_charts(save):
    report = save("a.json", "--rate", 1000, "--requests", 350, "--threads", 2)
    charts = report["charts"]
    *whole, last = charts["operations_per_second"]
    step = charts["step_seconds"]
    assert len(whole) >= 2
    assert {len(each) for each in charts.values() if isinstance(each, list)} == {len(whole) + 1}
    assert sum(whole) * step + last * (charts["seconds"] - len(whole) * step) == pytest.approx(350)
    longest_us = max(each["max_us"] for each in report["latency"].values())
    assert max(filter(None, charts["max_us"])) == int(longest_us)


def test_each_option_of_the_load_is_compared(save, tmp_path):
    (tmp_path / "trace").write_text("a,1,b,2\n")
    (tmp_path / "values").write_bytes(b"\100\0\0\0" + 64 * b"x")
    trace = ["--trace", "trace", "--trace-column"]
    get, ping = commands("GET __key__"), commands("PING")
    changes = {
        "clients": ["--clients", 3], "threads": ["--threads", 2], "pipeline": ["--pipeline", 2],
        "mode": ["--mode", "direct"], "keys": ["--keys", 11], "value_bytes": ["--size", 65],
        "value_bytes_min": ["--size", "63-65"], "values": ["--values", "values"], "ttl_max_s": ["--ttl", 99],
        "fill_misses": ["--fill-misses"], "verify": ["--verify"], "ratio_set": ["--ratio", "2:9"],
        "zipf_exponent": ["--dist", "zipf:1"], "key_prefix": ["--key-prefix", "k"], "load": ["--no-load"],
        "seed": ["--seed", 2], "rate": ["--rate", 9000], "timeout_ms": ["--timeout", 50_000],
        "seconds": ["--seconds", 99], "requests": ["--requests", 21], "warmup_requests": ["--warmup", 1],
        "warmup_seconds": ["--warmup", "0.001s"], "trace": [*trace, 1], "commands": get,
        "check": ["--check"], "audit": ["--audit"]}
    save("plain")
    for option, words in changes.items():
        save("other", "--key-prefix", "key:", *words)
        assert f"warning: the loads differ: {option} is " in compare("plain", "other")[1]
    for option, first, second in (
            ("rate_steps", ["--rate", "9000:1,8000"], ["--rate", "9000:2,8000"]),
            ("commands", [*get, *ping], ["--weight", 1, *get, "--weight", 1, *ping]),
            ("trace_column", [*trace, 1], [*trace, 3])):
        save("first", *first)
        save("second", *second)
        assert re.findall(r"differ: (\w+)", compare("first", "second")[1]) == [option]


def test_the_charts_show_four_runs_and_the_table_all(save, tmp_path):
    """A file of 0.6.0 has no charts, and fewer options."""
    old = save("0")
    old = {name: old[name] for name in ("torc_bench", "seconds", "operations", "latency")} | {
        "options": {name: old["options"][name] for name in ("servers", "clients", "keys")}}
    (tmp_path / "old").write_text(json.dumps(old))
    for name in "1234":
        (tmp_path / name).write_text((tmp_path / "0").read_text())
    out, warnings = compare("old", *"01234", "--html", "page")
    page = (tmp_path / "page").read_text()
    assert table(out)["operations"] == 6 * ["20"] and table(out)["errors"] == ["-", *5 * "0"]
    assert warnings == ""
    assert re.findall(r"<span class='colour\d'>(\w+)", page) == 5 * list("0123")
    assert re.findall(r"(\w+) is only in the table", page) == ["old", "4"]
    assert "<svg" not in compare("old", "old", "--html", "-")[0]
    old["options"]["keys"] = 11
    (tmp_path / "old").write_text(json.dumps(old))
    assert "keys is 10 in 0, but 11 in old" in compare("old", "0")[1]


def test_names_stay_text(save, tmp_path):
    name = "<b>&\033[2J%s"
    save("a", *commands("ECHO <b>"))
    save(name)
    out, warnings = compare("a", name, "--html", "page")
    page = (tmp_path / "page").read_text()
    assert "<b>&?[2J%s" in out and "\033" not in out + warnings + page
    assert "&lt;b&gt;&amp;?[2J%s" in page and "ECHO &lt;b&gt;" in page and "<b>" not in page
    for name in "gone\033[2J\n", "--\033[2J":
        said = compare("a", name, code=2)[1]
        assert "?[2J" in said and said.rstrip("\n").isprintable()


def test_what_cannot_be_compared_is_named(save, tmp_path):
    report = save("good")
    report["charts"]["p50_us"].append(1)
    for name, text in ("empty", ""), ("table", "a,b\n"), ("other", "[1]"), ("damaged", json.dumps(report)):
        (tmp_path / name).write_text(text)
    names = ["empty", "table", "other", "damaged", "none", "."]
    out, said = compare("good", *names, "--html", "page", code=2)
    assert re.findall("cannot read '(.*?)': ", said) == names and out == ""
    assert not (tmp_path / "page").exists()
    for words, reason in ((["good"], "two or more"), (["good", "good", "--html", "./good"], "overwrite"),
                          (["good", "good", "--json", "x"], "only --html"),
                          (["good", "--html"], "needs a value"),
                          (["good", "good", "--html", "no/page"], "cannot write")):
        assert reason in compare(*words, code=2)[1]
