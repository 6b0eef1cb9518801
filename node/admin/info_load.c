/* The section Load of INFO: how near the workers are to overload, and what it has put off. */
#include "base/min_max.h"
#include "node/admin/info_commands.h"
#include "node/core/node.h"
#include "node/core/worker.h"

#include <inttypes.h>

static void write_gauges(struct buf *out, const struct node *node)
{
    uint32_t busy = 0;
    uint32_t busiest = 0;
    uint32_t behind = 0;
    uint32_t wait_us = 0;
    uint32_t clients = 0;
    for (unsigned i = 0; i < node->worker_count; i++) {
        const struct overload *overload = &node->workers[i]->overload;
        const uint32_t percent = atomic_load(&overload->shown.busy_percent);
        busy += percent;
        busiest = max_u32(busiest, percent);
        behind += atomic_load(&overload->shown.is_behind);
        wait_us = max_u32(wait_us, atomic_load(&overload->shown.wait_us));
        clients += atomic_load(&overload->shown.waiting_clients);
    }
    buf_append_format(out,
                      "workers_busy_perc:%" PRIu32 "\r\n"
                      "busiest_worker_perc:%" PRIu32 "\r\n"
                      "workers_behind:%" PRIu32 "\r\n"
                      "command_wait_usec:%" PRIu32 "\r\n"
                      "postponed_clients:%" PRIu32 "\r\n",
                      busy / max_u32(1, node->worker_count), busiest, behind, wait_us, clients);
}

void info_write_load(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    write_gauges(out, node);
    buf_append_format(
        out,
        "total_workers_busy_usec:%" PRIu64 "\r\n"
        "total_command_wait_usec:%" PRIu64 "\r\n"
        "total_postponed_commands:%" PRIu64 "\r\n"
        "total_postponed_new_clients:%" PRIu64 "\r\n"
        "total_accept_pauses:%" PRIu64 "\r\n"
        "total_dropped_reads:%" PRIu64 "\r\n"
        "total_returned_reads:%" PRIu64 "\r\n"
        "total_clients_given_up:%" PRIu64 "\r\n",
        NODE_STAT_SHOWN(node, busy_us), NODE_STAT_SHOWN(node, waited_us),
        NODE_STAT_SHOWN(node, turns_postponed), NODE_STAT_SHOWN(node, newcomers_postponed),
        NODE_STAT_SHOWN(node, accepts_postponed), NODE_STAT_SHOWN(node, reads_dropped),
        NODE_STAT_SHOWN(node, reads_returned), NODE_STAT_SHOWN(node, clients_given_up));
}
