#include "node/core/budget.h"

#include "base/linked_list.h"

#include <assert.h>

#define DATA_SHARE_MIN 8   /* keys get at least 1/8 of --memory, whatever the overhead */
#define UNDER_SHARE_MAX 16 /* the overhead may be below 0 by 1/16 of --memory */
#define SINGLE_PERCENT 80  /* of the led slots' part: limit for one request or allocation */
/* Of the led slots' part. The promise is a sixteenth, and work also raises the overhead a little.
 */
#define SPARE_SHARE 20
#define ALLOWANCE_PERCENT 2
#define VICTIM_TIMES 4 /* no value is evicted for a need of less than a quarter of its size */

#define OVERHEAD_MS 1600 /* the overhead is an average over about so long */
#define BURST_MS 20      /* less than the shortest lease: many clients may share the connection */
#define INSIDE_MS 3000   /* the waiter holds up a slot or a link */
#define REPLY_MS 10000   /* a reply that gave up would exceed the limit, so it waits longer */
#define DOOR_MS 30000    /* the waiter holds up only itself */
#define STARVING_MS 500
#define EFFECT_BYTES_PER_MS 4096 /* a node makes room much faster than this */

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int64_t watermark(const struct books *books, enum watermark percent)
{
    return budget_watermark(books->limit, percent);
}

/* How far the watermark is above --memory. */
static int64_t margin(const struct books *books, enum watermark percent)
{
    return watermark(books, percent) - books->limit;
}

/* ---- sums ---- */

static int64_t sum(const struct books *books, enum account first, enum account end)
{
    int64_t bytes = 0;
    for (enum account account = first; account < end; account++) {
        assert(books->balance[account] >= 0);
        bytes += books->balance[account];
    }
    return bytes;
}

/* Clients' buffers live in the margin. Evicting for them would admit more of them, and so evict
 * ever more. */
static int64_t buffers_in_margin(const struct books *books)
{
    return smaller(books->balance[ACCOUNT_CLIENT_BUFFERS], margin(books, WATERMARK_FULL));
}

/* So does working memory, which must not get the writes of others refused. */
static int64_t work_in_margin(const struct books *books)
{
    return smaller(books->balance[ACCOUNT_WORK], margin(books, WATERMARK_FULL));
}

/* What primaries are sending, and will become copied slots. */
static int64_t arriving(const struct books *books)
{
    return books->balance[ACCOUNT_EFFECTS] + books->balance[ACCOUNT_REFILLS];
}

/* Requests and replies, whose bytes will be free again soon. */
static int64_t passing(const struct books *books)
{
    return sum(books, 0, ACCOUNT_SNAPSHOT) - arriving(books) - buffers_in_margin(books) -
           work_in_margin(books);
}

/* Overhead that is new, such as that of a script's strings, or of many new connections. */
static int64_t spike(const struct books *books)
{
    return larger(books->overhead_now - books->unused - books->overhead, 0);
}

int64_t budget_allowance(int64_t limit)
{
    return limit / 100 * ALLOWANCE_PERCENT;
}

int64_t budget_taken(const struct books *books)
{
    return books->kept + books->freeing + sum(books, 0, ACCOUNTS) + books->overhead_now;
}

/* What will be taken after freeing and compaction, without the accounts that cost no key. A copy
 * is left out too: once it is made it shows in overhead_now, or in `kept`. */
static int64_t lasting(const struct books *books)
{
    return books->kept + sum(books, ACCOUNT_EFFECTS, ACCOUNT_SNAPSHOT) + books->overhead_now -
           books->unused;
}

/* ---- keys ---- */

int64_t budget_room_for_keys(int64_t size, int64_t overhead)
{
    return larger(size - overhead, size / DATA_SHARE_MIN);
}

int64_t budget_data_part(const struct books *books, enum watermark percent)
{
    return budget_room_for_keys(watermark(books, percent), books->overhead);
}

static int64_t with_some_keys(int64_t value)
{
    return value + value / 16;
}

/* Evicting for a large value raises the overhead for some seconds, and that must not get the value
 * itself evicted. So the newest large value may use the margin. */
static int64_t led_part(const struct books *books, enum watermark percent, int64_t permille)
{
    const int64_t part = budget_data_part(books, percent) / 1000 * permille;
    const int64_t large = with_some_keys(books->newest_large);
    return large > part + margin(books, WATERMARK_FULL) ? part : larger(part, large);
}

