#include "node/store/types/stream/stream_groups_undo.h"

#include "base/error.h"
#include "node/store/keys/dump_value.h"

#include <assert.h>

/* A note: its kind, the name of the group, what belongs to that kind, and the size of all this, so
 * that notes can be read from the last to the first. */
enum undo_kind { UNDO_ADDED, UNDO_REMOVED, UNDO_STATE, UNDO_CONSUMER, UNDO_PENDING, UNDO_RELEASED };

/* ---- noting ---- */

static size_t begin(struct buf *undo, enum undo_kind kind, struct bytes group)
{
    const size_t start = buf_size(undo);
    write_u8(undo, (uint8_t)kind);
    dump_write_value(undo, group);
    return start;
}

static void finish(struct buf *undo, size_t start)
{
    write_u64(undo, buf_size(undo) - start);
}

void undo_note_added(struct buf *undo, struct bytes group)
{
    finish(undo, begin(undo, UNDO_ADDED, group));
}

void undo_note_removed(struct buf *undo, const struct stream_group *group)
{
    const size_t start = begin(undo, UNDO_REMOVED, group_name(group));
    group_dump(group, undo);
    finish(undo, start);
}

void undo_note_state(struct buf *undo, const struct stream_group *group)
{
    const size_t start = begin(undo, UNDO_STATE, group_name(group));
    write_u64(undo, group->last_id.ms);
    write_u64(undo, group->last_id.seq);
    write_u64(undo, (uint64_t)group->entries_read);
    finish(undo, start);
}

void undo_note_consumer(struct buf *undo, const struct stream_group *group, struct bytes name)
{
    const struct stream_consumer *consumer = group_find_consumer(group, name);
    const size_t start = begin(undo, UNDO_CONSUMER, group_name(group));
    dump_write_value(undo, name);
    write_u8(undo, consumer != NULL ? 1 : 0);
    write_u64(undo, consumer != NULL ? consumer->seen_ms : 0);
    write_u64(undo, consumer != NULL ? consumer->replicated_ms : 0);
    write_u64(undo, consumer != NULL ? consumer->active_ms : 0);
    finish(undo, start);
}

void undo_note_pending(struct buf *undo, const struct stream_group *group, struct stream_id id)
{
    struct group_pending pending = {0};
    const bool present = group_find_pending(group, id, &pending);
    if (present && pending.consumer == NULL) {
        const size_t start = begin(undo, UNDO_RELEASED, group_name(group));
        released_write(undo, &pending);
        finish(undo, start);
        return;
    }
    const size_t start = begin(undo, UNDO_PENDING, group_name(group));
    write_u64(undo, id.ms);
    write_u64(undo, id.seq);
    write_u8(undo, present ? 1 : 0);
    if (present) {
        dump_write_value(undo, consumer_name(pending.consumer));
        write_u64(undo, pending.delivered_ms);
        write_u32(undo, (uint32_t)pending.deliveries);
    }
    finish(undo, start);
}

/* ---- undoing ---- */

static void put_state_back(struct reader *note, struct stream_group *group)
{
    group->last_id.ms = read_u64(note);
    group->last_id.seq = read_u64(note);
    group->entries_read = (int64_t)read_u64(note);
}

static int put_consumer_back(struct reader *note, struct stream_group *group)
{
    const struct bytes name = dump_read_value(note);
    struct stream_consumer *consumer = group_find_consumer(group, name);
    if (read_u8(note) == 0) {
        if (consumer != NULL) {
            group_remove_consumer(group, consumer);
        }
        return TORC_OK;
    }
    int result = group_put_consumer(group, name, 0, &consumer, NULL);
    if (result == TORC_OK) {
        consumer->seen_ms = read_u64(note);
        consumer->replicated_ms = read_u64(note);
        consumer->active_ms = read_u64(note);
    }
    return result;
}

static int put_pending_back(struct reader *note, struct stream_group *group)
{
    struct group_pending pending = {.id.ms = read_u64(note)};
    pending.id.seq = read_u64(note);
    if (read_u8(note) == 0) {
        (void)group_remove_pending(group, pending.id);
        return TORC_OK;
    }
    pending.consumer = group_find_consumer(group, dump_read_value(note));
    pending.delivered_ms = read_u64(note);
    pending.deliveries = read_u32(note);
    assert(pending.consumer != NULL);
    return group_put_pending(group, &pending);
}

static int put_released_back(struct reader *note, struct stream_group *group)
{
    const struct group_pending released = released_read(note);
    return group_put_pending(group, &released);
}

static int undo_one(struct groups **groups, struct reader *note)
{
    const uint8_t kind = read_u8(note);
    struct stream_group *group = groups_find(*groups, dump_read_value(note));
    if (kind == UNDO_REMOVED) {
        return group_restore(note, groups);
    }
    assert(group != NULL);
    switch (kind) {
    case UNDO_ADDED: groups_remove(groups, group); return TORC_OK;
    case UNDO_STATE: put_state_back(note, group); return TORC_OK;
    case UNDO_CONSUMER: return put_consumer_back(note, group);
    case UNDO_RELEASED: return put_released_back(note, group);
    default: return put_pending_back(note, group);
    }
}

int groups_undo(struct groups **groups, const struct buf *undo)
{
    const char *begin_at = buf_head(undo);
    size_t left = buf_size(undo);
    int result = TORC_OK;
    while (left > 0 && result == TORC_OK) {
        struct reader reader;
        left -= sizeof(uint64_t);
        reader_init(&reader, (struct bytes){begin_at + left, sizeof(uint64_t)});
        const size_t size = (size_t)read_u64(&reader);
        left -= size;
        reader_init(&reader, (struct bytes){begin_at + left, size});
        result = undo_one(groups, &reader);
    }
    return result;
}
