#include "tests/unit/commands/support/random_request.h"

#include <inttypes.h>

#define PICK(prng, words) ((words)[prng_below(prng, sizeof(words) / sizeof((words)[0]))])

const char *random_key(struct prng *prng)
{
    static const char *const keys[] = {"a", "b", "c", "d", "e"};
    return PICK(prng, keys);
}

unsigned random_database(struct prng *prng)
{
    return (unsigned)prng_below(prng, 3);
}

uint64_t random_time(struct prng *prng, uint64_t now_ms)
{
    return now_ms - 5 + prng_below(prng, 40);
}

/* In these K stands for a key, V a value, T a time to live, A a time, N a number, S a score, D a
 * database, I the id of an entry. */
static const char *const templates[] = {"GET K",
                                        "GETDEL K",
                                        "INCR K",
                                        "DECR K",
                                        "PERSIST K",
                                        "TTL K",
                                        "STRLEN K",
                                        "GETRANGE K 0 -1",
                                        "SET K V",
                                        "SET K V NX",
                                        "SET K V XX GET",
                                        "SET K V PX T",
                                        "SET K V EX T",
                                        "SET K V PXAT A",
                                        "SET K V KEEPTTL",
                                        "SET K V PX T NX",
                                        "SET K V PX T XX",
                                        "SET K V NX GET",
                                        "SET K V GET",
                                        "SETEX K T V",
                                        "PSETEX K T V",
                                        "SETNX K V",
                                        "GETSET K V",
                                        "APPEND K V",
                                        "MSET K V K V",
                                        "MSETNX K V K V",
                                        "SETRANGE K 3 V",
                                        "SETRANGE K 40 V",
                                        "INCRBY K N",
                                        "DECRBY K N",
                                        "INCREX K BYINT N UBOUND N SATURATE PX T ENX",
                                        "INCREX K BYFLOAT N PXAT A",
                                        "MSETEX 2 K V K V XX PX T",
                                        "MSETEX 2 K V K V KEEPTTL",
                                        "DELEX K IFNE V",
                                        "INCRBYFLOAT K N",
                                        "GETEX K",
                                        "GETEX K PX T",
                                        "GETEX K EX T",
                                        "GETEX K PERSIST",
                                        "GETEX K PXAT A",
                                        "EXPIRE K T",
                                        "PEXPIRE K T",
                                        "PEXPIRE K T NX",
                                        "PEXPIRE K T XX",
                                        "PEXPIRE K T GT",
                                        "PEXPIRE K T LT",
                                        "PEXPIREAT K A",
                                        "PEXPIREAT K A",
                                        "RENAME K K",
                                        "RENAMENX K K",
                                        "COPY K K",
                                        "COPY K K REPLACE",
                                        "COPY K K DB D",
                                        "COPY K K DB D REPLACE",
                                        "MOVE K D",
                                        "DEL K K",
                                        "UNLINK K",
                                        "EXISTS K K",
                                        "TOUCH K K",
                                        "MGET K K K",
                                        "ITEM.SET K V 'F300 T1'",
                                        "ITEM.SET K V ME",
                                        "ITEM.SET K V 'MA N1'",
                                        "ITEM.SET K V MP",
                                        "ITEM.SET K V 'I C1'",
                                        "ITEM.GET K 'c w'",
                                        "ITEM.MGETS K K",
                                        "ITEM.GETEX K 'N1 R5 c'",
                                        "ITEM.GETEX K 'T1 w'",
                                        "ITEM.DEL K I",
                                        "ITEM.INCR K N0",

                                        "LPUSH K V V V",
                                        "RPUSH K V",
                                        "LPUSHX K V",
                                        "RPUSHX K V V",
                                        "LPOP K",
                                        "RPOP K",
                                        "LPOP K 2",
                                        "RPOP K 0",
                                        "LSET K 0 V",
                                        "LSET K -1 V",
                                        "LINSERT K BEFORE V V",
                                        "LINSERT K AFTER V V",
                                        "LREM K 0 V",
                                        "LREM K 1 V",
                                        "LREM K -2 V",
                                        "LTRIM K 0 3",
                                        "LTRIM K 1 -2",
                                        "LTRIM K 2 1",
                                        "LMOVE K K LEFT RIGHT",
                                        "LMOVE K K RIGHT RIGHT",
                                        "RPOPLPUSH K K",
                                        "LMPOP 2 K K LEFT",
                                        "LMPOP 1 K RIGHT COUNT 3",
                                        "LRANGE K 0 -1",
                                        "LPOS K V",
                                        "LINDEX K 1",
                                        "LLEN K",
                                        "HSET K V V",
                                        "HSET K V V V V",
                                        "HMSET K V V V V",
                                        "HSETNX K V V",
                                        "HINCRBY K V N",
                                        "HINCRBYFLOAT K V N",
                                        "HDEL K V",
                                        "HDEL K V V V",
                                        "HGETALL K",
                                        "HSETEX K PX T FIELDS 2 V V V V",
                                        "HSETEX K FNX PXAT A FIELDS 1 V V",
                                        "HSETEX K KEEPTTL FIELDS 1 V V",
                                        "HPEXPIRE K T FIELDS 3 V V V",
                                        "HPEXPIREAT K A LT FIELDS 2 V V",
                                        "HPERSIST K FIELDS 2 V V",
                                        "HGETEX K PX T FIELDS 2 V V",
                                        "HGETDEL K FIELDS 2 V V",
                                        "HRANDFIELD K 2",
                                        "SADD K V",
                                        "SADD K V V V N",
                                        "SREM K V",
                                        "SREM K V V N",
                                        "SMOVE K K V",
                                        "SPOP K",
                                        "SPOP K 2",
                                        "SPOP K 100",
                                        "SRANDMEMBER K",
                                        "SUNIONSTORE K K K",
                                        "SINTERSTORE K K K",
                                        "SDIFFSTORE K K K",
                                        "SINTER K K",
                                        "SMEMBERS K",
                                        "ZADD K S V S V S V",
                                        "ZADD K NX S V S V",
                                        "ZADD K XX CH S V S V",
                                        "ZADD K GT S V S V",
                                        "ZADD K LT CH S V",
                                        "ZADD K INCR S V",
                                        "ZADD K XX GT INCR S V",
                                        "ZINCRBY K S V",
                                        "ZREM K V V",
                                        "ZPOPMIN K",
                                        "ZPOPMAX K 2",
                                        "ZMPOP 2 K K MIN COUNT 2",
                                        "ZREMRANGEBYRANK K 1 2",
                                        "ZREMRANGEBYSCORE K S S",
                                        "ZRANGESTORE K K 0 3",
                                        "ZUNIONSTORE K 2 K K",
                                        "ZUNIONSTORE K 3 K K K WEIGHTS S S S AGGREGATE MAX",
                                        "ZINTERSTORE K 2 K K WEIGHTS 0.1 3",
                                        "ZDIFFSTORE K 2 K K",
                                        "ZRANGE K 0 -1",
                                        "ZUNION 2 K K",
                                        "SETBIT K T 1",
                                        "SETBIT K 40000 1",
                                        "BITFIELD K SET i13 T N OVERFLOW FAIL INCRBY u4 T N",
                                        "BITOP XOR K K K",
                                        "BITOP NOT K K",
                                        "BITOP DIFF K K K K",
                                        "BITOP ONE K K K K",
                                        "PFADD K V A",
                                        "PFCOUNT K",
                                        "BF.RESERVE K 0.1 2 EXPANSION 1",
                                        "BF.RESERVE K 0.5 T NONSCALING",
                                        "BF.ADD K A",
                                        "BF.MADD K V A I",
                                        "BF.INSERT K CAPACITY 1 ITEMS V A I",
                                        "BF.MEXISTS K V A",
                                        "PFMERGE K K",
                                        "PFDEBUG TODENSE K",
                                        "GEOADD K S S V",
                                        "GEORADIUS K 1 1 T km STOREDIST K",
                                        "SORT K ALPHA STORE K",
                                        "XADD K * V V",
                                        "XADD K * V V V V",
                                        "XADD K MAXLEN 3 * V V",
                                        "XADD K MAXLEN 0 * V V",
                                        "XADD K MINID A * V V",
                                        "XADD K NOMKSTREAM A V V",
                                        "XTRIM K MAXLEN 2",
                                        "XTRIM K MINID A",
                                        "XDEL K A A A A",
                                        "XSETID K A",
                                        "XRANGE K - +",
                                        "XGROUP CREATE K g $ MKSTREAM",
                                        "XGROUP CREATE K g I",
                                        "XGROUP CREATE K h 0 MKSTREAM",
                                        "XGROUP SETID K g I ENTRIESREAD 3",
                                        "XGROUP DESTROY K g",
                                        "XGROUP CREATECONSUMER K g V",
                                        "XGROUP DELCONSUMER K g V",
                                        "XREADGROUP GROUP g V STREAMS K >",
                                        "XREADGROUP GROUP g V COUNT 1 STREAMS K >",
                                        "XREADGROUP GROUP g V NOACK STREAMS K >",
                                        "XREADGROUP GROUP g V STREAMS K 0",
                                        "XREADGROUP GROUP h V STREAMS K K > >",
                                        "XACK K g I I I I",
                                        "XACKDEL K g IDS 4 I I I I",
                                        "XACKDEL K g ACKED IDS 4 I I I I",
                                        "XDELEX K DELREF IDS 4 I I I I",
                                        "XADD K ACKED MAXLEN 2 * V V",
                                        "XADD K DELREF MAXLEN 3 * V V",
                                        "XTRIM K MINID A ACKED",
                                        "XCLAIM K g V 0 I I I FORCE",
                                        "XCLAIM K g V 2 I I I JUSTID",
                                        "XCLAIM K g V 0 I I IDLE T RETRYCOUNT 3 LASTID I",
                                        "XAUTOCLAIM K g V T 0",
                                        "XPENDING K g - + 9"};

