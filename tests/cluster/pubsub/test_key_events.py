"""Keyspace events (notify-keyspace-events): the same as redis-server's, and those of all nodes at each."""

import contextlib
import itertools

import pytest
import redis
from torc_cluster import Raw, encode, key_for, wait_until

MARK = "{t}mark"
MARK_NUMBERS = itertools.count()
# Several commands in one line are one step.
STEPS = """
set {t}s 1
set {t}s 1 ex 100
set {t}s 2 keepttl
set {t}s 3 nx
setnx {t}n 1
setex {t}s 100 5
psetex {t}s 100000 5
getset {t}s 7
getdel {t}n
getdel {t}n
mset {t}a 1 {t}b 2
msetnx {t}c 1 {t}d 2
incr {t}s
incrby {t}s 5
decr {t}s
decrby {t}s 2
incrbyfloat {t}s 1.5
append {t}s x
setrange {t}s 1 yy
expire {t}s 100
pexpireat {t}s 99999999999999
persist {t}s
persist {t}s
getex {t}s ex 100
getex {t}s persist
getex {t}s
expire {t}s -1
del {t}a {t}b {t}absent
unlink {t}c
rename {t}d {t}e
renamenx {t}e {t}f
copy {t}f {t}g
copy {t}f {t}g replace
rpush {t}l a b c d e f g h
lpush {t}l x
lpushx {t}l y
rpushx {t}l y
rpushx {t}absent y
linsert {t}l before a 0
lset {t}l 0 z
lrem {t}l 1 z
ltrim {t}l 0 7
lpop {t}l
rpop {t}l 2
lmove {t}l {t}m left right
rpoplpush {t}l {t}m
blmove {t}l {t}m right left 1
lmpop 2 {t}absent {t}l right count 1
blpop {t}l 1
lpop {t}l 100
lrem {t}m 0 nothing
ltrim {t}m 5 1
hset {t}h a 1 b 2
hset {t}h a 1
hmset {t}h c 3
hsetnx {t}h d 4
hsetnx {t}h d 4
hincrby {t}h a 1
hincrbyfloat {t}h a 1.5
hdel {t}h a
hdel {t}h b c d
sadd {t}x a b c
sadd {t}x a
srem {t}x a
smove {t}x {t}y b
smove {t}x {t}y c
sadd {t}x a b c
sinterstore {t}z {t}x {t}y
sunionstore {t}z {t}x {t}y
sdiffstore {t}z {t}absent {t}x
spop {t}x 10
srem {t}y b c
zadd {t}p 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h
zadd {t}p 1 a
zadd {t}p incr 1 a
zincrby {t}p 1 a
zrem {t}p a
zremrangebyrank {t}p 0 0
zremrangebyscore {t}p 3 3
zpopmin {t}p
zpopmax {t}p
bzpopmin {t}p 1
zadd {t}last 1 a | zpopmin {t}last
zadd {t}last 1 a | bzpopmax {t}last 1
sadd {t}from a b | sadd {t}to a | smove {t}from {t}to a
zmpop 1 {t}p max
zunionstore {t}q 1 {t}p
zinterstore {t}q 1 {t}p
zdiffstore {t}q 1 {t}p
zrangestore {t}r {t}p 0 -1
zrangestore {t}r {t}p 10 20
zremrangebylex {t}q - +
zrem {t}p e f g
setbit {t}bits 9 1
setbit {t}bits 9 1
bitfield {t}bits incrby u8 0 1 set u8 8 3
bitop not {t}out {t}bits
bitop or {t}out {t}absent
pfadd {t}hll a
pfadd {t}hll a
pfcount {t}hll
pfdebug todense {t}hll
pfmerge {t}out {t}hll
geoadd {t}geo 1 1 incr
georadius {t}geo 1 1 1 km store {t}out
georadiusbymember {t}geo incr 1 km storedist {t}out
geosearchstore {t}out {t}geo fromlonlat 1 1 byradius 1 km
geosearchstore {t}out {t}geo fromlonlat 9 9 byradius 1 km
sort {t}geo alpha store {t}out
sort {t}absent store {t}out
xadd {t}st 1-1 a b
xadd {t}st 2-1 a b
xadd {t}st maxlen 2 3-1 a b
xtrim {t}st maxlen 1
xdel {t}st 3-1
xdel {t}st 3-1
xsetid {t}st 9-1
xgroup create {t}st g 0 mkstream
xgroup create {t}st2 g $ mkstream
xgroup createconsumer {t}st g c
xgroup createconsumer {t}st g c
xgroup setid {t}st g 0
xadd {t}st 10-1 a b
xreadgroup group g new count 1 streams {t}st >
xack {t}st g 10-1
xgroup delconsumer {t}st g c
xgroup destroy {t}st g
eval "redis.call('set',KEYS[1],1) redis.call('del',KEYS[1])" 1 {t}v
multi | set {t}s 1 | lpush {t}l 1 | exec
del {t}s {t}l
get {t}s
mget {t}s {t}g {t}l {t}s
set {t}s 1 get
mset {t}a 1 {t}s 2 {t}b 3 {t}a 4
rename {t}a {t}b
move {t}b 1
copy {t}b {t}a
copy {t}s {t}b db 1 replace
object encoding {t}absent
memory usage {t}absent
xread streams {t}absent {t}st {t}l 0 0 0
xack {t}absent g 1
sadd {t}x 1 | sort {t}x by {t}w* get {t}v* store {t}sorted
multi | get {t}v | set {t}v 1 | getdel {t}v | type {t}v | exec
""".strip().splitlines()


