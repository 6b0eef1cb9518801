#include "node/store/types/stream/stream.h"
#include "node/store/types/stream/stream_form.h"
#include "node/store/types/stream/stream_groups.h"
#include "node/store/types/stream/stream_lag.h"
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

/* A listpack begins with its size. So it is put together twice: first only to measure it. */
struct listpack {
    const struct rdb_step *step; /* NULL = it is being measured */
    size_t size, count;
};

static void put(struct listpack *pack, const void *data, size_t size)
{
    pack->size += size;
    if (pack->step != NULL) {
        rdb_write_part(pack->step->writer, (struct bytes){data, size}, pack->step->out);
    }
}

/* Puts an encoding byte, followed by the lowest `size` bytes of the number. */
static void put_head(struct listpack *pack, uint8_t encoding, uint64_t number, size_t size)
{
    uint8_t head[1 + sizeof(number)] = {encoding};
    number = htole64(number);
    memcpy(head + 1, &number, sizeof(number));
    put(pack, head, 1 + size);
}

/* The size of an element stands behind it, so that it is read from there: the last byte has the
 * lowest 7 bits. The element began at the offset `begin`. */
static void end_element(struct listpack *pack, size_t begin)
{
    char back[5];
    size_t at = sizeof(back);
    size_t size = pack->size - begin;
    back[--at] = (char)(size & 0x7f);
    for (size >>= 7; size > 0; size >>= 7) {
        back[at] |= (char)0x80;
        back[--at] = (char)(size & 0x7f);
    }
    put(pack, back + at, sizeof(back) - at);
    pack->count++;
}

static void put_number(struct listpack *pack, uint64_t value)
{
    const size_t begin = pack->size;
    if (value < 0x80) {
        put_head(pack, (uint8_t)value, 0, 0);
    } else if (value <= INT16_MAX) {
        put_head(pack, 0xf1, value, sizeof(uint16_t));
    } else {
        put_head(pack, 0xf4, value, sizeof(uint64_t));
    }
    end_element(pack, begin);
}

