#include "node/resp/number.h"
#include "tests/unit/commands/support/harness.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#define FULL "-ERR non scaling filter is full\r\n"
#define NOT_FOUND "-ERR not found\r\n"
#define BAD_DATA "-ERR received bad data"
#define INCOMPLETE "-ERR the filter is incomplete: BF.LOADCHUNK has not got all its chunks\r\n"
#define CHUNKS_MAX 8

static struct harness h;

static void setup(void)
{
    harness_init(&h);
}

static void teardown(void)
{
    harness_deinit(&h);
}

/* For commands whose effects have hashes. */
#define ASK(request, reply) ck_assert_str_eq(harness_run(&h, request), reply)

START_TEST(items_are_added_and_found)
{
    EXPECT(&h, "BF.EXISTS f a", ":0\r\n");
    EXPECT(&h, "BF.MEXISTS f a b", "*2\r\n:0\r\n:0\r\n");
    EXPECT(&h, "BF.CARD f", ":0\r\n");
    EXPECT(&h, "BF.INFO f", NOT_FOUND);
    EXPECT(&h, "BF.INSERT f CAPACITY 5 NOCREATE ITEMS a", NOT_FOUND);
    ASK("BF.ADD f a", ":1\r\n");
    EXPECT(&h, "BF.ADD f a", ":0\r\n");
    ASK("BF.MADD f a b b \"\"", "*4\r\n:0\r\n:1\r\n:0\r\n:1\r\n");
    ASK("BF.INSERT f CAPACITY 1 NOCREATE ITEMS items", "*1\r\n:1\r\n");
    EXPECT(&h, "BF.MEXISTS f a c items", "*3\r\n:1\r\n:0\r\n:1\r\n");
    EXPECT(&h, "TYPE f", "+MBbloom--\r\n");
    EXPECT(&h, "BF.INFO f",
           "*10\r\n+Capacity\r\n:100\r\n+Size\r\n:175\r\n+Number of filters\r\n:1\r\n"
           "+Number of items inserted\r\n:4\r\n+Expansion rate\r\n:2\r\n");
    EXPECT(&h, "BF.INFO f items", "*1\r\n:4\r\n");
    EXPECT(&h, "BF.DEBUG f", "*2\r\n$6\r\nsize:4\r\n$31\r\nbytes:175 hashes:8 capacity:100\r\n");
    h.protocol = 3;
    EXPECT(&h, "BF.INFO f CAPACITY", "%1\r\n+Capacity\r\n:100\r\n");
    EXPECT(&h, "BF.EXISTS f a", "#t\r\n");
    ASK("BF.MADD f a d", "*2\r\n#f\r\n#t\r\n");
}
END_TEST

START_TEST(a_filter_that_does_not_scale_gets_full)
{
    EXPECT_EFFECT(&h, "BF.RESERVE f 0.001 2 nonscaling", R_OK, "BF.RESERVE f 0.001 2 EXPANSION 0");
    ASK("BF.MADD f a b c a", "*4\r\n:1\r\n:1\r\n" FULL ":0\r\n");
    EXPECT(&h, "BF.ADD f c", FULL);
    EXPECT(&h, "BF.INFO f EXPANSION", "*1\r\n$-1\r\n");
}
END_TEST

START_TEST(an_effect_has_only_the_hashes_of_new_items)
{
    ASK("BF.INSERT f CAPACITY 1000000 ITEMS known", "*1\r\n:1\r\n");
    ASK("BF.MADD f known a an-item-that-is-longer-than-a-hash a", "*4\r\n:0\r\n:1\r\n:1\r\n:0\r\n");
    const struct bytes head = BYTES_LITERAL("*3\r\n$13\r\ntorc.bfinsert\r\n$1\r\nf\r\n$32\r\n");
    ck_assert(bytes_begin_with(buf_bytes(&h.effects), head));
    ck_assert_uint_eq(buf_size(&h.effects), head.size + 32 + 2);
}
END_TEST

