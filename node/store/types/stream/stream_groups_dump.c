/* Consumer groups in a dump, and their digest. Source of both: docs/internals/protocol.md. */
#include "base/error.h"
#include "node/store/keys/dump_value.h"
#include "node/store/types/stream/stream_groups_undo.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

/* ---- writing ---- */

static void write_pending(const struct stream_group *group, const struct stream_consumer *consumer,
                          struct buf *out)
{
    struct group_cursor cursor = group_pending_from(group, consumer, STREAM_ID_MIN);
    struct group_pending pending;
    write_u64(out, consumer->pending.count);
    while (!out->failed && group_next_pending(&cursor, &pending)) {
        stream_id_write(out, pending.id);
        write_u64(out, pending.delivered_ms);
        write_u32(out, (uint32_t)pending.deliveries);
    }
}

static void write_group(const struct stream_group *group, bool pending, struct buf *out)
{
    dump_write_value(out, group_name(group));
    stream_id_write(out, group->last_id);
    write_u64(out, (uint64_t)group->entries_read);
    write_u32(out, group->consumer_count);
    for (size_t i = 0; i < group->consumer_count; i++) {
        const struct stream_consumer *consumer = group_consumer_at(group, i);
        dump_write_value(out, consumer_name(consumer));
        write_u64(out, consumer->seen_ms);
        write_u64(out, consumer->active_ms);
        if (pending) {
            write_pending(group, consumer, out);
        } else {
            write_u64(out, 0);
        }
    }
}

static void write_groups(const struct groups *groups, bool pending, struct buf *out)
{
    write_u32(out, (uint32_t)groups_count(groups));
    for (size_t i = 0; i < groups_count(groups); i++) {
        write_group(groups_at(groups, i), pending, out);
    }
}

void released_write(struct buf *out, const struct group_pending *released)
{
    stream_id_write(out, released->id);
    write_u64(out, released->release);
    write_u32(out, released->deliveries < UINT32_MAX ? (uint32_t)released->deliveries : UINT32_MAX);
}

static void write_released(const struct stream_group *group, struct stream_id first,
                           struct stream_id last, struct buf *out)
{
    struct group_cursor cursor = group_idle_from(group, NULL, first, 0);
    struct group_pending pending;
    while (group_next_idle(&cursor, 0, &pending) && stream_id_compare(pending.id, last) <= 0) {
        if (pending.consumer == NULL) {
            write_u8(out, 1);
            released_write(out, &pending);
        }
    }
    write_u8(out, 0);
}

void groups_dump_released(const struct groups *groups, struct stream_id first,
                          struct stream_id last, struct buf *out)
{
    write_u32(out, (uint32_t)groups_count(groups));
    for (size_t i = 0; i < groups_count(groups); i++) {
        dump_write_value(out, group_name(groups_at(groups, i)));
        write_released(groups_at(groups, i), first, last, out);
    }
}

void group_dump(const struct stream_group *group, struct buf *out)
{
    write_group(group, true, out);
    write_released(group, STREAM_ID_MIN, STREAM_ID_MAX, out);
}

void groups_dump(const struct groups *groups, struct buf *out)
{
    write_groups(groups, true, out);
}

void groups_dump_heads(const struct groups *groups, struct buf *out)
{
    write_groups(groups, false, out);
}

/* Each entry has the name of its consumer, since they are in the order of ids. */
void groups_dump_pending(const struct groups *groups, struct stream_id first, struct stream_id last,
                         struct buf *out)
{
    write_u32(out, (uint32_t)groups_count(groups));
    for (size_t i = 0; i < groups_count(groups); i++) {
        const struct stream_group *group = groups_at(groups, i);
        struct group_cursor cursor = group_pending_from(group, NULL, first);
        struct group_pending pending;
        dump_write_value(out, group_name(group));
        while (!out->failed && group_next_pending(&cursor, &pending) &&
               stream_id_compare(pending.id, last) <= 0) {
            if (pending.consumer == NULL) {
                continue;
            }
            write_u8(out, 1);
            stream_id_write(out, pending.id);
            write_u64(out, pending.delivered_ms);
            write_u32(out, (uint32_t)pending.deliveries);
            dump_write_value(out, consumer_name(pending.consumer));
        }
        write_u8(out, 0);
    }
}

/* ---- reading ---- */

/* An entry that is pending already, here or at another consumer, makes the dump corrupt. */
static int read_pending(struct reader *dump, struct stream_group *group,
                        struct stream_consumer *consumer)
{
    uint64_t count = read_u64(dump);
    for (uint64_t i = 0; i < count; i++) {
        struct group_pending pending = {.id = stream_id_read(dump), .consumer = consumer};
        pending.delivered_ms = read_u64(dump);
        pending.deliveries = read_u32(dump);
        size_t before = group->pending.count;
        int result = dump->failed ? TORC_ECORRUPT : group_put_pending(group, &pending);
        if (result != 0 || group->pending.count == before) {
            return result != 0 ? result : TORC_ECORRUPT;
        }
    }
    return 0;
}

static int read_consumer(struct reader *dump, struct stream_group *group)
{
    struct bytes name = dump_read_value(dump);
    uint64_t seen_ms = read_u64(dump);
    uint64_t active_ms = read_u64(dump);
    struct stream_consumer *consumer;
    bool added;
    int result =
        dump->failed ? TORC_ECORRUPT : group_put_consumer(group, name, seen_ms, &consumer, &added);
    if (result != 0 || !added) {
        return result != 0 ? result : TORC_ECORRUPT;
    }
    consumer->active_ms = active_ms;
    return read_pending(dump, group, consumer);
}

