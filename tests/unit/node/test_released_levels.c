/*
 * The feature levels of releases are frozen: their nodes are running, and will never learn more.
 * If a test here fails after you have added a feature or a command, give it the next level. Change
 * these lists only to add a level that has been released.
 */
#include "node/command_table/command_table.h"
#include "ring/feature_level.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define NEWEST_RELEASED 8

static const enum feature features_of_level_1[] = {
    FEATURE_FULL_VIEW,      FEATURE_TLS_PORTS,       FEATURE_LEFT_OUT_NODES,
    FEATURE_KEEPS_OLDER,    FEATURE_SHARED_SETTINGS, FEATURE_DATABASES,
    FEATURE_TRUNKS,         FEATURE_PARTS,           FEATURE_WORKING_FRAMES,
    FEATURE_WRITER_ID,      FEATURE_MANY_ARGUMENTS,  FEATURE_ROOM,
    FEATURE_DEFERRED_FLUSH, FEATURE_BATCHES,         FEATURE_TRANSACTIONS,
    FEATURE_SCRIPTS,        FEATURE_PUBSUB,          FEATURE_BROADCAST_TRACKING,
    FEATURE_RDB_DUMPS,      FEATURE_STREAMS,         FEATURE_BITMAPS,
    FEATURE_HYPERLOGLOGS,   FEATURE_FIELD_EXPIRY,    FEATURE_TOTALS,
    FEATURE_FIGURES,        FEATURE_HOTKEYS,         FEATURE_OBSERVE,
};

static const enum feature features_of_level_2[] = {
    FEATURE_KEY_GROUPS,
    FEATURE_PERSISTENCE,
    FEATURE_OUTAGE_EPOCH,
    FEATURE_CAPACITY,
    FEATURE_CRASH_NOTICE,
    FEATURE_CUTS,
    FEATURE_CATCH_UP,
    FEATURE_REPLICA_READS,
    FEATURE_UNCHANGED_OUTCOMES,
    FEATURE_CLIENT_IN_ID,
    FEATURE_KEY_TERMS,
    FEATURE_BUNDLES,
    FEATURE_EPOCH_FLAG,
    FEATURE_DIRECT_FLAG,
    FEATURE_READ_KEYS,
    FEATURE_MESSAGES_IN_REPLIES,
    FEATURE_EPOCH_IN_MESSAGES,
    FEATURE_WAIT_FOR_HAND_OVER,
    FEATURE_LOCK_QUEUES,
    FEATURE_ONE_CLOCK,
    FEATURE_SCOPES,
    FEATURE_PROBE,
    FEATURE_WRITE_BACK,
    FEATURE_NODE_REQUESTS,
    FEATURE_WAITS_ON_MANY_KEYS,
    FEATURE_DATABASE_RULES,
    FEATURE_CLIENT_FILTERS,
    FEATURE_COMMAND_LOGS,
    FEATURE_SERVER_TABLE,
    FEATURE_MORE_BIT_OPERATIONS,
    FEATURE_STREAM_REFERENCES,
    FEATURE_AGGREGATE_COUNT,
};

static const enum feature features_of_level_3[] = {
    FEATURE_MODULE_TYPES,  FEATURE_SWITCHES_SEEN, FEATURE_DISK_HEALTH,   FEATURE_WATCHER,
    FEATURE_REPLICA_PORTS, FEATURE_CLIENT_LABELS, FEATURE_MARKED_EVENTS, FEATURE_CLIENT_IP,
    FEATURE_GROUP_CHECKS,  FEATURE_REST_GROUP,    FEATURE_COMPRESSION,   FEATURE_PACKED_KEYS,
    FEATURE_EXPORT_PACE,   FEATURE_THINNING,      FEATURE_EXPORT_SURVEY, FEATURE_DELAYED_FLUSH,
    FEATURE_NODE_STEPS,    FEATURE_ITEMS,         FEATURE_STREAM_CLAIM,  FEATURE_EXTENDED_STREAMS,
    FEATURE_POLYGONS,      FEATURE_SEARCH,
};

static const enum feature features_of_level_4[] = {
    FEATURE_FLUSH_BY_SLOT,   FEATURE_CANCELLED_READS, FEATURE_SHORT_FLOATS, FEATURE_SIZED_READS,
    FEATURE_KEEP_OLDER_ONCE, FEATURE_READS_COME_BACK, FEATURE_WIDTH,        FEATURE_QUERY_RULES,
    FEATURE_COPIES_CHANGE,   FEATURE_ZONE_READS,      FEATURE_SHOWN_ZONES,
};

