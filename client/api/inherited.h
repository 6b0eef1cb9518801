/*
 * The subscriptions and consumers that a child process has inherited. They stay with the parent,
 * unless the child goes on with the parent's event loop, as a program does that has called
 * daemon(): it calls torc_process without a new torc_fd. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_API_INHERITED_H
#define TORC_CLIENT_API_INHERITED_H

#include "client/engine/handle.h"

#define INHERITED_LOOP_LOST                                                                        \
    "the descriptor of torc_fd was closed at the fork, and its number is taken: call torc_fd "     \
    "again, and then subscribe or consume again"

/* A part of each subscription and consumer. */
struct listener {
    struct listener *next, *previous; /* previous NULL: it is in no list */
    unsigned fork_count;              /* of the handle, in the process that it belongs to */
    /* It belongs to this process now. With 0 it starts again; otherwise it tells its callback that
     * it cannot. */
    void (*adopt)(struct listener *listener, int error);
};

static inline bool listener_is_inherited(const struct torc *handle, const struct listener *listener)
{
    return listener->fork_count != handle->fork_count;
}

/* The program has got it. */
void listener_add(struct torc *handle, struct listener *listener);
/* The program has ended it. Does nothing if it is in no list. */
void listener_remove(struct torc *handle, struct listener *listener);

/* The child has a loop of its own: leaves them to the parent for good. */
void inherited_leave(struct torc *handle);
/* Takes them over: see `adopt`. */
void inherited_adopt(struct torc *handle, int error);

#endif
