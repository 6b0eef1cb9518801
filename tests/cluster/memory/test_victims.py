"""A full node evicts the right keys, also beside a flood of values of another size, type or expiry."""

import pytest

import key_groups
from filling import fill, numbered
from forced_flash import fill_all, flash_metric, flash_options
from memory_peak import LIMIT, MIB, send, send_well
from node_figures import counter
from seeds import random_bytes
from torc_cluster import USUAL_OVERHEAD, wait_until

PAGE = random_bytes(10_000)
LARGE = random_bytes(1_500_000)
# Each writes about 1.5 MB that cannot move to flash.
FLOODS = {
    "large": lambda name: [["SET", name, LARGE]],
    "hashes": lambda name: [["HSET", key, "field", PAGE] for key in numbered(name, 150)],
    "expiries": lambda name: [["SET", key, PAGE, "EX", 50] for key in numbered(name, 150)],
}


def start(new_cluster, count, *options):
    cluster = new_cluster(count, ["--memory", LIMIT, "--threads", 2, *options])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    return cluster


def count_hits(node, keys):
    return sum(reply == PAGE for reply in send(node, (["GET", key] for key in keys)))


@pytest.mark.parametrize("nodes, reads_of_large", [
    (1, 0), pytest.param(1, 2, marks=pytest.mark.long), pytest.param(3, 0, marks=pytest.mark.long)])
def test_large_values_leave_room_for_new_keys(new_cluster, nodes, reads_of_large):
    node = start(new_cluster, nodes)[0]
    hits = []
    for number in range(90):
        fill(node, numbered(f"page:{number}:", 20), PAGE)
        send_well(node, [["SET", number, LARGE], *[["GETRANGE", number, 0, 0]] * reads_of_large])
        hits.append(count_hits(node, numbered(f"page:{number - (1 if reads_of_large else 5)}:", 20)))
    print("hit ratio:", sum(hits[-30:]) / 600)
    assert sum(hits[-30:]) >= 0.9 * 30 * 20


@pytest.mark.parametrize("policy", ["s3fifo", "lfu", pytest.param("hit-density", marks=pytest.mark.long)])
def test_the_newest_large_value_outlasts_keys_that_were_read(new_cluster, policy):
    node = start(new_cluster, 1, "--eviction", policy)[0]

    def write_and_read(keys):
        send_well(node, (words for key in keys for words in (["SET", key, PAGE * 10], *[["TOUCH", key]] * 3)))

    write_and_read(numbered("before:", 700))
    assert node.ask("SET", "large", LARGE * 4) == b"OK"
    write_and_read(numbered("after:", 200))
    assert node.ask("EXISTS", "large") == 1


def test_the_newest_large_value_is_not_spared_once_it_cannot_fit(new_cluster):
    """Eviction samples, as in Valkey. In one slot it soon sees every key, and expiries leave no tie."""
    node = start(new_cluster, 1, "--eviction", "ttl")[0]
    assert node.ask("SET", "page:{a}large", LARGE * 4, "EX", 1000) == b"OK"
    pages = numbered("page:{a}", 100)
    send_well(node, (["SET", key, PAGE, "EX", 2000] for key in pages))
    assert node.ask("TORC.TENANT", "SET", "pages", "PREFIX", "page:", "LIMIT", 4 * MIB) == b"OK"
    wait_until(lambda: node.ask("EXISTS", "page:{a}large") == 0)
    assert node.ask("EXISTS", *pages) >= len(pages) / 2


def test_the_newest_large_value_goes_if_no_other_key_may(new_cluster):
    node = start(new_cluster, 1, "--eviction", "volatile-lru")[0]
    assert node.ask("SET", "large", LARGE * 8, "EX", 1000) == b"OK"
    assert fill(node, numbered("kept:", 700), PAGE * 10, may_refuse=True) == {"OOM"}
    assert node.ask("EXISTS", "large") == 0


@pytest.mark.long
@pytest.mark.parametrize("flood", FLOODS)
@pytest.mark.parametrize("nodes, has_flash", [(1, False), (1, True), (3, True)])
def test_a_flood_leaves_hot_keys_in_memory_and_cold_ones_on_flash(new_cluster, nodes, has_flash, flood):
    cluster = start(new_cluster, nodes, *(flash_options("512mb") if has_flash else []))
    node, hot, cold = cluster[0], numbered("hot:", 100), numbered("cold:", 12_000 if has_flash else 0)
    fill_all(node, cold + hot, PAGE)
    hits = []
    for number in range(100):
        send_well(node, FLOODS[flood](f"flood:{number}:"))
        reads = flash_metric(cluster, "reads")
        hits.append(count_hits(node, hot) - (flash_metric(cluster, "reads") - reads))
    left = sum(send(node, (["EXISTS", key] for key in cold)))
    print(f"hits in memory: {sum(hits[-40:]) / 4000}; {left} of {len(cold)} cold keys are left")
    assert counter(node, "evicted_keys") > 0
    assert flash_metric(cluster, "evicted_keys") <= len(cold) / 100
    assert left >= 0.9 * len(cold)  # a full replica may cost values that its primary still has in memory
    assert sum(hits[-40:]) >= 0.9 * 40 * len(hot)