/* The watermark for keys that the node has already. */
static enum watermark standing_watermark(const struct books *books)
{
    return !books->is_lenient         ? WATERMARK_LIMIT
           : books->stock.awaited > 0 ? WATERMARK_BUSY
                                      : WATERMARK_FULL;
}

static int64_t standing_part(const struct books *books)
{
    const struct stock *stock = &books->stock;
    return led_part(books, standing_watermark(books),
                    larger(stock->led_permille, books->is_lenient ? stock->final_permille : 0));
}

static int64_t share(const struct books *books, bool may_pass)
{
    return larger(books->stock.led_permille, may_pass ? books->stock.even_permille : 0);
}

/* By how much the copied slots exceed their part. Negative: they leave so much free. */
static int64_t copied_excess(const struct books *books, bool may_pass)
{
    return books->kept - books->led -
           budget_data_part(books, WATERMARK_LIMIT) / 1000 * (1000 - share(books, may_pass));
}

/* By how much all slots, and those that are arriving, exceed the watermark. */
static int64_t slots_excess(const struct books *books, enum watermark percent)
{
    return books->kept + arriving(books) - budget_data_part(books, percent);
}

/* True if slots or the keys of a group are to arrive. */
static bool awaits_keys(const struct books *books)
{
    const struct stock *stock = &books->stock;
    return stock->gains_slots || stock->keys_move || stock->awaited + stock->missing > 0;
}

/* Without eviction, keys that have entered the margin stay there. On top come the write that has
 * made the node full, a large reply, and the overhead that a node gains once it is under load. So
 * new overhead counts at once, and only arriving slots and indexes may use the margin. */
static int64_t full_part(const struct books *books)
{
    if (books->may_evict || awaits_keys(books)) {
        return budget_data_part(books, WATERMARK_FULL);
    }
    const int64_t overhead = books->overhead + smaller(spike(books), margin(books, WATERMARK_FULL));
    return budget_room_for_keys(watermark(books, WATERMARK_OVER), overhead);
}

struct key_limits budget_key_limits(const struct books *books)
{
    if (books->limit == 0) {
        return (struct key_limits){INT64_MAX, INT64_MAX, INT64_MAX,
                                   INT64_MAX, INT64_MAX, INT64_MAX};
    }
    assert(books->stock.led_permille <= 1000);
    const int64_t unused = larger(-copied_excess(books, false), 0);
    /* While moving keys exist twice, the led slots borrow what the copied slots do not use. */
    const int64_t borrowed = books->stock.keys_move ? larger(unused - arriving(books), 0) : 0;
    const int64_t led = led_part(books, WATERMARK_LIMIT, books->stock.led_permille) + borrowed;
    const int64_t crowd = passing(books) + books->balance[ACCOUNT_EFFECTS] - (unused - borrowed);
    /* The led slots may exceed their part while all slots fit: slots that were taken over were
     * sized by another node's limit. But slots that are to come need their room. */
    const int64_t fitting = books->led - slots_excess(books, standing_watermark(books));
    return (struct key_limits){
        .crowded = led - larger(crowd, 0),
        .led = led,
        .idle = larger(standing_part(books), books->stock.awaited > 0 ? 0 : fitting),
        .all = budget_data_part(books, WATERMARK_LIMIT) - passing(books) - arriving(books),
        .full = full_part(books),
        .indexed = budget_data_part(books, WATERMARK_FULL)};
}

int64_t budget_request_max(const struct books *books, bool may_pass)
{
    return books->limit / 1000 * share(books, may_pass) / 100 * SINGLE_PERCENT;
}

bool budget_never_holds(const struct books *books, int64_t size, int64_t block, bool may_pass)
{
    assert(block >= size);
    const int64_t part = budget_data_part(books, WATERMARK_LIMIT) / 1000 * share(books, may_pass);
    return books->limit != 0 &&
           (size > budget_request_max(books, may_pass) ||
            (books->may_evict && with_some_keys(block) > part + margin(books, WATERMARK_FULL)));
}

