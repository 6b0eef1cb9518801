#include "node/flash/outlook.h"

enum outlook outlook_of(struct outlook_facts facts)
{
    if (!facts.has_values || !facts.has_space) {
        return VALUES_STAY;
    }
    return facts.is_delayed ? VALUES_MOVE_LATER : VALUES_MOVE_NOW;
}

bool outlook_paces_refills(struct pace *pace, struct pace_facts facts, uint64_t now_ms)
{
    /* Movable values alone prove nothing: a few may keep arriving while hashes fill the memory. */
    if (facts.has_free_memory || facts.copy_was_delayed) {
        pace->useful_until_ms = now_ms + OUTLOOK_USEFUL_MS;
    }
    if (facts.rate_cost_a_key) {
        pace->overrun_until_ms = now_ms + OUTLOOK_OVERRUN_MS;
    }
    const bool disk_frees_memory = facts.has_space && now_ms >= pace->overrun_until_ms &&
                                   facts.write_wait_ms < OUTLOOK_WRITE_HANGS_MS;
    return facts.has_free_memory || (disk_frees_memory && now_ms < pace->useful_until_ms);
}
