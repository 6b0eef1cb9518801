"""What a plan foretells of a full cache comes true. With `pytest -s`, the tests print both figures."""

import json

import pytest

from memory_peak import send, send_well
from ring_tool import NOT_BEGUN, address, begin, end, run, well
from seeds import generator, random_bytes
from torc_cluster import pairs, parse_info, wait_until

pytestmark = [pytest.mark.long, pytest.mark.counted]

# LRU ignores sizes, so the number of evicted keys can be foretold too.
SMALL_NODES = ["--threads", 1, "--memory", "64mb", "--eviction", "lru"]
BYTES = random_bytes(20000)


def evicted_for_room(node):
    """A node whose disk pauses evicts keys long before its flash file is full: see docs/flash.md."""
    info = parse_info(node.ask("INFO", "everything"))
    return int(info["evicted_keys"]) - int(info["evicted_for_slow_disk"].removeprefix("keys="))


class Writer:
    """Writes new keys of mixed types and sizes. A third of the strings expire."""

    def __init__(self, cluster, types=("string", "string", "hash", "set")):
        self.cluster, self.types = cluster, types
        self.random = generator("fullness")
        self.count = 0

    def commands(self, count, prefix="key:"):
        for _ in range(count):
            self.count += 1
            key = f"{prefix}{self.count}"
            value = BYTES[:self.random.choice([50, 300, 1000, 3000, 12000])]
            expiry = ["EX", 9000] if self.count % 3 == 0 else []
            yield {"string": ("SET", key, value, *expiry), "hash": ("HSET", key, "a", value, "b", 1),
                   "set": ("SADD", key, value, "b")}[self.random.choice(self.types)]

    def write(self, count, prefix="key:"):
        send_well(self.cluster[0], self.commands(count, prefix))

    def fill(self):
        while not all(evicted_for_room(node) > 300 for node in self.cluster.nodes):
            assert self.count < 500_000
            self.write(2000)


def change(cluster, *words):
    plan = json.loads(well(cluster, *words, "--yes", "--json"))
    end(begin(cluster, "watch"), 180)
    cluster.wait_formed()
    return plan


