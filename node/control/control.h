/*
 * The control thread runs everything that concerns the cluster as a whole, and no command of a
 * client. This module creates the modules of the rooms below, connects them, and gives each its
 * turn.
 *
 *      membership/    joining, gossip, leaving
 *      views/         the quorum that decides views; settings and key groups
 *      health/        readiness, the watchdog, probes of peers, warnings for the operator
 *      slots/         installing a view in the slots, and taking slots over
 *      thread/        what all share: the event loop, links, the state file
 *
 * Each room uses only the rooms below it. The handlers of commands/ run on workers, and call only
 * functions that are marked "any thread". The control thread also drives node/persistence/.
 */
#ifndef TORC_NODE_CONTROL_CONTROL_H
#define TORC_NODE_CONTROL_CONTROL_H

#include "base/attributes.h"
#include "node/control/health/acks_survey.h"
#include "node/control/health/clock_watch.h"
#include "node/control/health/cluster_probe.h"
#include "node/control/health/crash_notice.h"
#include "node/control/health/history.h"
#include "node/control/health/lease_log.h"
#include "node/control/health/memory_log.h"
#include "node/control/health/peer_figures.h"
#include "node/control/health/probe_server.h"
#include "node/control/health/prober.h"
#include "node/control/health/readiness.h"
#include "node/control/health/state_directory.h"
#include "node/control/health/wait_log.h"
#include "node/control/health/watchdog.h"
#include "node/control/membership/find_members.h"
#include "node/control/membership/gossip_driver.h"
#include "node/control/membership/join_report.h"
#include "node/control/membership/leave.h"
#include "node/control/membership/lone_node.h"
#include "node/control/membership/removal.h"
#include "node/control/membership/second_cluster_driver.h"
#include "node/control/membership/step_down.h"
#include "node/control/membership/twins.h"
#include "node/control/membership/watcher_driver.h"
#include "node/control/thread/control_thread.h"
#include "node/control/views/groups_driver.h"
#include "node/control/views/quorum_driver.h"
#include "node/control/views/sweep_driver.h"
#include "node/control/views/voter_report.h"

#include <ev.h>
#include <stdbool.h>
#include <stdint.h>

/* Counters at the last housekeeping, to compute rates per second. */
struct rates_seen {
    uint64_t at_ms; /* monotonic clock */
    uint64_t requests, peer_requests, bytes_in, bytes_out;
};

struct control {
    /* The modules, from the lowest room up. Each says which thread owns its fields. */
    struct control_thread thread;
    struct takeover_driver *takeover;
    struct crash_notice crash_notice;
    struct watchdog watchdog;
    struct readiness readiness;
    struct wait_log wait_log;
    struct lease_log lease_log;
    struct memory_log memory_log;
    struct history history;
    struct cluster_probe cluster_probe;
    struct clock_watch clock_watch;
    struct state_directory state_directory;
    struct acks_survey acks_survey;
    struct peer_figures figures;
    struct prober prober;
    struct probe_server probe_server;
    struct settings_driver *settings;
    struct groups_driver groups;
    struct sweep_driver sweeps;
    struct voter_report report;
    struct quorum_driver quorum_driver;
    struct lone_node lone;
    struct join_report join_report;
    struct twins twins;
    struct member_search search;
    struct second_cluster_driver second_cluster;
    struct gossip_driver gossip;
    struct leave leave;
    struct removal removal;
    struct step_down step_down;
    struct watcher_driver watcher;

    bool remembers_cluster;     /* the state file had a view; set before other threads start */
    _Atomic bool name_answered; /* any thread: the resolver has a new answer */

    /* control thread; times are monotonic */
    ev_io udp_reader;
    ev_timer tick;
    ev_prepare before_sleep;
    uint64_t alert_until_ms; /* the thread ticks at its usual rate until then */
    uint64_t catch_up_at_ms;
    uint64_t housekeeping_at_ms;
    uint64_t exchange_at_ms;
    struct rates_seen rates_seen;
    bool said_ready;

    /* any thread: see control_ask_for_turn */
    ev_async turn;
    _Atomic uint64_t turns;
};

/* The calling thread will be the control thread. NULL without memory. */
struct control *control_create(struct node *node);
/* Creates node->persistence, which runs in the control thread. TORC_ENOMEM. */
int control_create_persistence(struct control *control) TORC_MUST_USE;
void control_destroy(struct control *control);
/* Any thread. Returns `turns`, which then grows once the thread has ended what it is doing. Unlike
 * node_wake_control, it does not make the thread tick more often. */
uint64_t control_ask_for_turn(struct control *control);
/* Opens the gossip port. TORC_EIO, logged. */
int control_listen(struct control *control) TORC_MUST_USE;
/* Joins or founds a cluster, then runs until the node stops. An idle node (membership/removal.h)
 * only waits to be stopped. `remembered` is the content of the
 * state file. Errors are logged. */
int control_run(struct control *control, const struct node_state *remembered) TORC_MUST_USE;
/* After control_run: brings the state file and the settings file up to date. TORC_EIO, logged: a
 * write hangs. It may end at any later time, so the process must exit, and touch neither file. */
int control_finish_writes(struct control *control) TORC_MUST_USE;

#endif
