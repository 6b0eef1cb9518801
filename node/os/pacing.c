#include "node/os/pacing.h"

#define BATCH_MIN 8    /* receives in a round: fewer save less than the sleep costs */
#define BATCH_MAX 48   /* more save nothing further */
#define CLIENT_SHARE 4 /* a batch has at most a quarter of the clients, so the others are busy */
#define RATE_MIN 80000 /* receives a second; below it a worker has CPU to spare */
#define PEER_SHARE 64  /* no pacing if peers cause more than 1/64 of the receives */

static uint32_t interval_after(const struct pacing *pacing, uint64_t window_us, uint32_t limit_us)
{
    const uint64_t share = pacing->clients / CLIENT_SHARE;
    const uint64_t batch = share < BATCH_MAX ? share : BATCH_MAX;
    if (batch < BATCH_MIN || pacing->from_clients * UINT64_C(1000000) < RATE_MIN * window_us ||
        pacing->from_peers > pacing->from_clients / PEER_SHARE) {
        return 0;
    }
    const uint64_t fills_us = batch * window_us / pacing->from_clients;
    return fills_us < limit_us ? (uint32_t)fills_us : limit_us;
}

uint32_t pacing_interval_us(struct pacing *pacing, uint64_t now_us, uint32_t limit_us)
{
    const uint64_t window_us = now_us - pacing->began_us; /* huge if the clock was set back */
    if (window_us >= PACING_WINDOW_US) {
        const bool is_recent = window_us <= 2 * PACING_WINDOW_US;
        pacing->interval_us = is_recent ? interval_after(pacing, window_us, limit_us) : 0;
        pacing->window++;
        pacing->began_us = now_us;
        pacing->clients = pacing->from_clients = pacing->from_peers = 0;
    }
    return pacing->interval_us;
}
