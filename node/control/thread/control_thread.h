/*
 * What all modules of the control thread share: its event loop, its links to other nodes, the state
 * file and the quorum. Each module points here, and keeps all other state in a struct of its own.
 */
#ifndef TORC_NODE_CONTROL_THREAD_CONTROL_THREAD_H
#define TORC_NODE_CONTROL_THREAD_CONTROL_THREAD_H

#include "base/prng.h"
#include "node/bus/links.h"
#include "node/control/thread/state_file.h"
#include "node/replicas/copy_adapter.h"

#include <ev.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct file_writer;
struct node;
struct quorum;
struct resolver;

/* A result of a node's run, beside the negative TORC_E... codes. Another start would fail too, so
 * the process exits with 2, after which systemd does not try again. */
enum { STOP_BAD_USAGE = 1 };

struct control_thread {
    /* constant */
    struct node *node;
    struct ev_loop *loop;
    pthread_t id;
    struct resolver *resolver;

    /* control thread */
    struct prng prng;
    struct transports transports;
    struct links links; /* to the peers */
    struct state_file state_file;
    struct file_writer *state_writer, *settings_writer; /* owned; each has a thread of its own */
    struct quorum *quorum; /* NULL until the node has joined or founded a cluster */
    struct copy_adapter adapter;
    uint16_t peers_of_view[NODES_MAX]; /* the peer index of each node of the installed view */
    int exit_code;                     /* why the node has stopped itself; 0 = it has not */
    bool steps_down;                   /* the node accuses itself: see membership/step_down.h */

    _Atomic bool stops_together; /* any thread: see leave_together */
    bool leave_is_overdue;       /* see ring/membership/leavers.h */
};

static inline bool control_thread_is_current(const struct control_thread *thread)
{
    return pthread_equal(thread->id, pthread_self());
}

#endif
