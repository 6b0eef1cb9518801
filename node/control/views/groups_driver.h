/*
 * Drives a change of the key groups (ring/view/key_groups.h) from step to step. It proposes the
 * first step to the voters when an operator or the config file asks for a change, and the next step
 * when a worker has finished the present one. Any node that could not write the keys proposes to
 * undo the change. Control thread, unless marked otherwise.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_GROUPS_DRIVER_H
#define TORC_NODE_CONTROL_VIEWS_GROUPS_DRIVER_H

#include "node/os/mailbox.h"
#include "ring/view/key_groups.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct control_thread;
struct group_request;
struct readiness;

struct groups_driver {
    struct control_thread *thread;
    const struct readiness *readiness;
    struct mailbox posted;
    struct group_request *first; /* a queue; only the first request is worked on */
    uint64_t seen_version, seen_ms;
    uint64_t kept_version; /* the oldest version that is not freed yet */
    uint64_t propose_at_ms;
    uint64_t look_at_ms;  /* for an obstacle to the change */
    uint64_t changed_ms;  /* when a change was last seen to be under way, and not stuck */
    uint64_t ended_ms;    /* when a worker finished the step; 0 = none has */
    uint64_t ended_count; /* see persistence_save */
    size_t lines_read;    /* bytes of config.group_lines */
};

/* On a worker. Queues a change. The client gets its reply when the change has ended. */
void groups_driver_post(struct groups_driver *driver, struct call *call,
                        const struct group_proposal *proposal);
void groups_driver_tick(struct groups_driver *driver);
/* Answers the clients that still wait. */
void groups_driver_stop(struct groups_driver *driver);

#endif
