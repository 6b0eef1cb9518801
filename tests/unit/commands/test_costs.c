/* The cost of a command follows what it asks for, and not the size of the value or of its name. */
#include "base/limits.h"
#include "node/store/keys/stored_name.h"
#include "tests/unit/commands/support/harness.h"

#include <check.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define COUNT_OF(array) (int)(sizeof(array) / sizeof(*(array)))

static struct harness h;

static void setup(void)
{
    harness_init(&h);
}

static void teardown(void)
{
    harness_deinit(&h);
}

static struct keyspace *keys(void)
{
    return store_keyspace(h.store, 0);
}

/* ---- requests with many members ---- */

/* Words, among which "@" is the key. `each` follows `head` once for each member, with the member's
 * number in place of "#". */
struct pattern {
    const char *head, *each;
};

static void add_words(struct buf *argv, char **text, const char *words, struct bytes key,
                      unsigned number)
{
    while (*words != '\0') {
        struct bytes word = {*text, 0};
        for (; *words != '\0' && *words != ' '; words++) {
            *text += *words == '#' ? snprintf(*text, 12, "%u", number)
                                   : snprintf(*text, 2, "%c", *words);
        }
        words += *words == ' ';
        word.size = (size_t)(*text - word.data);
        buf_append(argv, word.data[0] == '@' ? &key : &word, sizeof(word));
    }
}

/* In the head, "#" is the count. */
static const char *run(struct pattern pattern, struct bytes key, unsigned count)
{
    char *texts = malloc(64 * ((size_t)count + 1)), *text = texts;
    ck_assert_ptr_nonnull(texts);
    struct buf argv = {0};
    add_words(&argv, &text, pattern.head, key, count);
    for (unsigned i = 1; i <= count; i++) {
        add_words(&argv, &text, pattern.each, key, i);
    }
    const char *reply =
        harness_run_arguments(&h, buf_size(&argv) / sizeof(struct bytes), (void *)buf_head(&argv));
    ck_assert_msg(*reply != '-', "%s: %s", pattern.head, reply);
    buf_deinit(&argv);
    free(texts);
    return reply;
}

/* ---- long names ---- */

#define PASSES_MAX 20 /* to hash the name, to find the key, and for the effect and the log */

/* The first or the last page of the name is always unreadable. So each pass over it faults twice.
 */
static struct {
    char *pages;
    size_t page_size;
    volatile sig_atomic_t faults;
} watched;

static void swap_pages(int number, siginfo_t *fault, void *context)
{
    (void)number;
    (void)context;
    const size_t page = (size_t)((char *)fault->si_addr - watched.pages) / watched.page_size;
    if (page != 0 && page != 2) {
        abort();
    }
    (void)mprotect(watched.pages + page * watched.page_size, watched.page_size, PROT_READ);
    (void)mprotect(watched.pages + (2 - page) * watched.page_size, watched.page_size, PROT_NONE);
    watched.faults++;
}

