/* The options of FLUSHALL and FLUSHDB. Pure. */
#ifndef TORC_NODE_COMMANDS_SHARED_FLUSH_OPTIONS_H
#define TORC_NODE_COMMANDS_SHARED_FLUSH_OPTIONS_H

#include "base/bytes.h"

static inline bool flush_arguments_are_valid(const struct bytes *argv, size_t argc)
{
    return argc == 1 || (argc == 2 && (bytes_equal_nocase(argv[1], "async") ||
                                       bytes_equal_nocase(argv[1], "sync")));
}

#endif
