/* MEMORY STATS, DOCTOR and MALLOC-STATS. What a key takes is in commands/key/inspect.c. */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/flash/flash.h"
#include "node/memory/memory_report.h"
#include "node/os/allocator.h"

#define MIB (1024.0 * 1024)
#define SMALL_BYTES (5 * 1024 * 1024) /* below that, ratios say nothing */

static double ratio(uint64_t part, uint64_t whole)
{
    return whole == 0 ? 0 : (double)part / (double)whole;
}

/* Under the names of Redis, as far as there is such a thing. */
void memory_stats_command(struct call *call)
{
    struct memory_report report;
    memory_report_take(&report, worker_node(call->worker));
    const size_t keys = node_key_count(worker_node(call->worker)); /* those of replicas too */
    const struct {
        const char *name;
        uint64_t bytes;
    } counts[] = {
        {"peak.allocated", report.peak},
        {"total.allocated", report.used},
        {"replication.backlog", report.streams},
        {"clients.normal", report.clients},
        {"overhead.total", report.overhead},
        {"lazyfree.pending", report.freeing},
        {"keys.count", keys},
        {"keys.bytes-per-key", keys == 0 ? 0 : report.used / keys},
        {"dataset.bytes", report.used},
        {"flash.bytes", flash_absent(worker_node(call->worker))},
        {"allocator.allocated", report.allocated},
        {"allocator.active", report.active},
        {"allocator.resident", report.resident},
    };
    const struct {
        const char *name;
        double value;
    } ratios[] = {
        {"peak.percentage", 100 * ratio(report.used, report.peak)},
        {"dataset.percentage", 100 * ratio(report.used, report.resident)},
        {"allocator-fragmentation.ratio", ratio(report.active, report.allocated)},
        {"fragmentation", ratio(report.resident, report.used)},
    };
    const size_t count_count = sizeof(counts) / sizeof(counts[0]);
    const size_t ratio_count = sizeof(ratios) / sizeof(ratios[0]);
    reply_map(call->reply, count_count + ratio_count);
    for (size_t i = 0; i < count_count; i++) {
        reply_named_count(call->reply, counts[i].name, counts[i].bytes);
    }
    for (size_t i = 0; i < ratio_count; i++) {
        reply_bulk_text(call->reply, ratios[i].name);
        reply_double(call->reply, ratios[i].value);
    }
}

static void diagnose(const struct memory_report *report, struct buf *out)
{
    if (report->limit > 0 && report->resident > report->limit + report->limit / 20) {
        buf_append_format(out, "* The process uses %.0f MiB, --memory is %.0f MiB.\n",
                          (double)report->resident / MIB, (double)report->limit / MIB);
    }
    if (report->limit > 0 && report->overhead > report->limit / 2) {
        buf_append_format(
            out,
            "* Only %.0f of %.0f MiB are left for keys: connections, buffers and "
            "unused pages take the rest.\n",
            (double)(report->limit -
                     (report->overhead < report->limit ? report->overhead : report->limit)) /
                MIB,
            (double)report->limit / MIB);
    }
    if (report->clients > report->used / 4 && report->clients > SMALL_BYTES) {
        buf_append_format(out,
                          "* Clients have %.0f MiB of replies unread: see CLIENT LIST, omem.\n",
                          (double)report->clients / MIB);
    }
    if (report->streams > SMALL_BYTES) {
        buf_append_format(out,
                          "* Replicas are %.0f MiB behind: see the replica lines of INFO "
                          "replication.\n",
                          (double)report->streams / MIB);
    }
    if (report->allocated > SMALL_BYTES && report->active > report->allocated * 5 / 4) {
        buf_append_text(out, "* Over a quarter of the allocator's pages is unused. The node moves "
                             "keys together; MEMORY PURGE returns pages at once.\n");
    }
}

void memory_doctor_command(struct call *call)
{
    struct memory_report report;
    struct buf found = {0};
    memory_report_take(&report, worker_node(call->worker));
    diagnose(&report, &found);
    if (buf_size(&found) == 0) {
        buf_append_text(&found, "No memory problem was found on this node.\n");
    }
    const uint64_t absent = flash_absent(worker_node(call->worker));
    if (absent > 0) {
        buf_append_format(&found, "Beside its memory, it has %.0f MiB of values on flash.\n",
                          (double)absent / MIB);
    }
    call_reply_text(call, &found);
}

static void append(void *context, const char *text)
{
    buf_append_text(context, text);
}

void memory_malloc_stats_command(struct call *call)
{
    struct buf text = {0};
    allocator_describe(append, &text);
    call_reply_text(call, &text);
}
