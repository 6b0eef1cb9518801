"""torc-ring prefixes and curve, and their metrics, against exact counts.

tests/unit/usage/ has the close comparisons. The bounds here are at least six standard deviations wide."""

import json
import random
import subprocess
import uuid

import pytest

from http_port import fetch, scrape
from ring_tool import REFUSED, address, run, well
from torc_cluster import BENCH, PATIENCE, Cluster, Node, encode, parse_info, run_node, wait_until
from users import code, login, set_user

MB = 1 << 20


def send_all(node: Node, commands: list[tuple[object, ...]]) -> None:
    with node.raw(limit=60) as raw:
        for first in range(0, len(commands), 1000):
            batch = commands[first:first + 1000]
            raw.send(b"".join(encode(*words) for words in batch))
            assert not any(isinstance(reply, Exception) for reply in [raw.reply() for _ in batch])


def bench(cluster: Cluster, prefix: str, keys: int, *words: object) -> None:
    """By default through all nodes, so that replicas answer reads too."""
    line = [BENCH, "-s", ",".join(map(address, cluster.nodes)), "--quiet", "--clients", 6, "--pipeline", 32,
            "--key-prefix", prefix, "--keys", keys, *words]
    subprocess.run(list(map(str, line)), check=True, stdout=subprocess.DEVNULL, timeout=120 * PATIENCE)


def write(cluster: Cluster, prefix: str, keys: int, size: int) -> None:
    bench(cluster, prefix, keys, "--size", size, "--load", "--seconds", 0)


def read(cluster: Cluster, prefix: str, keys: int, reads: int, *words: object) -> None:
    bench(cluster, prefix, keys, "--no-load", "--ratio", "0:1", "--requests", reads, *words)


def prefixes(cluster: Cluster, *inside: str) -> dict[str, dict[str, float]]:
    rows = json.loads(well(cluster, "prefixes", *inside, "--json"))["prefixes"]
    return {row["prefix"]: row for row in rows}


def curve(cluster: Cluster) -> dict[float, float]:
    """The hit ratio by MiB."""
    points = json.loads(well(cluster, "curve", "--json"))["points"]
    return {point["memory"] / MB: point["hit_ratio"] for point in points}


def total(cluster: Cluster, field: str) -> int:
    return sum(int(parse_info(node.ask("INFO", direct=True))[field]) for node in cluster.nodes)


@pytest.mark.long
def test_the_prefixes_of_a_cluster_match_exact_counts(new_cluster):
    cluster = new_cluster(3, ["--metrics-prefixes", 'session:,shop:,no"ne'])
    write(cluster, "session:", 60000, 100)
    write(cluster, "shop:page:", 30000, 500)
    send_all(cluster[0], [("SET", f"user:{i}:{'cart' if i % 5 else 'name'}", "v", *["EX", 9999] * (i % 2))
                          for i in range(10000)])
    read(cluster, "session:", 80000, 300000)
    read(cluster, "shop:page:", 30000, 200000)

    found = prefixes(cluster)
    assert list(found) == ["shop:page:", "session:", "user:"]
    assert [row["keys"] for row in found.values()] == [30000, 60000, 10000]
    assert [row["share_without_expiry"] for row in found.values()] == [1, 1, 0.5]
    page = next(cluster[0].client().scan_iter("shop:page:*"))
    assert found["shop:page:"]["bytes"] == 30000 * cluster[0].ask("MEMORY", "USAGE", page)
    assert [row["reads"] for row in found.values()] == pytest.approx([200000, 300000, 0], rel=0.1, abs=500)
    assert [row["writes"] for row in found.values()] == pytest.approx(
        [30000, 60000, 10000], rel=0.1, abs=2000)
    assert [found[name]["hit_ratio"] for name in ("shop:page:", "session:")] == pytest.approx(
        [1, 0.75], abs=0.05)
    assert {name: row["keys"] for name, row in prefixes(cluster, "user:").items()} == {
        "user:*:cart": 8000, "user:*:name": 2000}
    assert "estimates from samples" in well(cluster, "prefixes")
    assert "no key with this prefix" in well(cluster, "prefixes", "nothing:")
    assert "No node has --memory" in well(cluster, "curve")

    pages = [scrape(node) for node in cluster.nodes]
    labels = {sample.labels.get("prefix") for page in pages for sample in page.samples}
    assert labels == {None, "session:", "shop:", 'no"ne'}
    assert [sum(page.value(f"torc_prefix_{name}", prefix="session:") for page in pages)
            for name in ("keys", "reads_total", "hits_total")] == pytest.approx(
                [60000, 300000, 225000], rel=0.1)
    assert {name for name in pages[0].names if name.startswith("torc_prefix_")} >= {
        f"torc_prefix_{name}" for name in ("bytes", "keys_without_expiry", "writes_total", "evictions_total")}
    assert "user:" not in fetch(cluster[0], "/metrics")


