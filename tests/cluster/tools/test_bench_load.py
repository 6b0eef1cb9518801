"""torc-bench models a real load, and checks what it reads."""

import functools
import re
import time

import pytest

from bench_tool import commands, run_bench, run_bench_at
from mock_cache import MockCache
from torc_cluster import MEMCACHED_PORT

KEYS = [f"key:{n}" for n in range(10)]
READS = {
    "plain": ["--ratio", "0:1"],
    "direct": ["--mode", "direct", *commands("getex __key__")],
    "second": commands("PING", "MGET other __key__ __key__"),
    "transaction": commands("MULTI", "ECHO x", "GET __key__", "MGET other __key__", "EXEC"),
}


@pytest.fixture
def bench(cluster, tmp_path):
    return functools.partial(run_bench, cluster, tmp_path, "--keys", 10, "--clients", 1, "--requests", 100)


@pytest.mark.parametrize("reads", READS)
def test_misses_are_filled_with_the_size_and_ttl_of_their_key(cluster, bench, reads):
    report, text = bench(*READS[reads], "--size", "lognormal:2kb:1", "--ttl", "1000-9000", "--fill-misses",
                         "--verify")
    values = cluster[0].ask("MGET", *KEYS)
    assert len(set(map(len, values))) == 10
    assert report["misses"] == report["latency"]["SET"]["operations"] >= 10, text
    assert report["verified"] == report["hits"] >= 90
    ttls = [cluster[0].ask("TTL", key) for key in KEYS]
    assert 500 < min(ttls) < 4000 and 6000 < max(ttls) <= 9000
    bench("--size", "lognormal:2kb:1", "--no-load", "--seed", 2, *commands("SET __key__ __value__"))
    assert cluster[0].ask("MGET", *KEYS) == values


@pytest.mark.parametrize("reads", READS)
def test_a_wrong_value_is_found(cluster, bench, reads):
    bench("--verify", "--seconds", 0)
    right, other = cluster[0].ask("MGET", "key:3", "key:4")
    for wrong, said in ((right[:63] + b"!", "differs at offset 63"), (right[:40], "has 40 bytes, not 64"),
                        (other, "differs at offset 0")):
        cluster[0].ask("SET", "key:3", wrong)
        report, text = bench(*READS[reads], "--verify", "--no-load", "--pipeline", 20, code=1)
        assert f"first: (wrong value): key:3 {said}\n" in text
        assert report["errors"] == {"(wrong value)": report["failed"]} and report["failed"] < 40


def test_a_run_that_verifies_nothing_warns(bench):
    assert "checked no value: all reads have missed" in bench("--verify", "--ratio", "0:1", "--no-load")[1]
    assert "checked no value: the run had no reads" in bench("--verify", "--ratio", "1:0")[1]
    for words in ["--verify"], ["--verify", "--seconds", 0], ["--ratio", "1:0"]:
        assert "checked no value" not in bench(*words)[1]


def test_a_run_that_finds_the_keys_of_an_earlier_run_warns(bench, tmp_path):
    (tmp_path / "trace").write_text("a\nb\na\n")
    drawn = ["--keys", 10_000, "--dist", "zipf:0.9", "--ratio", "0:1", "--fill-misses", "--requests", 300]
    for words in drawn, [*drawn, "--warmup", 150, "--key-prefix", "warm"], ["--trace", tmp_path / "trace"]:
        first, again, fresh = bench(*words), bench(*words), bench(*words, "--key-prefix", f"new{len(words)}")
        assert ["already had the first keys" in text for _, text in (first, again, fresh)] == [
            False, True, False]
        assert first[0]["hit_ratio"] == fresh[0]["hit_ratio"] < again[0]["hit_ratio"] == 1
    for words in ["--seed", 2], ["--load"]:
        assert "warning" not in bench(*drawn, *words)[1]


