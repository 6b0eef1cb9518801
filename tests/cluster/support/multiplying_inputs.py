"""The inputs of test_multiplying_requests.py. Every command and subcommand needs one, or a line in NOT_SENT.

For a new command, read its handler, and write down the small request that makes it do the most: an argument
repeated, a large value named often, a costly pattern or path, a huge count. A command that cannot multiply by
itself gets its largest value, since a MULTI multiplies it. Write `long` instead of `send` if the request is
too much for a worker: the test then fails if the handler does not tell the meter of that work.
"""

from input_tables import (
    ABSENT, CROWDED_STREAM, DENSE_COUNTER, FILTER, HASH, IDS, LIST, MEMBERS, MIDDLE_SET, MIDDLE_ZSET, NAMES,
    NEW, OFTEN, PLACES, SET, SIZE, STREAM, TAG, TEXT, WIDE_HASH, WIDE_LIST, WIDE_STREAM, WIDE_STRING, ZEROS,
    ZSET, library, numbered)
from multiplying_values import (
    ARRAYS, BLANKS, COSTLY_GLOB, COSTLY_LISTENER, COSTLY_REGEX, DEEP_DOCUMENT, DESCENTS, ECHOING_INDEX,
    FEW_POINTERS, FIRST_OFTEN, GREEDY_LISTENER, GREEDY_SCRIPTS, HUGE, LAYERED_FILTER, LIBRARY, LINE, LISTENER,
    LONG_GLOB, LONG_NAME, MANY_POINTERS, NEAR_MATCH, NUMBER, PAGES, PATTERN_LISTENER, POINTERS,
    SHARD_LISTENER, SLOW_SCRIPT, SLOW_STORED_SCRIPT, SMALL_HASH, SMALL_SET, SMALL_ZSET, SPARSE_COUNTER, TIMES,
    USER, VECTOR, WIDE_DOCUMENT, WIDE_FIELDS, WIDE_INDEX, WIDE_SCRIPT, WIDE_SET, WIDE_ZSET, WORDY_INDEX, each,
    expanding_dump, long, path, send)
from torc_cluster import slot_of

NOT_SENT = {
    "shutdown": "it stops the node",
    "debug|crash": "it stops the node",
    "debug|segfault": "it stops the node",
    "debug|settle": "it has no arguments, and waits for all other requests",
}

FUTURE_S = 4_000_000_000
SOME_NAMES = NAMES[:1000]
LAST_SMALL_NAME = [NAMES[99]] * 1000  # a small value is searched from its start

STRINGS = [
    *each("GET,GETDEL,GETEX,STRLEN,DIGEST,ITEM.GET,ITEM.DEL", TEXT),
    *each("APPEND,GETSET,SETNX,DELIFEQ", TEXT, "x"),
    *each("GETRANGE,SUBSTR", TEXT, 0, -1),
    *each("SETEX,PSETEX", TEXT, 100_000, "x"),
    send("SET", TEXT, "x IFDEQ 0123456789abcdef GET"),
    send("DELEX", TEXT, "IFDEQ 0123456789abcdef"),
    send("ITEM.GETEX", TEXT, b"c T1000"),
    send("ITEM.SET", TEXT, "x MP"),
    *each("MGET,ITEM.MGET,ITEM.MGETS", [TEXT] * OFTEN, make=long),
    *each("MSET,MSETNX", [NEW, "x"] * OFTEN),
    send("MSETEX", OFTEN, [NEW, "x"] * OFTEN, "EX 1000"),
    send("SETRANGE", NEW, SIZE, "x"),
    send("SETRANGE", NEW, 500 * SIZE, "x"),
    *each("INCR,DECR,INCREX,ITEM.INCR", NUMBER),
    *each("INCRBY,DECRBY", NUMBER, 1),
    send("INCRBYFLOAT", NUMBER, "1e4000"),
    send("INCRBYFLOAT", BLANKS[0], 1, error="not a valid float"),
    long("LCS", PAGES, "IDX WITHMATCHLEN"),
    long("LCS", TEXT, LINE),
    long("LCS", LINE, TEXT),
]

