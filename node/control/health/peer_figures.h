/*
 * Caches the statistics of the other nodes for the dashboard. The control thread asks for them only
 * while a dashboard page is open, or while /cluster-health has a recovery to explain. Readers never
 * wait for a node, so a node that hangs cannot delay the health probes on the HTTP port.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_PEER_FIGURES_H
#define TORC_NODE_CONTROL_HEALTH_PEER_FIGURES_H

#include "base/buf.h"
#include "base/limits.h"
#include "ring/view/view.h"

#include <ev.h>
#include <pthread.h>

struct control_thread;
struct peer_answer;

struct peer_figures {
    struct control_thread *thread;
    ev_async wanted; /* not node_wake_control, which would end an idle node's rest */
    pthread_mutex_t lock;
    struct peer_answer *by_peer[NODES_MAX]; /* lock; NULL until the peer is asked */
};

enum figures_state {
    FIGURES_FRESH,
    FIGURES_AWAITED, /* the node was asked only a moment ago */
    FIGURES_SILENT,
};

void peer_figures_init(struct peer_figures *figures, struct control_thread *thread);
void peer_figures_deinit(struct peer_figures *figures);
/* Drops the figures of a peer that was forgotten. */
void peer_figures_forget(struct peer_figures *figures, uint16_t peer);

/* How often a page should poll. The period grows with the cluster, which keeps the cost per second
 * flat. */
uint64_t peer_figures_period_ms(const struct view *view);
/* Older figures are not fresh. */
uint64_t peer_figures_age_max_ms(const struct view *view);
/* Any thread. Makes the control thread ask every other node. */
void peer_figures_refresh(struct peer_figures *figures);
/* Any thread. If the node's figures are fresh, appends them, in the format of INFO. */
enum figures_state peer_figures_read(struct peer_figures *figures, const struct view *view,
                                     const struct node_id *id, struct buf *out);

#endif
