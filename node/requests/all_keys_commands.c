/*
 * This node's part of the commands that concern all keys. Slots are locked one at a time, so that
 * no client waits for the whole command. Each slot itself says whether this node serves it.
 */
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/core/listener.h"
#include "node/core/node.h"
#include "node/replicas/publish.h"
#include "node/requests/slot_visit.h"
#include "node/resp/glob.h"
#include "node/resp/number.h"
#include "node/store/databases.h"

#include <sys/random.h>

#define KEYS_BATCH 1000 /* keys visited while holding a slot's lock: some tens of microseconds */
#define RANDOM_LIVE_TRIES_MAX 64 /* random draws from a slot that may all find expired keys */

static struct slot *call_slots(const struct call *call)
{
    return worker_node(call->worker)->slots;
}

/* The slot's keys in the database of the client. NULL if there are none, or if this node does not
 * serve the slot. Slot lock held. */
static struct keyspace *served_keys(const struct call *call, const struct slot *slot)
{
    struct keyspace *keys =
        slot_serves(slot) ? keyspace_find_in(slot_keys(slot), call->database) : NULL;
    return keys == NULL || keyspace_count(keys) == 0 ? NULL : keys;
}

/* Adds the number of these keys, with expired ones that are not deleted yet. */
static bool slot_count(struct slot_visit *visit, struct slot *slot, size_t *count)
{
    if (!slot_visit_lock(visit, slot)) {
        return false;
    }
    const struct keyspace *keys = served_keys(visit->call, slot);
    *count += keys == NULL ? 0 : keyspace_count(keys);
    slot_unlock(slot);
    return true;
}

void dbsize_command(struct call *call)
{
    struct slot *slots = call_slots(call);
    struct slot_visit visit = {.call = call};
    size_t count = 0;
    for (uint32_t i = 0; i < SLOT_COUNT; i++) {
        if (!slot_count(&visit, &slots[i], &count)) {
            return;
        }
    }
    reply_integer(call->reply, (int64_t)count);
}

struct keys_search {
    struct keyspace *keys; /* of the present slot */
    struct bytes pattern;
    uint64_t now_ms;
    size_t found;
    bool all;
    struct reply_writer writer;
};

static void keys_visit(void *context, const struct object *object)
{
    struct keys_search *search = context;
    struct bytes key = object_key(object);
    if (!object_expired_at(keyspace_expire_at_ms(search->keys, object), search->now_ms) &&
        (search->all || glob_match(search->pattern, key, false))) {
        reply_bulk(&search->writer, key);
        search->found++;
    }
}

static bool keys_of_slot(struct slot_visit *visit, struct keys_search *search, struct slot *slot)
{
    uint64_t place = 0;
    do {
        if (!slot_visit_lock(visit, slot)) {
            return false;
        }
        search->keys = served_keys(visit->call, slot);
        place = search->keys == NULL
                    ? 0
                    : keyspace_scan(search->keys, place, KEYS_BATCH, keys_visit, search);
        slot_unlock(slot);
    } while (place != 0);
    return true;
}

void keys_command(struct call *call)
{
    if (call->may_defer && call_defer(call, node_key_count(worker_node(call->worker)))) {
        return;
    }
    struct slot *slots = call_slots(call);
    struct buf found = {0};
    struct keys_search search = {.pattern = call->argv[1],
                                 .now_ms = call->now_ms,
                                 .all = bytes_equal(call->argv[1], BYTES_LITERAL("*")),
                                 .writer = {.out = &found, .protocol = call->reply->protocol}};
    struct slot_visit visit = {.call = call};
    bool complete = true;
    for (uint32_t i = 0; i < SLOT_COUNT && complete; i++) {
        complete = keys_of_slot(&visit, &search, &slots[i]);
    }
    if (!complete) {
        buf_deinit(&found);
        return;
    }
    if (found.failed) {
        call_reply_no_memory(call);
    } else {
        reply_array(call->reply, search.found);
        buf_append(call->reply->out, buf_head(&found), buf_size(&found));
    }
    buf_deinit(&found);
}

/* Chooses a slot, weighted by its number of keys, so that all keys are equally likely. NULL if
 * there are no keys. False: an error was replied. */
static bool choose_slot(struct slot_visit *visit, struct slot *slots, struct prng *prng,
                        struct slot **chosen)
{
    size_t total = 0;
    *chosen = NULL;
    for (uint32_t i = 0; i < SLOT_COUNT; i++) {
        const size_t before = total;
        if (!slot_count(visit, &slots[i], &total)) {
            return false;
        }
        if (total > before && prng_below(prng, total) < total - before) {
            *chosen = &slots[i];
        }
    }
    return true;
}

