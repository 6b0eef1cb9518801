#include "node/replicas/copy_source.h"

#include "base/error.h"
#include "node/commands/command.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/replicas/copy_adapter.h"
#include "node/replicas/effect_commands.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/dump_value.h"
#include "node/store/keys/on_flash.h"
#include "node/store/keys/piece.h"
#include "node/store/keys/places.h"
#include "node/store/types/string/string_form.h"

#include <assert.h>
#include <stdlib.h>

#define LONG_AGO_MS 1                 /* the expiry time of a key whose value is lost */
#define PIECE_SIZE_MAX (1024u * 1024) /* however large the budget is */

static struct slot *slot_of(const struct copy_adapter *adapter, uint16_t slot)
{
    return &adapter->node->slots[slot];
}

/* ---- whole keys ---- */

struct visit {
    struct keyspace *keys;
    copy_key_visitor *visit;
    void *context;
    struct buf dump;
};

/* An absent key is sent later, like a big one. If its value is lost, data_piece makes it expire,
 * and it is then sent empty. */
static void visit_object(void *context, const struct object *object)
{
    struct visit *visit = context;
    const uint64_t expire_at_ms = keyspace_expire_at_ms(visit->keys, object);
    const bool is_lost = object_is_lost(object) && expire_at_ms == LONG_AGO_MS;
    if (!is_lost && (object_is_big(object) || object_is_absent(object))) {
        struct copy_key big = {.key = object_key(object),
                               .database = (uint16_t)keyspace_number(visit->keys),
                               .big = true};
        visit->visit(visit->context, &big);
        return;
    }
    buf_reset(&visit->dump, SIZE_MAX);
    if (TORC_UNLIKELY(is_lost)) {
        dump_begin(&visit->dump, OBJECT_STRING);
        dump_write_string(&visit->dump, BYTES_LITERAL(""));
        dump_seal(&visit->dump, 0);
    } else {
        object_dump(object, &visit->dump);
    }
    if (visit->dump.failed) {
        abort(); /* a copy without this key would seem complete */
    }
    struct copy_key key = {.key = object_key(object),
                           .database = (uint16_t)keyspace_number(visit->keys),
                           .expire_at_ms = expire_at_ms,
                           .dump = buf_bytes(&visit->dump)};
    visit->visit(visit->context, &key);
}

static void visit_key(struct keyspace *keys, struct bytes key, copy_key_visitor *visit,
                      void *visitor_context)
{
    const struct object *object = keyspace_find(keys, key, key_hash(key));
    if (object == NULL) {
        struct copy_key absent = {
            .key = key, .database = (uint16_t)keyspace_number(keys), .dump = {NULL, 0}};
        visit(visitor_context, &absent);
        return;
    }
    struct visit wrapped = {keys, visit, visitor_context, {0}};
    visit_object(&wrapped, object);
    buf_deinit(&wrapped.dump);
}

static void data_key(void *context, uint16_t slot, uint16_t database, struct bytes key,
                     copy_key_visitor *visit, void *visitor_context)
{
    struct keyspace *keys = slot_keys(slot_of(context, slot));
    if (database != DATABASE_ANY) {
        visit_key(copy_adapter_database(context, keys, database), key, visit, visitor_context);
        return;
    }
    for (; keys != NULL; keys = keyspace_next(keys)) {
        visit_key(keys, key, visit, visitor_context);
    }
}

static uint64_t data_scan(void *context, uint16_t slot, uint64_t cursor, size_t budget,
                          copy_key_visitor *visit, void *visitor_context)
{
    uint64_t place;
    struct keyspace *keys = databases_at(slot_keys(slot_of(context, slot)), cursor, &place);
    if (keys == NULL) {
        return 0;
    }
    struct visit wrapped = {keys, visit, visitor_context, {0}};
    uint64_t next = keyspace_scan_bytes(keys, place, budget, visit_object, &wrapped);
    buf_deinit(&wrapped.dump);
    return databases_cursor(keys, next);
}

