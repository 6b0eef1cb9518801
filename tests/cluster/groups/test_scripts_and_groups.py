"""Scripts, transactions and waits while their keys move to and from a key group. By its name this file also
runs against nodes with sanitizers."""

import concurrent.futures
import itertools
import threading

import pytest

from key_groups import LIMIT, add, remove
from torc_cluster import wait_until

UNDECLARED = "return {redis.call('incr', ARGV[1]), redis.call('incr', ARGV[2])}"


@pytest.mark.quick
def test_clients_notice_nothing_while_their_keys_move(new_cluster):
    cluster = new_cluster(2)
    stop = threading.Event()

    def count(client, name):
        for i in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
            pipeline = client.pipeline(transaction=i % 2 == 0)
            pipeline.incr(f"q:{name}").incr(f"other:{name}").mset({f"q:a{name}": i, f"rq:b{name}": i})
            pipeline.eval("return redis.call('incr', ARGV[1])", 0, f"rq:undeclared{name}")
            pipeline.mget(f"q:a{name}", f"rq:b{name}").rpush("q:in", f"{name} {i}")
            assert pipeline.execute()[:5] == [i, i, True, i, [b"%d" % i] * 2]
        return [b"%d %d" % (name, n) for n in range(1, i + 1)]

    def count_unnamed(client, name):
        """Nothing holds these back: they meet the frozen key after they have written another."""
        for i in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
            pipeline = client.pipeline(transaction=i % 2 == 0)
            pipeline.eval(UNDECLARED, 1, f"first{name}", f"first{name}", f"q:{{first{name}}}")
            assert pipeline.get(f"first{name}").execute() == [[i, i], b"%d" % i]
        return []

    def consume(client):
        got = []
        while (job := client.blmove("q:in", "rq:out", 0)) != b"end":
            got.append(job)
        return got

    with concurrent.futures.ThreadPoolExecutor(5) as pool:
        counters = [pool.submit(work, node.client(socket_timeout=LIMIT), i)
                    for i, node in enumerate(cluster.nodes) for work in (count, count_unnamed)]
        consumer = pool.submit(consume, cluster[1].client(socket_timeout=LIMIT))
        try:
            wait_until(lambda: cluster[0].ask("EXISTS", "q:0", "q:1", "first0", "first1") == 4)
            for move in (add, remove):
                move(cluster)
        finally:
            stop.set()
            concurrent.futures.wait(counters)
            cluster[0].ask("RPUSH", "q:in", "end")
        assert sorted(consumer.result()) == sorted(job for counter in counters for job in counter.result())
