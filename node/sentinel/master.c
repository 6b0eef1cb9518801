#include "node/sentinel/master.h"

#include <xxhash.h>

uint16_t master_port(const struct view_node *node, bool tls)
{
    if (tls) {
        return node->tls_port;
    }
    return node->client_port == node->tls_port ? 0 : node->client_port;
}

const struct view_node *master_choose(const struct view *view, struct bytes host, bool tls)
{
    const uint64_t stays = UINT64_C(1) << 63;
    const uint64_t seed = XXH3_64bits(host.data, host.size);
    const struct view_node *best = NULL;
    uint64_t best_score = 0;
    for (const struct view_node *at = view->nodes; at < view->nodes + view->node_count; at++) {
        if (at->status != NODE_UP || master_port(at, tls) == 0) {
            continue;
        }
        const uint64_t score = XXH3_64bits_withSeed(at->id.bytes, NODE_ID_SIZE, seed) >> 1 |
                               (at->leaving || at->removing ? 0 : stays);
        if (best == NULL || score > best_score) {
            best = at;
            best_score = score;
        }
    }
    return best;
}
