#include "node/replicas/refills.h"

#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/core/slots/slot_turns.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/os/clock.h"
#include "node/replicas/copy_adapter.h"
#include "node/store/keys/databases.h"
#include "replication/copy_catch_up.h"
#include "replication/copy_compare.h"

#include <string.h>

#define SLICE_BYTES (64u * 1024) /* sent for one slot while holding its lock */
#define SLICE_BYTES_MIN (4u * 1024)
#define ROUND_IDLE_MAX 512 /* slots in a row with nothing to send; about half a millisecond */

#define LOOK_US 10000 /* between checks of slots that wait for something other than bytes */
#define ANNOUNCEMENT_BYTES_MAX 256 /* a step that sends no more has only begun or ended refills */
#define LOOK_WHILE_LOADING_US 200000
#define LOADING_MAX 32       /* slots whose next slices are read from flash at once */
#define COMPARING_MAX 64     /* slots that are compared at once, and so share their round trips */
#define COMPARING_TRIPS 3    /* round trips of a compared slot; only the first walks all its keys */
#define RATE_BURST_US 100000 /* unused allowance of the rate is saved up for so long */
#define UNBOUNDED 1e18       /* bytes; the allowance without a rate */

/* For so long after a command, the node counts as having clients. */
#define CLIENTS_ACTIVE_US 50000
/* So many commands count as one that uses a key. Monitors, health checks and the receiver's credits
 * send a few all the time, and must not slow a refill down. */
#define KEYLESS_COMMANDS 64

/* The window for one peer, which its streams share. Each may exceed its part by one slot. */
#define WINDOW_SHARE 16 /* of the credit that the peer's memory gives */
#ifndef WINDOW_BYTES_MIN
#define WINDOW_BYTES_MIN (512u * 1024)
#endif

/* ---- sets of places ---- */

static bool set_has(const struct refill_set *set, uint32_t place)
{
    return (set->words[place / 64] >> place % 64 & 1) != 0;
}

static void set_put(struct refill_set *set, uint32_t place, bool in)
{
    if (set_has(set, place) != in) {
        set->words[place / 64] ^= UINT64_C(1) << place % 64;
        set->count = in ? set->count + 1 : set->count - 1;
    }
}

/* The first place of the set from `from` on; continues at the start. The set must not be empty. */
static uint32_t set_next(const struct refill_set *set, uint32_t from)
{
    uint32_t at = from / 64 % (REFILL_PLACES / 64);
    uint64_t word = set->words[at] & ~UINT64_C(0) << from % 64;
    while (word == 0) {
        at = (at + 1) % (REFILL_PLACES / 64);
        word = set->words[at];
    }
    return at * 64 + (uint32_t)__builtin_ctzll(word);
}

static void set_fill(struct refill_set *set, uint32_t count)
{
    memset(set->words, 0, sizeof(set->words));
    memset(set->words, 0xff, count / 64 * sizeof(set->words[0]));
    if (count % 64 != 0) {
        set->words[count / 64] = (UINT64_C(1) << count % 64) - 1;
    }
    set->count = count;
}

void refills_note_due(struct node *node, uint16_t slot)
{
    struct refills *refills = node->workers[slot % node->worker_count]->refills;
    unsigned place = slot / node->worker_count;
    atomic_fetch_or(&refills->marked[place / 64], UINT64_C(1) << place % 64);
    atomic_store(&refills->marked_any, true);
}

/* ---- what may be sent ---- */

/* Adds what this worker's part of --migration-rate has allowed since the last call. Uses fractions,
 * because that may be less than a byte. */
static void count_allowance(struct worker *worker, uint64_t now_us)
{
    struct refills *refills = worker->refills;
    double rate = (double)stat_read(&worker->node->config.migration_rate) /
                  (double)worker->node->worker_count;
    uint64_t passed_us = now_us - refills->allowed_us;
    passed_us = passed_us < RATE_BURST_US ? passed_us : RATE_BURST_US;
    double most = rate * RATE_BURST_US / 1e6 + 1;
    double allowance = refills->allowance + rate * (double)passed_us / 1e6;
    refills->allowance = rate == 0 ? UNBOUNDED : allowance < most ? allowance : most;
    refills->allowed_us = now_us;
}

