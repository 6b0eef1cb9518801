/*
 * The commands that write items: ITEM.SET, ITEM.DEL and ITEM.INCR. Each write gives the item a new
 * token. A key of another type counts as absent, but only a plain ITEM.SET overwrites it.
 */
#include "base/limits.h"
#include "base/text.h"
#include "node/commands/common.h"
#include "node/commands/item/handlers.h"
#include "node/commands/item/item.h"
#include "node/resp/number.h"

#include <assert.h>
#include <limits.h>

/* What a write needs to know of the first key. */
struct existing {
    struct object *string; /* NULL if the key is absent or has another type */
    bool is_absent;
    struct item item;
    uint64_t expire_at_ms;
};

static struct existing find_existing(struct call *call)
{
    struct object *object = call_find(call, call->argv[1], call->hash);
    if (object == NULL || object_type(object) != OBJECT_STRING) {
        return (struct existing){.is_absent = object == NULL};
    }
    return (struct existing){.string = object,
                             .item = object_item(object),
                             .expire_at_ms = keyspace_expire_at_ms(call->keys, object)};
}

static bool has(const struct item_options *options, unsigned option)
{
    return (options->given & option) != 0;
}

static bool token_matches(const struct item_options *options, const struct item *item)
{
    return item->token != 0 && item->token == options->compare;
}

/* Random tokens have no order. But a client can only have got another token earlier. */
static bool token_is_older(const struct item_options *options, const struct item *item)
{
    return options->compare != 0 && (!item->has_client_token || options->compare < item->token);
}

/* As call_defer, before a string gets `more` bytes and a new trailer. */
static bool defer_append(struct call *call, const struct object *string, size_t more)
{
    return defer_string_move(call, string,
                             object_string_size(string) + more + ITEM_TRAILER_SIZE_MAX);
}

/* Gives the item a new token, writes it, and replies. `reply` lacks what the change says. */
static void write_and_reply(struct call *call, const struct item_options *options,
                            struct item_change *change, const char *event, struct item_reply *reply)
{
    item_renew_token(call, options, &change->item);
    if (!item_write(call, call->argv[1], call->hash, change, event)) {
        call_reply_no_memory(call);
        return;
    }
    reply->client_flags = change->item.client_flags;
    reply->token = change->item.token;
    if (has(options, ITEM_DETAILS)) {
        reply->state |= ITEM_HAS_DETAILS;
        reply->details.ttl_s = item_ttl_s(call, change->expire_at_ms);
    }
    item_reply(call, reply);
}

/* ---- ITEM.SET ---- */

static void store(struct call *call, const struct item_options *options, struct item_change *change)
{
    struct item_reply reply = {.details.size = (uint32_t)change->text.size};
    write_and_reply(call, options, change, "set", &reply);
}

static void compare_and_store(struct call *call, const struct item_options *options,
                              const struct existing *old, struct item_change *change)
{
    if (old->string == NULL) {
        reply_null(call->reply);
    } else if (token_matches(options, &old->item)) {
        store(call, options, change);
    } else if (has(options, ITEM_INVALIDATE) && token_is_older(options, &old->item)) {
        change->item.is_stale = true;
        change->item.has_winner = old->item.has_winner;
        change->expire_at_ms = old->expire_at_ms;
        store(call, options, change);
    } else {
        item_reply_status(call, ITEM_EXISTS);
    }
}

