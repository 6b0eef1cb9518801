#include "tests/sim/real/victims.h"

#include "node/core/tenancy.h"
#include "node/core/worker.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/stamps.h"
#include "tests/sim/real/evictions.h"

#include <stdio.h>

#define IDLE_MORE_MS 128     /* than the victim: two steps of the clock of `lru` */
#define IDLE_KEYS_MIN 50     /* are many, if they are also a quarter of the primary's keys */
#define BAD_CHOICES_FREE 4   /* in a run: the first choice of an evictor compares only one slot */
#define BAD_CHOICES_SHARE 50 /* one more for so many evictions */
#define SMALL_BYTES 20000
#define VICTIMS_MIN 8 /* fewer may have been written since the search has passed their slot */

static unsigned choices, bad_choices;

/* ---- counting a primary's keys. It takes no lock and reads no clock, so it changes no run ---- */

struct tally {
    const struct worker *worker;
    struct keyspace *keys;       /* that are being walked */
    const struct tenant *tenant; /* whose keys alone may go; NULL = all */
    uint64_t idle_min_ms;
    unsigned all, small_victims, idle_victims;
};

static void add_key(void *context, const struct object *object)
{
    struct tally *tally = context;
    const struct keep_rules rules = worker_keep_rules(tally->worker);
    const struct bytes key = object_key(object);
    if (keep_rules_keep(&rules, keyspace_number(tally->keys), key, object_expires(object)) ||
        (tally->tenant != NULL && tenancy_find(tally->worker, tally->keys, key) != tally->tenant)) {
        return;
    }
    uint64_t idle_ms = 0;
    tally->small_victims += object_memory(object) <= SMALL_BYTES;
    tally->idle_victims += object_stamp(object) != 0 &&
                           keyspace_idle_ms(tally->keys, object, &idle_ms) &&
                           idle_ms >= tally->idle_min_ms;
}

static void add_slot(struct tally *tally, struct slot *slot)
{
    for (tally->keys = slot_keys(slot); tally->keys != NULL;
         tally->keys = keyspace_next(tally->keys)) {
        uint64_t cursor = 0;
        do {
            cursor = keyspace_scan(tally->keys, cursor, 1024, add_key, tally);
        } while (cursor != 0);
    }
}

/* ---- keys in use ---- */

static bool has_all_members_of(const struct slot *slot, const struct slot *other)
{
    for (size_t i = 0; i < other->copy.member_count; i++) {
        if (!copy_has_member(&slot->copy, other->copy.members[i].peer)) {
            return false;
        }
    }
    return true;
}

void victims_check_choice(const struct worker *worker, struct keyspace *keys,
                          const struct object *victim, enum eviction_cause cause)
{
    struct node *node = worker->node;
    struct tally tally = {.worker = worker};
    /* With flash, the keys that were idle for longest stay, since their values have moved. */
    if (node_eviction_order(node) != EVICTION_LRU || node->flash != NULL ||
        !keyspace_idle_ms(keys, victim, &tally.idle_min_ms)) {
        return;
    }
    tally.idle_min_ms = 2 * tally.idle_min_ms + IDLE_MORE_MS;
    tally.tenant =
        cause == EVICTED_FOR_TENANT ? tenancy_find(worker, keys, object_key(victim)) : NULL;
    const struct slot *its = &node->slots[keyspace_slot(keys)];
    for (struct slot *slot = node->slots; slot < node->slots + SLOT_COUNT; slot++) {
        tally.all += slot_leads(slot) ? (unsigned)databases_count(slot_keys(slot)) : 0;
        if (slot_serves(slot) && (cause != EVICTED_FOR_REPLICA || has_all_members_of(slot, its))) {
            add_slot(&tally, slot);
        }
    }
    choices++;
    bad_choices += tally.idle_victims >= IDLE_KEYS_MIN && 4 * tally.idle_victims >= tally.all;
    if (bad_choices > BAD_CHOICES_FREE + choices / BAD_CHOICES_SHARE) {
        const struct bytes key = object_key(victim);
        fail("victims",
             "%s evicts %.*s, though %u of its %u keys were idle for twice as long. So it was for "
             "%u of %u victims",
             host_self()->name, (int)key.size, key.data, tally.idle_victims, tally.all, bad_choices,
             choices);
    }
}

/* ---- refusals ---- */