/* A page lies between those two, so that no instruction needs both. */
static struct bytes watched_name(void)
{
    watched.page_size = (size_t)sysconf(_SC_PAGESIZE);
    watched.pages =
        mmap(NULL, 3 * watched.page_size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    ck_assert_ptr_ne(watched.pages, MAP_FAILED);
    const struct sigaction action = {.sa_sigaction = swap_pages, .sa_flags = SA_SIGINFO};
    ck_assert_int_eq(sigaction(SIGSEGV, &action, NULL), 0);
    ck_assert_int_eq(mprotect(watched.pages, watched.page_size, PROT_NONE), 0);
    return (struct bytes){watched.pages, 3 * watched.page_size};
}

static const struct {
    struct pattern before, measured;
} changes[] = {
    {{"DEL @", ""}, {"SADD @", "#"}},
    {{"DEL @", ""}, {"SADD @", "m#"}},
    {{"SADD @ first", "m#"}, {"SADD @", "n#"}},
    {{"SADD @", "#"}, {"SREM @", "#"}},
    {{"SADD @ last", "m#"}, {"SREM @", "m#"}},
    {{"SADD @ last", ""}, {"SREM @", "absent#"}},
    {{"SADD @ last", "m#"}, {"SPOP @ #", ""}},
    {{"DEL @", ""}, {"HSET @", "f# v"}},
    {{"HSET @", "f# v"}, {"HSET @", "f# longer"}},
    {{"DEL @", ""}, {"HSETEX @ EX 9 FIELDS #", "f# v"}},
    {{"HSET @", "f# v"}, {"HSETEX @ PXAT 1 FIELDS #", "f# v"}},
    {{"HSET @", "f# v"}, {"HDEL @", "f#"}},
    {{"HSET @", "f# v"}, {"HEXPIRE @ 9 FIELDS #", "f#"}},
    {{"HSET @", "f# v"}, {"HGETDEL @ FIELDS #", "f#"}},
    {{"ZADD @ 0 first", "# m#"}, {"ZADD @", "# n#"}},
    {{"ZADD @", "# m#"}, {"ZREM @", "m#"}},
    {{"ZADD @ 0 last", "# m#"}, {"ZREMRANGEBYRANK @ 1 #", ""}},
    {{"RPUSH @ last", "a-longer-value-#"}, {"LPOP @ #", ""}},
    {{"DEL @", ""}, {"BITFIELD @", "SET u8 #0 7"}},
    {{"XADD @ 1-1 f v", ""}, {"XDEL @", "#-1"}},
    {{"PFADD @", "a# b# c# d# e#"}, {"PFADD @", "f#"}},
    {{"BF.ADD @ first", ""}, {"BF.MADD @", "m#"}},
};
static const unsigned member_counts[] = {100, 600}; /* for the small and the large form */

START_TEST(a_long_name_is_not_read_for_each_member)
{
    const struct bytes key = watched_name();
    const unsigned count = member_counts[_i % 2];
    const struct pattern measured = changes[_i / 2].measured;
    (void)run(changes[_i / 2].before, key, count);
    (void)run(changes[_i / 2].before, BYTES_LITERAL("short"), count);
    watched.faults = 0;
    char *reply = strdup(run(measured, key, count));
    ck_assert_int_gt(watched.faults, 0);
    ck_assert_msg(watched.faults <= 2 * PASSES_MAX, "%s: %d", measured.head, (int)watched.faults);
    const char *usual = run(measured, BYTES_LITERAL("short"), count);
    ck_assert(strcmp(reply, usual) == 0 || strncmp(measured.head, "SPOP", 4) == 0);
    free(reply);
}
END_TEST

START_TEST(the_journal_does_not_copy_a_long_name_for_each_member)
{
    static char name[20000];
    memset(name, 'k', sizeof(name));
    const struct bytes key = {name, sizeof(name)};
    const unsigned count = member_counts[_i % 2];
    (void)run(changes[_i / 2].before, key, count);
    char *before = harness_content(&h);
    ck_assert_int_eq(keyspace_journal_begin(keys()), 0);
    (void)run(changes[_i / 2].measured, key, count);
    ck_assert_uint_lt(keyspace_journal_memory(keys()), 4 * sizeof(name) + (size_t)count * 200);
    keyspace_journal_undo(keys());
    char *after = harness_content(&h);
    ck_assert_msg(strcmp(before, after) == 0, "%s", changes[_i / 2].measured.head);
    free(before);
    free(after);
}
END_TEST

/* The store takes the hash from its caller, so any two names can be made to collide. */
START_TEST(long_names_with_one_hash_are_told_apart)
{
    static const char names[2][NAME_SHORT_MAX + 1] = {"a", "b"};
    for (int stored = 0; stored < 2; stored++) {
        const struct bytes key = {names[stored], sizeof(names[0])};
        ck_assert_int_eq(keyspace_set_string(keys(), key, 7, BYTES_LITERAL("v"), 0, NULL), 0);
        for (int i = 0; i <= stored; i++) {
            const struct bytes name = {names[i], sizeof(names[0])};
            ck_assert(bytes_equal(keyspace_stored_name(keys(), name, 7), name));
        }
    }
}
END_TEST

/* ---- large values ---- */

/* As a worker does. Returns the steps that it has spent; -1 if a helper had to execute it. */
static int64_t steps_on_worker(const char *request)
{
    h.may_defer = true;
    ck_assert_int_ne(*harness_run(&h, request), '-');
    h.may_defer = false;
    if (!call_is_deferred(&h.call)) {
        return CALL_METER_STEPS - h.call.meter.steps_left;
    }
    ck_assert_int_ne(*harness_run(&h, request), '-');
    return -1;
}

static const struct {
    const char *request;
    bool is_long;
} searches[] = {
    {"LREM q 1 j1", false},
    {"LREM q -1 j100000", false},
    {"LINSERT q AFTER j2 x", false},
    {"LPOS q j3", false},
    {"LPOS q j99999 RANK -1", false},
    {"LPOS q absent MAXLEN 10", false},
    {"LREM q 1 j100000", true},
    {"LREM q 2 j1", true},
    {"LREM q 0 j1", true},
    {"LINSERT q AFTER absent x", true},
    {"LPOS q j3 RANK 2", true},
    {"LPOS q j3 COUNT 2", true},
    {"LPOS q j3 COUNT 0", true},
};

START_TEST(a_search_that_ends_at_once_is_short)
{
    (void)run((struct pattern){"RPUSH @", "j#"}, BYTES_LITERAL("q"), 100000);
    const int64_t steps = steps_on_worker(searches[_i].request);
    ck_assert_msg(searches[_i].is_long ? steps < 0 : steps >= 0 && steps <= METER_MEMBER_STEPS,
                  "%s: %lld", searches[_i].request, (long long)steps);
}
END_TEST

#if REQUEST_BULK_SIZE_MAX > 8000000 /* tiny limits allow no such string */
static const struct {
    const char *request;
    bool grows;
} edits[] = {
    {"APPEND s 0123456789", true},
    {"ITEM.SET s 0123456789 MA", true},
    {"SETRANGE s 1000000 0123456789", false},
    {"ITEM.DEL s I", false},
};

START_TEST(an_edit_of_a_large_string_is_long_only_if_it_moves)
{
    (void)harness_run(&h, "SETRANGE s 2097140 x"); /* nearly fills a size class */
    if (!edits[_i].grows) {
        /* A trailer needs spare bytes, and a sanitizer's allocator has no size classes. */
        (void)harness_run(&h, "APPEND s 0123456789abcdef");
    }
    const struct bytes key = BYTES_LITERAL("s");
    unsigned moves = 0;
    for (int i = 0; i < 1000; i++) {
        const struct object *before = keyspace_find(keys(), key, key_hash(key));
        const size_t capacity = object_string_capacity(before);
        const int64_t steps = steps_on_worker(edits[_i].request);
        const struct object *after = keyspace_find(keys(), key, key_hash(key));
        ck_assert(steps < 0 || (steps == 0 && object_string_capacity(after) == capacity));
        moves += steps < 0;
    }
    ck_assert_uint_le(moves, edits[_i].grows ? 3 : 2);
    ck_assert_int_lt(steps_on_worker("SETRANGE s 4000000 x"), 0);
    ck_assert_int_lt(steps_on_worker("ITEM.SET s x MP"), 0);
}
END_TEST
#endif

static const char *const combinations[] = {"SINTER a b", "SDIFF a c", "SUNION a b"};

START_TEST(a_worker_does_not_begin_a_long_combination)
{
    (void)run((struct pattern){"SADD @", "m#"}, BYTES_LITERAL("a"), CALL_STEPS_MAX);
    (void)run((struct pattern){"SADD @", "m#"}, BYTES_LITERAL("b"), CALL_STEPS_MAX);
    (void)harness_run(&h, "SADD c other");
    h.may_defer = true;
    ck_assert_uint_lt(strlen(harness_run(&h, combinations[_i])), 10);
    ck_assert(call_is_deferred(&h.call));
    ck_assert_int_ge(steps_on_worker("SINTER a c"), 0);
    ck_assert_int_ge(steps_on_worker("SINTERCARD 2 a b LIMIT 5"), 0);
    ck_assert_int_ge(steps_on_worker("ZINTERCARD 2 a b LIMIT 5"), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("costs");
    TCase *tests = tcase_create("costs");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, a_long_name_is_not_read_for_each_member, 0, 2 * COUNT_OF(changes));
    tcase_add_loop_test(tests, the_journal_does_not_copy_a_long_name_for_each_member, 0,
                        2 * COUNT_OF(changes));
    tcase_add_test(tests, long_names_with_one_hash_are_told_apart);
    tcase_add_loop_test(tests, a_search_that_ends_at_once_is_short, 0, COUNT_OF(searches));
#if REQUEST_BULK_SIZE_MAX > 8000000
    tcase_add_loop_test(tests, an_edit_of_a_large_string_is_long_only_if_it_moves, 0,
                        COUNT_OF(edits));
#endif
    tcase_add_loop_test(tests, a_worker_does_not_begin_a_long_combination, 0,
                        COUNT_OF(combinations));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
