/* What the commands on bits share. */
#ifndef TORC_NODE_COMMANDS_BITMAP_H
#define TORC_NODE_COMMANDS_BITMAP_H

#include "node/commands/call.h"
#include "node/store/algorithms/bitmap.h"

#define BIT_OFFSET_ERROR "ERR bit offset is not an integer or out of range"

/* Parses a number of `unit` bits. False if that bit cannot be in any string. */
bool bit_offset_parse(struct bytes text, unsigned unit, uint64_t *out) TORC_MUST_USE;

/* Creates or extends the first key's string, so that it has `bits` bits. *grown says if that
 * changed it. False after an error reply or call_defer. */
bool bitmap_extend(struct call *call, uint64_t bits, struct bytes *map, bool *grown) TORC_MUST_USE;
/* Writes bits of that string in place, which cannot fail. */
void bitmap_change(struct call *call, struct bytes map, struct bit_range range, uint64_t value);

/* The smallest range that covers all bits that a valid BITFIELD request writes. */
struct bit_range bitfield_written(const struct bytes *argv, size_t argc);

#endif
