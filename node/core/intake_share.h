/*
 * What one large request holds of the room for requests on their way in: see memory/intake.h. Owned
 * by whoever has the request's bytes. Zeroed = nothing.
 */
#ifndef TORC_NODE_CORE_INTAKE_SHARE_H
#define TORC_NODE_CORE_INTAKE_SHARE_H

#include <stdbool.h>
#include <stdint.h>

#define INTAKE_WAITING_MS 50 /* how long a request that asked for room counts as waiting */

/* What comes from clients waits for other nodes, which wait for room for what they send: so each
 * has a total of its own. */
enum intake_source {
    INTAKE_FROM_CLIENT,
    INTAKE_FROM_PEER,    /* a request that another node passes on */
    INTAKE_FROM_PRIMARY, /* an effect; it has no total, because the primary has made room for it */
    INTAKE_SOURCES
};

struct intake_share {
    enum intake_source source;
    uint64_t bytes;    /* 0 = it is not large, or there is no limit */
    uint64_t got;      /* that much has been read */
    uint64_t since_ms; /* waits for room since then; monotonic clock; 0 = it does not wait */
    bool first;        /* it may exceed the total, so that requests never wait for one another */
};

#endif
