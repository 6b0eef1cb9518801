/*
 * Keeps torc_get_or_load from waiting for a dead node. Its calls are *optional*, because the loader
 * can supply the value instead. A node *serves* when it answers a command on keys, on any
 * connection, and does not refuse it.
 *
 * A call may also fail at a healthy node: a write waits for a frozen replica, and so do the reads
 * of its key. So when an optional call has used half of timeout_ms, its slot's primary gets a
 * *probe* on a connection of its own: a read of a key that nobody writes. If the call fails, and
 * the node has served nothing in that second half, the node is *out*. Optional calls then fail at
 * once, and start more probes, until the node serves again.
 *
 * The circuit breaker is no substitute: it opens only after several failures, and it tests the node
 * with a call that the program waits for. All but outage_poll require the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_OUTAGE_H
#define TORC_CLIENT_ENGINE_OUTAGE_H

#include "torc/torc.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct node;

/* Of one node; or of the handle, for calls that find no node. */
struct outage {
    bool known;         /* the node is out */
    bool probing;       /* a probe that may end the outage is in flight */
    uint64_t probe_ms;  /* the earliest time of the next such probe */
    uint64_t asked_ms;  /* when a waiting call last caused a probe */
    uint64_t served_ms; /* when the node last served */
};

/* An optional call is about to go to `node`, NULL if there is none for it. True: the node is out,
 * so the call has failed with TORC_EUNAVAILABLE. */
bool outage_refuses(struct torc *handle, struct call *call, const struct node *node);
/* An optional call is submitted: makes sure that outage_run comes in time. */
void outage_watch(struct torc *handle, const struct call *call);
/* An optional call is completed: notes whether its node is out. */
void outage_note(struct torc *handle, const struct call *call);
/* The node has answered the call, which may have timed out before. */
void outage_note_reply(struct torc *handle, struct node *node, const struct call *call,
                       const redisReply *reply, uint64_t now_ms);
/* For the timers: sends probes for the optional calls that have used half of their time. */
void outage_run(struct torc *handle, uint64_t now_ms);
/* Called without the lock, before a load. Lets the probes go on, without waiting. There may be no
 * thread that does so: the program's loop may be idle, or lost in a fork. */
void outage_poll(struct torc *handle);

#endif
