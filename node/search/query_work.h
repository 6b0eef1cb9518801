/*
 * The bound on a query's work at one thread (index/work.h). A worker spends about a millisecond,
 * and must then leave the query to a helper. A helper goes on until the query's timeout, or
 * until the writes that wait for it are about to fail.
 */
#ifndef TORC_NODE_SEARCH_QUERY_WORK_H
#define TORC_NODE_SEARCH_QUERY_WORK_H

#include "base/attributes.h"
#include "node/index/work.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct search_index;
struct worker;

struct query_work {
    struct work work;
    struct worker *thread;
    uint64_t until_ms;           /* monotonic clock */
    struct search_index *locked; /* set while the query keeps the feed from this index */
    uint64_t crowded_ms;         /* since when writes have waited for that; 0 = they do not */
    uint64_t room_left;          /* bytes: see query_work_await_room */
    bool gives_way;              /* the query was ended for those writes */
};

/* The struct must not move afterwards. */
void query_work_init(struct query_work *work, struct worker *thread, uint64_t until_ms);
/* The error for a client whose query has failed with that result. Not for TORC_EINVAL, nor for a
 * query that a helper is to repeat. */
const char *query_work_error(const struct query_work *work, int result);
/* Makes room under --memory for `size` more bytes, as headroom_await does. A result cannot be sized
 * ahead, and must not evict the whole cache before it is refused. So all that one `work` asks for
 * must fit into the free memory and a sixteenth of --memory. False: fail with TORC_ENOMEM. */
bool query_work_await_room(struct query_work *work, size_t size) TORC_MUST_USE;
/* Only checks. */
bool query_work_could_hold(struct query_work *work, size_t size) TORC_MUST_USE;

#define QUERY_TIMEOUT_ERROR "ERR Timeout limit was reached"

#endif
