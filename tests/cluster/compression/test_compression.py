"""--compress auto at real nodes. The simulator tests that nothing is evicted too early, and
test_differential_compressed.py that no command can tell."""

import base64
import json
import random
import time

import pytest

from differential import Wire
from http_port import scrape
from memory_peak import assert_within, send, send_well
from persisted import is_ready, kill_all, ok, persisting, start, wait_ready
from ring_tool import well
from torc_cluster import USUAL_OVERHEAD, encode, parse_info, wait_until

LIMIT = 48 << 20
PLAIN_KEYS = 16000  # about so many records fill a node; it takes half of the limit when it is empty
AUTO = ("--memory", LIMIT, "--compress", "auto", "--threads", 2)
NAMES = [base64.b32encode(random.Random(seed).randbytes(15)).decode() for seed in range(100)]


def record(number):
    """1 500 bytes of JSON, which shrink to a ninth."""
    return b"{%s}" % b",".join(b'"%s":%d' % (name.encode(), (number + 1) ** 2 % (900 + at))
                               for at, name in enumerate(NAMES[:50]))


def page(number):
    return b"".join(b"<%s>%d<br>" % (name.encode(), (number + 1) ** 2 % (900 + at))
                    for at, name in enumerate(NAMES[50:95]))


def figure(node, name):
    return int(parse_info(node.ask("INFO"))[name])


def write(node, numbers, make=record, prefix="key:", more=()):
    send_well(node, (("SET", f"{prefix}{number}", make(number), *more) for number in numbers))


def present(node, numbers, make=record, prefix="key:"):
    """The numbers whose keys exist. Each must have its value."""
    values = dict(zip(numbers, send(node, (("GET", f"{prefix}{number}") for number in numbers))))
    assert [number for number, value in values.items() if value not in (None, make(number))] == []
    return [number for number, value in values.items() if value is not None]


def add_records(cluster, count, more=()):
    """Waits for the first dictionaries, so that a busy machine makes no node evict."""
    written = 0
    while not all(figure(node, "compress_dictionaries") for node in cluster.nodes):
        assert written < count, "no dictionary is trained"
        write(cluster[0], range(written, written + 250), more=more)
        written += 250
        time.sleep(0.01)
    write(cluster[0], range(written, count), more=more)


@pytest.mark.long
def test_a_full_node_holds_several_times_the_keys(new_cluster):
    cluster = new_cluster(1, AUTO)
    node = cluster[0]
    write(node, [0], prefix="yek:")
    described = [("MEMORY", "USAGE"), ("OBJECT", "ENCODING"), ("STRLEN",), ("DUMP",)]
    plain = [node.ask(*words, "yek:0") for words in described]
    add_records(cluster, 6 * PLAIN_KEYS)
    assert node.ask("DBSIZE") > 3 * PLAIN_KEYS
    assert len(present(node, range(0, 6 * PLAIN_KEYS, 10))) > 3 * PLAIN_KEYS / 10

    # Until it evicts, the node stays at about 90 %. Below that mark a new value stays plain.
    for first in range(6 * PLAIN_KEYS, 20 * PLAIN_KEYS, 2000):
        if figure(node, "evicted_keys") == 0:
            write(node, range(first, first + 2000))
    before = figure(node, "total_values_compressed")
    write(node, [0])
    wait_until(lambda: figure(node, "total_values_compressed") > before)
    assert [node.ask(*words, "key:0") for words in described] == plain
    metrics = scrape(node)
    assert (metrics.value("torc_compressed_before_bytes") > 4 * metrics.value("torc_compressed_after_bytes")
            > 0 < metrics.value("torc_compress_cpu_seconds_total"))
    wait_until(lambda: scrape(node).value("torc_expand_cpu_seconds_total") > 0)

    ok(node, "FLUSHALL")
    wait_until(lambda: figure(node, "compress_dictionaries") == 0, what="the flush drops the dictionaries")
    assert figure(node, "compressed_keys") == figure(node, "compressed_bytes_after") == 0


def test_the_cpu_time_leaves_out_what_a_node_has_stood_still(new_cluster):
    cluster = new_cluster(1, AUTO)
    node = cluster[0]
    cluster.compress_all()
    with node.raw(limit=60) as raw:
        for _ in range(20):
            raw.send(b"".join(encode("SET", number, record(number) * 8) for number in range(20)))
            raw.reply()
            node.pause()
            time.sleep(0.1)
            node.resume()
            for _ in range(19):
                raw.reply()
    compressing = figure(node, "compress_cpu_usec") / 1e6
    used = parse_info(node.ask("INFO"))
    assert 0 < compressing <= float(used["used_cpu_user"]) + float(used["used_cpu_sys"])


