#include "replication/outcomes.h"

#include "base/codec.h"
#include "base/error.h"
#include "replication/outcome_pool.h"
#include "replication/sender_set.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define SHORT_REPLY_MAX 16 /* +OK and most integers need no allocation */
/* A slot keeps so many lists even if they are settled. Their origins are likely to write again. */
#define USUAL_LISTS 2

struct outcome {
    uint64_t id;
    union {
        char short_reply[SHORT_REPLY_MAX];
        char *long_reply; /* owned */
    };
    uint32_t reply_size;
    bool aged;
};

/* The outcomes of one origin, by ascending id. */
struct outcome_list {
    uint64_t origin;
    uint64_t settled; /* the highest value that the origin has sent */
    uint32_t start;   /* first in use */
    uint32_t end;
    uint32_t capacity;
    uint16_t sender; /* the origin's number, retained; or SENDER_NONE */
    bool aged;       /* nothing was noted since the last call of outcomes_age */
    union {
        struct outcome only;   /* with a capacity of 1 */
        struct outcome *items; /* owned */
    };
};

/* Most origins have one outcome in a slot, so a write usually finds all that it needs in this one
 * block of memory. */
struct outcomes {
    struct outcome_pool *pool;
    /* The origins that have settled all their outcomes here, and so have no list. Their numbers are
     * retained. */
    struct sender_set *settled_senders;
    uint32_t list_count;
    uint32_t list_capacity;
    uint32_t client_count; /* of the origins in both forms */
    struct outcome_list lists[];
};

static_assert(sizeof(struct outcomes) + USUAL_LISTS * sizeof(struct outcome_list) ==
                  OUTCOMES_USUAL_BYTES,
              "for prefetching");

static struct outcome *items_of(const struct outcome_list *list)
{
    return list->capacity == 1 ? (struct outcome *)(uintptr_t)&list->only : list->items;
}

static void free_items(struct outcome_pool *pool, const struct outcome_list *list)
{
    if (list->capacity > 1) {
        free(list->items);
        outcome_pool_count(pool, list->origin,
                           (struct block_change){.from = list->capacity * sizeof(*list->items)});
    }
}

static struct bytes reply_of(const struct outcome *outcome)
{
    const bool is_long = outcome->reply_size > SHORT_REPLY_MAX;
    return (struct bytes){is_long ? outcome->long_reply : outcome->short_reply,
                          outcome->reply_size};
}

/* False: no memory. */
static bool keep_reply(struct outcome_pool *pool, uint64_t origin, struct outcome *outcome,
                       struct bytes reply)
{
    const size_t size = reply.size > OUTCOME_REPLY_SIZE_MAX ? 0 : reply.size;
    char *kept = outcome->short_reply;
    if (size > SHORT_REPLY_MAX) {
        kept = outcome->long_reply = malloc(size);
        if (kept == NULL) {
            return false;
        }
        outcome_pool_count(pool, origin, (struct block_change){.to = size});
    }
    if (size > 0) {
        memcpy(kept, reply.data, size);
    }
    outcome->reply_size = (uint32_t)size;
    return true;
}

static void drop_reply(struct outcome_pool *pool, uint64_t origin, struct outcome *outcome)
{
    if (outcome->reply_size > SHORT_REPLY_MAX) {
        free(outcome->long_reply);
        outcome_pool_count(pool, origin, (struct block_change){.from = outcome->reply_size});
    }
}

/* Frees the list's memory. Its sender stays retained. */
static void free_list(struct outcome_pool *pool, const struct outcome_list *list)
{
    for (size_t at = list->start; at < list->end; at++) {
        drop_reply(pool, list->origin, &items_of(list)[at]);
    }
    free_items(pool, list);
}

static size_t block_size(uint32_t list_capacity)
{
    return sizeof(struct outcomes) + list_capacity * sizeof(struct outcome_list);
}

static bool is_client(uint64_t origin)
{
    return (origin & REQUEST_ID_OF_CLIENT) != 0;
}

/* The slot no longer knows the origin. `sender` is its number, or SENDER_NONE. */
static void release_origin(struct outcomes *outcomes, uint64_t origin, uint16_t sender)
{
    outcomes->client_count -= is_client(origin) ? 1 : 0;
    senders_release(&outcomes->pool->senders, sender);
}

static void release_settled_sender(void *context, uint16_t sender)
{
    struct outcomes *outcomes = context;
    release_origin(outcomes, senders_origin(&outcomes->pool->senders, sender), sender);
}

void request_id_encode(struct buf *out, const struct request_id *request_id)
{
    write_u64(out, request_id->origin);
    write_u64(out, request_id->id);
    write_u64(out, request_id->settled);
}

