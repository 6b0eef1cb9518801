/*
 * Field expiry beside a model, in small and large hashes: no reader sees an expired field, the
 * sweep finds each one, and a replica, a dump, pieces and the journal all keep the times.
 */
#include "tests/unit/commands/support/harness.h"

#include "node/commands/expired_fields.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/piece.h"
#include "tests/unit/store/shortcuts.h"
#include "tests/unit/store/support.h"

#include <inttypes.h>
#include <stdarg.h>

#define FIELDS_MAX 2500 /* several segments */
#define STEPS 600
#define NEVER UINT64_MAX
#define KEY BYTES_LITERAL("h")

static struct harness primary, replica;
static struct prng prng;
static unsigned field_count;
static uint64_t gone_at_ms[FIELDS_MAX]; /* the model; 0 = absent */

static void setup(void)
{
    harness_init(&primary);
    harness_init(&replica);
    memset(gone_at_ms, 0, sizeof(gone_at_ms));
}

static struct keyspace *keys_of(const struct harness *harness)
{
    return store_keyspace(harness->store, 0);
}

static void teardown(void)
{
    databases_discard(keys_of(&primary));
    ck_assert(!store_has_expiries(primary.store));
    assert_nothing_is_left(primary.store);
    harness_deinit(&primary);
    harness_deinit(&replica);
}

static const struct object *hash_in(struct keyspace *keys)
{
    return find_text(keys, "h");
}

static uint64_t digest_in(struct keyspace *keys)
{
    return hash_in(keys) == NULL ? 0 : object_digest(hash_in(keys), 0);
}

/* Runs a request at either node. Returns the number in the last line of its reply. */
__attribute__((format(printf, 2, 3))) static int64_t run(struct harness *node, const char *format,
                                                         ...)
{
    char request[128];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(request, sizeof(request), format, arguments);
    va_end(arguments);
    replica.now_ms = primary.now_ms;
    replica.from_replica = node == &replica;
    const char *reply = harness_run(node, request);
    require(*reply != '-');
    const char *line = reply + strlen(reply) - 2;
    while (line > reply && line[-1] != '\n') {
        line--;
    }
    if (node == &primary) {
        replica.now_ms += 1000000; /* its clock must not matter */
        harness_apply(&replica, buf_bytes(&primary.effects));
    }
    return strtoll(line + (strchr(":$*", *line) != NULL), NULL, 10);
}

static void expire_fields(void *context, struct keyspace *keys, struct object *object)
{
    char key[32];
    const size_t size = object_key(object).size;
    struct call call = {.now_ms = primary.now_ms, .keys = keys, .effects = context};
    memcpy(key, object_key(object).data, size);
    expired_fields_remove(&call, (struct bytes){key, size}, key_hash((struct bytes){key, size}));
}

static void sweep(struct keyspace *keys)
{
    struct buf effects = {0};
    for (int calls = 0; object_expired_at(keyspace_next_expiry_ms(keys), primary.now_ms); calls++) {
        require(calls < 1000);
        keyspace_expired(keys, primary.now_ms, 64, expire_fields, &effects);
    }
    replica.from_replica = false;
    harness_apply(&replica, buf_bytes(&effects));
    buf_deinit(&effects);
}

/* ---- the model ---- */

static bool lives(size_t field)
{
    return gone_at_ms[field] > primary.now_ms;
}

static int64_t live_count(void)
{
    int64_t count = 0;
    for (unsigned i = 0; i < field_count; i++) {
        count += lives(i);
    }
    return count;
}

static void set_field(unsigned field, uint64_t at_ms)
{
    run(&primary, "HSETEX h PXAT %" PRIu64 " FIELDS 1 %u %u", at_ms, field, field);
    gone_at_ms[field] = at_ms;
}

static void change_one(void)
{
    const unsigned field = (unsigned)prng_below(&prng, field_count);
    const uint64_t at_ms = primary.now_ms + prng_below(&prng, UINT64_C(1) << prng_below(&prng, 44));
    const bool lived = lives(field);
    uint64_t *model = &gone_at_ms[field];
    switch (prng_below(&prng, 8)) {
    case 0:
        require(run(&primary, "HSET h %u 1", field) == !lived);
        *model = NEVER;
        break;
    case 1:
        require((run(&primary, "HINCRBY h %u 1000", field) == 1000) || lived);
        *model = lived ? *model : NEVER;
        break;
    case 2:
        require(run(&primary, "HDEL h %u", field) == lived);
        *model = 0;
        break;
    case 3:
        require((run(&primary, "HPERSIST h FIELDS 1 %u", field) != -2) == lived);
        *model = lived ? NEVER : 0;
        break;
    case 4:
        run(&primary, "HPEXPIREAT h %" PRIu64 " FIELDS 1 %u", at_ms, field);
        *model = lived ? at_ms : 0;
        break;
    default: set_field(field, at_ms); break;
    }
}

