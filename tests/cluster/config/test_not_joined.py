"""What a node that looks for its cluster answers to commands that report or configure."""

import pytest

from torc_cluster import parse_info

NOT_JOINED = "CLUSTERDOWN the node has not joined a cluster yet"


@pytest.fixture
def joining(new_cluster):
    cluster = new_cluster(1, room=2)
    cluster[0].pause()
    yield cluster.add("--proxy-timeout-ms", 200)  # for so long it holds clients
    cluster[0].resume()


def test_it_reports_on_itself(joining):
    assert joining.ask("INFO", "keyspace") == b"# Keyspace\r\n"
    assert parse_info(joining.ask("INFO", "everything"))["torc_feature_level"] == "0"
    assert joining.ask("CONFIG", "SET", "log-level", "debug") == b"OK"
    assert joining.ask("CONFIG", "SET", "requirepass", "") == b"OK"
    assert joining.ask("ACL", "WHOAMI") == b"default"
    assert isinstance(joining.ask("SLOWLOG", "GET"), list)
    assert joining.ask("COMMANDLOG", "GET", 10, "large-request") == []


def test_it_refuses_what_concerns_the_cluster(joining):
    lines = ["CONFIG SET maxmemory-policy allkeys-hit-density", "CONFIG SET replace-after 600",
             "CONFIG SET compress auto", "CONFIG SET acl-pubsub-default allchannels",
             "CONFIG SET last-copy-lost older", "CONFIG SET persist off", "CONFIG SET requirepass secret",
             "ACL SETUSER a on db=1", "ACL LIST", "TORC.TENANT REMOVE a", "HOTKEYS START METRICS 1 CPU",
             "FT._LIST", "FT.CREATE i SCHEMA t TEXT"]
    assert {line: str(joining.ask(*line.split())) for line in lines} == dict.fromkeys(lines, NOT_JOINED)
