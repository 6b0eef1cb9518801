"""The rows of the survey: for each family of commands, a small and a large input.

A row has the commands of one operation, and those that first write its keys. In both:

    ;            separates commands
    |            the client waits for all replies before it sends more
    #            the number of the operation, from 100000. A command of the setup is sent for each number
    <64>, <4KB>  a value of that size
    <NAME>       a text of survey_scripts.py; <sha:NAME> is its SHA-1
    <dump:KEY>   the server's DUMP of that key
    <cursor>     the command is repeated with each cursor of a whole scan

An operation must leave its keys as it has found them, or have the tag CONSUMES.
"""

import dataclasses
import enum


class Tag(enum.Flag):
    NONE = 0
    # The stages in which a row runs besides that of one node.
    THREE = enum.auto()
    DISK = enum.auto()
    TLS = enum.auto()
    # Many applications send it, so it trains the optimized node.
    COMMON = enum.auto()
    # Work that sharding makes dearer. The report marks these rows.
    OVER_SLOTS = enum.auto()
    ALL_KEYS = enum.auto()
    # The number of lines in its replies differs between servers, or from time to time.
    VARIES = enum.auto()
    # The setup is repeated before each round, and a round sends each operation once.
    CONSUMES = enum.auto()
    # Each operation has a new connection.
    CONNECTS = enum.auto()


THREE, DISK, TLS, COMMON = Tag.THREE, Tag.DISK, Tag.TLS, Tag.COMMON
OVER_SLOTS, ALL_KEYS = Tag.OVER_SLOTS, Tag.ALL_KEYS
VARIES, CONSUMES, CONNECTS = Tag.VARIES, Tag.CONSUMES, Tag.CONNECTS


@dataclasses.dataclass(frozen=True)
class Shape:
    clients: int = 4
    pipeline: int = 32  # operations
    numbers: int = 512  # for which # stands


@dataclasses.dataclass(frozen=True)
class Row:
    label: str
    operation: str
    setup: str = ""
    tags: Tag = Tag.NONE
    shape: Shape = Shape()
    partner: str = ""  # as many other clients send this, just after the operation
    listeners: int = 0  # further clients, which send `listen` once, and then only read
    listen: str = ""


def each(count: int, text: str) -> str:
    """Repeats the text. In it @ counts from 0, and % takes the same numbers in a scattered order."""
    return " ".join(text.replace("@", str(number)).replace("%", str(number * 7919 % count))
                    for number in range(count))


LONE = Shape(pipeline=1, numbers=128)
CROWD = Shape(clients=64, pipeline=1)
MEDIUM = Shape(pipeline=8, numbers=32)  # for an operation of tens of microseconds
HEAVY = Shape(clients=1, pipeline=1, numbers=1)  # for one of milliseconds
WIDE = Shape(numbers=100_000)  # more keys than the processor's caches hold

STRING = "SET key:# <64>"
SIZES = {"4 KB": Shape(numbers=128), "20 KB": Shape(pipeline=8, numbers=64),
         "100 KB": Shape(pipeline=2, numbers=16), "1 MB": Shape(pipeline=1, numbers=8)}


def sized(size: str, tags: Tag) -> list[Row]:
    write = f"SET key:# <{size.replace(' ', '')}>"
    return [Row(f"`GET` of {size}", "GET key:#", write, tags & ~DISK, SIZES[size]),
            Row(f"`SET` of {size}", write, "", tags, SIZES[size])]


