/* What compression adds to INFO and DEBUG. */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/compression/compression.h"
#include "node/core/totals.h"
#include "node/core/worker.h"
#include "node/resp/reply.h"

#define STAT(node, field) ((unsigned long long)NODE_STAT_SHOWN(node, field))

void compression_write_info(struct buf *out, struct node *node)
{
    const struct compression_figures figures = compression_figures(node);
    buf_append_format(
        out,
        "compress:%s\r\n"
        "compressed_keys:%llu\r\n"
        "compressed_bytes_before:%llu\r\n"
        "compressed_bytes_after:%llu\r\n"
        "compress_dictionaries:%llu\r\n"
        "compress_dictionary_bytes:%llu\r\n"
        "total_values_compressed:%llu\r\n"
        "total_values_incompressible:%llu\r\n"
        "total_values_expanded:%llu\r\n"
        "compress_cpu_usec:%llu\r\n"
        "expand_cpu_usec:%llu\r\n",
        atomic_load(&node->config.compress) == COMPRESS_AUTO ? "auto" : "off",
        (unsigned long long)figures.values.count, (unsigned long long)figures.values.plain_bytes,
        (unsigned long long)figures.values.stored_bytes, (unsigned long long)figures.dictionaries,
        (unsigned long long)figures.dictionary_bytes, STAT(node, compressed),
        STAT(node, not_compressed), STAT(node, expanded), STAT(node, compress_ns) / 1000,
        STAT(node, expand_ns) / 1000);
    if (figures.estimate_percent != 0) {
        buf_append_format(out, "compress_estimated_keys_perc:%llu\r\n",
                          (unsigned long long)figures.estimate_percent);
    }
}

void debug_compress_all_command(struct call *call)
{
    int64_t enabled = 0;
    if (call_argument_int64(call, 2, &enabled)) {
        compression_force(worker_node(call->worker), enabled != 0);
        reply_ok(call->reply);
    }
}
