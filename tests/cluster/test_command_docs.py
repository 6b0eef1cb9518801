"""COMMAND describes commands as Redis does: clients find keys by it, and proxies and rules rely on it."""

from redis import RedisCluster
from redis.connection import Connection

KEY_SPECS = 8  # element of a command's description


def described(port):
    """name -> the key specifications of a command and its subcommands."""
    connection = Connection(port=port, decode_responses=True)
    connection.connect()
    connection.send_command("COMMAND")
    found = {}
    for command in connection.read_response():
        for one in [command, *command[9]]:
            found[one[0]] = [dict(zip(spec[::2], spec[1::2])) for spec in one[KEY_SPECS]]
    connection.disconnect()
    return found


def comparable(specs):
    """Redis also notes what a person should know of a key. Its releases disagree on `incomplete`."""
    return [{name: set(value) - {"incomplete"} if name == "flags" else value
             for name, value in spec.items() if name != "notes"} for spec in specs]


def test_keys_are_described_as_in_redis(cluster, redis_server):
    ours = described(cluster[0].port)
    theirs = described(redis_server)
    # MIGRATE is refused.
    both = ours.keys() & theirs.keys() - {"migrate"}
    assert len(both) > 150
    different = {name: (ours[name], theirs[name]) for name in sorted(both)
                 if comparable(ours[name]) != comparable(theirs[name])}
    assert different == {}


def test_links_name_the_other_nodes(cluster):
    links = cluster[0].client().execute_command("CLUSTER LINKS")
    described = [dict(zip(link[::2], link[1::2])) for link in links]
    others = {node.ask("CLUSTER", "MYID") for node in cluster.nodes[1:]}
    assert {link[b"node"] for link in described} == others
    assert cluster[0].ask("CLUSTER", "REPLICAS", next(iter(others))) == []


def test_keys_of_newer_commands_have_the_flags_of_redis_8(cluster):
    for request, flags in {
            "hexpire k 1 fields 1 f": "RW update", "httl k fields 1 f": "RO access",
            "hsetex k fields 1 f v": "RW update", "hgetex k fields 1 f": "RW access update",
            "hgetdel k fields 1 f": "RW access delete", "increx k": "RW access update",
            "delex k": "RM delete", "delex k ifeq v": "RW delete", "digest k": "RO access",
            "msetex 2 k v k v ex 1": "OW update"}.items():
        words = request.split()
        expected = [[b"k", flags.encode().split()]] * words.count("k")
        assert cluster[0].ask("COMMAND", "GETKEYSANDFLAGS", *words) == expected, request


def test_a_cluster_client_routes_commands_without_keys(cluster):
    with RedisCluster("127.0.0.1", cluster[0].direct_port) as client:
        client.set("key", 1)
        assert client.execute_command("PUBLISH", "channel", "text") == 0
        assert client.execute_command("CLUSTERSCAN", 0) == [b"0", [b"key"]]