STRINGS = [
    Row("`GET`", "GET key:#", STRING, COMMON | THREE | TLS),
    Row("`GET`, no pipeline", "GET key:#", STRING, COMMON | THREE | TLS, LONE),
    Row("`GET` among 100 000 keys", "GET key:#", STRING, shape=WIDE),
    Row("`GET` of a missing key", "GET key:#", "", COMMON),
    Row("`SET`", STRING, "", COMMON | THREE | DISK | TLS),
    Row("`SET`, no pipeline", STRING, "", COMMON | THREE | DISK | TLS, LONE),
    Row("`SET` among 100 000 keys", STRING, shape=WIDE),
    Row("`SET EX`", "SET key:# <64> EX 3600", "", COMMON | THREE | DISK),
    Row("`SET NX PX`, `DEL`", "SET lock:# <32> NX PX 30000; DEL lock:#", "", COMMON | THREE | DISK),
    Row("`SETEX` of 1 KB", "SETEX key:# 3600 <1KB>", "", COMMON | DISK),
    Row("`GETEX`", "GETEX key:# EX 3600", STRING, COMMON),
    Row("`GETSET`", "GETSET key:# <64>", STRING),
    Row("`SET`, `GETDEL`", "SET key:# <64>; GETDEL key:#"),
    *sized("4 KB", COMMON | THREE | DISK | TLS),
    *sized("20 KB", COMMON | THREE),
    *sized("100 KB", THREE | DISK | TLS),
    *sized("1 MB", THREE),
    Row("`MGET` of 10", "MGET " + each(10, "{#}:@"), "MSET " + each(10, "{#}:@ <64>"), COMMON | THREE),
    Row("`MSET` of 10", "MSET " + each(10, "{#}:@ <64>"), "", COMMON | DISK),
    Row("`INCR`", "INCR count:#", "", COMMON | THREE | DISK),
    Row("`INCR`, `EXPIRE`", "INCR count:#; EXPIRE count:# 60", "", COMMON),
    Row("`INCRBYFLOAT`", "INCRBYFLOAT sum:# 0.25"),
    Row("`SET`, `APPEND` to 64 bytes", "SET key:# <64>; APPEND key:# <32>"),
    Row("`APPEND` to 1 MB", "APPEND log #:a-line-of-a-log-that-has-about-fifty-bytes", "SET log <1MB>",
        CONSUMES | THREE | DISK, Shape(numbers=2048)),
    Row("`SETRANGE` in 1 KB", "SETRANGE key:# 500 <100>", "SET key:# <1KB>"),
    Row("`SETRANGE` in 4 MB", "SETRANGE file # <100>", "SET file <4MB>", shape=MEDIUM),
    Row("`GETRANGE` of 100 bytes in 1 MB", "GETRANGE file 500000 500099", "SET file <1MB>"),
    Row("`LCS` of 2 x 200 bytes", "LCS {t}a {t}b", "MSET {t}a <200> {t}b <201>", shape=HEAVY),
]

BITMAPS = "SET {t}a <1MB>; SET {t}b <1MB>; SET {t}c <1MB>"
VISITORS = "PFADD {t}a " + each(20_000, "user:@") + "; PFADD {t}b " + each(20_000, "guest:@")

BITS = [
    Row("`SETBIT`, `GETBIT`", "SETBIT flags:# 100 1; GETBIT flags:# 7"),
    Row("`SETBIT` in 1 MB", "SETBIT {t}a # 1", BITMAPS),
    Row("`BITFIELD`", "BITFIELD counts:# INCRBY u16 32 1 GET u8 0"),
    Row("`BITCOUNT` of 1 KB", "BITCOUNT key:#", "SET key:# <1KB>"),
    Row("`BITCOUNT` of 1 MB", "BITCOUNT {t}a", BITMAPS, shape=HEAVY),
    Row("`BITPOS` in 1 MB", "BITPOS flags 1", "SETBIT flags 8000000 1", shape=HEAVY),
    Row("`BITOP OR` of 3 x 1 MB", "BITOP OR {t}all {t}a {t}b {t}c", BITMAPS, shape=HEAVY),
    Row("`PFADD` to 100", "PFADD seen:# user:#", "PFADD seen:# " + each(100, "user:@")),
    Row("`PFADD`, `PFCOUNT` of 20 000", "PFADD {t}a user:#; PFCOUNT {t}a", VISITORS),
    Row("`PFMERGE` of 2 x 20 000", "PFMERGE {t}all {t}a {t}b", VISITORS, shape=MEDIUM),
]

FIELDS = each(20_000, "field:@ value:@")
HASH = "HSET hash:# " + each(12, "field:@ value:@")
HASH_100 = "HSET hash:# " + each(100, "field:@ value:@")
LARGE_HASH = "HSET hash " + FIELDS

