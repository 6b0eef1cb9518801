/*
 * Commands that set whole strings. Whatever the conditions and relative times were, the replicas
 * are told SET with an absolute expiry.
 */
#include "base/consume.h"
#include "base/error.h"
#include "node/commands/command.h"
#include "node/commands/command_errors.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/string_options.h"
#include "node/commands/string/string_compare.h"

#define SET_OPTIONS (STRING_CONDITION | STRING_RETURN_OLD | STRING_KEEP_EXPIRY | STRING_EXPIRY)

/* For a large value, which is an argument. Its memory in the request is given back while it is
 * copied, and the replicas are sent the copy: so it never takes memory twice. */
static __attribute__((noinline)) bool store_large(struct call *call, struct bytes value,
                                                  uint64_t expire_at_ms)
{
    struct object *object;
    char *data;
    if (keyspace_make_string(call->keys, call->argv[1], call->hash, value.size, expire_at_ms,
                             &object, &data) != TORC_OK) {
        return false;
    }
    keyspace_touch(call->keys, object);
    bytes_consume(data, value.data, value.size);
    const struct bytes stored = {data, value.size};
    if (call->clock == NULL) { /* a transaction's next command may change the stored value */
        call->large->stays = stored;
    }
    effect_set(call, call->argv[1], stored, expire_at_ms);
    return true;
}

/* Sets the first key, notes the access and tells the replicas. False without memory. */
static bool store_string(struct call *call, struct bytes value, uint64_t expire_at_ms)
{
    struct object *object;
    if (TORC_UNLIKELY(value.size >= CONSUME_SIZE_MIN) && call->may_consume) {
        return store_large(call, value, expire_at_ms);
    }
    if (keyspace_set_string(call->keys, call->argv[1], call->hash, value, expire_at_ms, &object) !=
        TORC_OK) {
        return false;
    }
    keyspace_touch(call->keys, object);
    effect_set(call, call->argv[1], value, expire_at_ms);
    return true;
}

static void set_always(struct call *call, struct bytes value, uint64_t expire_at_ms)
{
    if (TORC_LIKELY(store_string(call, value, expire_at_ms))) {
        reply_ok(call->reply);
    } else {
        call_reply_no_memory(call);
    }
}

/* SET with options that depend on what is there already. */
static void set_conditional(struct call *call, const struct string_options *options,
                            uint64_t expire_at_ms)
{
    const unsigned flags = options->flags;
    struct bytes key = call->argv[1];
    size_t savepoint = reply_savepoint(call);
    bool wrong = false;
    const struct object *old =
        (flags & STRING_RETURN_OLD) != 0   ? find_string_read(call, key, call->hash, &wrong)
        : (flags & STRING_COMPARISON) != 0 ? call_find_string(call, key, call->hash, &wrong)
                                           : call_find(call, key, call->hash);
    bool allowed = string_presence_allowed(flags, old != NULL);
    if (wrong || ((flags & STRING_COMPARISON) != 0 &&
                  !string_compare(call, old, flags, call->argv[options->equal_index], &allowed))) {
        return;
    }
    if ((flags & STRING_RETURN_OLD) != 0 && old == NULL) {
        reply_null(call->reply);
    } else if ((flags & STRING_RETURN_OLD) != 0 && !reply_string_or_defer(call, old)) {
        return;
    }
    if (!allowed) {
        if ((flags & STRING_RETURN_OLD) == 0) {
            reply_null(call->reply);
        }
        return;
    }
    if ((flags & STRING_KEEP_EXPIRY) != 0 && old != NULL) {
        expire_at_ms = keyspace_expire_at_ms(call->keys, old);
    }
    if (!store_string(call, call->argv[2], expire_at_ms)) {
        reply_undo(call, savepoint);
        call_reply_no_memory(call);
    } else if ((flags & STRING_RETURN_OLD) == 0) {
        reply_ok(call->reply);
    }
}

