/*
 * Sends a command to the seeds, the nodes that --join names, on their client ports. All seeds are
 * asked at the same time, and repeatedly. Nothing blocks on a name server or on a silent seed. A
 * call tries each cluster secret, then TLS with certificates, then plain text, as far as the
 * options allow. Control thread.
 *
 * Each address of a name is a seed of its own:
 *
 *      seeds[0]  "cache:7001", at 10.0.0.1 ──next_address──► at 10.0.0.2 ──► at 10.0.0.3
 *      seeds[1]  "10.0.1.1:7001"
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_SEED_CALLS_H
#define TORC_NODE_CONTROL_MEMBERSHIP_SEED_CALLS_H

#include "base/attributes.h"
#include "base/limits.h"
#include "node/os/transport.h"
#include "ring/gossip/gossip.h"

#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SEED_PROBLEM_SIZE 256

struct control_thread;
struct seed;

/* `reply` is borrowed for the call. If the seed gave no answer, `reply` is NULL and `why` has the
 * reason. To send another command on the same connection, call seed_ask. */
typedef void seed_answered(void *context, struct seed *seed, const redisReply *reply,
                           const char *why);

enum seed_proof { PROOF_NONE, PROOF_SENT, PROOF_ACCEPTED }; /* see access/seed_login.h */

struct seed {
    struct seed_calls *calls;
    char host[HOST_SIZE_MAX + 1];
    uint16_t port;
    enum seed_proof proof;
    bool foreign;  /* for join_cluster.c: the last answer was not that of a Torc node */
    bool is_rival; /* likewise: the last answer was the view of another cluster of this name */
    bool is_new;   /* for bootstrap.h: the last answer was that the seed has no cluster */
    bool yields;   /* for lone_node.h: the last answer lets this node keep its cluster */
    /* For join_report.h: the last answer was that of a node that waits for a cluster too, or else
     * what was wrong with it. Before the first answer, neither is set. */
    bool is_waiting;
    char problem[SEED_PROBLEM_SIZE];

    struct seed *next_address; /* of the same name; owned; NULL = this is the last */
    bool is_unreachable;       /* the last call could not connect */
    struct gossip_address address;
    struct transport transport; /* open while a question is under way, or is being answered */
    redisReader *reader;
    struct buf in, out;
    size_t received;       /* bytes, over this connection */
    unsigned way;          /* how the connection is protected: see seed_calls.c */
    char tls_failure[160]; /* why an earlier way of this call has failed; "" = none has */
    bool awaits_hello;     /* the next reply is that to HELLO_OF_NODE */
    bool asked;            /* a question is under way */
    uint64_t asked_ms;
    uint64_t due_ms;      /* when to ask next */
    uint64_t complain_ms; /* nothing is logged before; 0 = nothing so far */
};

struct seed_calls {
    struct control_thread *thread;
    const char *question; /* a command */
    seed_answered *answered;
    void *context;
    struct seed *seeds; /* owned; one for each entry of --join */
    size_t count;
};

/* The caller has set the first four fields; `answered` may be called until seed_calls_deinit.
 * TORC_ENOMEM. */
int seed_calls_init(struct seed_calls *calls) TORC_MUST_USE;
void seed_calls_deinit(struct seed_calls *calls);
/* Asks each seed whose last question was at least `period_ms` ago; the period grows if there are
 * many seeds. Gives up questions that take too long. */
void seed_calls_tick(struct seed_calls *calls, uint32_t period_ms, uint64_t now_ms);
/* Gives up questions that take too long, and asks no new ones. */
void seed_calls_expire(struct seed_calls *calls, uint64_t now_ms);
/* True if `holds` is true for each entry of --join: at one address or more, and at all addresses
 * that can be reached. A node need not listen on every address of its name. */
bool seed_calls_agree(const struct seed_calls *calls, bool (*holds)(const struct seed *seed));
/* Sends another command to the seed. Call it only from `answered`, after a reply. */
void seed_ask(struct seed *seed, const char *question);
/* Logs what is wrong with a seed, at a limited rate. */
void seed_complain(struct seed *seed, const char *why);

#endif