/* `replica`: COPY_PEER_NONE = the primary itself. */
static bool has_victims_for(const struct worker *worker, uint16_t replica)
{
    struct tally tally = {.worker = worker};
    struct slot *slots = worker->node->slots;
    for (struct slot *slot = slots; slot < slots + SLOT_COUNT; slot++) {
        if (slot_serves(slot) &&
            (replica == COPY_PEER_NONE || copy_has_member(&slot->copy, replica))) {
            add_slot(&tally, slot);
        }
    }
    return tally.small_victims >= VICTIMS_MIN;
}

void victims_check_refusal(const struct worker *worker, uint16_t index, size_t size)
{
    const struct slot *slot = &worker->node->slots[index];
    if (size > SMALL_BYTES || !worker->has_lease || !worker_is_current(worker) ||
        !tenancy_is_current(worker) || !node_may_evict(worker->node) ||
        worker->node->flash != NULL || !slot_serves(slot) ||
        !has_victims_for(worker, COPY_PEER_NONE)) {
        return;
    }
    for (size_t i = 0; i < slot->copy.member_count; i++) {
        if (!has_victims_for(worker, slot->copy.members[i].peer)) {
            return;
        }
    }
    fail("victims", "%s refuses a small write to slot %u, though it has keys to evict",
         host_self()->name, index);
}

/* ---- scenarios ---- */

#define VALUE_SIZE 2000
#define KEYS_OF_NODE ((unsigned)(MEMORY_LIMIT / VALUE_SIZE))
#define BATCH 20
#define KEPT_KEYS 200

static void set_up(unsigned node_count, const char *policy)
{
    scenario = (struct scenario){.node_count = node_count,
                                 .copies = 2,
                                 .threads = 2,
                                 .memory_is_limited = true,
                                 .eviction = policy};
}

static void read_replies(struct client *client, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        (void)outcome_of(client, client_read(client));
    }
}

void victims_set_up_lru(void)
{
    set_up(chance(0.5) ? 1 : 3, "lru");
}

/* Either the keys in use share a tag, or all others do. The nodes turn over three times. */
void victims_beside_keys_in_use(struct client *client)
{
    const char *used_tag = chance(0.3) ? "{tag}" : "";
    const char *unused_tag = *used_tag == '\0' ? "{tag}" : "";
    const unsigned used_count = KEYS_OF_NODE / 10;
    client_connect(client);
    for (unsigned key = 0; key < 4 * KEYS_OF_NODE; fiber_sleep(20 * MS)) {
        for (const unsigned end = key + BATCH; key < end; key++) {
            client_queue(client, "SET unused:%u%s #%d", key, unused_tag, VALUE_SIZE);
            if (key < used_count) {
                client_queue(client, "SET used:%u%s #%d", key, used_tag, VALUE_SIZE);
            } else {
                client_queue(client, "TOUCH used:%u%s", key % used_count, used_tag);
            }
        }
        read_replies(client, 2 * BATCH);
    }
    if (evictions_count() < KEYS_OF_NODE) {
        fail("victims", "only %lu keys were evicted", (unsigned long)evictions_count());
    }
    scenario_end_load(client);
}

void victims_set_up_volatile(void)
{
    set_up(2, "volatile-lru");
}

static void overwrite_kept_keys(struct client *client)
{
    for (unsigned key = 0; key < KEPT_KEYS; key++) {
        client_queue(client, "SET kept:%u x", key);
    }
    read_replies(client, KEPT_KEYS);
}

/* All keys with an expiry share a tag. The tag's replica is full whenever its limit is lowered. */
void victims_in_one_slot(struct client *client)
{
    struct client admin = {.name = "operator", .is_steady = true};
    client_connect(client);
    overwrite_kept_keys(client);
    for (unsigned key = 0; key < KEYS_OF_NODE; fiber_sleep(20 * MS)) {
        for (const unsigned end = key + BATCH; key < end; key++) {
            client_queue(client, "SET cached:%u{tag} #%d EX 1000", key, VALUE_SIZE);
        }
        read_replies(client, BATCH);
    }
    const int64_t slot = must(client, client_call(client, "CLUSTER KEYSLOT tag"))->number;
    client_connect_to(&admin, host_at(slot_leads(&host_at(0)->node->slots[slot]) ? 1 : 0));
    for (long percent = 90; percent >= 60; percent -= 10) {
        must(&admin, client_call(&admin, "CONFIG SET maxmemory %ld", MEMORY_LIMIT * percent / 100));
        for (const uint64_t until = world_now() + 300 * MS; world_now() < until;
             fiber_sleep(10 * MS)) {
            overwrite_kept_keys(client);
        }
    }
    client_close(&admin);
    scenario_end_load(client);
}
