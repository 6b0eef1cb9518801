/*
 * Compares copies by their digests while they are in use. As a primary, a node goes through the
 * slots that it leads, a little at a time: each worker takes the slots whose streams it sends, and
 * sends the members a digest of each range of keys. As a replica, a node compares these digests
 * with its own and counts the differences. replication/copy_check.c says what is compared.
 * TORC.CHECK starts a run and shows the results of both sides.
 */
#ifndef TORC_NODE_REPLICAS_COPY_AUDIT_H
#define TORC_NODE_REPLICAS_COPY_AUDIT_H

#include "base/attributes.h"
#include "base/limits.h"
#include "replication/copy.h"
#include "ring/slot_set.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct node;
struct peer;
struct worker;

#define CHECK_PEER_NONE COPY_PEER_NONE

/* What this node, as a replica, has found in the latest run of one primary. Counts are of
 * ranges. */
struct copy_audit_received {
    uint64_t run;      /* the run's number at the primary; 0 = none so far */
    uint64_t compared; /* includes the differing ones */
    uint64_t passed;   /* not compared, because this node was not following the primary there */
    uint64_t differing;
    unsigned logged; /* slots logged as differing */
};

struct copy_audit {
    /* any thread: this node's present run as a primary, or its last one */
    _Atomic uint64_t run;            /* 0 = none yet */
    _Atomic unsigned workers_left;   /* workers that have not finished */
    _Atomic uint64_t slots_to_check; /* slots that this node led at the start */
    _Atomic uint64_t slots_checked;
    _Atomic uint64_t slots_gone;  /* slots that it did not lead any more when their turn came */
    _Atomic uint64_t ranges_sent; /* counted once for each replica */
    /* Ranges not sent, because the replica was still being filled. */
    _Atomic uint64_t ranges_unsent;
    uint8_t primary_slots[SLOT_COUNT / 8]; /* the slots to check; constant during a run */

    pthread_mutex_t lock;
    uint64_t run_count;   /* lock; runs that this node has started */
    struct slot_set busy; /* lock; slots that the run has left out, since they were busy */
    struct copy_audit_received received[NODES_MAX]; /* lock; by peer */
    uint16_t differing_from[SLOT_COUNT]; /* lock; the primary whose latest run found a difference in
                                            the slot; CHECK_PEER_NONE = none did */
};

/* How far one worker has got with the run. */
struct copy_audit_walk {
    uint64_t begun;         /* the run that it began last */
    uint64_t ended;         /* the run that it finished last */
    uint32_t slot;          /* the slot to check now */
    uint64_t acks_until_ms; /* all slots are done: wait until then for acknowledgements; monotonic
                               clock; 0 = not done yet */
    uint64_t
        busy_until_ms; /* the slot is busy: leave it out then; monotonic clock; 0 = it is not */
    bool has_left_out; /* it has waited in vain, and waits for no other slot */
    int64_t credit;    /* with flash: the bytes of ranges that it may check until its next step */
    uint64_t acked_ms; /* when the replicas last had acknowledged all checks; monotonic clock */
    struct copy_check copy;
};

struct copy_audit *copy_audit_create(void); /* NULL without memory */
void copy_audit_destroy(struct copy_audit *check);

/* Starts a run. *run is its number, which this node uses for no other run. TORC_EAGAIN: a run is
 * under way, and *run is its number. Any thread. */
int copy_audit_start(struct node *node, uint64_t *run) TORC_MUST_USE;
/* True while a run is under way. It ends when the replicas have acknowledged all checks, or ten
 * seconds after the last check if one of them does not. Any thread. */
bool copy_audit_is_running(const struct copy_audit *check);

/* True while this worker has work left in a run. */
bool copy_audit_is_due(const struct worker *worker);
/* A job of each worker: goes on with that work. */
void copy_audit_step(struct worker *worker, uint64_t now_ms, uint64_t deadline_us);
/* Goes on between two steps, after reads from flash have ended. */
void copy_audit_resume(struct worker *worker);

/* Records the result of a check that a peer has sent: COPY_APPLIED, _DIFFERS or _PASSED. This
 * worker. */
void copy_audit_note(struct worker *worker, const struct peer *peer, const struct op *op,
                     enum copy_verdict verdict);
/* Drops the results of a peer that was forgotten. Any thread. */
void copy_audit_forget_peer(struct copy_audit *check, uint16_t peer);

#endif