int64_t budget_average_overhead(const struct books *books, int64_t passed_ms)
{
    assert(passed_ms >= 0);
    /* Unused pages are no overhead: more evictions would only create more of them. And the
     * allocator counts a large value as up to a quarter larger than it is. Work is counted late,
     * and is freed into caches: as overhead, that would move the line of the spare keys. */
    const int64_t passing_bytes =
        books->balance[ACCOUNT_COPIES] + smaller(books->recent_work, margin(books, WATERMARK_FULL));
    int64_t now = books->overhead_now - books->unused;
    now = now > books->overhead ? larger(now - passing_bytes, books->overhead)
                                : larger(now, -books->limit / UNDER_SHARE_MAX);
    if (books->overhead == 0) {
        return now;
    }
    if (books->limit != 0) {
        /* A spike raises the average only slowly. Moving slots takes buffers for a while, which
         * raise it only as far as they exceed WATERMARK_FULL. Without eviction, no write
         * may come to end the lenience. */
        const bool moves = books->is_lenient && (books->may_evict || awaits_keys(books)) &&
                           (books->stock.awaited > 0 ||
                            slots_excess(books, WATERMARK_LIMIT) > -margin(books, WATERMARK_FULL));
        const int64_t beyond = larger(lasting(books) - watermark(books, WATERMARK_FULL), 0);
        now = smaller(now, books->overhead + (moves ? beyond : margin(books, WATERMARK_FULL)));
    }
    return books->overhead +
           (now - books->overhead) * smaller(passed_ms, OVERHEAD_MS) / OVERHEAD_MS;
}

/* ---- slots that arrive ---- */

/* A syncing node may have been full when it went down, and must still get back all its slots. So it
 * may go a little beyond WATERMARK_FULL, or beyond the size of its old copies if that is larger. */
int64_t budget_credit(const struct books *books)
{
    const bool is_syncing = books->stock.missing > 0;
    if (books->limit == 0 || (books->stock.awaited == 0 && !is_syncing)) {
        return INT64_MAX;
    }
    int64_t free = -slots_excess(books, WATERMARK_FULL) - passing(books);
    /* The average overhead lags behind a refill. */
    const int64_t most = watermark(books, is_syncing ? WATERMARK_FULL : WATERMARK_STREAMS);
    free = smaller(free, most - budget_taken(books));
    if (is_syncing) {
        free = books->full_bytes == 0 ? free : books->full_bytes - books->kept;
        free += margin(books, WATERMARK_OVER);
    } else if (books->stock.led_permille == 0) {
        /* Its first slots to lead will bring the overhead of streams and of eviction. */
        free = smaller(free, most - margin(books, WATERMARK_OVER) - budget_taken(books));
    }
    return larger(free, 0);
}

int64_t budget_refills_lack(const struct books *books)
{
    /* Allow for measuring errors: a node that was full must get back all the slots that it had. */
    return slots_excess(books, WATERMARK_FULL) + passing(books) - margin(books, WATERMARK_OVER);
}

/* What the primaries must evict if the node exceeds --memory although its led slots are within
 * their part. Both estimates of the overhead must say so, since each is wrong at times. */
static int64_t copied_lack(const struct books *books)
{
    const enum watermark standing = standing_watermark(books);
    const int64_t fallen = larger(books->overhead - (books->overhead_now - books->unused), 0);
    const int64_t lack = slots_excess(books, standing) +
                         (books->refused > 0 ? books->refused : -fallen) -
                         larger(books->led - standing_part(books), 0);
    /* A syncing node needs more room until it has all of its slots. */
    if (books->stock.missing > 0 &&
        (books->refused > 0 || (books->full_bytes > 0 && budget_credit(books) == 0))) {
        return larger(lack, margin(books, WATERMARK_FULL));
    }
    /* Slots that are moving away will be freed anyway. While there are writes, they may use the
     * margin. Without writes, credits keep the node below WATERMARK_FULL. */
    const int64_t leaving = books->is_lenient
                                ? books->stock.leaving
                                : smaller(books->stock.leaving, margin(books, WATERMARK_FULL));
    return lack > margin(books, WATERMARK_OVER) + leaving ? lack : 0;
}

/* ---- one waiter ---- */

int64_t budget_bound(int64_t limit, enum account account)
{
    switch (account) {
    case ACCOUNT_PEER_REQUESTS:
    case ACCOUNT_CLIENT_REQUESTS: return limit / 100 * 30;
    case ACCOUNT_INPUT: return limit / 100 * 25;
    case ACCOUNT_CLIENT_BUFFERS: return limit / 100 * 15;
    default: return INT64_MAX; /* bounded by the number of helpers, links and streams */
    }
}

