#include "node/command_table/command_table.h"

/* A feature with a folder of its own has its rows there, in command_rows.c. */
#define COMMAND_FAMILIES(X)                                                                        \
    X(string)                                                                                      \
    X(item)                                                                                        \
    X(list)                                                                                        \
    X(hash)                                                                                        \
    X(set)                                                                                         \
    X(zset)                                                                                        \
    X(stream)                                                                                      \
    X(bitmap)                                                                                      \
    X(hyperloglog)                                                                                 \
    X(bloom)                                                                                       \
    X(geo)                                                                                         \
    X(json)                                                                                        \
    X(search)                                                                                      \
    X(key)                                                                                         \
    X(transaction)                                                                                 \
    X(script)                                                                                      \
    X(connection)                                                                                  \
    X(monitoring)                                                                                  \
    X(access)                                                                                      \
    X(pubsub)                                                                                      \
    X(server)                                                                                      \
    X(observe)                                                                                     \
    X(sentinel)                                                                                    \
    X(memcached)                                                                                   \
    X(export)                                                                                      \
    X(persistence)                                                                                 \
    X(unsupported)                                                                                 \
    X(cluster)

#define DECLARE_ROWS(family) extern const struct command family##_rows[];
COMMAND_FAMILIES(DECLARE_ROWS)

#define LIST(family) family##_rows,
const struct command *const command_families[] = {COMMAND_FAMILIES(LIST) NULL};