@pytest.mark.parametrize("words, idle", [
    (["--ttl", 5, *commands("SET __key__ __value__")], ["--ttl"]),
    (["--ttl", 5, *commands("GET __key__")], []),
    (["--ttl", 5, "--ratio", "0:1", "--no-load"], ["--ttl"]),
    (["--ttl", 5, "--size", 9, "--dist", "zipf:1", "--no-load"], []),
    (["--size", 9, *commands("INCR __key__")], ["--size"]),
    (["--size", 9, *commands("LPUSH __key__ __value__")], []),
    (["--size", 9, "--values", "values"], ["--size"]),
    (["--seconds", 0, "--rate", 9], ["--requests", "--rate"]),
    (["--trace", "trace", "--ratio", "1:1"], ["--keys", "--ratio"])])
def test_an_option_without_effect_gets_a_warning(bench, tmp_path, monkeypatch, words, idle):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "trace").write_text("a\n")
    (tmp_path / "values").write_bytes(b"\1\0\0\0x")
    assert re.findall(r"warning: (\S+) has no effect", bench(*words)[1]) == idle


def test_a_trace_with_blanks_is_split_only_on_request(cluster, bench, tmp_path):
    (tmp_path / "trace").write_text("1 a 0\n2 b 20\n3 a 10\n")
    report, text = bench("--trace", tmp_path / "trace")
    assert report["hits"] == 0 and "seems to have columns" in text and "'1 a 0'" in text
    report, text = bench("--trace", tmp_path / "trace", "--trace-column", 2, "--trace-sizes", 3)
    assert (report["hits"], cluster[0].ask("STRLEN", "a")) == (1, 10) and "columns" not in text
    (tmp_path / "trace").write_text("1 \x9b2J\n2 b\n")
    assert "'1 ??2J'" in bench("--trace", tmp_path / "trace")[1]


def test_keys_that_are_cut_at_a_blank_get_a_warning(bench, tmp_path):
    lines = "GET /page/7\nGET /page/8\n"
    (tmp_path / "trace").write_text(lines)
    report, text = bench("--trace", tmp_path / "trace", "--trace-column", 1)
    assert report["hits"] == 1 and "such as 'GET'" in text and "omit --trace-column" in text
    assert bench("--trace", tmp_path / "trace")[0]["hits"] == 0
    tables = {"sep= \n" + lines: [], "a 10\nb 20\n": ["--trace-sizes", 2], "a b,1\nc d,2\n": []}
    for trace, words in tables.items():
        (tmp_path / "trace").write_text(trace)
        assert "--trace-column" not in bench("--trace", tmp_path / "trace", "--trace-column", 1, *words)[1]


def test_values_from_memcached_are_filled_and_verified(new_cluster, tmp_path):
    cluster = new_cluster(1, ["--memcached-port", MEMCACHED_PORT])
    words = ["-s", f"127.0.0.1:{cluster[0].memcached_port}", "--memcached", "--keys", 10, "--requests", 100,
             "--clients", 1, "--ratio", "0:1", "--size", "0-100kb", "--ttl", 900, "--fill-misses", "--verify"]
    report, text = run_bench(cluster, tmp_path, *words)
    assert report["verified"] == 90 and 0 < cluster[0].ask("TTL", "key:3") <= 900, text
    assert report["miss_bytes"] == sum(map(len, cluster[0].ask("MGET", *KEYS)))
    cluster[0].ask("SETRANGE", "key:3", 5, "!")
    assert "key:3 differs at offset 5" in run_bench(cluster, tmp_path, *words, code=1)[1]


@pytest.mark.parametrize("mode", ["any", "direct"])
def test_a_mix_follows_its_weights(cluster, bench, mode):
    report, text = bench(
        "--mode", mode, "--requests", 1000, "--clients", 4, "--threads", 2, "--pipeline", 8,
        "--weight", 6, *commands("GET __key__"),
        "--weight", 2, *commands("MULTI", "INCR a:{n__key__}", "INCR b:{n__same__}", "EXEC"),
        "--weight", 1, *commands("EVAL \"return redis.call('RPUSH', KEYS[1], ARGV[1])\" 1 jobs __key__"),
        "--weight", 1, *commands("PING"))
    counts = [entry["latency"]["operations"] for entry in report["mix"]]
    assert sum(counts) == 1000 and counts == pytest.approx([600, 200, 100, 100], abs=40), text
    counters = cluster[0].ask("MGET", *(f"b:{{n{key}}}" for key in KEYS))
    assert counts[:3] == [report["hits"], sum(map(int, counters)), cluster[0].ask("LLEN", "jobs")]
    assert report["moved"] == 0 and "#2  20.0 %  MULTI\n" in text


