/*
 * What a consumer of streams asks the server next, and what the replies mean. One command at a time
 * is on its way, the step. Pure: the time is an argument.
 *
 *      CREATE    XGROUP CREATE             while a group is missing
 *      CLAIM     XAUTOCLAIM                at the beginning and twice in idle_ms, for each stream
 *      RECOVER   XREADGROUP after `last`   at the beginning and after a failure: entries that this
 *                                          consumer was sent, and whose reply was lost
 *      READ      XREADGROUP >              new entries; waits for them
 */
#ifndef TORC_CLIENT_RULES_CONSUMER_PLAN_H
#define TORC_CLIENT_RULES_CONSUMER_PLAN_H

#include "client/rules/request.h"
#include "client/rules/stream_reply.h"

#include <stdint.h>

enum consumer_step { CONSUMER_CREATE, CONSUMER_CLAIM, CONSUMER_RECOVER, CONSUMER_READ };

struct consumer_stream {
    struct bytes name; /* borrowed */
    uint16_t slot;
    bool missing;                        /* its group has to be created */
    char last[STREAM_ID_SIZE_MAX + 1];   /* the latest entry that was read here */
    char cursor[STREAM_ID_SIZE_MAX + 1]; /* where XAUTOCLAIM goes on */
};

struct consumer_plan {
    /* set by the owner; the texts are borrowed */
    struct bytes group, name;
    struct bytes start; /* of a new group */
    unsigned idle_ms;
    unsigned batch;
    struct consumer_stream *streams;
    size_t count;
    /* set by the functions below */
    enum consumer_step step;
    size_t at;             /* CREATE, CLAIM: the stream */
    uint64_t claim_due_ms; /* the next round of CLAIM */
    bool recovers;         /* RECOVER comes before READ */
    unsigned failures;     /* in a row */
};

/* Entries of one stream in a reply. */
struct consumer_batch {
    const struct consumer_stream *stream;
    const redisReply *entries;
};

/* To be called when the owner has set its fields, and the names of the streams. */
void consumer_plan_init(struct consumer_plan *plan);
/* Finds the slots of the streams, by the key groups of the cluster. `groups` may be NULL. */
void consumer_plan_route(struct consumer_plan *plan, const struct key_groups *groups);
/* Chooses the next step. */
void consumer_plan_choose(struct consumer_plan *plan, uint64_t now_ms);
/* Writes its command; the arguments borrow from the plan and from `texts`. 0 or TORC_ENOMEM. */
struct consumer_texts {
    char batch[24], idle[24], wait[24];
};
int consumer_plan_command(const struct consumer_plan *plan, uint64_t now_ms,
                          struct consumer_texts *texts, struct arguments *out) TORC_MUST_USE;
/* The slot of its keys; REQUEST_NO_SLOT: they are in several. */
uint16_t consumer_plan_slot(const struct consumer_plan *plan);

/* True if the step has succeeded with this reply. */
bool consumer_plan_accepts(const struct consumer_plan *plan, const redisReply *reply);
/* The entries of an accepted reply, stream by stream: index 0, 1, ... False: no more. */
bool consumer_plan_batch(const struct consumer_plan *plan, const redisReply *reply, size_t index,
                         struct consumer_batch *out);
/* Goes on after an accepted reply ... */
void consumer_plan_succeeded(struct consumer_plan *plan, const redisReply *reply, uint64_t now_ms);
/* ... and after another one, or none: NULL. */
void consumer_plan_failed(struct consumer_plan *plan, const redisReply *reply);

#endif