START_TEST(bad_arguments_change_nothing)
{
    EXPECT(&h, "BF.RESERVE f x 1", "-ERR bad error rate\r\n");
    EXPECT(&h, "BF.RESERVE f nan 1", "-ERR bad error rate\r\n");
    EXPECT(&h, "BF.RESERVE f 1 1", "-ERR (0 < error rate range < 1)\r\n");
    EXPECT(&h, "BF.INSERT f ERROR 0 ITEMS a", "-ERR (0 < error rate range < 1)\r\n");
    EXPECT(&h, "BF.RESERVE f 0.1 1.5", "-ERR bad capacity\r\n");
    EXPECT(&h, "BF.INSERT f CAPACITY 0 ITEMS a", "-ERR (capacity should be larger than 0)\r\n");
    EXPECT(&h, "BF.RESERVE f 0.1 1 EXPANSION -1", "-ERR bad expansion\r\n");
    EXPECT(&h, "BF.RESERVE f 0.1 1 EXPANSION 32769", "-ERR bad expansion\r\n");
    EXPECT(&h, "BF.RESERVE f 0.1 1 EXPANSION 2 NONSCALING",
           "-ERR Nonscaling filters cannot expand\r\n");
    EXPECT(&h, "BF.RESERVE f 0.1 9223372036854775807",
           "-ERR the filter would be larger than 512 MiB\r\n");
    EXPECT(&h, "BF.RESERVE f 0.1 1 EXPANSION", R_SYNTAX);
    EXPECT(&h, "BF.RESERVE f 0.1 1 NOCREATE", R_SYNTAX);
    EXPECT(&h, "BF.INSERT f CAPACITY 1", R_SYNTAX);
    EXPECT(&h, "BF.INSERT f NOCREATE ITEMS", R_SYNTAX);
    EXPECT(&h, "EXISTS f", ":0\r\n");
    ASK("BF.ADD f a", ":1\r\n");
    EXPECT(&h, "BF.RESERVE f 0.1 1", "-ERR item exists\r\n");
    EXPECT(&h, "BF.INFO f x", "-ERR Invalid information value\r\n");
    EXPECT(&h, "GET f", R_WRONG);
    EXPECT(&h, "ZUNION 1 f", R_WRONG);
    ASK("SET s 1", R_OK);
    static const char *const requests[] = {"BF.ADD s a",      "BF.RESERVE s 0.1 1",
                                           "BF.CARD s",       "BF.INFO s",
                                           "BF.SCANDUMP s 0", "BF.INSERT s NOCREATE ITEMS a"};
    for (size_t i = 0; i < sizeof(requests) / sizeof(*requests); i++) {
        EXPECT(&h, requests[i], R_WRONG);
    }
    EXPECT(&h, "BF.EXISTS s a", ":0\r\n");
}
END_TEST

START_TEST(large_growth_is_refused_or_left_to_a_helper)
{
    store_set_allocation_max(h.store, 1000000);
    ck_assert_ptr_nonnull(strstr(harness_run(&h, "BF.RESERVE f 0.01 1000000"), "-OOM"));
    ck_assert_uint_eq(store_memory(h.store), 0);
    ASK("BF.INSERT f CAPACITY 2 ERROR 1e-30 EXPANSION 32768 ITEMS a b", "*2\r\n:1\r\n:1\r\n");
    ck_assert_ptr_nonnull(strstr(harness_run(&h, "BF.MADD f a c"), "-OOM"));
    EXPECT(&h, "BF.MADD f a b", "*2\r\n:0\r\n:0\r\n"); /* known items need no room */
    store_set_allocation_max(h.store, SIZE_MAX);
    h.may_defer = true;
    static const char *const requests[] = {"BF.RESERVE g 0.01 1000000", "BF.ADD f c",
                                           "torc.bfinsert f 0123456789abcdef"};
    for (size_t i = 0; i < sizeof(requests) / sizeof(*requests); i++) {
        harness_run(&h, requests[i]);
        ck_assert_int_eq(h.call.outcome, CALL_TAKES_LONG);
        ck_assert_uint_eq(h.call.changes, 0);
    }
    EXPECT(&h, "BF.CARD f", ":2\r\n");
}
END_TEST