static void extend(struct call *call, const struct item_options *options,
                   const struct existing *old, struct item_change *change)
{
    if (old->is_absent && has(options, ITEM_VIVIFY)) {
        change->expire_at_ms = item_expire_at_ms(call, options->vivify);
        store(call, options, change);
        return;
    }
    if (old->string != NULL && options->compare != 0 && !token_matches(options, &old->item)) {
        item_reply_status(call, ITEM_EXISTS);
        return;
    }
    const size_t old_size = old->string == NULL ? 0 : object_string_size(old->string);
    const size_t size = old_size + change->text.size;
    if (old->string == NULL || size > REQUEST_BULK_SIZE_MAX) {
        item_reply_status(call, ITEM_NOT_STORED);
        return;
    }
    if (!(options->mode == ITEM_APPEND ? defer_append(call, old->string, change->text.size)
                                       : call_defer_bytes(call, old_size))) {
        change->edit = options->mode == ITEM_APPEND ? ITEM_EDIT_APPEND : ITEM_EDIT_PREPEND;
        change->item = (struct item){.client_flags = old->item.client_flags};
        change->expire_at_ms = old->expire_at_ms;
        struct item_reply reply = {.details.size = (uint32_t)size};
        write_and_reply(call, options, change, "append", &reply);
    }
}

static void set_conditional(struct call *call, const struct item_options *options,
                            struct item_change *change)
{
    const struct existing old = find_existing(call);
    if (options->mode == ITEM_APPEND || options->mode == ITEM_PREPEND) {
        extend(call, options, &old, change);
    } else if (options->mode != ITEM_ADD && has(options, ITEM_COMPARE)) {
        compare_and_store(call, options, &old, change);
    } else if (options->mode == ITEM_ADD ? old.is_absent : old.string != NULL) {
        store(call, options, change);
    } else {
        if (old.string != NULL) { /* as in memcached, a failed add protects from eviction */
            keyspace_touch(call->keys, old.string);
        }
        item_reply_status(call, ITEM_NOT_STORED);
    }
}

bool item_set_needs_values(const struct bytes *argv, size_t argc)
{
    struct item_options options;
    return argc > 3 && item_options_parse(argv[3], UINT_MAX, &options) &&
           (options.mode == ITEM_APPEND || options.mode == ITEM_PREPEND);
}

void item_set_command(struct call *call)
{
    const unsigned allowed = ITEM_CLIENT_FLAGS | ITEM_EXPIRY | ITEM_MODE | ITEM_COMPARE |
                             ITEM_INVALIDATE | ITEM_NEW_TOKEN | ITEM_VIVIFY | ITEM_DETAILS;
    struct item_options options;
    if (!item_read_options(call, 3, allowed, &options)) {
        return;
    }
    struct item_change change = {.text = call->argv[2],
                                 .item.client_flags = options.client_flags,
                                 .expire_at_ms = item_expire_at_ms(call, options.expiry)};
    if (TORC_LIKELY(options.mode == ITEM_SET && !has(&options, ITEM_COMPARE))) {
        store(call, &options, &change);
    } else {
        set_conditional(call, &options, &change);
    }
}

/* ---- ITEM.DEL ---- */

bool item_del_needs_values(const struct bytes *argv, size_t argc)
{
    struct item_options options;
    return argc > 2 && item_options_parse(argv[2], UINT_MAX, &options) &&
           has(&options, ITEM_INVALIDATE);
}

void item_del_command(struct call *call)
{
    const unsigned allowed = ITEM_COMPARE | ITEM_INVALIDATE | ITEM_EXPIRY | ITEM_EMPTY |
                             ITEM_CLIENT_FLAGS | ITEM_NEW_TOKEN;
    struct item_options options;
    if (!item_read_options(call, 2, allowed, &options)) {
        return;
    }
    const struct existing old = find_existing(call);
    struct item_change change = {.item.client_flags = options.client_flags,
                                 .item.is_stale = has(&options, ITEM_INVALIDATE),
                                 .expire_at_ms = item_expire_at_ms(call, options.expiry)};
    struct item_reply reply = {0};
    if (old.string == NULL) {
        reply_null(call->reply);
    } else if (has(&options, ITEM_COMPARE) && !token_matches(&options, &old.item)) {
        item_reply_status(call, ITEM_EXISTS);
    } else if (has(&options, ITEM_EMPTY)) {
        write_and_reply(call, &options, &change, "set", &reply);
    } else if (!has(&options, ITEM_INVALIDATE)) {
        const bool deleted = keyspace_delete(call->keys, call->argv[1], call->hash);
        assert(deleted);
        call_effect_delete(call, call->argv[1]);
        item_reply(call, &reply);
    } else if (!defer_append(call, old.string, 0)) {
        change.edit = ITEM_EDIT_APPEND;
        change.item.client_flags = old.item.client_flags;
        change.expire_at_ms = has(&options, ITEM_EXPIRY) ? change.expire_at_ms : old.expire_at_ms;
        write_and_reply(call, &options, &change, "invalidate", &reply);
    }
}

