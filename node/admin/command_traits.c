#include "node/admin/command_traits.h"

#include "node/commands/categories.h"
#include "node/resp/glob.h"

#include <string.h>

struct trait {
    const char *name;
    unsigned flags;       /* a command has it if its row has one of these, */
    const char *commands; /* or if its name matches one of these patterns, */
    const char *except;   /* unless it matches one of these */
};

static const struct trait flags[] = {
    {"write", COMMAND_WRITE, DEFINING_COMMANDS, ""},
    {"readonly", COMMAND_READONLY, "", "cluster|*"},
    {"denyoom", COMMAND_DENYOOM, "ft.alter ft.create function|load function|restore", ""},
    {"admin", COMMAND_ADMIN, "", ""},
    {"pubsub", 0, "*publish *subscribe pubsub|*", "*|help"},
    {"noscript", 0,
     "acl|* client|* config|* function|* hotkeys|* latency|* module|* script|* eval* fcall* "
     "ft.* *subscribe auth bgrewriteaof bgsave cluster|reset debug discard exec failover hello "
     "monitor "
     "multi psync quit replconf replicaof reset role save shutdown slaveof sync unwatch watch",
     "*|help"},
    {"blocking", COMMAND_BLOCKING | COMMAND_KEY_STREAMS, "waitaof", ""},
    {"loading", COMMAND_LOADING, "", ""},
    {"stale", 0,
     "*|help acl|* client|* cluster|* command|* commandlog|* config|* latency|* pubsub|* slowlog|* "
     "eval* fcall* *subscribe auth command debug discard echo exec failover hello info lastsave "
     "monitor multi publish quit readonly readwrite replconf replicaof reset role script|load "
     "script|show select "
     "shutdown slaveof spublish time unwatch watch",
     ""},
    {"skip_monitor", 0, "eval* fcall*", ""},
    {"skip_slowlog", 0, "exec", ""},
    {"asking", 0, "restore-asking", ""},
    {"fast", COMMAND_FAST, "", ""},
    {"no_auth", COMMAND_NO_AUTH, "", ""},
    {"no_mandatory_keys", COMMAND_SCRIPT, "", ""},
    {"no_async_loading", 0,
     "bgrewriteaof bgsave cluster|addslots cluster|addslotsrange cluster|bumpepoch "
     "cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget "
     "cluster|meet cluster|replicate cluster|saveconfig cluster|set-config-epoch cluster|setslot "
     "module|load module|loadex module|unload psync replicaof save slaveof sync",
     ""},
    {"no_multi", 0, "psync save shutdown sync", ""},
    {"movablekeys", COMMAND_KEY_COUNT | COMMAND_HAS_FORMS, "", ""},
    {"allow_busy", 0,
     "auth client|capa discard function|kill function|stats hello multi quit replconf reset "
     "script|kill "
     "shutdown unwatch watch",
     ""},
    {0},
};

static const struct trait tips[] = {
    {"nondeterministic_output", 0,
     "latency|* object|* client|info client|list clusterscan cluster|bumpepoch "
     "cluster|count-failure-reports cluster|getkeysinslot cluster|info cluster|links "
     "cluster|myshardid cluster|nodes cluster|replicas cluster|shards cluster|slaves "
     "cluster|slot-stats cluster|slots dump function|stats hotkeys|get hrandfield hscan info "
     "lastsave memory|doctor memory|malloc-stats memory|stats migrate pttl randomkey scan "
     "commandlog|get commandlog|len slowlog|get slowlog|len spop srandmember sscan time ttl xadd "
     "xautoclaim xclaim xinfo|consumers xpending xtrim zrandmember zscan",
     "*|help latency|reset"},
    {"nondeterministic_output_order", 0,
     "command command|docs command|info command|list function|list hgetall hkeys hvals keys "
     "module|list sdiff sinter smembers sunion",
     ""},
    {"request_policy:all_nodes", 0,
     "commandlog|* latency|* slowlog|* acl|deluser acl|save acl|setuser client|setinfo "
     "client|setname config|resetstat config|rewrite config|set script|flush script|load",
     "*|help"},
    {"request_policy:all_shards", 0,
     "function|* memory|* cluster|slot-stats dbsize flushall flushdb info keys ping randomkey "
     "script|exists script|kill wait waitaof",
     "*|help function|dump function|list memory|usage"},
    {"request_policy:multi_shard", 0, "del exists mget mset msetex touch unlink", ""},
    {"request_policy:special", 0, "hotkeys|* clusterscan scan", "*|help"},
    {"response_policy:agg_logical_and", 0, "script|exists", ""},
    {"response_policy:agg_min", 0, "wait waitaof", ""},
    {"response_policy:agg_sum", 0,
     "commandlog|len dbsize del exists latency|reset slowlog|len touch unlink", ""},
    {"response_policy:all_succeeded", 0,
     "acl|deluser acl|save acl|setuser client|setinfo client|setname config|resetstat "
     "config|rewrite config|set flushall flushdb function|delete function|flush function|load "
     "function|restore memory|purge mset msetex ping script|flush script|load slowlog|reset "
     "commandlog|reset",
     ""},
    {"response_policy:one_succeeded", 0, "function|kill script|kill", ""},
    {"response_policy:special", 0,
     "latency|* clusterscan function|stats hotkeys|get info memory|doctor memory|malloc-stats "
     "memory|stats randomkey scan",
     "*|help latency|reset"},
    {0},
};

static bool matches(const char *patterns, const char *name)
{
    while (*patterns != '\0') {
        const struct bytes pattern = {patterns, strcspn(patterns, " ")};
        if (glob_match(pattern, bytes_of(name), false)) {
            return true;
        }
        patterns += pattern.size + strspn(patterns + pattern.size, " ");
    }
    return false;
}

static bool has(const struct command *command, const struct trait *trait)
{
    return ((command->flags & trait->flags) != 0 || matches(trait->commands, command->name)) &&
           !matches(trait->except, command->name);
}

static void reply_traits(struct reply_writer *reply, const struct command *command,
                         const struct trait *traits,
                         void (*reply_name)(struct reply_writer *, const char *))
{
    uint32_t found = 0;
    for (unsigned i = 0; traits[i].name != NULL; i++) {
        found |= (uint32_t)has(command, &traits[i]) << i;
    }
    reply_set(reply, (size_t)__builtin_popcount(found));
    for (; found != 0; found &= found - 1) {
        reply_name(reply, traits[__builtin_ctz(found)].name);
    }
}

void command_reply_flags(struct reply_writer *reply, const struct command *command)
{
    reply_traits(reply, command, flags, reply_simple);
}

void command_reply_tips(struct reply_writer *reply, const struct command *command)
{
    reply_traits(reply, command, tips, reply_bulk_text);
}