static const enum feature features_of_level_5[] = {
    FEATURE_MATCHES, FEATURE_GATHERING,  FEATURE_PROBES,
    FEATURE_TENANTS, FEATURE_SCAN_PAGES, FEATURE_FLASH,
};

static const enum feature features_of_level_6[] = {
    FEATURE_CANCELLED_WRITES, FEATURE_BAD_VOTERS,       FEATURE_HIT_DENSITY,
    FEATURE_ROOM_FLASH,       FEATURE_OVERDUE_LEAVE,    FEATURE_OPTION_HASHES,
    FEATURE_CURRENT_COPIES,   FEATURE_LAST_COPY_CHANGE, FEATURE_COMPARED_REFILLS,
    FEATURE_KEPT_FLASH,       FEATURE_SCRIPTS_ONCE,
};

static const enum feature features_of_level_7[] = {
    FEATURE_FILES_BEHIND, FEATURE_STEP_TTL,        FEATURE_FILES_RECHECK, FEATURE_WAIT_AT_PEERS,
    FEATURE_BORROWING,    FEATURE_SETTLED_SENDERS, FEATURE_PINS,
};

static const enum feature features_of_level_8[] = {
    FEATURE_LARGE_SLOTS,    FEATURE_PIN_REPAIR,  FEATURE_PINS_ALONE,   FEATURE_LARGE_INPUTS,
    FEATURE_LAST_STEPS,     FEATURE_THIRD_VOTER, FEATURE_LACKED_SLOTS, FEATURE_DENSE_CONTAINERS,
    FEATURE_COMPARED_FETCH, FEATURE_MERGING,
};

static const struct {
    const enum feature *list;
    size_t count;
} features[NEWEST_RELEASED + 1] = {
    [1] = {features_of_level_1, COUNT(features_of_level_1)},
    [2] = {features_of_level_2, COUNT(features_of_level_2)},
    [3] = {features_of_level_3, COUNT(features_of_level_3)},
    [4] = {features_of_level_4, COUNT(features_of_level_4)},
    [5] = {features_of_level_5, COUNT(features_of_level_5)},
    [6] = {features_of_level_6, COUNT(features_of_level_6)},
    [7] = {features_of_level_7, COUNT(features_of_level_7)},
    [8] = {features_of_level_8, COUNT(features_of_level_8)},
};

/* A command that nodes never forward, or forward only after they have asked for a feature, may be
 * listed at a lower level than that of its release. */
