#include "node/memory/memory_report.h"

#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/os/allocator.h"
#include "node/store/keys/store_thread.h"

#include <unistd.h>

static uint64_t machine_bytes(void)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    long page_size = sysconf(_SC_PAGESIZE);
    return pages > 0 && page_size > 0 ? (uint64_t)pages * (uint64_t)page_size : 0;
}

static uint64_t stream_bytes(const struct node *node)
{
    uint64_t bytes = 0;
    size_t count = atomic_load_explicit(&node->peers->count, memory_order_acquire);
    for (size_t i = 0; i < count; i++) {
        uint64_t of_peer = 0;
        (void)peer_backlog(peers_at(node->peers, (uint16_t)i), node->worker_count, &of_peer);
        bytes += of_peer;
    }
    return bytes;
}

void memory_report_take(struct memory_report *out, const struct node *node)
{
    store_end_batch(); /* so that a client sees the earlier writes of its pipeline */
    uint64_t used = node_memory(node);
    int64_t overhead = atomic_load_explicit(&node->ledger.overhead, memory_order_relaxed);
    uint64_t peak = atomic_load_explicit(&node->memory_peak, memory_order_relaxed);
    *out = (struct memory_report){
        .used = used,
        .peak = used > peak ? used : peak,
        .overhead = overhead < 0 ? 0 : (uint64_t)overhead,
        .resident = allocator_resident_bytes(),
        .limit = stat_read(&node->config.memory_bytes_max),
        .machine = machine_bytes(),
        .freeing = node_freeing(node),
        .clients = ledger_unread(&node->ledger) + ledger_balance(&node->ledger, ACCOUNT_INPUT),
        .streams = stream_bytes(node),
        .allocated = stat_read(&node->allocator_allocated),
        .active = stat_read(&node->allocator_active),
    };
}
