/*
 * The commands of the last release are frozen: its nodes are running, and will never learn more.
 * If a test here fails after you have added a command, give it the next level. Change the list only
 * when a release raises FEATURE_LEVEL_OLDEST.
 */
#include "node/command_table/command_table.h"
#include "ring/feature_level.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* The commands of level 9. */
static const char *const commands[] = {
    "acl acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|load",
    "acl|log acl|save acl|setuser acl|users acl|whoami append asking auth bf.add bf.card bf.debug",
    "bf.exists bf.info bf.insert bf.loadchunk bf.madd bf.mexists bf.reserve bf.scandump",
    "bgrewriteaof bgsave bitcount bitfield bitfield_ro bitop bitpos blmove blmpop blpop brpop",
    "brpoplpush bzmpop bzpopmax bzpopmin client client|caching client|capa client|getname",
    "client|getredir client|help client|id client|info client|kill client|list",
    "client|maint_notifications client|no-evict client|no-touch client|pause",
    "client|pipeline-order client|reply client|setinfo client|setname client|tracking",
    "client|trackinginfo client|unblock client|unpause cluster clusterscan cluster|addslots",
    "cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports",
    "cluster|countkeysinslot cluster|delslots cluster|delslotsrange cluster|failover",
    "cluster|flushslots cluster|forget cluster|getkeysinslot cluster|help cluster|info",
    "cluster|keyslot cluster|links cluster|meet cluster|myid cluster|myshardid cluster|nodes",
    "cluster|replicas cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch",
    "cluster|setslot cluster|shards cluster|slaves cluster|slot-stats cluster|slots command",
    "commandlog commandlog|get commandlog|help commandlog|len commandlog|reset command|count",
    "command|docs command|getkeys command|getkeysandflags command|help command|info command|list",
    "config config|get config|help config|resetstat config|rewrite config|set copy dbsize debug",
    "debug|compress-all debug|crash debug|damage debug|error debug|flash-all debug|help debug|log",
    "debug|object debug|overhead debug|protocol debug|requests debug|segfault",
    "debug|set-active-expire debug|settle debug|sleep debug|workers decr decrby del delex delifeq",
    "digest discard dump echo eval eval_ro evalsha evalsha_ro exec exists expire expireat",
    "expiretime failover fcall fcall_ro flushall flushdb ft._list ft.aggregate ft.aliasadd",
    "ft.aliasdel ft.aliasupdate ft.alter ft.create ft.drop ft.dropindex ft.info ft.search",
    "ft.tagvals function function|delete function|dump function|flush function|help function|kill",
    "function|list function|load function|restore function|stats geoadd geodist geohash geopos",
    "georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore get",
    "getbit getdel getex getrange getset hdel hello hexists hexpire hexpireat hexpiretime hget",
    "hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen hmget hmset hotkeys hotkeys|get",
    "hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop hpersist hpexpire hpexpireat",
    "hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals incr incrby",
    "incrbyfloat increx info item.cluster item.del item.flush item.get item.getex item.incr",
    "item.mget item.mgets item.noop item.set item.stats json.arrappend json.arrindex",
    "json.arrinsert json.arrlen json.arrpop json.arrtrim json.clear json.debug json.debug|help",
    "json.debug|memory json.del json.forget json.get json.merge json.mget json.mset",
    "json.numincrby json.nummultby json.numpowby json.objkeys json.objlen json.resp json.set",
    "json.strappend json.strlen json.toggle json.type keys lastsave latency latency|doctor",
    "latency|graph latency|help latency|histogram latency|history latency|latest latency|reset",
    "lcs lindex linsert llen lmove lmpop lolwut lpop lpos lpush lpushx lrange lrem lset ltrim",
    "memory memory|doctor memory|help memory|malloc-stats memory|purge memory|stats memory|usage",
    "mget migrate module module|help module|list module|load module|loadex module|unload monitor",
    "move mset msetex msetnx multi object object|encoding object|freq object|help object|idletime",
    "object|refcount persist pexpire pexpireat pexpiretime pfadd pfcount pfdebug pfmerge",
    "pfselftest ping psetex psubscribe psync pttl publish pubsub pubsub|channels pubsub|help",
    "pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub punsubscribe quit",
    "randomkey readonly readwrite rename renamenx replconf replicaof reset restore restore-asking",
    "role rpop rpoplpush rpush rpushx sadd save scan scard script script|debug script|exists",
    "script|flush script|help script|kill script|load script|show sdiff sdiffstore select",
    "sentinel sentinel|ckquorum sentinel|config sentinel|debug sentinel|failover",
    "sentinel|flushconfig sentinel|get-master-addr-by-name sentinel|get-primary-addr-by-name",
    "sentinel|help sentinel|info-cache sentinel|is-master-down-by-addr",
    "sentinel|is-primary-down-by-addr sentinel|master sentinel|masters sentinel|monitor",
    "sentinel|myid sentinel|pending-scripts sentinel|primaries sentinel|primary sentinel|remove",
    "sentinel|replicas sentinel|reset sentinel|sentinels sentinel|set sentinel|simulate-failure",
    "sentinel|slaves set setbit setex setnx setrange shutdown sinter sintercard sinterstore",
    "sismember slaveof slowlog slowlog|get slowlog|help slowlog|len slowlog|reset smembers",
    "smismember smove sort sort_ro spop spublish srandmember srem sscan ssubscribe strlen",
    "subscribe substr sunion sunionstore sunsubscribe swapdb sync time torc.all.grow",
    "torc.all.read torc.all.write torc.await torc.batch.grow torc.batch.local torc.batch.read",
    "torc.batch.write torc.bfinsert torc.changes torc.changes.only torc.check torc.check|start",
    "torc.check|status torc.clearslot torc.combine torc.commandlog torc.crashed torc.deleteback",
    "torc.deliver torc.disk torc.dump torc.duplicate torc.eval torc.eval.local torc.eval.read",
    "torc.evalsha torc.evalsha.read torc.exists torc.export.begin torc.export.end",
    "torc.export.read torc.export.survey torc.fcall torc.fcall.local torc.fcall.read torc.fetch",
    "torc.figures torc.flushslot torc.forget torc.ft.compare torc.ft.delete torc.ft.part",
    "torc.gossip torc.group torc.group.drop torc.group.find torc.group.put torc.group|add",
    "torc.group|help torc.group|list torc.group|remove torc.group|size torc.hexpired torc.hotkeys",
    "torc.item torc.jsoncheck torc.jsonedit torc.keysslot torc.limit torc.limit|del",
    "torc.limit|help torc.limit|list torc.limit|set torc.listens torc.lock torc.look",
    "torc.merged.read torc.merged.write torc.messages torc.mget torc.monitor torc.once torc.pass",
    "torc.placeholder torc.probe torc.quorum torc.recover torc.release torc.remember torc.rescue",
    "torc.ring torc.ring|cancel torc.ring|change torc.ring|copies torc.ring|pin torc.room",
    "torc.running torc.scan torc.scanslot torc.script.add torc.script.find torc.seed",
    "torc.settings torc.sizes torc.slots torc.slowlog torc.state torc.streamids torc.swapslot",
    "torc.take torc.tenant torc.tenants torc.tenant|help torc.tenant|list torc.tenant|remove",
    "torc.tenant|set torc.tenant|size torc.totals torc.twins torc.txn.end torc.txn.find",
    "torc.txn.prepare torc.txn.prepare.early torc.txn.prepare.long torc.txn.run torc.txn.run.last",
    "torc.txn.run.long torc.txn.settle torc.txn.steps torc.txn.visit torc.unlock torc.used",
    "torc.view torc.wait torc.writeback torc.xtrim touch ttl type unlink unsubscribe unwatch wait",
    "waitaof watch xack xackdel xadd xautoclaim xcfgset xclaim xdel xdelex xgroup xgroup|create",
    "xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|help xgroup|setid xidmprecord",
    "xinfo xinfo|consumers xinfo|groups xinfo|help xinfo|stream xlen xnack xpending xrange xread",
    "xreadgroup xrevrange xsetid xtrim zadd zcard zcount zdiff zdiffstore zincrby zinter",
    "zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange",
    "zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank",
    "zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion",
    "zunionstore",
};