/* What the waiter has in its account already. */
static int64_t held_by(const struct budget_waiter *waiter)
{
    return waiter->grows ? waiter->need.bytes - waiter->more : 0;
}

/* A request that has begun to arrive may grow while the others in its account are within the bound.
 * So the one that grew last can always go on, and requests never all wait for each other. */
static bool is_within_bound(const struct books *books, const struct budget_waiter *waiter)
{
    const enum account account = waiter->need.account;
    const int64_t balance = books->balance[account];
    const int64_t counted = waiter->grows ? -held_by(waiter) : waiter->more;
    return balance == 0 || balance + counted <= budget_bound(books->limit, account);
}

static int64_t evictable_here(const struct books *books, const struct need *need)
{
    const int64_t part = led_part(books, WATERMARK_LIMIT, books->stock.led_permille);
    const int64_t kept = larger(books->stock.protected_led + need->spared,
                                need->is_work ? part - part / SPARE_SHARE : 0);
    return books->may_evict ? larger(books->led - kept, 0) : 0;
}

static int64_t spare_keys(const struct books *books)
{
    return evictable_here(books, &(struct need){.is_work = true});
}

static int64_t evictable_elsewhere(const struct books *books, const struct need *need)
{
    const int64_t copied = books->kept - books->led - books->stock.protected_copied;
    const int64_t bytes = need->may_ask ? copied : smaller(copied, copied_excess(books, true));
    return books->may_evict && books->may_ask && !need->is_work ? larger(bytes, 0) : 0;
}

bool budget_work_fits(const struct books *books, int64_t bytes)
{
    const int64_t taken =
        books->kept + books->overhead + sum(books, ACCOUNT_EFFECTS, ACCOUNT_SNAPSHOT);
    return books->limit == 0 ||
           taken - spare_keys(books) + bytes <= watermark(books, WATERMARK_FULL);
}

bool budget_could_fit(const struct books *books, struct need need)
{
    const int64_t evictable = evictable_here(books, &need) + evictable_elsewhere(books, &need);
    const int64_t overhead = smaller(books->overhead, books->overhead_now - books->unused);
    return books->limit == 0 ||
           books->kept - evictable + overhead + larger(need.peak, need.bytes) <=
               watermark(books, WATERMARK_FULL);
}

static bool awaits_replies(const struct books *books, const struct need *need)
{
    const int64_t outgoing = need->is_local ? books->balance[ACCOUNT_OUTGOING] : 0;
    return need->is_reply &&
           books->balance[ACCOUNT_REPLIES] + outgoing > margin(books, WATERMARK_OVER);
}

/* The bytes that may not be freed while the waiter waits: its own, and of those behind it. In a
 * full cluster also those of our clients, whose requests may wait at the waiter's node in the same
 * way. */
static int64_t held_up_by(const struct books *books, const struct budget_waiter *waiter)
{
    const bool is_mutual = waiter->need.account == ACCOUNT_PEER_REQUESTS && !books->may_evict &&
                           slots_excess(books, WATERMARK_LIMIT) + waiter->need.bytes > 0;
    int64_t bytes = is_mutual ? sum(books, ACCOUNT_CLIENT_REQUESTS, ACCOUNT_BURSTS) : 0;
    for (const struct budget_waiter *at = waiter; at != NULL; at = at->next) {
        /* One that grows has its own turn. Without eviction, it may be waiting for this one. */
        const bool goes_on = at != waiter && at->grows && books->may_evict;
        bytes += goes_on ? 0 : at->need.bytes - at->more;
    }
    return bytes;
}

/* For a waiter that lacks `lack` bytes more than eviction can free. `ahead`: bytes that earlier
 * waiters are about to get. */
static enum room_verdict without_room(const struct books *books, const struct budget_waiter *waiter,
                                      int64_t lack, int64_t ahead)
{
    const struct need *need = &waiter->need;
    const bool others_end = !waiter->grows && books->balance[need->account] > 0;
    if (need->account == ACCOUNT_INPUT || awaits_replies(books, need) || others_end ||
        lack <= ahead) {
        return VERDICT_WAIT;
    }
    if (need->certain || need->account == ACCOUNT_CLIENT_BUFFERS) {
        return VERDICT_GRANT; /* one buffer at a time, so that a long DEL gets through */
    }
    if (need->account == ACCOUNT_COPIES) {
        return VERDICT_REFUSE; /* only an admission point waits for requests to end */
    }
    const int64_t ending =
        sum(books, 0, ACCOUNT_SNAPSHOT) + spike(books) + ahead - held_up_by(books, waiter);
    return lack <= ending || (books->may_evict && books->has_busy_slots) ? VERDICT_WAIT
                                                                         : VERDICT_REFUSE;
}