BITS = [
    send("SETBIT", NEW, 8 * SIZE, 1),
    send("SETBIT", NEW, 2**32 - 1, 1),
    send("BITFIELD", NEW, "SET u8", 8 * SIZE, 1),
    send("BITFIELD", NEW, [["SET u8", number * 2 * SIZE, 1] for number in range(1000)]),
    send("BITFIELD_RO", TEXT, ["GET i64 1"] * OFTEN),
    send("GETBIT", TEXT, 1),
    send("BITCOUNT", TEXT),
    send("BITPOS", ZEROS, 1),
    send("BITOP NOT", NEW, TEXT),
    long("BITOP ONE", NEW, [TEXT] * 50),
    send("PFADD", DENSE_COUNTER, SOME_NAMES),
    long("PFADD", SPARSE_COUNTER, SOME_NAMES),
    long("PFCOUNT", [DENSE_COUNTER] * OFTEN),
    long("PFCOUNT", [SPARSE_COUNTER] * 500),
    long("PFMERGE", NEW, [DENSE_COUNTER] * OFTEN),
    send("PFDEBUG GETREG", DENSE_COUNTER, times=4),
    send("PFSELFTEST", times=2),
    send("BF.RESERVE", NEW, "0.01 600000"),
    send("BF.RESERVE", NEW, "0.01 300000000"),
    send("BF.INSERT", NEW, "CAPACITY 1 EXPANSION 32768 ITEMS", SOME_NAMES[:3], times=4),
    send("BF.INSERT", NEW, "CAPACITY 600000 ITEMS x"),
    *each("BF.ADD,BF.EXISTS", LAYERED_FILTER, "x"),
    *each("BF.MADD,BF.MEXISTS", LAYERED_FILTER, ["x"] * OFTEN, make=long),
    *each("BF.CARD,BF.INFO,BF.DEBUG", LAYERED_FILTER),
    send("BF.SCANDUMP", FILTER, 1, times=400),
    send("BF.LOADCHUNK", FILTER, HUGE, "x", error="ERR"),
]

