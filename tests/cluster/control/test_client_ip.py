"""--announce-client-ip: clients are sent to an address, while nodes and operators go by the name."""

import json

from ring_tool import well
from torc_cluster import SENTINEL_PORT, Raw, key_for

OPTIONS = ["--announce", "localhost", "--announce-client-ip", "127.0.0.1", "--sentinel-port", SENTINEL_PORT,
           "--threads", 1]


def test_no_reply_sends_a_client_to_the_name(new_cluster):
    cluster = new_cluster(2, OPTIONS)
    node = cluster[0]
    primaries = cluster.primaries()
    moved = node.ask("GET", key_for(lambda slot: primaries[slot] is not node), direct=True)
    assert str(moved).endswith(f" 127.0.0.1:{cluster[1].direct_port}")
    with Raw(node.sentinel_port) as sentinel:
        replies = [node.ask("CLUSTER", word) for word in ("SLOTS", "SHARDS", "NODES")]
        replies += [sentinel.command("SENTINEL", word, "mymaster")
                    for word in ("GET-MASTER-ADDR-BY-NAME", "MASTER", "SENTINELS")]
    for reply in map(str, replies):
        assert "127.0.0.1" in reply and "localhost" not in reply
    assert {each["host"] for each in json.loads(well(cluster, "status", "--json"))["nodes"]} == {"localhost"}
