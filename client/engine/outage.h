/*
 * Keeps torc_get_or_load from waiting for a dead node. Its calls are *optional*, because the loader
 * can supply the value instead. The first optional call waits until its deadline. Later ones fail
 * at once, until the node has answered a probe from the callback thread. The circuit breaker is no
 * substitute: it opens only after several failures, and its probe is a call that the program waits
 * for. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_OUTAGE_H
#define TORC_CLIENT_ENGINE_OUTAGE_H

#include <stdbool.h>
#include <stdint.h>

struct call;
struct node;
struct torc;

/* Of one node; or of the handle, for calls that find no node. */
struct outage {
    bool known;
    bool probing;      /* a probe, which is a read, is in flight */
    uint64_t probe_ms; /* the earliest time of the next probe */
};

/* An optional call is about to go to `node`, NULL if there is none for it. True: the node is known
 * not to answer, so the call has failed with TORC_EUNAVAILABLE. */
bool outage_refuses(struct torc *handle, struct call *call, const struct node *node);
/* An optional call is completed: notes whether its node has failed it. */
void outage_note(struct torc *handle, const struct call *call);

#endif
