/*
 * The expiry times of a small hash. They are one more value at the end of its run, so an odd count
 * marks a timed hash, and other hashes pay nothing. That value is no element: it has the format of
 * packed.h. Internal to the store.
 *
 *      field, value, field, value ... | soonest: 6 bytes, offset, offset ... |
 *
 * Each field has an offset: 0 if it never expires, else 1 + its distance from the soonest time. All
 * offsets are as wide as the largest needs: 1 byte for equal times, 3 for 4 hours, 4 for 49 days.
 */
#ifndef TORC_NODE_STORE_TYPES_HASH_FIELD_TIMES_H
#define TORC_NODE_STORE_TYPES_HASH_FIELD_TIMES_H

#include "node/store/types/small.h"

/* The times unpacked, in the order of the fields. */
struct field_times {
    uint32_t count;
    uint64_t expire_at_ms[SMALL_HASH_FIELDS_MAX]; /* 0 = never */
};

static inline bool field_times_exist(const struct packed *run)
{
    return run->count % 2 != 0;
}

/* The offset in the run at which the fields end. */
static inline uint32_t field_times_offset(const struct packed *run)
{
    struct bytes times;
    return field_times_exist(run)
               ? (uint32_t)(packed_read_back(run->data + run->end, &times) - run->data)
               : run->end;
}

/* These read a run with or without times. 0 = never. */
uint64_t field_times_soonest(const struct packed *run);
uint64_t field_times_at(const struct packed *run, uint32_t index);
void field_times_read(const struct packed *run, struct field_times *out);

/* The bytes that the times need in a run; 0 if no field expires. Removing a time never adds any. */
size_t field_times_size(const struct field_times *times);
/* Writes the times behind the fields, which end at `offset`, and sets the run's end and count. */
void field_times_write(const struct field_times *times, struct packed *run, uint32_t offset);

#endif
