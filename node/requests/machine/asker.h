/*
 * Who gets the reply of a request: a client (replies.c), the parent whose child the
 * request is (join.c), or another node (bus_server.c).
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_ASKER_H
#define TORC_NODE_REQUESTS_MACHINE_ASKER_H

#include <stdbool.h>
#include <stddef.h>

struct request;
struct session;

struct asker {
    /* The reply is complete and may leave. Takes the request over. */
    void (*deliver)(struct request *request);
    /* The session under which the request is executed; NULL: none, so nobody is told of changes
     * to what it reads. Without this function it is that of its connection, if it has one. */
    struct session *(*session)(const struct request *request);
    /* Its requests change something without being named writes: if one may have arrived, it is not
     * sent again. */
    bool at_most_once;

    /* Only for requests of other nodes, which find the slot's leader and name their writes
     * themselves; NULL otherwise. All three take the request over. */
    void (*refuse)(struct request *request);       /* this node does not lead the slot */
    void (*nothing_came)(struct request *request); /* a blocking command's time is over */
    void (*drop)(struct request *request);         /* it was sent again: do not reply */
};

static inline bool asker_is_peer(const struct asker *asker)
{
    return asker->refuse != NULL;
}

#endif
