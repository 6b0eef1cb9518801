/* The section Jobs of INFO: the time that the workers have spent in each background job. */
#include "node/admin/info_commands.h"
#include "node/core/job_schedule.h"
#include "node/core/node.h"

#include <inttypes.h>

static uint64_t shown(struct node *node, size_t array_offset, size_t row)
{
    return node_stat_shown(node, array_offset + row * sizeof(uint64_t));
}

void info_write_jobs(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    for (size_t row = 0; node->jobs[row].name != NULL; row++) {
        if (job_has_step(&node->jobs[row])) {
            buf_append_format(
                out, "job_%s:calls=%" PRIu64 ",usec=%" PRIu64 ",max_usec=%" PRIu64 "\r\n",
                node->jobs[row].name, shown(node, offsetof(struct worker_stats, job_calls), row),
                shown(node, offsetof(struct worker_stats, job_us), row),
                stat_read(&node->job_longest_us[row]));
        }
    }
}