/* ---- ITEM.INCR ---- */

#define COUNTER_SIZE_MAX 1024 /* a longer text is no number, so that no search takes long */

/* As memcached reads a counter: white space may precede the digits, and may begin any rest. */
static bool parse_counter(struct bytes text, uint64_t *out)
{
    const char *at = text.data;
    const char *end = at + (text.size <= COUNTER_SIZE_MAX ? text.size : 0);
    while (at < end && text_is_space(*at)) {
        at++;
    }
    at += at < end && *at == '+';
    const char *digits = at;
    for (*out = 0; at < end && *at >= '0' && *at <= '9'; at++) {
        if (__builtin_mul_overflow(*out, 10, out) || __builtin_add_overflow(*out, *at - '0', out)) {
            return false;
        }
    }
    return at > digits && (at == end || text_is_space(*at) || *at == '\0');
}

/* Computes the new number of an existing counter. */
static enum item_status count(const struct item_options *options, const struct existing *old,
                              uint64_t *number)
{
    char scratch[OBJECT_SCRATCH_SIZE];
    const struct bytes text = object_string(old->string, scratch);
    if (text.size > 0 && options->compare != 0 && !token_matches(options, &old->item)) {
        return ITEM_EXISTS;
    }
    if (!parse_counter(text, number)) {
        return ITEM_NOT_NUMBER;
    }
    if (has(options, ITEM_DECREMENT)) {
        *number -= options->delta < *number ? options->delta : *number;
    } else {
        *number += options->delta; /* wraps around, as in memcached */
    }
    return ITEM_DONE;
}

void item_incr_command(struct call *call)
{
    const unsigned allowed = ITEM_DELTA | ITEM_DECREMENT | ITEM_VIVIFY | ITEM_INITIAL |
                             ITEM_EXPIRY | ITEM_COMPARE | ITEM_NEW_TOKEN | ITEM_DETAILS;
    struct item_options options;
    if (!item_read_options(call, 2, allowed, &options)) {
        return;
    }
    const struct existing old = find_existing(call);
    if (old.string == NULL && !has(&options, ITEM_VIVIFY)) {
        reply_null(call->reply);
        return;
    }
    uint64_t number = options.initial;
    const enum item_status status = old.string != NULL ? count(&options, &old, &number)
                                    : old.is_absent    ? ITEM_DONE
                                                       : ITEM_NOT_STORED;
    if (status != ITEM_DONE) {
        item_reply_status(call, status);
        return;
    }
    char text[NUMBER_INT64_SIZE];
    struct item_change change = {.text = {text, format_uint64(text, number)},
                                 .item = old.item,
                                 .expire_at_ms = old.expire_at_ms};
    if (old.is_absent || has(&options, ITEM_EXPIRY)) {
        change.expire_at_ms =
            item_expire_at_ms(call, old.is_absent ? options.vivify : options.expiry);
    }
    struct item_reply reply = {.state = old.is_absent ? ITEM_CREATED : 0,
                               .details.size = (uint32_t)change.text.size,
                               .details.ttl_before_s = has(&options, ITEM_DETAILS)
                                                           ? item_ttl_s(call, old.expire_at_ms)
                                                           : 0,
                               .value = change.text};
    write_and_reply(call, &options, &change, "incrby", &reply);
}