static bool has_clients(struct worker *worker, uint64_t now_us)
{
    struct refills *refills = worker->refills;
    uint64_t commands = 0;
    for (unsigned i = 0; i < worker->node->worker_count; i++) { /* few may have all clients */
        const struct worker_stats *stats = &worker->node->workers[i]->stats;
        const uint64_t all = stat_read(&stats->commands) + stat_read(&stats->commands_from_peers);
        commands += stat_read(&stats->hits) + stat_read(&stats->misses) +
                    stat_read(&stats->changes) + all / KEYLESS_COMMANDS;
    }
    if (commands != refills->commands_seen) {
        refills->commands_seen = commands;
        refills->asked_until_us = now_us + CLIENTS_ACTIVE_US;
    }
    return now_us < refills->asked_until_us;
}

size_t refills_backlog_max(const struct worker *worker)
{
    return worker != NULL && worker->refills->backlog_max > 0 ? worker->refills->backlog_max
                                                              : REFILL_BACKLOG_MAX;
}

static uint64_t between(uint64_t least, uint64_t value, uint64_t most)
{
    return value < least ? least : value < most ? value : most;
}

/* Each worker may put a slice into an empty stream, and a full node must have memory for all. */
static size_t slice_bytes(const struct node *node)
{
    return between(SLICE_BYTES_MIN, ledger_allowance(node) / 2 / node->worker_count, SLICE_BYTES);
}

static bool lacks_a_copy(const struct node *node, const struct copy *copy)
{
    unsigned owners = 1;
    for (size_t i = 0; i < copy->member_count; i++) {
        owners += copy->members[i].owner;
    }
    return owners < atomic_load_explicit(&node->config.copies, memory_order_relaxed);
}

/* The risk of a slot whose refill has not begun. Slot lock held. */
static enum refill_risk risk_of_waiting(const struct node *node, const struct copy *copy)
{
    return lacks_a_copy(node, copy) || atomic_load(&node->leaving) ? RISK_HIGH : RISK_LOW;
}

/* Slot lock held. */
static enum refill_risk risk_of(const struct node *node, const struct copy *copy)
{
    if (!copy_leads(copy) || copy_has_member_catching_up(copy)) {
        return RISK_ACUTE;
    }
    return copy_is_urgent(copy) ? RISK_HIGH : risk_of_waiting(node, copy);
}

/* True if the rate and the pace let the slot send now. A slot that has waited for a transaction
 * does not rest, or it would lose its turn. */
static bool is_in_time(const struct refills *refills, const struct slot *slot,
                       enum refill_risk risk)
{
    return (risk == RISK_ACUTE || refills->allowance > 0) &&
           (refills->awaited == slot || refill_pace_allows(&refills->pace, risk));
}

/* The size of the window of each stream to the peer. UINT64_MAX: there is none. */
static uint64_t window_size(const struct node *node, uint16_t peer)
{
    const struct replica_room *room = &peers_at(node->peers, peer)->room;
    const bool is_current = clock_monotonic_ms() < atomic_load(&room->credit_until_ms);
    /* A disk's credit is a small part of its queue already, and of the free memory. */
    const bool is_of_disk =
        atomic_load(&room->is_paced) && atomic_load(&node->config.persist) != PERSIST_OFF;
    const int64_t credit = is_current ? atomic_load(&room->credit) : 0;
    const int64_t share = is_of_disk ? credit : credit / WINDOW_SHARE;
    const uint64_t window = share > WINDOW_BYTES_MIN ? (uint64_t)share : WINDOW_BYTES_MIN;
    /* The first credit comes late. If this node has a limit, its peers are likely to have one. */
    const bool has_limit = is_current || ledger_watermark(node, WATERMARK_LIMIT) != 0;
    return has_limit ? window / node->worker_count : UINT64_MAX;
}