@pytest.mark.long
def test_dictionaries_follow_the_values(new_cluster):
    cluster = new_cluster(1, (*AUTO, "--eviction", "random"))
    node = cluster[0]
    add_records(cluster, 2 * PLAIN_KEYS)
    pages = range(100, 6 * PLAIN_KEYS)  # they replace all records but the first
    write(node, pages, page)
    assert len(present(node, pages[::10], page)) > 3 * PLAIN_KEYS / 10
    # It takes up to three walks over all keys, each of 0.2 s of work at 1 % of the time.
    wait_until(lambda: figure(node, "compress_dictionaries") == 1, 90, "the first dictionary is freed")
    assert present(node, range(100))


@pytest.mark.long
def test_small_hashes_are_compressed(new_cluster):
    node = new_cluster(1, AUTO)[0]
    count = 3 * PLAIN_KEYS
    fields = [word for name in NAMES[:24] for word in (name, name.lower())]
    send_well(node, (("HSET", f"key:{number}", *fields, "number", number) for number in range(count)))
    wait_until(lambda: figure(node, "compressed_keys") > PLAIN_KEYS)
    numbers = send(node, (("HGET", f"key:{number}", "number") for number in range(count)))
    assert all(got in (None, b"%d" % number) for number, got in enumerate(numbers))


def test_random_values_are_not_tried(new_cluster):
    node = new_cluster(1, AUTO)[0]
    node.pin_overhead(USUAL_OVERHEAD)  # under a sanitizer it measures none, and these keys would not fill it
    write(node, range(2 * PLAIN_KEYS), lambda number: random.Random(number).randbytes(1500))
    assert figure(node, "evicted_keys") > 0
    assert figure(node, "total_values_incompressible") == figure(node, "compress_dictionaries") == 0