int request_id_decode(struct bytes *input, struct request_id *out)
{
    struct reader reader;
    reader_init(&reader, *input);
    out->origin = read_u64(&reader);
    out->id = read_u64(&reader);
    out->settled = read_u64(&reader);
    if (reader.failed || out->id == 0) {
        return TORC_ECORRUPT;
    }
    input->data += REQUEST_ID_SIZE;
    input->size -= REQUEST_ID_SIZE;
    return TORC_OK;
}

void outcomes_destroy(struct outcomes *outcomes)
{
    if (outcomes == NULL) {
        return;
    }
    struct outcome_pool *pool = outcomes->pool;
    for (size_t i = 0; i < outcomes->list_count; i++) {
        free_list(pool, &outcomes->lists[i]);
        senders_release(&pool->senders, outcomes->lists[i].sender);
    }
    sender_set_each(outcomes->settled_senders, release_settled_sender, outcomes);
    outcome_pool_count(pool, 0,
                       (struct block_change){.from = sender_set_size(outcomes->settled_senders)});
    sender_set_destroy(outcomes->settled_senders);
    outcome_pool_count(pool, 0, (struct block_change){.from = block_size(outcomes->list_capacity)});
    free(outcomes);
}

/* ---- looking a write up ---- */

static struct outcome_list *find_list(const struct outcomes *outcomes, uint64_t origin)
{
    for (size_t i = 0; outcomes != NULL && i < outcomes->list_count; i++) {
        if (outcomes->lists[i].origin == origin) {
            return (struct outcome_list *)(uintptr_t)&outcomes->lists[i];
        }
    }
    return NULL;
}

/* The origin's number if it is among the settled senders. Otherwise SENDER_NONE. */
static uint16_t find_settled_sender(const struct outcomes *outcomes, uint64_t origin)
{
    if (outcomes == NULL || outcomes->settled_senders == NULL) {
        return SENDER_NONE;
    }
    const struct senders *senders = &outcomes->pool->senders;
    uint16_t numbers[SENDERS_IN_BUCKET];
    senders_candidates(senders, origin, numbers);
    for (size_t i = 0; i < SENDERS_IN_BUCKET; i++) {
        if (numbers[i] != SENDER_NONE && sender_set_has(outcomes->settled_senders, numbers[i]) &&
            senders_origin(senders, numbers[i]) == origin) {
            return numbers[i];
        }
    }
    return SENDER_NONE;
}

