#include "replication/copy_lock.h"

#include "replication/copy_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define SHORT_QUEUE_MAX 32 /* claims that are cheap to search */

/* A share, or a place in the queue. */
struct claim {
    struct transaction_name name;
    struct transaction_age age;
    uint64_t number; /* of a share */
    bool is_shared;
    bool follows;
};

struct claim_list {
    struct claim *items;
    size_t count, capacity;
};

/* Allocated only while one of the lists is not empty. */
struct claims {
    struct claim_list shares;
    struct claim_list queue; /* the oldest first; claims of equal age in the order of arrival */
};

static bool is_older(const struct transaction_age *a, const struct transaction_age *b)
{
    return a->count != b->count ? a->count < b->count : a->run < b->run;
}

/* ---- lists of claims ---- */

static const struct claim_list no_claims;

static const struct claim_list *shares_of(const struct copy *copy)
{
    return copy->claims == NULL ? &no_claims : &copy->claims->shares;
}

static const struct claim_list *queue_of(const struct copy *copy)
{
    return copy->claims == NULL ? &no_claims : &copy->claims->queue;
}

/* The index of the transaction's claim; list->count if it has none. */
static size_t find(const struct claim_list *list, const struct transaction_name *name)
{
    size_t at = 0;
    while (at < list->count && !transaction_name_equal(&list->items[at].name, name)) {
        at++;
    }
    return at;
}

/* Where a claim of that age belongs. */
static size_t place_for(const struct claim_list *list, const struct transaction_age *age)
{
    size_t at = list->count;
    while (at > 0 && is_older(age, &list->items[at - 1].age)) {
        at--;
    }
    return at;
}

static void remove_at(struct claim_list *list, size_t at)
{
    if (at < list->count) {
        list->count--;
        memmove(list->items + at, list->items + at + 1, (list->count - at) * sizeof(*list->items));
    }
}

/* Inserts the claim in order of age. False: there is no memory. */
static bool insert(struct claim_list *list, const struct claim *claim)
{
    if (list->count == list->capacity) {
        const size_t capacity = 2 * list->capacity + 1;
        struct claim *items = realloc(list->items, capacity * sizeof(*items));
        if (items == NULL) {
            return false;
        }
        list->items = items;
        list->capacity = capacity;
    }
    const size_t at = place_for(list, &claim->age);
    memmove(list->items + at + 1, list->items + at, (list->count++ - at) * sizeof(*list->items));
    list->items[at] = *claim;
    return true;
}

static bool add_claim(struct copy *copy, const struct claim *claim)
{
    if (copy->claims == NULL) {
        copy->claims = calloc(1, sizeof(*copy->claims));
    }
    return copy->claims != NULL &&
           insert(claim->number != 0 ? &copy->claims->shares : &copy->claims->queue, claim);
}

void copy_free_claims(struct copy *copy)
{
    if (copy->claims != NULL) {
        free(copy->claims->shares.items);
        free(copy->claims->queue.items);
        free(copy->claims);
        copy->claims = NULL;
    }
}

size_t copy_claims_memory(const struct copy *copy)
{
    if (copy->claims == NULL) {
        return 0;
    }
    const size_t capacity = copy->claims->shares.capacity + copy->claims->queue.capacity;
    return sizeof(struct claims) + capacity * sizeof(struct claim);
}

/* ---- unlocking ---- */

uint8_t copy_serving_stage(const struct copy *copy)
{
    return copy_has_writer(copy) || shares_of(copy)->count > 0 ? COPY_HELD : COPY_SERVING;
}

void copy_open_again(struct copy *copy)
{
    if (shares_of(copy)->count + queue_of(copy)->count == 0) {
        copy_free_claims(copy);
    }
    if (copy->stage == COPY_HELD) {
        copy->stage = copy_serving_stage(copy);
    }
}

void copy_free_hold(struct copy *copy)
{
    if (copy->hold != NULL) {
        buf_deinit(&copy->hold->keys);
        buf_deinit(&copy->hold->effects);
        key_index_deinit(&copy->hold->index);
        free(copy->hold);
        copy->hold = NULL;
    }
}

static void drop_hold(struct copy *copy, const struct copy_host *host)
{
    if (copy->hold != NULL) {
        host->data_journal_end(host->context, copy->index, true);
        copy_free_hold(copy);
    }
}

void copy_drop_locks(struct copy *copy, const struct copy_host *host)
{
    drop_hold(copy, host);
    copy_free_claims(copy);
}

void copy_drop_shares(struct copy *copy)
{
    if (copy->claims != NULL) {
        copy->claims->shares.count = 0;
    }
}

void copy_release(struct copy *copy, const struct copy_host *host,
                  const struct transaction_name *name)
{
    if (copy->hold != NULL && transaction_name_equal(&copy->hold->name, name)) {
        drop_hold(copy, host);
    } else if (copy->claims != NULL) {
        remove_at(&copy->claims->shares, find(&copy->claims->shares, name));
        remove_at(&copy->claims->queue, find(&copy->claims->queue, name));
    }
    copy_open_again(copy);
}