@pytest.mark.parametrize("mode", ["direct", "any"])
@pytest.mark.timing(cases=["any"])
def test_the_curve_heeds_copies_and_the_overhead(new_cluster, mode):
    """All keys fit. With random reads, a smaller node hits as often as it has room."""
    cluster = new_cluster(2, ["--memory", 128 * MB, "--eviction", "random"])
    assert "not seen enough yet" in well(cluster, "curve") and curve(cluster) == {}
    write(cluster, "key:", 100000, 700)
    read(cluster, "key:", 100000, 300000, "--mode", mode)
    found = curve(cluster)
    assert list(found) == [32, 64, 96, 128, 192, 256, 384, 512]
    assert found[128] == found[512] == 1
    # Without copies half the memory would hold all, and without the overhead four fifths.
    fitting = (2 * 64 * MB - total(cluster, "used_memory_overhead")) / total(cluster, "used_memory")
    fitting += (1 - fitting) / 16  # fewer keys have less overhead
    assert found[32] < found[64] == pytest.approx(fitting, abs=0.12)
    assert "Half the memory would cost" in well(cluster, "curve")
    assert scrape(cluster[0]).value("torc_curve_hit_ratio", factor="0.5") < 0.9
    assert scrape(cluster[0]).value("torc_curve_memory_bytes", factor="0.5") == 64 * MB

    for node in cluster.nodes:
        node.ask("CONFIG", "RESETSTAT")
    assert curve(cluster) == {}
    cluster[0].ask("FLUSHALL")
    assert {parse_info(node.ask("INFO", "curve"))["curve_sampled_keys"] for node in cluster.nodes} == {"0"}


def test_a_full_node_shows_its_evictions_and_what_more_memory_would_gain(new_cluster):
    cluster = new_cluster(1, ["--memory", 64 * MB])
    write(cluster, "key:", 80000, 900)
    read(cluster, "key:", 80000, 100000)
    evicted = total(cluster, "evicted_keys")
    assert evicted > 10000 and prefixes(cluster)["key:"]["evictions"] == pytest.approx(evicted, rel=0.3)
    found = curve(cluster)
    assert found[64] == pytest.approx(total(cluster, "keyspace_hits") / 100000, abs=0.001)
    assert found[64] < 0.85 and found[256] > 0.9


def test_the_curve_forgets_slots_that_have_moved(new_cluster):
    def sampled():
        return int(parse_info(cluster[0].ask("INFO", "curve"))["curve_sampled_keys"])

    cluster = new_cluster(1, ["--memory", 128 * MB, "--threads", 1], room=2)
    write(cluster, "key:", 20000, 10)
    before = sampled()
    cluster.add()
    wait_until(lambda: 0 < sampled() < 0.7 * before, 60)


def test_an_argument_may_end_in_a_word_with_a_digit(new_cluster):
    cluster = new_cluster(1)
    cluster[0].client().mset({"cache:v2:page:1": 1, "s3:object:1": 1, "user:7:cart": 1})
    assert list(prefixes(cluster, "cache:v2")) == ["cache:v2:page:"]
    assert list(prefixes(cluster, "s3")) == ["s3:object:"]
    assert list(prefixes(cluster, "user:7:")) == ["user:7:cart"]
    assert prefixes(cluster, "user:8:") == {}


