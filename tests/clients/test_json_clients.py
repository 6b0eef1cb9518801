"""JSON documents through the calls that redis-py and node-redis have for them."""

import pathlib
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis
from redis.cluster import ClusterNode, RedisCluster
from redis.commands.json.path import Path

from torc_cluster import PATIENCE

PROGRAM = pathlib.Path(__file__).parent / "programs" / "json_documents.mjs"
USER = {"name": "Zoë", "id": 2**63 - 1, "score": 0.1, "active": True, "roles": ["reader"], "boss": None}


@pytest.fixture(params=["client port", "direct port"])
def client(request, cluster):
    options = {"decode_responses": True, "socket_timeout": 10 * PATIENCE}
    if request.param == "client port":
        client = redis.Redis("127.0.0.1", cluster[1].port, **options)
    else:
        client = RedisCluster(startup_nodes=[ClusterNode("127.0.0.1", cluster[0].direct_port)], **options)
    yield client
    client.close()


def test_redis_py_edits_a_document(client):
    documents = client.json()
    assert documents.set("user:1", Path.root_path(), USER)
    assert list(documents.get("user:1").items()) == list(USER.items())
    assert documents.get("user:1", "name", "$.roles[0]") == {"name": ["Zoë"], "$.roles[0]": ["reader"]}
    assert documents.set("user:1", Path("address"), {"city": "Bern"}, nx=True)
    assert documents.set("user:1", Path("phone"), "1", xx=True) is None
    assert documents.arrappend("user:1", Path("roles"), "writer", "admin") == 3
    assert documents.arrpop("user:1", Path("roles")) == "admin"
    assert documents.numincrby("user:1", "$.score", 0.2) == [0.1 + 0.2]
    assert documents.toggle("user:1", Path("active")) is False
    assert documents.strappend("user:1", "e", "$..city") == [5]
    assert documents.type("user:1", Path("id")) == "integer"
    assert documents.delete("user:1", "$.boss") == 1
    assert documents.objkeys("user:1") == ["name", "id", "score", "active", "roles", "address"]
    assert client.type("user:1") == "ReJSON-RL"
    with pytest.raises(redis.ResponseError, match="does not exist"):
        documents.get("user:1", Path("boss"))


def test_redis_py_counts_from_several_threads_in_transactions_over_slots(cluster):
    clients = [node.client().json() for node in cluster.nodes]
    keys = ["page:home", "page:shop", "page:help"]
    for key in keys:
        clients[0].set(key, "$", {"views": 0, "visitors": []})

    def visit(visitor):
        pipeline = clients[visitor % 3].pipeline()
        for key in keys:
            pipeline.numincrby(key, ".views", 1)
            pipeline.arrappend(key, ".visitors", visitor)
        return pipeline.execute()

    with ThreadPoolExecutor(6) as threads:
        counts = list(threads.map(visit, range(120)))
    assert sorted(counts) == [[count] * 6 for count in range(1, 121)]
    order = sorted(range(120), key=counts.__getitem__)
    assert clients[1].mget([*keys, "page:none"], ".visitors") == [order, order, order, None]


@pytest.mark.parametrize("protocol", ["2", "3"])
def test_node_redis(cluster, protocol):
    done = subprocess.run(["node", PROGRAM, str(cluster[2].port), protocol], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60 * PATIENCE,
                          check=False)
    assert done.returncode == 0, done.stdout
