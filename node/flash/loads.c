/*
 * Brings absent values into memory. A load is a read whose result replaces the absent object, if
 * that is still there. Whoever needed the value then begins again, so a command takes effect in one
 * run under its slot's lock, as it does without flash.
 */
#include "node/flash/flash_state.h"

#include "node/core/slots/slot_turns.h"
#include "node/os/clock.h"
#include "node/store/compression/expansions.h"
#include "node/store/keys/compress.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define HELPER_WAIT_MS 1000 /* for one read; the helper has the slot's lock meanwhile */
#define UNUSED 1u           /* in object_needed_ms: nobody has used the value since it was loaded */
#define POINTER_SIZE sizeof(void *)

struct load {
    struct flash_read read; /* must be first */
    struct node *node;
    bool is_counted; /* a failure of this record has been counted */
    char key[];
};

/* ---- the end of a load ---- */

/* Loads the value, or marks it as lost. Returns the object if it is lost. Slot lock held. */
static struct object *take_result(const struct load *load, const struct worker *thread,
                                  struct slot *slot, uint32_t needed_ms, struct keyspace **keys)
{
    const struct flash_read *read = &load->read;
    struct object *object = flash_find(slot, read->key, read->stub.address, keys);
    if (object == NULL || !object_is_absent(object)) {
        return NULL;
    }
    const bool is_kept = flash_is_kept(thread, *keys, object);
    if (read->value.data != NULL) {
        if (is_kept) {
            atomic_store(&load->node->flash->has_loaded_kept, true);
        }
        const size_t before = keyspace_memory(*keys);
        object_set_needed_ms(keyspace_load(*keys, object, read->value), needed_ms);
        (void)flash_account(load->node, slot, *keys, before);
        ledger_grow(load->node, read->value.size);
        return NULL;
    }
    if (!object_is_lost(object)) {
        struct stub stub = object_stub(object);
        stub.state = STUB_LOST;
        object_set_stub(object, stub);
        if (!load->is_counted) {
            flash_note_failure(load->node, read->error);
        }
    }
    if (is_kept) { /* at once, so that no refill passes the loss on */
        flash_fail(load->node, "the value of a kept key is lost");
    }
    return object;
}

/* A primary evicts the key. A replica keeps the stub, since only primaries delete. False: not now.
 * Slot lock held. */
static bool settle_loss(struct worker *worker, struct slot *slot, struct keyspace *keys,
                        const struct object *lost)
{
    /* On a bad disk, evictions would delete the keys from the healthy copies too. */
    return !slot_leads(slot) || flash_is_kept(worker, keys, lost) ||
           flash_steps_down(worker->node) ||
           worker->node->flash->evict(worker, slot, keys, lost, EVICTED_FOR_LOST_VALUE);
}

/* False: the read has failed, and the slot is busy. After a read that has succeeded, it is simpler
 * to read again than to keep the result. */
static bool end_in_slot(const struct load *load, struct worker *worker)
{
    struct slot *slot = &load->node->slots[load->read.stub.slot];
    if (!slot_try_lock(slot)) {
        return load->read.value.data != NULL;
    }
    struct keyspace *keys = NULL;
    const struct object *lost = take_result(load, worker, slot, flash_now_ms() | UNUSED, &keys);
    const bool has_ended = lost == NULL || settle_loss(worker, slot, keys, lost);
    slot_unlock(slot);
    return has_ended;
}

static void wake(const struct load *load, struct worker *worker, uint64_t waiters)
{
    slot_count_release(&load->node->slots[load->read.stub.slot]);
    flash_thread_of(worker)->has_results = true;
    for (waiters &= ~worker->bit; waiters != 0; waiters &= waiters - 1) {
        struct worker *other = load->node->workers[__builtin_ctzll(waiters)];
        atomic_store(&other->view_came, true);
        worker_wake(other);
    }
}

