#include "node/security/refusals.h"

#include "node/os/clock.h"
#include "node/os/net.h"

#include <string.h>
#include <xxhash.h>

#define FULL_PAUSE_MS 3600000

bool refusals_is_new(struct refusals *refusals, const struct gossip_address *peer, const char *why)
{
    const uint64_t hash =
        XXH3_64bits_withSeed(why, strlen(why), XXH3_64bits(peer->ip, sizeof(peer->ip)));
    const uint64_t now_ms = clock_monotonic_ms();
    pthread_mutex_lock(&refusals->lock);
    if (refusals->count == 0 ||
        (refusals->count == REFUSALS_MAX && now_ms > refusals->first_ms + FULL_PAUSE_MS)) {
        refusals->count = 0;
        refusals->first_ms = now_ms;
    }
    bool is_new = refusals->count < REFUSALS_MAX;
    for (size_t i = 0; i < refusals->count && is_new; i++) {
        is_new = refusals->logged[i] != hash;
    }
    if (is_new) {
        refusals->logged[refusals->count++] = hash;
    }
    pthread_mutex_unlock(&refusals->lock);
    return is_new;
}

void refusals_log(struct refusals *refusals, const struct gossip_address *peer, const char *why)
{
    if (refusals_is_new(refusals, peer, why)) {
        char address[64];
        net_format(peer, address, sizeof(address));
        log_warning(refusals->log, "refused %s: %s", address, why);
    }
}
