/*
 * What a connection remembers of its writes, for WAIT and WAITAOF: see core/write_safety.h. Zeroed
 * = it has not written. One thread: the connection's worker.
 */
#ifndef TORC_NODE_CORE_SESSIONS_SESSION_WRITES_H
#define TORC_NODE_CORE_SESSIONS_SESSION_WRITES_H

#include <stdbool.h>
#include <stdint.h>

/* A set of nodes has 64 bits. In a larger cluster peers share bits, which only makes WAIT ask more
 * nodes, or doubt more writes. */
#define NODE_SET_BITS 64
#define NODE_SET_SELF (UINT64_C(1) << (NODE_SET_BITS - 1))
#define NODE_SET_ALL UINT64_MAX

static inline uint64_t node_set_of_peer(uint16_t peer)
{
    return UINT64_C(1) << peer % (NODE_SET_BITS - 1);
}

/* A write is *unconfirmed* until a WAIT has found it at all replicas. */
struct session_writes {
    uint64_t unconfirmed_epoch; /* no unconfirmed write is older than this view; 0 = none exists */
    uint64_t peers;             /* the set of nodes to which unconfirmed writes were forwarded */
    uint64_t first_epoch;       /* no write at all is older than this view; 0 = none exists */
    bool has_forwarded;         /* some confirmed write was forwarded */
    bool is_lost;               /* the client was told of a loss, and has not written since */
};

#endif
