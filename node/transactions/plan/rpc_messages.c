#include "node/transactions/plan/rpc_messages.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"
#include "node/resp/element.h"
#include "node/resp/reply.h"

#include <string.h>

#define TIMES_PREFIX "$16\r\n"
#define TIMES_WITH_TTL_PREFIX "$24\r\n"
#define RECALLS_BIT 0x80u /* in the byte of the lock mode */
#define MAY_FREE_BIT 0x40u
#define IS_LAST_BIT 0x20u
#define IS_MERGED_BIT 0x10u
#define RESULT_SIZE 5 /* of an encoded step_result */

void transaction_head_encode(struct buf *out, const struct transaction_head *head)
{
    transaction_name_encode(out, &head->name);
    write_u64(out, head->age.count);
    write_u64(out, head->age.run);
    write_u16(out, head->slot);
    write_u64(out, head->hold);
    if (head->latest_us != 0) {
        write_u64(out, head->clock_us);
        write_u64(out, head->latest_us);
        write_u8(out,
                 (uint8_t)(head->mode | (head->recalls ? RECALLS_BIT : 0) |
                           (head->may_free ? MAY_FREE_BIT : 0) | (head->is_last ? IS_LAST_BIT : 0) |
                           (head->is_merged ? IS_MERGED_BIT : 0)));
    }
}

int transaction_head_decode(struct bytes encoded, struct transaction_head *out)
{
    struct reader reader;
    if (transaction_name_decode(&encoded, &out->name) != TORC_OK) {
        return TORC_ECORRUPT;
    }
    reader_init(&reader, encoded);
    out->age.count = read_u64(&reader);
    out->age.run = read_u64(&reader);
    out->slot = read_u16(&reader);
    out->hold = read_u64(&reader);
    const bool has_clock = reader_left(&reader) > 0;
    out->clock_us = has_clock ? read_u64(&reader) : 0;
    out->latest_us = has_clock ? read_u64(&reader) : 0;
    const unsigned wanted = has_clock ? read_u8(&reader) : LOCK_EXCLUSIVE;
    const unsigned mode = wanted & ~(RECALLS_BIT | MAY_FREE_BIT | IS_LAST_BIT | IS_MERGED_BIT);
    out->recalls = (wanted & RECALLS_BIT) != 0;
    out->may_free = (wanted & MAY_FREE_BIT) != 0;
    out->is_last = (wanted & IS_LAST_BIT) != 0;
    out->is_merged = (wanted & IS_MERGED_BIT) != 0;
    out->mode = (enum lock_mode)mode;
    return out->slot < SLOT_COUNT && mode <= LOCK_SHARED_BESIDE ? reader_finish(&reader)
                                                                : TORC_ECORRUPT;
}

void step_times_append(struct buf *reply, const struct step_times *times)
{
    const bool has_ttl = times->shortest_ttl_ms != 0;
    buf_append_text(reply, has_ttl ? TIMES_WITH_TTL_PREFIX : TIMES_PREFIX);
    write_u64(reply, times->slot_us);
    write_u64(reply, times->same_until_us);
    if (has_ttl) {
        write_u64(reply, times->shortest_ttl_ms);
    }
    buf_append_text(reply, "\r\n");
}

/* If the reply ends with a bulk string of `count` u64, takes it off, and lets the reader read it.
 */
static bool take_numbers(struct buf *reply, struct bytes prefix, size_t count,
                         struct reader *reader)
{
    const size_t size = prefix.size + count * sizeof(uint64_t) + 2;
    if (buf_size(reply) < size || memcmp(buf_tail(reply) - size, prefix.data, prefix.size) != 0) {
        return false;
    }
    reply->end -= size;
    reader_init(reader, (struct bytes){buf_tail(reply) + prefix.size, count * sizeof(uint64_t)});
    return true;
}

/* The short form is tried first. Before it stands a client's value, which may look like the long
 * form's prefix. The long form has the high bytes of a time where the short prefix would be. */
int step_times_take(struct buf *reply, struct step_times *out)
{
    struct reader reader;
    if (!take_numbers(reply, BYTES_LITERAL(TIMES_PREFIX), 2, &reader) &&
        !take_numbers(reply, BYTES_LITERAL(TIMES_WITH_TTL_PREFIX), 3, &reader)) {
        return TORC_ECORRUPT;
    }
    out->slot_us = read_u64(&reader);
    out->same_until_us = read_u64(&reader);
    out->shortest_ttl_ms = reader_left(&reader) > 0 ? read_u64(&reader) : 0;
    return TORC_OK;
}

void step_table_encode(struct buf *out, const struct step_table *table)
{
    write_u8(out, (uint8_t)table->votes);
    for (size_t i = 0; i < table->count; i++) {
        write_u16(out, table->entries[i].slot);
        write_u32(out, table->entries[i].argc);
        write_u64(out, table->entries[i].hold);
    }
}

int step_table_decode(struct bytes encoded, size_t argc, struct step_table *out)
{
    struct reader reader;
    reader_init(&reader, encoded);
    const uint8_t votes = read_u8(&reader);
    out->votes = (enum step_votes)votes;
    for (out->count = 0; reader_left(&reader) > 0 && out->count < REQUEST_SLOTS_MAX; out->count++) {
        struct step_entry *entry = &out->entries[out->count];
        entry->slot = read_u16(&reader);
        entry->argc = read_u32(&reader);
        entry->hold = read_u64(&reader);
        if (entry->slot >= SLOT_COUNT || entry->argc == 0 || entry->argc > argc) {
            return TORC_ECORRUPT;
        }
        argc -= entry->argc;
    }
    return argc == 0 && votes <= VOTES_EARLY ? reader_finish(&reader) : TORC_ECORRUPT;
}

void step_results_append(struct buf *reply, const struct step_result *results, size_t count)
{
    char encoded[REQUEST_SLOTS_MAX * RESULT_SIZE];
    for (size_t i = 0; i < count; i++) {
        const uint32_t size = htole32(results[i].reply_size);
        memcpy(encoded + i * RESULT_SIZE, &size, sizeof(size));
        encoded[i * RESULT_SIZE + sizeof(size)] = (char)results[i].vote;
    }
    reply_bulk(&(struct reply_writer){.out = reply, .protocol = 2},
               (struct bytes){encoded, count * RESULT_SIZE});
}

int step_results_take(struct bytes *reply, struct step_result *out, size_t count)
{
    const size_t size = count * RESULT_SIZE;
    if (element_number(*reply, reply) != (int64_t)count + 1 || reply->size < size + 2) {
        return TORC_ECORRUPT;
    }
    const size_t results_at = reply->size - size - 2;
    struct reader reader;
    reader_init(&reader, (struct bytes){reply->data + results_at, size});
    reply->size = 0;
    for (size_t i = 0; i < count; i++) {
        out[i].reply_size = read_u32(&reader);
        const uint8_t vote = read_u8(&reader);
        out[i].vote = vote <= VOTE_PREPARED ? (enum transaction_vote)vote : VOTE_NO;
        reply->size += out[i].reply_size;
    }
    return reply->size < results_at ? TORC_OK : TORC_ECORRUPT;
}