def test_a_prefix_finds_all_keys_that_begin_with_it_and_can_be_typed_back(new_cluster):
    """tests/unit/usage/test_prefix_table.c has more frameworks."""
    cluster = new_cluster(1)
    draw = random.Random(1)
    for _ in range(200):
        name = str(uuid.UUID(int=draw.getrandbits(128)))
        cluster[0].client().mset(dict.fromkeys([
            f":1:views.page.GET.{name.replace('-', '')}.en-us", f"WebShopServer{name}", f"订单:{name}",
            f"bull:2fa:{name}", b"\xac\xed\x00\x05t\x00\x29user:" + name.encode()], "v"))
    rows = [":1:views.page.GET.", "WebShopServer", "订单:", "bull:2fa:", r"\xac\xed\x00\x05t??user:"]
    assert {name: row["keys"] for name, row in prefixes(cluster).items()} == dict.fromkeys(rows, 200)
    assert "\n订单:" + " " * 20 + "   200 " in well(cluster, "prefixes")
    for text in [*rows, ":1:views.", "WebShop", "bull:2fa:*", "订"]:
        assert sum(row["keys"] for row in prefixes(cluster, text).values()) == 200, text


@pytest.mark.long
def test_big_keys_count_once_among_a_million_small_ones(new_cluster):
    cluster = new_cluster(1, ["--metrics-prefixes", "report:"])
    well(cluster, "group", "add", "main", "--rest", "--yes")
    write(cluster, "key:", 1000000, 10)
    send_all(cluster[0], [("SETRANGE", "report:all", 30 * MB, "x"),
                          *[("SETRANGE", f"image:{i}", 100000, "x") for i in range(30)]])
    found = prefixes(cluster)
    size = cluster[0].ask("MEMORY", "USAGE", "report:all")
    assert (found["report:"]["keys"], found["report:"]["bytes"], found["image:"]["keys"]) == (1, size, 30)
    assert found["key:"]["keys"] == pytest.approx(1000000, rel=0.001)
    assert scrape(cluster[0]).value("torc_prefix_bytes", prefix="report:") == size


@pytest.mark.long
@pytest.mark.parametrize("keeper", [
    "group add jobs queue --keep",
    pytest.param("tenant set jobs --prefix queue --evict never --limit 60mb", marks=pytest.mark.long)])
def test_a_large_kept_key_leaves_less_memory_for_the_others(new_cluster, keeper):
    """With random reads, a smaller node hits as often as it has memory for the keys that are not kept."""
    cluster = new_cluster(1, ["--memory", 128 * MB, "--eviction", "random"])
    cluster[0].pin_overhead(MB)
    well(cluster, *keeper.split(), "--yes")
    send_all(cluster[0], [("RPUSH", "queue", "j" * 10000)] * 4000)
    kept = total(cluster, "used_memory")
    write(cluster, "key:", 80000, 700)
    wait_until(lambda: total(cluster, "memory_unevictable_bytes") > 0.9 * kept)
    read(cluster, "key:", 80000, 200000)
    found = curve(cluster)
    assert found[32] is None
    assert found[64] == pytest.approx((61 * MB - kept) / (total(cluster, "used_memory") - kept), abs=0.1)


@pytest.mark.parametrize("kept", ["by policy", "by group", "by tenant", "not"])
def test_sizes_that_the_kept_keys_do_not_fit_are_marked(new_cluster, kept):
    cluster = new_cluster(1, ["--memory", 32 * MB, *["--eviction", "none"] * (kept == "by policy")])
    cluster[0].pin_overhead(MB)
    if kept == "by group":
        well(cluster, "group", "add", "sessions", "session:", "--keep", "--yes")
    if kept == "by tenant":
        well(cluster, *"tenant set sessions --db 0 --evict never --limit 24mb --yes".split())
    write(cluster, "session:", 5000, 3500)
    read(cluster, "session:", 5000, 12000)
    unfit = [] if kept == "not" else [8, 16]
    wait_until(lambda: [size for size, ratio in curve(cluster).items() if ratio is None] == unfit)
    assert curve(cluster)[32] == 1
    assert ("Half the memory would not hold the kept keys" in well(cluster, "curve")) == bool(unfit)
    assert ("hit_ratio" in str(parse_info(cluster[0].ask("INFO", "curve"))["curve_point1"])) == (not unfit)


