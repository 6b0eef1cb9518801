/* Appends a command as a RESP array of bulk strings, as requests to other nodes are written. */
#ifndef TORC_NODE_REQUEST_TEXT_H
#define TORC_NODE_REQUEST_TEXT_H

#include "node/resp/reply.h"

#define REPLY_FRAMING_MAX 64 /* of an argument, with the room that the reply writer asks for */

/* The bytes of all arguments, without their framing. */
static inline size_t arguments_size(const struct bytes *argv, size_t argc)
{
    size_t size = 0;
    for (size_t i = 0; i < argc; i++) {
        size += argv[i].size;
    }
    return size;
}

static inline void request_append(struct buf *out, size_t argc, const struct bytes *argv)
{
    struct reply_writer writer = {.out = out, .protocol = 2};
    reply_array(&writer, argc);
    for (size_t i = 0; i < argc; i++) {
        reply_bulk(&writer, argv[i]);
    }
}

#endif
