"""CLUSTER SLOT-STATS orders the slots that a node leads, as Valkey does."""

import pytest

from other_servers import redis_servers, server_program
from torc_cluster import Raw, pairs, slot_of, wait_until

QUERIES = ["ORDERBY key-count", "orderby KEY-COUNT limit 3", "ORDERBY key-count ASC",
           "ORDERBY key-count DESC LIMIT 16384", "ORDERBY key-count LIMIT 5 ASC", "ORDERBY key-count LIMIT 0",
           "ORDERBY key-count LIMIT 16385", "ORDERBY key-count LIMIT x", "ORDERBY key-count LIMIT",
           "ORDERBY key-count LIMIT 1 LIMIT 2", "ORDERBY key-count LIMIT 1 LIMIT -1",
           "ORDERBY key-count ASC DESC", "ORDERBY key-count other", "ORDERBY cpu-usec", "ORDERBY", "other 1",
           "SLOTSRANGE 0 99", "SLOTSRANGE 1", "SLOTSRANGE 1 2 3", "SLOTSRANGE 2 1", "SLOTSRANGE x 1",
           "SLOTSRANGE 0 16384"]


def test_each_metric_orders_the_slots(cluster):
    node = cluster.primary("{a}")
    node.client().mset({f"{{a}}{i}": "x" * 1000 for i in range(50)})
    for metric in b"key-count", b"memory-bytes", b"commands":
        rows = node.ask("CLUSTER", "SLOT-STATS", "ORDERBY", metric, "LIMIT", 3)
        values = [pairs(row[1])[metric] for row in rows]
        assert len(rows) == 3 and values == sorted(values, reverse=True) and values[0] > 0
    assert node.ask("CLUSTER", "SLOT-STATS", "ORDERBY", "key-count", "ASC")[-1][0] == slot_of("{a}")


@pytest.mark.fetches
def test_replies_are_those_of_valkey(new_cluster, tmp_path):
    def ask(raw, query):
        reply = raw.attempt("CLUSTER", "SLOT-STATS", *query.split())
        return [(slot, metrics[:2]) for slot, metrics in reply] if isinstance(reply, list) else str(reply)

    program = server_program("valkey", "9.1")
    with redis_servers(1, tmp_path, "--cluster-enabled", "yes", program=program) as (ports, _):
        with Raw(ports[0]) as valkey, new_cluster(1)[0].raw() as torc:
            valkey.command("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_until(lambda: b"cluster_state:ok" in valkey.command("CLUSTER", "INFO"))
            for raw in valkey, torc:
                for i in range(300):
                    raw.command("SET", f"{{{i * i % 70}}}{i}", 1)
            for query in QUERIES:
                assert ask(torc, query) == ask(valkey, query), query