static uint64_t under_way(const struct replica_stream *stream, const struct window_part *part)
{
    return atomic_load(&stream->acked) < part->end ? part->bytes : 0;
}

/* A receiver's credit cannot allow for slots that it has not read yet, and the sockets of many
 * workers can hold more than its whole margin. */
static bool window_is_full(const struct node *node, const struct copy_member *member)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < WINDOW_PARTS && member->stream != NULL; i++) {
        bytes += under_way(member->stream, &member->stream->window.parts[i]);
    }
    return bytes >= window_size(node, member->peer);
}

/* The parts fill in turn. If one is still in use, its slots only count for longer. */
static void add_to_window(const struct node *node, const struct copy_member *member, uint64_t bytes)
{
    struct refill_window *window = &member->stream->window;
    struct window_part *part = &window->parts[window->newest];
    *part = (struct window_part){under_way(member->stream, part) + bytes, member->position};
    if (part->bytes >= window_size(node, member->peer) / WINDOW_PARTS) {
        window->newest = (window->newest + 1) % WINDOW_PARTS;
    }
}

static bool is_full(const struct copy_member *member)
{
    return member->stream != NULL && atomic_load(&member->stream->replica_is_full);
}

/* True if the member has room for a refill. Credits may be delayed; without a current credit, a
 * member gets slots until it reports that it is full. */
static bool has_credit(const struct node *node, const struct copy_member *member)
{
    const struct replica_room *room = &peers_at(node->peers, member->peer)->room;
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms < atomic_load(&room->credit_until_ms)) {
        return replica_room_has_credit(room, now_ms);
    }
    return !is_full(member);
}

/* The most that a refill of the slot sends. Slot lock held. */
static uint64_t size_of(const struct node *node, const struct slot *slot)
{
    return databases_memory(slot_keys(slot)) + flash_absent_in(node, slot->copy.index);
}

/* A compared refill is charged only what it has sent, but may yet send its whole slot. So all that
 * are under way must fit into the window, if they are as large as this one. Its questions are
 * short, but a write waits until the receiver has walked their keys. So the limit of a backlog
 * counts for those keys too. Slot lock held. */
static bool compares_too_many(const struct worker *worker, const struct slot *slot,
                              const struct copy_member *member)
{
    const uint64_t count = worker->refills->comparing.count;
    if (count == 0 || !copy_compares_with(member)) {
        return false;
    }
    const uint64_t bytes = (count + 1) * size_of(worker->node, slot);
    const uint64_t backlog_max = refill_pace_backlog_max(&worker->refills->pace, RISK_HIGH);
    return count >= COMPARING_MAX || bytes > window_size(worker->node, member->peer) ||
           bytes > COMPARING_TRIPS * backlog_max;
}

/* Slot lock held. */
static bool is_large(const struct worker *worker, const struct slot *slot)
{
    const struct copy_host *host = &worker->adapter->copies;
    return host->refill_size(host->context, slot->copy.index) > 0;
}

/* A moving slot has only a short history. It would overflow while a catch-up waits for credit, and
 * the whole slot would travel. If the member declines the catch-up, it must still reserve memory
 * for a large slot. Slot lock held. */
static bool may_catch_up_now(const struct worker *worker, const struct slot *slot,
                             const struct copy_member *member)
{
    return !member->syncing && copy_may_offer_catch_up(&slot->copy, member) &&
           is_large(worker, slot) && !is_full(member);
}

/* True if each slice that the member is sent needs credit. A disk gets all that is sent. But only a
 * large slot can fill the memory of a node with flash. Slot lock held. */
static bool is_paced(const struct worker *worker, const struct slot *slot,
                     const struct copy_member *member)
{
    if (member->owner ||
        !atomic_load(&peers_at(worker->node->peers, member->peer)->room.is_paced)) {
        return false;
    }
    if (slot->copy.is_logged) {
        return member->stage != MEMBER_WANTED && member->stage != MEMBER_ATTACHED;
    }
    return member->stage == MEMBER_REFILLING && is_large(worker, slot);
}

