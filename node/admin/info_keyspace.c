/*
 * INFO keyspace. On the client port, where the cluster looks like one server, it counts the keys of
 * all nodes, and on the direct port those that this node leads. A client that asks for this section
 * by name gets exact figures: info_totals.c asks the nodes. INFO without it should not wait for
 * any other node, and estimates from this node's keys. Plain INFO asks if there are none.
 */
#include "base/min_max.h"
#include "base/text.h"
#include "node/admin/info_commands.h"
#include "node/commands/call.h"
#include "node/core/node.h"
#include "node/resp/info_text.h"
#include "node/resp/number.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/key_counts.h"

#include <math.h>
#include <stdlib.h>

/* A slot is sampled for avg_ttl once this share of the keys with an expiry that were counted so far
 * is not covered by a sample. So some 200 slots are sampled, and among them each large one. */
#define UNSAMPLED_SHARE 32

/* Of means, each of which stands for some keys. */
struct weighted_mean {
    double sum, weight;
};

struct figures {
    uint64_t keys[DATABASES_MAX], expires[DATABASES_MAX];
    uint64_t unsampled[DATABASES_MAX]; /* the part of `expires` since the last sample */
    struct weighted_mean ttl_ms[DATABASES_MAX];
};

/* A mean of 0 is unknown. */
static void add_mean(struct weighted_mean *all, double mean, uint64_t weight)
{
    if (mean > 0) {
        all->sum += mean * (double)weight;
        all->weight += (double)weight;
    }
}

struct sizes {
    size_t keys, expires;
};

/* Locks the slot if keys have come or gone, so that the middle of a RENAME or of a short script
 * does not show. A slot that a long command holds is counted as it is. */
static struct sizes count_keyspace(struct slot *slot, struct keyspace *keys,
                                   const struct call *call)
{
    struct sizes sizes = {.expires = keyspace_expiry_count(keys)};
    if (!keyspace_last_count(keys, &sizes.keys)) {
        const bool is_locked = slot_lock_for_report(slot, !call->inner);
        sizes = (struct sizes){keyspace_count(keys), keyspace_expiry_count(keys)};
        if (is_locked) {
            /* A refill may have replaced the slot's keys meanwhile. */
            if (keys == keyspace_find_in(slot_keys(slot), keyspace_number(keys))) {
                keyspace_recount(keys);
            }
            slot_unlock(slot);
        }
    }
    sizes.expires = min_u64(sizes.expires, sizes.keys);
    return sizes;
}

/* A slot that a long command holds gives no sample. */
static void add_keyspace(struct figures *figures, struct slot *slot, struct keyspace *keys,
                         const struct call *call)
{
    const unsigned database = keyspace_number(keys);
    const struct sizes sizes = count_keyspace(slot, keys, call);
    figures->keys[database] += sizes.keys;
    figures->expires[database] += sizes.expires;
    figures->unsampled[database] += sizes.expires;
    if (sizes.expires > 0 &&
        figures->unsampled[database] * UNSAMPLED_SHARE >= figures->expires[database] &&
        slot_lock_for_report(slot, !call->inner)) {
        add_mean(&figures->ttl_ms[database], keyspace_mean_ttl_ms(keys, call->now_ms),
                 figures->unsampled[database]);
        slot_unlock(slot);
        figures->unsampled[database] = 0;
    }
}

/* Of the slots that this node leads. NULL without memory; free it. */
static struct figures *count_primary_slots(struct node *node, const struct call *call)
{
    struct figures *figures = calloc(1, sizeof(*figures));
    for (unsigned i = 0; figures != NULL && i < SLOT_COUNT; i++) {
        struct slot *slot = &node->slots[i];
        struct keyspace *keys =
            slot_roles_is_primary(&node->slot_roles, i) ? slot_keys(slot) : NULL;
        for (; keys != NULL; keys = keyspace_next(keys)) {
            add_keyspace(figures, slot, keys, call);
        }
    }
    return figures;
}

