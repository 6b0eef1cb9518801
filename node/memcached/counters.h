/*
 * What the memcached port counts, for `stats` and INFO. Each worker has an array of
 * these counters, which only that worker writes.
 */
#ifndef TORC_NODE_MEMCACHED_COUNTERS_H
#define TORC_NODE_MEMCACHED_COUNTERS_H

/* The names are those of memcached's `stats`. */
#define MEMCACHED_COUNTERS(X)                                                                      \
    X(TOTAL_CONNECTIONS, "total_connections")                                                      \
    X(CMD_SET, "cmd_set")                                                                          \
    X(CMD_FLUSH, "cmd_flush")                                                                      \
    X(CMD_META, "cmd_meta")                                                                        \
    X(GET_HITS, "get_hits")                                                                        \
    X(GET_MISSES, "get_misses")                                                                    \
    X(DELETE_HITS, "delete_hits")                                                                  \
    X(DELETE_MISSES, "delete_misses")                                                              \
    X(INCR_HITS, "incr_hits")                                                                      \
    X(INCR_MISSES, "incr_misses")                                                                  \
    X(DECR_HITS, "decr_hits")                                                                      \
    X(DECR_MISSES, "decr_misses")                                                                  \
    X(CAS_HITS, "cas_hits")                                                                        \
    X(CAS_MISSES, "cas_misses")                                                                    \
    X(CAS_BADVAL, "cas_badval")                                                                    \
    X(TOUCH_HITS, "touch_hits")                                                                    \
    X(TOUCH_MISSES, "touch_misses")                                                                \
    X(STORE_TOO_LARGE, "store_too_large")                                                          \
    X(STORE_NO_MEMORY, "store_no_memory")                                                          \
    X(AUTH_CMDS, "auth_cmds")                                                                      \
    X(AUTH_ERRORS, "auth_errors")                                                                  \
    X(BYTES_READ, "bytes_read")                                                                    \
    X(BYTES_WRITTEN, "bytes_written")                                                              \
    X(TOTAL_ITEMS, "total_items")

#define MEMCACHED_COUNTER_VALUE(value, name) MEMCACHED_##value,
enum memcached_counter { MEMCACHED_COUNTERS(MEMCACHED_COUNTER_VALUE) MEMCACHED_COUNTER_COUNT };

#endif
