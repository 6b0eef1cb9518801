#include "node/core/ledger.h"

#include "base/list.h"
#include "node/core/excess.h"
#include "node/core/worker.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"

#include <assert.h>

#define REQUESTS_PERCENT 30 /* of --memory, for each account of requests */
#define BUFFERS_PERCENT 15
#define ALLOWANCE_PERCENT 2
#define SMALL_SHARE 64    /* of --memory: before a larger allocation, always measure */
#define MEASURE_SHARE 256 /* measure again after so small a part of --memory was filled, */
#define MEASURE_US 2000   /* or after so long */
/* Keys and values get at least this part of --memory, whatever the rest of the process uses. */
#define DATA_SHARE_MIN 8

uint64_t ledger_mark(const struct node *node, enum memory_mark mark)
{
    return atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed) * mark / 100;
}

uint64_t ledger_data_part(uint64_t resident, const _Atomic int64_t *overhead)
{
    const int64_t left = (int64_t)resident - atomic_load_explicit(overhead, memory_order_relaxed);
    const int64_t least = (int64_t)(resident / DATA_SHARE_MIN);
    return (uint64_t)(left > least ? left : least);
}

bool ledger_is_full(struct node *node)
{
    struct ledger *ledger = &node->ledger;
    const uint64_t mark = ledger_mark(node, MARK_FULL);
    const int64_t kept = mark == 0 ? 0 : node_kept_memory(node);
    const bool is_full = mark != 0 && kept > (int64_t)ledger_data_part(mark, &ledger->overhead);
    const uint64_t bytes = is_full ? (uint64_t)kept : 0;
    uint64_t before = atomic_load_explicit(&ledger->full_bytes, memory_order_relaxed);
    if (TORC_UNLIKELY(before == 0 ? is_full : bytes < before) &&
        atomic_compare_exchange_strong(&ledger->full_bytes, &before, bytes) &&
        is_full != (before != 0)) {
        atomic_fetch_add(&ledger->full_count, is_full ? 1 : -1);
        workers_look_again(node);
    }
    return is_full;
}

/* ---- the resident size ---- */

uint64_t ledger_measure(struct node *node)
{
    struct ledger *ledger = &node->ledger;
    const uint64_t most = ledger_mark(node, MARK_FULL);
    atomic_store(&ledger->filled_since, 0);
    uint64_t resident = allocator_resident_bytes();
    if (most != 0 && resident > most && resident > atomic_load(&ledger->settled) &&
        allocator_is_known()) {
        allocator_purge(); /* a burst frees its buffers faster than the workers tick */
        resident = allocator_resident_bytes();
    }
    atomic_store(&ledger->resident, resident);
    atomic_store(&ledger->resident_at_us, clock_monotonic_us());
    const bool is_above = most != 0 && resident > most && allocator_is_known();
    if (is_above != ledger_is_under_pressure(ledger)) {
        atomic_store(&ledger->under_pressure, is_above);
    }
    return resident;
}

void ledger_grow(struct node *node, uint64_t bytes)
{
    const uint64_t most = ledger_mark(node, MARK_FULL);
    if (most != 0 &&
        atomic_fetch_add(&node->ledger.filled_since, bytes) + bytes > most / MEASURE_SHARE) {
        (void)ledger_measure(node);
    }
}

/* The resident size before allocating `step` bytes. Measuring takes a system call, so small steps
 * in quick succession share one. */
static uint64_t resident_before(struct node *node, uint64_t step)
{
    struct ledger *ledger = &node->ledger;
    if (step > ledger_mark(node, MARK_FULL) / SMALL_SHARE ||
        clock_monotonic_us() > atomic_load(&ledger->resident_at_us) + MEASURE_US) {
        return ledger_measure(node);
    }
    return atomic_load(&ledger->resident) + atomic_load(&ledger->filled_since);
}

bool ledger_has_room(struct node *node, uint64_t bytes)
{
    return resident_before(node, bytes) + bytes <= ledger_mark(node, MARK_FULL);
}

/* ---- quotas ---- */

uint64_t ledger_buffers_max(const struct node *node)
{
    return ledger_mark(node, MARK_LIMIT) / 100 * BUFFERS_PERCENT;
}

