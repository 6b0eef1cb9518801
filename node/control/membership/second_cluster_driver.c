#include "node/control/membership/second_cluster_driver.h"

#include "node/control/membership/lone_node.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/os/net.h"
#include "ring/quorum/quorum.h"
#include "ring/view/lone.h"
#include "ring/view/naming.h"

#include <assert.h>
#include <stdio.h>

/* A node that has asked the seeds of --join is alone because they have no other cluster. */
static bool is_alone_unasked(const struct second_cluster_driver *driver)
{
    const struct node *node = driver->thread->node;
    const struct view *view = quorum_view(driver->thread->quorum);
    return view_is_lone(view) && view_find(view, &node->id) >= 0 &&
           (node->config.join[0] == '\0' || driver->lone->ignores_join);
}

/* The text is short, because libtorc cuts long errors. */
static struct service_reason describe(const struct second_cluster *heard)
{
    const struct short_id_text member = naming_short_id(&heard->member);
    struct service_reason reason;
    char sender[IP_TEXT_SIZE_MAX + 1];
    net_format_host(&heard->sender, sender, sizeof(sender));
    snprintf(reason.text, sizeof(reason.text),
             "this node serves nothing: it has the address of node %s of another cluster. Restart "
             "it with --join and no data files, or send CLUSTER FORGET %s to that cluster at %s",
             member.text, member.text, sender);
    return reason;
}

void second_cluster_driver_hear(struct second_cluster_driver *driver,
                                const struct gossip_address *from, struct bytes datagram,
                                uint64_t now_ms)
{
    assert(control_thread_is_current(driver->thread));
    if (is_alone_unasked(driver)) {
        second_cluster_hear(&driver->heard, from, datagram, now_ms);
    }
}

void second_cluster_driver_tick(struct second_cluster_driver *driver, uint64_t now_ms)
{
    assert(control_thread_is_current(driver->thread));
    struct node *node = driver->thread->node;
    const bool had_stopped = out_of_service_is_active(&node->out_of_service);
    if (second_cluster_must_stop(&driver->heard, now_ms) && is_alone_unasked(driver)) {
        /* The other cluster may have had several members at this address, and forget them one by
         * one. So the reason follows the last ping. */
        const struct service_reason reason = describe(&driver->heard);
        out_of_service_begin(&node->out_of_service, &reason);
        if (!had_stopped) {
            log_own_event(&node->log, LOG_EVENT_LEASE, LOG_ERROR, "%s", reason.text);
        }
    } else if (had_stopped) {
        out_of_service_end(&node->out_of_service);
        log_own_event(&node->log, LOG_EVENT_LEASE, LOG_INFO,
                      "this node serves again: no other cluster looks for a node at its address");
    }
}