def test_a_value_that_is_read_often_becomes_plain(new_cluster):
    cluster = new_cluster(1, AUTO)
    node = cluster[0]
    node.pin_overhead(USUAL_OVERHEAD)  # or the node may compress too much, and then expand cold values
    add_records(cluster, 2 * PLAIN_KEYS)
    # Over half of all values are compressed. The newest ones are not if the node had just made room.
    hot = present(node, range(0, 2 * PLAIN_KEYS, PLAIN_KEYS // 20))
    before = figure(node, "total_values_expanded")
    for _ in range(300):
        assert present(node, hot) == hot
    assert len(hot) <= figure(node, "total_values_expanded") - before < 100 * len(hot)


@pytest.mark.parametrize("policy, prefix, more", [("none", "key:", ()), ("volatile-lru", "key:", ()),
                                                  ("lru", "kept:", ("EX", 9000))])
@pytest.mark.long(cases=["volatile-*", "none-*"])
def test_keys_that_may_not_be_evicted_stay_plain(new_cluster, policy, prefix, more):
    cluster = new_cluster(1, (*AUTO, "--eviction", policy))
    cluster[0].pin_overhead(USUAL_OVERHEAD)  # one that falls would make room for a few more keys at any time
    well(cluster, "group", "add", "kept", "kept:", "--keep", "--yes")
    replies = send(cluster[0], (("SET", f"{prefix}{n}", record(n), *more) for n in range(2 * PLAIN_KEYS)))
    assert str(replies[-1]).startswith("OOM")
    assert figure(cluster[0], "total_values_compressed") == 0


def test_a_key_that_loses_its_expiry_becomes_plain(new_cluster):
    cluster = new_cluster(1, (*AUTO, "--eviction", "volatile-lru"))
    node = cluster[0]
    node.pin_overhead(USUAL_OVERHEAD)  # one that rises after the flood would leave no room to expand a value
    add_records(cluster, 2 * PLAIN_KEYS, more=("EX", 9000))
    wait_until(lambda: figure(node, "used_memory") < 0.92 * (LIMIT - USUAL_OVERHEAD))
    last = present(node, range(100))
    send_well(node, (("PERSIST", f"key:{number}") for number in last))

    def are_plain():
        before = figure(node, "total_values_expanded")
        assert present(node, last) == last
        time.sleep(0.3)  # the workers count at their ticks
        return figure(node, "total_values_expanded") == before

    # The first time, the count may still grow by those of PERSIST. More reads would make the keys hot.
    assert are_plain() or are_plain()


@pytest.mark.long
def test_switching_it_off_loses_no_key(new_cluster):
    cluster = new_cluster(1, AUTO)
    node = cluster[0]
    add_records(cluster, 2 * PLAIN_KEYS)
    ok(node, "CONFIG", "SET", "compress", "off")
    there = present(node, range(2 * PLAIN_KEYS))
    assert len(there) > 1.5 * PLAIN_KEYS
    send_well(node, (("DEL", f"key:{number}") for number in there[2000:]))
    wait_until(lambda: figure(node, "compress_dictionaries") == 0, 60, "all values are plain")
    assert present(node, there) == there[:2000]


def test_nobody_hears_of_it(new_cluster):
    cluster = new_cluster(3, ("--notify-keyspace-events", "KEA"))
    node = cluster.primary("key:0")
    write(node, range(100))
    with Wire(node.port, 30) as watcher:
        for words in (("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("WATCH", "key:0"), ("GET", "key:0")):
            watcher.command(*words)
        watcher.command("PSUBSCRIBE", "*")
        changes = figure(node, "rdb_changes_since_last_save")
        ok(node, "DEBUG", "COMPRESS-ALL", 1)
        wait_until(lambda: figure(node, "compressed_keys") > 20)
        watcher.send(encode("MULTI") + encode("GET", "key:0") + encode("EXEC"))
        assert [watcher.reply() for _ in range(3)] == [
            b"+OK", b"+QUEUED", [b"*1", (b"$%d" % len(record(0)), record(0) + b"\r\n")]]
    assert figure(node, "rdb_changes_since_last_save") == changes
    well(cluster, "check")  # only one node has compressed its copies


def test_sort_gets_many_long_values(new_cluster):
    """SORT once kept pointers into scratch memory, which the next value had overwritten."""
    cluster = new_cluster(1)
    node, numbers = cluster[0], range(20)
    cluster.compress_all()
    write(node, numbers, prefix="{t}string:")
    send_well(node, (("HSET", f"{{t}}hash:{number}", "f", record(number)[:60]) for number in numbers))
    node.ask("RPUSH", "{t}list", *numbers)
    wait_until(lambda: figure(node, "compressed_keys") == 40)
    assert node.ask("SORT", "{t}list", "GET", "{t}string:*", "GET", "{t}hash:*->f") == [
        text for number in numbers for text in (record(number), record(number)[:60])]


@pytest.mark.long
def test_a_group_and_an_export_take_compressed_keys(new_cluster, tmp_path):
    cluster, other = new_cluster(3, AUTO), new_cluster(1)
    count = 2 * PLAIN_KEYS
    write(cluster[0], range(500), prefix="job:")
    add_records(cluster, count)
    wait_until(lambda: figure(cluster[0], "compressed_keys") > 0)
    well(cluster, "group", "add", "jobs", "job:", "--yes")
    well(cluster, "export", tmp_path / "all.rdb")
    well(other, "import", tmp_path / "all.rdb")
    for numbers, prefix in ((range(500), "job:"), (range(0, count, 10), "key:")):
        there = present(cluster[0], numbers, prefix=prefix)
        assert len(there) > len(numbers) / 2 and set(there) <= set(present(other[0], numbers, prefix=prefix))


@pytest.mark.slow
@pytest.mark.long
def test_status_and_the_dashboard_say_what_it_would_gain(new_cluster):
    cluster = new_cluster(1, ("--memory", LIMIT))
    node = cluster[0]
    write(node, range(2 * PLAIN_KEYS))
    wait_until(lambda: "CONFIG SET compress auto" in well(cluster, "status"), what="status advises it")
    percent = json.loads(well(cluster, "status", "--json"))["keys_percent_if_compressed"]
    plain_keys = node.ask("DBSIZE")
    from browser import Browser  # the gate reads this file, and has no Selenium
    with Browser() as browser:
        browser.show(node)
        browser.wait_for("#warnings", f"about {percent / 100:.1f} times as many")
        ok(node, "CONFIG", "SET", "compress", "auto")
        write(node, range(2 * PLAIN_KEYS, 9 * PLAIN_KEYS))
        browser.wait_for("#tile-memory", "compressed to")
    assert "advice" not in well(cluster, "status")
    assert 0.7 < node.ask("DBSIZE") / plain_keys / (percent / 100) < 1.3


@pytest.mark.failover
@pytest.mark.parametrize("mode", ["snapshot", "everysec"])
def test_a_node_loads_more_than_fits_plain(new_cluster, mode):
    cluster = persisting(new_cluster, 1, mode, *AUTO)
    add_records(cluster, 3 * PLAIN_KEYS)
    ok(cluster[0], "SAVE")
    there = present(cluster[0], range(0, 3 * PLAIN_KEYS, 10))
    kill_all(cluster)
    start(cluster.nodes)
    wait_ready(cluster)
    assert len(present(cluster[0], there)) > 0.9 * len(there) > 2 * PLAIN_KEYS / 10
    assert_within(cluster[0], LIMIT)


@pytest.mark.failover
def test_a_node_is_refilled_with_more_than_fits_plain(new_cluster):
    cluster = new_cluster(3, AUTO)
    count = 4 * PLAIN_KEYS
    add_records(cluster, count)
    there = present(cluster[0], range(0, count, 10))
    cluster[2].kill_process()
    start([cluster[2]])
    wait_until(lambda: is_ready(cluster[2]), 60, "the node is refilled")
    cluster.wait_formed()
    assert len(present(cluster[0], there)) > 0.8 * len(there) > 2 * PLAIN_KEYS / 10
    well(cluster, "check")
    for node in cluster.nodes:
        assert_within(node, LIMIT)