/* ---- chunks and dumps ---- */

struct chunk {
    char iterator[NUMBER_INT64_SIZE + 1];
    struct buf data;
};

/* Copies the bulk string that ends the last reply. */
static void copy_bulk(struct buf *out)
{
    const char *data = strchr(strchr(buf_head(&h.reply), '$'), '\n') + 1;
    buf_append(out, data, strtoul(strchr(buf_head(&h.reply), '$') + 1, NULL, 10));
}

static size_t scan(struct chunk chunks[CHUNKS_MAX])
{
    char request[64] = "BF.SCANDUMP f 0";
    size_t count = 0;
    for (; strcmp(harness_run(&h, request), "*2\r\n:0\r\n$0\r\n\r\n") != 0; count++) {
        ck_assert_uint_lt(count, CHUNKS_MAX);
        chunks[count] = (struct chunk){0};
        ck_assert_int_eq(sscanf(buf_head(&h.reply), "*2\r\n:%20[0-9]", chunks[count].iterator), 1);
        copy_bulk(&chunks[count].data);
        (void)snprintf(request, sizeof(request), "BF.SCANDUMP f %s", chunks[count].iterator);
    }
    return count;
}

static void chunks_deinit(struct chunk *chunks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_deinit(&chunks[i].data);
    }
}

static const char *send_data(const char *command, const char *key, const char *number,
                             const struct buf *data)
{
    const struct bytes argv[] = {bytes_of(command), bytes_of(key), bytes_of(number),
                                 buf_bytes(data)};
    return harness_run_arguments(&h, 4, argv);
}

static const char *load(const char *key, const struct chunk *chunk)
{
    return send_data("BF.LOADCHUNK", key, chunk->iterator, &chunk->data);
}

static void expect_same_dump(const char *request, const struct buf *expected)
{
    struct buf dump = {0};
    harness_run(&h, request);
    copy_bulk(&dump);
    ck_assert(bytes_equal(buf_bytes(&dump), buf_bytes(expected)));
    buf_deinit(&dump);
}

START_TEST(a_filter_comes_back_whole)
{
    struct chunk chunks[CHUNKS_MAX];
    struct buf dump = {0};
    ASK("BF.INSERT f CAPACITY 800000 ITEMS a b", "*2\r\n:1\r\n:1\r\n");
    harness_run(&h, "DUMP f");
    copy_bulk(&dump);
    ck_assert_uint_eq(scan(chunks), 4);
    ck_assert_str_eq(load("g", &chunks[1]), NOT_FOUND);
    ck_assert_str_eq(load("g", &chunks[0]), R_OK);
    ck_assert_ptr_nonnull(strstr(load("g", &chunks[2]), "not the next chunk"));
    ck_assert_str_eq(load("g", &chunks[1]), R_OK);
    ck_assert_str_eq(load("g", &chunks[1]), R_OK); /* a client may retry */
    ck_assert_int_eq(keyspace_journal_begin(slot_keys(&h.slots[0])), 0);
    ck_assert_str_eq(load("g", &chunks[2]), R_OK);
    ck_assert_str_eq(load("g", &chunks[3]), R_OK);
    keyspace_journal_undo(slot_keys(&h.slots[0]));
    EXPECT(&h, "BF.EXISTS g a", INCOMPLETE);
    EXPECT(&h, "BF.ADD g a", INCOMPLETE);
    EXPECT(&h, "BF.SCANDUMP g 0", INCOMPLETE);
    ck_assert_str_eq(load("g", &chunks[2]), R_OK);
    ck_assert_str_eq(load("g", &chunks[3]), R_OK);
    expect_same_dump("DUMP g", &dump);
    ck_assert_str_eq(send_data("RESTORE", "r", "0", &dump), R_OK);
    expect_same_dump("DUMP r", &dump);
    EXPECT(&h, "BF.MEXISTS r a b c", "*3\r\n:1\r\n:1\r\n:0\r\n");
    chunks_deinit(chunks, 4);
    buf_deinit(&dump);
}
END_TEST