class Listener:
    """What one subscriber of all events hears, step by step. Events of the keys with the tag {t}
    come before those of its mark."""

    def __init__(self, port, primary_port):
        self.raw = Raw(port, limit=20)
        self.raw.command("PSUBSCRIBE", "__key*__:*")
        self.client = redis.Redis(port=primary_port, socket_timeout=20, single_connection_client=True)
        for name in ("GEORADIUS", "GEORADIUSBYMEMBER", "OBJECT"):  # their parsers need their methods' options
            self.client.set_response_callback(name, lambda reply: reply)

    def heard(self):
        """Everything since the last time, as (channel, payload)."""
        mark = f"{MARK}{next(MARK_NUMBERS)};"
        self.client.get(mark), self.client.set(mark, 1), self.client.delete(mark)  # for any class
        messages = []
        while mark not in str(message := tuple(word.decode() for word in self.raw.reply()[2:])):
            messages.append(message)
        return [message for message in messages if MARK not in str(message)]

    def hear(self, expected):
        """Waits for exactly these events, in any order."""
        seen = []

        def all_are_heard():
            seen.extend((channel.replace("__keyevent@", "").replace("__", ""), payload)
                        for channel, payload in self.heard() if "keyevent" in channel)
            return sorted(seen) if sorted(seen) == sorted(expected) else ()

        try:
            wait_until(all_are_heard)
        except AssertionError:
            assert sorted(seen) == sorted(expected)

    def close(self):
        self.raw.socket.close()
        self.client.close()


def switch(node, classes):
    assert node.client().config_set("notify-keyspace-events", classes)


@pytest.fixture(name="events")
def events_fixture(cluster):
    switch(cluster[0], "KEA")
    yield cluster
    switch(cluster[0], "")


def run(client, step):
    for words in step.split(" | "):
        if words.startswith("eval"):
            _, script, rest = words.split('"')
            client.execute_command("EVAL", script, *rest.split())
        else:
            client.execute_command(*words.split())


@pytest.mark.parametrize("classes", ["KEA", "KEAnm", "En"])
def test_events_are_those_of_redis(events, redis_server, classes):
    switch(events[0], classes)
    theirs = Listener(redis_server, redis_server)
    ours = Listener(events[0].port, events.primary("{t}").port)
    theirs.client.config_set("notify-keyspace-events", classes)
    different = {}
    for step in STEPS:
        replies = []
        for listener in (theirs, ours):
            try:
                run(listener.client, step)
            except redis.ResponseError as error:
                replies.append(str(error))
            replies.append(listener.heard())
        if replies[0] != replies[1]:
            different[step] = replies
    theirs.close()
    ours.close()
    assert not different, "\n".join(f"{step}: {both}" for step, both in different.items())