HASHES = [
    Row("`HGET`", "HGET hash:# field:7", HASH, COMMON | THREE),
    Row("`HGET` among 20 000", "HGET hash field:7777", LARGE_HASH),
    Row("`HSET`", "HSET hash:# field:7 <32>", HASH, COMMON | THREE | DISK),
    Row("`HSET` of 12 new fields, `DEL`", HASH + "; DEL hash:#", "", COMMON | DISK),
    Row("`HSET`, `HDEL` among 20 000", "HSET hash new:# <32>; HDEL hash new:#", LARGE_HASH, COMMON),
    Row("`HMGET` of 5", "HMGET hash:# " + each(5, "field:@"), HASH, COMMON),
    Row("`HINCRBY`", "HINCRBY hash:# visits 1", HASH, COMMON | DISK),
    Row("`HINCRBYFLOAT`", "HINCRBYFLOAT hash:# sum 0.25", HASH),
    Row("`HGETALL` of 12", "HGETALL hash:#", HASH, COMMON | THREE | TLS),
    Row("`HGETALL` of 100", "HGETALL hash:#", HASH_100, COMMON, MEDIUM),
    Row("`HGETALL` of 20 000", "HGETALL hash", LARGE_HASH, THREE, HEAVY),
    Row("`HSCAN` of 20 000", "HSCAN hash <cursor> COUNT 1000", LARGE_HASH, VARIES, HEAVY),
    Row("`HRANDFIELD` of 10 among 20 000", "HRANDFIELD hash 10", LARGE_HASH),
    Row("`HEXPIRE`, `HTTL`", "HEXPIRE hash:# 3600 FIELDS 1 field:7; HTTL hash:# FIELDS 1 field:7", HASH),
]

LIST = "RPUSH list:# " + each(20, "item:@")
LARGE_LIST = "RPUSH list " + each(20_000, "item:@")

LISTS = [
    Row("`LPUSH`, `RPOP`", "LPUSH list:# <64>; RPOP list:#", LIST, COMMON | THREE | DISK),
    Row("`LPUSH`, `RPOP` among 20 000", "LPUSH list <64>; RPOP list", LARGE_LIST, COMMON),
    Row("`LPUSH`, `RPOP` of 1 KB", "LPUSH list:# <1KB>; RPOP list:#", "", COMMON),
    Row("`RPUSH`, `LPOP` of 100", "RPUSH list:# " + each(100, "item:@") + "; LPOP list:# 100", shape=MEDIUM),
    Row("`LPUSH`, `LTRIM`", "LPUSH list:# <32>; LTRIM list:# 0 19", LIST, COMMON | DISK),
    Row("`LRANGE` of 20", "LRANGE list:# 0 -1", LIST, COMMON | THREE),
    Row("`LRANGE` of 20 000", "LRANGE list 0 -1", LARGE_LIST, shape=HEAVY),
    Row("`LINDEX`, `LSET` among 20 000", "LINDEX list 10000; LSET list 10000 item:10000", LARGE_LIST),
    Row("`LPOS` among 20 000", "LPOS list item:10000", LARGE_LIST, shape=HEAVY),
    Row("`LINSERT`, `LREM` among 20 000", "LINSERT list BEFORE item:10000 new; LREM list 1 new", LARGE_LIST,
        shape=HEAVY),
    Row("`LPUSH`, `LREM` of the first of 20 000", "LPUSH list job:#; LREM list 1 job:#", LARGE_LIST),
    Row("`LPUSH`, `LMOVE`, `LREM`",
        "LPUSH {#}:wait job; LMOVE {#}:wait {#}:active RIGHT LEFT; LREM {#}:active 1 job", "",
        COMMON | THREE),
    Row("`BRPOP` that waits, `LPUSH`", "BRPOP queue:# 0", "", COMMON | THREE, LONE, "LPUSH queue:# <64>"),
    Row("`SORT` of 20", "SORT list:# ALPHA", LIST),
    Row("`SORT` of 5 000 numbers", "SORT list LIMIT 0 100", "RPUSH list " + each(5000, "%"), shape=HEAVY),
]

SET = "SADD set:# " + each(20, "member:@")
MEMBERS = each(20_000, "member:@")
LARGE_SET = "SADD set " + MEMBERS
TWO_SETS = "SADD {#}:a " + each(30, "word:@") + "; SADD {#}:b " + each(30, "word:1@")
TWO_LARGE_SETS = "SADD {t}a " + each(5000, "word:@") + "; SADD {t}b " + each(5000, "word:1@")

