#include "node/core/ledger.h"

#include "base/list.h"
#include "node/core/worker.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"

#include <assert.h>

#define REQUESTS_PERCENT 30 /* of --memory, for each account of requests */
#define SMALL_SHARE 64      /* of --memory: larger steps are measured one by one */
#define MEASURE_SHARE 256   /* measure again after so small a part of --memory was filled, */
#define MEASURE_US 2000     /* or after so long */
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

/* What the reservations of an account may have together. One of them may overdraw it. */
static uint64_t quota(const struct node *node, enum account account)
{
    switch (account) {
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
        LIST_REMOVE(ledger->accounts[waiter->account].queue, waiter, next, previous);
        waiter->is_queued = false;
    }
}

/* A reservation that has begun goes before all others, and the first such may overdraw: so those
 * that hold bytes never all wait for each other. */
static bool take_turn_locked(struct ledger_account *account, struct reservation *reservation,
                             uint64_t more, uint64_t most, const struct ledger_waiter *waiter)
{
    const uint64_t balance = atomic_load(&account->bytes);
    const bool has_begun = reservation->bytes > 0;
    if (!has_begun && account->queue != NULL && account->queue != waiter) {
        return false;
    }
    if (balance + more <= most || reservation->overdraws) {
        return true;
    }
    if (account->is_overdrawn || !(has_begun || balance == 0)) {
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
    spin_lock(&ledger->lock);
    const bool has_turn =
        more == 0 || take_turn_locked(entry, reservation, more, quota(node, account), waiter);
    if (has_turn) {
        leave_queue_locked(ledger, waiter);
        atomic_fetch_add(&entry->bytes, more);
        reservation->account = account;
        reservation->bytes += more;
    } else if (!waiter->is_queued) {
        waiter->is_queued = true;
        waiter->account = account;
        LIST_APPEND(entry->queue, waiter, next, previous);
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
        atomic_fetch_add(&node->ledger.filled_since, bytes);
    }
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

void ledger_release(struct node *node, struct reservation *reservation)
{
    if (reservation->bytes == 0) {
        return;
    }
    struct ledger *ledger = &node->ledger;
    struct ledger_account *account = &ledger->accounts[reservation->account];
    spin_lock(&ledger->lock);
    const uint64_t before = atomic_fetch_sub(&account->bytes, reservation->bytes);
    assert(before >= reservation->bytes);
    account->is_overdrawn = account->is_overdrawn && !reservation->overdraws;
    const bool has_next = account->queue != NULL;
    spin_unlock(&ledger->lock);
    atomic_fetch_sub(&ledger->filled, reservation->filled);
    *reservation = (struct reservation){0};
    if (has_next) {
        workers_look_again(node);
    }
}

/* ---- waiting for room ---- */

bool ledger_has_room(struct node *node, uint64_t bytes)
{
    struct ledger *ledger = &node->ledger;
    const uint64_t most = ledger_mark(node, MARK_FULL);
    const uint64_t now_us = clock_monotonic_us();
    /* Measuring takes a system call. Small steps in quick succession share one. */
    if (bytes > most / SMALL_SHARE || atomic_load(&ledger->filled_since) > most / MEASURE_SHARE ||
        now_us > atomic_load(&ledger->resident_at_us) + MEASURE_US) {
        atomic_store(&ledger->filled_since, 0);
        atomic_store(&ledger->resident, allocator_resident_bytes());
        atomic_store(&ledger->resident_at_us, now_us);
    }
    return atomic_load(&ledger->resident) + atomic_load(&ledger->filled_since) + bytes <= most;
}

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