/* Slot lock held. */
static bool is_paused(const struct copy *copy)
{
    for (size_t i = 0; i < copy->member_count; i++) {
        if (copy->members[i].stage == MEMBER_REFILLING && copy->members[i].no_memory) {
            return true;
        }
    }
    return false;
}

/* Slot lock held. Marks the members whose refill has to wait for credit: see memory/replica_room.h.
 * A moving slot waits until all its receivers have room, or it would use up one receiver's memory
 * without being able to move. An owner never waits, since the slot is not served without it.
 * Returns a bit for each member whose refill may begin. */
static unsigned find_receivers(const struct worker *worker, struct slot *slot)
{
    const struct node *node = worker->node;
    struct copy *copy = &slot->copy;
    unsigned receivers = 0;
    bool may_move = true;
    for (size_t i = 0; i < copy->member_count; i++) {
        struct copy_member *member = &copy->members[i];
        member->no_memory =
            member->stage == MEMBER_WANTED && !member->owner &&
            (window_is_full(node, member) ||
             !(has_credit(node, member) || may_catch_up_now(worker, slot, member)) ||
             compares_too_many(worker, slot, member));
        may_move = may_move && (!member->no_memory || member->syncing);
    }
    for (size_t i = 0; i < copy->member_count; i++) {
        struct copy_member *member = &copy->members[i];
        if (member->stage == MEMBER_WANTED) {
            member->no_memory |= !may_move && !member->owner && !member->syncing;
            receivers |= (unsigned)!member->no_memory << i;
        } else if (is_paced(worker, slot, member)) {
            member->no_memory = !has_credit(node, member);
        }
    }
    return receivers;
}

/* Slot lock held. Counts the bytes that a step has `sent` against each receiver's credit and
 * window. But a small slot that is sent whole does not pause for memory, so it costs its full size
 * when it begins. A disk also gets the keys that are only compared. */
static void charge(const struct worker *worker, const struct slot *slot, unsigned receivers,
                   uint64_t sent)
{
    const struct node *node = worker->node;
    for (size_t i = 0; i < slot->copy.member_count; i++) {
        const struct copy_member *member = &slot->copy.members[i];
        uint64_t bytes = 0;
        if (copy_compares_with(member) || is_large(worker, slot)) {
            bytes =
                member->stage == MEMBER_REFILLING || member->stage == MEMBER_FOLLOWING ? sent : 0;
        } else if ((receivers >> i & 1) != 0 && member->stage != MEMBER_WANTED && !member->equal &&
                   !member->asks) {
            bytes = size_of(node, slot);
        }
        if (bytes > 0) {
            add_to_window(node, member, bytes);
        }
        if (slot->copy.is_logged && is_paced(worker, slot, member)) {
            bytes = between(bytes, sent + worker->adapter->walked_bytes, UINT64_MAX);
        }
        if (bytes > 0) {
            atomic_fetch_sub(&peers_at(node->peers, member->peer)->room.credit, (int64_t)bytes);
        }
    }
}

/* ---- taking steps ---- */

/* While a transaction has the hold, no keys can be sent. Registers the refill as a waiter, so that
 * it gets its turn before the next transaction. Slot lock held. */
static void await_hold(struct worker *worker, struct slot *slot, bool wants_turn)
{
    struct refills *refills = worker->refills;
    const bool is_held = slot->copy.hold != NULL;
    if (refills->awaited == NULL && is_held && wants_turn) {
        refills->awaited = slot;
        slot_count_waiter(slot, 1);
    } else if (refills->awaited == slot && !is_held) {
        refills->awaited = NULL;
        slot_count_waiter(slot, -1);
        slot_end_turn(worker->node, slot);
    }
    if (refills->awaited == slot) {
        slot_await(worker, slot);
    }
}

