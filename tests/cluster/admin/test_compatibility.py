"""docs/compatibility.md says that each option of Redis is taken, but for some. Requests with each of them,
made from what Redis itself says of its syntax, get an error here exactly if they get one there."""

import pathlib

import pytest
import redis
from redis.connection import Connection, PythonParser

# Those that concern more than their own reply, or what only one of the servers is.
LEFT_OUT = (
    "acl|load", "acl|save", "acl|setuser",
    "auth", "client|caching", "client|kill", "client|pause", "client|reply", "client|unblock", "cluster|",
    "command|getkeys", "config|rewrite", "config|set", "debug", "exec", "hello", "multi", "quit", "reset",
    "psubscribe", "punsubscribe", "shutdown", "ssubscribe", "subscribe", "sunsubscribe", "unsubscribe",
    "bgrewriteaof", "bgsave", "failover", "migrate", "module|load", "module|unload", "monitor", "psync",
    "replconf", "replicaof", "save", "script|debug", "slaveof", "sync", "pfselftest",
)
DIFFERENT = {("ASKING",), ("READONLY",), ("READWRITE",)}
VALUES = {"key": "k", "string": "a", "integer": "1", "double": "1", "pattern": "*", "unix-time": "9999999999"}


def fields(flat):
    return dict(zip(flat[::2], flat[1::2]))


def argument(flat, path=()):
    """What COMMAND DOCS says of one argument."""
    made = fields(flat)
    made["path"] = (*path, made["name"])
    made["parts"] = [argument(part, made["path"]) for part in made.get("arguments", [])]
    return made


def choices(arguments):
    """The path of each argument that may be left out, and of each alternative."""
    for one in arguments:
        if "optional" in one.get("flags", []):
            yield one["path"]
        if one["type"] == "oneof":
            yield from (part["path"] for part in one["parts"])
        yield from choices(one["parts"])


def words(one, chosen):
    """The argument as it is sent. `chosen`: the path of the only optional one, or alternative, in it."""
    path = one["path"]
    if "optional" in one.get("flags", []) and chosen[:len(path)] != path:
        return []
    token = [one["token"]] if "token" in one else []
    if one["type"] == "pure-token":
        return token
    if one["type"] == "oneof":
        parts = [part for part in one["parts"] if chosen[:len(path) + 1] == part["path"]] or one["parts"][:1]
    else:
        parts = one["parts"]
    if parts:
        return token + [word for part in parts for word in words(part, chosen)]
    return [*token, "0.01" if (one["name"], one["type"]) == ("timeout", "double") else VALUES[one["type"]]]


class Server:
    def __init__(self, port):
        # The other parser, which is used where hiredis is installed, takes no deep replies.
        self.connection = Connection(port=port, decode_responses=True, socket_timeout=30,
                                     encoding_errors="replace", parser_class=PythonParser)
        self.connection.connect()

    def ask(self, *request):
        self.connection.send_command(*request)
        try:
            return self.connection.read_response()
        except redis.ResponseError as error:
            return f"error: {error}"


def commands(described):
    """Each command and subcommand with its arguments."""
    for name, about in fields(described).items():
        about = fields(about)
        if "subcommands" in about:
            yield from commands(about["subcommands"])
        else:
            yield name, [argument(one) for one in about.get("arguments", [])]


def requests(name, arguments):
    return {(*name.upper().split("|"), *(word for one in arguments for word in words(one, chosen)))
            for chosen in [(), *choices(arguments)]}


@pytest.fixture
def servers(cluster, redis_server):
    both = Server(cluster[0].port), Server(redis_server)
    yield both
    for server in both:
        server.connection.disconnect()


def test_every_option_of_redis_is_taken(servers):
    ours, theirs = servers
    known = set(ours.ask("COMMAND", "LIST"))
    count, different = 0, {}
    for name, arguments in commands(theirs.ask("COMMAND", "DOCS")):
        if name not in known or name.startswith(LEFT_OUT):
            continue
        for request in sorted(requests(name, arguments)):
            for server in servers:
                server.ask("DEL", "k")
            replies = [server.ask(*request) for server in servers]
            count += 1
            errors = [reply if str(reply).startswith("error: ") else "" for reply in replies]
            if errors[0] != errors[1]:
                different[request] = errors
    assert count > 300
    assert different.keys() == DIFFERENT, different


def test_no_command_of_the_reported_version_is_missing(cluster):
    text = (pathlib.Path(__file__).parents[3] / "tools" / "redis_names.txt").read_text()
    names = {line.lower().replace(" ", "|") for line in text.splitlines() if line[:1].isupper()}
    assert len(names) > 360 and text.startswith("# What Redis 7.4 has")
    assert names - {name.decode() for name in cluster[0].ask("COMMAND", "LIST")} == set()
    assert cluster[0].client().info("server")["redis_version"] == "7.4.0"