void copy_release_hold(struct copy *copy, const struct copy_host *host)
{
    if (copy->hold != NULL) {
        drop_hold(copy, host);
        copy_open_again(copy);
    }
}

void copy_pass_age_on(struct copy *copy)
{
    const struct hold *hold = copy->hold;
    for (size_t i = 0; !hold->follows && i < queue_of(copy)->count; i++) {
        struct claim_list *queue = &copy->claims->queue;
        struct claim claim = queue->items[i];
        if (claim.name.home == copy->index && !claim.is_shared &&
            is_older(&hold->age, &claim.age)) {
            claim.age = hold->age;
            claim.follows = true;
            remove_at(queue, i);
            const bool fits = insert(queue, &claim); /* reuses the entry just removed */
            assert(fits);
        }
    }
}

/* ---- locking ---- */

/* The transaction that has the hold or the prepared effects; NULL = none. */
static const struct transaction_name *find_writer(const struct copy *copy,
                                                  struct transaction_name *storage)
{
    return copy->hold != NULL                                        ? &copy->hold->name
           : transactions_prepared_name(copy->transactions, storage) ? storage
                                                                     : NULL;
}

/* What stands between a transaction and the slot. */
enum obstacle {
    OBSTACLE_NONE,
    OBSTACLE_PASSES, /* temporary: it goes away whatever other transactions do */
    OBSTACLE_TRANSACTION,
};

/* `place` is the transaction's index in the queue, or where it would be inserted. */
static enum obstacle find_obstacle(const struct copy *copy, const struct lock_request *request,
                                   size_t place)
{
    const struct claim_list *shares = shares_of(copy);
    const bool is_shared = request->mode != LOCK_EXCLUSIVE;
    const bool may_wound =
        copy->hold != NULL && !copy->hold->fixed && is_older(&request->age, &copy->hold->age);
    for (size_t i = 0; i < place; i++) {
        if (!is_shared || !queue_of(copy)->items[i].is_shared) {
            return OBSTACLE_TRANSACTION;
        }
    }
    if (!is_shared && shares->count > 0 && !is_older(&request->age, &shares->items[0].age)) {
        return OBSTACLE_TRANSACTION;
    }
    struct transaction_name storage;
    const struct transaction_name *writer = find_writer(copy, &storage);
    if (writer != NULL && !may_wound) {
        /* A writer locks its home slot exclusively, so an earlier writer with the same home slot
         * has ended. */
        return !is_shared && writer->home == request->name.home ? OBSTACLE_PASSES
                                                                : OBSTACLE_TRANSACTION;
    }
    /* Waiting commands wait for the shares. So if the transaction is older than a share, giving way
     * to the commands would make it wait for a younger transaction. */
    const bool has_younger =
        shares->count > 0 && is_older(&request->age, &shares->items[shares->count - 1].age);
    if (request->gives_way && writer == NULL && !has_younger) {
        return shares->count > 0 ? OBSTACLE_TRANSACTION : OBSTACLE_PASSES;
    }
    return request->awaits_readers ? OBSTACLE_PASSES : OBSTACLE_NONE;
}

/* False if it is certainly not the turn of this queued transaction. Takes constant time, however
 * long the queue is. The queue must not be empty. */
static bool may_be_next(const struct copy *copy, const struct lock_request *request)
{
    const struct claim_list *queue = queue_of(copy);
    return transaction_name_equal(&queue->items[0].name, &request->name) ||
           (queue->items[0].is_shared && request->mode != LOCK_EXCLUSIVE);
}

static bool joins_hold(const struct copy *copy, const struct lock_request *request)
{
    return request->mode == LOCK_SHARED_BESIDE && copy->hold != NULL && !copy->hold->fixed;
}

/* Takes the slot from the younger transactions that are in the way. */
static void wound(struct copy *copy, const struct copy_host *host,
                  const struct lock_request *request, struct lock_grant *out)
{
    if (copy->hold != NULL) {
        out->wounds_at_home = copy->hold->name.home == copy->index;
        drop_hold(copy, host);
    }
    if (request->mode == LOCK_EXCLUSIVE) {
        copy_drop_shares(copy);
    }
}

/* Grants the lock. False: there is no memory. */
static bool grant(struct copy *copy, const struct copy_host *host, struct claim *claim)
{
    /* Lock numbers are unique: they begin with the epoch, and each view has one primary, which
     * counts. */
    const uint64_t first = copy->epoch << 24;
    claim->number = copy->last_hold = copy->last_hold < first ? first + 1 : copy->last_hold + 1;
    if (claim->is_shared) {
        return add_claim(copy, claim);
    }
    struct hold *made = calloc(1, sizeof(*made));
    if (made == NULL || !host->data_journal_begin(host->context, copy->index)) {
        free(made);
        return false;
    }
    *made = (struct hold){
        .name = claim->name, .age = claim->age, .number = claim->number, .follows = claim->follows};
    copy->hold = made;
    return true;
}

