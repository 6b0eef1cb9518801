#include "node/commands/shared/string_options.h"

#include "node/commands/command.h"
#include "node/commands/command_ttl.h"
#include "node/commands/common.h"
#include "node/resp/number.h"

struct option_rule {
    const char *word;
    unsigned flag;
    unsigned excludes; /* options given before that it cannot be combined with */
    bool has_value;    /* an argument follows */
};

/* An option may be repeated, and the last one counts, as in Redis. */
static const struct option_rule option_rules[] = {
    {"nx", STRING_IF_ABSENT, STRING_CONDITION & ~(unsigned)STRING_IF_ABSENT, false},
    {"xx", STRING_IF_PRESENT, STRING_CONDITION & ~(unsigned)STRING_IF_PRESENT, false},
    {"get", STRING_RETURN_OLD, 0, false},
    {"keepttl", STRING_KEEP_EXPIRY, STRING_REMOVE_EXPIRY | STRING_EXPIRY, false},
    {"persist", STRING_REMOVE_EXPIRY, STRING_KEEP_EXPIRY | STRING_EXPIRY, false},
    {"ex", STRING_EX,
     STRING_KEEP_EXPIRY | STRING_REMOVE_EXPIRY | (STRING_EXPIRY & ~(unsigned)STRING_EX), true},
    {"px", STRING_PX,
     STRING_KEEP_EXPIRY | STRING_REMOVE_EXPIRY | (STRING_EXPIRY & ~(unsigned)STRING_PX), true},
    {"exat", STRING_EXAT,
     STRING_KEEP_EXPIRY | STRING_REMOVE_EXPIRY | (STRING_EXPIRY & ~(unsigned)STRING_EXAT), true},
    {"pxat", STRING_PXAT,
     STRING_KEEP_EXPIRY | STRING_REMOVE_EXPIRY | (STRING_EXPIRY & ~(unsigned)STRING_PXAT), true},
    {"ifeq", STRING_IF_EQUAL, STRING_CONDITION & ~(unsigned)STRING_IF_EQUAL, true},
    {"ifne", STRING_IF_UNEQUAL, STRING_CONDITION & ~(unsigned)STRING_IF_UNEQUAL, true},
    {"ifdeq", STRING_IF_DIGEST_EQUAL, STRING_CONDITION & ~(unsigned)STRING_IF_DIGEST_EQUAL, true},
    {"ifdne", STRING_IF_DIGEST_UNEQUAL, STRING_CONDITION & ~(unsigned)STRING_IF_DIGEST_UNEQUAL,
     true},
};

static const struct option_rule *option_find(struct bytes word)
{
    for (size_t i = 0; i < sizeof(option_rules) / sizeof(option_rules[0]); i++) {
        if (bytes_equal_nocase(word, option_rules[i].word)) {
            return &option_rules[i];
        }
    }
    return NULL;
}

unsigned string_option_of(struct bytes word)
{
    const struct option_rule *rule = option_find(word);
    return rule == NULL ? 0 : rule->flag;
}

bool string_options_parse(struct call *call, size_t index, unsigned allowed,
                          struct string_options *out)
{
    *out = (struct string_options){0};
    while (index < call->argc) {
        const struct option_rule *rule = option_find(call->argv[index++]);
        if (rule == NULL || (rule->flag & allowed) == 0 || (rule->excludes & out->flags) != 0 ||
            (rule->has_value && index == call->argc)) {
            call_reply_syntax_error(call);
            return false;
        }
        out->flags |= rule->flag;
        if ((rule->flag & STRING_COMPARISON) != 0) {
            out->equal_index = index++;
        } else if (rule->has_value) {
            out->expiry_index = index++;
        }
    }
    return true;
}

bool string_expiry_parse(struct call *call, size_t index, unsigned flag, uint64_t *out)
{
    int64_t time;
    if (!call_argument_int64(call, index, &time)) {
        return false;
    }
    bool seconds = (flag & (STRING_EX | STRING_EXAT)) != 0;
    bool relative = (flag & STRING_EXPIRY_RELATIVE) != 0;
    bool valid = time > 0 && !(seconds && time > INT64_MAX / 1000);
    if (valid && seconds) {
        time *= 1000;
    }
    if (!valid || (relative && time > INT64_MAX - (int64_t)call->now_ms)) {
        reply_error(call->reply, "ERR invalid expire time in '%s' command", call->command->name);
        return false;
    }
    *out = (uint64_t)time + (relative ? call_expiry_base_ms(call, time) : 0);
    return true;
}

bool msetex_options_parse(struct call *call, struct msetex_options *out)
{
    const unsigned allowed =
        STRING_IF_ABSENT | STRING_IF_PRESENT | STRING_KEEP_EXPIRY | STRING_EXPIRY;
    struct string_options options;
    int64_t count;
    if (!parse_int64(call->argv[1], &count) || count < 1 || count > INT32_MAX) {
        return refuse_call(call, "invalid numkeys value");
    }
    *out = (struct msetex_options){.end = MSETEX_FIRST_KEY + 2 * (size_t)count};
    if (out->end > call->argc) {
        return refuse_call(call, "wrong number of key-value pairs");
    }
    if (!string_options_parse(call, out->end, allowed, &options)) {
        return false;
    }
    out->flags = options.flags;
    return options.expiry_index == 0 ||
           string_expiry_parse(call, options.expiry_index, options.flags, &out->expire_at_ms);
}

/* Takes every argument from `first` on for an option, so that it misses none, whatever the
 * command's syntax is. A field or value that is named like one can only make the result smaller. */
static uint64_t search_options(const struct bytes *argv, size_t argc, size_t first)
{
    uint64_t ttl_ms = TTL_NONE;
    for (size_t i = first; i + 1 < argc; i++) {
        const unsigned option = string_option_of(argv[i]);
        if ((option & STRING_EXPIRY_ABSOLUTE) != 0) {
            return TTL_UNKNOWN;
        }
        if ((option & STRING_EXPIRY_RELATIVE) != 0) {
            ttl_ms = ttl_shorter(ttl_ms, ttl_parse(argv[i + 1], option == STRING_EX ? 1000 : 1));
        }
    }
    return ttl_ms;
}

uint64_t ttl_in_options(const struct bytes *argv, size_t argc)
{
    return search_options(argv, argc, 2);
}

uint64_t ttl_of_set(const struct bytes *argv, size_t argc)
{
    return search_options(argv, argc, 3);
}

uint64_t ttl_of_msetex(const struct bytes *argv, size_t argc)
{
    return search_options(argv, argc, MSETEX_FIRST_KEY + 2);
}
