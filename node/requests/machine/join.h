/*
 * A join lets a parent wait for several child requests: the parts of a command on many keys or on
 * all nodes, the RPCs of a transaction, or the waits of a blocking command in its slots. One
 * thread: the worker.
 *
 *   join_add, request_start ... ──► join_wait ──► take_reply ... ──► done
 *
 * A child may reply before request_start returns, but `done` never comes before join_wait. After
 * `done` the join is empty, and may be used again.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_JOIN_H
#define TORC_NODE_REQUESTS_MACHINE_JOIN_H

#include <stdbool.h>
#include <stddef.h>

struct request;
struct worker;

struct join {
    /* set by the parent */
    struct worker *worker;
    void *owner; /* for the callbacks */
    /* Called with each child's reply, whose buffer it may take. Must not free the join. May be
     * NULL. */
    void (*take_reply)(void *owner, struct request *child);
    /* All children have replied, or `has_result` is set. May free the join. */
    void (*done)(void *owner);
    bool at_most_once; /* see struct requester */
    bool has_result;   /* the parent needs no more replies: the other children are cancelled */

    struct request *children; /* those that have not replied; the parent may read the list */
    bool waiting;             /* between join_wait and `done` */
};

/* Creates a child with `index` as its `part`. The caller sets the command and starts the child, or
 * fails it. NULL without memory. After join_wait, allowed only while some child has not replied. */
struct request *join_add(struct join *join, size_t index);
/* Call it once all children are started. Calls `done`, now or later. A parent that polls `children`
 * needs neither join_wait nor `done`. */
void join_wait(struct join *join);
/* Drops the replies of all children, and cancels those that block. No callback follows. */
void join_cancel(struct join *join);
/* Gives all children to another join. */
void join_move(struct join *from, struct join *to);

#endif
