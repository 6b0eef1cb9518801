/* What the commands on bits share. */
#ifndef TORC_NODE_COMMANDS_STRING_BITMAP_H
#define TORC_NODE_COMMANDS_STRING_BITMAP_H

#include "node/commands/call.h"
#include "node/store/algorithms/bitmap.h"
#include "node/store/types/string/bitfield.h"

/* Creates or extends the first key's string, so that it has `bits` bits. *grown says if that
 * changed it, as it also does by making an item plain. False after an error reply or call_defer. */
bool bitmap_extend(struct call *call, uint64_t bits, struct bytes *map, bool *grown) TORC_MUST_USE;
/* Writes bits of that string in place, which cannot fail. */
void bitmap_change(struct call *call, struct bytes map, struct bit_range range, uint64_t value);

#endif