static void check_reads(struct harness *node)
{
    const unsigned field = (unsigned)prng_below(&prng, field_count);
    const int64_t count = live_count();
    const int64_t left_ms = !lives(field) ? -2
                            : gone_at_ms[field] == NEVER
                                ? -1
                                : (int64_t)(gone_at_ms[field] - primary.now_ms);
    static const char *const lists[] = {"HRANDFIELD h", "HRANDFIELD h 3", "HRANDFIELD h -3",
                                        "HKEYS h", "HSCAN h 0 NOVALUES COUNT 9999"};
    require(run(node, "HLEN h") == count);
    require(run(node, "HPTTL h FIELDS 1 %u", field) == left_ms);
    require(run(node, "HEXISTS h %u", field) == lives(field));
    const int64_t last = run(node, "%s", lists[prng_below(&prng, 5)]);
    require(count == 0 ? last <= 0 : lives((size_t)last));
}

static void check_undo(void)
{
    struct keyspace *keys = keys_of(&primary);
    const uint64_t before = digest_in(keys);
    ck_assert_int_eq(keyspace_journal_begin(keys), 0);
    primary.now_ms += 1000;
    harness_run(&primary, "HPEXPIRE h 5 FIELDS 2 0 1");
    harness_run(&primary, "HPERSIST h FIELDS 2 1 2");
    harness_run(&primary, prng_below(&prng, 2) == 0 ? "SET h text" : "RENAME h other");
    keyspace_discard(keys);
    primary.now_ms -= 1000;
    keyspace_journal_undo(keys);
    require(digest_in(keys) == before);
}

/* Replaces the replica's hash by a dump of the primary's, or by its pieces. */
static void refill(const struct object *object, bool in_pieces)
{
    struct buf out = {0};
    if (!in_pieces) {
        object_dump(object, &out);
        require(keyspace_restore(keys_of(&replica), KEY, key_hash(KEY), buf_bytes(&out), 0) == 0);
    }
    for (uint64_t cursor = 0; in_pieces; in_pieces = cursor != 0) {
        const bool first = cursor == 0;
        buf_reset(&out, SIZE_MAX);
        cursor = object_piece(object, cursor, 4096, &out);
        require(keyspace_add_piece(keys_of(&replica), KEY, key_hash(KEY), buf_bytes(&out), 0,
                                   first) == 0);
    }
    buf_deinit(&out);
}

static void check_copies(void)
{
    const struct object *object = hash_in(keys_of(&primary));
    const bool timed = object != NULL && object_is_timed_hash(object);
    require(digest_in(keys_of(&primary)) == digest_in(keys_of(&replica)));
    require(store_has_expiries(primary.store) == timed);
    require(store_has_expiries(replica.store) == timed);
    require(memory_adds_up(keys_of(&primary)));
}

static void rare_step(void)
{
    const struct object *object = hash_in(keys_of(&primary));
    const uint64_t choice = prng_below(&prng, 5);
    if (choice == 0) {
        check_undo();
    } else if (choice == 1 && object != NULL) {
        refill(object, prng_below(&prng, 2) == 0);
    } else if (choice == 2 && live_count() > 0) {
        run(&primary, "COPY h copy");
        run(&primary, "RENAME copy h");
    } else {
        sweep(keys_of(&primary));
        object = hash_in(keys_of(&primary));
        require((object == NULL ? 0 : (int64_t)hash_count(object)) == live_count());
    }
}

