#include "tests/sim/real/generations.h"

#include "node/core/node.h"
#include "node/persistence/files/writer_state.h"
#include "ring/slot.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <string.h>

#define KEYS 200
#define VALUE_SIZE 4000
#define REFILL_RATE (KEYS * VALUE_SIZE / 3) /* bytes a second */

/* With snapshots, old segments may stay until the next one. */
static bool keeps_old_segments(const struct host *host)
{
    const struct disk *disk = &host->node->disk;
    return host->node->view->persistence.mode > PERSIST_SNAPSHOT &&
           disk->writer->report.manifest.first < atomic_load(&disk->checkpoint_from);
}

void generations_check(void)
{
    const uint64_t began = world_now();
    for (unsigned i = 0; i < scenario.node_count; i++) {
        while (keeps_old_segments(host_at(i))) {
            if (world_now() > began + HEALING_STEP_LIMIT) {
                fail("disks", "%s does not delete its old segments", host_at(i)->name);
            }
            fiber_sleep(50 * MS);
        }
    }
}

void generations_set_up(void)
{
    scenario =
        (struct scenario){.node_count = 3, .copies = 2, .threads = 1, .persist = PERSIST_EVERYSEC};
    APPEND(scenario.options, "--migration-rate %d ", REFILL_RATE);
}

static const struct copy *large_copy(const struct host *host)
{
    return &host->node->slots[slot_of_key(bytes_of("{large}"))].copy;
}

void generations_begin_in_a_refill(struct client *client)
{
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < KEYS; i++) {
        must(client, client_call(client, "SET {large}%u #%d", i, VALUE_SIZE));
    }
    const struct host *receiver = host_at(0);
    while (large_copy(receiver)->complete) {
        receiver = host_at(receiver->index + 1);
    }
    must(client, client_call(client, "TORC.RING COPIES %016llx 3",
                             (unsigned long long)view_ring_tag(host_at(0)->node->view)));
    fiber_sleep(SECOND);
    must(client, client_call(client, "BGREWRITEAOF"));
    while (large_copy(receiver)->receiving && !keeps_old_segments(receiver)) {
        fiber_sleep(MS);
    }
    if (!large_copy(receiver)->receiving) {
        fail("disks", "%s has begun no generation in its refill", receiver->name);
    }
    scenario_end_load(client);
}
