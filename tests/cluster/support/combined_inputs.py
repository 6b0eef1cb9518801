"""Commands that combine small and large values of several slots, and their comparison with another server."""

import itertools

from differential import in_any_order
from torc_cluster import encode


def name(number):
    return f"member:{number:025}"


def a_set(numbers):
    return ["SADD", *map(name, numbers)]


def a_zset(numbers, divisor):
    """The sum of such scores depends on the order in which they are added."""
    return ["ZADD", *itertools.chain(*((number / divisor, name(number)) for number in numbers))]


def places(numbers):
    return ["GEOADD", *itertools.chain(*((13 + n % 50 / 100, 52 + n // 50 / 100, name(n)) for n in numbers))]


# How each key is made. No two have the same number of members, which decides the order of a sum.
VALUES = {
    "set": a_set(range(1500)), "{set}twin": a_set(range(700, 2150)), "larger": a_set(range(0, 4800, 3)),
    "third": a_set(range(0, 2900, 2)), "fourth": a_set(range(100, 1560)),
    "few": a_set(range(1490, 1510)), "{set}few": a_set(range(1495, 1502)), "numbers": ["SADD", 1, 2, 3],
    "zset": a_zset(range(1000, 2200), 7), "zlarger": a_zset(range(0, 2600, 2), 3),
    "zfew": a_zset(range(1480, 1505), 11), "places": places(range(1250)),
    "text": ["SET", "abcdefghij" * 8000], "word": ["SET", "hedgehog"],
}
KEYS = list(VALUES)
LARGE = {"set", "{set}twin", "larger", "third", "fourth", "zset", "zlarger", "places", "text"}

SET_INPUTS = [*itertools.permutations(("few", "set")), *itertools.permutations(("few", "set", "larger")),
              ("set", "{set}twin"), ("set", "few", "{set}twin"), ("{set}few", "few", "set"),
              ("{set}none", "few", "set"), ("few", "{set}few", "{set}none"),
              ("set", "few", "set"), ("few", "none", "set"), ("none", "set"), ("numbers", "set"),
              ("set", "larger", "third", "fourth"), ("few", "text"), ("none", "set", "word"), ("few", "zset"),
              ("none", "set", "larger"), ("numbers", "set", "larger"), ("word", "set", "larger"),
              ("none", "set", "text"), ("few", "set", "{set}twin", "{set}none", "larger", "few")]
ZSET_INPUTS = [*itertools.permutations(("zfew", "zset")),
               *itertools.permutations(("zfew", "zset", "zlarger")),
               ("set", "zfew"), ("few", "zset", "larger"), ("zfew", "none", "zset"), ("zfew", "text"),
               ("word", "zset"), ("zset", "zset"), ("zfew", "set", "zlarger"), ("none", "zset", "text")]
# A new key, a small one, a large one, and one beside a large input. Each input is a destination too.
DESTINATIONS = ["new", "word", "places", "{set}new"]


def set_cases():
    for inputs in SET_INPUTS:
        yield from ((command, *inputs) for command in ("SINTER", "SDIFF", "SUNION"))
        yield "SINTERCARD", len(inputs), *inputs
        yield "SINTERCARD", len(inputs), *inputs, "LIMIT", 3
    stores = itertools.product(("SINTERSTORE", "SDIFFSTORE", "SUNIONSTORE"), SET_INPUTS)
    for number, (command, inputs) in enumerate(stores):
        yield command, DESTINATIONS[number % len(DESTINATIONS)], *inputs
        yield command, inputs[number % len(inputs)], *inputs


def zset_cases():
    for number, inputs in enumerate(ZSET_INPUTS):
        counted = len(inputs), *inputs
        weights = "WEIGHTS", *(0.1, 3, -0.7)[:len(inputs)]
        yield from ((command, *counted, "WITHSCORES") for command in ("ZINTER", "ZDIFF", "ZUNION"))
        yield "ZINTER", *counted, *weights, "AGGREGATE", "MAX"
        yield "ZINTERCARD", *counted, "LIMIT", 7
        for command, options in (("ZINTERSTORE", weights), ("ZDIFFSTORE", ()), ("ZUNIONSTORE", ())):
            yield command, DESTINATIONS[number % len(DESTINATIONS)], *counted, *options
            yield command, inputs[number % len(inputs)], *counted, *options


def range_cases():
    for destination, source in itertools.product(("new", "word", "set"), ("zset", "zfew", "none", "text")):
        yield "ZRANGESTORE", destination, source, 3, 12
        yield "ZRANGESTORE", destination, source, 200, "(100", "BYSCORE", "REV", "LIMIT", 2, 5
    for destination, source in itertools.product(("new", "set"), ("places", "none", "text")):
        for point in ((13.2, 52.1), (0, 0)):
            yield "GEOSEARCHSTORE", destination, source, "FROMLONLAT", *point, "BYBOX", 4, 4, "km"
            yield "GEORADIUS", source, *point, 2, "km", "COUNT", 5, "STORE", destination
        yield "GEORADIUSBYMEMBER", source, name(333), 2, "km", "STORE", destination


OTHER_CASES = [
    ("LCS", "text", "word"), ("LCS", "word", "text", "LEN"), ("LCS", "word", "set"),
    ("BITOP", "AND", "set", "text", "word"), ("BITOP", "OR", "text", "text", "word"),
    ("BITOP", "OR", "set", "none"), ("BITOP", "OR", "set", "zset"),
    ("RENAME", "few", "set"), ("RENAMENX", "few", "set"), ("RENAMENX", "set", "new"),
    ("RENAMENX", "set", "few"), ("RENAMENX", "few", "new"), ("RENAMENX", "none", "set"),
    ("COPY", "set", "few"), ("COPY", "few", "set"), ("COPY", "set", "new"), ("COPY", "few", "new"),
    ("COPY", "none", "few"), ("COPY", "set", "few", "REPLACE"), ("RENAME", "set", "few"),
    # The destination has none of the members of the small input.
    ("SINTERSTORE", "set", "numbers", "set", "larger"), ("SDIFFSTORE", "set", "none", "set", "larger"),
    ("RENAME", "none", "set"), ("MSETNX", "new", 1, "set", 2), ("PFMERGE", "set", "none"),
    # Which error comes first.
    ("ZINTER", 2, "zset", "word", "WEIGHTS", 1), ("ZINTER", 2, "zset", "zfew", "WEIGHTS", 1, "x"),
    ("SINTERCARD", 2, "set", "word", "LIMIT", -1), ("ZRANGESTORE", "set", "text", "a", "b"),
    ("SINTERCARD", 3, "few", "set", "text", "LIMIT", -1),
    ("ZINTERCARD", 3, "few", "set", "text", "LIMIT", -1),
    ("ZINTERSTORE", "set", 2, "zset", "zfew", "WITHSCORES"),
    ("GEOSEARCHSTORE", "set", "places", "FROMLONLAT", 13, 52, "BYRADIUS", 1, "yards"),
]
CASES = [*set_cases(), *zset_cases(), *range_cases(), *OTHER_CASES]

# The type, the expiry and a digest of the value of each key. A script spares the test the large replies.
DESCRIBE = """
local function members(key) local all = redis.call('SMEMBERS', key) table.sort(all) return all end
local readers = {none = function() return {} end, set = members,
                 string = function(key) return {redis.call('GET', key)} end,
                 zset = function(key) return redis.call('ZRANGE', key, 0, -1, 'WITHSCORES') end}
local kind = redis.call('TYPE', KEYS[1]).ok
return {kind, redis.call('PTTL', KEYS[1]) > 0 and 1 or 0,
        redis.sha1hex(table.concat(readers[kind](KEYS[1]), ' '))}
"""
REQUESTS = {key: encode("DEL", key) + encode(words[0], key, *words[1:]) + encode("EXPIRE", key, 100_000)
            for key, words in VALUES.items()}


def store_values(connection, keys):
    """Gives these keys their first values again. All have an expiry, which a result must not inherit."""
    for key in keys:
        if key in VALUES:
            connection.send(REQUESTS[key])
            assert [connection.reply() for _ in range(3)][-1] == b":1"
        else:
            connection.command("DEL", key)


def written_keys(words):
    if words[0].startswith("GEORADIUS"):
        return [words[-1]]
    places = {"BITOP": [2], "RENAME": [1, 2], "RENAMENX": [1, 2], "COPY": [2], "MSETNX": [1, 3],
              "PFMERGE": [1]}
    return [words[at] for at in places.get(words[0], [1] if words[0].endswith("STORE") else [])]


def ask(connection, way, words):
    if way == "script":
        return connection.command("EVAL", "return redis.pcall(unpack(ARGV))", 0, *words)
    if way == "multi":
        connection.send(encode("MULTI") + encode("EXISTS", "home") + encode(*words) + encode("EXEC"))
        return [connection.reply() for _ in range(4)][-1][2]
    return connection.command(*words)


def compare(torc, server, way, words):
    """Sends the command to both, which are of differential.Wire, and then undoes it."""
    seen = []
    for connection in (torc, server):
        reply = ask(connection, way, words)
        keys = written_keys(words)
        seen.append((in_any_order(reply) if words[0] in ("SINTER", "SDIFF", "SUNION") else reply,
                     [connection.command("EVAL", DESCRIBE, 1, key) for key in keys]))
        store_values(connection, keys)
    assert seen[0] == seen[1], words