static int read_group(struct reader *dump, struct groups **groups, struct stream_group **out)
{
    struct bytes name = dump_read_value(dump);
    struct stream_id last_id = stream_id_read(dump);
    int64_t entries_read = (int64_t)read_u64(dump);
    uint32_t consumers = read_u32(dump);
    if (dump->failed || entries_read < GROUP_READ_UNKNOWN) {
        return TORC_ECORRUPT;
    }
    int result = groups_add(groups, name, last_id, entries_read, out);
    for (uint32_t i = 0; i < consumers && result == 0; i++) {
        result = read_consumer(dump, *out);
    }
    return result == TORC_EEXIST ? TORC_ECORRUPT : result;
}

int groups_restore(struct reader *dump, struct groups **out)
{
    struct groups *groups = NULL;
    uint32_t count = read_u32(dump);
    int result = 0;
    for (uint32_t i = 0; i < count && result == 0; i++) {
        struct stream_group *group;
        result = read_group(dump, &groups, &group);
    }
    if (result == 0 && dump->failed) {
        result = TORC_ECORRUPT;
    }
    if (result != 0) {
        groups_destroy(groups);
        return result;
    }
    *out = groups;
    return 0;
}

/* The entries of one group, up to the byte that ends them. */
static int restore_pending(struct reader *dump, struct stream_group *group)
{
    int result = TORC_OK;
    while (result == TORC_OK && read_u8(dump) != 0) {
        struct group_pending pending = {.id = stream_id_read(dump)};
        pending.delivered_ms = read_u64(dump);
        pending.deliveries = read_u32(dump);
        pending.consumer = group_find_consumer(group, dump_read_value(dump));
        result = dump->failed || pending.consumer == NULL ? TORC_ECORRUPT
                                                          : group_put_pending(group, &pending);
    }
    return result;
}

struct group_pending released_read(struct reader *in)
{
    struct group_pending released = {.id = stream_id_read(in)};
    released.release = read_u64(in);
    released.deliveries = read_u32(in);
    return released;
}

static int restore_released(struct reader *dump, struct stream_group *group)
{
    int result = TORC_OK;
    while (result == TORC_OK && read_u8(dump) != 0) {
        const struct group_pending released = released_read(dump);
        result = dump->failed ? TORC_ECORRUPT : group_put_pending(group, &released);
    }
    return result;
}

int group_restore(struct reader *dump, struct groups **groups)
{
    struct stream_group *group;
    const int result = read_group(dump, groups, &group);
    return result == TORC_OK ? restore_released(dump, group) : result;
}

/* Reads a count of groups, and for each group its name and what `restore` reads. */
static int restore_each(struct reader *dump, struct groups *groups,
                        int (*restore)(struct reader *dump, struct stream_group *group))
{
    uint32_t count = read_u32(dump);
    int result = TORC_OK;
    for (uint32_t i = 0; i < count && result == TORC_OK; i++) {
        struct stream_group *group = groups_find(groups, dump_read_value(dump));
        result = dump->failed || group == NULL ? TORC_ECORRUPT : restore(dump, group);
    }
    return dump->failed ? TORC_ECORRUPT : result;
}

int groups_restore_pending(struct reader *dump, struct groups *groups)
{
    return restore_each(dump, groups, restore_pending);
}

int groups_restore_released(struct reader *dump, struct groups *groups)
{
    return restore_each(dump, groups, restore_released);
}

/* ---- digest ---- */

static uint64_t add_bytes(uint64_t digest, struct bytes bytes)
{
    return XXH3_64bits_withSeed(bytes.data, bytes.size, digest);
}

static uint64_t add_numbers(uint64_t digest, uint64_t a, uint64_t b, uint64_t c, uint64_t d)
{
    char bytes[4 * sizeof(uint64_t)];
    const uint64_t numbers[] = {a, b, c, d};
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (char)(numbers[i / 8] >> (8 * (i % 8)));
    }
    return add_bytes(digest, (struct bytes){bytes, sizeof(bytes)});
}

/* Only the order of released entries counts, because a dump for Redis loses their numbers. */
static uint64_t add_released(uint64_t digest, const struct stream_group *group)
{
    struct group_pending released;
    for (bool more = group_first_released(group, &released); more;
         more = group_next_released(group, &released)) {
        digest =
            add_numbers(digest, released.id.ms, released.id.seq, 0, (uint32_t)released.deliveries);
    }
    return digest;
}

uint64_t groups_digest(const struct groups *groups)
{
    uint64_t digest = 0;
    for (size_t i = 0; i < groups_count(groups); i++) {
        const struct stream_group *group = groups_at(groups, i);
        digest = add_bytes(digest, group_name(group));
        digest = add_numbers(digest, group->last_id.ms, group->last_id.seq,
                             (uint64_t)group->entries_read, group->consumer_count);
        for (size_t j = 0; j < group->consumer_count; j++) {
            const struct stream_consumer *consumer = group_consumer_at(group, j);
            struct group_cursor cursor = group_pending_from(group, consumer, STREAM_ID_MIN);
            struct group_pending pending;
            digest = add_bytes(digest, consumer_name(consumer));
            while (group_next_pending(&cursor, &pending)) {
                digest = add_numbers(digest, pending.id.ms, pending.id.seq, pending.delivered_ms,
                                     (uint32_t)pending.deliveries);
            }
        }
        digest = add_released(digest, group);
    }
    return digest;
}