def test_every_node_hears_of_every_key(events):
    """Once, also of what expires, and of other databases."""
    listeners = [Listener(node.port, node.port) for node in events.nodes]
    primaries = events.primaries()
    keys = [key_for(lambda slot, node=node: primaries[slot] is node) for node in events.nodes]
    client = events[0].client()
    for key in keys:
        client.set(key, 1, px=50)
    wait_until(lambda: client.dbsize() == 0)
    with redis.Redis(port=events[1].port, db=3) as other:
        other.lpush("list", 1)
        other.delete("list")
    for listener in listeners:
        listener.hear([(f"0:{event}", key) for key in keys for event in ("set", "expire", "expired")] +
                      [("3:lpush", "list"), ("3:del", "list")])
        listener.close()


def test_events_of_transactions_over_slots(events):
    listener = Listener(events[0].port, events[1].port)
    pipeline = events[2].client().pipeline()
    for key in "abcd":
        pipeline.incr(key)
    pipeline.execute()
    events[1].client().rename("a", "z")
    listener.hear([("0:incrby", key) for key in "abcd"] + [("0:rename_from", "a"), ("0:rename_to", "z")])
    listener.close()


def test_misses_and_new_keys_over_slots(events):
    """Also in slots that are only read, and none of the reads of which a command is made."""
    switch(events[0], "Enm")
    listener = Listener(events[0].port, events[1].port)
    client = events[2].client()
    client.pipeline().get("a").get("b").exists("c", "d").execute()
    client.pipeline().sadd("a", 1).sunionstore("b", "a", "c").rename("a", "b").rpoplpush("c", "d").execute()
    client.eval("redis.call('get', 'e') redis.call('copy', 'f', 'g') "
                "redis.call('lmpop', 2, 'g', 'h', 'left')", 0)
    client.set("z", 1)
    listener.hear([("0:keymiss", key) for key in "abcdcef"] + [("0:new", key) for key in "abbz"])
    listener.close()


def test_events_of_a_command_that_runs_at_its_large_input(events):
    """As in one slot, the command misses no key behind one of the wrong type."""
    client = events[2].client()
    client.sadd("large", *(f"member:{number}" for number in range(5000)))
    client.sadd("small", "member:1")
    client.set("text", 1)
    switch(events[0], "Enmsg")
    listener = Listener(events[0].port, events[1].port)
    assert client.sdiffstore("result", "large", "a", "{large}b", "a", "small") == 4999
    assert str(events[2].ask("SINTER", "c", "large", "text", "d")).startswith("WRONGTYPE")
    assert client.sinterstore("result", "e") == 0
    assert client.sinterstore("result", "f") == 0
    client.delete("small")
    listener.hear([("0:keymiss", key) for key in ("a", "a", "{large}b", "c", "e", "f")] +
                  [("0:new", "result"), ("0:sdiffstore", "result"), ("0:del", "result"), ("0:del", "small")])
    listener.close()


def test_a_command_that_a_helper_repeats_misses_once(events):
    switch(events[0], "Enm")
    listener = Listener(events[0].port, events.primary("{t}").port)
    listener.client.set("{t}large", bytes(4_000_000))
    listener.client.mget("{t}absent", "{t}large")
    listener.client.set("{t}last", 1)
    listener.hear([("0:new", "{t}large"), ("0:keymiss", "{t}absent"), ("0:new", "{t}last")])
    listener.close()


def test_a_flush_in_a_transaction_has_no_events(events):
    listener = Listener(events[0].port, events[1].port)
    client = events[2].client()
    client.pipeline().mset(dict.fromkeys("abcd", 1)).flushdb().lpush("a", 1).execute()
    client.eval("redis.call('flushall') redis.call('sadd', 'a', 1)", 0)
    listener.hear([("0:set", key) for key in "abcd"] + [("0:lpush", "a"), ("0:sadd", "a")])
    listener.close()