SETS = [
    Row("`SADD`, `SREM`", "SADD set:# new; SREM set:# new", SET, COMMON | THREE | DISK),
    Row("`SADD`, `SREM` among 20 000", "SADD set new:#; SREM set new:#", LARGE_SET, COMMON),
    Row("`SADD` of 100 integers, `DEL`", "SADD set:# " + each(100, "%") + "; DEL set:#", shape=MEDIUM),
    Row("`SISMEMBER`", "SISMEMBER set:# member:7", SET, COMMON),
    Row("`SMISMEMBER` of 10 among 20 000", "SMISMEMBER set " + each(10, "member:@77"), LARGE_SET),
    Row("`SMEMBERS` of 20", "SMEMBERS set:#", SET, COMMON | THREE),
    Row("`SMEMBERS` of 20 000", "SMEMBERS set", LARGE_SET, shape=HEAVY),
    Row("`SADD`, `SPOP` among 20 000", "SADD set new:#; SPOP set", LARGE_SET, CONSUMES, Shape(numbers=4096)),
    Row("`SRANDMEMBER` of 10 among 20 000", "SRANDMEMBER set 10", LARGE_SET),
    Row("`SINTER` of 2 x 30", "SINTER {#}:a {#}:b", TWO_SETS),
    Row("`SINTER` of 2 x 5 000", "SINTER {t}a {t}b", TWO_LARGE_SETS, shape=HEAVY),
    Row("`SUNIONSTORE` of 2 x 5 000", "SUNIONSTORE {t}all {t}a {t}b", TWO_LARGE_SETS, shape=HEAVY),
    Row("`SDIFF` of 2 x 5 000", "SDIFF {t}a {t}b", TWO_LARGE_SETS, shape=HEAVY),
]

SCORES = each(20_000, "% member:@")
ZSET = "ZADD zset:# " + each(20, "17000000%.5 member:@")
LARGE_ZSET = "ZADD zset " + SCORES
TWO_LARGE_ZSETS = "ZADD {t}a " + each(5000, "% word:@") + "; ZADD {t}b " + each(5000, "% word:1@")
PLACES = "GEOADD places " + each(5000, "13.% 52.@ place:@")

SORTED_SETS = [
    Row("`ZADD`, `ZREM`", "ZADD zset:# 170000007 new; ZREM zset:# new", ZSET, COMMON | THREE | DISK),
    Row("`ZADD`, `ZREM` among 20 000", "ZADD zset 7777 new:#; ZREM zset new:#", LARGE_ZSET, COMMON),
    Row("`ZADD` of 100, `DEL`", "ZADD zset:# " + each(100, "% member:@") + "; DEL zset:#", shape=MEDIUM),
    Row("`ZINCRBY` among 20 000", "ZINCRBY zset 1.5 player:#", LARGE_ZSET, COMMON | DISK),
    Row("`ZSCORE`", "ZSCORE zset:# member:7", ZSET, COMMON),
    Row("`ZRANK` among 20 000", "ZRANK zset member:7777", LARGE_ZSET),
    Row("`ZCOUNT` among 20 000", "ZCOUNT zset 5000 15000", LARGE_ZSET),
    Row("`ZRANGE` of 20 with scores", "ZRANGE zset:# 0 -1 WITHSCORES", ZSET, COMMON | THREE),
    Row("`ZRANGE` of 20 000 with scores", "ZRANGE zset 0 -1 WITHSCORES", LARGE_ZSET, shape=HEAVY),
    Row("`ZRANGEBYSCORE` of 10 among 20 000", "ZRANGEBYSCORE zset 7777 +inf LIMIT 0 10", LARGE_ZSET, COMMON),
    Row("`ZRANGEBYLEX` of 10 among 5 000", "ZRANGEBYLEX words [word:3 + LIMIT 0 10",
        "ZADD words " + each(5000, "0 word:@")),
    Row("`ZADD`, `ZPOPMIN` among 20 000", "ZADD zset -1 job:#; ZPOPMIN zset", LARGE_ZSET, COMMON),
    Row("`ZADD`, `ZREMRANGEBYSCORE`", "ZADD zset:# 5 old; ZREMRANGEBYSCORE zset:# 0 10", ZSET, COMMON),
    Row("`ZINTERSTORE` of 2 x 5 000", "ZINTERSTORE {t}all 2 {t}a {t}b", TWO_LARGE_ZSETS, shape=HEAVY),
    Row("`ZUNIONSTORE` of 2 x 5 000", "ZUNIONSTORE {t}all 2 {t}a {t}b", TWO_LARGE_ZSETS, shape=HEAVY),
    Row("`GEOADD`, `GEODIST`", "GEOADD places 13.# 52.5 car:#; GEODIST places car:# place:7", PLACES),
    Row("`GEOSEARCH` among 5 000", "GEOSEARCH places FROMLONLAT 13.3 52.3 BYRADIUS 3 km ASC WITHDIST", PLACES,
        shape=MEDIUM),
]