void random_request(struct buf *out, struct prng *prng, uint64_t now_ms)
{
    static const char *const values[] = {"1",
                                         "-7",
                                         "x",
                                         "1.5",
                                         "\"\"",
                                         "9223372036854775807",
                                         "a-value-that-is-too-long-to-be-embedded-in-anything"};
    static const char *const times[] = {"1", "2", "5", "20", "1000", "0", "-1", "x"};
    static const char *const scores[] = {"1", "2", "-1.5", "0.1", "inf", "-inf", "x"};
    static const char *const numbers[] = {"3", "-2", "0.1", "9223372036854775807"};
    buf_reset(out, SIZE_MAX);
    const char *template = PICK(prng, templates);
    bool command = true; /* letters stand for themselves in the command's name */
    for (const char *at = template; *at != '\0'; at++) {
        command = command && *at != ' ';
        bool alone = !command && at[-1] == ' ' && (at[1] == ' ' || at[1] == '\0');
        switch (alone ? *at : '\0') {
        case 'K': buf_append_text(out, random_key(prng)); break;
        case 'V': buf_append_text(out, PICK(prng, values)); break;
        case 'T': buf_append_text(out, PICK(prng, times)); break;
        case 'N': buf_append_text(out, PICK(prng, numbers)); break;
        case 'S': buf_append_text(out, PICK(prng, scores)); break;
        case 'D': buf_append_format(out, "%u", random_database(prng)); break;
        case 'I': buf_append_format(out, "%" PRIu64, now_ms - prng_below(prng, 20)); break;
        case 'A': buf_append_format(out, "%" PRIu64, random_time(prng, now_ms)); break;
        default: buf_append(out, at, 1); break;
        }
    }
    buf_append(out, "", 1);
}
