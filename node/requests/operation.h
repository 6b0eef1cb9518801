/*
 * A reply that could not be given at once, because another node must execute the command, a replica
 * must acknowledge it, a slot is being taken over, or an earlier reply on the same connection is
 * still missing. One thread: the worker that created it.
 *
 *      asked by a client      in its connection's queue, answered in order
 *      asked by a join        one child of a command or a transaction
 *      asked by a peer        a request on the bus, answered in any order
 *
 * Life: it is created; it is attempted any number of times (held, sent or executed); it is finished
 * when the reply is complete; once the replicas have acknowledged, it is delivered and destroyed.
 */
#ifndef TORC_NODE_REQUESTS_OPERATION_H
#define TORC_NODE_REQUESTS_OPERATION_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/bus/link.h"
#include "node/commands/command.h"
#include "node/core/answer.h"
#include "node/core/intake_share.h"
#include "node/core/worker.h"
#include "node/requests/pause.h"
#include "node/requests/read_keys.h"
#include "replication/outcomes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct asker;
struct blocked;
struct bus_connection;
struct command;
struct connection;
struct join;
struct worker;

struct operation {
    struct worker *worker;
    const struct asker *asker;
    struct connection *connection;  /* asked by a client; NULL once the client is gone */
    struct join *join;              /* asked by a join; NULL once that has cancelled it */
    const struct operation *parent; /* a part of a client's command: that command */
    void *context;                  /* for other askers */
    struct bus_connection *bus;     /* asked by a peer; NULL once the connection is gone */
    uint64_t peer_request_id;       /* asked by a peer: the id of its request */
    struct request_origin origin;   /* what a crash is blamed on while it is executed */
    size_t part;                    /* asked by a join: which child it is */
    uint64_t sequence;          /* its place in the order in which the worker created operations */
    struct operation *next;     /* in the asker's queue */
    struct operation *previous; /* likewise, if asked by a peer or a join */

    struct answer answer;
    struct buf following; /* asked by a client: output that waits only for its turn behind this */
    bool done;            /* the reply is complete and may be delivered */
    bool publishing;      /* but waits until its messages have arrived: see replies.h */
    bool paused;          /* CLIENT PAUSE WRITE holds it, and so its client */
    bool late;            /* WAIT: at the deadline it is answered with 0 instead of an error */
    bool blocks;          /* the client's next requests wait for it: see late_reply.h */
    bool silent;          /* the client wants no reply (CLIENT REPLY) */
    bool crosses;         /* a script or a blocking command whose keys are in several slots */
    bool tracked;         /* the client caches what it reads: see tracking.h */
    uint32_t told_before; /* remote_reads_stamp when it was sent */
    uint64_t writer;      /* id of the client, if it is not to be told of its own changes; or 0 */

    uint32_t missed_user_changes; /* of the node, when the client was permitted to ask */
    uint32_t gaps; /* in `request`, which a helper has yet to fill: see late_copy.h */

    struct operation *wait_next, *wait_previous;
    uint64_t deadline_ms; /* monotonic */
    uint64_t heard;       /* ack_set_heard when the deadline was set */

    const struct command *command; /* the command to execute; NULL for a chunk of replies */
    struct buf request;            /* the command and its arguments, as RESP */
    struct intake_share intake;    /* if that is large: its share of the total */
    uint16_t slot;                 /* FRAME_NO_SLOT: see `target` */
    uint16_t database;             /* that the client had selected when it sent the command */
    uint16_t target; /* without a slot: index of the peer that executes it; PEER_NONE = this node */
    int protocol;
    struct link_request link_request;
    struct operation *held_next;

    /* A write that is sent to another node has a name, so that it can be sent again: */
    struct write_name write_name;                  /* id 0 = no name */
    bool listed;                                   /* the name was given by this worker */
    bool uncertain;                                /* it may have been executed */
    uint16_t target_sent;                          /* the peer to which it was last sent */
    uint64_t named_ms;                             /* when it got the name; monotonic clock */
    struct operation *named_next, *named_previous; /* in the worker's list, by id */

    struct read_keys reads;  /* if it is tracked */
    struct blocked *blocked; /* for a blocking command; owned; NULL otherwise */
};

/* Deep pipelines have more operations under way than the CPU's cache holds. NULL is allowed. */
static inline void operation_prefetch(const struct operation *operation)
{
    for (size_t at = 0; operation != NULL && at < sizeof(*operation); at += CACHE_LINE) {
        __builtin_prefetch((const char *)operation + at, 1);
    }
}

/* NULL if there is no memory. */
struct operation *operation_create(struct worker *worker, const struct asker *asker);
void operation_destroy(struct operation *operation);

/*
 * Executes the operation here if this node serves the slot, sends it to the node that does, or
 * holds it until that is settled. The caller must not touch the operation afterwards.
 */
void operation_start(struct operation *operation);
/* The reply is complete. Delivers it as soon as the replicas have acknowledged. */
void operation_finish(struct operation *operation);
/* The same if it was executed where its reads are not noted for the client, which then must not
 * cache them. */
void operation_finish_untracked(struct operation *operation);
/* Where its execution is to list what it reads; NULL: nobody asks, or its arguments say so. */
struct read_keys *operation_reads(struct operation *operation);
/* Finishes the operation with this error instead of each of its replies. */
void operation_fail(struct operation *operation, const char *error);

/* A helper returns an operation that it has executed, or could not execute: see long_command.h. */
void operation_returned(struct operation *operation, bool executed);
/* A script has occupied the helpers for so long that others are no longer to wait. */
void operation_refused(struct operation *operation);
/* The arguments of its request, in the list `replayed` of a worker or helper. A helper may get
 * NULL: it is the first to read all of a peer's large request, which may be invalid. */
const struct bytes *operation_parse(struct operation *operation, struct worker *worker,
                                    size_t *argc);

#define OPERATION_STOPPING "CLUSTERDOWN the node is stopping"
#define OPERATION_UNREADABLE "ERR the request is invalid, or there is no memory for its arguments"

/* For how long a write is sent again under its name. After that, the node that executed it may have
 * forgotten the outcome. */
#define OPERATION_REPEAT_LIMIT_MS 60000

/* Call after a newer view came. Recalls requests sent to nodes that no longer lead the slot, and
 * sends them to the new leaders. */
void operations_follow_view(struct worker *worker);
/* Delivers the worker's operations that the replicas have acknowledged. */
void operations_check_acks(struct worker *worker);
/* Tries the worker's held operations again, and fails those whose deadline has passed. */
void operations_tick(struct worker *worker, uint64_t now_ms);
/* The same soon, not at the next tick, if any are held for this slot. */
static inline void operations_retry_slot(struct worker *worker, uint16_t slot)
{
    if (worker->held_count[slot] > 0) {
        atomic_store(&worker->view_came, true);
    }
}
/* When the worker ends: fails the operations that are still held or waiting. */
void operations_abandon(struct worker *worker);
/* True if the command must be held and not executed now: this worker already holds an earlier one
 * for the slot, or writes are paused. */
static inline bool operations_must_hold(const struct worker *worker, const struct command *command,
                                        uint16_t slot)
{
    /* `held_first` tells for most requests, without a look into the table. */
    return (TORC_UNLIKELY(worker->held_first != NULL) && worker->held_count[slot] > 0) ||
           ((command->flags & COMMAND_WRITE) != 0 && pause_left_ms(worker->node, true) > 0);
}

#endif