@pytest.mark.parametrize("words", [
    [], ["--clients", 3, "--threads", 3], ["--rate", 5000, "--timeout", 50_000]])
def test_the_warm_up_is_sent_but_not_measured(cluster, bench, words):
    report, text = bench("--warmup", 50, "--verify", *commands("INCR n", "GET __key__"), *words)
    assert (report["warmup_operations"], report["operations"], report["hits"]) == (50, 100, 100), text
    assert cluster[0].ask("GET", "n") == b"150"
    assert "--timeout" not in words or report["timeline"] == [{"sent": 100, "in_time": 100}]


def test_a_warm_up_in_seconds(cluster, bench):
    report, _ = bench("--warmup", "0.05s", "--timeout", 50_000, *commands("INCR n"))
    assert int(cluster[0].ask("GET", "n")) - 100 == report["warmup_operations"] > 0


class StallingCache(MockCache):
    """Its first read outlasts the run."""

    has_stalled = False

    def get(self, key):
        if not self.has_stalled:
            self.has_stalled = True
            time.sleep(0.8)
        return b"value"


@pytest.mark.parametrize("words", [
    ["--threads", 2, "--clients", 2], ["--rate", 10**9], ["--trace", "trace"],
    ["--weight", 1, *commands("GET __key__"), "--weight", 1, *commands("SET __key__ x")]],
    ids=["threads", "billions", "trace", "mix"])
