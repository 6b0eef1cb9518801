"""torc-bench reports what the servers have paid."""

import ssl

import pytest

from bench_tool import run_bench, run_bench_at
from mock_cache import HangUp, MockCache, bulk
from other_servers import replica_of, serving
from secure_cluster import Keys, TlsCluster
from torc_cluster import MEMCACHED_PORT, REPLICA_PORT, parse_info

LOAD = ["--keys", 10, "--clients", 2, "--threads", 2, "--requests", 100]
FIELDS = {"address", "software", "version", "cpu_seconds", "resident_bytes", "memory_bytes", "evicted_keys"}


def info(**changes):
    fields = {"redis_version": "7.2.4", "valkey_version": "9.1.0", "run_id": "a", "uptime_in_seconds": 50,
              "used_cpu_user": 10, "used_cpu_sys": 1, "used_memory": 1000, "evicted_keys": 5} | changes
    lines = (f"{name}:{value}\r\n" for name, value in fields.items() if value is not None)
    return bulk("".join(lines).encode())


def stats(pid, seconds):
    return (f"STAT pid {pid}\r\nSTAT version 1.6\033\r\nSTAT rusage_user {seconds}\r\n"
            "STAT rusage_system 0.5\r\nSTAT bytes_read 1\r\nSTAT bytes 7\r\nSTAT evictions 3\r\n"
            "END\r\n").encode()


class Teller(MockCache):
    """Gives the replies to INFO or stats in turn. None hangs up."""

    def __init__(self, *replies):
        super().__init__()
        self.replies, self.nodes = list(replies), []

    def other(self, words):
        if words == [b"CLUSTER", b"NODES"] and self.nodes:
            return bulk("".join(f"id {node.address}@1,name slave\n" for node in self.nodes).encode())
        if words[0] not in (b"INFO", b"stats") or not self.replies:
            return super().other(words)
        if (reply := self.replies.pop(0)) is None:
            raise HangUp
        return reply


AFTER = {"used_cpu_user": 11.5, "used_cpu_sys": 1.5, "used_memory": 3000, "evicted_keys": 12}
WHOLE = {"software": "valkey", "version": "9.1.0", "cpu_seconds": 2, "memory_bytes": 3000, "evicted_keys": 7}


@pytest.mark.parametrize("replies, left_out, said", [
    ([info(), info(**AFTER)], [], "40000000 ns per operation, on 2 servers"),
    ([info(evicted_keys=99), info(**AFTER)], ["evicted_keys"], "on 2 servers"),
    ([info(), info(**AFTER, run_id="b")], ["cpu_seconds", "evicted_keys"], "has restarted"),
    ([info(), info(**AFTER, uptime_in_seconds=1)], ["cpu_seconds", "evicted_keys"], "has restarted"),
    ([info(), None], ["cpu_seconds", "evicted_keys", "memory_bytes"], "did not answer at the end"),
    ([None, info(**AFTER)], ["cpu_seconds", "evicted_keys"], "did not answer at the start"),
    ([info(used_cpu_sys=None), info(**AFTER)], ["cpu_seconds"], "does not tell"),
    ([], WHOLE, "does not tell")],
    ids=["whole", "reset", "new id", "new uptime", "silent", "late", "no CPU", "refused"])
def test_the_sum_needs_every_node(tmp_path, replies, left_out, said):
    with Teller(info(run_id="seed"), info(**AFTER, run_id="seed")) as seed, Teller(*replies) as replica:
        seed.nodes = [replica, seed]
        report, text = run_bench_at(seed.port, tmp_path, *LOAD)
    told = {name: value for name, value in WHOLE.items() if name not in left_out}
    assert report["server_costs"] == [WHOLE | {"address": seed.address}, told | {"address": replica.address}]
    assert report.get("server_cpu_ns_per_operation") == (None if "cpu_seconds" in left_out else 4e7)
    assert said in text and max(map(len, text.splitlines())) <= 80


def children(seconds, is_running=0):
    return info(used_cpu_user_children=seconds, used_cpu_sys_children=seconds,
                aof_rewrite_in_progress=is_running)


def test_children_count_and_are_waited_for(tmp_path):
    with Teller(children(1, 1), children(2), children(2, 1), children(2, 1), children(5)) as server:
        report, _ = run_bench_at(server.port, tmp_path, *LOAD)
    assert report["server_costs"][0]["cpu_seconds"] == 6


@pytest.mark.long
def test_there_is_no_sum_while_a_child_runs(tmp_path):
    with Teller(children(1), *1000 * [children(1, 1)]) as server:
        report, text = run_bench_at(server.port, tmp_path, *LOAD)
    assert "server_cpu_ns_per_operation" not in report and "had a running child" in text


def test_without_cluster_nodes_the_slot_map_and_its_replicas_count_or_there_is_no_sum(tmp_path):
    class Primary(Teller):
        def other(self, words):
            row = b"*3\r\n:%d\r\n:%d\r\n*2\r\n$9\r\n127.0.0.1\r\n:%d\r\n"
            slots = b"*2\r\n" + row % (0, 99, first.port) + row % (100, 16383, second.port)
            return slots if words == [b"CLUSTER", b"SLOTS"] else super().other(words)

    def replies(name, **more):
        return [info(run_id=name, cluster_enabled=1, **more, **change) for change in 2 * [{}, AFTER]]

    with Teller(*replies("c")) as replica, Primary(*replies("a")) as first, \
            Primary(*replies("b", slave0=f"ip=127.0.0.1,port={replica.port}")) as second:
        report, _ = run_bench_at(first.port, tmp_path, *LOAD, "--mode", "direct")
        assert report["server_cpu_ns_per_operation"] == 3 * 2e7 and not report["server_costs_incomplete"]
        report, text = run_bench_at(first.port, tmp_path, *LOAD)
        assert "server_cpu_ns_per_operation" not in report and report["server_costs_incomplete"]
        assert "were not found" in text