/* True if the name is in a list that spaces separate. */
static bool is_among(const char *name, const char *names)
{
    const size_t size = strlen(name);
    for (const char *at = strstr(names, name); at != NULL; at = strstr(at + 1, name)) {
        if ((at == names || at[-1] == ' ') && (at[size] == '\0' || at[size] == ' ')) {
            return true;
        }
    }
    return false;
}

static bool is_released(const struct command *command)
{
    for (size_t i = 0; i < COUNT(commands); i++) {
        if (is_among(command->name, commands[i])) {
            return true;
        }
    }
    return false;
}

START_TEST(only_new_commands_have_a_level)
{
    struct command_table *table = command_table_create(command_families);
    ck_assert_ptr_nonnull(table);
    for (size_t number = 0; number < COMMANDS_MAX; number++) {
        const struct command *command = command_of_number(table, number);
        if (command == NULL) {
            continue;
        }
        if (is_released(command)) {
            ck_assert_msg(command->level == 0, "%s is released: remove its .level", command->name);
        } else {
            ck_assert_msg(command->level == FEATURE_LEVEL, "%s is new: give its row .level = %d",
                          command->name, FEATURE_LEVEL);
        }
    }
    command_table_destroy(table);
}
END_TEST

static bool table_has(const struct command_table *table, struct bytes name)
{
    for (size_t number = 0; number < COMMANDS_MAX; number++) {
        const struct command *command = command_of_number(table, number);
        if (command != NULL && bytes_equal(name, bytes_of(command->name))) {
            return true;
        }
    }
    return false;
}

START_TEST(no_released_command_is_gone)
{
    struct command_table *table = command_table_create(command_families);
    ck_assert_ptr_nonnull(table);
    for (size_t i = 0; i < COUNT(commands); i++) {
        for (const char *at = commands[i]; *at != '\0'; at += strspn(at, " ")) {
            const struct bytes name = {.data = at, .size = strcspn(at, " ")};
            ck_assert_msg(table_has(table, name), "%.*s is gone", (int)name.size, at);
            at += name.size;
        }
    }
    command_table_destroy(table);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("released_levels");
    TCase *tests = tcase_create("core");
    tcase_add_test(tests, only_new_commands_have_a_level);
    tcase_add_test(tests, no_released_command_is_gone);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
