"""HOTKEYS. Replies and errors are those of Redis 8.8."""

import pytest

from http_port import repeat
from torc_cluster import encode, key_for, pairs, slot_of, wait_until

NULL_SIZE = len(b"$-1\r\n")


@pytest.fixture
def hotkeys(cluster):
    def ask(line, node=0, direct=False):
        return cluster[node].ask("HOTKEYS", *line.split(), direct=direct)

    yield ask
    ask("STOP")
    assert ask("RESET") == b"OK"


def report(reply):
    (fields,) = reply
    return {name.decode(): value for name, value in pairs(fields).items()}


def test_a_session_counts_every_command_of_every_node(cluster, hotkeys):
    primaries = cluster.primaries()
    keys = [key_for(lambda slot: primaries[slot] is node).encode() for node in cluster.nodes]
    for key in keys:
        repeat(cluster[0], 3000, "GET", key)  # from here on, few calls would be timed
    assert hotkeys("START METRICS 2 CPU NET COUNT 2") == b"OK"
    sizes = [repeat(cluster[0], count, "GET", key) + count * NULL_SIZE
             for key, count in zip(keys, (10, 500, 100))]
    assert hotkeys("STOP", node=1) == b"OK"
    repeat(cluster[0], 300, "GET", keys[0])

    whole = report(hotkeys("GET", node=2))
    assert list(whole) == [
        "tracking-active", "sample-ratio", "selected-slots", "all-commands-all-slots-us",
        "net-bytes-all-commands-all-slots", "collection-start-time-unix-ms", "collection-duration-ms",
        "total-cpu-time-user-ms", "total-cpu-time-sys-ms", "total-net-bytes", "by-cpu-time-us",
        "by-net-bytes"]
    assert whole["by-net-bytes"] == [keys[1], sizes[1], keys[2], sizes[2]]
    assert whole["net-bytes-all-commands-all-slots"] == sum(sizes)
    assert 0 < sum(whole["by-cpu-time-us"][1::2]) <= whole["all-commands-all-slots-us"]
    assert report(hotkeys("GET", direct=True))["by-net-bytes"] == [keys[0], sizes[0]]


def test_the_keys_of_a_command_share_its_cost(cluster, hotkeys):
    long_key = b"{a}\xff\r\n" + b"x" * 1000
    hotkeys("START METRICS 1 NET")
    share = (repeat(cluster[0], 1, "ZUNIONSTORE", "{a}1", 2, "{a}2", long_key) + len(b":0\r\n")) // 3
    found = pairs(report(hotkeys("GET"))["by-net-bytes"])
    assert found == {b"{a}1": share, b"{a}2": share, long_key[:256]: share}


def test_slots_and_sampling_limit_the_ranking_but_not_the_totals(cluster, hotkeys):
    hotkeys(f"START METRICS 1 NET SAMPLE 4 SLOTS 4 3 1 2 {slot_of('a')}")
    size = repeat(cluster[0], 2000, "GET", "a") + 2000 * NULL_SIZE
    repeat(cluster[0], 2000, "GET", "b")
    found = report(hotkeys("GET"))
    sampled = found["net-bytes-sampled-commands-selected-slots"]
    assert found["selected-slots"] == [[1, 3], [slot_of("a")]]
    assert found["net-bytes-all-commands-all-slots"] == 2 * size
    assert found["net-bytes-all-commands-selected-slots"] == size
    assert found["by-net-bytes"] == [b"a", sampled] and size / 8 < sampled < size / 2
    assert "by-cpu-time-us" not in found


@pytest.mark.parametrize("direct", [False, True])
def test_the_life_of_a_session(hotkeys, direct):
    for line, expected in [
            ("GET", None), ("STOP", None), ("START METRICS 1 CPU", b"OK"),
            ("START METRICS 1 CPU", "ERR hotkey tracking session already in progress"),
            ("RESET", "ERR hotkey tracking session in progress, stop tracking first"),
            ("STOP", b"OK"), ("STOP", None), ("RESET", b"OK"), ("GET", None)]:
        assert str(hotkeys(line, direct=direct)) == str(expected), line


def test_a_session_ends_after_its_duration(hotkeys):
    hotkeys("START METRICS 1 CPU DURATION 1")
    wait_until(lambda: report(hotkeys("GET"))["tracking-active"] == 0)
    assert report(hotkeys("GET"))["collection-duration-ms"] == 1000


def test_a_pipeline_keeps_its_order_and_its_reply_mode(cluster, hotkeys):
    lines = ["CLIENT REPLY SKIP", "HOTKEYS START METRICS 1 NET", "GET a", "PING"]
    with cluster[0].raw() as raw:
        raw.send(b"".join(encode(*line.split()) for line in lines))
        assert [raw.reply(), raw.reply()] == [None, b"PONG"]
    assert report(hotkeys("GET"))["by-net-bytes"][0] == b"a"


def test_transactions_and_scripts_count_for_their_keys(cluster, hotkeys):
    hotkeys("START METRICS 1 NET")
    client = cluster[0].client()
    client.pipeline().set("a", 1).set("b", 1).execute()
    client.pipeline().incr("c").execute()
    client.eval("return redis.call('GET', KEYS[1])", 1, "d")
    assert set(report(hotkeys("GET"))["by-net-bytes"][::2]) == {b"a", b"b", b"c", b"d"}


def test_bad_arguments_start_nothing(hotkeys):
    for arguments, error in {
        "": "METRICS parameter is required",
        "METRICS 3 CPU": "METRICS count must be > 0 and <= 2",
        "METRICS 2 CPU": "METRICS count does not match number of metric types provided",
        "METRICS 1 DISK": "METRICS no valid metrics passed. Supported: CPU|NET",
        "METRICS 2 CPU CPU": "METRICS CPU defined more than once!",
        "METRICS 1 CPU COUNT 65": "COUNT must be between 1 and 64",
        "METRICS 1 CPU COUNT": "syntax error",
        "METRICS 1 CPU DURATION 0": "DURATION must be between 1 and 1000000",
        "METRICS 1 CPU SAMPLE 0": "SAMPLE ratio must be positive",
        "METRICS 1 CPU SLOTS 0": "SLOTS count must be between 1 and 16384",
        "METRICS 1 CPU SLOTS 2 1": "not enough slot numbers provided",
        "METRICS 1 CPU SLOTS 1 16384": "Invalid or out of range slot",
        "METRICS 1 CPU SLOTS 2 1 1": "duplicate slot number",
        "METRICS 1 CPU SLOTS 1 1 SLOTS 1 2": "SLOTS parameter already specified",
    }.items():
        assert str(hotkeys(f"START {arguments}")) == f"ERR {error}"
    assert hotkeys("GET") is None
