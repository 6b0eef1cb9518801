/* A stream's id as text, for replies and effects. Pure. */
#ifndef TORC_NODE_COMMANDS_STREAM_ID_TEXT_H
#define TORC_NODE_COMMANDS_STREAM_ID_TEXT_H

#include "node/resp/number.h"
#include "node/store/types/stream/stream_id.h"

#define STREAM_ID_TEXT_SIZE 48 /* enough for any id */

/* Writes "1700000000000-0" without a terminating zero. Returns its size. */
static inline size_t stream_id_format(char out[STREAM_ID_TEXT_SIZE], struct stream_id id)
{
    size_t size = format_uint64(out, id.ms);
    out[size++] = '-';
    return size + format_uint64(out + size, id.seq);
}

#endif
