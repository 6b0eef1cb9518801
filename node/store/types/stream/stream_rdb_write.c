#include "node/store/types/stream/stream.h"
#include "node/store/types/stream/stream_form.h"
#include "node/store/types/stream/stream_groups.h"
#include "node/store/types/stream/stream_rdb.h"
#include "rdb/rdb_string.h"

#include <assert.h>
#include <endian.h>
#include <stdio.h>

static void write_id_lengths(struct buf *out, struct stream_id id)
{
    rdb_write_length(out, id.ms);
    rdb_write_length(out, id.seq);
}

static void write_raw_id(struct buf *out, struct stream_id id)
{
    write_u64(out, le64toh(htobe64(id.ms)));
    write_u64(out, le64toh(htobe64(id.seq)));
}

/* ---- listpacks ---- */

struct listpack {
    struct buf bytes;
    size_t count;
};

/* The size of an element stands behind it, so that it is read from there: the last byte has the
 * lowest 7 bits. */
static void end_element(struct listpack *pack, size_t size)
{
    char back[5];
    size_t at = sizeof(back);
    back[--at] = (char)(size & 0x7f);
    for (size >>= 7; size > 0; size >>= 7) {
        back[at] |= (char)0x80;
        back[--at] = (char)(size & 0x7f);
    }
    buf_append(&pack->bytes, back + at, sizeof(back) - at);
    pack->count++;
}

static void put_number(struct listpack *pack, uint64_t value)
{
    if (value < 0x80) {
        write_u8(&pack->bytes, (uint8_t)value);
        end_element(pack, 1);
    } else if (value <= INT16_MAX) {
        write_u8(&pack->bytes, 0xf1);
        write_u16(&pack->bytes, (uint16_t)value);
        end_element(pack, 3);
    } else {
        write_u8(&pack->bytes, 0xf4);
        write_u64(&pack->bytes, value);
        end_element(pack, 9);
    }
}

static void put_text(struct listpack *pack, struct bytes value)
{
    size_t head = 1;
    if (value.size < 0x40) {
        write_u8(&pack->bytes, (uint8_t)(0x80 | value.size));
    } else if (value.size < 0x1000) {
        write_u8(&pack->bytes, (uint8_t)(0xe0 | value.size >> 8));
        write_u8(&pack->bytes, (uint8_t)value.size);
        head = 2;
    } else {
        write_u8(&pack->bytes, 0xf0);
        write_u32(&pack->bytes, (uint32_t)value.size);
        head = 5;
    }
    buf_append(&pack->bytes, value.data, value.size);
    end_element(pack, head + value.size);
}

static void write_listpack(struct buf *out, const struct listpack *pack)
{
    enum { HEAD = 6, END = 1, COUNT_UNKNOWN = 0xffff };
    const struct bytes bytes = buf_bytes(&pack->bytes);
    rdb_write_length(out, HEAD + bytes.size + END);
    write_u32(out, (uint32_t)(HEAD + bytes.size + END));
    write_u16(out, pack->count < COUNT_UNKNOWN ? (uint16_t)pack->count : COUNT_UNKNOWN);
    buf_append(out, bytes.data, bytes.size);
    write_u8(out, 0xff);
    out->failed = out->failed || pack->bytes.failed;
}

/* The fields of a block are those of its master entry. */
static void put_master(struct listpack *pack, const struct stream_block *block)
{
    const char *at = stream_block_fields(block);
    put_number(pack, block->run.count);
    put_number(pack, 0);
    put_number(pack, block->field_count);
    for (uint32_t i = 0; i < block->field_count; i++) {
        char scratch[OBJECT_SCRATCH_SIZE];
        struct bytes field;
        at = entry_read_value(at, scratch, &field);
        put_text(pack, field);
    }
    put_number(pack, 0);
}