EVENTS = each(2000, "XADD events 1@-1 user user:@ page <32>;")
GROUP = "XGROUP CREATE jobs:# workers 0 MKSTREAM"

STREAMS = [
    Row("`XADD`", "XADD events MAXLEN ~ 1000 * user user:# page <32>", "", COMMON | THREE | DISK),
    Row("`XADD` of 1 KB", "XADD events MAXLEN ~ 1000 * data <1KB>"),
    Row("`XREAD` of 10", "XREAD COUNT 10 STREAMS events 11000-1", EVENTS, COMMON),
    Row("`XRANGE` of 2 000", "XRANGE events - +", EVENTS, shape=HEAVY),
    Row("`XADD`, `XREADGROUP`, `XACK`",
        "XADD jobs:# 1-1 job <64>; XREADGROUP GROUP workers me STREAMS jobs:# >; XACK jobs:# workers 1-1",
        GROUP, CONSUMES | COMMON | THREE | DISK, Shape(numbers=1024)),
    Row("`XPENDING` of 100", "XPENDING events workers - + 100",
        EVENTS + "XGROUP CREATE events workers 0; XREADGROUP GROUP workers me STREAMS events >",
        shape=MEDIUM),
]

FOUR_TIMES = Shape(clients=1, pipeline=4, numbers=4)

KEYS = [
    Row("`EXISTS`", "EXISTS key:#", STRING, COMMON),
    Row("`TYPE`, `TTL`", "TYPE key:#; TTL key:#", "SET key:# <64> EX 3600", COMMON),
    Row("`EXPIRE`", "EXPIRE key:# 3600", STRING, COMMON | THREE | DISK),
    Row("`SET`, `UNLINK`", "SET key:# <64>; UNLINK key:#", "", COMMON),
    Row("`SET`, `RENAME`", "SET {#}:draft <64>; RENAME {#}:draft {#}:page"),
    Row("`DEL` of a hash of 20 000", "DEL hash:#", "HSET hash:# " + FIELDS, CONSUMES, FOUR_TIMES),
    Row("`DEL` of a sorted set of 20 000", "DEL zset:#", "ZADD zset:# " + SCORES, CONSUMES, FOUR_TIMES),
    Row("`COPY` of a hash of 20 000", "COPY hash {hash}:copy REPLACE", LARGE_HASH, shape=HEAVY),
    Row("`DUMP` of a hash of 12", "DUMP hash:#", HASH, VARIES),
    Row("`DUMP` of a sorted set of 20 000", "DUMP zset", LARGE_ZSET, VARIES, HEAVY),
    Row("`RESTORE` of a hash of 12", "RESTORE hash:# 0 <dump:hash:100000> REPLACE", HASH),
    Row("`RESTORE` of a hash of 20 000", "RESTORE hash 0 <dump:hash> REPLACE", LARGE_HASH, shape=HEAVY),
    Row("`RESTORE` of a sorted set of 20 000", "RESTORE zset 0 <dump:zset> REPLACE", LARGE_ZSET, shape=HEAVY),
    Row("`MEMORY USAGE`, `OBJECT ENCODING`", "MEMORY USAGE hash:#; OBJECT ENCODING hash:#", HASH),
]