def expect_forecast(cluster, writer, *words, error=0.07):
    before = cluster[0].ask("DBSIZE")
    plan = change(cluster, *words)
    at_once = before - cluster[0].ask("DBSIZE")
    writer.write(before // 10)  # only writes evict down to the target
    lost = before - cluster[0].ask("DBSIZE")
    print(f"of {before} keys: foretold {plan['keys_evicted']}, gone at once {at_once}, after writes {lost}")
    for node in cluster.nodes:
        full = next(each["full"] for each in plan["nodes"] if each["port"] == node.port)
        info = node.client().info("all")
        real = (info["used_memory"] + info.get("flash_value_bytes", 0)) / full["room_bytes"]
        print(f"  full: foretold {full['after']:.2f}, real {real:.2f}")
        assert full["after"] == 0 or real == pytest.approx(full["after"], abs=error + 0.03)
    assert lost > before / 10
    assert plan["keys_evicted"] == pytest.approx(lost, abs=error * before)


@pytest.mark.parametrize("verb", ["drain", "weight", "copies"])
def test_a_full_cache(new_cluster, verb):
    cluster = new_cluster(4, SMALL_NODES)
    writer = Writer(cluster)
    writer.fill()
    arguments = {"drain": [address(cluster[3])], "weight": [address(cluster[3]), 2], "copies": [3]}
    expect_forecast(cluster, writer, verb, *arguments[verb])


def test_a_policy_that_weighs_sizes_evicts_the_foretold_bytes(new_cluster):
    def count_bytes():
        return sum(pairs(metrics)[b"memory-bytes"] for node in cluster.nodes
                   for _, metrics in node.ask("CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, 16383))

    cluster = new_cluster(4, [*SMALL_NODES, "--eviction", "s3fifo"])
    writer = Writer(cluster)
    writer.fill()
    keys, size = cluster[0].ask("DBSIZE"), count_bytes()
    plan = change(cluster, "drain", address(cluster[3]))
    keys_lost = keys - cluster[0].ask("DBSIZE")
    writer.write(keys // 10)
    size_lost = size - count_bytes()
    print(f"bytes: foretold {plan['bytes_evicted']}, gone {size_lost}")
    print(f"keys: foretold {plan['keys_evicted']}, gone at once {keys_lost}")
    assert plan["bytes_evicted"] == pytest.approx(size_lost, abs=0.07 * size)
    assert keys_lost < plan["keys_evicted"] + 0.07 * keys


def test_kept_keys_in_two_zones(new_cluster):
    cluster = new_cluster(1, [*SMALL_NODES, "--zone", "a"], room=4)
    for zone in "abb":
        cluster.add("--zone", zone)
    cluster.wait_formed()
    well(cluster, "tenant", "set", "kept", "--prefix", "kept:", "--evict", "never", "--limit", "30mb",
         "--yes")
    well(cluster, "group", "add", "jobs", "q:", "--keep", "--yes")
    writer = Writer(cluster)
    writer.write(3000, "kept:")
    writer.write(1000, "q:")
    writer.fill()
    expect_forecast(cluster, writer, "drain", address(cluster[3]))
    assert len(cluster[0].ask("KEYS", "kept:*") + cluster[0].ask("KEYS", "q:*")) == 4000


@pytest.mark.parametrize("types", ["string", "hash", "string hash"])
def test_flash_adds_room_only_for_what_can_move(new_cluster, tmp_path, types):
    cluster = new_cluster(1, [*SMALL_NODES, "--flash-size", "64mb", "--flash-dir", tmp_path], room=3)
    for folder in tmp_path / "second", tmp_path / "third":
        folder.mkdir()
        cluster.add("--flash-dir", folder)
    cluster.wait_formed()
    writer = Writer(cluster, types.split())
    writer.fill()
    # node/memory/README.md says why the estimate is rougher for values that move.
    expect_forecast(cluster, writer, "drain", address(cluster[2]), error=0.07 if types == "hash" else 0.2)


def test_without_eviction_the_plan_says_what_is_lacking(new_cluster):
    cluster = new_cluster(3, [*SMALL_NODES, "--eviction", "none"])
    send(cluster[0], Writer(cluster).commands(20000))
    drain = ("drain", address(cluster[2]))
    wait_until(lambda: "will not begin this change" in well(cluster, "plan", *drain))
    code, out, error = run(cluster, *drain, "--yes", "--json")
    assert code == NOT_BEGUN and "not proposed" in error and "lacks" in error, error
    plan = json.loads(out)
    assert (plan["outcome"], plan["keys_evicted"]) == ("not begun", 0)


def test_a_small_node_is_named_and_gets_what_fits(new_cluster):
    def is_named():
        return "small-node" in run(cluster, "status", "--json")[1]

    cluster = new_cluster(3, ["--threads", 1, "--memory", "120mb"], room=4)
    small = cluster.add("--memory", "56mb")
    cluster.wait_formed()
    writer = Writer(cluster)
    writer.fill()
    writer.write(30000)
    assert is_named()
    plan = json.loads(well(cluster, "plan", "rebalance", "--by", "bytes", "--json"))
    assert plan["full_node"] == small.ask("CLUSTER", "MYID").decode()

    before = cluster[0].ask("DBSIZE")
    plan = change(cluster, "rebalance", "--by", "memory")
    assert all(node["full"]["without_eviction"] <= 1 for node in plan["nodes"])
    assert cluster[0].ask("DBSIZE") > 0.97 * before

    # The large nodes may have had room for only a part. Writes make more.
    writer.write(5000)
    change(cluster, "rebalance", "--by", "memory")
    assert not is_named()