static const struct {
    uint16_t level;
    const char *names;
} commands[] = {
    {0, "acl acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|load"},
    {0, "acl|log acl|save acl|setuser acl|users acl|whoami append asking auth bgrewriteaof bgsave"},
    {0, "blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin client client|caching"},
    {0, "client|capa client|getname client|getredir client|help client|id client|info client|kill"},
    {0, "client|list client|maint_notifications client|no-evict client|no-touch client|pause"},
    {0, "client|pipeline-order client|reply client|setinfo client|setname client|tracking"},
    {0, "client|trackinginfo client|unblock client|unpause cluster clusterscan cluster|addslots"},
    {0, "cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports"},
    {0, "cluster|countkeysinslot cluster|delslots cluster|delslotsrange cluster|failover"},
    {0, "cluster|flushslots cluster|forget cluster|getkeysinslot cluster|help cluster|info"},
    {0, "cluster|keyslot cluster|links cluster|meet cluster|myid cluster|myshardid cluster|nodes"},
    {0, "cluster|replicas cluster|replicate cluster|reset cluster|saveconfig"},
    {0, "cluster|set-config-epoch cluster|setslot cluster|shards cluster|slaves"},
    {0, "cluster|slot-stats cluster|slots command commandlog commandlog|get commandlog|help"},
    {0, "command|count command|docs command|getkeys command|getkeysandflags command|help"},
    {0, "command|info command|list config config|get config|help config|resetstat config|rewrite"},
    {0, "config|set copy dbsize debug debug|damage debug|error debug|help debug|log"},
    {0, "debug|protocol debug|requests debug|segfault debug|sleep decr decrby del discard dump"},
    {0, "echo eval eval_ro evalsha evalsha_ro exec exists expire expireat expiretime failover"},
    {0, "fcall fcall_ro flushall flushdb function function|delete function|dump function|flush"},
    {0, "function|help function|kill function|list function|load function|restore function|stats"},
    {0, "get getdel getex getrange getset hdel hello hexists hget hgetall hincrby hincrbyfloat"},
    {0, "hkeys hlen hmget hmset hotkeys hotkeys|get hotkeys|help hotkeys|reset hotkeys|start"},
    {0, "hotkeys|stop hrandfield hscan hset hsetnx hstrlen hvals incr incrby incrbyfloat info"},
    {0, "keys lastsave latency latency|doctor latency|graph latency|help latency|histogram"},
    {0, "latency|history latency|latest latency|reset lindex linsert llen lmove lmpop lolwut lpop"},
    {0, "lpos lpush lpushx lrange lrem lset ltrim memory memory|doctor memory|help"},
    {0, "memory|malloc-stats memory|purge memory|stats memory|usage mget migrate module"},
    {0, "module|help module|list module|load module|loadex module|unload monitor mset msetnx"},
    {0, "multi object object|encoding object|freq object|help object|idletime object|refcount"},
    {0, "persist pexpire pexpireat pexpiretime pfselftest ping psetex psubscribe psync pttl"},
    {0, "publish pubsub pubsub|channels pubsub|help pubsub|numpat pubsub|numsub"},
    {0, "pubsub|shardchannels pubsub|shardnumsub punsubscribe quit randomkey readonly readwrite"},
    {0, "rename renamenx replconf replicaof reset restore role rpop rpoplpush rpush rpushx sadd"},
    {0, "save scan scard script script|debug script|exists script|flush script|help script|kill"},
    {0, "script|load script|show sdiff sdiffstore select sentinel"},
    {0, "sentinel|get-master-addr-by-name sentinel|help sentinel|master sentinel|masters"},
    {0, "sentinel|myid sentinel|replicas sentinel|sentinels sentinel|slaves set setex setnx"},
    {0, "setrange shutdown sinter sintercard sinterstore sismember slaveof slowlog slowlog|get"},
    {0, "slowlog|help smembers smismember smove spop spublish srandmember srem sscan ssubscribe"},
    {0, "strlen subscribe substr sunion sunionstore sunsubscribe swapdb sync time torc.all.grow"},
    {0, "torc.all.read torc.all.write torc.await torc.batch.grow torc.batch.local torc.batch.read"},
    {0, "torc.batch.write torc.changes torc.check torc.check|start torc.check|status torc.deliver"},
    {0, "torc.disk torc.eval torc.eval.local torc.eval.read torc.fcall torc.fcall.local"},
    {0, "torc.fcall.read torc.flushslot torc.gossip torc.group torc.group|add torc.group|help"},
    {0, "torc.group|list torc.group|remove torc.group|size torc.limit torc.limit|del"},
    {0, "torc.limit|help torc.limit|list torc.limit|set torc.lock torc.look torc.once torc.quorum"},
    {0, "torc.recover torc.ring torc.ring|cancel torc.ring|change torc.room torc.running"},
    {0, "torc.scan torc.script.add torc.script.find torc.seed torc.settings torc.state"},
    {0, "torc.streamids torc.swapslot torc.take torc.totals torc.twins torc.txn.find"},
    {0, "torc.txn.prepare torc.txn.prepare.early torc.txn.prepare.long torc.txn.run"},
    {0, "torc.txn.run.last torc.txn.run.long torc.txn.settle torc.unlock torc.view touch ttl type"},
    {0, "unlink unsubscribe unwatch wait waitaof watch xgroup xgroup|help xinfo xinfo|help zadd"},
    {0, "zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop"},
    {0, "zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank"},
    {0, "zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex"},
    {0, "zrevrangebyscore zrevrank zscan zscore zunion zunionstore"},
    {1, "bitcount bitfield bitfield_ro bitop bitpos debug|object delex delifeq digest geoadd"},
    {1, "geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro"},
    {1, "geosearch geosearchstore getbit hexpire hexpireat hexpiretime hgetdel hgetex hpersist"},
    {1, "hpexpire hpexpireat hpexpiretime hpttl hsetex httl increx lcs move msetex pfadd pfcount"},
    {1, "pfdebug pfmerge restore-asking setbit slowlog|len slowlog|reset sort sort_ro"},
    {1, "torc.figures torc.hexpired torc.hotkeys torc.listens torc.messages torc.monitor"},
    {1, "torc.scanslot torc.slowlog xack xadd xautoclaim xclaim xdel xgroup|create"},
    {1, "xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid xinfo|consumers"},
    {1, "xinfo|groups xinfo|stream xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim"},
    {2, "commandlog|len commandlog|reset debug|crash debug|set-active-expire torc.clearslot"},
    {2, "torc.commandlog torc.crashed torc.deleteback torc.export.begin torc.export.end"},
    {2, "torc.export.read torc.group.drop torc.group.find torc.group.put torc.keysslot torc.pass"},
    {2, "torc.placeholder torc.probe torc.slots torc.txn.visit torc.used torc.writeback"},
    {2, "torc.xtrim xackdel xdelex"},
    {3, "bf.add bf.card bf.debug bf.exists bf.info bf.insert bf.loadchunk bf.madd bf.mexists"},
    {3, "bf.reserve bf.scandump debug|compress-all ft._list ft.aggregate ft.aliasadd ft.aliasdel"},
    {3, "ft.aliasupdate ft.alter ft.create ft.dropindex ft.info ft.search ft.tagvals item.del"},
    {3, "item.flush item.get item.getex item.incr item.mget item.mgets item.noop item.set"},
    {3, "item.stats json.arrappend json.arrindex json.arrinsert json.arrlen json.arrpop"},
    {3, "json.arrtrim json.clear json.debug json.debug|help json.debug|memory json.del"},
    {3, "json.forget json.get json.merge json.mget json.mset json.numincrby json.nummultby"},
    {3, "json.numpowby json.objkeys json.objlen json.resp json.set json.strappend json.strlen"},
    {3, "json.toggle json.type sentinel|ckquorum sentinel|config sentinel|debug sentinel|failover"},
    {3, "sentinel|flushconfig sentinel|get-primary-addr-by-name sentinel|info-cache"},
    {3, "sentinel|is-master-down-by-addr sentinel|is-primary-down-by-addr sentinel|monitor"},
    {3, "sentinel|pending-scripts sentinel|primaries sentinel|primary sentinel|remove"},
    {3, "sentinel|reset sentinel|set sentinel|simulate-failure torc.bfinsert torc.dump"},
    {3, "torc.duplicate torc.export.survey torc.forget torc.ft.delete torc.ft.part torc.item"},
    {3, "torc.jsoncheck torc.jsonedit torc.release torc.remember torc.rescue torc.txn.end"},
    {3, "torc.txn.steps xcfgset xidmprecord xnack"},
    {4, "debug|workers ft.drop item.cluster torc.ft.compare torc.ring|copies torc.sizes"},
    {5, "debug|flash-all debug|overhead torc.tenant torc.tenant|help torc.tenant|list"},
    {5, "torc.tenant|remove torc.tenant|set torc.tenant|size torc.tenants"},
    {6, "debug|settle"},
    {7, "torc.ring|pin torc.wait"},
    {8, "torc.combine torc.fetch torc.merged.read torc.merged.write"},
};

