#include "base/error.h"
#include "node/resp/number.h"
#include "node/store/keys/dump_value.h"
#include "node/store/types/stream/stream_form.h"
#include "node/store/types/stream/stream_groups.h"
#include "node/store/types/stream/stream_lag.h"
#include "node/store/types/stream/stream_rdb.h"
#include "rdb/rdb_packed.h"
#include "rdb/rdb_string.h"

#include <endian.h>
#include <stdlib.h>

static struct stream_id read_id_lengths(struct reader *in)
{
    struct stream_id id = {.ms = rdb_read_length(in)};
    id.seq = rdb_read_length(in);
    return id;
}

/* Big-endian, so that Redis's tree has them in order. */
static struct stream_id read_raw_id(struct reader *in)
{
    struct stream_id id = {.ms = be64toh(htole64(read_u64(in)))};
    id.seq = be64toh(htole64(read_u64(in)));
    return id;
}

/* ---- listpacks ---- */

static void add_value(void *context, struct bytes value)
{
    dump_write_value(context, value);
}

static uint64_t next_number(struct reader *values)
{
    int64_t number = 0;
    if (!parse_int64(dump_read_value(values), &number)) {
        values->failed = true;
    }
    return (uint64_t)number;
}

/* Room for so many pairs. Each value takes a byte at least, so that this is no more than `values`
 * explains. NULL without memory. */
static struct bytes *make_pairs(const struct reader *values, uint64_t count)
{
    return count > reader_left(values) ? NULL : calloc(2 * (size_t)count + 1, sizeof(struct bytes));
}

struct master {
    struct stream_id id;
    struct bytes *pairs; /* the fields; values are put in between */
    uint64_t count;
};

/* One entry. 0, TORC_ECORRUPT, TORC_ENOMEM. */
static int read_entry(struct reader *values, const struct master *master, struct stream *stream)
{
    const uint64_t flags = next_number(values);
    struct entry_draft draft = {.id.ms = master->id.ms + next_number(values)};
    draft.id.seq = master->id.seq + next_number(values);
    const bool same = (flags & RDB_STREAM_SAME_FIELDS) != 0;
    draft.count = same ? master->count : next_number(values);
    if (values->failed || draft.count == 0 || draft.count > reader_left(values)) {
        return TORC_ECORRUPT;
    }
    struct bytes *pairs = same ? master->pairs : make_pairs(values, draft.count);
    if (pairs == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < draft.count; i++) {
        pairs[2 * i] = same ? pairs[2 * i] : dump_read_value(values);
        pairs[2 * i + 1] = dump_read_value(values);
    }
    draft.pairs = pairs;
    (void)next_number(values); /* how far back the entry begins */
    int result = values->failed || stream_id_is_zero(draft.id) ? TORC_ECORRUPT : TORC_OK;
    if (result == TORC_OK && (flags & RDB_STREAM_DELETED) == 0) {
        result = stream_put(stream, &draft);
        result = result == TORC_EEXIST ? TORC_ECORRUPT : result;
    }
    if (!same) {
        free(pairs);
    }
    return result;
}

static int read_entries(struct reader *values, struct stream_id id, struct stream *stream)
{
    struct master master = {.id = id};
    (void)next_number(values); /* the numbers of entries, which are counted here */
    (void)next_number(values);
    master.count = next_number(values);
    if (values->failed || master.count > reader_left(values)) {
        return TORC_ECORRUPT;
    }
    master.pairs = make_pairs(values, master.count);
    if (master.pairs == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < master.count; i++) {
        master.pairs[2 * i] = dump_read_value(values);
    }
    (void)next_number(values);
    int result = TORC_OK;
    while (result == TORC_OK && !values->failed && reader_left(values) > 0) {
        result = read_entry(values, &master, stream);
    }
    free(master.pairs);
    return values->failed ? TORC_ECORRUPT : result;
}