/* Replies with a random live key of the slot, or an error. False if it found none. */
static bool random_of_slot(struct slot_visit *visit, struct slot *slot, struct prng *prng)
{
    const struct object *found = NULL;
    struct call *call = visit->call;
    if (!slot_visit_lock(visit, slot)) {
        return true;
    }
    struct keyspace *keys = served_keys(call, slot);
    for (int i = 0; found == NULL && i < RANDOM_LIVE_TRIES_MAX && keys != NULL; i++) {
        const struct object *object = keyspace_random(keys, prng);
        if (!object_expired_at(keyspace_expire_at_ms(keys, object), call->now_ms)) {
            found = object;
        }
    }
    if (found != NULL) {
        reply_bulk(call->reply, object_key(found));
    }
    slot_unlock(slot);
    return found != NULL;
}

void randomkey_command(struct call *call)
{
    struct slot *slots = call_slots(call);
    uint64_t seed = call->now_ms;
    if (getrandom(&seed, sizeof(seed), 0) != (ssize_t)sizeof(seed)) {
        seed ^= (uintptr_t)call; /* cannot happen for so few bytes; any key would be right anyway */
    }
    struct prng prng;
    prng_init(&prng, seed);
    struct slot_visit visit = {.call = call};
    struct slot *slot;
    if (!choose_slot(&visit, slots, &prng, &slot)) {
        return;
    }
    if (slot == NULL) {
        reply_null(call->reply);
        return;
    }
    /* If it finds only expired keys, it tries the next slots. */
    uint32_t first = (uint32_t)(slot - slots);
    for (uint32_t i = 0; i < SLOT_COUNT; i++) {
        if (random_of_slot(&visit, &slots[(first + i) % SLOT_COUNT], &prng)) {
            return;
        }
    }
    reply_null(call->reply);
}

/* In all databases, or only in that of the client. */
static bool flush_slot(struct slot_visit *visit, struct slot *slot, uint32_t index, bool all)
{
    struct call *call = visit->call;
    char text[NUMBER_INT64_SIZE];
    const struct bytes effect[] = {BYTES_LITERAL("torc.flushslot"),
                                   {text, format_uint64(text, index)}};
    if (!slot_visit_lock(visit, slot)) {
        return false;
    }
    for (struct keyspace *keys = slot_keys(slot); slot_serves(slot) && keys != NULL;
         keys = keyspace_next(keys)) {
        if (keyspace_count(keys) > 0 && (all || keyspace_number(keys) == call->database)) {
            keyspace_discard(keys);
            call->keys = keys;
            slot_replicate(call, slot, 2, effect);
        }
    }
    call->keys = NULL;
    if (slot_serves(slot) && slot_is_listened(worker_node(call->worker), slot)) {
        listeners_flushed(worker_node(call->worker), slot, call->worker);
    }
    slot_unlock(slot);
    return true;
}

/* ASYNC and SYNC do the same: memory is freed in the background. */
static void flush(struct call *call, bool all)
{
    if (call->argc > 2 || (call->argc == 2 && !call_argument_is(call, 1, "async") &&
                           !call_argument_is(call, 1, "sync"))) {
        call_reply_syntax_error(call);
        return;
    }
    /* If it were deferred halfway, it would empty some slots twice. But a node of feature level 0
     * sends the client's next write at once, which would overtake a helper. */
    if (node_feature_level(worker_node(call->worker)) >= 1 && call_defer(call, UINT64_MAX)) {
        return;
    }
    struct slot *slots = call_slots(call);
    struct slot_visit visit = {.call = call};
    bool complete = true;
    for (uint32_t i = 0; i < SLOT_COUNT && complete; i++) {
        complete = flush_slot(&visit, &slots[i], i, all);
    }
    listeners_flushed_all(worker_node(call->worker), call->worker);
    if (complete) {
        reply_ok(call->reply);
    }
}

void flushall_command(struct call *call)
{
    flush(call, true);
}

void flushdb_command(struct call *call)
{
    flush(call, false);
}

void torc_flushslot_command(struct call *call)
{
    if (!call->applying || call->keys == NULL) {
        reply_error(call->reply, "ERR torc.flushslot is an effect, for replicas to apply");
        return;
    }
    keyspace_discard(call->keys);
    reply_ok(call->reply);
}
