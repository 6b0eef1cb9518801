"""min-replicas-to-write. Each slot of the shared cluster has one replica."""

import signal

import pytest

import ring_tool
from multi_exec import exchange
from persisted import probe
from pins import id_of, tag_without_pins
from ring_tool import address, run, well
from torc_cluster import key_for, parse_info, wait_until

REFUSED = "NOREPLICAS Not enough good replicas to write."
READ = "return redis.call('get', KEYS[#KEYS])"
WRITE = "return redis.call('set', KEYS[#KEYS], 2)"


@pytest.fixture
def raw(cluster):
    with cluster[0].raw() as connection:
        yield connection
    cluster[0].ask("CONFIG", "SET", "min-replicas-to-write", 0)


def test_nothing_is_written_while_replicas_are_missing(cluster, raw):
    primaries = cluster.primaries()
    here, there = (key_for(lambda slot: primaries[slot] is node, "guarded") for node in cluster.running()[:2])
    assert raw.command("CONFIG", "SET", "min-replicas-to-write", 1) == b"OK"
    assert raw.command("MSET", here, 1, there, 1) == b"OK"
    assert raw.command("CONFIG", "SET", "min-slaves-to-write", 2) == b"OK"
    for words in (("SET", here, 2), ("DEL", there), ("MSET", here, 2, there, 2), ("RENAME", here, there),
                  ("BLPOP", "absent", 0), ("FLUSHALL",), ("EVAL", WRITE, 1, there),
                  ("EVAL", WRITE, 2, here, there), ("EVAL", "#!lua\n" + READ, 1, here)):
        assert exchange(raw, [words])[0].startswith(REFUSED), words
    for keys in ((here,), (there,), (here, there)):
        reply = exchange(raw, [("MULTI",), *[("INCR", key) for key in keys], ("EXEC",)])[-1]
        assert reply == "EXECABORT Transaction discarded because of: " + REFUSED
        reads = [("GET", key) for key in keys]
        assert exchange(raw, [("MULTI",), *reads, ("EXEC",)])[-1] == [b"1"] * len(keys)
        for script in (READ, "#!lua flags=no-writes\n" + READ):
            assert raw.command("EVAL", script, len(keys), *keys) == b"1"


def test_status_says_that_no_slot_can_have_so_many_replicas(cluster, raw):
    assert raw.command("CONFIG", "SET", "min-replicas-to-write", 2) == b"OK"
    code, out, _ = run(cluster, "status")
    assert code == ring_tool.PROBLEM and "--min-replicas-to-write is 2, replicas: 1" in out, out


def set_rate(cluster, rate):
    for node in cluster.nodes:
        assert node.ask("CONFIG", "SET", "migration-rate", rate) == b"OK"


def expect_refusal(cluster, *words):
    code, _, err = run(cluster, *words, "--yes")
    assert code == ring_tool.REFUSED and "--min-replicas-to-write 1, all writes" in err, err


def expect_the_node_refuses(node, *words):
    """torc-ring does not even send such a change."""
    assert "all writes would be refused" in str(node.ask("TORC.RING", *words))


def test_no_change_of_the_ring_takes_the_last_replica_away(new_cluster):
    cluster = new_cluster(2, ["--threads", 1, "--copies", 1])
    set_rate(cluster, "10kb")
    cluster[0].client().mset({f"key:{i}": "x" * 1500 for i in range(400)})
    well(cluster, "copies", 2, "--yes")
    assert cluster[0].ask("CONFIG", "SET", "min-replicas-to-write", 1) == b"OK"
    assert parse_info(cluster[0].ask("INFO", "torc"))["changing"] == "1"
    expect_refusal(cluster, "cancel")
    expect_the_node_refuses(cluster[0], "CANCEL", tag_without_pins(cluster[0], copies=(1, 2)))

    set_rate(cluster, 0)
    cluster.wait_formed()
    for verb, weight in ("drain", 0), ("remove", "REMOVE"):
        expect_refusal(cluster, verb, address(cluster[1]))
        expect_the_node_refuses(cluster[0], "CHANGE", tag_without_pins(cluster[0]), id_of(cluster[1]), weight)
    cluster[1].signal(signal.SIGRTMIN + 2)
    wait_until(lambda: "--min-replicas-to-write needs it" in probe(cluster[1], "/safe-to-stop")[1])
    assert cluster[0].ask("SET", "key", "value") == b"OK"


@pytest.mark.long
def test_the_health_probe_names_the_option_that_keeps_a_node(new_cluster):
    cluster = new_cluster(2, ["--threads", 1, "--min-replicas-to-write", 1])
    cluster[1].signal(signal.SIGRTMIN + 2)
    wait_until(lambda: "cannot be removed" in probe(cluster[0], "/cluster-health")[1], 60)
    assert "--min-replicas-to-write needs it" in probe(cluster[0], "/cluster-health")[1]