static void put_entry(struct listpack *pack, struct stream_id master, struct stream_entry *entry)
{
    const size_t before = pack->count;
    const bool same = entry->field != NULL;
    put_number(pack, same ? RDB_STREAM_SAME_FIELDS : 0);
    put_number(pack, entry->id.ms - master.ms);
    put_number(pack, entry->id.seq - master.seq);
    if (!same) {
        put_number(pack, entry->count);
    }
    while (entry->count > 0) {
        struct bytes field, value;
        stream_entry_next(entry, &field, &value);
        if (!same) {
            put_text(pack, field);
        }
        put_text(pack, value);
    }
    put_number(pack, pack->count - before);
}

static void write_block(struct buf *out, const struct stream *stream, size_t index)
{
    const struct stream_block *block = stream_block_at(stream, index);
    struct listpack pack = {0};
    struct stream_cursor cursor = {.stream = stream, .block = index, .offset = block->run.start};
    rdb_write_length(out, 2 * sizeof(uint64_t));
    write_raw_id(out, block->base);
    put_master(&pack, block);
    for (uint32_t i = 0; i < block->run.count; i++) {
        struct stream_entry entry;
        (void)stream_next(&cursor, &entry);
        put_entry(&pack, block->base, &entry);
    }
    write_listpack(out, &pack);
    buf_deinit(&pack.bytes);
}

/* ---- the whole, item by item ---- */

#define ITEMS_AT_ONCE 64 /* pending entries or messages that one step looks at */

enum stage {
    STAGE_BEGIN,
    STAGE_BLOCKS,
    STAGE_GROUP,
    STAGE_GROUP_PENDING,
    STAGE_CONSUMER,
    STAGE_CONSUMER_PENDING,
    STAGE_RELEASED,
    STAGE_MESSAGES,
    STAGE_END,
};

/* How far a stream has been written; kept in rdb_record_writer.state. Zeroed = not at all. */
struct progress {
    enum stage stage;
    enum rdb_type type;
    size_t block, group, consumer; /* indexes */
    struct stream_id next; /* where the pending entries, released entries or messages go on */
};
static_assert(sizeof(struct progress) <= sizeof((struct rdb_record_writer){0}.state), "it fits");

static enum stage write_next_block(struct progress *progress, const struct stream *stream,
                                   struct buf *out)
{
    if (progress->block < stream->length) {
        write_block(out, stream, progress->block++);
        return STAGE_BLOCKS;
    }
    rdb_write_length(out, stream->count);
    write_id_lengths(out, stream->last_id);
    write_id_lengths(out, stream_first_id(stream));
    write_id_lengths(out, stream->max_deleted_id);
    rdb_write_length(out, stream->entries_added);
    rdb_write_length(out, groups_count(stream->groups));
    return STAGE_GROUP;
}

/* Writes some pending entries of the group, or of one consumer. False: there are no more. */
static bool write_pending(struct progress *progress, const struct stream_group *group,
                          const struct stream_consumer *consumer, struct buf *out)
{
    struct group_cursor cursor = group_pending_from(group, consumer, progress->next);
    struct group_pending pending;
    for (unsigned count = 0; group_next_pending(&cursor, &pending); count++) {
        if (count == ITEMS_AT_ONCE) {
            progress->next = pending.id;
            return true;
        }
        write_raw_id(out, pending.id);
        if (consumer == NULL) {
            write_u64(out, pending.delivered_ms);
            rdb_write_length(out, pending.deliveries);
        }
    }
    progress->next = STREAM_ID_MIN;
    return false;
}

static void write_consumer_head(const struct progress *progress, struct bytes name,
                                const struct stream_consumer *consumer, struct buf *out)
{
    rdb_write_string(out, name);
    write_u64(out, consumer->seen_ms);
    if (progress->type >= RDB_STREAM_7_2) {
        write_u64(out, consumer->active_ms == 0 ? UINT64_MAX : consumer->active_ms);
    }
    rdb_write_length(out, consumer->pending.count);
}