def test_each_way_to_read_counts_once(new_cluster):
    cluster = new_cluster(1)
    send_all(cluster[0], [("MSET", f"{{a}}{kind}:1", "v") for kind in ("many", "script", "multi", "cross")])
    send_all(cluster[0], [("MGET", *["{a}many:1", "{a}many:2"] * 10)] * 1000)
    script = "for i = 1, 20 do redis.call('GET', KEYS[1]) end"
    send_all(cluster[0], [("EVAL", script, 1, "{a}script:1")] * 1000)
    send_all(cluster[0], [("MULTI",), *[("GET", "{a}multi:2")] * 20, ("EXEC",)] * 1000)
    send_all(cluster[0], [("MULTI",), *[("GET", "{a}cross:1"), ("GET", "{b}cross:1")] * 10, ("EXEC",)] * 1000)
    found = prefixes(cluster)
    reads = [found[f"{{a}}{kind}:"]["reads"] for kind in ("many", "script", "multi", "cross")]
    assert reads == pytest.approx([20000, 20000, 20000, 10000], rel=0.3)
    assert [found[f"{{a}}{kind}:"]["hit_ratio"] for kind in ("many", "script", "multi")] == pytest.approx(
        [0.5, 1, 0], abs=0.15)


def test_many_prefixes_give_few_rows_and_odd_ones_stay_text(new_cluster):
    cluster = new_cluster(1)
    draw = random.Random(1)
    names = ["".join(draw.choices("abcdefghijklmnopqrstuvwxyz", k=10)) for _ in range(5000)]
    send_all(cluster[0], [("SET", f"{start}{name}:x", "v") for name in names for start in ("", "user:")])
    cluster[0].client().mset({b"\x1b[2J\r\nprefix9\xff:1": "v" * 90000, "größe:1": "v" * 80000})
    found = prefixes(cluster)
    assert len(found) <= 128 and sum(row["keys"] for row in found.values()) == 10002
    assert found["user:"]["keys"] >= 4900
    assert found[r"\x1b[2J\x0d\x0aprefix9\xff:"]["keys"] == found["größe:"]["keys"] == 1
    assert all(line.isprintable() and len(line) <= 80 for line in well(cluster, "prefixes").split("\n"))


def test_prefixes_need_the_right_to_read_all_keys(new_cluster):
    cluster = new_cluster(1, ["--memory", 64 * MB])
    cluster[0].ask("SET", "secret:1", "v")
    set_user(cluster[0], "tenant", "on", ">pw", "~mine:*", "+@all")
    set_user(cluster[0], "monitor", "on", ">pw", "%R~*", "+info", "+command", "+torc.view")
    tenant = ("--user", "tenant", "--password", "pw")
    status, out, err = run(cluster, "prefixes", *tenant)
    assert (status, out) == (REFUSED, "") and "%R~*" in err
    assert "not seen enough" in well(cluster, "curve", *tenant)
    assert "secret:" in well(cluster, "prefixes", "--user", "monitor", "--password", "pw")
    script = "return redis.pcall('INFO', 'prefixes')"
    with login(cluster[0], "tenant") as raw:
        assert code(raw.attempt("INFO", "prefixes")) == "NOPERM"
        others = [("INFO", "everything"), ("INFO", "prefixes", "keyspace"), ("EVAL", script, 0),
                  ("EVAL", script, 1, "mine:1"), ("EVAL", script, 2, "mine:1", "mine:2"),
                  ("MULTI",), ("INFO", "prefixes"), ("EXEC",),
                  ("MULTI",), ("GET", "mine:1"), ("GET", "mine:2"), ("INFO", "prefixes"), ("EXEC",)]
        assert b"secret".hex() not in str([raw.attempt(*words) for words in others])
    assert b"secret".hex() in cluster[0].ask("INFO", "prefixes").decode()


@pytest.mark.parametrize("names", ["a:,a:", "a:,", "a b", "b\udcfccher:", "x" * 64,
                                   ",".join("abcdefghijklmnopq")])
def test_a_wrong_list_of_prefixes_is_refused(names):
    status, err = run_node("--metrics-prefixes", names)
    assert status != 0 and "up to 16 different prefixes" in err
