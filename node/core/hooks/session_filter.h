/*
 * Hooks by which features such as MULTI, ACLs and CLIENT TRACKING intercept a client's commands. A
 * filter sees each command of a session before it is executed. It may answer the command itself,
 * replace it, or ask that the keys it reads are tracked. Only sessions with a bit set in
 * session->modes are filtered, so that a plain client costs one test. The list of filters is set
 * before the threads start.
 */
#ifndef TORC_NODE_CORE_HOOKS_SESSION_FILTER_H
#define TORC_NODE_CORE_HOOKS_SESSION_FILTER_H

#include "node/resp/reply.h"

#include <stdbool.h>
#include <stdint.h>

struct command;
struct connection;
struct rewrite;
struct node;
struct prepared;
struct session;
struct worker;

enum filtered {
    FILTER_PASS = 0,
    FILTER_NOTE_READS = 1, /* execute the command, and tell the key listeners what it reads */
    FILTER_ANSWERED = 2,   /* the filter has written the reply: do not execute it */
    FILTER_REWRITE = 3,    /* execute the command that the filter's `rewrite` returns */
};

/* A request's rank and slot, which decide what it waits for: see requests/replies/order.h. */
struct place {
    uint8_t rank;      /* enum command_rank */
    bool only_reads;   /* a transaction without writes */
    bool only_deletes; /* a transaction whose writes, if any, only delete keys */
    bool spreads;      /* a transaction that publishes */
    bool moves;        /* a transaction that may use keys that are moving to or from a key group */
    bool merges;       /* a transaction that may be merged with others: see merging.h */
    uint16_t slot;     /* of all its keys; FRAME_NO_SLOT = several, or any */
};

/* Functions may be NULL. One thread: the worker that owns the session. */
struct session_filter {
    /* A client's session begins, or begins again after RESET. */
    void (*began)(struct worker *worker, struct session *session);
    /* The session has come to this worker from another one. */
    void (*moved)(struct worker *worker, struct session *session);
    enum filtered (*before)(struct connection *connection, const struct prepared *prepared,
                            struct reply_writer *writer);
    /* Called before `before`. True if the filter has set *place, as MULTI does for EXEC. */
    bool (*place)(const struct worker *worker, const struct session *session,
                  const struct command *command, struct place *place);
    /* True if `before` will refuse a request that begins with these arguments, whatever follows. */
    bool (*forbids)(const struct session *session, const struct command *command,
                    const struct bytes *head, size_t count);
    /* Called after FILTER_REWRITE. NULL: there is no memory, and the filter has replied. */
    struct rewrite *(*rewrite)(struct connection *connection, const struct prepared *prepared,
                               struct reply_writer *writer);
    /* A request was refused, by a filter or otherwise. `command` is NULL if it is not known. */
    void (*refused)(struct session *session, const struct command *command);
    /* A read that `before` has passed got WOULDWAIT, so its client will send it again. */
    void (*sent_back)(struct session *session, const struct prepared *prepared);
    /* The client's permissions may have changed. False: close the connection. */
    bool (*review)(struct connection *connection);
    /* The session ends, or is reset (RESET). */
    void (*ended)(struct node *node, struct session *session);
};

/* Asks the filters in order, until one has answered. *rewrite is set with FILTER_REWRITE. */
enum filtered filters_before(const struct node *node, struct connection *connection,
                             const struct prepared *prepared, struct reply_writer *writer,
                             struct rewrite **rewrite);
bool filters_place(const struct worker *worker, const struct session *session,
                   const struct command *command, struct place *place);
bool filters_forbid(const struct node *node, const struct session *session,
                    const struct command *command, const struct bytes *head, size_t count);
void filters_refused(const struct node *node, struct session *session,
                     const struct command *command);
void filters_sent_back(const struct node *node, struct session *session,
                       const struct prepared *prepared);
void filters_began(struct worker *worker, struct session *session);
void filters_moved(struct worker *worker, struct session *session);
bool filters_review(const struct node *node, struct connection *connection);
void filters_ended(struct node *node, struct session *session);

#endif
