#include "node/transactions/messages.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"

#include <string.h>

#define TIMES_PREFIX "$16\r\n"
#define RECALLS_BIT 0x80u /* in the byte of the lock mode */
#define MAY_FREE_BIT 0x40u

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
        write_u8(out, (uint8_t)(head->mode | (head->recalls ? RECALLS_BIT : 0) |
                                (head->may_free ? MAY_FREE_BIT : 0)));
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
    const unsigned mode = wanted & ~(RECALLS_BIT | MAY_FREE_BIT);
    out->recalls = (wanted & RECALLS_BIT) != 0;
    out->may_free = (wanted & MAY_FREE_BIT) != 0;
    out->mode = (enum lock_mode)mode;
    return out->slot < SLOT_COUNT && mode <= LOCK_SHARED_BESIDE ? reader_finish(&reader)
                                                                : TORC_ECORRUPT;
}

void step_times_append(struct buf *reply, const struct step_times *times)
{
    buf_append_text(reply, TIMES_PREFIX);
    write_u64(reply, times->slot_us);
    write_u64(reply, times->same_until_us);
    buf_append_text(reply, "\r\n");
}

int step_times_take(struct buf *reply, struct step_times *out)
{
    const struct bytes prefix = BYTES_LITERAL(TIMES_PREFIX);
    const size_t size = prefix.size + 2 * sizeof(uint64_t) + 2;
    if (buf_size(reply) < size || memcmp(buf_tail(reply) - size, prefix.data, prefix.size) != 0) {
        return TORC_ECORRUPT;
    }
    struct reader reader;
    reply->end -= size;
    reader_init(&reader, (struct bytes){buf_tail(reply) + prefix.size, size - prefix.size});
    out->slot_us = read_u64(&reader);
    out->same_until_us = read_u64(&reader);
    return TORC_OK;
}