/* Before Redis 8.8, each pending entry needs a consumer. So released entries get one more. */
static bool needs_stand_in(const struct progress *progress, const struct stream_group *group)
{
    return progress->type < RDB_STREAM_8_8 && group->released_count > 0;
}

static void write_stand_in(const struct progress *progress, const struct stream_group *group,
                           struct buf *out)
{
    char name[sizeof("released-4294967295")] = "released";
    for (unsigned i = 2; group_find_consumer(group, bytes_of(name)) != NULL; i++) {
        (void)snprintf(name, sizeof(name), "released-%u", i);
    }
    const struct stream_consumer stand_in = {.pending.count = group->released_count};
    write_consumer_head(progress, bytes_of(name), &stand_in, out);
}

static enum stage end_group(struct progress *progress)
{
    progress->consumer = 0;
    progress->group++;
    progress->next = STREAM_ID_MIN;
    return STAGE_GROUP;
}

static enum stage begin_released(struct progress *progress, const struct stream_group *group,
                                 struct buf *out)
{
    struct group_pending first;
    if (progress->type >= RDB_STREAM_8_8) {
        rdb_write_length(out, group->released_count);
    } else if (needs_stand_in(progress, group)) {
        write_stand_in(progress, group, out);
    }
    if (!group_first_released(group, &first)) {
        return end_group(progress);
    }
    progress->next = first.id;
    return STAGE_RELEASED;
}

static enum stage write_released(struct progress *progress, const struct stream_group *group,
                                 struct buf *out)
{
    struct group_pending released;
    const bool found = group_find_pending(group, progress->next, &released);
    assert(found);
    for (unsigned count = 0; count < ITEMS_AT_ONCE; count++) {
        write_raw_id(out, released.id);
        if (!group_next_released(group, &released)) {
            return end_group(progress);
        }
    }
    progress->next = released.id;
    return STAGE_RELEASED;
}

static enum stage write_of_group(struct progress *progress, const struct stream_group *group,
                                 struct buf *out)
{
    if (progress->stage == STAGE_GROUP) {
        rdb_write_string(out, group_name(group));
        write_id_lengths(out, group->last_id);
        rdb_write_length(out, (uint64_t)group->entries_read);
        rdb_write_length(out, group->pending.count);
        return STAGE_GROUP_PENDING;
    }
    if (progress->stage == STAGE_GROUP_PENDING) {
        if (write_pending(progress, group, NULL, out)) {
            return STAGE_GROUP_PENDING;
        }
        rdb_write_length(out, group->consumer_count + (needs_stand_in(progress, group) ? 1u : 0u));
        return STAGE_CONSUMER;
    }
    if (progress->stage == STAGE_RELEASED) {
        return write_released(progress, group, out);
    }
    if (progress->consumer == group->consumer_count) {
        return begin_released(progress, group, out);
    }
    const struct stream_consumer *consumer = group_consumer_at(group, progress->consumer);
    if (progress->stage == STAGE_CONSUMER) {
        write_consumer_head(progress, consumer_name(consumer), consumer, out);
    }
    if (write_pending(progress, group, consumer, out)) {
        return STAGE_CONSUMER_PENDING;
    }
    progress->consumer++;
    return STAGE_CONSUMER;
}

/* Writes the message's producer with all its messages, if this message is its oldest. */
static void write_producer(const struct producers *producers, const struct sent_message *at,
                           struct buf *out)
{
    struct sent_message message;
    const size_t count = producer_first(producers, at->producer, &message);
    if (!bytes_equal(message.iid, at->iid)) {
        return;
    }
    rdb_write_string(out, message.producer);
    rdb_write_length(out, count);
    do {
        rdb_write_string(out, message.iid);
        write_id_lengths(out, message.id);
    } while (producer_next(producers, &message));
}