uint64_t ledger_allowance(const struct node *node)
{
    const uint64_t limit = ledger_mark(node, MARK_LIMIT);
    if (limit == 0) {
        return UINT64_MAX;
    }
    const int64_t excess = excess_of_all(node, limit);
    return (excess < 0 ? (uint64_t)-excess : 0) + limit / 100 * ALLOWANCE_PERCENT;
}

/* Nothing is evicted for a size that a client merely announces. So buffers get only memory that is
 * free and not reserved. */
static uint64_t buffers_quota(struct node *node)
{
    const struct ledger *ledger = &node->ledger;
    const uint64_t balance = ledger_balance(ledger, ACCOUNT_CLIENT_BUFFERS);
    const uint64_t reserved =
        balance + ledger_requests(ledger) + ledger_balance(ledger, ACCOUNT_EFFECTS) +
        ledger_balance(ledger, ACCOUNT_REFILLS) + ledger_balance(ledger, ACCOUNT_COPIES);
    const uint64_t filled = atomic_load(&ledger->filled);
    const uint64_t taken = resident_before(node, 0) + (reserved > filled ? reserved - filled : 0);
    const uint64_t mark = ledger_mark(node, MARK_FULL);
    const uint64_t most = balance + (mark > taken ? mark - taken : 0);
    return most < ledger_buffers_max(node) ? most : ledger_buffers_max(node);
}

/* The limit on all reservations of an account together. One reservation may overdraw it. */
static uint64_t quota(struct node *node, enum account account)
{
    switch (account) {
    case ACCOUNT_CLIENT_BUFFERS: return buffers_quota(node);
    case ACCOUNT_CLIENT_REQUESTS:
    case ACCOUNT_PEER_REQUESTS: return ledger_mark(node, MARK_LIMIT) / 100 * REQUESTS_PERCENT;
    case ACCOUNT_COPIES: return 0; /* one at a time: two would count on the same room */
    default: return UINT64_MAX;    /* a primary has made room for its effects */
    }
}

/* ---- turns; the ledger's lock is held ---- */

static void leave_queue_locked(struct ledger *ledger, struct ledger_waiter *waiter)
{
    if (waiter->is_queued) {
        struct ledger_account *account = &ledger->accounts[waiter->account];
        LIST_REMOVE(account->queue, waiter, next, previous);
        atomic_store(&account->has_queue, account->queue != NULL);
        waiter->is_queued = false;
    }
}

/* A reservation that holds bytes already goes before all others, and the first of them may
 * overdraw. So holders can never all be waiting for each other. A new reservation may overdraw if
 * the account is empty. Stalled clients may keep their buffers, so for buffers it is enough that
 * the account is within its maximum. */
static bool take_turn_locked(struct node *node, enum account name, struct reservation *reservation,
                             uint64_t more, uint64_t most, const struct ledger_waiter *waiter)
{
    struct ledger_account *account = &node->ledger.accounts[name];
    const uint64_t balance = atomic_load(&account->bytes);
    const bool has_begun = reservation->bytes > 0;
    if (!has_begun && account->queue != NULL && account->queue != waiter) {
        return false;
    }
    if (balance + more <= most || reservation->overdraws) {
        return true;
    }
    const uint64_t kept_max = name == ACCOUNT_CLIENT_BUFFERS ? ledger_buffers_max(node) : 0;
    if (account->is_overdrawn || !(has_begun || balance <= kept_max)) {
        return false;
    }
    account->is_overdrawn = reservation->overdraws = true;
    return true;
}

/* ---- reservations ---- */

bool ledger_reserve(struct node *node, struct reservation *reservation, enum account account,
                    uint64_t bytes, struct ledger_waiter *waiter)
{
    assert(reservation->bytes == 0 || reservation->account == account);
    assert(!waiter->is_queued || waiter->account == account);
    struct ledger *ledger = &node->ledger;
    struct ledger_account *entry = &ledger->accounts[account];
    const uint64_t more = bytes > reservation->bytes ? bytes - reservation->bytes : 0;
    if (more == 0 && !waiter->is_queued) {
        return true;
    }
    const uint64_t most = quota(node, account);
    spin_lock(&ledger->lock);
    const bool has_turn =
        more == 0 || take_turn_locked(node, account, reservation, more, most, waiter);
    if (has_turn) {
        leave_queue_locked(ledger, waiter);
        atomic_fetch_add(&entry->bytes, more);
        reservation->account = account;
        reservation->bytes += more;
    } else if (!waiter->is_queued) {
        waiter->is_queued = true;
        waiter->account = account;
        LIST_APPEND(entry->queue, waiter, next, previous);
        atomic_store(&entry->has_queue, true);
    }
    spin_unlock(&ledger->lock);
    if (!has_turn) {
        (void)ledger_wait(node, waiter);
    }
    return has_turn;
}