/* Loads the wanted values. A node that is about to step down passes on no lost ones. */
static bool may_send_values(const struct copy_adapter *adapter, struct slot *slot)
{
    const enum flash_fetched fetched = flash_fetch(adapter->node, adapter->worker, slot);
    return fetched == FLASH_AT_HAND || (fetched == FLASH_LOST && !flash_steps_down(adapter->node));
}

static bool data_fetch(void *context, uint16_t index, const struct piece_key *item, uint64_t cursor,
                       size_t budget)
{
    struct copy_adapter *adapter = context;
    struct slot *slot = slot_of(adapter, index);
    if (TORC_LIKELY(adapter->node->flash == NULL)) {
        return true;
    }
    uint64_t place;
    struct keyspace *keys = item != NULL ? keyspace_find_in(slot_keys(slot), item->database)
                                         : databases_at(slot_keys(slot), cursor, &place);
    if (keys != NULL && item != NULL) {
        const struct object *object =
            keyspace_find(keys, piece_key_bytes(item), key_hash(piece_key_bytes(item)));
        (void)(object != NULL && object_want(object));
    } else if (keys != NULL) {
        (void)keyspace_scan_bytes(keys, place, budget, object_want_visited, NULL);
    }
    const bool may_send = may_send_values(adapter, slot);
    adapter->awaits_flash = adapter->awaits_flash || !may_send;
    return may_send;
}

/* ---- ranges of places ---- */

static void want_placed(void *context, const struct placed_key *key)
{
    (void)context;
    (void)object_want(key->object);
}

static void visit_placed(void *context, const struct placed_key *key)
{
    struct visit *visit = context;
    visit->keys = key->keys;
    visit_object(visit, key->object);
}

/* `walk` has the visitor. */
static void walk_ranges(const struct slot *slot, const struct place_range *ranges, size_t count,
                        struct places_walk walk)
{
    walk.budget = SIZE_MAX;
    for (size_t i = 0; i < count; i++) {
        walk.from = ranges[i].from;
        walk.to = ranges[i].to;
        const uint64_t end = places_visit(slot_keys(slot), &walk);
        assert(end == walk.to);
    }
}

static bool data_ranges(void *context, uint16_t index, const struct place_range *ranges,
                        size_t count, copy_key_visitor *visit, void *visitor_context)
{
    struct copy_adapter *adapter = context;
    struct slot *slot = slot_of(adapter, index);
    if (adapter->node->flash != NULL) {
        walk_ranges(slot, ranges, count, (struct places_walk){.visit = want_placed});
        if (!may_send_values(adapter, slot)) {
            adapter->awaits_flash = true;
            return false;
        }
    }
    struct visit wrapped = {.visit = visit, .context = visitor_context};
    walk_ranges(slot, ranges, count,
                (struct places_walk){.visit = visit_placed, .context = &wrapped});
    buf_deinit(&wrapped.dump);
    return true;
}

/* ---- big keys ---- */

static uint64_t data_piece(void *context, uint16_t slot, const struct piece_key *item,
                           uint64_t cursor, size_t budget, copy_key_visitor *visit,
                           void *visitor_context)
{
    const struct bytes key = piece_key_bytes(item);
    struct keyspace *keys =
        copy_adapter_database(context, slot_keys(slot_of(context, slot)), item->database);
    const struct object *object = keyspace_find(keys, key, key_hash(key));
    /* The key must expire here too. Or an EXPIRE could bring the receiver's empty key to life.
     * Whoever leads the slot then deletes it at all copies. */
    if (object != NULL && object_is_lost(object)) {
        if (keyspace_set_expiry(keys, key, key_hash(key), LONG_AGO_MS) != TORC_OK) {
            abort(); /* the copies would differ */
        }
        return 0;
    }
    if (object == NULL || !object_is_big(object)) {
        return 0;
    }
    struct buf piece = {0};
    budget = budget < PIECE_SIZE_MAX ? budget : PIECE_SIZE_MAX;
    uint64_t next = object_piece(object, cursor, budget, &piece);
    if (piece.failed) {
        abort(); /* a copy with only a part of this key would seem complete */
    }
    struct copy_key taken = {.key = key,
                             .database = item->database,
                             .expire_at_ms = keyspace_expire_at_ms(keys, object),
                             .dump = buf_bytes(&piece)};
    visit(visitor_context, &taken);
    buf_deinit(&piece);
    return next;
}

