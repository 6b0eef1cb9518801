/*
 * Spare keys are the keys of a file that the previous run has kept. They are loaded into copies
 * that are not complete, so nobody serves them. A refill leaves in place those that equal the
 * primary's keys. Dropping any of them costs only time.
 */
#include "node/flash/flash_state.h"

#include "base/error.h"
#include "node/flash/key_list.h"
#include "node/os/allocator.h"
#include "node/os/data_file.h"
#include "node/store/keys/databases.h"

#include <assert.h>
#include <stdlib.h>

#define LOADED_PERCENT 85 /* of --memory: the threads and the refill need the rest */

/* ---- loading; before other threads use the slots ---- */

struct loading {
    struct node *node;
    struct key_list_reader list;
    char *batch; /* owned */
    uint64_t offset, size;
    int fd;
};

/* Borrowed until the next call. Empty if it cannot be read. */
static struct bytes next_batch(struct loading *load)
{
    char frame[KEY_LIST_FRAME_SIZE];
    const bool has_frame = data_file_read(load->fd, load->offset, frame, sizeof(frame)) == TORC_OK;
    const size_t size = has_frame ? key_list_batch_size(frame) : 0;
    free(load->batch);
    load->batch = size == 0 ? NULL : malloc(size);
    if (load->batch == NULL ||
        data_file_read(load->fd, load->offset, load->batch, size) != TORC_OK) {
        return (struct bytes){NULL, 0};
    }
    load->offset += size;
    return (struct bytes){load->batch, size};
}

/* Why the list does not describe this node's file; NULL = it does. */
static const char *find_mismatch(struct loading *load, const struct view *remembered)
{
    const struct flash_file *file = &load->node->flash->file;
    const struct key_list_head *head = &load->list.head;
    const int result = key_list_read_head(&load->list, next_batch(load));
    if (result == TORC_EVERSION) {
        return "another version of Torc has written it";
    }
    if (result != TORC_OK) {
        return "its list of keys is damaged";
    }
    if (remembered == NULL || !node_id_equal(&head->cluster_id, &remembered->cluster_id)) {
        return "it is not from the cluster that --state-dir names";
    }
    if (head->page_count != file->page_count || head->page_shift != file->counts.page_shift) {
        return "--flash-size has changed";
    }
    return flash_file_has_mark(file, head->mark) ? NULL : "its list of keys is for another file";
}

static void load_page(void *context, uint32_t index, struct listed_page page)
{
    const struct node *node = context;
    assert(index < node->flash->file.page_count);
    node->flash->file.pages[index] = (struct flash_page){.seed = page.seed, .end = page.end};
}

static void load_key(void *context, const struct listed_key *key)
{
    const struct node *node = context;
    const struct slot *slot = &node->slots[key->stub.slot];
    struct keyspace *keys = keyspace_in(slot_keys(slot), key->database);
    struct stub stub = key->stub;
    stub.file = node->flash->file.counts.file;
    assert(!slot->copy.complete);
    if (keys != NULL) {
        keyspace_add_absent(keys, key->name, stub, key->trailer, key->expire_at_ms);
    }
}

static bool has_memory(const struct node *node)
{
    const uint64_t limit = ledger_watermark(node, WATERMARK_LIMIT);
    const uint64_t size = allocator_is_known() ? allocator_resident_bytes() : node_memory(node);
    return limit == 0 || size < limit / 100 * LOADED_PERCENT;
}

static void load_keys(struct loading *load)
{
    struct node *node = load->node;
    const struct key_list_visitor visitor = {node, load_page, load_key};
    const uint64_t began_ms = clock_monotonic_ms();
    const int64_t before = node_stored_memory(node);
    int result = TORC_OK;
    while (result == TORC_OK && load->offset < load->size && has_memory(node)) {
        result = key_list_read_batch(&load->list, next_batch(load), &visitor);
    }
    atomic_fetch_add(&node->ledger.copied, node_stored_memory(node) - before);
    atomic_store(&node->copied_keys, node_key_count(node));
    log_info(&node->log, "using the flash file of the last run: loaded %zu keys in %.1f s",
             node_key_count(node), (double)(clock_monotonic_ms() - began_ms) / 1000);
    if (result != TORC_OK || load->offset < load->size) {
        log_warning(&node->log, "the rest of %s %s: its keys will come from the other nodes",
                    node->flash->file.list_path,
                    result != TORC_OK ? "is damaged" : "does not fit into --memory");
    }
}

int spare_keys_start_file(struct node *node, const struct view *remembered)
{
    struct flash_file *file = &node->flash->file;
    struct loading load = {.node = node};
    if (data_file_open(file->list_path, &load.fd, &load.size) != TORC_OK) {
        return flash_file_start(file, false);
    }
    const char *mismatch = find_mismatch(&load, remembered);
    /* That deletes the list first, so a node that is killed while it loads does not try again. */
    const bool has_records = mismatch == NULL && flash_file_take_over(file) == TORC_OK;
    if (has_records) {
        load_keys(&load);
    } else {
        log_warning(&node->log,
                    "discarding the flash file in %s (--flash-dir): %s. All values will come from "
                    "the other nodes",
                    node->config.flash_dir, mismatch != NULL ? mismatch : "it cannot be changed");
    }
    free(load.batch);
    data_file_close(load.fd);
    return flash_file_start(file, has_records);
}

/* ---- dropping ---- */

/* A refill relies on old keys only once it has found some that are equal. A slow one must not hold
 * their memory before that. */
bool flash_can_drop_spare_keys(const struct slot *slot)
{
    return !slot->copy.complete && slot->merge == NULL && databases_count(slot_keys(slot)) > 0;
}

void spare_keys_drop(struct node *node, int64_t wanted)
{
    for (struct slot *slot = node->slots; slot < node->slots + SLOT_COUNT && wanted > 0; slot++) {
        if (!slot_try_lock(slot)) {
            continue;
        }
        if (flash_can_drop_spare_keys(slot)) {
            const int64_t bytes = (int64_t)databases_memory(slot_keys(slot));
            databases_discard(slot_keys(slot));
            atomic_fetch_sub(&node->ledger.copied, bytes);
            wanted -= bytes;
        }
        slot_unlock(slot);
    }
    if (wanted > 0) {
        atomic_store(&node->flash->has_spare_keys, false);
    }
}