/* A key, which is an id, and a listpack. */
static int read_node(struct reader *in, struct stream *stream)
{
    struct buf scratch = {0};
    struct buf values = {0};
    struct reader key, reader;
    reader_init(&key, rdb_read_string(in, &scratch));
    const struct stream_id id = read_raw_id(&key);
    const struct bytes run = rdb_read_string(in, &scratch);
    int result = TORC_ECORRUPT;
    if (!in->failed && reader_finish(&key) == TORC_OK &&
        rdb_run_visit(RDB_RUN_LISTPACK, run, add_value, &values) == TORC_OK) {
        reader_init(&reader, buf_bytes(&values));
        result = values.failed ? TORC_ENOMEM : read_entries(&reader, id, stream);
    }
    result = scratch.failed ? TORC_ENOMEM : result;
    buf_deinit(&values);
    buf_deinit(&scratch);
    return result;
}

/* ---- consumer groups ---- */

#define PENDING_SIZE 25 /* bytes that a pending entry takes at least */

/* Pending entries of a group, in order; whose they are comes later. */
struct pending_list {
    struct group_pending *items;
    uint64_t count;
};

static int read_pending(struct reader *in, struct pending_list *out)
{
    out->count = rdb_read_length(in);
    if (in->failed || out->count > reader_left(in) / PENDING_SIZE) {
        return TORC_ECORRUPT;
    }
    out->items = calloc((size_t)out->count + 1, sizeof(*out->items));
    if (out->items == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < out->count; i++) {
        out->items[i].id = read_raw_id(in);
        out->items[i].delivered_ms = read_u64(in);
        out->items[i].deliveries = rdb_read_length(in);
        if (i > 0 && stream_id_compare(out->items[i - 1].id, out->items[i].id) >= 0) {
            return TORC_ECORRUPT;
        }
    }
    return in->failed ? TORC_ECORRUPT : TORC_OK;
}

static int compare_pending(const void *a, const void *b)
{
    return stream_id_compare(((const struct group_pending *)a)->id,
                             ((const struct group_pending *)b)->id);
}

/* Reads `count` ids of the group's pending entries, and assigns those entries to the consumer. With
 * a NULL consumer they are released, in that order. */
static int read_owned(struct reader *in, uint64_t count, const struct pending_list *pending,
                      struct stream_group *group, struct stream_consumer *consumer)
{
    int result = TORC_OK;
    for (uint64_t i = 0; i < count && !in->failed && result == TORC_OK; i++) {
        struct group_pending before;
        const struct group_pending wanted = {.id = read_raw_id(in)};
        const struct group_pending *found = bsearch(&wanted, pending->items, (size_t)pending->count,
                                                    sizeof(wanted), compare_pending);
        if (found == NULL || group_find_pending(group, wanted.id, &before)) {
            return TORC_ECORRUPT;
        }
        struct group_pending own = *found;
        own.consumer = consumer;
        own.release = i;
        result = group_put_pending(group, &own);
    }
    return in->failed ? TORC_ECORRUPT : result;
}

static int read_consumer(struct reader *in, enum rdb_type type, const struct pending_list *pending,
                         struct stream_group *group)
{
    struct buf scratch = {0};
    struct stream_consumer *consumer;
    bool added;
    const struct bytes name = rdb_read_string(in, &scratch);
    const uint64_t seen_ms = read_u64(in);
    int result =
        in->failed ? TORC_ECORRUPT : group_put_consumer(group, name, seen_ms, &consumer, &added);
    buf_deinit(&scratch);
    if (result != TORC_OK || !added) {
        return result != TORC_OK ? result : TORC_ECORRUPT;
    }
    /* Older dumps lack the consumer's active time. RDB writes "never" as -1, and Torc as 0. */
    const uint64_t active_ms = type >= RDB_STREAM_7_2 ? read_u64(in) : seen_ms;
    consumer->active_ms = active_ms == UINT64_MAX ? 0 : active_ms;
    return read_owned(in, rdb_read_length(in), pending, group, consumer);
}