/* Does the next step for one slot, and sends a slice of bytes if `may_send`. Returns how many bytes
 * were sent or compared. */
static uint64_t step_slot(struct worker *worker, uint32_t place, bool may_send)
{
    struct refills *refills = worker->refills;
    struct copy_adapter *adapter = worker->adapter;
    struct slot *slot = &worker->node->slots[place * worker->node->worker_count + worker->index];
    if (!slot_try_lock(slot)) {
        set_put(&refills->pending, place, true); /* look again when the long command has ended */
        set_put(&refills->waiting, place, true);
        return 0;
    }
    bool served = slot_leads(slot);
    uint64_t bytes = adapter->appended_bytes;
    uint64_t keys = adapter->appended_keys;
    adapter->walked_bytes = 0;
    const enum refill_risk risk = risk_of(worker->node, &slot->copy);
    const bool is_due = may_send && is_in_time(refills, slot, risk);
    const unsigned receivers = is_due ? find_receivers(worker, slot) : 0;
    may_send = is_due && (receivers != 0 || copy_is_urgent(&slot->copy));
    adapter->awaits_flash = false;
    bool taken_over = slot->copy.role != COPY_PRIMARY || slot->copy.stage >= COPY_JOINING;
    refills->backlog_max = refill_pace_backlog_max(&refills->pace, risk);
    bool pending =
        copy_step(&slot->copy, &adapter->copies, may_send ? slice_bytes(worker->node) : 0);
    refills->backlog_max = 0;
    pending = pending || !taken_over;
    bytes = adapter->appended_bytes - bytes;
    if (may_send) {
        charge(worker, slot, receivers, bytes);
    }
    set_put(&refills->comparing, place, pending && copy_is_comparing(&slot->copy));
    bool urgent = pending && copy_is_urgent(&slot->copy);
    /* A pause may be long, and must not keep other slots from reading their values. */
    const bool stays_loading =
        bytes == 0 && set_has(&refills->loading, place) && !is_paused(&slot->copy);
    bool waiting = pending && (!taken_over || copy_awaits(&slot->copy));
    /* All slots of a syncing node are urgent. A full peer must not make us skip a slot that has
     * begun. */
    uint16_t lacking =
        pending && !waiting && slot->copy.may_serve ? copy_lacking(&slot->copy) : COPY_PEER_NONE;
    slot_roles_note(&worker->node->slot_roles, slot);
    if (!served && slot_leads(slot)) {
        atomic_store(&worker->view_came, true); /* operations may be waiting for this slot */
        handover_stats_note_taken(&worker->node->handovers, clock_monotonic_us());
    }
    await_hold(worker, slot, may_send && pending);
    pending = pending || refills->awaited == slot;
    const bool is_high = risk_of_waiting(worker->node, &slot->copy) == RISK_HIGH;
    slot_unlock(slot);
    set_put(&refills->pending, place, pending);
    set_put(&refills->urgent, place, urgent);
    set_put(&refills->by_risk[RISK_HIGH], place, pending && is_high);
    set_put(&refills->by_risk[RISK_LOW], place, pending && !is_high);
    set_put(&refills->waiting, place, waiting);
    refills->lacking[place] = lacking;
    set_put(&refills->loading, place, urgent && (adapter->awaits_flash || stays_loading));
    if (bytes > 0) {
        stat_add(&worker->stats.refill_bytes, bytes);
        stat_add(&worker->stats.refill_keys, adapter->appended_keys - keys);
        stat_add(&refills->data_bytes, bytes > ANNOUNCEMENT_BYTES_MAX ? bytes : 0);
        refills->allowance -= (double)bytes;
    } else if (is_due && lacking != COPY_PEER_NONE && !adapter->awaits_flash) {
        refills->without_room[lacking / 64] |= UINT64_C(1) << lacking % 64;
    }
    return bytes + adapter->walked_bytes;
}