/* True if the waiter has begun a copy that cannot be refused, such as a peer's response, and only
 * copies are passing. Their room becomes free only when they go on. */
static bool awaits_only_itself(const struct books *books, const struct budget_waiter *waiter)
{
    const int64_t others = passing(books) + books->freeing - books->balance[ACCOUNT_COPIES];
    return waiter->need.account == ACCOUNT_COPIES && waiter->need.certain && waiter->grows &&
           others <= margin(books, WATERMARK_OVER);
}

/* A review under way. */
struct pass {
    struct review review;
    struct room_plan plan;
    int64_t elsewhere; /* bytes that primaries are to evict */
    int64_t effects;   /* the part of plan.wanted that the primaries have stored already */
};

static void plan_eviction(const struct books *books, struct pass *pass,
                          const struct budget_waiter *waiter, int64_t bytes, int64_t here)
{
    pass->plan.wanted += waiter->more;
    pass->effects += waiter->need.account == ACCOUNT_EFFECTS ? waiter->more : 0;
    pass->plan.evict = larger(pass->plan.evict, smaller(bytes, here));
    if (!waiter->need.is_work &&
        bytes - here > margin(books, WATERMARK_FULL) - margin(books, WATERMARK_BUSY)) {
        pass->elsewhere = larger(pass->elsewhere, bytes - here);
    }
}

/* A primary evicts before it reads a large value, so that its replicas have room too. */
static int64_t led_lack(const struct books *books, const struct budget_waiter *waiter)
{
    const struct need *need = &waiter->need;
    const int64_t coming = books->balance[need->account] - held_by(waiter) + need->bytes;
    const int64_t excess = books->led + coming - budget_key_limits(books).led;
    return smaller(excess, evictable_here(books, need)) - margin(books, WATERMARK_OVER);
}

/* The estimate may be a little off. That must not refuse a request whose keys are gone, at its
 * admission point or while it has waited here. So half of the tolerance is kept back until then. */
static int64_t error_allowed(const struct books *books, const struct budget_waiter *waiter)
{
    const int64_t error = margin(books, WATERMARK_STREAMS) - margin(books, WATERMARK_FULL);
    if (waiter->need.account != ACCOUNT_COPIES || !books->may_evict || waiter->need.certain) {
        return 0;
    }
    return waiter->verdict == VERDICT_MAKE_ROOM || waiter->need.is_half_served ? error : error / 2;
}

/* Unused pages are counted only near the limit, so one plan must have wanted the room first. */
static enum room_verdict await_pages(const struct books *books, struct pass *pass,
                                     const struct budget_waiter *waiter)
{
    if (pass->review.is_exact && waiter->verdict == VERDICT_MAKE_ROOM &&
        books->unused <= margin(books, WATERMARK_OVER)) {
        return VERDICT_GRANT;
    }
    pass->plan.wanted += waiter->more;
    return VERDICT_MAKE_ROOM;
}

