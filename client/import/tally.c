#include "client/import/tally.h"

#include "ring/membership/capacity.h"

#include <inttypes.h>
#include <stdio.h>

/* Bytes that a node takes besides the data: see the bytes per key in docs/benchmarks.md. */
#define KEY_COST 20
#define EXPIRY_COST 8
#define CONTAINER_COST 32
/* A node packs lists, and small collections, also if the source has not. */
#define PACKED_MEMBER_COST 3
#define PACKED_MEMBERS_MAX 128
#define PACKED_MEAN_SIZE_MAX 48

uint64_t tally_add_planned(struct tally *tally, const struct rdb_record *key)
{
    static const uint64_t member_costs[RDB_KIND_COUNT] = {
        [RDB_KIND_LIST] = PACKED_MEMBER_COST,
        [RDB_KIND_SET] = 22,
        [RDB_KIND_ZSET] = 43,
        [RDB_KIND_HASH] = 24,
        [RDB_KIND_STREAM] = 48,
    };
    const bool is_packed = key->value_kind != RDB_KIND_STREAM &&
                           key->members <= PACKED_MEMBERS_MAX &&
                           key->expanded <= key->name.size + key->members * PACKED_MEAN_SIZE_MAX;
    const uint64_t member_cost = is_packed ? PACKED_MEMBER_COST : member_costs[key->value_kind];
    tally->rows[key->value_kind].taken++;
    tally->largest_bytes =
        key->expanded > tally->largest_bytes ? key->expanded : tally->largest_bytes;
    tally->data_bytes += key->expanded;
    const uint64_t size = key->expanded - key->name.size;
    const bool may_move = key->value_kind == RDB_KIND_STRING && size >= FLASH_VALUE_SIZE_MIN &&
                          size <= FLASH_VALUE_SIZE_MAX;
    tally->flash_bytes += may_move ? size : 0;
    const uint64_t bytes = KEY_COST + key->expanded + key->members * member_cost +
                           (key->expire_at_ms != 0 ? EXPIRY_COST : 0) +
                           (key->value_kind != RDB_KIND_STRING ? CONTAINER_COST : 0);
    tally->memory_bytes += bytes;
    return bytes;
}

void tally_add_reason(struct tally *tally, const char *reason, struct tally_place place)
{
    size_t i = 0;
    while (i < tally->reason_count && i < TALLY_REASONS_MAX - 1 &&
           strncmp(tally->reasons[i].text, reason, TALLY_REASON_SIZE - 1) != 0) {
        i++;
    }
    struct tally_reason *found = &tally->reasons[i];
    if (found->count++ > 0) {
        return;
    }
    tally->reason_count++;
    (void)snprintf(found->text, sizeof(found->text), "%s",
                   i < TALLY_REASONS_MAX - 1 ? reason : "other reasons");
    if (place.key.data != NULL) {
        char quoted[QUOTE_SIZE];
        (void)snprintf(found->first, sizeof(found->first), "%s in database %u",
                       job_quote(place.key, quoted), (unsigned)place.database);
    }
}

void tally_leave_out(struct tally *tally, enum rdb_kind kind, const char *reason,
                     struct tally_place place)
{
    tally->rows[kind].left_out++;
    tally->keys_left_out += place.key.data != NULL;
    tally_add_reason(tally, reason, place);
}

uint64_t tally_keys(const struct tally *tally)
{
    uint64_t keys = 0;
    for (size_t kind = 0; kind < RDB_KIND_COUNT; kind++) {
        keys += kind == RDB_KIND_LIBRARY ? 0 : tally->rows[kind].taken;
    }
    return keys;
}

void tally_write_row(const char *name, const struct tally_row *row, struct buf *out)
{
    if (row->taken + row->expired + row->left_out > 0) {
        buf_append_format(out, "%-8s %12" PRIu64 " %12" PRIu64 " %12" PRIu64 "\n", name, row->taken,
                          row->expired, row->left_out);
    }
}

void tally_write_rows(const struct tally *tally, const char *heading, struct buf *out)
{
    buf_append_format(out, "%-8s %12s %12s %12s\n", "type", heading, "expired", "left out");
    for (enum rdb_kind kind = 0; kind < RDB_KIND_COUNT; kind++) {
        tally_write_row(rdb_kind_name(kind), &tally->rows[kind], out);
    }
    if (tally->commands > 0) {
        buf_append_format(out, "%-8s %12" PRIu64 "\n", "commands", tally->commands);
    }
}

void tally_write_reasons(const struct tally *tally, const char *word, struct buf *out)
{
    for (size_t i = 0; i < tally->reason_count; i++) {
        const struct tally_reason *reason = &tally->reasons[i];
        buf_append_format(out, "%s %" PRIu64 "%s%s: %s\n", word, reason->count,
                          reason->first[0] != '\0' ? ", first " : "", reason->first, reason->text);
    }
}
