/* A stream with consumer groups and producers is copied in pieces while both are changed: at the
 * end the copy is the same. */
#include "base/error.h"
#include "node/store/keys/piece.h"
#include "node/store/types/stream/stream.h"
#include "node/store/types/stream/stream_groups.h"
#include "node/store/types/stream/stream_messages.h"
#include "tests/unit/store/shortcuts.h"
#include "tests/unit/store/support.h"

#include <stdio.h>

#define ENTRIES 3000
#define CHANGES 20 /* between two pieces */

static struct store *store;
static struct keyspace *from, *to;
static struct prng prng;
static const struct bytes key = {"key", 3};
static const char *const names[] = {"a", "b", "c"};

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    from = store_keyspace(store, 1);
    to = store_keyspace(store, 2);
}

static void teardown(void)
{
    store_destroy(store);
}

static void add(struct keyspace *keys, uint64_t number)
{
    const struct bytes pair[] = {BYTES_LITERAL("field"), BYTES_LITERAL("some value")};
    require(keyspace_stream_add(keys, key, key_hash(key), (struct stream_id){number, 0}, pair, 1,
                                NULL) == 0);
}

/* What is done to both, as effects do it. */
struct change {
    enum {
        ADD,
        TRIM,
        DELETE,
        DELIVER,
        ACKNOWLEDGE,
        CREATE,
        DESTROY,
        FORGET,
        RELEASE,
        REMEMBER,
        EXPIRE,
        LIMIT
    } kind;
    uint64_t number; /* of an entry */
    const char *group, *consumer;
};

static void change_group(struct stream *stream, struct stream_group *group,
                         const struct change *change)
{
    const struct stream_id id = {change->number, 0};
    struct group_pending pending = {.id = id, .delivered_ms = change->number, .deliveries = 1};
    struct stream_consumer *consumer = group_find_consumer(group, bytes_of(change->consumer));
    switch (change->kind) {
    case DELIVER:
        require(group_put_consumer(group, bytes_of(change->consumer), 1, &pending.consumer, NULL) ==
                0);
        require(group_put_pending(group, &pending) == 0);
        group->last_id = id;
        break;
    case RELEASE:
        pending = (struct group_pending){.id = id, .release = ENTRIES * 9 - change->number};
        require(group_put_pending(group, &pending) == 0);
        break;
    case ACKNOWLEDGE: (void)group_remove_pending(group, id); break;
    case DESTROY: groups_remove(&stream->groups, group); break;
    default:
        if (consumer != NULL) {
            group_remove_consumer(group, consumer);
        }
    }
}

static void change_producers(struct keyspace *keys, const struct change *change)
{
    const uint64_t hash = key_hash(key);
    const struct stream_id id = {change->number, 0};
    const struct producer_limits limits = {100, change->kind == LIMIT ? 200u + (uint32_t)id.ms % 2
                                                                      : 200u};
    char iid[32];
    snprintf(iid, sizeof(iid), "%u", (unsigned)change->number);
    const struct sent_message message = {bytes_of(change->consumer), bytes_of(iid), id};
    if (change->kind == REMEMBER) {
        require(keyspace_stream_remember(keys, key, hash, &message, limits) == 0);
    } else if (change->kind == LIMIT) {
        require(keyspace_stream_set_limits(keys, key, hash, limits) == 0);
    } else if (object_stream(keyspace_find(keys, key, hash))->producers != NULL) {
        keyspace_stream_forget(keys, key, hash, id);
    }
}