/* A load that has not ended keeps its read open, so its page stays, and others join it. */
static void on_read(struct flash_read *read, struct worker *worker)
{
    struct load *load = (struct load *)read;
    if (worker != NULL && !end_in_slot(load, worker)) {
        struct buf *failures = &flash_thread_of(worker)->failures;
        buf_append(failures, (const void *)&load, POINTER_SIZE);
        (void)expansions_must_have(failures->failed ? NULL : failures);
        return;
    }
    const uint64_t waiters = reads_end(&load->node->flash->reads, read);
    if (worker != NULL) {
        wake(load, worker, waiters);
    }
    free(load);
}

void loads_retry_failures(struct flash_thread *own, struct worker *worker)
{
    struct buf failures = own->failures;
    own->failures = (struct buf){0};
    for (size_t i = 0; i < buf_size(&failures) / POINTER_SIZE; i++) {
        on_read(((struct flash_read **)buf_head(&failures))[i], worker);
    }
    buf_deinit(&failures);
}

/* ---- the beginning of a load ---- */

/* `worker`: who ends the load; NULL = the helper that begins it. */
static struct load *begin(struct node *node, struct worker *worker, struct stub stub,
                          struct bytes key)
{
    struct load *load = expansions_must_have(malloc(sizeof(*load) + key.size));
    *load = (struct load){.read = {.stub = stub,
                                   .key = {load->key, key.size},
                                   .worker = worker,
                                   .done = on_read,
                                   .waiters = worker == NULL ? 0 : worker->bit},
                          .node = node};
    memcpy(load->key, key.data, key.size);
    reads_post(&node->flash->reads, &load->read);
    return load;
}

void flash_read_failed(struct worker *worker, const struct flash_read *read)
{
    flash_note_failure(worker->node, read->error);
    begin(worker->node, worker, read->stub, read->key)->is_counted = true;
}

static bool is_due(const struct object *object, bool retries_lost)
{
    return object_is_absent(object) && (retries_lost || !object_is_lost(object));
}

static void begin_all(struct node *node, struct worker *thread, struct wanted wanted,
                      bool retries_lost)
{
    struct worker *worker = thread != NULL ? thread : node->workers[0];
    for (size_t i = 0; i < wanted.count; i++) {
        struct object *object = wanted.objects[i];
        if (!object_is_absent(object)) {
            object_set_needed_ms(object, flash_now_ms() | (object_needed_ms(object) & UNUSED));
        } else if (is_due(object, retries_lost) &&
                   !reads_join(&node->flash->reads, object_stub(object).address, worker->bit)) {
            (void)begin(node, worker, object_stub(object), object_key(object));
            if (thread != NULL) {
                flash_thread_of(thread)->loads++;
            }
        }
    }
}

/* Ends one of a helper's loads, or leaves it to a worker. */
static enum flash_fetched await(struct worker *helper, struct slot *slot, struct load *load,
                                bool waits)
{
    struct node *node = helper->node;
    struct flash_reads *reads = &node->flash->reads;
    const uint64_t until_ms = waits ? clock_monotonic_ms() + HELPER_WAIT_MS : 0;
    if (!reads_await(reads, &load->read, until_ms, node->workers[0])) {
        return FLASH_LATER;
    }
    activity_advance(&helper->activity);
    struct keyspace *keys = NULL;
    const bool is_lost = take_result(load, helper, slot, 0, &keys) != NULL;
    if (is_lost) { /* only a worker may evict the key */
        (void)begin(node, node->workers[0], load->read.stub, load->read.key);
    }
    flash_thread_of(helper)->task_bytes += load->read.stub.value_size;
    (void)reads_end(reads, &load->read);
    free(load);
    return is_lost ? FLASH_LOST : FLASH_AT_HAND;
}

static enum flash_fetched await_all(struct worker *helper, struct slot *slot, struct wanted wanted,
                                    bool retries_lost)
{
    enum flash_fetched worst = wanted.lost != NULL && !retries_lost ? FLASH_LOST : FLASH_AT_HAND;
    struct load **loads = expansions_must_have((struct load **)calloc(wanted.count, POINTER_SIZE));
    for (size_t i = 0; i < wanted.count; i++) {
        const struct object *object = wanted.objects[i];
        if (is_due(object, retries_lost)) {
            loads[i] = begin(helper->node, NULL, object_stub(object), object_key(object));
        }
    }
    for (size_t i = 0; i < wanted.count; i++) {
        if (loads[i] != NULL) {
            const enum flash_fetched fetched = await(helper, slot, loads[i], worst != FLASH_LATER);
            worst = fetched > worst ? fetched : worst;
        }
    }
    free((void *)loads);
    return worst;
}