LISTS = [
    *each("LPUSH,RPUSH,LPUSHX,RPUSHX", LIST, ["x"] * OFTEN),
    *each("LPOP,RPOP", LIST, HUGE, make=long),
    long("LMPOP", OFTEN, [ABSENT] * (OFTEN - 1), LIST, "LEFT COUNT", HUGE),
    long("BLMPOP 1", OFTEN, [ABSENT] * (OFTEN - 1), LIST, "LEFT COUNT", HUGE),
    *each("BLPOP,BRPOP", [ABSENT] * OFTEN, WIDE_LIST, 1),
    send("LMOVE", WIDE_LIST, WIDE_LIST, "LEFT LEFT"),
    send("BLMOVE", WIDE_LIST, WIDE_LIST, "LEFT LEFT 1"),
    send("RPOPLPUSH", WIDE_LIST, WIDE_LIST),
    send("BRPOPLPUSH", WIDE_LIST, WIDE_LIST, 1),
    send("LINDEX", WIDE_LIST, 0),
    send("LLEN", LIST),
    send("LSET", LIST, MEMBERS // 2, "x"),
    long("LRANGE", LIST, "0 -1", times=TIMES),
    long("LINSERT", LIST, "BEFORE", NAMES[-1], "x"),
    long("LPOS", LIST, NAMES[-1], "COUNT 0"),
    long("LREM", LIST, 0, NAMES[-1]),
    long("LTRIM", LIST, "0 0"),
    *each("SORT,SORT_RO", LIST, "ALPHA", ["GET #"] * OFTEN, make=long),
    *each("SORT,SORT_RO", POINTERS, "BY nosort", [f"GET {TAG}blank*"] * 2, needs=BLANKS, make=long),
    long("SORT", POINTERS, f"BY nosort GET {TAG}blank* STORE", NEW, needs=BLANKS),
    long("SORT", FEW_POINTERS, f"BY {TAG}blank* LIMIT 0 1", needs=BLANKS, times=1),
    long("SORT", FEW_POINTERS, f"BY {TAG}blank* LIMIT 0 1 ALPHA", needs=BLANKS, times=1),
    send("SORT", MANY_POINTERS, f"BY {TAG}blank*", needs=BLANKS, times=1, error="weights of SORT"),
    long("SORT", POINTERS, "BY", LONG_NAME.name + "*"),
    long("SORT", POINTERS, "BY nosort GET", LONG_NAME.name + "*"),
]

FIELDS = ["FIELDS", 1000, SOME_NAMES]
HASHES = [
    *each("HSET,HMSET", HASH, [[name, 2] for name in SOME_NAMES]),
    send("HSETEX", HASH, "EX 1000 FIELDS 1000", [[name, 2] for name in SOME_NAMES]),
    send("HSETNX", WIDE_HASH, "f x"),
    *each("HGET,HEXISTS,HSTRLEN", WIDE_HASH, "f"),
    *each("HINCRBY,HINCRBYFLOAT", HASH, NAMES[0], 1),
    send("HLEN", HASH),
    send("HDEL", HASH, SOME_NAMES),
    *each("HGETALL,HKEYS", HASH, make=long, times=TIMES),
    send("HVALS", WIDE_HASH),
    long("HMGET", WIDE_HASH, ["f"] * OFTEN),
    send("HMGET", SMALL_HASH, LAST_SMALL_NAME),
    long("HGETEX", WIDE_HASH, "EX 1000 FIELDS 500", ["f"] * 500),
    send("HGETEX", WIDE_HASH, "FIELDS 1 f"),
    send("HGETDEL", WIDE_HASH, "FIELDS 500", ["f"] * 500),
    *each("HEXPIRE,HPEXPIRE,HEXPIREAT", HASH, FUTURE_S, FIELDS),
    send("HPEXPIREAT", SMALL_HASH, FUTURE_S * 1000, "FIELDS 1000", LAST_SMALL_NAME),
    *each("HPERSIST,HTTL,HPTTL,HEXPIRETIME,HPEXPIRETIME", HASH, FIELDS),
    long("HRANDFIELD", WIDE_HASH, -OFTEN, "WITHVALUES"),
    send("HRANDFIELD", HASH, -HUGE, error="out of range"),
    long("HSCAN", HASH, "0 COUNT", HUGE, times=TIMES),
    long("HSCAN", WIDE_FIELDS, "0 MATCH", COSTLY_GLOB, times=1),
    long("HSCAN", SMALL_HASH, "0 MATCH", LONG_GLOB, times=1),
]

SETS = [
    *each("SADD,SREM,SMISMEMBER", SET, SOME_NAMES),
    send("SMISMEMBER", SMALL_SET, LAST_SMALL_NAME),
    send("SCARD", SET),
    send("SISMEMBER", SET, "x"),
    send("SMOVE", SET, NEW, NAMES[0]),
    long("SMEMBERS", SET, times=TIMES),
    long("SPOP", SET, MEMBERS - 1),
    long("SRANDMEMBER", WIDE_SET, -OFTEN),
    long("SRANDMEMBER", SET, -SIZE, times=8),
    long("SSCAN", SMALL_SET, "0 MATCH", LONG_GLOB, times=1),
    *each("SINTER,SUNION", [MIDDLE_SET] * 20, make=long),
    *each("SINTERSTORE,SUNIONSTORE", NEW, [MIDDLE_SET] * 20, make=long),
    long("SINTERCARD 20", [MIDDLE_SET] * 20),
    send("SUNION", WIDE_SET),
    *each("SINTERSTORE,SUNIONSTORE,SDIFFSTORE", NEW, WIDE_SET),
    long("SDIFF", MIDDLE_SET, [ABSENT] * OFTEN),
    long("SDIFF", MIDDLE_SET, [SMALL_SET] * 10),
    long("SDIFFSTORE", NEW, MIDDLE_SET, [ABSENT] * OFTEN),
]

ZSETS = [
    send("ZADD", ZSET, [[1, name] for name in SOME_NAMES]),
    *each("ZREM,ZMSCORE", ZSET, SOME_NAMES),
    send("ZMSCORE", SMALL_ZSET, LAST_SMALL_NAME),
    send("ZINCRBY", ZSET, 1, NAMES[0]),
    send("ZCARD", ZSET),
    *each("ZSCORE,ZRANK,ZREVRANK", ZSET, NAMES[0]),
    send("ZCOUNT", ZSET, "-inf +inf"),
    send("ZLEXCOUNT", ZSET, "- +"),
    *each("ZRANGE,ZREVRANGE", ZSET, "0 -1", make=long, times=TIMES),
    send("ZRANGEBYSCORE", WIDE_ZSET, "-inf +inf"),
    send("ZREVRANGEBYSCORE", WIDE_ZSET, "+inf -inf"),
    send("ZRANGEBYLEX", WIDE_ZSET, "- +"),
    send("ZREVRANGEBYLEX", ZSET, "+ - LIMIT", MEMBERS - 1, HUGE),
    send("ZRANGESTORE", NEW, WIDE_ZSET, "0 -1"),
    long("ZREMRANGEBYRANK", ZSET, "1 -1"),
    long("ZREMRANGEBYSCORE", ZSET, "-inf +inf"),
    long("ZREMRANGEBYLEX", ZSET, "- +"),
    *each("ZPOPMIN,ZPOPMAX", ZSET, HUGE, make=long),
    *each("BZPOPMIN,BZPOPMAX", [ABSENT] * OFTEN, WIDE_ZSET, 1),
    *each("ZMPOP,BZMPOP 1", OFTEN, [ABSENT] * (OFTEN - 1), ZSET, "MIN COUNT", HUGE, make=long),
    long("ZRANDMEMBER", WIDE_ZSET, -OFTEN, "WITHSCORES"),
    long("ZSCAN", SMALL_ZSET, "0 MATCH", LONG_GLOB, times=1),
    *each("ZINTER,ZUNION,ZINTERCARD", 20, [MIDDLE_ZSET] * 20, make=long),
    *each("ZINTERSTORE,ZUNIONSTORE", NEW, 20, [MIDDLE_ZSET] * 20, make=long),
    *each("ZINTERSTORE,ZUNIONSTORE,ZDIFFSTORE", NEW, 1, WIDE_ZSET),
    send("ZUNION 4000", [SMALL_SET] * 20, [ABSENT] * 3980, times=2),
    long("ZDIFF 1001", MIDDLE_ZSET, [ABSENT] * 1000),
    long("ZDIFFSTORE", NEW, 1001, MIDDLE_ZSET, [ABSENT] * 1000),
]

POLYGON = ["BYPOLYGON 100", [[number % 2 * 2 - 0.5, number / 50 - 0.5] for number in range(100)]]
GEO = [
    send("GEOADD", PLACES, [["1 1", name] for name in SOME_NAMES]),
    send("GEODIST", PLACES, NAMES[:2]),
    *each("GEOPOS,GEOHASH", PLACES, SOME_NAMES),
    *each("GEORADIUS,GEORADIUS_RO", PLACES, "0 0 1000 km WITHCOORD COUNT 5000", make=long, times=1),
    *each("GEORADIUSBYMEMBER,GEORADIUSBYMEMBER_RO", PLACES, NAMES[0], "1000 km COUNT 1", make=long),
    long("GEOSEARCH", PLACES, POLYGON, "COUNT 1", times=1),
    long("GEOSEARCHSTORE", NEW, PLACES, "FROMLONLAT 0 0 BYBOX 1000 1000 km", times=1),
]

SOME_IDS = ["IDS", OFTEN, IDS[:OFTEN]]
STREAMS = [
    send("XADD", STREAM, "*", ["f v"] * OFTEN),
    long("XADD", STREAM, "ACKED MAXLEN 0 * f v"),
    long("XTRIM", STREAM, "MAXLEN 0 DELREF"),
    send("XTRIM", CROWDED_STREAM, "MAXLEN 0 DELREF"),
    send("XLEN", STREAM),
    send("XRANGE", WIDE_STREAM, "- +"),
    long("XREVRANGE", STREAM, "+ -", times=TIMES),
    long("XREAD STREAMS", [WIDE_STREAM] * OFTEN, [0] * OFTEN),
    long("XREADGROUP GROUP g c STREAMS", [WIDE_STREAM] * OFTEN, [0] * OFTEN),
    long("XREADGROUP GROUP g d CLAIM 0 STREAMS", STREAM, ">"),
    long("XCLAIM", WIDE_STREAM, "g d 0", ["1-0"] * OFTEN),
    send("XREADGROUP GROUP g c STREAMS", WIDE_STREAM, 0),
    send("XCLAIM", WIDE_STREAM, "g d 0 1-0"),
    send("XAUTOCLAIM", WIDE_STREAM, "g d 0 0"),
    long("XAUTOCLAIM", STREAM, "g d 0 0 JUSTID COUNT", SIZE),
    send("XACK", STREAM, "g", IDS[:OFTEN]),
    send("XDEL", STREAM, IDS[:OFTEN]),
    long("XDELEX", CROWDED_STREAM, "DELREF", SOME_IDS),
    long("XACKDEL", CROWDED_STREAM, "g ACKED", SOME_IDS),
    send("XNACK", STREAM, "g FAIL", SOME_IDS),
    long("XPENDING", STREAM, "g - +", HUGE),
    send("XPENDING", CROWDED_STREAM, "g"),
    send("XSETID", STREAM, f"{HUGE}-0"),
    send("XCFGSET", STREAM, "IDMP-MAXSIZE 10000"),
    send("XIDMPRECORD", STREAM, "producer message 1-0"),
    send("XGROUP CREATE", STREAM, NEW, 0),
    send("XGROUP SETID", STREAM, "g 0"),
    send("XGROUP CREATECONSUMER", CROWDED_STREAM, "g", NEW),
    long("XGROUP DELCONSUMER", STREAM, "g c"),
    send("XGROUP DESTROY", STREAM, "g"),
    send("XINFO CONSUMERS", CROWDED_STREAM, "g", times=4),
    send("XINFO GROUPS", CROWDED_STREAM, times=4),
    send("XINFO STREAM", WIDE_STREAM),
    long("XINFO STREAM", STREAM, "FULL COUNT 0", times=1),
]

DOCUMENTS = [
    *each("JSON.GET,JSON.RESP", WIDE_DOCUMENT, "$"),
    *each("JSON.GET,JSON.RESP,JSON.OBJKEYS", WIDE_DOCUMENT, FIRST_OFTEN, make=long),
    long("JSON.GET", WIDE_DOCUMENT, numbered(b"$[0:1%d]")),
    long("JSON.GET", ARRAYS, "INDENT", b" " * 10_000, "$"),
    long("JSON.MGET", [WIDE_DOCUMENT] * OFTEN, "$"),
    long("JSON.GET", NEAR_MATCH, COSTLY_REGEX, times=1),
    long("JSON.TYPE", DEEP_DOCUMENT, DESCENTS),
    *each("JSON.ARRLEN,JSON.OBJLEN,JSON.DEBUG MEMORY,JSON.DEL,JSON.FORGET,JSON.CLEAR", ARRAYS, "$..*",
          make=long),
    send("JSON.DEBUG MEMORY", WIDE_DOCUMENT, FIRST_OFTEN, times=4),
    send("JSON.STRLEN", WIDE_STRING, path("$[", ",".join(["0"] * 100), "]"), times=2),
    long("JSON.ARRINDEX", ARRAYS, "$..* 2"),
    *each("JSON.SET,JSON.MERGE,JSON.MSET,JSON.ARRAPPEND", ARRAYS, "$[*]", b'"%s"' % (b"x" * 10_000),
          make=long),
    long("JSON.ARRINSERT", ARRAYS, "$[*] 0", [1] * OFTEN),
    long("JSON.STRAPPEND", ARRAYS, "$[*][2]", b'"%s"' % (b"x" * 10_000)),
    long("JSON.MSET", [ARRAYS, "$[*][0] 2"] * 4, times=1),
    long("JSON.ARRPOP", ARRAYS, "$[*] 0"),
    long("JSON.ARRTRIM", ARRAYS, "$[*] 1 1"),
    long("JSON.TOGGLE", ARRAYS, "$[*][1]"),
    *each("JSON.NUMINCRBY,JSON.NUMMULTBY,JSON.NUMPOWBY", ARRAYS, "$[*][0] 2", make=long),
]

SEARCHES = [
    send("FT.SEARCH", ECHOING_INDEX, b'"%s"' % (b"x " * 16), "NOCONTENT"),
    send("FT.SEARCH", WORDY_INDEX, b"w1* " * 200, "NOCONTENT"),
    send("FT.SEARCH", WORDY_INDEX, b"*=>[KNN 10000 @v $v EF_RUNTIME 4096]", "PARAMS 2 v", VECTOR,
         "DIALECT 2"),
    send("FT.SEARCH", WIDE_INDEX, "* RETURN 720", [["f AS", name] for name in NAMES[:240]], times=2),
    send("FT.AGGREGATE", WIDE_INDEX, "* LOAD 720", [["@f AS", name] for name in NAMES[:240]], times=2),
    send("FT.AGGREGATE", WIDE_INDEX, "* LOAD 1 @f", [["APPLY format('%s%s',@f,@f) AS f"]] * 12, times=2),
    send("FT.AGGREGATE", WIDE_INDEX, "* LOAD 1 @f GROUPBY 0",
         [["REDUCE FIRST_VALUE 3 @f BY @f AS", name] for name in NAMES[:120]], times=2),
    send("FT.TAGVALS", WORDY_INDEX, "k"),
    send("FT.INFO", WORDY_INDEX),
    send("FT._LIST"),
    send("TORC.FT.COMPARE", WORDY_INDEX, b"x" * 60_000, error="invalid definition"),
    send("FT.CREATE made PREFIX 128", NAMES[:128], "SCHEMA", [[name, "TEXT"] for name in NAMES[:32]],
         undo=["FT.DROPINDEX made"]),
    send("FT.ALTER", WORDY_INDEX, "SCHEMA ADD", [[name, "TAG"] for name in NAMES[:200]], times=2),
    *each("FT.ALIASADD,FT.ALIASUPDATE", "alias", WIDE_INDEX, times=2),
    send("FT.ALIASDEL alias", error="lias"),
    send("FT.DROPINDEX", WORDY_INDEX, "DD"),
    send("FT.DROP absent", error="Unknown Index"),
]

KEYS = [
    *each("DEL,UNLINK,EXISTS,TOUCH,WATCH", [SET] * OFTEN),
    *each("EXPIRE,PEXPIRE,EXPIREAT,PEXPIREAT", SET, FUTURE_S),
    *each("TTL,PTTL,EXPIRETIME,PEXPIRETIME,PERSIST,TYPE,OBJECT ENCODING,OBJECT REFCOUNT", SET),
    send("OBJECT FREQ", SET),
    send("OBJECT IDLETIME", SET, error="not tracked"),
    send("MEMORY USAGE", SET, "SAMPLES 0"),
    *each("DUMP,DEBUG OBJECT", TEXT),
    send("COPY", TEXT, NEW),
    send("COPY", TEXT, NEW, "DB 1", undo=["SELECT 1", "FLUSHDB", "SELECT 0"]),
    send("MOVE", SET, 1, undo=["SELECT 1", "FLUSHDB", "SELECT 0"]),
    *each("RENAME,RENAMENX", SET, SET),
    send("RENAME", TEXT, "elsewhere", times=1, undo=["DEL elsewhere"]),
    *each("RESTORE,RESTORE-ASKING", NEW, 0, expanding_dump(SIZE)),
    # One is far from the largest value that a node can hold, which varies with the overhead.
    long("RESTORE", NEW, 0, expanding_dump(3 * SIZE), times=50),
    long("KEYS", COSTLY_GLOB, needs=[LONG_NAME]),
    long("KEYS", LONG_GLOB[:200] + b"]*", times=1),
    send("KEYS *", needs=[LONG_NAME]),
    long("SCAN 0 MATCH", COSTLY_GLOB, "COUNT", HUGE, needs=[LONG_NAME]),
    long("CLUSTERSCAN", "0 MATCH", COSTLY_GLOB, "SLOT", slot_of(TAG), "COUNT", HUGE, needs=[LONG_NAME]),
    *each("DBSIZE,RANDOMKEY"),
    *each("FLUSHALL,FLUSHDB", times=2),
    send("ITEM.FLUSH 0", error="only the memcached port"),
    send("SWAPDB 1 2", times=2),
    send("TORC.LOCK", NEW, "owner 1000"),
    send("TORC.UNLOCK", TEXT, "owner", error="no lock"),
    send("TORC.ONCE", "1" * 32, "1 0 0 SETBIT", NEW, 2**32 - 1, 1),
]

SCRIPTS = [
    *(long("EVAL", text, 1, TEXT) for text in GREEDY_SCRIPTS),
    long("EVAL_RO", SLOW_SCRIPT, 1, TEXT),
    *each("EVALSHA,EVALSHA_RO", SLOW_STORED_SCRIPT, 1, TEXT, make=long),
    long("FCALL f0 1", TEXT, needs=[LIBRARY]),
    long("FCALL_RO f1 1", TEXT, needs=[LIBRARY]),
    send("SCRIPT LOAD", b"return " + b"1+" * 20_000 + b"1", undo=["SCRIPT FLUSH"]),
    send("SCRIPT EXISTS", [WIDE_SCRIPT] * 1000),
    send("SCRIPT SHOW", WIDE_SCRIPT, times=TIMES),
    send("SCRIPT FLUSH", needs=[WIDE_SCRIPT]),
    send("FUNCTION LOAD", library(b"greedy", b"") + b"local t = 'x' for i = 1, 28 do t = t .. t end", times=1,
         error="Error registering", undo=["FUNCTION FLUSH"]),
    send("FUNCTION LOAD", library(b"many", *[b""] * 500), times=2, undo=["FUNCTION FLUSH"]),
    long("FUNCTION LIST WITHCODE LIBRARYNAME", COSTLY_GLOB, needs=[LIBRARY]),
    *each("FUNCTION DUMP,FUNCTION STATS,FUNCTION FLUSH", needs=[LIBRARY]),
    send("FUNCTION DELETE", LIBRARY),
    send("FUNCTION RESTORE x", error="payload"),
    *each("SCRIPT KILL,FUNCTION KILL", error="NOTBUSY"),
    *each("MULTI,UNWATCH,SCRIPT DEBUG NO"),
    *each("EXEC,DISCARD", error="without MULTI"),
]

MESSAGES = [
    *each("SUBSCRIBE,UNSUBSCRIBE,PSUBSCRIBE,PUNSUBSCRIBE", SOME_NAMES),
    *each("SSUBSCRIBE,SUNSUBSCRIBE", numbered(TAG.encode() + b"%d")),
    send("PUBLISH", LONG_NAME.name, "x", needs=[PATTERN_LISTENER], times=2),
    send("PUBLISH", LONG_NAME.name, "x", needs=[COSTLY_LISTENER], times=2),
    send("PUBLISH c", b"x" * 60_000, needs=[GREEDY_LISTENER], times=2),
    send("SPUBLISH", LONG_NAME.name, "x", needs=[SHARD_LISTENER]),
    long("PUBSUB CHANNELS", COSTLY_GLOB, needs=[LISTENER]),
    long("PUBSUB SHARDCHANNELS", COSTLY_GLOB, needs=[SHARD_LISTENER]),
    *each("PUBSUB NUMSUB,PUBSUB SHARDNUMSUB", ["c"] * OFTEN),
    send("PUBSUB NUMPAT", needs=[GREEDY_LISTENER]),
]

CLIENTS = [
    *each("PING,ECHO", b"x" * 60_000),
    *each("CLIENT LIST,CLIENT KILL", "ID", [HUGE] * OFTEN),
    send("CLIENT TRACKING ON BCAST", [["PREFIX", name] for name in SOME_NAMES]),
    send("CLIENT CAPA", ["redirect"] * OFTEN),
    send("CLIENT CACHING YES", error="tracking"),
    send("HELLO 2", ["SETNAME x"] * OFTEN),
    send("AUTH", USER, b"x" * 60_000),
    *each("CLIENT GETNAME,CLIENT GETREDIR,CLIENT ID,CLIENT INFO,CLIENT MAINT_NOTIFICATIONS OFF,"
          "CLIENT NO-EVICT ON,CLIENT NO-TOUCH ON,CLIENT PAUSE 0,CLIENT UNPAUSE,CLIENT PIPELINE-ORDER,"
          "CLIENT REPLY ON,CLIENT SETINFO LIB-NAME x,CLIENT SETNAME x,CLIENT TRACKINGINFO,CLIENT UNBLOCK 1,"
          "ASKING,READONLY,READWRITE,RESET,QUIT,SELECT 1,WAIT 0 0,WAITAOF 0 0 0,MONITOR,ITEM.NOOP,"
          "ITEM.CLUSTER"),
]

USERS = [
    send("ACL SETUSER made", ["+@all -@write"] * OFTEN, undo=["ACL DELUSER made"]),
    send("ACL DELUSER", SOME_NAMES),
    send("ACL DRYRUN", USER, "GET", LONG_NAME.name),
    send("ACL GETUSER", USER),
    *each("ACL LIST,ACL USERS,ACL WHOAMI,ACL CAT read,ACL GENPASS 4096", needs=[USER]),
    send("ACL LOG", HUGE),
    *each("ACL LOAD,ACL SAVE", error="ACL file"),
    send("TORC.SEED user", "0" * 64, error="WRONGPASS"),
    send("TORC.LIMIT SET PREFIX limited 1000", undo=["TORC.LIMIT DEL PREFIX limited"]),
    *each("TORC.LIMIT LIST,TORC.LIMIT DEL PREFIX limited"),
]

NODE_ID = "0" * 40
SERVER = [
    *each("COMMAND,COMMAND DOCS,COMMAND INFO,COMMAND COUNT"),
    *each("COMMAND DOCS,COMMAND INFO", ["client"] * 7000, make=long, times=1, error="each command once"),
    long("COMMAND LIST FILTERBY PATTERN", LONG_GLOB, times=1),
    *each("COMMAND GETKEYS,COMMAND GETKEYSANDFLAGS", "DEL", ["k"] * OFTEN),
    long("CONFIG GET", [LONG_GLOB[:20] + b"]*"] * 100, ["*"] * 100),
    send("CONFIG SET", ["maxclients 100"] * OFTEN, error="uplicate"),
    send("CONFIG REWRITE", error="not supported"),
    send("INFO", ["everything"] * OFTEN),
    send("INFO everything"),
    send("INFO", ["prefixes"] * OFTEN),
    long("INFO prefixes", times=4),
    *each("LATENCY HISTOGRAM,LATENCY RESET", ["client"] * OFTEN),
    *each("SLOWLOG GET -1,SLOWLOG LEN,SLOWLOG RESET,COMMANDLOG GET -1 SLOW,COMMANDLOG LEN SLOW,"
          "COMMANDLOG RESET SLOW,LATENCY DOCTOR,LATENCY LATEST,LATENCY HISTORY command,CONFIG RESETSTAT,"
          "MEMORY DOCTOR,MEMORY MALLOC-STATS,MEMORY PURGE,MEMORY STATS,ITEM.STATS,TIME,LASTSAVE,ROLE,"
          "MODULE LIST,REPLICAOF NO ONE,SLAVEOF NO ONE,HOTKEYS GET,HOTKEYS STOP,HOTKEYS RESET"),
    send("LATENCY GRAPH command", error="No samples"),
    send("LOLWUT VERSION 5", HUGE, HUGE, HUGE),
    send("HOTKEYS START METRICS 2 CPU NET COUNT 64 SAMPLE 1", undo=["HOTKEYS STOP", "HOTKEYS RESET"]),
    *each("DEBUG LOG", b"x" * 60_000),
    send("DEBUG ERROR", b"x" * 60_000, error="xxx"),
    *each("DEBUG COMPRESS-ALL 0,DEBUG PROTOCOL map,DEBUG REQUESTS,DEBUG SET-ACTIVE-EXPIRE 1,DEBUG SLEEP 0"),
    *each("DEBUG OVERHEAD,DEBUG WORKERS"),
    send("DEBUG FLASH-ALL 0", error="no --flash-dir"),
    send("DEBUG DAMAGE", ABSENT, error="does not hold"),
    *each("SAVE,BGSAVE,BGREWRITEAOF,TORC.RECOVER ACCEPT-LOSS", error="persistence is off"),
    send("TORC.RESCUE", error="reaches a majority"),
    send("CLUSTER SLOT-STATS SLOTSRANGE 0 16383", times=2),
    send("CLUSTER GETKEYSINSLOT", slot_of(TAG), HUGE, needs=[LONG_NAME]),
    send("CLUSTER KEYSLOT", LONG_NAME.name),
    *each("CLUSTER COUNTKEYSINSLOT 0,CLUSTER INFO,CLUSTER LINKS,CLUSTER MYID,CLUSTER MYSHARDID,CLUSTER NODES,"
          "CLUSTER SHARDS,CLUSTER SLOTS,TORC.VIEW,TORC.GROUP LIST,TORC.TENANT LIST"),
    *each("CLUSTER COUNT-FAILURE-REPORTS,CLUSTER FORGET,CLUSTER REPLICAS,CLUSTER SLAVES", NODE_ID,
          error="Unknown node"),
    # Valid ones would start to move keys, which goes on after the reply.
    send("TORC.GROUP ADD made PREFIXES", SOME_NAMES, error="250 prefixes"),
    send("TORC.GROUP SIZE made", SOME_NAMES[:16]),
    send("TORC.GROUP REMOVE made"),
    send("TORC.TENANT SET made", ["PREFIX", "p:"] * 1000, error="given twice"),
    send("TORC.TENANT SIZE made PREFIX p:"),
    send("TORC.TENANT REMOVE made", error="no tenant"),
    send("TORC.RING CHANGE", "1" * 16, [NODE_ID, "REMOVE"] * 1000, error="0000"),
    send("TORC.RING COPIES", "1" * 16, 4, error="ring"),
    send("TORC.RING PIN", "1" * 16, [1, NODE_ID] * 1000, error="0000"),
    send("TORC.RING CANCEL", "1" * 16, error="no ring change"),
    *each("TORC.CHECK START,TORC.CHECK STATUS"),
]

# These only reply with a fixed text.
CONSTANT = [
    *each("ACL,CLIENT,CLUSTER,COMMAND,COMMANDLOG,CONFIG,DEBUG,FUNCTION,HOTKEYS,JSON.DEBUG,LATENCY,MEMORY,"
          "MODULE,OBJECT,PUBSUB,SCRIPT,SENTINEL,SLOWLOG,TORC.GROUP,TORC.LIMIT,TORC.TENANT,XGROUP,XINFO",
          "HELP"),
    *each("FAILOVER,MIGRATE host 1 key 0 0,MODULE LOAD x,MODULE LOADEX x,MODULE UNLOAD x,PSYNC ? -1,SYNC,"
          "CLUSTER ADDSLOTS 1,CLUSTER ADDSLOTSRANGE 1 2,CLUSTER BUMPEPOCH,CLUSTER DELSLOTS 1,"
          "CLUSTER DELSLOTSRANGE 1 2,CLUSTER FLUSHSLOTS,CLUSTER MEET host 1,"
          "CLUSTER REPLICATE x,CLUSTER RESET,CLUSTER SET-CONFIG-EPOCH 1,CLUSTER SETSLOT 1 STABLE,"
          "CLUSTER SAVECONFIG", error="is not supported"),
    send("CLUSTER FAILOVER", error="to a replica"),
    send("REPLCONF"),
]

SENTINELS = [
    *each("SENTINEL CKQUORUM,SENTINEL GET-MASTER-ADDR-BY-NAME,SENTINEL GET-PRIMARY-ADDR-BY-NAME,"
          "SENTINEL MASTER,SENTINEL PRIMARY,SENTINEL REPLICAS,SENTINEL SLAVES,SENTINEL SENTINELS",
          "mymaster"),
    *each("SENTINEL MASTERS,SENTINEL PRIMARIES,SENTINEL MYID,SENTINEL PENDING-SCRIPTS"),
    send("SENTINEL INFO-CACHE", ["mymaster"] * OFTEN),
    long("SENTINEL CONFIG GET", [LONG_GLOB] * 10),
    *each("SENTINEL FLUSHCONFIG,SENTINEL IS-MASTER-DOWN-BY-ADDR host 1 1 *,SENTINEL RESET *,"
          "SENTINEL IS-PRIMARY-DOWN-BY-ADDR host 1 1 *"),
    *each("SENTINEL DEBUG,SENTINEL FAILOVER x,SENTINEL MONITOR x host 1 1,SENTINEL REMOVE x,"
          "SENTINEL SET x y z,SENTINEL SIMULATE-FAILURE x", error="is not supported"),
]

INPUTS = [*STRINGS, *BITS, *LISTS, *HASHES, *SETS, *ZSETS, *GEO, *STREAMS, *DOCUMENTS, *SEARCHES, *KEYS,
          *SCRIPTS, *MESSAGES, *CLIENTS, *USERS, *SERVER, *CONSTANT, *SENTINELS]