TRANSACTIONS = [
    Row("`MULTI` of `INCR`, `EXPIRE`", "MULTI; INCR count:#; EXPIRE count:# 60; EXEC", "",
        COMMON | THREE | DISK | TLS),
    Row("`MULTI` of 100 `SET`s", "MULTI; " + each(100, "SET {#}:@ <64>;") + "EXEC", shape=MEDIUM),
    Row("`WATCH`, `GET`, then `MULTI`", "WATCH key:#; GET key:# | MULTI; SET key:# <64>; EXEC", STRING,
        COMMON | THREE, LONE),
]

JOB = "5 {#}:id {#}:job {#}:wait {#}:active {#}:events"
SHORT_SCRIPT = Row("`EVALSHA` of a short text", "EVALSHA <sha:short> 1 count:#", "", COMMON | THREE)
LONG_SCRIPT = Row("`EVALSHA` of a text of 40 KB", "EVALSHA <sha:long> 1 count:#", "", COMMON | THREE)

SCRIPTS = [
    SHORT_SCRIPT,
    LONG_SCRIPT,
    Row("script: a rate limiter", "EVALSHA <sha:limiter> 1 limit:# 60 100", "", COMMON | THREE | DISK | TLS),
    Row("script: a rate limiter, by `EVAL`", "EVAL <limiter> 1 limit:# 60 100", "", COMMON),
    Row("script: a rate limiter, by `FCALL`", "FCALL limit 1 limit:# 60 100",
        "FUNCTION LOAD REPLACE <library>"),
    Row("script: a limiter with a sliding window", "EVALSHA <sha:sliding-window> 1 limit:# 60 10", "",
        COMMON),
    Row("script: a limiter with a token bucket", "EVALSHA <sha:token-bucket> 1 limit:# 10 100", "", COMMON),
    Row("script: a lock is taken and released",
        "SET lock:# <32> NX PX 30000; EVALSHA <sha:unlock> 1 lock:# <32>", "", COMMON | THREE),
    Row("script: a job is added and finished",
        f"EVALSHA <sha:add-job> {JOB} <200> 1700000000000; EVALSHA <sha:finish-job> {JOB}", "",
        COMMON | THREE | DISK, MEDIUM),
    Row("script: cjson of 350 bytes", "EVALSHA <sha:edit-json> 1 cart:#", "SET cart:# <document>", COMMON,
        MEDIUM),
    Row("script: cjson of 18 KB", "EVALSHA <sha:edit-json> 1 cart:#", "SET cart:# <large-document>",
        shape=HEAVY),
    Row("script: cmsgpack of 350 bytes", "EVALSHA <sha:repack> 1 key:# <document>", "", COMMON, MEDIUM),
    Row("script: sorts 300 numbers", "EVALSHA <sha:sort-numbers> 0", shape=HEAVY),
    Row("script: formats 100 strings", "EVALSHA <sha:format-text> 0", shape=HEAVY),
    Row("script: adds up 100 scores", "EVALSHA <sha:read-range> 1 zset", LARGE_ZSET, shape=MEDIUM),
    Row("script: 20 writes", "EVALSHA <sha:write-fields> 1 hash:# 20", shape=MEDIUM),
    Row("script: 2 000 writes", "EVALSHA <sha:write-fields> 1 hash:# 2000", shape=HEAVY),
]

MESSAGES = [
    Row("`PUBLISH` to nobody", "PUBLISH news:# <64>", "", COMMON | THREE),
    Row("`PUBLISH` to 10 subscribers", "PUBLISH news <64>", "", COMMON | THREE, listeners=10,
        listen="SUBSCRIBE news"),
    Row("`PUBLISH` beside 100 patterns", "PUBLISH room:7:# <64>", listeners=1,
        listen="PSUBSCRIBE " + each(100, "room:@:*")),
    Row("`SET` beside 10 tracking clients", STRING, listeners=10,
        listen="CLIENT TRACKING ON BCAST PREFIX key:"),
]

# The setup of these shapes writes 20 000 keys.
FILLED, FILLED_HEAVY = Shape(pipeline=8, numbers=20_000), Shape(clients=1, pipeline=1, numbers=20_000)

