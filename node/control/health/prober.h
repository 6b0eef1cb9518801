/*
 * Sends the probes that ring/membership/probes.h calls for. Each target has a link of its own, so
 * that a probe that is stuck holds up no other message. Control thread, unless marked otherwise.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_PROBER_H
#define TORC_NODE_CONTROL_HEALTH_PROBER_H

#include "node/bus/link.h"
#include "ring/membership/probes.h"

#include <pthread.h>

struct control_thread;

struct probe_link {
    struct link_request request; /* first, so that a request can be cast to its probe_link */
    struct prober *prober;
    struct link link; /* its peer is NULL while it is closed */
};

/* For the operator: the delay to one peer. */
struct link_delay {
    struct node_id id;
    uint8_t flags; /* enum finding_flag */
    /* For a probe of each size, with the peer's disk; 0 = not measured yet. */
    uint32_t recent_us[PROBE_SIZES], usual_us[PROBE_SIZES];
    uint32_t disk_us;
};

struct prober {
    struct control_thread *thread;
    struct probes probes;
    uint64_t epoch;                             /* of the view that `probes` follows */
    struct probe_link links[PROBE_TARGETS_MAX]; /* by target */

    pthread_mutex_t lock;
    struct link_delay delays[PROBE_TARGETS_MAX]; /* lock */
    size_t delay_count;                          /* lock */
};

void prober_init(struct prober *prober, struct control_thread *thread);
void prober_deinit(struct prober *prober);
/* Does what is due. Call it at every tick. */
void prober_tick(struct prober *prober);
/* Writes what there is to tell the voters, and returns how many findings. */
size_t prober_findings(const struct prober *prober, struct probe_finding out[PROBE_TARGETS_MAX]);
/* Any thread. Writes the delays to the peers that this node probes, and returns how many. */
size_t prober_delays(struct prober *prober, struct link_delay out[PROBE_TARGETS_MAX]);

#endif