@pytest.mark.long
def test_a_few_cold_hashes_stay_while_strings_can_move(new_cluster):
    node = start(new_cluster, 1, *flash_options("512mb"))[0]
    hashes = numbered("hash:", 1500)
    send_well(node, (["HSET", key, "field", PAGE] for key in hashes))
    for batch in range(60):  # a node whose disk is 0.2 s behind evicts keys of any type
        fill(node, numbered(f"page:{batch}:", 200), PAGE)
        admitted = flash_metric(node.cluster, "admitted_bytes")
        wait_until(lambda: flash_metric(node.cluster, "written_bytes") >= admitted, 60)
    causes = [line for line in node.ask("INFO", "stats").split() if line.startswith(b"evicted_for_")]
    assert node.ask("EXISTS", *hashes) == len(hashes), b" ".join(causes).decode()


def test_a_burst_of_strings_evicts_none_of_the_hashes_that_were_alone_before(new_cluster):
    """The burst fills the node before its next regular sample of the values."""
    node = start(new_cluster, 1, *flash_options("512mb"))[0]
    hashes = numbered("hash:", 2000)
    send_well(node, (["HSET", key, "field", PAGE] for key in hashes))
    wait_until(lambda: flash_metric(node.cluster, "movable_bytes") == 0)
    for batch in range(50):
        fill(node, numbered(f"page:{batch}:", 100), PAGE)
        if flash_metric(node.cluster, "values") > 0:
            break  # further strings could outrun the disk
    assert flash_metric(node.cluster, "values") > 0
    assert node.ask("EXISTS", *hashes) == len(hashes)


def test_a_burst_of_hashes_leaves_the_few_hot_strings_in_memory(new_cluster):
    node, hot = start(new_cluster, 1, *flash_options("512mb"))[0], numbered("hot:", 100)
    fill(node, hot, PAGE)
    send_well(node, (["HSET", key, "field", PAGE] for key in numbered("hash:", 2000)))
    for number in range(40):
        send_well(node, FLOODS["hashes"](f"flood:{number}:"))
        assert count_hits(node, hot) == len(hot)
    assert counter(node, "evicted_keys") > 0
    assert flash_metric(node.cluster, "reads") == 0


@pytest.mark.long
def test_keys_on_flash_go_if_no_other_key_may(new_cluster):
    cluster = start(new_cluster, 1, "--eviction", "volatile-lru", *flash_options("512mb"))
    send_well(cluster[0], (["SET", key, PAGE, "EX", 1000] for key in numbered("cold:", 8000)))
    assert fill(cluster[0], numbered("kept:", 7000), PAGE, may_refuse=True) == {"OOM"}
    assert flash_metric(cluster, "values") == 0


@pytest.mark.long
@pytest.mark.parametrize("rule, policy", [("any", "s3fifo"), ("expiring", "s3fifo"), ("expiring", "random")])
def test_a_small_tenant_evicts_among_the_many_keys_of_one_slot(new_cluster, rule, policy):
    cluster = new_cluster(1, ["--threads", 2, "--memory", "1gb", "--eviction", policy])
    node = cluster[0]
    assert not isinstance(key_groups.change(node, "ADD", "main", "REST"), Exception)
    key_groups.wait_steady(cluster)
    send_well(node, [["TORC.TENANT", "SET", "small", "PREFIX", "page:", "EVICT", rule, "LIMIT", MIB]])
    send_well(node, (["MSET", *numbered(f"other:{batch}:", 1000)] for batch in range(600)))
    pages, shares = numbered("page:", 6000), []
    for end in range(300, len(pages), 300):
        send_well(node, (["SET", key, PAGE, "EX", 1000] for key in pages[end - 300:end]))
        shares.append(node.ask("EXISTS", *pages[:end]) * len(PAGE) / MIB)
    print(f"{min(shares):.2f} to {max(shares):.2f} of the limit")
    assert 0.9 <= min(shares) and max(shares) <= 1.2
    # The script locks the slot while the tenant is over its limit, so eviction finds no key meanwhile.
    script = ("for i = 1, 300 do redis.call('set', KEYS[1] .. i, ARGV[1], 'ex', 1000) end "
              "for i = 1, 3e7 do end")
    send_well(node, [["EVAL", script, 1, "page:more", PAGE], ["SET", pages[0], PAGE, "EX", 1000]])
