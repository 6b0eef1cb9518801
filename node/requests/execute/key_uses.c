#include "node/requests/execute/key_uses.h"

#include "base/codec.h"
#include "node/bus/broadcast.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/slots/prefetch.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/store/keys/databases.h"
#include "node/usage/sampling.h"

#include <string.h>

#define BATCH_BYTES (16u * 1024)     /* takes the primary about 0.1 ms */
#define BATCH_BYTES_MAX (64u * 1024) /* while the previous batch is unanswered */
#define RECENT_KEYS 256
#define TIMEOUT_MS 1000

struct primary {
    struct recipient recipient;
    struct buf batch;
    uint32_t recent[RECENT_KEYS]; /* partial hashes, to send a hot key about once a batch */
};

/* ---- at the replica ---- */

static bool write_batch(struct recipient *recipient, struct reply_writer *writer, uint64_t now_ms)
{
    (void)now_ms;
    struct primary *primary = (struct primary *)recipient;
    const bool has_keys = buf_size(&primary->batch) > 0 && !primary->batch.failed;
    if (has_keys) {
        reply_array(writer, 2);
        reply_bulk(writer, BYTES_LITERAL("torc.used"));
        reply_bulk(writer, buf_bytes(&primary->batch));
        memset(primary->recent, 0, sizeof(primary->recent));
    }
    buf_deinit(&primary->batch);
    return has_keys;
}

static void take_reply(struct recipient *recipient, const struct bytes *reply)
{
    (void)recipient;
    (void)reply;
}

static const struct broadcast_type to_primaries = {.recipient_size = sizeof(struct primary),
                                                   .timeout_ms = TIMEOUT_MS,
                                                   .write = write_batch,
                                                   .take_reply = take_reply};

static void add_key(struct primary *primary, uint16_t slot, uint16_t database, struct bytes key)
{
    const uint64_t hash = key_hash(key) + database;
    uint32_t *recent = &primary->recent[hash % RECENT_KEYS];
    if (*recent != hash >> 32 && buf_size(&primary->batch) + key.size < BATCH_BYTES_MAX) {
        *recent = (uint32_t)(hash >> 32);
        write_u16(&primary->batch, slot);
        write_u16(&primary->batch, database);
        write_bytes32(&primary->batch, key);
    }
}

void key_uses_add(struct worker *worker, const struct slot *slot)
{
    if (worker->key_uses == NULL) {
        worker->key_uses = broadcast_create(&to_primaries, worker->links, worker);
    }
    struct primary *primary =
        worker->key_uses == NULL || worker->used_keys.failed
            ? NULL
            : (struct primary *)broadcast_add(worker->key_uses, slot->copy.primary);
    if (primary == NULL) {
        return;
    }
    struct reader reader;
    reader_init(&reader, buf_bytes(&worker->used_keys));
    while (reader_left(&reader) > 0) {
        const uint16_t database = read_u16(&reader);
        add_key(primary, slot->copy.index, database, read_bytes32(&reader, SIZE_MAX));
    }
    worker->key_uses_due = worker->key_uses_due || buf_size(&primary->batch) >= BATCH_BYTES;
}

void key_uses_send(struct worker *worker, uint64_t now_ms)
{
    worker->key_uses_due = false;
    if (worker->key_uses != NULL) {
        broadcast_send(worker->key_uses, now_ms);
    }
}

void key_uses_destroy(struct worker *worker)
{
    struct broadcast *all = worker->key_uses;
    for (struct recipient *at = all == NULL ? NULL : all->all; at != NULL; at = at->next) {
        buf_deinit(&((struct primary *)at)->batch);
    }
    broadcast_destroy(all);
    worker->key_uses = NULL;
    buf_deinit(&worker->used_keys);
}

/* ---- at the primary ---- */

struct use {
    uint16_t database;
    struct bytes key;
};

static void touch(const struct call *call, struct slot *slot, struct use use, uint64_t hash)
{
    if (!slot_try_lock(slot)) {
        return;
    }
    struct keyspace *keys = keyspace_find_in(slot_keys(slot), use.database);
    struct object *object = keys == NULL ? NULL : keyspace_find(keys, use.key, hash);
    if (object != NULL) {
        keyspace_touch(keys, object);
        usage_note_replica_hit(call->worker, keys, use.key, hash);
    }
    slot_unlock(slot);
}

void torc_used_command(struct call *call)
{
    struct node *node = call->worker->node;
    struct reader reader;
    reader_init(&reader, call->argv[1]);
    while (reader_left(&reader) > 0) {
        struct use uses[CONNECTION_BATCH_MAX];
        struct prefetch keys;
        for (keys.count = 0; keys.count < CONNECTION_BATCH_MAX && reader_left(&reader) > 0;) {
            const uint16_t slot = read_u16(&reader);
            struct use *use = &uses[keys.count];
            use->database = read_u16(&reader);
            use->key = read_bytes32(&reader, BATCH_BYTES_MAX);
            if (reader.failed || slot >= SLOT_COUNT || use->database >= DATABASES_MAX) {
                reply_error(call->reply, "ERR malformed list of keys");
                return;
            }
            prefetch_add(&keys, node, slot, key_hash(use->key));
        }
        prefetch_finish(&keys, node);
        for (size_t i = 0; i < keys.count; i++) {
            touch(call, &node->slots[keys.slots[i]], uses[i], keys.hashes[i]);
        }
    }
    reply_ok(call->reply);
}
