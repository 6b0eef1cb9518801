/* The input of execute.h: one command that is about to be executed. All pointers are borrowed. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_COMMAND_TO_EXECUTE_H
#define TORC_NODE_REQUESTS_EXECUTE_COMMAND_TO_EXECUTE_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct answer;
struct requester;
struct command;
struct key_groups;
struct prepared;
struct reservation;
struct read_keys;
struct rewrite;
struct session;
struct request_id;

/* What to execute, for whom, and where the reply goes. */
struct execution {
    const struct command *command; /* the subcommand, if there is one */
    const struct bytes *argv;
    size_t argc;
    uint64_t hash;                      /* of the first key */
    struct session *session;            /* who asks */
    struct answer *answer;              /* receives the reply, and what the reply must wait for */
    const struct prepared *sent;        /* while a client's request is dispatched; else NULL */
    const struct key_groups *routed_by; /* if equal to the node's, keys are not checked again */
    int protocol;
    uint16_t slot;     /* of the keys; not used by execute_local */
    bool tracked;      /* the client caches what it reads: see tracking.h */
    bool is_rewritten; /* differs from what the client sent: see rewrite.h */

    /* Usually zero. These fields are adjacent, so that few instructions clear them. */
    const struct request_id *request_id; /* the request ID of a write; NULL = none */
    union {                              /* of a retry: when the first attempt was sent */
        uint64_t request_id_age_ms;      /* from a client: the time since then */
        uint64_t repeat_epoch;           /* from a peer: the epoch then */
    };
    struct reservation *intake;        /* on a helper: released when the command begins; or NULL */
    uint64_t writer;                   /* id of the client that writes; 0 = that of the session */
    const struct requester *requester; /* gets the reply instead of the client; or NULL */
    struct read_keys *reads;           /* gets the keys that were read; may be NULL */
    struct rewrite *rewrite; /* owns the last arguments, while it is dispatched; or NULL */
    uint16_t database;
    uint16_t switches_seen; /* see key_check_switches_seen */
    uint8_t rank;           /* of a client's request: see order.h */
    bool deferred;          /* see order.h */
    bool no_touch;          /* CLIENT NO-TOUCH; the client may be on another node */
    bool follows_write;     /* a script or EXEC behind an unanswered write of its client */
    bool refuses_waits;     /* its reply must not wait for replicas: see client/quick_read.h */
    bool merges;            /* see struct place */
    uint8_t attempt;        /* enum call_attempt */
};

#endif
