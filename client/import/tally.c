#include "client/import/tally.h"

#include <inttypes.h>
#include <stdio.h>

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