/* Where the id is, or where it would go. */
static size_t lower_bound(const struct outcome_list *list, uint64_t id)
{
    size_t low = list->start;
    size_t high = list->end;
    if (low == high || items_of(list)[high - 1].id < id) {
        return high; /* as for nearly every write */
    }
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (items_of(list)[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct bytes outcomes_find(const struct outcomes *outcomes, const struct request_id *request_id)
{
    const struct outcome_list *list = find_list(outcomes, request_id->origin);
    if (list != NULL) {
        size_t at = lower_bound(list, request_id->id);
        if (at < list->end && items_of(list)[at].id == request_id->id) {
            return reply_of(&items_of(list)[at]);
        }
    }
    return (struct bytes){NULL, 0};
}

bool outcomes_settled(const struct outcomes *outcomes, const struct request_id *request_id)
{
    const struct outcome_list *list = find_list(outcomes, request_id->origin);
    if (list != NULL) {
        return request_id->id < list->settled;
    }
    const uint16_t sender = find_settled_sender(outcomes, request_id->origin);
    return sender != SENDER_NONE &&
           request_id->id < senders_settled(&outcomes->pool->senders, sender);
}

bool outcomes_overtaken(const struct outcomes *outcomes, const struct request_id *request_id)
{
    const struct outcome_list *list = find_list(outcomes, request_id->origin);
    for (size_t at = list == NULL ? 0 : list->end;
         list != NULL && at > list->start && items_of(list)[at - 1].id > request_id->id; at--) {
        if (!bytes_equal(reply_of(&items_of(list)[at - 1]), OUTCOME_UNCHANGED)) {
            return true;
        }
    }
    return false;
}

bool outcomes_full(const struct outcomes *outcomes, const struct request_id *request_id)
{
    return outcomes != NULL && is_client(request_id->origin) &&
           outcomes->client_count >= OUTCOME_CLIENTS_MAX &&
           find_list(outcomes, request_id->origin) == NULL &&
           find_settled_sender(outcomes, request_id->origin) == SENDER_NONE;
}

/* ---- forgetting what is settled ---- */

static bool is_all_settled(const struct outcomes *outcomes, const struct outcome_list *list)
{
    return list->sender != SENDER_NONE &&
           (list->start == list->end ||
            items_of(list)[list->end - 1].id <
                senders_settled(&outcomes->pool->senders, list->sender));
}

/* False: no memory. */
static bool add_settled_sender(struct outcomes *outcomes, const struct outcome_list *list)
{
    struct block_change change = {.from = sender_set_size(outcomes->settled_senders)};
    if (sender_set_add(&outcomes->settled_senders, list->sender, list->aged) != TORC_OK) {
        return false;
    }
    change.to = sender_set_size(outcomes->settled_senders);
    outcome_pool_count(outcomes->pool, list->origin, change);
    return true;
}

/* Replaces each list that is all settled by a bit. */
static void forget_settled_lists(struct outcomes *outcomes)
{
    uint32_t kept = 0;
    for (size_t i = 0; i < outcomes->list_count; i++) {
        const struct outcome_list *list = &outcomes->lists[i];
        if (is_all_settled(outcomes, list) && add_settled_sender(outcomes, list)) {
            free_list(outcomes->pool, list);
        } else {
            outcomes->lists[kept++] = *list;
        }
    }
    outcomes->list_count = kept;
}

/* ---- noting a write ---- */

/* Creates *outcomes if it is NULL. False: no memory. */
static bool resize_block(struct outcomes **outcomes, struct outcome_pool *pool,
                         uint32_t list_capacity)
{
    const struct block_change change = {
        .from = *outcomes == NULL ? 0 : block_size((*outcomes)->list_capacity),
        .to = block_size(list_capacity)};
    struct outcomes *moved = realloc(*outcomes, change.to);
    if (moved == NULL) {
        return false;
    }
    if (change.from == 0) {
        *moved = (struct outcomes){.pool = pool};
    }
    moved->list_capacity = list_capacity;
    *outcomes = moved;
    outcome_pool_count(pool, 0, change);
    return true;
}

/* False: no memory. */
static bool make_room_for_list(struct outcomes **outcomes, struct outcome_pool *pool)
{
    if (*outcomes == NULL) {
        return resize_block(outcomes, pool, 1);
    }
    const uint32_t capacity = (*outcomes)->list_capacity;
    if ((*outcomes)->list_count == capacity && capacity >= USUAL_LISTS) {
        forget_settled_lists(*outcomes);
    }
    return (*outcomes)->list_count < capacity ||
           resize_block(outcomes, pool, capacity + capacity / 4 + 1);
}

/* There must be room for it. */
static struct outcome_list *add_list(struct outcomes *outcomes, uint64_t origin)
{
    struct senders *senders = &outcomes->pool->senders;
    struct outcome_list *list = &outcomes->lists[outcomes->list_count++];
    *list = (struct outcome_list){
        .origin = origin, .capacity = 1, .sender = find_settled_sender(outcomes, origin)};
    if (list->sender != SENDER_NONE) {
        /* From now on the list refuses the duplicates of the writes that were forgotten. */
        sender_set_remove(outcomes->settled_senders, list->sender);
        list->settled = senders_settled(senders, list->sender);
    } else {
        list->sender = senders_retain(senders, origin);
        outcomes->client_count += is_client(origin) ? 1 : 0;
    }
    return list;
}

/* Moves the outcomes to a new array, which has room for two or more. False: no memory. */
static bool resize_items(struct outcome_pool *pool, struct outcome_list *list, uint32_t capacity)
{
    const uint32_t count = list->end - list->start;
    struct outcome *items = malloc(capacity * sizeof(*items));
    if (items == NULL) {
        return false;
    }
    memcpy(items, items_of(list) + list->start, count * sizeof(*items));
    free_items(pool, list);
    outcome_pool_count(pool, list->origin, (struct block_change){.to = capacity * sizeof(*items)});
    list->items = items;
    list->capacity = capacity;
    list->start = 0;
    list->end = count;
    return true;
}

/* Makes room for one more outcome at the end. False: there is no memory. */
static bool make_room(struct outcome_pool *pool, struct outcome_list *list)
{
    const uint32_t count = list->end - list->start;
    if (count == 0) {
        list->start = 0;
        list->end = 0;
    }
    if (list->end < list->capacity) {
        return true;
    }
    if (list->start < count) {
        return list->capacity <= UINT32_MAX / 2 && resize_items(pool, list, 2 * list->capacity);
    }
    memmove(items_of(list), items_of(list) + list->start, count * sizeof(struct outcome));
    list->start = 0;
    list->end = count;
    return true;
}

static void take_settled(struct outcome_pool *pool, struct outcome_list *list, uint64_t settled)
{
    if (settled <= list->settled) {
        return;
    }
    list->settled = settled;
    if (list->sender != SENDER_NONE) {
        senders_hear(&pool->senders, list->sender, settled);
    }
    while (list->start < list->end && items_of(list)[list->start].id < settled) {
        drop_reply(pool, list->origin, &items_of(list)[list->start]);
        list->start++;
    }
}

int outcomes_note(struct outcomes **outcomes, struct outcome_pool *pool,
                  const struct request_id *request_id, struct bytes reply)
{
    struct outcome_list *list = find_list(*outcomes, request_id->origin);
    if (list == NULL) {
        if (!make_room_for_list(outcomes, pool)) {
            return TORC_ENOMEM;
        }
        list = add_list(*outcomes, request_id->origin);
    }
    list->aged = false;
    take_settled(pool, list, request_id->settled);
    if (request_id->id < list->settled) {
        return TORC_OK;
    }
    struct outcome noted = {.id = request_id->id};
    if (!make_room(pool, list) || !keep_reply(pool, list->origin, &noted, reply)) {
        return TORC_ENOMEM;
    }
    size_t at = lower_bound(list, request_id->id);
    struct outcome *item = &items_of(list)[at];
    if (at == list->end) {
        list->end++;
    } else if (item->id == request_id->id) {
        drop_reply(pool, list->origin, item); /* a refill has sent the outcome again */
    } else {
        memmove(item + 1, item, (list->end++ - at) * sizeof(*item));
    }
    *item = noted;
    return TORC_OK;
}

/* ---- giving memory back ---- */

void outcomes_trim(struct outcomes **outcomes)
{
    struct outcomes *block = *outcomes;
    if (block == NULL) {
        return;
    }
    forget_settled_lists(block);
    /* Without memory for a smaller block, the larger one stays. */
    for (size_t i = 0; i < block->list_count; i++) {
        struct outcome_list *list = &block->lists[i];
        const uint32_t enough = list->end - list->start + 2;
        if (list->capacity / 2 > enough) {
            (void)resize_items(block->pool, list, enough);
        }
    }
    if (block->list_count == 0 && block->settled_senders == NULL) {
        outcomes_destroy(block);
        *outcomes = NULL;
    } else if (block->list_count < block->list_capacity) {
        (void)resize_block(outcomes, block->pool, block->list_count);
    }
}

static void age_list(struct outcome_pool *pool, struct outcome_list *list)
{
    struct outcome *items = items_of(list);
    uint32_t kept = list->start;
    for (size_t at = list->start; at < list->end; at++) {
        if (items[at].aged) {
            drop_reply(pool, list->origin, &items[at]);
        } else {
            items[kept] = items[at];
            items[kept++].aged = true;
        }
    }
    list->end = kept;
    list->aged = true;
}

void outcomes_age(struct outcomes **outcomes)
{
    struct outcomes *block = *outcomes;
    if (block == NULL) {
        return;
    }
    uint32_t kept = 0;
    for (size_t i = 0; i < block->list_count; i++) {
        struct outcome_list *list = &block->lists[i];
        if (list->aged) {
            free_list(block->pool, list);
            release_origin(block, list->origin, list->sender);
        } else {
            age_list(block->pool, list);
            block->lists[kept++] = *list;
        }
    }
    block->list_count = kept;

    struct block_change change = {.from = sender_set_size(block->settled_senders)};
    sender_set_age(&block->settled_senders, release_settled_sender, block);
    change.to = sender_set_size(block->settled_senders);
    outcome_pool_count(block->pool, 0, change);
    outcomes_trim(outcomes);
}

/* ---- for another copy ---- */

struct walk {
    const struct senders *senders;
    outcomes_visitor *visit;
    void *context;
};

static void visit_settled(const struct walk *walk, uint64_t origin, uint64_t settled)
{
    if (settled > 1) { /* otherwise it covers no id */
        const struct request_id highest = {.origin = origin, .id = settled - 1, .settled = settled};
        walk->visit(walk->context, &highest, BYTES_LITERAL(""));
    }
}

static void visit_settled_sender(void *context, uint16_t sender)
{
    const struct walk *walk = context;
    visit_settled(walk, senders_origin(walk->senders, sender),
                  senders_settled(walk->senders, sender));
}

void outcomes_each(const struct outcomes *outcomes, outcomes_visitor *visit, void *context)
{
    if (outcomes == NULL) {
        return;
    }
    struct walk walk = {.senders = &outcomes->pool->senders, .visit = visit, .context = context};
    sender_set_each(outcomes->settled_senders, visit_settled_sender, &walk);
    for (size_t i = 0; i < outcomes->list_count; i++) {
        const struct outcome_list *list = &outcomes->lists[i];
        if (list->start == list->end) {
            visit_settled(&walk, list->origin, list->settled);
        }
        for (size_t at = list->start; at < list->end; at++) {
            struct request_id request_id = {
                .origin = list->origin, .id = items_of(list)[at].id, .settled = list->settled};
            visit(context, &request_id, reply_of(&items_of(list)[at]));
        }
    }
}