/* Checks, without sending anything, which members have caught up and which slots are urgent. */
static void look_at(struct worker *worker, const struct refill_set *set)
{
    for (uint32_t i = 0; set->count > 0 && i < REFILL_PLACES / 64; i++) {
        for (uint64_t left = set->words[i]; left != 0; left &= left - 1) {
            (void)step_slot(worker, i * 64 + (uint32_t)__builtin_ctzll(left), false);
        }
    }
}

static void look_at_marked(struct worker *worker)
{
    for (uint32_t i = 0; i < REFILL_PLACES / 64; i++) {
        for (uint64_t left = atomic_exchange(&worker->refills->marked[i], 0); left != 0;
             left &= left - 1) {
            (void)step_slot(worker, i * 64 + (uint32_t)__builtin_ctzll(left), false);
        }
    }
}

/* Takes over the slots that other threads have marked. True if there were any. */
static bool take_marked(struct worker *worker)
{
    struct refills *refills = worker->refills;
    bool due = atomic_exchange(&refills->due, false);
    bool marked = atomic_exchange(&refills->marked_any, false);
    if (due) {
        unsigned workers = worker->node->worker_count;
        set_fill(&refills->pending, (SLOT_COUNT - worker->index + workers - 1) / workers);
        look_at(worker, &refills->pending);
    } else if (marked) {
        look_at_marked(worker);
    }
    return due || marked;
}

/* True if nothing can be sent for the slot in this round, because its peer's stream or memory is
 * full. */
static bool has_no_room(const struct refills *refills, uint32_t place)
{
    uint16_t peer = refills->lacking[place];
    return peer != COPY_PEER_NONE && (refills->without_room[peer / 64] >> peer % 64 & 1) != 0;
}

static bool has_turn(const struct refill_set *set)
{
    return set->idle < set->count;
}

/* Sends what the slots of a set need, one slot after the other, until each is done or its streams
 * are full. Sends about `limit` bytes at most. Returns how many it has sent. */
static uint64_t send_some(struct worker *worker, struct refill_set *set, uint64_t limit)
{
    struct refills *refills = worker->refills;
    uint64_t sent = 0;
    uint32_t idle = 0; /* slots in a row with nothing to send, in this call */
    memset(refills->without_room, 0, sizeof(refills->without_room));

    while (has_turn(set) && sent < limit && idle < ROUND_IDLE_MAX &&
           (set == &refills->loading || refills->loading.count < LOADING_MAX)) {
        uint32_t place = set_next(set, set->place);
        if (has_no_room(refills, place)) {
            set->idle++;
            set->place = (place + 1) % REFILL_PLACES;
            continue;
        }
        uint64_t bytes = step_slot(worker, place, true);
        sent += bytes;
        idle = bytes > 0 ? 0 : idle + 1;
        set->idle = bytes > 0 ? 0 : set->idle + 1;
        bool goes_on =
            bytes > 0 && set_has(&refills->urgent, place) && !set_has(&refills->loading, place);
        set->place = goes_on ? place : (place + 1) % REFILL_PLACES;
    }
    return sent;
}

/* Each slot gets another try, because what it has waited for may have come. */
static void renew_turns(struct refills *refills)
{
    refills->loading.idle = refills->urgent.idle = 0;
    refills->by_risk[RISK_HIGH].idle = refills->by_risk[RISK_LOW].idle = 0;
}

static void begin_round(struct worker *worker, uint64_t now_us, uint64_t busy_us)
{
    struct refills *refills = worker->refills;
    const bool has_rested = !refill_pace_allows(&refills->pace, RISK_HIGH);
    const struct refill_load load = {.now_us = now_us,
                                     .busy_us = stat_read(&worker->stats.busy_us) + busy_us,
                                     .turn_us = busy_us,
                                     .has_clients = has_clients(worker, now_us)};
    count_allowance(worker, now_us);
    refill_pace_begin_round(&refills->pace, &load);
    if (has_rested && refill_pace_allows(&refills->pace, RISK_HIGH)) {
        renew_turns(refills);
    }
}

