/*
 * Finds the cluster's topology: from the seeds at first, from known nodes later. Asks for a view
 * (TORC.VIEW); a server that does not know that command is asked for CLUSTER SLOTS; a server that
 * knows neither is a plain server that has all slots. The questions are calls like any others, so
 * no thread waits here.
 *
 * A *round* asks the seeds or nodes in turn, until one answers. It begins the next attempt when one
 * fails, or after a short delay (rules/stagger.h), and keeps the earlier ones. In a refresh the
 * first answer wins. Among seeds, rules/seed_choice.h decides. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_DISCOVERY_H
#define TORC_CLIENT_ENGINE_DISCOVERY_H

#include "client/engine/call.h"
#include "client/engine/listed_seeds.h"
#include "client/rules/command_table.h"
#include "client/rules/limits.h"
#include "client/rules/seed_choice.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum discovery_state {
    DISCOVERY_IDLE,
    DISCOVERY_JOINING,    /* asking the seeds */
    DISCOVERY_PAUSING,    /* the seeds have no view yet; they are asked again at due_ms */
    DISCOVERY_REFRESHING, /* asking for a newer topology */
};

/* What a seed has answered. Zeroed = nothing. */
struct seed_answer {
    struct topology *topology; /* owned */
    struct command_table table;
    struct listed_seeds listed; /* the seeds that are nodes of `topology` */
};

struct discovery {
    enum discovery_state state;
    size_t index;                 /* of the seed or node to be asked */
    size_t running_count;         /* attempts of this round */
    uint64_t round_sequence;      /* calls up to this one belong to earlier rounds */
    unsigned delay_ms;            /* between attempts */
    size_t start;                 /* REFRESHING: the node that was asked first */
    size_t asked;                 /* REFRESHING: how many nodes were asked */
    uint64_t deadline_ms;         /* JOINING: for all seeds together */
    uint64_t due_ms;              /* of the next attempt; PAUSING: of the next round */
    uint64_t check_ms;            /* see discovery_check */
    bool is_inherited;            /* calls wait for a refresh, since the topology is a parent's */
    bool has_text;                /* JOINING: `text` is of this round */
    bool asks_again;              /* a seed has no view yet, or only an attempt has timed out */
    bool answered;                /* a node of this cluster answered the last refresh */
    struct waiter *waiter;        /* for the end of the next refresh; may be NULL */
    struct topology *replacement; /* REFRESHING: a seed's, of another cluster or an older epoch */
    struct seed_choice choice;    /* JOINING */
    struct seed_answer best;      /* JOINING: the answer that waits to win */
    int error;                    /* of the last seed */
    char text[ERROR_TEXT_SIZE];   /* what each seed said */
};

/* Starts to ask the seeds, unless that is under way. When it succeeds the calls in handle->unrouted
 * are sent; when it fails they fail with what the seeds said. An inherited topology is
 * refreshed instead, and used in any case. */
void discovery_start(struct torc *handle);
/* Timers: uses the answer of the seed that has won, asks the seeds again, or asks for a newer
 * topology if one is wanted and due. */
void discovery_run(struct torc *handle, uint64_t now_ms);
/* Call this when the handle's event_fd was written: the lookup of a host name may have ended. */
void discovery_wake(struct torc *handle);
/* Finds out about new key groups, whose keys the nodes forward without a MOVED. Call this when
 * check_ms has passed. It queues a request for the node's epoch just before `call`, on the same
 * connection. So an idle handle sends nothing, and the thread that waits for the call reads both
 * replies. */
void discovery_check(struct torc *handle, struct connection *connection, const struct call *call,
                     uint64_t now_ms);
/* Sets the error of an unrouted call that has timed out. */
void discovery_explain(struct torc *handle, struct call *call);
/* In the child of a fork: forgets the parent's questions. Its topology may be of any age. */
void discovery_inherit(struct torc *handle);
void discovery_deinit(struct discovery *discovery);

/* Single questions, once a topology is known. on_complete gets the answer. 0 or TORC_ENOMEM. */
int discovery_ask_for_epoch(struct torc *handle, struct node *node, uint64_t deadline_ms,
                            call_on_complete *on_complete);
int discovery_ask_for_topology(struct torc *handle, struct node *node, uint64_t deadline_ms,
                               call_on_complete *on_complete);
/* Reads a node's answer as a topology, which the caller destroys. On failure the call's error says
 * why. 0; TORC_EAGAIN: the node has no topology yet; TORC_EVERSION: it does not know the command.
 */
int discovery_read_topology(const struct torc *handle, struct call *call,
                            struct topology **out) TORC_MUST_USE;

#endif