static void put_text(struct listpack *pack, struct bytes value)
{
    const size_t begin = pack->size;
    if (value.size < 0x40) {
        put_head(pack, (uint8_t)(0x80 | value.size), 0, 0);
    } else if (value.size < 0x1000) {
        put_head(pack, (uint8_t)(0xe0 | value.size >> 8), value.size, sizeof(uint8_t));
    } else {
        put_head(pack, 0xf0, value.size, sizeof(uint32_t));
    }
    put(pack, value.data, value.size);
    end_element(pack, begin);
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

static struct listpack put_block(const struct rdb_step *step, const struct stream *stream,
                                 size_t index)
{
    const struct stream_block *block = stream_block_at(stream, index);
    struct listpack pack = {.step = step};
    struct stream_cursor cursor = {.stream = stream, .block = index, .offset = block->run.start};
    put_master(&pack, block);
    for (uint32_t i = 0; i < block->run.count; i++) {
        struct stream_entry entry;
        (void)stream_next(&cursor, &entry);
        put_entry(&pack, block->base, &entry);
    }
    return pack;
}

static void write_block(const struct rdb_step *step, const struct stream *stream, size_t index)
{
    enum { HEAD = 6, END = 1, COUNT_UNKNOWN = 0xffff };
    struct buf *out = step->out;
    const struct listpack measured = put_block(NULL, stream, index);
    rdb_write_length(out, 2 * sizeof(uint64_t));
    write_raw_id(out, stream_block_at(stream, index)->base);
    rdb_write_length(out, HEAD + measured.size + END);
    write_u32(out, (uint32_t)(HEAD + measured.size + END));
    write_u16(out, measured.count < COUNT_UNKNOWN ? (uint16_t)measured.count : COUNT_UNKNOWN);
    (void)put_block(step, stream, index);
    write_u8(out, 0xff);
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
                                   const struct rdb_step *step)
{
    if (progress->block < stream->length) {
        write_block(step, stream, progress->block++);
        return STAGE_BLOCKS;
    }
    rdb_write_length(step->out, stream->count);
    write_id_lengths(step->out, stream->last_id);
    write_id_lengths(step->out, stream_first_id(stream));
    write_id_lengths(step->out, stream->max_deleted_id);
    rdb_write_length(step->out, (uint64_t)stream_entries_added(stream));
    rdb_write_length(step->out, groups_count(stream->groups));
    return STAGE_GROUP;
}

/* Writes some pending entries of the group, or of one consumer. False: there are no more. */
static bool write_pending(struct progress *progress, const struct stream_group *group,
                          const struct stream_consumer *consumer, const struct rdb_step *step)
{
    struct group_cursor cursor = group_pending_from(group, consumer, progress->next);
    struct group_pending pending;
    for (unsigned count = 0; group_next_pending(&cursor, &pending); count++) {
        if (count == ITEMS_AT_ONCE) {
            progress->next = pending.id;
            return true;
        }
        write_raw_id(step->out, pending.id);
        if (consumer == NULL) {
            write_u64(step->out, pending.delivered_ms);
            rdb_write_length(step->out, pending.deliveries);
        }
    }
    progress->next = STREAM_ID_MIN;
    return false;
}

static void write_consumer_head(const struct progress *progress, struct bytes name,
                                const struct stream_consumer *consumer, const struct rdb_step *step)
{
    rdb_write_element(step->writer, name, step->out);
    write_u64(step->out, consumer->seen_ms);
    if (progress->type >= RDB_STREAM_7_2) {
        write_u64(step->out, consumer->active_ms == 0 ? UINT64_MAX : consumer->active_ms);
    }
    rdb_write_length(step->out, consumer->pending.count);
}

/* Before Redis 8.8, each pending entry needs a consumer. So released entries get one more. */
static bool needs_stand_in(const struct progress *progress, const struct stream_group *group)
{
    return progress->type < RDB_STREAM_8_8 && group->released_count > 0;
}

static void write_stand_in(const struct progress *progress, const struct stream_group *group,
                           const struct rdb_step *step)
{
    char name[sizeof("released-4294967295")] = "released";
    for (unsigned i = 2; group_find_consumer(group, bytes_of(name)) != NULL; i++) {
        (void)snprintf(name, sizeof(name), "released-%u", i);
    }
    const struct stream_consumer stand_in = {.pending.count = group->released_count};
    write_consumer_head(progress, bytes_of(name), &stand_in, step);
}

static enum stage end_group(struct progress *progress)
{
    progress->consumer = 0;
    progress->group++;
    progress->next = STREAM_ID_MIN;
    return STAGE_GROUP;
}

static enum stage begin_released(struct progress *progress, const struct stream_group *group,
                                 const struct rdb_step *step)
{
    struct group_pending first;
    if (progress->type >= RDB_STREAM_8_8) {
        rdb_write_length(step->out, group->released_count);
    } else if (needs_stand_in(progress, group)) {
        write_stand_in(progress, group, step);
    }
    if (!group_first_released(group, &first)) {
        return end_group(progress);
    }
    progress->next = first.id;
    return STAGE_RELEASED;
}

static enum stage write_released(struct progress *progress, const struct stream_group *group,
                                 const struct rdb_step *step)
{
    struct group_pending released;
    const bool found = group_find_pending(group, progress->next, &released);
    assert(found);
    for (unsigned count = 0; count < ITEMS_AT_ONCE; count++) {
        write_raw_id(step->out, released.id);
        if (!group_next_released(group, &released)) {
            return end_group(progress);
        }
    }
    progress->next = released.id;
    return STAGE_RELEASED;
}

static enum stage write_of_group(struct progress *progress, const struct stream *stream,
                                 const struct rdb_step *step)
{
    const struct stream_group *group = groups_at(stream->groups, progress->group);
    if (progress->stage == STAGE_GROUP) {
        rdb_write_element(step->writer, group_name(group), step->out);
        write_id_lengths(step->out, group->last_id);
        rdb_write_length(step->out, (uint64_t)stream_clamp_read(stream, group->entries_read));
        rdb_write_length(step->out, group->pending.count);
        return STAGE_GROUP_PENDING;
    }
    if (progress->stage == STAGE_GROUP_PENDING) {
        if (write_pending(progress, group, NULL, step)) {
            return STAGE_GROUP_PENDING;
        }
        rdb_write_length(step->out,
                         group->consumer_count + (needs_stand_in(progress, group) ? 1u : 0u));
        return STAGE_CONSUMER;
    }
    if (progress->stage == STAGE_RELEASED) {
        return write_released(progress, group, step);
    }
    if (progress->consumer == group->consumer_count) {
        return begin_released(progress, group, step);
    }
    const struct stream_consumer *consumer = group_consumer_at(group, progress->consumer);
    if (progress->stage == STAGE_CONSUMER) {
        write_consumer_head(progress, consumer_name(consumer), consumer, step);
    }
    if (write_pending(progress, group, consumer, step)) {
        return STAGE_CONSUMER_PENDING;
    }
    progress->consumer++;
    return STAGE_CONSUMER;
}

/* Writes the message's producer with all its messages, if this message is its oldest. */
static void write_producer(const struct producers *producers, const struct sent_message *at,
                           const struct rdb_step *step)
{
    struct sent_message message;
    const size_t count = producer_first(producers, at->producer, &message);
    if (!bytes_equal(message.iid, at->iid)) {
        return;
    }
    rdb_write_element(step->writer, message.producer, step->out);
    rdb_write_length(step->out, count);
    do {
        rdb_write_element(step->writer, message.iid, step->out);
        write_id_lengths(step->out, message.id);
    } while (producer_next(producers, &message));
}

static enum stage write_producers(struct progress *progress, const struct producers *producers,
                                  const struct rdb_step *step)
{
    const struct producers none = {.limits = PRODUCER_LIMITS_DEFAULT};
    producers = producers == NULL ? &none : producers;
    if (progress->stage != STAGE_MESSAGES) {
        rdb_write_length(step->out, producers->limits.duration_s);
        rdb_write_length(step->out, producers->limits.count_max);
        rdb_write_length(step->out, producers->count);
    }
    struct sent_message message;
    bool more = producers_seek(producers, progress->next, &message);
    for (unsigned count = 0; more; count++) {
        const bool is_new_id = stream_id_compare(message.id, progress->next) != 0;
        progress->next = message.id;
        if (count >= ITEMS_AT_ONCE && is_new_id) {
            return STAGE_MESSAGES;
        }
        write_producer(producers, &message, step);
        more = producers_next(producers, &message);
    }
    rdb_write_length(step->out, producers->added);
    rdb_write_length(step->out, producers->duplicates);
    return STAGE_END;
}

static enum stage write_item(struct progress *progress, const struct stream *stream,
                             const struct rdb_step *step)
{
    if (progress->stage == STAGE_BEGIN) {
        rdb_write_length(step->out, stream->length);
        return STAGE_BLOCKS;
    }
    if (progress->stage == STAGE_BLOCKS) {
        return write_next_block(progress, stream, step);
    }
    if (progress->group < groups_count(stream->groups)) {
        return write_of_group(progress, stream, step);
    }
    return progress->type >= RDB_STREAM_8_6 ? write_producers(progress, stream->producers, step)
                                            : STAGE_END;
}

static bool write_some(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out)
{
    struct progress progress;
    memcpy(&progress, writer->state, sizeof(progress));
    progress.type = writer->type;
    const struct rdb_step step = {writer, out};
    while (progress.stage != STAGE_END && rdb_step_size(writer, out) < budget) {
        progress.stage = write_item(&progress, object_stream(object), &step);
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