/* True if the refill of another slot of that risk may begin. */
static bool may_begin(const struct worker *worker, enum refill_risk risk)
{
    const struct refills *refills = worker->refills;
    return has_turn(&refills->by_risk[risk]) && refills->allowance > 0 &&
           refill_pace_allows(&refills->pace, risk) && !ledger_is_behind(&worker->node->ledger);
}

/* Returns how many bytes it has sent. */
static uint64_t send_round(struct worker *worker)
{
    struct refills *refills = worker->refills;
    const uint64_t limit = refill_pace_round_bytes(&refills->pace);
    uint64_t sent = send_some(worker, &refills->loading, limit);
    if (sent < limit) {
        sent += send_some(worker, &refills->urgent, limit - sent);
    }
    if (sent < limit && may_begin(worker, RISK_HIGH)) {
        sent += send_some(worker, &refills->by_risk[RISK_HIGH], limit - sent);
    }
    if (sent < limit && may_begin(worker, RISK_LOW)) {
        sent += send_some(worker, &refills->by_risk[RISK_LOW], limit - sent);
    }
    return sent;
}

static void note_left(struct refills *refills, uint64_t now_us)
{
    const uint32_t left = refills->pending.count;
    if (left > atomic_load_explicit(&refills->left, memory_order_relaxed)) {
        refills->began_count = left;
        refills->began_us = now_us;
    }
    const uint64_t done = refills->began_count - left;
    const uint64_t left_us = done == 0 ? 0 : (now_us - refills->began_us) / done * left;
    atomic_store_explicit(&refills->left, left, memory_order_relaxed);
    atomic_store_explicit(&refills->seconds_left, (uint32_t)((left_us + 999999) / 1000000),
                          memory_order_relaxed);
}

uint64_t refills_data_bytes(const struct node *node)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < node->worker_count; i++) {
        bytes += stat_read(&node->workers[i]->refills->data_bytes);
    }
    return bytes;
}

struct refills_left refills_left(const struct node *node)
{
    struct refills_left all = {0};
    for (unsigned i = 0; i < node->worker_count; i++) {
        const struct refills *refills = node->workers[i]->refills;
        const uint32_t seconds = atomic_load_explicit(&refills->seconds_left, memory_order_relaxed);
        all.slots += atomic_load_explicit(&refills->left, memory_order_relaxed);
        all.seconds = seconds > all.seconds ? seconds : all.seconds;
    }
    return all;
}

void refills_step(struct worker *worker, uint64_t busy_us)
{
    struct refills *refills = worker->refills;
    refills->again = false;
    if (!refills_wanted(refills)) {
        return;
    }
    uint64_t now_us = clock_monotonic_us();
    bool looks = take_marked(worker);
    if (looks) {
        refill_pace_note_slots(&refills->pace, now_us);
    }
    begin_round(worker, now_us, busy_us);
    uint64_t sent = 0;
    if (refills->awaited != NULL) {
        sent = step_slot(worker, refills->awaited->copy.index / worker->node->worker_count, true);
    }
    if (now_us >= refills->look_at_us || atomic_load(&worker->view_came)) {
        look_at(worker, &refills->waiting);
        /* While the node loads its files all slots wait, and the loader needs their locks. */
        const bool loads = atomic_load(&worker->node->disk.is_recovering);
        refills->look_at_us = now_us + (loads ? LOOK_WHILE_LOADING_US : LOOK_US);
        looks = true;
    }
    if (looks || worker->acks_arrived) {
        renew_turns(refills);
    }
    sent += send_round(worker);
    if (sent > 0) {
        worker->has_refilled = true;
        refill_pace_end_round(&refills->pace, clock_monotonic_us());
    }
    note_left(refills, now_us);
    const bool others_go_on =
        has_turn(&refills->urgent) || may_begin(worker, RISK_HIGH) || may_begin(worker, RISK_LOW);
    refills->again =
        has_turn(&refills->loading) || (others_go_on && refills->loading.count < LOADING_MAX);
}