void ledger_enter(struct node *node, enum account account, int64_t bytes)
{
    atomic_fetch_add_explicit(&node->ledger.accounts[account].bytes, (uint64_t)bytes,
                              memory_order_relaxed);
}

void ledger_adopt(struct node *node, struct reservation *reservation, enum account account,
                  uint64_t bytes)
{
    if (reservation->bytes == 0 && ledger_mark(node, MARK_LIMIT) != 0) {
        *reservation = (struct reservation){.account = account, .bytes = bytes, .filled = bytes};
        ledger_enter(node, account, (int64_t)bytes);
        atomic_fetch_add(&node->ledger.filled, bytes);
    }
}

void ledger_fill(struct node *node, struct reservation *reservation, uint64_t bytes)
{
    if (reservation->bytes > 0) {
        reservation->filled += bytes;
        atomic_fetch_add(&node->ledger.filled, bytes);
        if (reservation->account == ACCOUNT_CLIENT_BUFFERS) {
            atomic_fetch_add(&node->ledger.buffered, bytes);
        }
    }
    ledger_grow(node, bytes);
}

struct reservation ledger_split(struct reservation *reservation, uint64_t bytes)
{
    struct reservation part = *reservation;
    part.bytes = bytes < reservation->bytes ? bytes : reservation->bytes;
    part.filled = part.bytes < reservation->bytes && bytes < reservation->filled
                      ? bytes
                      : reservation->filled;
    reservation->bytes -= part.bytes;
    reservation->filled -= part.filled;
    reservation->overdraws = false;
    return part;
}

static void give_back(struct node *node, struct reservation *reservation, uint64_t bytes)
{
    struct ledger *ledger = &node->ledger;
    struct ledger_account *account = &ledger->accounts[reservation->account];
    spin_lock(&ledger->lock);
    const uint64_t before = atomic_fetch_sub(&account->bytes, bytes);
    assert(before >= bytes);
    account->is_overdrawn = account->is_overdrawn && !reservation->overdraws;
    const bool has_next = account->queue != NULL;
    spin_unlock(&ledger->lock);
    reservation->bytes -= bytes;
    reservation->overdraws = false;
    if (has_next) {
        workers_look_again(node);
    }
}

void ledger_yield(struct node *node, struct reservation *reservation)
{
    assert(reservation->filled > 0);
    const uint64_t unfilled =
        reservation->bytes > reservation->filled ? reservation->bytes - reservation->filled : 0;
    if (unfilled > 0 || reservation->overdraws) {
        give_back(node, reservation, unfilled);
    }
}

void ledger_release(struct node *node, struct reservation *reservation)
{
    if (reservation->bytes == 0) {
        return;
    }
    atomic_fetch_sub(&node->ledger.filled, reservation->filled);
    if (reservation->account == ACCOUNT_CLIENT_BUFFERS) {
        atomic_fetch_sub(&node->ledger.buffered, reservation->filled);
    }
    give_back(node, reservation, reservation->bytes);
    *reservation = (struct reservation){0};
}

/* ---- waiting for room ---- */

uint64_t ledger_wait(struct node *node, struct ledger_waiter *waiter)
{
    const uint64_t now_ms = clock_monotonic_ms();
    atomic_store_explicit(&node->ledger.is_lenient, false, memory_order_relaxed);
    if (waiter->since_ms == 0) {
        waiter->since_ms = now_ms;
        if (atomic_fetch_add(&node->ledger.waiters, 1) == 0) {
            workers_look_again(node);
        }
    }
    return now_ms - waiter->since_ms;
}

void ledger_stop_waiting(struct node *node, struct ledger_waiter *waiter)
{
    if (waiter->is_queued) {
        spin_lock(&node->ledger.lock);
        leave_queue_locked(&node->ledger, waiter);
        spin_unlock(&node->ledger.lock);
    }
    if (waiter->since_ms != 0) {
        waiter->since_ms = 0;
        atomic_fetch_sub(&node->ledger.waiters, 1);
    }
}