SERVER = [
    Row("`PING`", "PING", "", COMMON),
    Row("a new connection", "PING", "", CONNECTS | TLS, HEAVY),
    Row("`HELLO`, `CLIENT SETNAME`, `SELECT`", "HELLO 2; CLIENT SETNAME web; SELECT 0", "", VARIES | COMMON),
    Row("`INFO`", "INFO", STRING, VARIES | COMMON | THREE, FILLED),
    Row("`INFO memory`", "INFO memory", "", VARIES, MEDIUM),
    Row("`INFO ALL`", "INFO ALL", STRING, VARIES, FILLED_HEAVY),
    Row("`CONFIG GET` of one", "CONFIG GET maxmemory", "", COMMON),
    Row("`CONFIG GET` of all", "CONFIG GET *", "", VARIES, HEAVY),
    Row("`COMMAND`", "COMMAND", "", VARIES, HEAVY),
    Row("`CLIENT LIST` of 100", "CLIENT LIST", "", VARIES, HEAVY, listeners=100),
    Row("`SLOWLOG LEN`, `TIME`", "SLOWLOG LEN; TIME"),
    Row("`ACL SETUSER`", "ACL SETUSER reader:# reset ~page:* +get", shape=HEAVY),
]

ON_ALL_KEYS = [
    Row("`DBSIZE` of 20 000", "DBSIZE", STRING, ALL_KEYS | THREE, FILLED),
    Row("`RANDOMKEY` among 20 000", "RANDOMKEY", STRING, ALL_KEYS | THREE, FILLED),
    Row("`KEYS` with a prefix among 20 000", "KEYS key:1001*", STRING, ALL_KEYS | THREE, FILLED_HEAVY),
    Row("`KEYS` of all 100", "KEYS *", STRING, ALL_KEYS | THREE, Shape(clients=1, pipeline=1, numbers=100)),
    Row("`SCAN` of 20 000, `COUNT 1000 MATCH`", "SCAN <cursor> MATCH key:1001* COUNT 1000", STRING,
        ALL_KEYS | VARIES | THREE, FILLED_HEAVY),
    Row("`SCAN` of 20 000, `COUNT 10`", "SCAN <cursor>", STRING, ALL_KEYS | VARIES | THREE, FILLED_HEAVY),
    Row("script: a loop over `SCAN` of 20 000", "EVALSHA <sha:flush-group> 0 posts:*", STRING,
        ALL_KEYS | THREE, FILLED_HEAVY),
]

QUEUES = "BRPOP high:# default:# low:# 0"
FRIENDS = "SADD friends " + each(100, "member:@7")

OVER_SEVERAL_SLOTS = [dataclasses.replace(row, tags=row.tags | OVER_SLOTS | THREE) for row in [
    Row("`MGET` of 10", "MGET " + each(10, "key:#:@"), "MSET " + each(10, "key:#:@ <64>"), COMMON | TLS),
    Row("`MGET` of 100", "MGET " + each(100, "key:#:@"), "MSET " + each(100, "key:#:@ <64>"), COMMON, MEDIUM),
    Row("`MSET` of 10", "MSET " + each(10, "key:#:@ <64>"), "", COMMON | DISK, MEDIUM),
    Row("`MSET`, `DEL` of 20", "MSET " + each(20, "key:#:@ <64>") + "; DEL " + each(20, "key:#:@"), "",
        COMMON, MEDIUM),
    Row("`SET`, `RENAME`", "SET draft:# <64>; RENAME draft:# page:#", shape=MEDIUM),
    Row("`LPUSH`, `LMOVE`, `LREM`", "LPUSH wait:# job; LMOVE wait:# active:# RIGHT LEFT; LREM active:# 1 job",
        "", COMMON, MEDIUM),
    Row("`LPUSH`, `BRPOP` of 3 queues", "LPUSH low:# <64>; " + QUEUES, "", COMMON, MEDIUM),
    Row("`BRPOP` of 3 queues that waits, `LPUSH`", QUEUES, "", COMMON, LONE, "LPUSH low:# <64>"),
    Row("`SINTER` of 2 x 30", "SINTER a:# b:#",
        "SADD a:# " + each(30, "word:@") + "; SADD b:# " + each(30, "word:1@"), shape=MEDIUM),
    Row("`SINTERCARD` of 100 and 2 x 20 000", "SINTERCARD 3 friends online paying",
        f"{FRIENDS}; SADD online {MEMBERS}; SADD paying {MEMBERS}", shape=HEAVY),
    Row("`ZINTERSTORE` of 100 and 20 000", "ZINTERSTORE ranks 2 zset friends", f"{FRIENDS}; {LARGE_ZSET}",
        shape=HEAVY),
    Row("`SORT` of 50 by a pattern", "SORT ids BY weight:*",
        each(50, "SET weight:@ %;") + "RPUSH ids " + each(50, "@"), shape=HEAVY),
    Row("`MULTI` of 3 `SET`s", "MULTI; " + each(3, "SET key:#:@ <64> EX 3600;") + "EXEC", "", COMMON | DISK,
        MEDIUM),
    Row("`MULTI` of 4 keys, 64 clients", "MULTI; SET a:# <64>; GET b:#; SET c:# <64>; GET d:#; EXEC",
        "SET b:# <64>; SET d:# <64>", shape=CROWD),
    Row("`MULTI` of 60 `GET`s", "MULTI; " + each(60, "GET key:#:@;") + "EXEC",
        "MSET " + each(60, "key:#:@ <64>"), shape=MEDIUM),
    Row("script: 4 keys, 64 clients", "EVALSHA <sha:write-three> 4 a:# b:# c:# d:# <64>", "SET d:# <64>",
        COMMON, CROWD),
]]