static enum room_verdict judge(const struct books *books, struct pass *pass,
                               const struct budget_waiter *waiter)
{
    const struct need *need = &waiter->need;
    if (books->limit == 0) {
        return VERDICT_GRANT;
    }
    if (!is_within_bound(books, waiter)) {
        return VERDICT_WAIT;
    }
    /* One small need at a time passes the large ones. Input also ignores by how much the keys
     * exceed the limit, as they do after --memory was lowered. */
    const bool is_buffer = need->account == ACCOUNT_CLIENT_BUFFERS;
    const bool is_small =
        need->bytes == 0 || (is_buffer && books->balance[need->account] == held_by(waiter));
    const int64_t ahead = is_small ? 0 : pass->plan.wanted;
    const int64_t ignored = is_small && !need->is_reply ? slots_excess(books, WATERMARK_LIMIT) : 0;
    const int64_t added = waiter->more + ahead - larger(ignored, 0);
    const bool is_stuck = pass->review.is_stuck && waiter->verdict == VERDICT_MAKE_ROOM;
    const int64_t here = is_stuck ? 0 : evictable_here(books, need);
    const int64_t allowed =
        smaller(sum(books, ACCOUNT_SNAPSHOT, ACCOUNTS), budget_allowance(books->limit));
    const int64_t for_led = need->is_stored ? led_lack(books, waiter) : 0;
    if (for_led > 0 && is_stuck && books->has_busy_slots) {
        return VERDICT_WAIT; /* an earlier large value may still be on its way to the replicas */
    }
    if (budget_taken(books) - allowed + added <= watermark(books, WATERMARK_FULL) &&
        (for_led <= 0 || is_stuck)) {
        return VERDICT_GRANT;
    }
    if (need->has_evicted) {
        return await_pages(books, pass, waiter);
    }
    if (is_buffer && !is_small) {
        return VERDICT_WAIT; /* for the other buffers, which costs no key */
    }
    if (need->peak > 0 && !need->certain && !budget_could_fit(books, *need)) {
        return VERDICT_REFUSE;
    }
    const int64_t doubt = pass->review.is_exact ? 0 : spike(books);
    const int64_t lack = lasting(books) - doubt + added - watermark(books, WATERMARK_FULL);
    const int64_t evictable = here + (is_small ? 0 : evictable_elsewhere(books, need));
    const int64_t error = error_allowed(books, waiter);
    /* Keys take some overhead with them. A request that is half served may count on that. */
    const int64_t hoped = need->is_half_served && error > 0 ? evictable / 8 : 0;
    if (lack > evictable + hoped + error) {
        return without_room(books, waiter, lack - evictable, ahead);
    }
    if (evictable <= margin(books, WATERMARK_OVER) &&
        (budget_taken(books) + added <= watermark(books, WATERMARK_FULL) + error ||
         awaits_only_itself(books, waiter))) {
        return VERDICT_GRANT;
    }
    /* A sender that only pauses must not make room for work, which has the spare keys alone. */
    const int64_t work = need->account == ACCOUNT_BURSTS ? books->balance[ACCOUNT_WORK] : 0;
    const int64_t bytes =
        lack - work + watermark(books, WATERMARK_FULL) - watermark(books, WATERMARK_BUSY);
    plan_eviction(books, pass, waiter, larger(bytes, for_led), here);
    return VERDICT_MAKE_ROOM;
}

static uint64_t patience_ms(const struct need *need)
{
    if (need->account == ACCOUNT_BURSTS) {
        return BURST_MS;
    }
    /* The deletions that would make room may be in the same stream, behind the effect. And the
     * write may have come through this node, and hold room here until the effect is applied. An
     * index that waits for pages may have them itself. */
    if (need->is_effect || need->has_evicted) {
        return (uint64_t)smaller(need->bytes / EFFECT_BYTES_PER_MS, INSIDE_MS);
    }
    return need->is_reply                                     ? REPLY_MS
           : need->certain || need->account == ACCOUNT_COPIES ? INSIDE_MS
                                                              : DOOR_MS;
}

/* `verdict` is what the waiter would get if it had more time. */
static enum room_verdict limit_waiting(const struct books *books, struct pass *pass,
                                       const struct budget_waiter *waiter,
                                       enum room_verdict verdict)
{
    const struct need *need = &waiter->need;
    const uint64_t now_ms = pass->review.now_ms;
    const uint64_t waited_ms = now_ms > waiter->since_ms ? now_ms - waiter->since_ms : 0;
    const bool is_behind_replies = verdict == VERDICT_WAIT && awaits_replies(books, need);
    if (waited_ms < patience_ms(need) && !pass->review.is_stopping) {
        pass->plan.starves |= is_behind_replies && waited_ms >= STARVING_MS;
        return verdict;
    }
    return need->certain && !(is_behind_replies && need->is_local) ? VERDICT_GRANT : VERDICT_REFUSE;
}

/* ---- all waiters ---- */

void budget_enqueue(struct budget_queues *queues, struct budget_waiter *waiter)
{
    assert(waiter->need.account < BUDGET_QUEUES);
    assert(waiter->more >= 0);
    assert(waiter->more <= waiter->need.bytes);
    struct budget_waiter **first = &queues->first[waiter->need.account];
    waiter->verdict = VERDICT_WAIT;
    if (waiter->grows) {
        LIST_PREPEND(*first, waiter, next, previous);
    } else {
        LIST_APPEND(*first, waiter, next, previous);
    }
}

