#include "node/transactions/watched_keys.h"

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/key_access.h"
#include "node/core/worker.h"
#include "node/requests/execute.h"
#include "node/store/databases.h"
#include "node/store/hash.h"
#include "node/transactions/batch.h"

#include <stdlib.h>

#define PLACES (1u << 15)
#define KEPT_MS (15u * 60 * 1000) /* a slot is listened to so long after the last WATCH */

struct watched_keys {
    _Atomic uint64_t last; /* number */
    _Atomic uint64_t changed[PLACES];
    /* lock of the slot */
    uint64_t since[SLOT_COUNT]; /* the number from which on every change was noted; 0 = none is */
    uint64_t until_ms[SLOT_COUNT]; /* wall clock */
};

void watched_keys_destroy(struct watched_keys *watched)
{
    free(watched);
}

/* A key has a place in each database, and one for changes in several of them (DATABASE_ANY). */
static _Atomic uint64_t *place_of(struct watched_keys *watched, unsigned database, uint64_t hash)
{
    return &watched->changed[(hash + database * UINT64_C(0x9e3779b1)) % PLACES];
}

static uint64_t next_number(struct watched_keys *watched)
{
    return atomic_fetch_add_explicit(&watched->last, 1, memory_order_relaxed) + 1;
}

/* ---- listening ---- */

static void stop(struct watched_keys *watched, struct slot *slot)
{
    slot->listened &= (uint8_t)~LISTENS_WATCHED;
    watched->since[slot->copy.index] = 0;
}

static void note(struct watched_keys *watched, unsigned database, uint64_t hash)
{
    atomic_store_explicit(place_of(watched, database, hash), next_number(watched),
                          memory_order_relaxed);
}

/* Notes the keys that a command may write. */
static void note_written(struct watched_keys *watched, unsigned database,
                         const struct command *command, const struct bytes *argv, size_t argc)
{
    const size_t first = (size_t)command->first_key;
    const size_t end = command_keys_end(command, argv, argc);
    for (size_t i = first; i < end; i = command_key_next(command, i)) {
        /* A single key is written in any case, and so is each in a list of changed keys. */
        unsigned access = end == first + 1 || command->handler == NULL ? KEY_READ_WRITE
                          : i == first                                 ? key_access_first(command)
                                                                       : key_access_rest(command);
        if ((access & KEY_READ_ONLY) == 0) {
            note(watched, database, key_hash(argv[i]));
        }
    }
}

static void note_batch(struct watched_keys *watched, const struct node *node,
                       const struct execution *execution)
{
    struct batch_reader reader;
    struct bytes key;
    struct key_state state;
    const struct bytes *argv;
    size_t argc;
    batch_reader_init(&reader, execution->argv, execution->argc);
    while (batch_next_watch(&reader, &key, &state)) {
    }
    while (batch_next(&reader, &argv, &argc)) {
        const struct command *command = command_find(node->commands, *argv);
        command = command == NULL ? NULL : command_resolve(command, argv, argc);
        if (command != NULL && (command->flags & (COMMAND_WRITE | COMMAND_SCRIPT)) != 0) {
            note_written(watched, execution->database, command, argv, argc);
        }
    }
}

static void changed(struct worker *worker, struct slot *slot, const struct execution *execution)
{
    struct watched_keys *watched = atomic_load(&worker->node->watched);
    if ((slot->listened & LISTENS_WATCHED) == 0) {
        return;
    }
    if (worker->now_wall_ms > watched->until_ms[slot->copy.index]) {
        stop(watched, slot);
        return;
    }
    if ((execution->command->flags & (COMMAND_BATCH | COMMAND_SCRIPT)) == COMMAND_BATCH) {
        note_batch(watched, worker->node, execution);
    } else {
        note_written(watched, execution->database, execution->command, execution->argv,
                     execution->argc);
    }
}

static void gone(struct worker *worker, struct slot *slot, const struct keyspace *keys,
                 struct bytes key, uint64_t hash)
{
    (void)key;
    if ((slot->listened & LISTENS_WATCHED) != 0) {
        note(atomic_load(&worker->node->watched), keyspace_number(keys), hash);
    }
}

static void flushed(struct node *node, struct slot *slot, const struct worker *self)
{
    (void)self;
    if ((slot->listened & LISTENS_WATCHED) != 0) {
        stop(atomic_load(&node->watched), slot);
    }
}

static void stopped(struct node *node, struct slot *slot)
{
    flushed(node, slot, NULL);
}

const struct key_listener watched_keys_listener = {
    .changed = changed, .gone = gone, .flushed = flushed, .stopped = stopped};

/* ---- watching ---- */

static struct watched_keys *watched_of(struct node *node)
{
    struct watched_keys *watched = atomic_load(&node->watched);
    struct watched_keys *created = watched == NULL ? calloc(1, sizeof(*created)) : NULL;
    if (created != NULL && !atomic_compare_exchange_strong(&node->watched, &watched, created)) {
        free(created); /* another thread's came first */
        return watched;
    }
    return watched != NULL ? watched : created;
}

bool watched_keys_look(struct call *call, struct bytes key, struct key_state *out)
{
    struct node *node = worker_node(call->worker);
    struct watched_keys *watched = watched_of(node);
    if (watched == NULL) {
        return false;
    }
    const uint16_t index = call->copy->index;
    if (watched->since[index] == 0) {
        node->slots[index].listened |= LISTENS_WATCHED;
        watched->since[index] = next_number(watched);
    }
    watched->until_ms[index] = call->now_ms + KEPT_MS;
    const struct object *object = call_find(call, key, key_hash(key));
    *out = (struct key_state){.node = node_run(node),
                              .at = atomic_load_explicit(&watched->last, memory_order_relaxed),
                              .database = (uint16_t)keyspace_number(call->keys),
                              .present = object != NULL,
                              .field_expiry_ms =
                                  object == NULL ? 0 : object_next_field_expiry_ms(object),
                              .effect_epoch = call->copy->effect_epoch,
                              .sequence = call->copy->sequence};
    return true;
}

/* True if the key is there now, in that database. */
static bool is_present(struct call *call, unsigned database, struct bytes key, uint64_t hash)
{
    struct keyspace *selected = call->keys;
    call->keys = keyspace_in(selected, database);
    if (call->keys != selected) {
        call->changes_databases = true; /* if it has expired */
    }
    const bool present = call->keys != NULL && call_find(call, key, hash) != NULL;
    call->keys = selected;
    return present;
}

bool watched_keys_changed(struct call *call, struct bytes key, const struct key_state *before)
{
    const uint64_t hash = key_hash(key);
    if (is_present(call, before->database, key, hash) != before->present ||
        object_expired_at(before->field_expiry_ms, call->now_ms)) {
        return true; /* the key or a field may have expired just now */
    }
    if (before->effect_epoch == call->copy->effect_epoch &&
        before->sequence == call->copy->sequence) {
        return false;
    }
    struct node *node = worker_node(call->worker);
    struct watched_keys *watched = atomic_load(&node->watched);
    if (watched == NULL || before->node != node_run(node)) {
        return true;
    }
    const uint64_t since = watched->since[call->copy->index];
    const _Atomic uint64_t *here = place_of(watched, before->database, hash);
    const _Atomic uint64_t *anywhere = place_of(watched, DATABASE_ANY, hash);
    return since == 0 || since > before->at ||
           atomic_load_explicit(here, memory_order_relaxed) > before->at ||
           atomic_load_explicit(anywhere, memory_order_relaxed) > before->at;
}