CART = "JSON.SET cart:# $ <document>"
FILTER = "BF.MADD seen " + each(5000, "user:@")

# Valkey and Redis need modules for these. The survey leaves out a row whose command no peer knows.
MODULES = [
    Row("`JSON.SET` of 350 bytes", CART, "", COMMON),
    Row("`JSON.GET` of 350 bytes", "JSON.GET cart:#", CART, COMMON),
    Row("`JSON.NUMINCRBY` in 18 KB", "JSON.NUMINCRBY cart $.cart[200].id 1",
        "JSON.SET cart $ <large-document>"),
    Row("`BF.ADD`, `BF.EXISTS`", "BF.ADD seen user:#; BF.EXISTS seen guest:#", FILTER),
    Row("`FT.SEARCH` of a tag", "FT.SEARCH items @group:{g#}",
        "FT.CREATE items PREFIX 1 item: SCHEMA group TAG; " + each(10, "HSET item:#:@ group g#;"), VARIES,
        MEDIUM),
]

ROWS = [*STRINGS, *BITS, *HASHES, *LISTS, *SETS, *SORTED_SETS, *STREAMS, *KEYS, *TRANSACTIONS, *SCRIPTS,
        *MESSAGES, *SERVER, *ON_ALL_KEYS, *OVER_SEVERAL_SLOTS, *MODULES]

# Its operation is no command: torc-ring imports a file with the keys of the setup, and a peer loads it.
IMPORT = Row("an import, for each key", "", STRING, shape=Shape(numbers=50_000))

ITEM = "set key:# 0 3600 <64>"

# In memcached's protocol, a value stands where the command has its size.
MEMCACHED_ROWS = [
    Row("`get`", "get key:#", ITEM),
    Row("`get`, no pipeline", "get key:#", ITEM, shape=LONE),
    Row("`get` of 10, no pipeline", "get " + each(10, "key:#:@"), each(10, "set key:#:@ 0 3600 <64>;"),
        shape=LONE),
    Row("`get` of 4 KB", "get key:#", "set key:# 0 3600 <4KB>", shape=SIZES["4 KB"]),
    Row("`get` of 100 KB", "get key:#", "set key:# 0 3600 <100KB>", shape=SIZES["100 KB"]),
    Row("`set`", ITEM),
    Row("`set`, no pipeline", ITEM, shape=LONE),
    Row("`set` of 4 KB", "set key:# 0 3600 <4KB>", shape=SIZES["4 KB"]),
    Row("`set` of 100 KB", "set key:# 0 3600 <100KB>", shape=SIZES["100 KB"]),
    Row("`add`, `delete`", "add lock:# 0 30 <32>; delete lock:#"),
    Row("`incr`", "incr count:# 1", "set count:# 0 0 <digit>"),
    Row("`touch`", "touch key:# 3600", ITEM),
    Row("`ms`, `mg`", "ms key:# <64> T3600; mg key:# v f t"),
]
