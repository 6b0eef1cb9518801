#include "node/store/types/stream/stream_producers.h"

#include "base/error.h"
#include "node/store/algorithms/treap.h"
#include "node/store/table/compaction.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#define XXH_INLINE_ALL
#define XXH_NO_INLINE_HINTS 1 /* the streaming functions do not compile with -Og otherwise */
#include <xxhash.h>

#define MESSAGES_OF_ENTRY_MAX 128 /* that compaction moves; any others stay */

struct producer {
    struct treap_link link; /* in producers.by_name */
    struct treap_link *by_iid, *by_age;
    uint32_t count; /* of its messages; never 0 */
    uint32_t name_size;
    char name[];
};

struct message {
    struct treap_link by_iid, by_age; /* in the sets of its producer */
    struct treap_link among_all;      /* in producers.by_age */
    struct producer *producer;
    struct stream_id id;
    uint32_t iid_size;
    char iid[];
};

static struct sent_message view_of(const struct message *message)
{
    return (struct sent_message){{message->producer->name, message->producer->name_size},
                                 {message->iid, message->iid_size},
                                 message->id};
}

static bool show(const struct message *message, struct sent_message *out)
{
    if (message != NULL) {
        *out = view_of(message);
    }
    return message != NULL;
}

/* ---- orders; each key is a struct sent_message ---- */

static int by_name(const void *key, struct treap_link *link)
{
    const struct producer *producer = TREAP_ITEM(link, struct producer, link);
    return bytes_compare(((const struct sent_message *)key)->producer,
                         (struct bytes){producer->name, producer->name_size});
}

static int by_iid(const void *key, struct treap_link *link)
{
    const struct message *message = TREAP_ITEM(link, struct message, by_iid);
    return bytes_compare(((const struct sent_message *)key)->iid,
                         (struct bytes){message->iid, message->iid_size});
}

static int compare_age(const struct sent_message *key, const struct message *message)
{
    int order = stream_id_compare(key->id, message->id);
    if (order == 0) {
        const struct sent_message other = view_of(message);
        order = bytes_compare(key->producer, other.producer);
        order = order != 0 ? order : bytes_compare(key->iid, other.iid);
    }
    return order;
}

static int by_age(const void *key, struct treap_link *link)
{
    return compare_age(key, TREAP_ITEM(link, struct message, by_age));
}

static int among_all(const void *key, struct treap_link *link)
{
    return compare_age(key, TREAP_ITEM(link, struct message, among_all));
}

/* ---- the whole ---- */

static void *allocate(struct producers *producers, size_t size)
{
    void *block = store_allocate(size);
    producers->memory += store_allocated_size(block);
    return block;
}

static void release(struct producers *producers, void *block)
{
    producers->memory -= store_allocated_size(block);
    store_release(block);
}

struct producers *producers_create(struct producer_limits limits)
{
    assert(producer_limits_are_valid(limits.duration_s, limits.count_max));
    struct producers *producers = store_allocate(sizeof(*producers));
    if (producers != NULL) {
        *producers =
            (struct producers){.limits = limits, .memory = store_allocated_size(producers)};
    }
    return producers;
}

struct producers *producers_clone(const struct producers *producers)
{
    struct producers *clone = producers_create(producers->limits);
    if (clone == NULL) {
        return NULL;
    }
    clone->added = producers->added;
    clone->duplicates = producers->duplicates;
    struct sent_message message;
    for (bool more = producers_seek(producers, STREAM_ID_MIN, &message); more;
         more = producers_next(producers, &message)) {
        if (producers_put(clone, &message) != TORC_OK) {
            producers_destroy(clone);
            return NULL;
        }
    }
    return clone;
}

bool producers_free_some(struct producers *producers, struct freeing *freeing)
{
    if (producers == NULL) {
        return false;
    }
    while (producers->by_age != NULL && freeing->budget > 0) {
        struct message *message =
            TREAP_ITEM(treap_remove_first(&producers->by_age), struct message, among_all);
        if (--message->producer->count == 0) {
            freeing_release(freeing, message->producer);
        }
        freeing_release(freeing, message);
    }
    if (producers->by_age != NULL) {
        return true;
    }
    freeing_release(freeing, producers);
    return false;
}

void producers_destroy(struct producers *producers)
{
    struct freeing all = FREEING_ALL;
    (void)producers_free_some(producers, &all);
}

uint64_t producers_expiry_ms(const struct producers *producers, struct stream_id id)
{
    const uint64_t duration_ms = producers->limits.duration_s * UINT64_C(1000);
    return id.ms < FIELD_EXPIRY_MS_MAX - duration_ms ? id.ms + duration_ms : FIELD_EXPIRY_MS_MAX;
}