static void make(struct keyspace *keys, const struct change *change)
{
    const uint64_t hash = key_hash(key);
    struct stream *stream = object_stream(keyspace_find(keys, key, hash));
    struct stream_group *group = groups_find(stream->groups, bytes_of(change->group));
    if (change->kind == ADD) {
        add(keys, change->number);
    } else if (change->kind == TRIM) {
        /* As XTRIM with MINID, which is what replicas are told. */
        keyspace_stream_trim(keys, key, hash,
                             stream_count_before(stream, (struct stream_id){change->number, 0}));
    } else if (change->kind == DELETE) {
        (void)keyspace_stream_delete(keys, key, hash, (struct stream_id){change->number, 0});
    } else if (change->kind >= REMEMBER) {
        change_producers(keys, change);
    } else if (change->kind == CREATE || group != NULL) {
        stream = keyspace_stream_change(keys, key, hash);
        if (change->kind != CREATE) {
            change_group(stream, group, change);
        } else if (group == NULL) {
            require(groups_add(&stream->groups, bytes_of(change->group), STREAM_ID_MIN, 0, NULL) ==
                    0);
        }
        keyspace_stream_changed(keys, stream);
    }
}

static bool is_extended; /* the stream may get released entries and producers */

static struct change draw(uint64_t *last)
{
    static const uint8_t kinds[] = {ADD,     ADD,     DELETE,      DELIVER,     DELIVER, DELIVER,
                                    DELIVER, DELIVER, ACKNOWLEDGE, ACKNOWLEDGE, CREATE};
    struct change change = {.kind = kinds[prng_below(&prng, sizeof(kinds))],
                            .number = 1 + prng_below(&prng, *last),
                            .group = names[prng_below(&prng, 3)],
                            .consumer = names[prng_below(&prng, 3)]};
    if (prng_below(&prng, 100) == 0) {
        static const uint8_t rare[] = {TRIM, DESTROY, FORGET};
        change.kind = rare[prng_below(&prng, 3)];
        change.number = change.kind == TRIM ? 1 + change.number / 3 : change.number;
    }
    if (is_extended && prng_below(&prng, 3) == 0) {
        const uint64_t rare = prng_below(&prng, 1000);
        change.kind = rare < 2 ? LIMIT : rare < 6 ? EXPIRE : rare < 300 ? RELEASE : REMEMBER;
    }
    if (change.kind == ADD) {
        change.number = ++*last;
    }
    return change;
}

/* Whole blocks go, and leave their pending entries behind. */
static void delete_many(uint64_t last)
{
    const uint64_t first = 1 + prng_below(&prng, last);
    for (uint64_t number = first; number < first + last / 4; number++) {
        const struct change change = {
            .kind = DELETE, .number = number, .group = "", .consumer = ""};
        make(from, &change);
        make(to, &change);
    }
}

START_TEST(groups_arrive_whole)
{
    uint64_t last = ENTRIES;
    uint64_t cursor = 0;
    unsigned pieces = 0;
    prng_init(&prng, (uint64_t)_i + 1);
    for (uint64_t number = 1; number <= ENTRIES; number++) {
        add(from, number);
    }
    is_extended = _i % 3 == 0;
    for (unsigned i = 0; i < 3 * ENTRIES; i++) {
        const struct change change = draw(&last);
        make(from, &change);
    }
    do {
        struct buf piece = {0};
        const bool first = cursor == 0;
        cursor = object_piece(keyspace_find(from, key, key_hash(key)), cursor, 5000, &piece);
        ck_assert_int_eq(keyspace_add_piece(to, key, key_hash(key), buf_bytes(&piece), 0, first),
                         0);
        buf_deinit(&piece);
        is_extended = _i % 3 < 2; /* some streams get their first extension between two pieces */
        for (unsigned i = 0; i < CHANGES; i++) {
            const struct change change = draw(&last);
            make(from, &change);
            make(to, &change);
        }
        if (prng_below(&prng, 5) == 0) {
            delete_many(last);
        }
        pieces++;
    } while (cursor != 0);
    ck_assert_uint_gt(pieces, 3);
    const struct object *sent = keyspace_find(from, key, key_hash(key));
    const struct object *came = keyspace_find(to, key, key_hash(key));
    ck_assert_uint_eq(groups_digest(object_stream(sent)->groups),
                      groups_digest(object_stream(came)->groups));
    ck_assert_uint_eq(object_digest(sent, 0), object_digest(came, 0));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stream_pieces");
    TCase *tests = tcase_create("stream_pieces");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, groups_arrive_whole, 0, 50);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