enum hold_result copy_hold(struct copy *copy, const struct copy_host *host,
                           struct lock_request *request, struct lock_grant *out)
{
    *out = (struct lock_grant){0};
    if (!copy_leads(copy) || copy->acting) {
        return HOLD_ELSEWHERE;
    }
    const struct claim_list *queue = queue_of(copy);
    if (request->is_queued && !request->has_voted && queue->count > SHORT_QUEUE_MAX &&
        !may_be_next(copy, request)) {
        return HOLD_WAITS;
    }
    const size_t at = find(queue, &request->name);
    const bool is_queued = at < queue->count;
    if (request->is_queued && !is_queued) {
        return HOLD_REFUSED; /* its place in the queue was released */
    }
    struct claim claim = is_queued ? queue->items[at]
                                   : (struct claim){.name = request->name,
                                                    .age = request->age,
                                                    .is_shared = request->mode != LOCK_EXCLUSIVE,
                                                    .follows = request->follows};
    request->age = claim.age;
    request->follows = claim.follows;
    const bool joins = joins_hold(copy, request);
    const enum obstacle obstacle =
        joins ? OBSTACLE_NONE
              : find_obstacle(copy, request, is_queued ? at : place_for(queue, &claim.age));
    const bool is_refused =
        obstacle == OBSTACLE_TRANSACTION && request->has_voted && !claim.is_shared;
    enum hold_result result = is_refused ? HOLD_REFUSED : HOLD_WAITS;
    if (is_queued && (obstacle == OBSTACLE_NONE || is_refused)) {
        remove_at(&copy->claims->queue, at);
    }
    if (obstacle == OBSTACLE_NONE) {
        if (!joins) {
            wound(copy, host, request, out);
        }
        result = grant(copy, host, &claim) ? HOLD_GRANTED : HOLD_REFUSED;
        out->number = claim.number;
        copy->stage = COPY_HELD;
    } else if (!is_refused && !is_queued && !add_claim(copy, &claim)) {
        result = HOLD_REFUSED;
    }
    copy_open_again(copy);
    return result;
}

/* ---- queries ---- */

bool copy_has_share(const struct copy *copy, const struct transaction_name *name, uint64_t number)
{
    const struct claim_list *shares = shares_of(copy);
    const size_t at = find(shares, name);
    return at < shares->count && (number == 0 || shares->items[at].number == number);
}

bool copy_is_held(const struct copy *copy, const struct transaction_name *name, uint64_t hold)
{
    if (copy->stage != COPY_HELD || hold == 0) {
        return false;
    }
    return copy_has_hold(copy, name) ? copy->hold->number == hold
                                     : copy_has_share(copy, name, hold);
}

uint64_t copy_lock_number(const struct copy *copy, const struct transaction_name *name)
{
    if (copy_has_hold(copy, name)) {
        return copy->hold->number;
    }
    const struct claim_list *shares = shares_of(copy);
    const size_t at = find(shares, name);
    return at < shares->count ? shares->items[at].number : 0;
}

bool copy_is_queued(const struct copy *copy, const struct transaction_name *name)
{
    return find(queue_of(copy), name) < queue_of(copy)->count;
}

bool copy_has_queue(const struct copy *copy)
{
    return queue_of(copy)->count > 0;
}

void copy_each_awaited(const struct copy *copy, transaction_visitor *visit, void *context)
{
    struct transaction_name storage;
    const struct transaction_name *writer = copy_leads(copy) ? find_writer(copy, &storage) : NULL;
    if (writer != NULL && (writer->home != copy->index || copy->hold == NULL)) {
        visit(context, writer);
    }
    const struct claim_list *lists[] = {shares_of(copy), queue_of(copy)};
    for (size_t list = 0; list < 2; list++) {
        for (size_t i = 0; i < lists[list]->count; i++) {
            if (lists[list]->items[i].name.home != copy->index) {
                visit(context, &lists[list]->items[i].name);
            }
        }
    }
}

/* ---- reads beside a transaction ---- */

bool copy_may_read(struct copy *copy, struct bytes key)
{
    struct hold *hold = copy->hold;
    assert(copy->stage == COPY_HELD || copy->role == COPY_FOLLOWER);
    if (hold == NULL) {
        return !transactions_may_change(copy->transactions, key);
    }
    if (hold->bars_reads || key_index_may_have(&hold->index, buf_bytes(&hold->keys), key)) {
        return false;
    }
    hold->was_read = true;
    return true;
}

bool copy_may_read_all(struct copy *copy)
{
    struct hold *hold = copy->hold;
    assert(copy->stage == COPY_HELD);
    if (hold == NULL) {
        return !transactions_has_prepared(copy->transactions);
    }
    const bool may = hold->key_count == 0 && !hold->bars_reads;
    hold->was_read = hold->was_read || may;
    return may;
}