uint64_t producers_next_expiry_ms(const struct producers *producers)
{
    struct treap_link *oldest = producers == NULL ? NULL : treap_first(producers->by_age);
    return oldest == NULL
               ? 0
               : producers_expiry_ms(producers, TREAP_ITEM(oldest, struct message, among_all)->id);
}

/* ---- finding ---- */

static struct producer *find_producer(const struct producers *producers,
                                      const struct sent_message *key)
{
    return TREAP_ITEM(treap_find(producers->by_name, key, by_name), struct producer, link);
}

static struct message *find_message(const struct producer *producer, const struct sent_message *key)
{
    return producer == NULL
               ? NULL
               : TREAP_ITEM(treap_find(producer->by_iid, key, by_iid), struct message, by_iid);
}

bool producers_find(const struct producers *producers, struct sent_message *message)
{
    const struct message *found =
        producers == NULL ? NULL : find_message(find_producer(producers, message), message);
    if (found != NULL) {
        message->id = found->id;
    }
    return found != NULL;
}

bool producers_next(const struct producers *producers, struct sent_message *message)
{
    struct treap_link *next = treap_after(producers->by_age, message, among_all);
    return show(TREAP_ITEM(next, struct message, among_all), message);
}

bool producers_seek(const struct producers *producers, struct stream_id from,
                    struct sent_message *out)
{
    *out = (struct sent_message){BYTES_LITERAL(""), BYTES_LITERAL(""), from}; /* before any name */
    return producers_next(producers, out);
}

size_t producer_first(const struct producers *producers, struct bytes name,
                      struct sent_message *out)
{
    const struct producer *producer =
        find_producer(producers, &(struct sent_message){.producer = name});
    assert(producer != NULL);
    *out = view_of(TREAP_ITEM(treap_first(producer->by_age), struct message, by_age));
    return producer->count;
}

bool producer_next(const struct producers *producers, struct sent_message *message)
{
    struct treap_link *next =
        treap_after(find_producer(producers, message)->by_age, message, by_age);
    return show(TREAP_ITEM(next, struct message, by_age), message);
}

/* ---- changing ---- */

/* Source: docs/internals/protocol.md, "Digests". */
static uint64_t digest_of(const struct sent_message *message)
{
    const uint64_t id[] = {htole64(message->id.ms), htole64(message->id.seq)};
    uint64_t digest = XXH3_64bits(id, sizeof(id));
    digest = XXH3_64bits_withSeed(message->producer.data, message->producer.size, digest);
    return XXH3_64bits_withSeed(message->iid.data, message->iid.size, digest);
}

static void link_by_age(struct producers *producers, struct message *message)
{
    const struct sent_message key = view_of(message);
    treap_insert(&message->producer->by_age, &message->by_age, &key, by_age);
    treap_insert(&producers->by_age, &message->among_all, &key, among_all);
    producers->digest += digest_of(&key);
}

static void unlink_by_age(struct producers *producers, const struct message *message)
{
    const struct sent_message key = view_of(message);
    (void)treap_remove(&message->producer->by_age, &key, by_age);
    (void)treap_remove(&producers->by_age, &key, among_all);
    producers->digest -= digest_of(&key);
}

static struct producer *add_producer(struct producers *producers, const struct sent_message *key)
{
    struct producer *producer = allocate(producers, sizeof(*producer) + key->producer.size);
    if (producer != NULL) {
        *producer = (struct producer){.name_size = (uint32_t)key->producer.size};
        memcpy(producer->name, key->producer.data, key->producer.size);
        treap_insert(&producers->by_name, &producer->link, key, by_name);
        producers->count++;
    }
    return producer;
}

/* Adds a message to the set by iid. `producer` is NULL if it is new. NULL without memory. */
static struct message *add_message(struct producers *producers, struct producer *producer,
                                   const struct sent_message *key)
{
    struct message *message = allocate(producers, sizeof(*message) + key->iid.size);
    if (message != NULL && producer == NULL) {
        producer = add_producer(producers, key);
    }
    if (message == NULL || producer == NULL) {
        release(producers, message);
        return NULL;
    }
    *message = (struct message){.producer = producer, .iid_size = (uint32_t)key->iid.size};
    memcpy(message->iid, key->iid.data, key->iid.size);
    treap_insert(&producer->by_iid, &message->by_iid, key, by_iid);
    producer->count++;
    producers->message_count++;
    return message;
}

int producers_put(struct producers *producers, const struct sent_message *sent)
{
    assert(sent->producer.size > 0);
    assert(sent->iid.size > 0);
    struct producer *producer = find_producer(producers, sent);
    struct message *message = find_message(producer, sent);
    if (message != NULL) {
        unlink_by_age(producers, message);
    } else {
        message = add_message(producers, producer, sent);
    }
    if (message == NULL) {
        return TORC_ENOMEM;
    }
    message->id = sent->id;
    link_by_age(producers, message);
    return TORC_OK;
}

