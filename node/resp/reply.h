/*
 * Appends replies to a buffer, in RESP2 or RESP3. Only this file knows how each kind of reply looks
 * in both. Source: the RESP specification.
 */
#ifndef TORC_NODE_RESP_REPLY_H
#define TORC_NODE_RESP_REPLY_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/meter.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct reply_writer {
    struct buf *out; /* borrowed */
    int protocol;    /* 2 or 3 */
    uint64_t errors; /* error replies written through this writer */
    /* Is asked before a large reply grows; may be NULL. If it refuses, the buffer fails as if there
     * were no memory, and `dropped` counts about how many bytes are missing. */
    struct meter *meter;
    uint64_t dropped;
};

/* Removes what was written after the buffer had `size` bytes, and forgets a refusal of the meter.
 */
void reply_drop(struct reply_writer *writer, size_t size);

void reply_simple(struct reply_writer *writer, const char *text); /* +text */
void reply_ok(struct reply_writer *writer);
/* Writes "-" and the formatted text, in which CR and LF become spaces. The text begins with the
 * error's code: "ERR ...". */
void reply_error(struct reply_writer *writer, const char *format, ...) TORC_PRINTF(2, 3);
/* How much of a client's argument an error repeats, as in Redis: the precision for "%.*s". */
int reply_shown_size(struct bytes argument);
void reply_integer(struct reply_writer *writer, int64_t value);
/* One pair of a map: the name as a bulk, and the count as an integer. */
void reply_named_count(struct reply_writer *writer, const char *name, uint64_t count);
void reply_bulk(struct reply_writer *writer, struct bytes bytes);
/* One bulk string of two parts. */
void reply_bulk_joined(struct reply_writer *writer, struct bytes first, struct bytes second);
/* Between these two calls, append exactly `size` bytes to writer->out. */
void reply_bulk_begin(struct reply_writer *writer, size_t size);
void reply_bulk_end(struct reply_writer *writer);
/* As reply_bulk, for bytes that nobody needs afterwards: see base/consume.h. */
void reply_bulk_consuming(struct reply_writer *writer, struct bytes bytes);
void reply_bulk_text(struct reply_writer *writer, const char *text);
void reply_bulk_integer(struct reply_writer *writer, int64_t value); /* decimal text as a bulk */
void reply_bulk_format(struct reply_writer *writer, const char *format, ...) TORC_PRINTF(2, 3);
void reply_null(struct reply_writer *writer);                /* $-1, or _ */
void reply_null_array(struct reply_writer *writer);          /* *-1, or _ */
void reply_array(struct reply_writer *writer, size_t count); /* count elements follow */
void reply_map(struct reply_writer *writer, size_t pairs);   /* RESP2: an array of 2 x pairs */
void reply_set(struct reply_writer *writer, size_t count);   /* RESP2: an array */
void reply_push(struct reply_writer *writer, size_t count);  /* RESP2: an array */
void reply_boolean(struct reply_writer *writer, bool value); /* RESP2: 1 or 0 */
void reply_double(struct reply_writer *writer,
                  double value); /* RESP2: a bulk; shortest text that reads back */
void reply_double_text(struct reply_writer *writer, struct bytes text); /* already formatted */
/* "=..." with a 3-letter format such as "txt"; RESP2: a bulk. */
void reply_verbatim(struct reply_writer *writer, const char *format3, struct bytes text);

/* Reads a bulk string from a whole reply. False if it is something else. */
bool reply_read_bulk(struct bytes reply, struct bytes *out) TORC_MUST_USE;

#endif