int64_t flash_unload(struct node *node, struct keyspace *keys, const struct object *object)
{
    const size_t before = keyspace_memory(keys);
    struct stub stub = object_stub(object);
    if (stub.hash == 0) { /* the value was written before the cluster had its secret */
        const struct fingerprint_secret secret = node_fingerprint_secret(node);
        const size_t savepoint = object_begin_read(object);
        stub.hash = fingerprint_hash_value(&secret, object_value(object));
        object_end_read(savepoint);
    }
    keyspace_unload(keys, object, stub);
    return flash_account(node, &node->slots[keyspace_slot(keys)], keys, before);
}

/* ---- what a thread wants ---- */

static int compare_addresses(const void *a, const void *b)
{
    const uint64_t left = object_stub(*(struct object *const *)a).address;
    const uint64_t right = object_stub(*(struct object *const *)b).address;
    return (left > right) - (left < right);
}

struct wanted loads_wanted(void)
{
    const struct buf *list = &expansions_of_thread()->wanted;
    const size_t count = buf_size(list) / POINTER_SIZE;
    struct wanted wanted = {.objects = count == 0 ? NULL : (struct object **)buf_head(list)};
    if (count > 1) {
        qsort((void *)wanted.objects, count, POINTER_SIZE, compare_addresses);
    }
    for (size_t i = 0; i < count; i++) {
        struct object *object = wanted.objects[i];
        if (wanted.count == 0 || object != wanted.objects[wanted.count - 1]) {
            wanted.objects[wanted.count++] = object;
            wanted.absent_bytes += object_absent_size(object);
            wanted.lost = object_is_lost(object) ? object : wanted.lost;
        }
    }
    return wanted;
}

void loads_forget(void)
{
    buf_deinit(&expansions_of_thread()->wanted);
}

enum flash_fetched loads_fetch(struct node *node, struct worker *thread, struct slot *slot,
                               struct wanted wanted, bool retries_lost)
{
    bool lacks = false;
    for (size_t i = 0; i < wanted.count; i++) {
        lacks = lacks || is_due(wanted.objects[i], retries_lost);
    }
    enum flash_fetched fetched = wanted.lost != NULL ? FLASH_LOST : FLASH_AT_HAND;
    if (lacks && (thread == NULL || !thread->is_helper)) {
        begin_all(node, thread, wanted, retries_lost);
        fetched = FLASH_LATER;
    } else {
        for (size_t i = 0; i < wanted.count; i++) {
            if (!object_is_absent(wanted.objects[i])) {
                object_set_needed_ms(wanted.objects[i], 0);
            }
        }
        fetched = lacks ? await_all(thread, slot, wanted, retries_lost) : fetched;
    }
    loads_forget();
    return fetched;
}

/* What was loaded for a refill or a check must not push hot values out of the memory. */
static void note_passing(struct worker *worker, const struct slot *slot, struct wanted wanted)
{
    for (size_t i = 0; i < wanted.count; i++) {
        if ((object_needed_ms(wanted.objects[i]) & UNUSED) != 0) {
            const struct used_key used = {key_hash(object_key(wanted.objects[i])),
                                          slot->copy.index};
            buf_append(&flash_thread_of(worker)->used, &used, sizeof(used));
        }
    }
}

enum flash_fetched flash_fetch(struct node *node, struct worker *thread, struct slot *slot)
{
    if (node->flash == NULL) {
        return FLASH_AT_HAND;
    }
    const struct wanted wanted = loads_wanted();
    if (wanted.absent_bytes == 0 && thread != NULL && !thread->is_helper) {
        note_passing(thread, slot, wanted);
    }
    return loads_fetch(node, thread, slot, wanted, false);
}