static bool is_listed(enum feature feature, const enum feature *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (list[i] == feature) {
            return true;
        }
    }
    return false;
}

START_TEST(a_released_level_has_the_features_of_its_release)
{
    const enum feature feature = (enum feature)_i;
    bool is_released = false;
    for (uint16_t level = 0; level <= NEWEST_RELEASED; level++) {
        is_released |= is_listed(feature, features[level].list, features[level].count);
        ck_assert_msg(level_has(level, feature) == is_released, "level %d has changed", level);
    }
    ck_assert_msg(level_has(FEATURE_LEVEL, feature), "raise FEATURE_LEVEL");
}
END_TEST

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

/* -1 if no release has the command. */
static int released_level(const struct command *command)
{
    for (size_t i = 0; i < COUNT(commands); i++) {
        if (is_among(command->name, commands[i].names)) {
            return commands[i].level;
        }
    }
    return -1;
}

START_TEST(a_released_level_has_the_commands_of_its_release)
{
    struct command_table *table = command_table_create(command_families);
    ck_assert_ptr_nonnull(table);
    for (size_t number = 0; number < COMMANDS_MAX; number++) {
        const struct command *command = command_of_number(table, number);
        if (command == NULL) {
            continue;
        }
        const int released = released_level(command);
        if (released < 0) {
            ck_assert_msg(command->level > NEWEST_RELEASED, "%s is new: give its row .level = %d",
                          command->name, NEWEST_RELEASED + 1);
        } else {
            ck_assert_msg(command->level == released, "%s was released with level %d",
                          command->name, released);
        }
        ck_assert_msg(command->level <= FEATURE_LEVEL, "raise FEATURE_LEVEL for %s", command->name);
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
        for (const char *at = commands[i].names; *at != '\0'; at += strspn(at, " ")) {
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
    tcase_add_loop_test(tests, a_released_level_has_the_features_of_its_release, 0, FEATURE_COUNT);
    tcase_add_test(tests, a_released_level_has_the_commands_of_its_release);
    tcase_add_test(tests, no_released_command_is_gone);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
