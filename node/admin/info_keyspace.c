/*
 * INFO keyspace. On the client port, where the cluster looks like one server, it counts the keys of
 * all nodes, and on the direct port those that this node leads. A client that asks for this section
 * by name gets exact figures: info_totals.c asks the nodes. INFO without it should not wait for
 * any other node, and estimates from this node's keys.
 */
#include "base/min_max.h"
#include "base/text.h"
#include "node/admin/info_commands.h"
#include "node/commands/call.h"
#include "node/core/node.h"
#include "node/core/slots/counted_keys.h"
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

/* Of one database. */
struct figures {
    unsigned database;
    uint64_t keys, expires;
    uint64_t unsampled; /* the part of `expires` since the last sample */
    struct weighted_mean ttl_ms;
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

/* For a slot in which keys have come or gone. Locks it, so that the middle of a RENAME or of a
 * short script does not show. A slot that a long command holds is counted as it is. */
static struct sizes count_changed(struct slot *slot, unsigned database, const struct call *call)
{
    const bool is_locked = slot_lock_for_report(slot, !call->inner);
    const struct keyspace *keys = keyspace_find_in(slot_keys(slot), database);
    struct sizes sizes = {0};
    if (keys != NULL) {
        sizes.keys = keyspace_count(keys);
        sizes.expires = min_u64(keyspace_expiry_count(keys), sizes.keys);
    }
    if (is_locked) {
        slot_recount(worker_node(call->worker), slot, database);
        slot_unlock(slot);
    }
    return sizes;
}

/* A slot that a long command holds gives no sample. */
static void sample_ttl(struct figures *figures, struct slot *slot, const struct call *call)
{
    if (!slot_lock_for_report(slot, !call->inner)) {
        return;
    }
    struct keyspace *keys = keyspace_find_in(slot_keys(slot), figures->database);
    if (keys != NULL) {
        add_mean(&figures->ttl_ms, keyspace_mean_ttl_ms(keys, call->now_ms), figures->unsampled);
    }
    slot_unlock(slot);
    figures->unsampled = 0;
}

/* Adds the primary slots among the 64 of one word. */
static void add_word(struct figures *figures, unsigned word, const struct call *call)
{
    struct node *node = worker_node(call->worker);
    const unsigned database = figures->database;
    /* These come first: a slot whose keys come or go meanwhile is then counted under its lock. */
    uint32_t expiring[64] = {0};
    const uint64_t primary = atomic_load(&node->slot_roles.primary[word]);
    const size_t expiring_sum =
        store_add_expiring(node->store, database, word, primary, expiring) +
        store_add_expiring(node->incoming_store, database, word, primary, expiring);
    const struct counted_word counted = counted_word_read(node, database, word, 0);
    figures->keys += counted_word_keys(node, &counted, UINT64_MAX);
    for (uint64_t left = counted.unknown | (expiring_sum > 0 ? counted.filled : 0); left != 0;
         left &= left - 1) {
        const unsigned bit = (unsigned)__builtin_ctzll(left);
        struct slot *slot = &node->slots[64 * word + bit];
        size_t expires = expiring[bit];
        if ((counted.unknown >> bit & 1) != 0) {
            const struct sizes sizes = count_changed(slot, database, call);
            figures->keys += sizes.keys;
            expires = sizes.expires;
        }
        figures->expires += expires;
        figures->unsampled += expires;
        if (figures->unsampled * UNSAMPLED_SHARE >= figures->expires && expires > 0) {
            sample_ttl(figures, slot, call);
        }
    }
}

static unsigned next_database(const struct node *node, unsigned from)
{
    return min_u32(store_next_database(node->store, from),
                   store_next_database(node->incoming_store, from));
}

/* Of the slots that this node leads, for each database in use. Returns how many those are. */
static size_t count_primary_slots(struct figures *out, struct node *node, const struct call *call)
{
    size_t count = 0;
    for (unsigned i = 0; i < DATABASES_MAX; i = next_database(node, i + 1)) {
        struct figures *figures = &out[count++];
        *figures = (struct figures){.database = i};
        for (unsigned word = 0; word < SLOT_COUNT / 64; word++) {
            add_word(figures, word, call);
        }
        figures->expires = min_u64(figures->expires, figures->keys);
    }
    return count;
}

static void write_lines(struct buf *out, const struct figures *figures, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (figures[i].keys > 0) {
            const struct weighted_mean ttl_ms = figures[i].ttl_ms;
            /* Clients read it as a signed number, and a double rounds up near the end. */
            const double mean_ms = ttl_ms.weight > 0 ? fmin(ttl_ms.sum / ttl_ms.weight, 9e18) : 0;
            buf_append_format(out, "db%u:keys=%llu,expires=%llu,avg_ttl=%.0f\r\n",
                              figures[i].database, (unsigned long long)figures[i].keys,
                              (unsigned long long)figures[i].expires, mean_ms);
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
    struct figures *figures = malloc(DATABASES_MAX * sizeof(*figures));
    if (figures == NULL) {
        out->failed = true;
        return;
    }
    const size_t count = count_primary_slots(figures, node, call);
    size_t own = 0;
    for (size_t i = 0; i < count; i++) {
        own += figures[i].keys;
    }
    const size_t all = own + (whole ? count_keys_elsewhere(node) : 0);
    for (size_t i = 0; i < count && all > own; i++) {
        figures[i].keys = scaled(figures[i].keys, all, own);
        figures[i].expires = scaled(figures[i].expires, all, own);
    }
    if (own == 0) {
        figures[0].keys = all; /* the likeliest database */
    }
    write_lines(out, figures, count);
    free(figures);
}

/* ---- from their answers ---- */

void info_write_keyspace_sums(struct buf *out, struct bytes all)
{
    struct figures *figures = calloc(DATABASES_MAX, sizeof(*figures));
    if (figures == NULL) {
        out->failed = true;
        return;
    }
    struct info_line line;
    while (info_text_next(&all, &line)) {
        uint64_t database, keys, expires, ttl_ms;
        if (info_line_starts_with(&line, "db") &&
            parse_uint64(bytes_after(line.name, 2), &database) && database < DATABASES_MAX &&
            parse_uint64(text_item(line.value, "keys"), &keys) &&
            parse_uint64(text_item(line.value, "expires"), &expires) &&
            parse_uint64(text_item(line.value, "avg_ttl"), &ttl_ms)) {
            figures[database].database = (unsigned)database;
            figures[database].keys += keys;
            figures[database].expires += expires;
            add_mean(&figures[database].ttl_ms, (double)ttl_ms, expires);
        }
    }
    write_lines(out, figures, DATABASES_MAX);
    free(figures);
}
