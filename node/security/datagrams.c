#include "node/security/datagrams.h"

#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/security/bus_guard.h"

#include <assert.h>
#include <xxhash.h>

/* During a rotation a node tries each of its secrets, so one refusal is no reason for a warning. */
#define STRIKES_LOGGED 3

static void send_raw(void *context, const struct gossip_address *to, struct bytes datagram)
{
    const struct credentials *credentials = context;
    net_send_datagram(credentials->udp_fd, to, datagram);
}

void datagrams_start(struct credentials *credentials, int udp_fd, const struct node_id *self)
{
    credentials->udp_fd = udp_fd;
    credentials->datagram_ms = clock_monotonic_ms();
    credentials->sealer.self = *self;
    credentials->sealer.send = send_raw;
    credentials->sealer.context = credentials;
}

static struct sealer *lock_sealer(struct credentials *credentials)
{
    pthread_mutex_lock(&credentials->lock);
    credentials->sealer.allows_plain = credentials_allow_plain(credentials);
    return &credentials->sealer;
}

void datagrams_send(struct credentials *credentials, const struct gossip_address *to,
                    const struct node_id *id, struct bytes message)
{
    if (!credentials_have_secret(credentials)) {
        send_raw(credentials, to, message);
        return;
    }
    sealer_send(lock_sealer(credentials), to, id, message, clock_monotonic_ms());
    pthread_mutex_unlock(&credentials->lock);
}

bool datagrams_open(struct credentials *credentials, const struct gossip_address *from,
                    struct bytes *datagram, char scratch[SEAL_PLAIN_SIZE_MAX])
{
    assert(credentials != NULL);
    if (bus_guard_is_closed(credentials)) {
        credentials_log_refusal(credentials, from, BUS_IS_CLOSED ". " BUS_CURES);
        credentials->datagrams_refused++;
        return false;
    }
    const bool sealed = seal_has_magic(*datagram);
    enum seal_verdict verdict = sealed ? SEAL_OTHER_SECRET : SEAL_DELIVER;
    if (credentials_have_secret(credentials)) {
        verdict =
            sealer_receive(lock_sealer(credentials), from, datagram, scratch, clock_monotonic_ms());
        pthread_mutex_unlock(&credentials->lock);
    }
    const uint64_t hash = XXH3_64bits_withSeed(from->ip, sizeof(from->ip), from->port);
    uint8_t *strikes = &credentials->strikes[hash % sizeof(credentials->strikes)];
    if (verdict == SEAL_DELIVER || verdict == SEAL_GREETED) {
        *strikes = 0;
        credentials->datagram_ms = clock_monotonic_ms();
        credentials->meets_other_secret = false;
        credentials->datagrams_plain += !sealed;
        return verdict == SEAL_DELIVER;
    }
    if ((verdict == SEAL_NO_SECRET || verdict == SEAL_OTHER_SECRET) &&
        ++*strikes >= STRIKES_LOGGED) {
        credentials->meets_other_secret = true;
        credentials_log_refusal(credentials, from,
                                sealed ? REFUSAL_OTHER_SECRET : REFUSAL_NO_SECRET);
    }
    credentials->datagrams_replayed += verdict == SEAL_REPLAYED;
    credentials->datagrams_refused++;
    return false;
}

bool datagrams_find_secret(struct credentials *credentials, const struct gossip_address *to,
                           struct secret *out)
{
    const struct secret *secret = sealer_choose(lock_sealer(credentials), to, clock_monotonic_ms());
    if (secret != NULL) {
        *out = *secret;
    }
    pthread_mutex_unlock(&credentials->lock);
    return secret != NULL;
}