void set_command(struct call *call)
{
    if (TORC_LIKELY(call->argc == 3)) {
        set_always(call, call->argv[2], 0);
        return;
    }
    struct string_options options;
    uint64_t expire_at_ms = 0;
    if (!string_options_parse(call, 3, SET_OPTIONS, &options) ||
        (options.expiry_index != 0 &&
         !string_expiry_parse(call, options.expiry_index, options.flags, &expire_at_ms))) {
        return;
    }
    if ((options.flags & ~(unsigned)STRING_EXPIRY) != 0) {
        set_conditional(call, &options, expire_at_ms);
    } else {
        set_always(call, call->argv[2], expire_at_ms);
    }
}

void setnx_command(struct call *call)
{
    if (call_find(call, call->argv[1], call->hash) != NULL) {
        reply_integer(call->reply, 0);
    } else if (store_string(call, call->argv[2], 0)) {
        reply_integer(call->reply, 1);
    } else {
        call_reply_no_memory(call);
    }
}

static void set_with_time(struct call *call, unsigned flag)
{
    uint64_t expire_at_ms;
    if (string_expiry_parse(call, 2, flag, &expire_at_ms)) {
        set_always(call, call->argv[3], expire_at_ms);
    }
}

void setex_command(struct call *call)
{
    set_with_time(call, STRING_EX);
}

void psetex_command(struct call *call)
{
    set_with_time(call, STRING_PX);
}

void getset_command(struct call *call)
{
    const struct string_options options = {.flags = STRING_RETURN_OLD};
    set_conditional(call, &options, 0);
}

/* Sets all pairs and tells the replicas; of those that were set, when memory ends half-way. Then
 * it is false, and it has replied so. */
static bool set_pairs(struct call *call)
{
    size_t done = 1;
    for (; done < call->argc; done += 2) {
        struct object *object;
        if (keyspace_set_string(call->keys, call->argv[done], key_argument_hash(call, done, 1),
                                call->argv[done + 1], 0, &object) != TORC_OK) {
            break;
        }
        keyspace_touch(call->keys, object);
    }
    if (done > 1) {
        call_effect(call, done, call->argv);
    }
    if (done < call->argc) {
        call_reply_no_memory(call);
        return false;
    }
    return true;
}

void mset_command(struct call *call)
{
    if (call->argc % 2 == 0) {
        reply_wrong_arity(call->reply, call->command);
    } else if (set_pairs(call)) {
        reply_ok(call->reply);
    }
}

void msetnx_command(struct call *call)
{
    if (call->argc % 2 == 0) {
        reply_wrong_arity(call->reply, call->command);
        return;
    }
    for (size_t i = 1; i < call->argc; i += 2) {
        if (call_find(call, call->argv[i], key_argument_hash(call, i, 1)) != NULL) {
            reply_integer(call->reply, 0);
            return;
        }
    }
    if (set_pairs(call)) {
        reply_integer(call->reply, 1);
    }
}

/* Keys in several slots: see transactions/plan/combine_msetex.h. */
void msetex_command(struct call *call)
{
    struct msetex_options options;
    if (!msetex_options_parse(call, &options)) {
        return;
    }
    for (size_t i = MSETEX_FIRST_KEY; i < options.end && (options.flags & STRING_CONDITION) != 0;
         i += 2) {
        const uint64_t hash = key_argument_hash(call, i, MSETEX_FIRST_KEY);
        if (!string_presence_allowed(options.flags, call_find(call, call->argv[i], hash) != NULL)) {
            reply_integer(call->reply, 0);
            return;
        }
    }
    for (size_t i = MSETEX_FIRST_KEY; i < options.end; i += 2) {
        const struct bytes key = call->argv[i], value = call->argv[i + 1];
        const uint64_t hash = key_argument_hash(call, i, MSETEX_FIRST_KEY);
        struct object *object =
            (options.flags & STRING_KEEP_EXPIRY) != 0 ? call_find(call, key, hash) : NULL;
        const uint64_t expire_at_ms =
            object != NULL ? keyspace_expire_at_ms(call->keys, object) : options.expire_at_ms;
        if (keyspace_set_string(call->keys, key, hash, value, expire_at_ms, &object) != TORC_OK) {
            call_reply_no_memory(call);
            return;
        }
        keyspace_touch(call->keys, object);
        effect_set(call, key, value, expire_at_ms);
    }
    reply_integer(call->reply, 1);
}
