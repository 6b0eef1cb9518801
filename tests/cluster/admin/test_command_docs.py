"""COMMAND describes commands as Redis does: clients find keys by it, and proxies and rules rely on it."""

from redis import RedisCluster
from redis.connection import Connection
from torc_cluster import Raw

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


def ask(port, *words):
    with Raw(port) as raw:
        return raw.attempt(*words)


def traits(port):
    """name -> the flags and tips of a command and its subcommands."""
    commands = ask(port, "COMMAND")
    return {one[0]: set(one[2] + one[7]) for command in commands for one in [command, *command[9]]}


def test_flags_and_tips_are_those_of_redis(cluster, redis_server):
    ours, theirs = traits(cluster[0].port), traits(redis_server)
    # MIGRATE is refused. Redis's releases disagree on the tips of the other two.
    both = ours.keys() & theirs.keys() - {b"migrate", b"httl", b"hpttl"}
    assert len(both) > 300
    # `loading` says what works before a node has joined. Redis's releases disagree on `denyoom`.
    different = {name: (ours[name] ^ theirs[name]) - {b"loading", b"denyoom"} for name in both}
    assert {name: words for name, words in different.items() if words} == {}


def fields(flat):
    return dict(zip(flat[::2], flat[1::2]))


def hint(arguments):
    """The arguments as a list of words and brackets, without those that came after Redis 7.4."""
    words = []
    for argument in map(fields, arguments):
        if argument.get(b"since", b"") >= b"8":
            continue
        kind, flags = argument[b"type"], argument.get(b"flags", [])
        own = [argument[b"token"]] if b"token" in argument else []
        if kind == b"oneof":
            choices = [hint([one]) for one in argument[b"arguments"]]
            own += [b"(", *(word for one in choices if one for word in [*one, b"|"]), b")"]
        elif kind == b"block":
            own += hint(argument[b"arguments"])
        elif kind != b"pure-token":
            own.append(argument[b"display_text"].lower() + b":" + kind)
        # A block that repeats may have its token itself, or in its first argument.
        own += [flag for flag in flags if flag == b"multiple" or (flag != b"optional" and kind != b"block")]
        words += [b"[", *own, b"]"] if b"optional" in flags else own
    return words


def hints(documents):
    found = {}
    for name, document in fields(documents).items():
        found[name] = hint(fields(document).get(b"arguments", []))
        found.update(hints(fields(document).get(b"subcommands", [])))
    return found


def agrees(ours, theirs):
    """One of them may have further options: releases differ."""
    fewer, more = sorted((ours, theirs), key=len)
    rest = iter(more)
    has_more = any(word.isupper() for word in set(more) - set(fewer))
    return all(word in rest for word in fewer) if has_more else ours == theirs


def test_arguments_are_described_as_in_redis(cluster, redis_server):
    ours, theirs = (hints(ask(port, "COMMAND", "DOCS")) for port in (cluster[0].port, redis_server))
    both = ours.keys() & theirs.keys() - {b"delex"}  # Redis 8 calls its hexadecimal digest an integer
    assert len(both) > 300
    assert {name: (ours[name], theirs[name]) for name in both if not agrees(ours[name], theirs[name])} == {}


def test_every_command_that_needs_arguments_describes_them(cluster):
    described = hints(ask(cluster[0].port, "COMMAND", "DOCS"))
    assert [name for command in ask(cluster[0].port, "COMMAND") for name, arity, *_ in command[9] or [command]
            if abs(arity) > 1 + name.count(b"|") and not described[name]] == []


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
            "xdelex k ids 1 1": "RW delete", "xackdel k g ids 1 1": "RW update delete",
            "xnack k g fail ids 1 1": "RW update", "xcfgset k": "RW update",
            "xidmprecord k p a 1": "RW update",
            "msetex 2 k v k v ex 1": "OW update"}.items():
        words = request.split()
        expected = [[b"k", flags.encode().split()]] * words.count("k")
        assert cluster[0].ask("COMMAND", "GETKEYSANDFLAGS", *words) == expected, request


def test_a_cluster_client_routes_commands_without_keys(cluster):
    with RedisCluster("127.0.0.1", cluster[0].direct_port) as client:
        client.set("key", 1)
        assert client.execute_command("PUBLISH", "channel", "text") == 0
        assert client.execute_command("CLUSTERSCAN", 0) == [b"0", [b"key"]]
