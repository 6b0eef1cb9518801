#include "node/commands/describe/command_info.h"

#include "node/commands/categories.h"

struct word {
    const char *text; /* NULL ends a list */
    unsigned is_shown;
};

static void reply_words(struct reply_writer *reply, const struct word *words,
                        void (*reply_text)(struct reply_writer *, const char *))
{
    size_t count = 0;
    for (const struct word *word = words; word->text != NULL; word++) {
        count += word->is_shown != 0;
    }
    reply_set(reply, count);
    for (const struct word *word = words; word->text != NULL; word++) {
        if (word->is_shown != 0) {
            reply_text(reply, word->text);
        }
    }
}

void command_reply_flags(struct reply_writer *reply, const struct command *command)
{
    const unsigned flags = command->flags, info = command->info;
    const struct word words[] = {
        {"write", command->categories & ACL_WRITE},
        {"readonly", command->group == GROUP_CLUSTER ? 0 : flags & COMMAND_READONLY},
        {"denyoom", (flags & COMMAND_DENYOOM) | (info & INFO_DENYOOM)},
        {"admin", flags & COMMAND_ADMIN},
        {"pubsub", command->categories & ACL_PUBSUB},
        {"noscript", info & INFO_NOSCRIPT},
        {"blocking", command->categories & ACL_BLOCKING},
        {"loading", flags & COMMAND_LOADING},
        {"stale", info & INFO_STALE},
        {"skip_monitor", flags & COMMAND_SCRIPT},
        {"skip_slowlog", info & INFO_SKIP_SLOWLOG},
        {"asking", info & INFO_ASKING},
        {"fast", flags & COMMAND_FAST},
        {"no_auth", flags & COMMAND_NO_AUTH},
        {"no_mandatory_keys", flags & COMMAND_MAY_LACK_KEYS},
        {"no_async_loading", info & INFO_NO_ASYNC_LOADING},
        {"no_multi", info & INFO_NO_MULTI},
        {"movablekeys", flags & (COMMAND_KEY_COUNT | COMMAND_HAS_FORMS)},
        {"allow_busy", info & INFO_ALLOW_BUSY},
        {0},
    };
    reply_words(reply, words, reply_simple);
}

void command_reply_tips(struct reply_writer *reply, const struct command *command)
{
    const unsigned info = command->info;
    const struct word words[] = {
        {"nondeterministic_output", info & TIP_ANY_OUTPUT},
        {"nondeterministic_output_order", info & TIP_ANY_ORDER},
        {"request_policy:all_nodes", info & TIP_TO_NODES},
        {"request_policy:all_shards", info & TIP_TO_SHARDS},
        {"request_policy:multi_shard", info & TIP_TO_KEYS},
        {"request_policy:special", info & TIP_TO_SPECIAL},
        {"response_policy:agg_logical_and", info & TIP_AND},
        {"response_policy:agg_min", info & TIP_MIN},
        {"response_policy:agg_sum", info & TIP_SUM},
        {"response_policy:all_succeeded", info & TIP_ALL_OK},
        {"response_policy:one_succeeded", info & TIP_ONE_OK},
        {"response_policy:special", info & TIP_SPECIAL},
        {0},
    };
    reply_words(reply, words, reply_bulk_text);
}