def test_operations_that_a_stall_keeps_from_being_sent_count_in_the_latencies(tmp_path, monkeypatch, words):
    """The waits follow from the schedule, so they are lower bounds on any machine."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "trace").write_text("".join(f"{n}\n" for n in range(10_000)))
    with StallingCache() as cache:
        report, text = run_bench_at(cache.port, tmp_path, "--no-load", "--clients", 1, "--rate", 1000,
                                    "--seconds", 0.3, "--html", "page", *words)
    assert report["behind"] > 0 and report["failed"] == 0, text
    assert report["operations"] + report["behind"] >= 250
    assert report["operations"] == sum(each["operations"] for each in report["latency"].values()) < 10
    for latency in [entry["latency"] for entry in report.get("mix", [])] or [report["latency"]["GET"]]:
        assert latency["p90_us"] > 150_000, text
    assert re.search(r"<title>at 0.1 s\np50: [\d.]+ m?s\n", (tmp_path / "page").read_text())


@pytest.mark.parametrize("words, hit_bytes, miss_bytes", [
    ([], 1010, 1015), (["--verify"], 1030, 1035), (["--warmup", 2, "--requests", 2], 10, 5)])
def test_a_trace_has_sizes(bench, tmp_path, words, hit_bytes, miss_bytes):
    (tmp_path / "trace").write_text("bytes,key\n10,a\n7,\n\n1000,b\n30,a\n5,c\n1000,b\n")
    report, text = bench("--trace", tmp_path / "trace", "--trace-column", "key", "--trace-sizes", "bytes",
                         "--clients", 2, "--threads", 2, *words)
    assert (report["hit_bytes"], report["miss_bytes"]) == (hit_bytes, miss_bytes), text
    assert report["byte_hit_ratio"] == pytest.approx(hit_bytes / (hit_bytes + miss_bytes))


@pytest.mark.parametrize("texts, error", [
    (["MULTI", "SET __key__ x", "INCR __same__", "PING", "EXEC"], "ERR"),
    (["EVAL \"return {1, {redis.error_reply('MINE no')}}\" 0"], "MINE"),
    (["WATCH __key__", "SET __same__ x", "MULTI", "GET __same__", "EXEC", "INCR __same__"], "ERR")])
def test_a_failure_inside_a_reply_counts(bench, texts, error):
    report, text = bench(*commands(*texts), "--requests", 10, code=1)
    assert report["errors"] == {error: 10} and report["operations"] == report["aborted"] == 0, text


CONFLICT = commands("WATCH __key__", "SET __same__ x", "MULTI", "GET __same__", "EXEC")
NO_CONFLICT = commands("WATCH __key__", "MULTI", "SET __same__ x", "EXEC")


@pytest.mark.parametrize("words", [[], ["--mode", "direct"], ["--pipeline", 4], ["--warmup", 7],
                                   ["--timeout", 60_000]], ids=lambda words: "".join(map(str, words)))
def test_conflicts_of_watch_are_counted_apart(bench, words):
    report, text = bench("--weight", 1, *CONFLICT, "--weight", 1, *NO_CONFLICT, *words)
    aborted, committed = report["aborted"], report["operations"]
    assert aborted + committed == 100 and min(aborted, committed) > 0 and report["failed"] == 0, text
    assert [(entry["aborted"], entry["latency"]["operations"]) for entry in report["mix"]] == [
        (aborted, 0), (0, committed)]
    assert f"aborted     {aborted} more" in text
    assert all(second["in_time"] == second["sent"] for second in report.get("timeline", []))


def test_the_conflicts_of_all_threads_are_added_up(bench, tmp_path):
    report, _ = bench("--weight", 1, *CONFLICT, "--weight", 1, *CONFLICT, "--clients", 4, "--threads", 2,
                      "--html", tmp_path / "page")
    assert report["aborted"] == sum(entry["aborted"] for entry in report["mix"]) == 100
    assert "aborted by WATCH" in (tmp_path / "page").read_text()


@pytest.mark.parametrize("texts, loaded", [
    (["HSET __key__ f __value__", "EXPIRE __same__ 100"], 0), (["INCR __key__"], 0),
    (["ZUNION 1 __key__"], 0), (["STRLEN __key__", "HSET h:__key__ f v"], 10),
    (["GET __key__", "SADD seen __same__"], 10)])
def test_strings_are_loaded_unless_the_commands_need_another_type(bench, texts, loaded):
    assert bench(*commands(*texts), "--requests", 10)[0]["loaded"] == loaded


def test_what_cannot_work_is_refused_before_anything_is_written(cluster, bench, tmp_path):
    (tmp_path / "trace").write_text("key,size,short\na,-1\n")
    trace = ["--trace", tmp_path / "trace", "--trace-column", "key"]
    for words, said in (
            (["--verify", *commands("HGET __key__ f")], "--verify: no --command reads"),
            (["--fill-misses", *commands("GET other")], "--fill-misses: no --command reads"),
            (["--ttl", 5, *commands("INCR __key__")], "--ttl: does not change a --command"),
            (["--mode", "direct", *commands("INCR a:__key__", "INCR b:__same__")], "in one slot"),
            (["--html", tmp_path / "no" / "page"], "--html: cannot write"),
            (["--json", tmp_path], "Is a directory"),
            ([*trace, "--warmup", 1], "none would be measured"),
            ([*trace, "--trace-sizes", "size"], "line 2: it has no whole number of bytes"),
            ([*trace, "--trace-sizes", "short"], "no whole number of bytes"),
            ([*trace, "--trace-sizes", "none"], "lacks the column"),
            ([*trace, "--trace-sizes", 2], "both be names")):
        assert said in bench(*words, code=2)[1]
    assert cluster[0].ask("DBSIZE") == 0 and not (tmp_path / "bench.json").exists()


def test_the_page_escapes_commands_and_errors(bench, tmp_path):
    bench(*commands("<b>&"), "--html", tmp_path / "page", code=1)
    page = (tmp_path / "page").read_text()
    assert page.count("&lt;b&gt;&amp;") == 2 and "<b>" not in page
    assert page.count("<svg") == 4 and "nan" not in page and "inf" not in page