START_TEST(random_changes_agree_with_the_model)
{
    static const unsigned sizes[] = {3, 40, 530, FIELDS_MAX};
    prng_init(&prng, (uint64_t)_i + 1);
    field_count = sizes[_i % 4];
    for (unsigned i = 0; i < field_count; i++) { /* more expire at once than one step removes */
        set_field(i, primary.now_ms + (i % 4 == 0 ? prng_below(&prng, STEPS) : STEPS / 2));
    }
    for (int step = 0; step < STEPS; step++) {
        primary.now_ms++;
        if (prng_below(&prng, 20) == 0) {
            check_copies();
            rare_step();
            check_copies();
        }
        check_reads(&replica);
        change_one();
        if (step % 4 == 0) {
            check_reads(&primary);
        }
    }
}
END_TEST

/* ---- cases ---- */

START_TEST(a_command_removes_a_bounded_number_and_sees_none)
{
    for (unsigned i = 0; i < FIELDS_MAX; i++) {
        set_field(i, primary.now_ms + 1);
    }
    primary.now_ms++;
    ck_assert_int_eq(run(&primary, "HLEN h"), 0);
    ck_assert_uint_gt(primary.call.expired_fields, 0);
    ck_assert_uint_le(primary.call.expired_fields, FIELDS_EXPIRED_MAX);
    ck_assert_int_eq(run(&primary, "HRANDFIELD h"), -1);
    ck_assert_int_eq(run(&primary, "HINCRBY h 7 1"), 1);
    ck_assert_int_eq(run(&primary, "HSETNX h 8 1"), 1);
    ck_assert_int_eq(run(&primary, "HPERSIST h FIELDS 1 9"), -2);
    ck_assert_int_eq(run(&primary, "HSETEX h KEEPTTL FIELDS 1 10 1"), 1);
    ck_assert_int_eq(run(&primary, "HLEN h"), 3);
    check_copies();
}
END_TEST

START_TEST(the_sweep_finds_hashes_among_many_keys_after_a_swap)
{
    struct keyspace *other = keyspace_in(keys_of(&primary), 1);
    for (unsigned i = 0; i < FIELDS_MAX; i++) {
        run(&primary, "HSETEX %u PX %u FIELDS 1 f v", i, 1 + i % 10);
    }
    keyspace_swap(keys_of(&primary), other);
    for (unsigned left = 10; left > 0; left--) {
        primary.now_ms++;
        sweep(other);
        ck_assert_uint_eq(keyspace_count(other), FIELDS_MAX / 10 * (left - 1));
    }
    ck_assert(!store_has_expiries(primary.store));
}
END_TEST

START_TEST(effects_have_absolute_times_and_only_changed_fields)
{
    EXPECT_EFFECT(&primary, "HSETEX h FNX PX 5 FIELDS 2 a 1 b 2", ":1\r\n",
                  "HSETEX h PXAT 1700000000005 FIELDS 2 a 1 b 2");
    const uint64_t digest = digest_in(keys_of(&primary));
    EXPECT_EFFECT(&primary, "HEXPIRE h 2 GT FIELDS 2 a z", "*2\r\n:1\r\n:-2\r\n",
                  "HPEXPIREAT h 1700000002000 FIELDS 1 a");
    ck_assert_uint_ne(digest_in(keys_of(&primary)), digest);
    EXPECT(&primary, "OBJECT ENCODING h", "$10\r\nlistpackex\r\n");
    primary.now_ms += 4;
    EXPECT(&primary, "HTTL h FIELDS 2 a b", "*2\r\n:2\r\n:1\r\n");
    primary.now_ms++;
    EXPECT_EFFECT(&primary, "HINCRBYFLOAT h a 0.5", "$3\r\n1.5\r\n",
                  "torc.hexpired h b | HSETEX h KEEPTTL FIELDS 1 a 1.5");
    primary.now_ms += 2000;
    EXPECT_EFFECT(&primary, "EXISTS h", ":0\r\n", "torc.hexpired h a");
}
END_TEST

/* TORC_SEEDS=n in the environment makes a longer run. */
int main(void)
{
    const char *seeds = getenv("TORC_SEEDS");
    Suite *suite = suite_create("commands/hash_expire");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 120);
    tcase_add_loop_test(tests, random_changes_agree_with_the_model, 0,
                        seeds == NULL ? 4 : (int)strtol(seeds, NULL, 10));
    tcase_add_test(tests, a_command_removes_a_bounded_number_and_sees_none);
    tcase_add_test(tests, the_sweep_finds_hashes_among_many_keys_after_a_swap);
    tcase_add_test(tests, effects_have_absolute_times_and_only_changed_fields);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
