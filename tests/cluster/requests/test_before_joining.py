"""What a node answers while it looks for its cluster."""
import pytest

NOT_JOINED = "CLUSTERDOWN the node has not joined a cluster yet"
LIBRARY = "#!lua name=library\nserver.register_function('one', function() return 1 end)"
REFUSED = [
    ("SELECT", 1), ("SWAPDB", 0, 1), ("CLIENT", "TRACKING", "ON", "BCAST"), ("WATCH", "k"),
    ("SUBSCRIBE", "c"), ("PSUBSCRIBE", "c*"), ("SSUBSCRIBE", "c"),
    ("SCRIPT", "LOAD", "return 1"), ("EVAL", "return 1", 0),
    ("FUNCTION", "LOAD", LIBRARY), ("FUNCTION", "LIST"), ("FCALL", "one", 0),
    ("FLUSHALL",), ("SCAN", 0), ("MSET", "a", 1, "b", 2), ("BLPOP", "a", "b", 0), ("SYNC",),
]


@pytest.fixture
def joining(new_cluster):
    cluster = new_cluster(1, room=2)
    cluster[0].pause()
    yield cluster.add("--proxy-timeout-ms", 500)  # for so long it holds clients
    cluster[0].resume()


def test_what_needs_the_cluster_is_refused(joining):
    assert {command: str(joining.ask(*command)) for command in REFUSED} == dict.fromkeys(REFUSED, NOT_JOINED)
    assert str(joining.ask("PUBLISH", "c", "m")).startswith("CLUSTERDOWN")
    with joining.raw() as raw:
        assert raw.command("MULTI") == b"OK"
        assert str(raw.attempt("PING")) == NOT_JOINED
        assert str(raw.attempt("EXEC")).startswith("EXECABORT")


def test_what_concerns_only_the_node_is_answered(joining):
    assert joining.ask("SELECT", 0) == b"OK"
    assert joining.ask("CLIENT", "TRACKING", "ON") == b"OK"
    assert joining.ask("CLIENT", "TRACKING", "ON", "BCAST", direct=True) == b"OK"
    with joining.raw() as raw:
        assert raw.command("CLIENT", "SETNAME", "early") == b"OK"
        assert b" name=early " in raw.command("CLIENT", "LIST", "NAME", "early")