static int read_group(struct reader *in, enum rdb_type type, struct stream *stream)
{
    struct buf scratch = {0};
    struct pending_list pending = {0};
    struct stream_group *group;
    const struct bytes name = rdb_read_string(in, &scratch);
    const struct stream_id last_id = read_id_lengths(in);
    /* Dumps of Redis 5 and 6 lack this count. */
    const int64_t entries_read = type == RDB_STREAM
                                     ? stream_entry_number(stream, last_id)
                                     : stream_clamp_read(stream, (int64_t)rdb_read_length(in));
    int result = in->failed ? TORC_ECORRUPT
                            : groups_add(&stream->groups, name, last_id, entries_read, &group);
    buf_deinit(&scratch);
    if (result != TORC_OK) {
        return result == TORC_EEXIST ? TORC_ECORRUPT : result;
    }
    result = read_pending(in, &pending);
    const uint64_t consumers = result == TORC_OK ? rdb_read_length(in) : 0;
    for (uint64_t i = 0; i < consumers && result == TORC_OK; i++) {
        result = read_consumer(in, type, &pending, group);
    }
    if (result == TORC_OK && type >= RDB_STREAM_8_8) {
        result = read_owned(in, rdb_read_length(in), &pending, group, NULL);
    }
    if (result == TORC_OK && group->pending.count != pending.count) {
        result = TORC_ECORRUPT; /* an entry has no consumer, and is not released */
    }
    free(pending.items);
    return result;
}

/* ---- idempotent producers ---- */

static int read_producer(struct reader *in, struct stream *stream)
{
    struct buf name = {0}, iid = {0};
    struct sent_message message = {.producer = rdb_read_string(in, &name)};
    int result = TORC_OK;
    for (uint64_t left = rdb_read_length(in); left > 0 && result == TORC_OK; left--) {
        message.iid = rdb_read_string(in, &iid);
        message.id = read_id_lengths(in);
        result = in->failed ? TORC_ECORRUPT : stream_messages_add(stream, &message);
    }
    result = name.failed || iid.failed ? TORC_ENOMEM : result;
    buf_deinit(&name);
    buf_deinit(&iid);
    return result;
}

static int read_producers(struct reader *in, struct stream *stream)
{
    const uint64_t duration_s = rdb_read_length(in);
    const uint64_t count_max = rdb_read_length(in);
    if (!producer_limits_are_valid(duration_s, count_max)) {
        return TORC_ECORRUPT;
    }
    struct producers *producers =
        producers_create((struct producer_limits){(uint32_t)duration_s, (uint32_t)count_max});
    if (producers == NULL) {
        return TORC_ENOMEM;
    }
    stream->producers = producers;
    int result = TORC_OK;
    for (uint64_t left = rdb_read_length(in); left > 0 && result == TORC_OK; left--) {
        result = in->failed ? TORC_ECORRUPT : read_producer(in, stream);
    }
    producers->added = rdb_read_length(in);
    producers->duplicates = rdb_read_length(in);
    /* Redis writes this part for every stream. Most streams do not need it. */
    if (!rdb_needs_producers(producers)) {
        producers_destroy(producers);
        stream->producers = NULL;
    }
    return result;
}

/* ---- the whole ---- */

static int read_stream(struct reader *in, enum rdb_type type, struct stream *stream)
{
    int result = TORC_OK;
    const uint64_t nodes = rdb_read_length(in);
    for (uint64_t i = 0; i < nodes && result == TORC_OK; i++) {
        result = in->failed ? TORC_ECORRUPT : read_node(in, stream);
    }
    const uint64_t count = rdb_read_length(in);
    stream->last_id = read_id_lengths(in);
    stream->entries_added = count;
    if (type != RDB_STREAM) {
        (void)read_id_lengths(in); /* of the first entry */
        stream->max_deleted_id = read_id_lengths(in);
        stream->entries_added = rdb_read_length(in);
    }
    if (result == TORC_OK && (in->failed || count != stream->count)) {
        result = TORC_ECORRUPT;
    }
    const uint64_t groups = result == TORC_OK ? rdb_read_length(in) : 0;
    for (uint64_t i = 0; i < groups && result == TORC_OK; i++) {
        result = in->failed ? TORC_ECORRUPT : read_group(in, type, stream);
    }
    return result == TORC_OK && type >= RDB_STREAM_8_6 ? read_producers(in, stream) : result;
}

bool rdb_read_stream(struct reader *in, enum rdb_type type, struct buf *out)
{
    struct stream *stream = stream_create();
    int result = stream == NULL ? TORC_ENOMEM : read_stream(in, type, stream);
    if (result == TORC_OK) {
        if (stream_is_extended(stream)) {
            dump_mark_extended(out);
        }
        stream_write(stream, out);
    }
    out->failed = out->failed || result == TORC_ENOMEM;
    in->failed = in->failed || result != TORC_OK;
    stream_destroy(stream);
    return true;
}
