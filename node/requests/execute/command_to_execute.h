/* One command as it is about to be executed. It borrows everything. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_COMMAND_TO_EXECUTE_H
#define TORC_NODE_REQUESTS_EXECUTE_COMMAND_TO_EXECUTE_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct answer;
struct asker;
struct command;
struct key_groups;
struct prepared;
struct reservation;
struct read_keys;
struct session;
struct write_name;

/* What to execute, for whom, and where the reply goes. */
struct execution {
    const struct command *command; /* the subcommand, if there is one */
    const struct bytes *argv;
    size_t argc;
    uint64_t hash;                      /* of the first key */
    struct session *session;            /* who asks */
    struct answer *answer;              /* receives the reply, and what the reply must wait for */
    const struct prepared *sent;        /* while a client's request is dispatched; else NULL */
    const struct key_groups *routed_by; /* if they are the node's, no key is checked again */
    int protocol;
    uint16_t slot;     /* of the keys; not used by execute_local */
    bool tracked;      /* the client caches what it reads: see tracking.h */
    bool is_rewritten; /* it is not what the client has sent: see rewrite.h */

    /* Usually zero. They stand together, so that few instructions clear them. */
    const struct write_name *write_name; /* of a named write; NULL = no name */
    union {                              /* when it was first sent, if this is a repetition */
        uint64_t write_name_age_ms;      /* from a client: the time since then */
        uint64_t repeat_epoch;           /* from a peer: the epoch then */
    };
    struct reservation *intake; /* on a helper: ends when the command begins; may be NULL */
    uint64_t writer;            /* id of the client that writes; 0 = that of the session */
    const struct asker *asker;  /* who gets the reply first; NULL = the client */
    struct read_keys *reads;    /* gets the keys that were read; may be NULL */
    uint16_t database;
    uint8_t rank;    /* of a client's request: see order.h */
    bool deferred;   /* likewise */
    bool no_touch;   /* the client has sent CLIENT NO-TOUCH; its session may be elsewhere */
    uint8_t attempt; /* enum call_attempt */
};

#endif
