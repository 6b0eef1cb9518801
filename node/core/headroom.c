#include "node/core/headroom.h"

#include "node/commands/command.h"
#include "node/commands/common.h"
#include "node/core/worker.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"

#define RESIDENT_PERCENT 107 /* of --memory, with the copy */
#define SMALL_PERCENT 2      /* of --memory: smaller copies fit into that margin */
#define PATIENCE_MS 3000
#define LOOK_NS 2000000

static bool has_room(struct node *node, struct headroom *claim, uint64_t size)
{
    const uint64_t percent =
        atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed) / 100;
    if (percent == 0 || size <= percent * SMALL_PERCENT || !node_may_evict(node)) {
        return true;
    }
    const uint64_t resident = allocator_resident_bytes();
    if (resident + HELPERS * size <= percent * RESIDENT_PERCENT) {
        return true; /* even if others do the same at this moment */
    }
    uint64_t nobody = 0;
    claim->has_turn =
        claim->has_turn || atomic_compare_exchange_strong(&node->headroom_bytes, &nobody, size);
    return claim->has_turn && resident + size <= percent * RESIDENT_PERCENT;
}

bool headroom_ask(struct node *node, struct headroom *claim, uint64_t size)
{
    claim->granted = claim->granted || has_room(node, claim, size);
    if (claim->granted) {
        return true;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    atomic_store(&node->intake_waits_until_ms, now_ms + INTAKE_WAITING_MS);
    if (claim->since_ms == 0) {
        claim->since_ms = now_ms;
        workers_look_again(node); /* they make the room */
    }
    claim->granted = now_ms >= claim->since_ms + PATIENCE_MS || atomic_load(&node->stopping);
    return claim->granted;
}

void headroom_await(struct node *node, struct headroom *claim, uint64_t size)
{
    while (!headroom_ask(node, claim, size)) {
        nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
    }
}

void headroom_end(struct node *node, struct headroom *claim)
{
    if (claim->has_turn) {
        atomic_store(&node->headroom_bytes, 0);
    }
    *claim = (struct headroom){0};
}

uint64_t headroom_for_arguments(const struct command *command, const struct bytes *argv,
                                size_t argc)
{
    if ((command->flags & COMMAND_DENYOOM) == 0 || command_spends_value(command)) {
        return 0;
    }
    uint64_t size = 0;
    for (size_t i = 1; i < argc; i++) {
        size += argv[i].size;
    }
    return size;
}
