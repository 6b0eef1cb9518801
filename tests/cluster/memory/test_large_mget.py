"""A full cache answers a large MGET over many slots, and stays within its limit."""

import contextlib
import threading

import pytest

from filling import fill, numbered
from memory_limit import wait_resident
from memory_peak import MIB, assert_within, peak, send, send_well
from node_figures import counter
from torc_cluster import encode, wait_until

MEMORY = 96 * MIB


@pytest.mark.long
@pytest.mark.parametrize("nodes, count, size, clients, hit_ratio", [
    (3, 2000, 16_384, 1, 0.8),  # the reply and the node's own copies of its values barely fit together
    (3, 1500, 16_384, 1, 0.99), (1, 1200, 16_384, 1, 0.99), (3, 1000, 16_384, 6, 0.99),
    (3, 320, 16_384, 1, 0.99), (3, 12_000, 1000, 1, 0.99), (3, 10, 2_000_000, 1, 0.99)])
def test_a_full_cache_answers_within_its_limit(new_cluster, nodes, count, size, clients, hit_ratio):
    cluster = new_cluster(nodes, ["--memory", MEMORY, "--threads", 2])
    node, keys = cluster[0], numbered("wanted:", count)
    values = [(b"%d" % number).ljust(size) for number in range(count)]
    fill(node, numbered("other:", 8000), bytes(16_000))
    wait_resident(cluster.nodes, 1.03, MEMORY)
    send_well(node, (["SET", *pair] for pair in zip(keys, values)))
    wait_resident(cluster.nodes, 1.03, MEMORY)
    present, before, replies = node.ask("EXISTS", *keys), node.ask("DBSIZE"), []
    readers = [threading.Thread(target=lambda: replies.extend(send(node, [["MGET", *keys]])))
               for _ in range(clients)]
    for reader in readers:
        reader.start()
    for reader in readers:
        reader.join()
    hits = [sum(found == value for found, value in zip(reply, values)) for reply in replies]
    evicted = before - node.ask("DBSIZE")
    print(f"{hits} of {present} values; {evicted} of {before} keys evicted;",
          f"peak {max(map(peak, cluster.nodes)) / MEMORY:.3f}")
    assert len(hits) == clients and present >= 0.8 * count and min(hits) >= hit_ratio * present
    for each in cluster.nodes:
        assert_within(each, MEMORY)
    wait_until(lambda: counter(node, "memory_reserved") == 0)


@pytest.mark.long
@pytest.mark.parametrize("count, clients, bytes_per_key", [
    (12_000, 1, 350),  # a worker splits it; a child request for each slot would take 700 bytes a key
    (40_000, 8, 145)])  # a helper splits it; a whole buffer for each slot would take 180 bytes a key
def test_the_first_requests_over_many_slots_take_little_memory(new_cluster, count, clients, bytes_per_key):
    node = new_cluster(3, ["--memory", 1024 * MIB, "--threads", 2])[0]
    request, before = encode("EXISTS", *numbered("wanted:", count)), peak(node)
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(node.raw()) for _ in range(clients)]
        for connection in connections:
            connection.send(request)
        assert [connection.reply() for connection in connections] == [0] * clients
    print((peak(node) - before) // (count * clients), "bytes a key")
    assert peak(node) - before <= bytes_per_key * count * clients


@pytest.mark.long
def test_a_read_that_needs_the_room_of_all_other_keys_keeps_its_value(new_cluster):
    """The overhead, the value's block of 28 MiB and the reply take 106 % of the limit."""
    node, value = new_cluster(1, ["--memory", MEMORY, "--threads", 2])[0], bytes(27 * MIB)
    node.pin_overhead(47 * MIB)
    fill(node, numbered("other:", 600), bytes(100_000))
    send_well(node, [["SET", "wanted", value]])
    is_whole = send(node, [["MGET", "wanted", "missing"]]) == [[value, None]]
    assert is_whole and node.ask("EXISTS", "wanted") == 1


@pytest.mark.long
def test_a_node_stops_while_reads_wait_for_room(new_cluster):
    node, keys = new_cluster(1, ["--memory", MEMORY, "--eviction", "none"])[0], numbered("wanted:", 3000)
    fill(node, keys, bytes(10_000))
    clients = [node.raw() for _ in range(6)]
    for client in clients:
        client.send(encode("MGET", *keys))
    wait_until(lambda: counter(node, "memory_waiters") > 0)
    assert node.terminate() == 0