START_TEST(chunks_of_a_growing_filter_have_its_earlier_items)
{
    struct chunk early[CHUNKS_MAX], late[CHUNKS_MAX];
    ASK("BF.INSERT f CAPACITY 1 ERROR 0.0001 ITEMS a", "*1\r\n:1\r\n");
    ck_assert_uint_eq(scan(early), 2);
    harness_run(&h, "BF.MADD f b c d e");
    ck_assert_uint_eq(scan(late), 2);
    ck_assert_str_eq(load("g", &early[0]), R_OK);
    ck_assert_str_eq(load("g", &late[1]), R_OK);
    EXPECT(&h, "BF.MEXISTS g a b", "*2\r\n:1\r\n:0\r\n");
    ck_assert_str_eq(load("g", &late[0]), R_OK);
    ck_assert_ptr_nonnull(strstr(load("g", &early[1]), "not the next chunk"));
    chunks_deinit(early, 2);
    chunks_deinit(late, 2);
}
END_TEST

START_TEST(damaged_and_foreign_chunks_are_refused)
{
    struct chunk chunks[CHUNKS_MAX];
    ASK("BF.INSERT f CAPACITY 5 ITEMS a", "*1\r\n:1\r\n");
    ck_assert_uint_eq(scan(chunks), 2);
    for (struct chunk *chunk = chunks; chunk < chunks + 2; chunk++) {
        for (size_t i = 0; i < buf_size(&chunk->data); i++) {
            buf_head(&chunk->data)[i] ^= 1;
            ck_assert_ptr_nonnull(strstr(load("g", chunk), BAD_DATA));
            ck_assert_uint_eq(h.call.changes, 0);
            buf_head(&chunk->data)[i] ^= 1;
        }
        ck_assert_str_eq(send_data("BF.LOADCHUNK", "g", "2", &chunk->data), BAD_DATA "\r\n");
        ck_assert_str_eq(load("g", chunk), R_OK);
    }
    ASK("BF.RESERVE other 0.01 6", R_OK);
    ck_assert_ptr_nonnull(strstr(load("other", &chunks[1]), "not the next chunk"));
    ASK("SET s 1", R_OK);
    ck_assert_str_eq(load("s", &chunks[0]), R_WRONG);
    /* How a first chunk of Redis begins: one item, and one layer. */
    EXPECT(&h, "BF.LOADCHUNK g 1 \"\\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x01\\x00\\x00\\x00\"",
           BAD_DATA ": Torc loads only the chunks of its own BF.SCANDUMP\r\n");
    chunks_deinit(chunks, 2);
}
END_TEST

/* ---- a model: the set of items that each filter was given ---- */

#define MODEL_KEYS 3
#define MODEL_ITEMS 3000
#define MANY_ITEMS (REQUEST_INLINE_SIZE_MAX < 16384 ? 60 : 700) /* they must fit into one line */

struct model {
    bool exists, has[MODEL_ITEMS];
    unsigned count, capacity; /* capacity 0: the filter scales */
};

