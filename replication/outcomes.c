#include "replication/outcomes.h"

#include "base/codec.h"
#include "base/error.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define SHORT_REPLY_MAX 16 /* +OK and most integers need no allocation */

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
    union {
        struct outcome only;   /* with a capacity of 1 */
        struct outcome *items; /* owned */
    };
};

/* Most origins have one outcome in a slot, so a write usually finds all that it needs in this one
 * block of memory. */
struct outcomes {
    uint32_t list_count;
    uint32_t client_count; /* lists whose origin is a client */
    struct outcome_list lists[];
};

static_assert(sizeof(struct outcomes) + 2 * sizeof(struct outcome_list) == OUTCOMES_USUAL_BYTES,
              "for prefetching");

static struct outcome *items_of(const struct outcome_list *list)
{
    return list->capacity == 1 ? (struct outcome *)(uintptr_t)&list->only : list->items;
}

static void free_items(struct outcome_list *list)
{
    if (list->capacity > 1) {
        free(list->items);
    }
}

static struct bytes reply_of(const struct outcome *outcome)
{
    const bool is_long = outcome->reply_size > SHORT_REPLY_MAX;
    return (struct bytes){is_long ? outcome->long_reply : outcome->short_reply,
                          outcome->reply_size};
}

/* False: no memory. */
static bool keep_reply(struct outcome *outcome, struct bytes reply)
{
    const size_t size = reply.size > OUTCOME_REPLY_SIZE_MAX ? 0 : reply.size;
    char *kept = outcome->short_reply;
    if (size > SHORT_REPLY_MAX) {
        kept = outcome->long_reply = malloc(size);
    }
    if (kept != NULL && size > 0) {
        memcpy(kept, reply.data, size);
    }
    outcome->reply_size = (uint32_t)size;
    return kept != NULL;
}

static void drop_reply(struct outcome *outcome)
{
    if (outcome->reply_size > SHORT_REPLY_MAX) {
        free(outcome->long_reply);
    }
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
    for (size_t i = 0; i < outcomes->list_count; i++) {
        struct outcome_list *list = &outcomes->lists[i];
        while (list->start < list->end) {
            drop_reply(&items_of(list)[list->start]);
            list->start++;
        }
        free_items(list);
    }
    free(outcomes);
}

static struct outcome_list *find_list(const struct outcomes *outcomes, uint64_t origin)
{
    for (size_t i = 0; outcomes != NULL && i < outcomes->list_count; i++) {
        if (outcomes->lists[i].origin == origin) {
            return (struct outcome_list *)(uintptr_t)&outcomes->lists[i];
        }
    }
    return NULL;
}

/* Where the id is, or where it would go. */
static size_t lower_bound(const struct outcome_list *list, uint64_t id)
{
    size_t low = list->start;
    size_t high = list->end;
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
    return list != NULL && request_id->id < list->settled;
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

static bool is_client(uint64_t origin)
{
    return (origin & REQUEST_ID_OF_CLIENT) != 0;
}

bool outcomes_full(const struct outcomes *outcomes, const struct request_id *request_id)
{
    return outcomes != NULL && is_client(request_id->origin) &&
           outcomes->client_count >= OUTCOME_CLIENTS_MAX &&
           find_list(outcomes, request_id->origin) == NULL;
}

static struct outcome_list *add_list(struct outcomes **outcomes, uint64_t origin)
{
    const uint32_t count = *outcomes == NULL ? 0 : (*outcomes)->list_count;
    const uint32_t clients = *outcomes == NULL ? 0 : (*outcomes)->client_count;
    struct outcomes *grown =
        realloc(*outcomes, sizeof(*grown) + (count + 1) * sizeof(grown->lists[0]));
    if (grown == NULL) {
        return NULL;
    }
    *outcomes = grown;
    grown->list_count = count + 1;
    grown->client_count = clients + (is_client(origin) ? 1 : 0);
    grown->lists[count] = (struct outcome_list){.origin = origin, .capacity = 1};
    return &grown->lists[count];
}

/* Makes room for one more outcome at the end. False: there is no memory. */
static bool make_room(struct outcome_list *list)
{
    if (list->end < list->capacity) {
        return true;
    }
    const uint32_t count = list->end - list->start;
    struct outcome *old = items_of(list);
    if (list->start >= count) {
        memmove(old, old + list->start, count * sizeof(*old));
    } else {
        struct outcome *items =
            list->capacity > UINT32_MAX / 2 ? NULL : malloc(2 * sizeof(*items) * list->capacity);
        if (items == NULL) {
            return false;
        }
        memcpy(items, old + list->start, count * sizeof(*items));
        free_items(list);
        list->items = items;
        list->capacity *= 2;
    }
    list->start = 0;
    list->end = count;
    return true;
}

int outcomes_note(struct outcomes **outcomes, const struct request_id *request_id,
                  struct bytes reply)
{
    struct outcome_list *list = find_list(*outcomes, request_id->origin);
    if (list == NULL && (list = add_list(outcomes, request_id->origin)) == NULL) {
        return TORC_ENOMEM;
    }
    list->settled = request_id->settled > list->settled ? request_id->settled : list->settled;
    while (list->start < list->end && items_of(list)[list->start].id < list->settled) {
        drop_reply(&items_of(list)[list->start]);
        list->start++;
    }
    if (request_id->id < list->settled) {
        return TORC_OK;
    }
    struct outcome noted = {.id = request_id->id};
    if (!make_room(list) || !keep_reply(&noted, reply)) {
        return TORC_ENOMEM;
    }
    size_t at = lower_bound(list, request_id->id);
    struct outcome *item = &items_of(list)[at];
    if (at == list->end) {
        list->end++;
    } else if (item->id == request_id->id) {
        drop_reply(item); /* a refill has sent the outcome again */
    } else {
        memmove(item + 1, item, (list->end++ - at) * sizeof(*item));
    }
    *item = noted;
    return TORC_OK;
}

void outcomes_age(struct outcomes *outcomes)
{
    if (outcomes == NULL) {
        return;
    }
    size_t kept_lists = 0;
    for (size_t i = 0; i < outcomes->list_count; i++) {
        struct outcome_list list = outcomes->lists[i];
        size_t kept = list.start;
        for (size_t at = list.start; at < list.end; at++) {
            if (items_of(&list)[at].aged) {
                drop_reply(&items_of(&list)[at]);
            } else {
                items_of(&list)[kept] = items_of(&list)[at];
                items_of(&list)[kept++].aged = true;
            }
        }
        list.end = (uint32_t)kept;
        if (list.start == list.end) {
            free_items(&list);
            outcomes->client_count -= is_client(list.origin) ? 1 : 0;
        } else {
            outcomes->lists[kept_lists++] = list;
        }
    }
    outcomes->list_count = (uint32_t)kept_lists;
}

void outcomes_each(const struct outcomes *outcomes, outcomes_visitor *visit, void *context)
{
    for (size_t i = 0; outcomes != NULL && i < outcomes->list_count; i++) {
        const struct outcome_list *list = &outcomes->lists[i];
        for (size_t at = list->start; at < list->end; at++) {
            struct request_id request_id = {
                .origin = list->origin, .id = items_of(list)[at].id, .settled = list->settled};
            visit(context, &request_id, reply_of(&items_of(list)[at]));
        }
    }
}