def test_an_aborted_transaction_over_slots_has_no_events(events):
    listener = Listener(events[0].port, events[1].port)
    client = events[2].client()
    with client.pipeline() as aborted:
        aborted.watch("z")
        client.set("z", 1)
        aborted.multi()
        for key in "abcd":
            aborted.lpush(key, 1)
        with pytest.raises(redis.WatchError):
            aborted.execute()
    client.msetnx(dict.fromkeys("abcd", 1))
    listener.hear([("0:set", key) for key in "zabcd"])
    listener.close()


def test_a_delivery_in_a_transaction_over_slots_has_no_event(events):
    listener = Listener(events[0].port, events[1].port)
    client = events[1].client()
    for key in "abcd":
        client.xgroup_create(key, "group", "0", mkstream=True)
        client.xgroup_createconsumer(key, "group", "consumer")
        client.xadd(key, {"job": 1}, "1-1")
    pipeline = client.pipeline()
    for key in "abcd":
        pipeline.xreadgroup("group", "consumer", {key: ">"}).xdel(key, "1-1")
    pipeline.execute()
    names = ("xgroup-create", "xgroup-createconsumer", "xadd", "xdel")
    listener.hear([(f"0:{name}", key) for name in names for key in "abcd"])
    listener.close()


def test_classes_are_chosen(cluster):
    switch(cluster[0], "Kl$")
    assert cluster[1].client().config_get("notify-keyspace-events") == {"notify-keyspace-events": "$lK"}
    listener = Listener(cluster[0].port, cluster.primary("{t}").port)
    for step in ("set {t}s 1", "rpush {t}l 1", "sadd {t}x 1", "del {t}s"):
        run(listener.client, step)
    assert listener.heard() == [("__keyspace@0__:{t}s", "set"), ("__keyspace@0__:{t}l", "rpush")]
    switch(cluster[0], "")
    run(listener.client, "set {t}s 1")
    switch(cluster[0], "K$")
    assert listener.heard() == []
    switch(cluster[0], "")
    listener.close()
    with pytest.raises(redis.ResponseError, match="letters of"):
        cluster[0].client().config_set("notify-keyspace-events", "Q")


# With the events of Redis 8.8, which the installed redis-server is too old to show.
NEWER_STEPS = [
    ("hsetex k fields 1 a 1", "hset"), ("hsetex k ex 100 fields 3 b 1 c 1 d 1", "hset hexpire"),
    ("hexpire k 100 fields 2 a b", "hexpire"), ("hexpire k 100 nx fields 1 a", ""),
    ("hincrbyfloat k a 1.5", "hincrbyfloat"), ("hpersist k fields 1 a", "hpersist"),
    ("hgetex k ex 100 fields 1 a", "hexpire"), ("hgetex k persist fields 1 a", "hpersist"),
    ("hexpire k 0 fields 1 a", "hdel"), ("hgetdel k fields 1 b", "hdel"),
    ("hpexpire k 1 fields 1 c", "hexpire hexpired"), ("hpexpire k 1 fields 1 d", "hexpire hexpired del"),
    ("increx k ex 100 enx", "incrby expire"), ("increx k ex 100 enx", "incrby"),
    ("increx k byfloat 1 persist", "incrbyfloat persist"), ("delex k ifeq 3", "del"),
    ("msetex 1 k v ex 100", "set expire"), ("msetex 1 k v keepttl", "set"),
    ("bitop one k k", "set"), ("del k", "del"), ("xgroup create k g 0 mkstream", "xgroup-create"),
    *((f"xadd k acked maxlen 0 {number} f v", "xadd") for number in range(1, 7)),
    ("xreadgroup group g c streams k >", "xgroup-createconsumer"), ("xdelex k acked ids 1 1", ""),
    ("xdelex k ids 2 1 2", "xdel"), ("xackdel k g ids 1 1", ""), ("xackdel k g acked ids 1 3", "xdel"),
    ("xack k g 5", ""), ("xtrim k maxlen 0 acked", "xtrim"), ("xtrim k maxlen 0 acked", ""),
    ("xadd k delref maxlen 1 7 f v", "xadd xtrim"), ("xnack k g fail ids 1 7 force", ""),
    ("xreadgroup group g c claim 9 streams k >", ""), ("xcfgset k idmp-maxsize 5", ""),
    ("xadd k idmp p a * f v", "xadd"), ("xadd k idmp p a * f v", ""), ("xidmprecord k p b 7", ""),
    ("del k", "del"),
]