static void write_lines(struct buf *out, const struct figures *figures)
{
    for (unsigned i = 0; i < DATABASES_MAX; i++) {
        if (figures->keys[i] > 0) {
            const struct weighted_mean ttl_ms = figures->ttl_ms[i];
            /* Clients read it as a signed number, and a double rounds up near the end. */
            const double mean_ms = ttl_ms.weight > 0 ? fmin(ttl_ms.sum / ttl_ms.weight, 9e18) : 0;
            buf_append_format(out, "db%u:keys=%llu,expires=%llu,avg_ttl=%.0f\r\n", i,
                              (unsigned long long)figures->keys[i],
                              (unsigned long long)figures->expires[i], mean_ms);
        }
    }
}

/* ---- without asking the others ---- */

/* What the other nodes lead, as they said a moment ago. */
static size_t count_keys_elsewhere(struct node *node)
{
    size_t keys = 0;
    pthread_mutex_lock(&node->gossip_lock);
    for (size_t i = 0; node->gossip != NULL && i < gossip_member_count(node->gossip); i++) {
        const struct gossip_member *member = gossip_member_at(node->gossip, i);
        bool counts = member->status == GOSSIP_ALIVE && !node_id_equal(&member->id, &node->id);
        keys += counts ? member->load.key_count : 0;
    }
    pthread_mutex_unlock(&node->gossip_lock);
    return keys;
}

static bool leads_keys(struct node *node)
{
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        struct keyspace *keys =
            slot_roles_is_primary(&node->slot_roles, i) ? slot_keys(&node->slots[i]) : NULL;
        for (; keys != NULL; keys = keyspace_next(keys)) {
            if (keyspace_count(keys) > 0) {
                return true;
            }
        }
    }
    return false;
}

bool info_can_estimate_keyspace(struct node *node)
{
    return count_keys_elsewhere(node) == 0 || leads_keys(node);
}

static uint64_t scaled(uint64_t figure, size_t all, size_t own)
{
    return own == 0 ? figure : (uint64_t)((double)figure * (double)all / (double)own + 0.5);
}

/* Other nodes say only how many keys they have in all. Keys are placed by a hash, so the databases
 * and the keys that expire have the same parts of them as here. */
void info_write_keyspace(struct buf *out, struct node *node, const struct call *call)
{
    const bool whole =
        call->session != NULL &&
        (call->session->access == ACCESS_ANY ||
         (call->inner && call->session->access == ACCESS_BUS)); /* a forwarded script */
    struct figures *figures = count_primary_slots(node, call);
    if (figures == NULL) {
        out->failed = true;
        return;
    }
    size_t own = 0;
    for (unsigned i = 0; i < DATABASES_MAX; i++) {
        own += figures->keys[i];
    }
    const size_t all = own + (whole ? count_keys_elsewhere(node) : 0);
    for (unsigned i = 0; i < DATABASES_MAX && all > own; i++) {
        figures->keys[i] = scaled(figures->keys[i], all, own);
        figures->expires[i] = scaled(figures->expires[i], all, own);
    }
    if (own == 0) {
        figures->keys[0] = all; /* the likeliest database; see info_asks_others */
    }
    write_lines(out, figures);
    free(figures);
}

/* ---- from their answers ---- */

void info_write_keyspace_sums(struct buf *out, struct bytes all)
{
    struct figures *figures = calloc(1, sizeof(*figures));
    if (figures == NULL) {
        out->failed = true;
        return;
    }
    struct info_line line;
    while (info_text_next(&all, &line)) {
        uint64_t database, keys, expires, ttl_ms;
        if (info_line_starts_with(&line, "db") &&
            parse_uint64((struct bytes){line.name.data + 2, line.name.size - 2}, &database) &&
            database < DATABASES_MAX && parse_uint64(text_item(line.value, "keys"), &keys) &&
            parse_uint64(text_item(line.value, "expires"), &expires) &&
            parse_uint64(text_item(line.value, "avg_ttl"), &ttl_ms)) {
            figures->keys[database] += keys;
            figures->expires[database] += expires;
            add_mean(&figures->ttl_ms[database], (double)ttl_ms, expires);
        }
    }
    write_lines(out, figures);
    free(figures);
}