/* At the error rate of these filters, every answer is right. */
static void request_items(struct model *model, unsigned key, bool adds, struct buf *request,
                          struct buf *reply)
{
    const unsigned count =
        1 + (unsigned)prng_below(&h.prng, prng_below(&h.prng, 20) ? 4 : MANY_ITEMS);
    const unsigned capacity = 1 + (unsigned)prng_below(&h.prng, 40);
    const unsigned expansion = (unsigned)prng_below(&h.prng, 4);
    if (adds) {
        buf_append_format(request, "BF.INSERT %u ERROR 1e-12 CAPACITY %u EXPANSION %u ITEMS", key,
                          capacity, expansion);
        model->capacity = model->exists ? model->capacity : expansion == 0 ? capacity : 0;
        model->exists = true;
    } else {
        buf_append_format(request, "BF.MEXISTS %u", key);
    }
    buf_append_format(reply, "*%u\r\n", count);
    for (unsigned i = 0; i < count; i++) {
        const unsigned item = (unsigned)prng_below(&h.prng, MODEL_ITEMS);
        const bool is_new = adds && !model->has[item];
        buf_append_format(request, " %u", item);
        if (is_new && model->capacity > 0 && model->count == model->capacity) {
            buf_append_text(reply, FULL);
            continue;
        }
        buf_append_format(reply, ":%d\r\n", adds ? is_new : model->has[item]);
        model->has[item] |= is_new;
        model->count += is_new;
    }
}

static void request_anything(struct model models[MODEL_KEYS], struct buf *request,
                             struct buf *reply)
{
    const unsigned key = (unsigned)prng_below(&h.prng, MODEL_KEYS);
    const unsigned other = (key + 1) % MODEL_KEYS;
    const uint64_t choice = prng_below(&h.prng, 40);
    if (choice > 4) {
        request_items(&models[key], key, choice % 3 != 0, request, reply);
    } else if (choice > 1) {
        buf_append_format(request, "BF.CARD %u", key);
        buf_append_format(reply, ":%u\r\n", models[key].count);
    } else if (choice == 1) {
        buf_append_format(request, "COPY %u %u REPLACE", key, other);
        buf_append_format(reply, ":%d\r\n", models[key].exists);
        models[other] = models[models[key].exists ? key : other];
    } else {
        buf_append_format(request, "DEL %u", key);
        buf_append_format(reply, ":%d\r\n", models[key].exists);
        models[key] = (struct model){0};
    }
    buf_append(request, "", 1);
    buf_append(reply, "", 1);
}

/* Some runs of commands are undone. A replica gets the effects of the others. */
START_TEST(random_commands_agree_with_a_model)
{
    static struct model models[MODEL_KEYS], saved[MODEL_KEYS];
    struct harness replica;
    harness_init(&replica);
    memset(models, 0, sizeof(models));
    for (unsigned round = 0; round < 600; round++) {
        const bool is_undone = prng_below(&h.prng, 3) == 0;
        memcpy(saved, models, sizeof(models));
        ck_assert_int_eq(keyspace_journal_begin(slot_keys(&h.slots[0])), 0);
        for (unsigned i = 0; i < 5; i++) {
            struct buf request = {0}, reply = {0};
            request_anything(models, &request, &reply);
            ck_assert_msg(strcmp(harness_run(&h, buf_head(&request)), buf_head(&reply)) == 0,
                          "%.200s", buf_head(&request));
            harness_apply(&replica, is_undone ? BYTES_LITERAL("") : buf_bytes(&h.effects));
            buf_deinit(&request);
            buf_deinit(&reply);
        }
        (is_undone ? keyspace_journal_undo : keyspace_journal_end)(slot_keys(&h.slots[0]));
        memmove(models, is_undone ? saved : models, sizeof(models));
        char *ours = harness_content(&h), *theirs = harness_content(&replica);
        ck_assert(strcmp(ours, theirs) == 0);
        free(ours);
        free(theirs);
    }
    harness_deinit(&replica);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("commands/bloom");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, items_are_added_and_found);
    tcase_add_test(tests, a_filter_that_does_not_scale_gets_full);
    tcase_add_test(tests, an_effect_has_only_the_hashes_of_new_items);
    tcase_add_test(tests, bad_arguments_change_nothing);
    tcase_add_test(tests, large_growth_is_refused_or_left_to_a_helper);
    tcase_add_test(tests, a_filter_comes_back_whole);
    tcase_add_test(tests, chunks_of_a_growing_filter_have_its_earlier_items);
    tcase_add_test(tests, damaged_and_foreign_chunks_are_refused);
    tcase_add_test(tests, random_commands_agree_with_a_model);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
