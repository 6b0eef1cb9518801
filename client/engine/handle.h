/*
 * struct torc, the handle of libtorc. Any number of threads use one.
 *
 * engine/ is one state machine under one lock, that of the handle. Its modules call each other in a
 * circle, on purpose. For example, a reply answers a call (outcome); so the next call of its slot
 * may go (slot_order); it is sent (dispatch), and its connection turns out to be broken, which
 * fails other calls (outcome). Each step changes the same lists of calls, connections and nodes, so
 * no module works without the others. What needs none of this state is in rules/. What programs
 * call is in api/.
 *
 *      api/            torc_command, pipelines, futures, helpers
 *      waiter          threads that wait; one of them, the leader, runs the engine for all
 *      cancellation    where pthread_cancel may end a thread
 *      callbacks       runs callbacks, on the library's thread or in the program's loop
 *      log             tells the program which nodes are avoided
 *      engine          one turn: timers, writing, epoll, reading
 *      dispatch        chooses the node and the connection of a call
 *      outcome         what a reply, a failure or a timeout means for a call
 *      replica_reads   chooses the copy of a slot that answers a read
 *      slot_order      keeps the order of one slot's calls while some are retried
 *      quick_lane      gives reads a connection on which the node never waits
 *      read_order      keeps a thread's calls behind its unanswered reads
 *      group_order     keeps the order of calls on keys that change their slot
 *      idempotent_writes
 *                      attaches request IDs, so that a retried write is executed once
 *      transaction     MULTI to EXEC as one call, and connections with watched keys
 *      fan_out         sends a command to all primaries of a Valkey Cluster
 *      own_writes      outdates what the handle knows of the keys that it writes
 *      outage          keeps torc_get_or_load from waiting for a dead node
 *      discovery       finds the cluster's topology and its table of commands
 *      listed_seeds    finds out which seeds are nodes of the cluster that has answered
 *      view_watch      takes calls away from a node that the cluster has taken down
 *      subscription    SUBSCRIBE, and making it again after a failure
 *      near_cache      near_table: the values; tracking: nodes that report changes
 *      absent_keys     keys for which a loader found no value
 *      node, connection, greeting, resolver, address_race, plain_socket      sockets
 *      inherit         what a child process keeps of the handle
 *      query           questions to particular nodes, for tools
 *
 * The lock is never held during a read, a write or a wait, except for the steps of a TLS
 * handshake, which do not block, and for the login files of a new connection.
 */
#ifndef TORC_CLIENT_ENGINE_HANDLE_H
#define TORC_CLIENT_ENGINE_HANDLE_H

#include "base/prng.h"
#include "client/engine/absent_keys.h"
#include "client/engine/call.h"
#include "client/engine/callbacks.h"
#include "client/engine/cancellation.h"
#include "client/engine/connection.h"
#include "client/engine/discovery.h"
#include "client/engine/group_order.h"
#include "client/engine/idempotent_writes.h"
#include "client/engine/log.h"
#include "client/engine/near_cache.h"
#include "client/engine/node.h"
#include "client/engine/on_exit.h"
#include "client/engine/own_writes.h"
#include "client/engine/read_order.h"
#include "client/engine/slot_order.h"
#include "client/engine/view_watch.h"
#include "client/engine/waiter.h"
#include "client/rules/command_table.h"
#include "client/rules/options.h"
#include "client/rules/refresh.h"
#include "client/rules/routing.h"
#include "client/secure/login_files.h"

#include <pthread.h>

struct listener;
struct loads;

/* Batches blocking calls. Threads that got their replies together will probably send their next
 * calls together: the first of them does not send its call alone, but waits a moment for the
 * others. */
struct gather {
    bool active;      /* nothing is sent until `expected` is 0 or GATHER_US have passed */
    size_t expected;  /* calls still to come */
    size_t answered;  /* blocking calls answered since the last batch */
    unsigned penalty; /* grows each time that the others did not come */
    unsigned skip;    /* do not wait for the next so many batches */
};

struct torc {
    /* set by torc_connect, read-only after that */
    struct client_options options;
    struct client_tls_context *tls; /* NULL = plain TCP */
    bool options_valid;
    uint64_t instance_id; /* differs from that of an earlier handle at the same address */