static enum stage write_producers(struct progress *progress, const struct producers *producers,
                                  struct buf *out)
{
    const struct producers none = {.limits = PRODUCER_LIMITS_DEFAULT};
    producers = producers == NULL ? &none : producers;
    if (progress->stage != STAGE_MESSAGES) {
        rdb_write_length(out, producers->limits.duration_s);
        rdb_write_length(out, producers->limits.count_max);
        rdb_write_length(out, producers->count);
    }
    struct sent_message message;
    bool more = producers_seek(producers, progress->next, &message);
    for (unsigned count = 0; more; count++) {
        const bool is_new_id = stream_id_compare(message.id, progress->next) != 0;
        progress->next = message.id;
        if (count >= ITEMS_AT_ONCE && is_new_id) {
            return STAGE_MESSAGES;
        }
        write_producer(producers, &message, out);
        more = producers_next(producers, &message);
    }
    rdb_write_length(out, producers->added);
    rdb_write_length(out, producers->duplicates);
    return STAGE_END;
}

static enum stage write_item(struct progress *progress, const struct stream *stream,
                             struct buf *out)
{
    if (progress->stage == STAGE_BEGIN) {
        rdb_write_length(out, stream->length);
        return STAGE_BLOCKS;
    }
    if (progress->stage == STAGE_BLOCKS) {
        return write_next_block(progress, stream, out);
    }
    if (progress->group < groups_count(stream->groups)) {
        return write_of_group(progress, groups_at(stream->groups, progress->group), out);
    }
    return progress->type >= RDB_STREAM_8_6 ? write_producers(progress, stream->producers, out)
                                            : STAGE_END;
}

static bool write_some(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out)
{
    struct progress progress;
    memcpy(&progress, writer->state, sizeof(progress));
    progress.type = writer->type;
    const size_t before = buf_size(out);
    while (progress.stage != STAGE_END && buf_size(out) - before < budget) {
        progress.stage = write_item(&progress, object_stream(object), out);
    }
    memcpy(writer->state, &progress, sizeof(progress));
    return progress.stage == STAGE_END;
}

/* RDB_STREAM_7_0 has no active time of consumers: a reader takes their seen time instead. */
static bool needs_active_times(const struct stream *stream)
{
    for (size_t i = 0; i < groups_count(stream->groups); i++) {
        const struct stream_group *group = groups_at(stream->groups, i);
        for (size_t k = 0; k < group->consumer_count; k++) {
            const struct stream_consumer *consumer = group_consumer_at(group, k);
            if (consumer->active_ms != consumer->seen_ms) {
                return true;
            }
        }
    }
    return false;
}

/* The oldest type that loses nothing of the stream, or else the newest that the family reads. */
static enum rdb_type choose_type(const struct object *object, enum rdb_family family)
{
    const struct stream *stream = object_stream(object);
    if (family == RDB_FOR_REDIS && groups_have_released(stream->groups)) {
        return RDB_STREAM_8_8;
    }
    if (family == RDB_FOR_REDIS && rdb_needs_producers(stream->producers)) {
        return RDB_STREAM_8_6;
    }
    return family != RDB_FOR_REDIS_7_0 && needs_active_times(stream) ? RDB_STREAM_7_2
                                                                     : RDB_STREAM_7_0;
}

static const struct rdb_variant variants[] = {
    {.type = RDB_STREAM},
    {.type = RDB_STREAM_7_0, .version = RDB_VERSION_OF_REDIS_7_0},
    {.type = RDB_STREAM_7_2, .version = RDB_VERSION_OF_REDIS_7_2},
    {.type = RDB_STREAM_8_6, .version = RDB_VERSION_OF_REDIS_8_6},
    {.type = RDB_STREAM_8_8, .version = RDB_VERSION_OF_REDIS_8_8},
};

const struct rdb_format stream_rdb_format = {
    .variants = variants,
    .variant_count = sizeof(variants) / sizeof(*variants),
    .read = rdb_read_stream,
    .choose_type = choose_type,
    .write_some = write_some,
};