void budget_dequeue(struct budget_queues *queues, struct budget_waiter *waiter)
{
    assert(waiter->verdict < VERDICT_GRANT);
    LIST_REMOVE(queues->first[waiter->need.account], waiter, next, previous);
}

/* An admission point serves in order, so that small requests cannot starve a large one. Copies do
 * not: a reply that waits for a slow client must not hold up a write. */
static void review_queue(struct books *books, struct budget_queues *queues, enum account account,
                         struct pass *pass)
{
    bool is_blocked = false;
    for (struct budget_waiter *at = queues->first[account], *next; at != NULL; at = next) {
        next = at->next;
        const bool has_turn = !is_blocked || at->grows;
        if (!has_turn && !pass->review.is_exact && !pass->review.is_stopping) {
            return; /* the next exact review sees to the deadlines of the rest */
        }
        enum room_verdict verdict = has_turn ? judge(books, pass, at) : VERDICT_WAIT;
        if (verdict < VERDICT_GRANT) {
            verdict = limit_waiting(books, pass, at, verdict);
        }
        if (verdict < VERDICT_GRANT) {
            is_blocked = account != ACCOUNT_COPIES;
            at->verdict = pass->review.is_exact ? verdict : at->verdict;
            continue;
        }
        budget_dequeue(queues, at);
        at->verdict = verdict;
        books->balance[account] += verdict == VERDICT_GRANT ? at->more : 0;
        LIST_APPEND(pass->plan.decided, at, next, previous);
    }
}

/* Evicts for bytes that came without a reservation. Only those of clients and peers, such as
 * messages that nobody reads, may cost more than the spare keys: their accounts have bounds. */
static void plan_for_unreserved(const struct books *books, struct pass *pass)
{
    const int64_t work = books->balance[ACCOUNT_WORK];
    const int64_t excess = lasting(books) - buffers_in_margin(books) -
                           watermark(books, books->is_lenient ? WATERMARK_FULL : WATERMARK_BUSY);
    const int64_t bounded =
        passing(books) - books->balance[ACCOUNT_COPIES] - (work - work_in_margin(books));
    /* A small spike is left to the average: evicting leaves unused pages, which would raise it. */
    const int64_t unexplained = larger(spike(books) - margin(books, WATERMARK_BUSY), 0);
    /* Moving slots take buffers. Below the mark of budget_credit, evicting for those would only
     * let more slots in, and so evict ever more. */
    const int64_t beyond_credit = larger(lasting(books) - watermark(books, WATERMARK_STREAMS), 0);
    const bool moves = books->is_lenient && books->stock.awaited > 0;
    const int64_t for_spike = moves ? smaller(unexplained, beyond_credit) : unexplained;
    const int64_t spared = smaller(smaller(excess, bounded + work + for_spike), spare_keys(books));
    const int64_t forced = smaller(excess - work - unexplained, bounded);
    const bool is_forced = lasting(books) - work - unexplained > watermark(books, WATERMARK_FULL);
    const int64_t here = evictable_here(books, &(struct need){0});
    pass->plan.evict =
        larger(pass->plan.evict, smaller(larger(spared, is_forced ? forced : 0), here));
}

struct room_plan budget_review(struct books *books, struct budget_queues *queues,
                               struct review review)
{
    struct pass pass = {.review = review, .plan.copied_permille = 1000};
    struct room_plan *plan = &pass.plan;
    for (enum account account = 0; account < BUDGET_QUEUES; account++) {
        review_queue(books, queues, account, &pass);
    }
    if (!review.is_exact || books->limit == 0) {
        return *plan;
    }
    plan_for_unreserved(books, &pass);
    plan->victim_max = larger(BUDGET_LARGE, VICTIM_TIMES * larger(plan->wanted, plan->evict));
    const int64_t copied =
        books->kept - books->led + arriving(books) + books->refused + pass.effects;
    const int64_t lack = larger(pass.elsewhere, copied_lack(books));
    if (lack > 0 && books->may_evict && books->may_ask && copied > margin(books, WATERMARK_OVER)) {
        plan->copied_permille = larger(copied - lack, 0) * 999 / copied;
    }
    assert(plan->evict >= 0);
    assert(plan->evict == 0 || books->may_evict);
    return *plan;
}