/* Input and result of an inspection of effects. */
struct effect_look {
    const struct copy_adapter *adapter;
    struct bytes key;
    size_t commands;
    bool on_key_alone;
    struct keyspace *keys; /* for the next command */
    uint64_t *cursor;
    enum piece_verdict verdict;
};

static bool look_at_keys(void *context, const struct bytes *argv, size_t argc)
{
    struct effect_look *look = context;
    if (effect_is_select(argv, argc)) {
        return true; /* the caller knows in which database the key is */
    }
    const struct command *command = effect_find_command(look->adapter->worker, argv, argc);
    size_t first = command == NULL ? 0 : (size_t)command->first_key;
    look->commands += !piece_effect_is_combinable(argv[0]);
    look->on_key_alone = first > 0 && command_keys_end(command, argv, argc) == first + 1 &&
                         bytes_equal(argv[first], look->key);
    return look->on_key_alone && look->commands <= 1;
}

static bool effect_is_on(void *context, struct bytes effects, struct bytes key)
{
    struct copy_adapter *adapter = context;
    struct effect_look look = {.adapter = adapter, .key = key};
    return adapter->worker != NULL &&
           effects_visit(&adapter->worker->looked_at, effects, look_at_keys, &look);
}

static bool judge_effect(void *context, const struct bytes *argv, size_t argc)
{
    struct effect_look *look = context;
    if (effect_is_select(argv, argc)) {
        look->keys = copy_adapter_select(look->adapter, argv, look->keys);
        return look->keys != NULL;
    }
    const struct command *command = effect_find_command(look->adapter->worker, argv, argc);
    struct bytes key = argv[command->first_key];
    const struct object *object = keyspace_find(look->keys, key, key_hash(key));
    switch (piece_effect(object, argv, argc, look->cursor)) {
    case PIECE_EFFECT_FORWARD: look->verdict = PIECE_TELL; break;
    case PIECE_EFFECT_SKIP: look->verdict = PIECE_SKIP; break;
    case PIECE_EFFECT_RESTART: look->verdict = PIECE_BEGIN; break;
    }
    return look->verdict != PIECE_BEGIN;
}

/* effect_is_on must have returned true for these effects. */
static enum piece_verdict judge_piece_effect(void *context, uint16_t slot, struct bytes effects,
                                             uint64_t *cursor)
{
    struct copy_adapter *adapter = context;
    struct effect_look look = {.adapter = adapter,
                               .keys = slot_keys(slot_of(adapter, slot)),
                               .cursor = cursor,
                               .verdict = PIECE_BEGIN};
    (void)effects_visit(&adapter->worker->looked_at, effects, judge_effect, &look);
    return look.verdict;
}

/* ---- checks ---- */

static struct digest_place digest_place(struct op_place place)
{
    return (struct digest_place){place.key, place.part};
}

static struct op_place data_range_end(void *context, uint16_t slot, struct op_place from,
                                      size_t budget)
{
    struct digest_place end =
        databases_digest_end(slot_keys(slot_of(context, slot)), digest_place(from), budget);
    return (struct op_place){end.key, end.part};
}

static bool data_digest(void *context, uint16_t slot, struct op_range *range)
{
    const struct copy_adapter *adapter = context;
    struct keyspace_digest found;
    databases_digest_range(slot_keys(slot_of(context, slot)), digest_place(range->from),
                           digest_place(range->to), &found);
    range->count = found.count;
    range->digest = found.sum;
    return may_send_values(adapter, slot_of(adapter, slot));
}

void copy_source_init(struct copy_host *host)
{
    host->data_key = data_key;
    host->data_scan = data_scan;
    host->data_fetch = data_fetch;
    host->data_ranges = data_ranges;
    host->data_piece = data_piece;
    host->effect_is_on = effect_is_on;
    host->piece_effect = judge_piece_effect;
    host->data_digest = data_digest;
    host->data_range_end = data_range_end;
}
