#include "tests/sim/real/healing.h"

#include "node/control/control.h"
#include "node/core/node.h"
#include "ring/slot.h"
#include "tests/sim/pending_view.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LOOK_EVERY (50 * MS)

static long field(const struct reply *info, const char *name)
{
    const char *at = strstr(info->text, name);
    return at == NULL ? -1 : strtol(at + strlen(name), NULL, 10);
}

/* A node that has restarted shows the view from before, until the voters have noticed. */
static bool view_knows_of_start(const struct node *node)
{
    const int self = view_find(node->view, &node->id);
    return self >= 0 && node->view->nodes[self].incarnation == node->incarnation;
}

/* The epoch of the node's view; -1 if that is not whole. */
static long whole_epoch(struct client *client, struct host *host)
{
    /* Nodes that have all restarted show their last view until they can decide the next. */
    if (scenario.persist != PERSIST_OFF && client_connect_to(client, host)) {
        (void)client_call(client, "EXISTS probe");
    }
    const struct reply *info =
        client_connect_to(client, host) ? client_call(client, "CLUSTER INFO") : NULL;
    const bool whole = info != NULL && strstr(info->text, "cluster_state:ok") != NULL &&
                       field(info, "cluster_slots_ok:") == SLOT_COUNT &&
                       field(info, "cluster_known_nodes:") == scenario.node_count &&
                       field(info, "cluster_nodes_down:") == 0 &&
                       field(info, "cluster_ring_changing:") == 0 &&
                       field(info, "cluster_nodes_syncing:") == 0;
    /* A view that a fault has begun may be decided only after the fault, if disks delay it. */
    const bool is_settled = whole && host_runs(host) && view_knows_of_start(host->node) &&
                            quorum_pending_view(host->node->control->thread.quorum) == NULL;
    return is_settled ? field(info, "cluster_current_epoch:") : -1;
}

bool healing_succeeds(struct client *client, uint64_t time)
{
    const uint64_t began = world_now();
    long before = -1; /* two looks must agree: a view may be under way */
    for (;; fiber_sleep(LOOK_EVERY)) {
        for (unsigned i = 0; i < scenario.node_count; i++) {
            if (!host_runs(host_at(i))) {
                scenario_start_node(host_at(i)); /* it was told to end, or had no memory */
            }
        }
        long epoch = -1;
        for (unsigned i = 0; i < scenario.node_count && (i == 0 || epoch >= 0); i++) {
            const long own = whole_epoch(client, host_at(i));
            epoch = i == 0 || own == epoch ? own : -1;
        }
        if (epoch >= 0 && epoch == before) {
            causes_note_healing();
            return true;
        }
        before = epoch;
        if (world_now() > began + time) {
            return false;
        }
    }
}

void healing_await(struct client *client)
{
    if (!healing_succeeds(client, HEALING_STEP_LIMIT)) {
        fail("healing", "the cluster is not whole");
    }
}

static bool has_requests(struct client *client, struct host *host)
{
    client_connect_to(client, host);
    return strstr(must(client, client_call(client, "DEBUG REQUESTS"))->text, "state=") != NULL;
}

void healing_await_requests(struct client *client)
{
    const uint64_t began = world_now();
    for (unsigned i = 0; i < scenario.node_count;) {
        if (!has_requests(client, host_at(i))) {
            i++;
        } else if (world_now() > began + HEALING_STEP_LIMIT) {
            fail("healing", "%s keeps requests of clients that have gone", host_at(i)->name);
        } else {
            fiber_sleep(LOOK_EVERY);
            i = 0; /* it may have sent them on */
        }
    }
}

static void use_every_slot(struct client *client)
{
    char request[16 * SLOT_COUNT] = "DEL";
    bool has[SLOT_COUNT] = {0};
    for (unsigned i = 0, count = 0; count < SLOT_COUNT; i++) {
        char key[16];
        snprintf(key, sizeof(key), "probe:%u", i);
        if (!has[slot_of_key(bytes_of(key))]) {
            has[slot_of_key(bytes_of(key))] = true;
            count++;
            APPEND(request, " %s", key);
        }
    }
    must(client, client_call(client, "%s", request));
}

static int64_t check_figure(struct client *client, const char *name)
{
    const struct reply *status = must(client, client_call(client, "TORC.CHECK STATUS"));
    for (size_t i = 0; i < status->count; i += 2) {
        if (strcmp(status->items[i].text, name) == 0) {
            return status->items[i + 1].number;
        }
    }
    fail("copies", "TORC.CHECK STATUS has no %s", name);
}

static int64_t sum_of_figure(struct client *client, const char *name)
{
    int64_t sum = 0;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_connect_to(client, host_at(i));
        sum += check_figure(client, name);
    }
    return sum;
}

void healing_check(struct client *client)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        if (!client_connect_to(client, host_at(i))) {
            fail("healing", "%s takes no client", host_at(i)->name);
        }
        use_every_slot(client);
        must(client, client_call(client, "TORC.CHECK START"));
    }
    for (uint64_t began = world_now(); sum_of_figure(client, "running") > 0;) {
        if (world_now() > began + HEALING_STEP_LIMIT) {
            fail("copies", "their comparison does not end");
        }
        fiber_sleep(LOOK_EVERY);
    }
    if (sum_of_figure(client, "slots-checked") + sum_of_figure(client, "slots-gone") !=
        sum_of_figure(client, "slots-to-check")) {
        fail("copies", "a slot stays busy");
    }
    if (sum_of_figure(client, "ranges-differing") > 0) {
        fail("copies", "they differ");
    }
}