    /* they change only after a fork; -1 until engine_open */
    int epoll_fd; /* all sockets and the two below; a program's event loop may poll it */
    int event_fd; /* wakes the thread that polls */
    int timer_fd; /* the same, when a timer is due */

    unsigned fork_count; /* what was made under a lower count belongs to a parent process */
    struct torc *next, *previous; /* among the process's handles; api/fork.c has their lock */

    /* set once, by the first discovery; read by any thread after that */
    struct command_table table;
    _Atomic(const struct command_table *) commands; /* &table, once it is filled */

    _Atomic(uint32_t) wake_count;  /* the futex on which threads sleep */
    _Atomic(bool) may_use_multi;   /* the server has accepted a transaction */
    struct loads *loads;           /* of torc_get_or_load; has a lock of its own */
    struct near_cache *near_cache; /* NULL = none */

    /* The leader receives into it. On the stack, each of its pages would be probed each time. */
    char received[RECEIVE_SIZE];

    pthread_mutex_t lock;
    /* under the lock: everything below */

    /* the login; options.password and the contents of `tls` follow these files */
    struct login_files login_files;
    const char *password_doubt; /* see struct credentials */
    bool login_is_stale;        /* a file could not be used, and the log has said so */

    /* the cluster; the three arrays have one element for each node, NULL until it is used */
    struct routing routing;
    struct node **primary_nodes; /* for commands on the node's own slots */
    struct node **any_nodes;     /* for commands without keys, or with keys in several slots */
    struct node **replica_nodes; /* for reads from it as a replica */
    size_t next_any;             /* round robin over any_nodes */
    size_t next_replica;         /* round robin over a slot's copies */
    struct nodes nodes;
    bool trim_nodes; /* the topology has changed: close unused nodes */
    struct prng prng;
    struct retry_budget budget;
    struct refresh refresh;
    struct discovery discovery;
    struct outage no_node; /* of calls for which no node is known */

    /* the program's event loop, through a fork */
    int loop_fd;                /* what torc_fd has returned last */
    bool has_claimed_loop_fd;   /* it is an empty epoll set, for engine_open */
    struct listener *listeners; /* see api/inherited.h */

    struct absent_keys absent_keys;
    struct arguments scratch;
    struct log log;

    /* calls; in the child of a fork, everything from group_order on is zeroed */
    struct group_order group_order;
    struct read_order read_order;
    struct slot_order slot_order;
    struct idempotent_writes idempotent_writes;
    struct loading_key *loading_keys;
    struct subscription *subscriptions; /* those that have not ended */
    struct call *live;                  /* calls that are not completed, oldest first */
    size_t outstanding;                 /* how many these are ... */
    size_t outstanding_bytes;           /* ... and their size */
    uint64_t sequence;                  /* of the newest call */
    struct waiter awaited_by_close;     /* writes of freed futures, and leases that are returned */
    bool close_has_begun;               /* torc_close waits for these ... */
    bool closing;                       /* ... and has done so: nothing is retried */
    _Atomic(bool) has_refused_load;     /* since outage_poll, which reads it without the lock */
    struct view_watch view_watch;
    struct call_list unrouted;
    struct call_list delayed;
    struct connection *flush_first; /* connections with something to send */

    /* threads */
    bool has_leader;            /* some thread runs the engine */
    uint64_t leader_changes;    /* how often a thread became the leader */
    uint64_t blocking_answered; /* waits of threads so far that have ended */
    struct waiter *sleepers;    /* threads that wait, without the leader */
    struct waiter *to_wake;     /* threads to be woken when the lock is released */
    uint32_t sleep_count;       /* how often a thread has gone to sleep */
    bool is_shared;             /* a call was once submitted while another thread was the leader */
    bool has_left_call;         /* a call once timed out, and stayed on its connection */
    uint64_t awaited_sequence;  /* of the newest call when the leader last waited on one socket */
    bool polling;               /* the leader is in epoll_wait */
    uint64_t due_ms;            /* when the next timer is due, or earlier */
    uint64_t timer_fd_ms;       /* what timer_fd is set to */
    struct gather gather;
    struct callbacks callbacks;
};

#endif