@pytest.mark.long
def test_nodes_are_asked_by_the_names_of_their_certificates(tmp_path):
    class Named(Teller):
        def get_request(self):
            request, address = super().get_request()
            return context.wrap_socket(request, server_side=True), address

        def other(self, words):
            if words == [b"CLUSTER", b"NODES"]:
                return bulk(b"id 127.0.0.1:%d@1,localhost,shard-id=1 master\n" % other.port)
            return super().other(words)

    keys = Keys(tmp_path / "keys")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*keys.issue("localhost", 1))
    with Named(info(), info(**AFTER)) as seed, Named(info(run_id="b"), info(run_id="b", **AFTER)) as other:
        report, text = run_bench_at(seed.port, tmp_path, "-s", f"localhost:{seed.port}", *LOAD,
                                    "--tls-ca", keys.ca)
    assert report.get("server_cpu_ns_per_operation") == 4e7, text


@pytest.mark.parametrize("pid, told", [(1, {"cpu_seconds": 3, "evicted_keys": 0}), (2, {})])
def test_servers_of_memcached_may_have_the_same_pid(tmp_path, pid, told):
    with Teller(stats(1, 1), stats(1, 2)) as first, Teller(stats(1, 1), stats(pid, 4)) as second:
        report, _ = run_bench_at(first.port, tmp_path, "-s", f"{first.address},{second.address}",
                                 "--memcached", *LOAD)
    assert report["server_costs"][1] == {"address": second.address, "software": "memcached",
                                         "version": "1.6?", "memory_bytes": 7, **told}
    assert report.get("server_cpu_ns_per_operation") == (4e7 if told else None)


@pytest.mark.parametrize("is_listed", [True, False])
def test_a_balancer_before_memcached_ports_is_not_counted_as_a_node(tmp_path, is_listed):
    class Balancer(Teller):
        def other(self, words):
            if words[0] == b"config" and is_listed:
                return b"CONFIG cluster 0 28\r\n1\n127.0.0.1|127.0.0.1|%d\n\r\nEND\r\n" % node.port
            return super().other(words)

    replies = [b"STAT torc_version 0.7.0\r\n" + stats(1, seconds) for seconds in (1, 2)]
    with Teller(*replies) as node, Balancer(*replies) as balancer:
        report, text = run_bench_at(balancer.port, tmp_path, "--memcached", *LOAD)
    assert [each["address"] for each in report["server_costs"]] == [(node if is_listed else balancer).address]
    assert report.get("server_cpu_ns_per_operation") == (1e7 if is_listed else None), text


def test_a_primary_and_its_replica(control_program, tmp_path):
    with serving(control_program) as primary, replica_of(control_program, primary) as replica:
        report, _ = run_bench_at(primary.port, tmp_path, *LOAD)
    assert [(set(each), each["address"], each["software"]) for each in report["server_costs"]] == [
        (FIELDS, f"127.0.0.1:{server.port}", "redis") for server in (primary, replica)]


def test_each_node_of_torc_counts_once_by_any_port(new_cluster, tmp_path):
    cluster = new_cluster(3, ["--info-scope", "cluster", "--replica-port", REPLICA_PORT,
                              "--memcached-port", MEMCACHED_PORT])
    first = cluster[0]

    def costs(ports, *words):
        report, text = run_bench(cluster, tmp_path, "-s", ",".join(f"127.0.0.1:{port}" for port in ports),
                                 *LOAD, "--size", "100kb", "--keys", 100, *words)
        servers = report["server_costs"]
        fields = FIELDS - {"resident_bytes"} if "--memcached" in words else FIELDS
        assert all(set(each) == fields and each["software"] == "torc" for each in servers), text
        assert report["server_cpu_ns_per_operation"] == pytest.approx(
            sum(each["cpu_seconds"] for each in servers) * 1e9 / 100)
        own = sum(int(parse_info(node.ask("INFO", "memory"))["used_memory"]) for node in cluster.nodes)
        assert sum(each["memory_bytes"] for each in servers) == pytest.approx(own, rel=0.5)
        return len(servers)

    assert costs([first.port, cluster[1].port]) == 3
    assert costs([first.direct_port], "--mode", "direct") == 3
    assert costs([first.replica_port, first.port], "--ratio", "0:1", "--no-load") == 3
    assert costs([node.memcached_port for node in cluster.nodes], "--memcached") == 3
    assert costs([first.memcached_port], "--memcached") == 3
    first.ask("CONFIG", "SET", "cluster-commands", "no")
    assert costs([first.port]) == 3


@pytest.mark.long
def test_the_other_nodes_are_asked_with_tls_and_the_password(tmp_path):
    keys = Keys(tmp_path / "keys")
    certificate, key = keys.pair("client")
    with TlsCluster(keys, 2, plain=True, password="secret") as cluster:
        report, text = run_bench_at(cluster[0].tls_port, tmp_path, *LOAD, "--check", "--password", "secret",
                                    "--tls-ca", keys.ca, "--tls-cert", certificate, "--tls-key", key)
    assert [set(each) for each in report["server_costs"]] == 2 * [FIELDS], text
