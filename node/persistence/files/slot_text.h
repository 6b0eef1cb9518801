/* Describes a set of slots for a log line or a report. Pure. */
#ifndef TORC_NODE_PERSISTENCE_FILES_SLOT_TEXT_H
#define TORC_NODE_PERSISTENCE_FILES_SLOT_TEXT_H

#include "base/buf.h"
#include "ring/slot_set.h"

/* Appends "12 slots (0-9, 40, 77)", with the first few ranges. */
void slot_text_write(const struct slot_set *slots, struct buf *out);
/* The same with all ranges, which may be thousands. */
void slot_text_write_all(const struct slot_set *slots, struct buf *out);

#endif