def test_events_of_newer_commands(cluster, events):
    listener = Listener(cluster[0].port, cluster.primary("k").port)
    for request, names in NEWER_STEPS:
        listener.client.execute_command(*request.split())
        if names:
            listener.hear([(f"0:{name}", "k") for name in names.split()])
    listener.close()


def test_misses_of_newer_commands(events):
    switch(events[0], "Em")
    listener = Listener(events[0].port, events.primary("{t}").port)
    for step in ("hgetex {t}a fields 1 f", "hgetdel {t}b fields 1 f", "set {t}c 1 ifeq 2",
                 "xdelex {t}d ids 1 1", "delex {t}e", "delex {t}f ifeq 1", "xackdel {t}g g ids 1 1",
                 "httl {t}h fields 1 f"):
        run(listener.client, step)
    listener.hear([("0:keymiss", "{t}" + name) for name in "fgh"])
    listener.close()


def test_the_events_of_long_commands_keep_their_place(events):
    """A helper thread executes each PFADD, and the worker the commands around it."""
    port = events.primary("k").port
    listener = Listener(port, port)
    pipeline = listener.client.pipeline(transaction=False)
    for _ in range(50):
        pipeline.pfadd("k", *range(300)).delete("k").set("k", 1).delete("k")
    pipeline.execute()
    heard = []
    wait_until(lambda: heard.extend(listener.heard()) or len(heard) >= 400)
    listener.close()
    assert [event for channel, event in heard if "keyspace" in channel] == ["pfadd", "del", "set", "del"] * 50


def test_the_events_of_several_workers_are_in_the_order_of_the_changes(new_cluster):
    """Each request for the list either fills or empties it, so the events say in which order they were."""
    cluster = new_cluster(2, ["--threads", 3, "--notify-keyspace-events", "Kgl"])
    primary = cluster.primary("k")
    other = next(node for node in cluster.nodes if node is not primary)
    script = "if redis.call('DEL', KEYS[1]) == 0 then redis.call('RPUSH', KEYS[1], 1) end"
    with contextlib.ExitStack() as stack:
        subscribers = [stack.enter_context(node.raw()) for node in (primary, other)]
        writers = [stack.enter_context(primary.raw()) for _ in range(12)]
        for raw in subscribers:
            raw.command("SUBSCRIBE", "__keyspace@0__:k")
        for _ in range(100):
            for raw in writers:
                raw.send(encode("EVAL", script, 1, "k"))
        for raw in subscribers:
            assert [raw.reply()[2] for _ in range(1200)] == [b"rpush", b"del"] * 600


@pytest.mark.parametrize("setting", ["all", "own"])
def test_which_events_the_direct_port_gets(events, setting):
    """A message that a client publishes is no event, whatever its channel. Each node's message follows its
    event, so it shows that the event will not come any more."""
    table = events.primaries()
    keys = [key_for(lambda slot: table[slot] is node).encode() for node in events.nodes]
    channel = "__keyevent@0__:set"
    with contextlib.ExitStack() as stack:
        stack.callback(events[0].ask, "CONFIG", "SET", "direct-port-events", "all")
        assert events[1].ask("CONFIG", "SET", "direct-port-events", setting) == b"OK"
        plain = [stack.enter_context(node.raw()) for node in events.nodes]
        direct = [stack.enter_context(node.raw(direct=True)) for node in events.nodes]
        for subscriber in plain + direct:
            assert subscriber.command("SUBSCRIBE", channel)[0] == b"subscribe"
        for owner, key in enumerate(keys):
            assert events[0].ask("SET", key, 1) == b"OK"
            assert [subscriber.reply()[2] for subscriber in plain] == [key] * 3
            assert events[owner].ask("PUBLISH", channel, "end") == 6
            assert [subscriber.reply()[2] for subscriber in plain] == [b"end"] * 3
            for index, subscriber in enumerate(direct):
                heard = list(iter(lambda: subscriber.reply()[2], b"end"))
                assert heard == ([key] if setting == "all" or index == owner else [])