void producers_remove(struct producers *producers, const struct sent_message *sent)
{
    struct producer *producer = find_producer(producers, sent);
    assert(producer != NULL);
    struct message *message =
        TREAP_ITEM(treap_remove(&producer->by_iid, sent, by_iid), struct message, by_iid);
    unlink_by_age(producers, message);
    producers->message_count--;
    if (--producer->count == 0) {
        release(producers, treap_remove(&producers->by_name, sent, by_name));
        producers->count--;
    }
    release(producers, message);
}

/* ---- compaction. An item's place in a treap depends on its address, so it is taken out for the
 * move. ---- */

static void set_producer(struct treap_link *by_iid, struct producer *producer)
{
    for (; by_iid != NULL; by_iid = by_iid->right) {
        TREAP_ITEM(by_iid, struct message, by_iid)->producer = producer;
        set_producer(by_iid->left, producer);
    }
}

static void move_producer(struct producers *producers, struct producer *producer,
                          struct compaction *compaction)
{
    struct sent_message key = {.producer = {producer->name, producer->name_size}};
    (void)treap_remove(&producers->by_name, &key, by_name);
    producer = compaction_move(compaction, producer);
    key.producer.data = producer->name;
    treap_insert(&producers->by_name, &producer->link, &key, by_name);
    set_producer(producer->by_iid, producer); /* at most PRODUCER_COUNT_MAX */
    compaction_spend(compaction, 2 * TREAP_SEARCH_WORK + producer->count);
}

static struct message *move_message(struct producers *producers, struct message *message,
                                    struct compaction *compaction)
{
    struct sent_message key = view_of(message);
    unlink_by_age(producers, message);
    (void)treap_remove(&message->producer->by_iid, &key, by_iid);
    message = compaction_move(compaction, message);
    key = view_of(message);
    treap_insert(&message->producer->by_iid, &message->by_iid, &key, by_iid);
    link_by_age(producers, message);
    compaction_spend(compaction, 6 * TREAP_SEARCH_WORK);
    return message;
}

/* Returns the next message, or NULL. */
static struct message *compact_message(struct producers *producers, struct message *message,
                                       struct compaction *compaction)
{
    if (treap_first(message->producer->by_age) == &message->by_age &&
        compaction_is_sparse(compaction, message->producer)) {
        move_producer(producers, message->producer, compaction);
    }
    if (compaction_is_sparse(compaction, message)) {
        message = move_message(producers, message, compaction);
    }
    compaction_spend(compaction, 2 * TREAP_SEARCH_WORK);
    const struct sent_message key = view_of(message);
    return TREAP_ITEM(treap_after(producers->by_age, &key, among_all), struct message, among_all);
}

bool producers_compact(struct producers *producers, struct stream_id *from,
                       struct compaction *compaction)
{
    const struct sent_message start = {BYTES_LITERAL(""), BYTES_LITERAL(""), *from};
    struct message *message =
        TREAP_ITEM(treap_after(producers->by_age, &start, among_all), struct message, among_all);
    if (message == NULL) {
        return false;
    }
    *from = message->id;
    /* Only XIDMPRECORD gives an entry several messages. A cursor cannot stop between them. */
    for (size_t count = 0; count < MESSAGES_OF_ENTRY_MAX && message != NULL &&
                           stream_id_compare(message->id, *from) == 0;
         count++) {
        message = compact_message(producers, message, compaction);
    }
    return message != NULL && stream_id_next(from);
}

/* ---- IDMPAUTO ---- */

static uint64_t rotate(uint64_t bits)
{
    return bits << 1 | bits >> 63;
}

/* These are the iids that the dumps of Redis 8.8 show, so a retry is still recognized after an
 * import or an export. */
void iid_of_content(const struct bytes *pairs, size_t count, char out[CONTENT_IID_SIZE])
{
    XXH128_hash_t sum = {0}, parity = {0};
    XXH3_state_t state;
    XXH3_INITSTATE(&state);
    for (size_t i = 0; i < count; i++) {
        const struct bytes field = pairs[2 * i], value = pairs[2 * i + 1];
        const uint64_t field_size = htole64(field.size);
        (void)XXH3_128bits_reset(&state);
        (void)XXH3_128bits_update(&state, field.data, field.size);
        (void)XXH3_128bits_update(&state, &field_size, sizeof(field_size));
        (void)XXH3_128bits_update(&state, value.data, value.size);
        const XXH128_hash_t pair = XXH3_128bits_digest(&state);
        sum.low64 += pair.low64;
        sum.high64 += pair.high64;
        parity.low64 ^= pair.low64;
        parity.high64 ^= pair.high64;
    }
    const uint64_t halves[] = {htole64(sum.low64 ^ rotate(parity.high64)),
                               htole64(sum.high64 ^ rotate(parity.low64))};
    memcpy(out, halves, CONTENT_IID_SIZE);
}
