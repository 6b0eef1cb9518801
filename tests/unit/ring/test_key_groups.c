#include "base/prng.h"
#include "tests/unit/ring/support/groups_rig.h"
#include "tests/unit/seeds.h"

#include <stdio.h>
#include <stdlib.h>

static uint16_t own_slot(const char *key)
{
    return slot_of_key(bytes_of(key));
}

static uint16_t slot_in(const struct key_groups *groups, const char *key)
{
    return key_groups_slot(groups, bytes_of(key));
}

static void expect_refusal(const struct key_groups *groups, const char *text, int error,
                           const char *part)
{
    struct worded_proposal proposal;
    const struct key_groups *next = NULL;
    char why[GROUPS_WHY_SIZE] = "";
    ck_assert_int_eq(key_groups_begin(groups, proposal_of(&proposal, text), &next, why), error);
    ck_assert_ptr_null(next);
    ck_assert_msg(strstr(why, part) != NULL, "%s", why);
}

/* 0, or the error. What decodes must encode to the same bytes. */
static int decode(struct bytes input)
{
    struct reader reader;
    reader_init(&reader, input);
    const struct key_groups *groups = NULL;
    struct buf again = {0};
    const int result = key_groups_read(&reader, &groups);
    if (result == TORC_OK) {
        key_groups_write(groups, FEATURE_LEVEL, &again);
        input.size -= reader_left(&reader);
        ck_assert(bytes_equal(input, buf_bytes(&again)));
        key_groups_release(key_groups_next(groups, GROUPS_NO_FAILURE));
        if (key_groups_unsaved(groups) != NULL) {
            key_groups_release(key_groups_clean_again(groups));
        }
    }
    key_groups_release(groups);
    buf_deinit(&again);
    return result;
}

/* What a reader of this level gets. The caller releases it. */
static const struct key_groups *read_at(const struct key_groups *groups, uint16_t level)
{
    struct buf bytes = {0};
    struct reader reader;
    const struct key_groups *read = NULL;
    key_groups_write(groups, level, &bytes);
    ck_assert_int_eq(decode(buf_bytes(&bytes)), TORC_OK);
    reader_init(&reader, buf_bytes(&bytes));
    ck_assert_int_eq(key_groups_read(&reader, &read), TORC_OK);
    ck_assert(key_groups_are_known_at(read, level));
    buf_deinit(&bytes);
    return read;
}

static void expect_decodes(const struct key_groups *groups)
{
    key_groups_release(read_at(groups, FEATURE_LEVEL));
    key_groups_release(read_at(groups, feature_levels[FEATURE_KEY_GROUPS]));
}

/* ---- against a model ---- */

#define TEXT_SIZE 6

struct model {
    struct {
        char name[2];
        char text[TEXT_SIZE];
    } prefixes[GROUP_PREFIXES_MAX];
    size_t count;
    char rest[2]; /* the group that has it; "" = none */
};

/* From few bytes, so that texts often begin alike. */
static void draw_text(struct prng *prng, char text[TEXT_SIZE], size_t size_min)
{
    static const char alphabet[] = "!a{}\x80\xff";
    const size_t size = size_min + prng_below(prng, TEXT_SIZE - size_min);
    for (size_t i = 0; i < size; i++) {
        text[i] = alphabet[prng_below(prng, sizeof(alphabet) - 1)];
    }
    text[size] = '\0';
}

static bool begins(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static uint16_t model_slot(const struct model *model, const char *key)
{
    for (size_t i = 0; i < model->count; i++) {
        if (begins(key, model->prefixes[i].text)) {
            return own_slot(model->prefixes[i].name);
        }
    }
    return own_slot(*model->rest != '\0' ? model->rest : key);
}

static int model_add_rest(struct model *model, char name)
{
    if (*model->rest != '\0') {
        return *model->rest == name ? TORC_EEXIST : TORC_EINVAL;
    }
    *model->rest = name;
    return TORC_OK;
}

/* Returns what key_groups_begin should. An empty text removes the group. */
static int model_change(struct model *model, char name, const char *text)
{
    const size_t before = model->count;
    for (size_t i = before; i-- > 0;) {
        const char *known = model->prefixes[i].text;
        const bool is_own = *model->prefixes[i].name == name;
        if (*text == '\0' && is_own) {
            model->prefixes[i] = model->prefixes[--model->count];
        } else if (*text != '\0' && (begins(known, text) || begins(text, known))) {
            return is_own && strcmp(known, text) == 0 ? TORC_EEXIST : TORC_EINVAL;
        }
    }
    if (*text != '\0') {
        *model->prefixes[model->count].name = name;
        memcpy(model->prefixes[model->count++].text, text, TEXT_SIZE);
    }
    if (*text == '\0' && *model->rest == name) {
        *model->rest = '\0';
        return TORC_OK;
    }
    return model->count == before ? TORC_EEXIST : TORC_OK;
}

static void compare_keys(const struct key_groups *groups, const struct model *before,
                         const struct model *now, const struct model *next, struct prng *prng)
{
    for (size_t i = 0; i < 30; i++) {
        char key[TEXT_SIZE];
        draw_text(prng, key, 0);
        ck_assert_uint_eq(slot_in(groups, key), model_slot(now, key));
        if (groups->step == GROUPS_DRAIN || groups->step == GROUPS_COPY) {
            const bool moves = key_groups_move_key(groups, bytes_of(key));
            ck_assert_uint_eq(moves ? key_groups_next_slot(groups, bytes_of(key))
                                    : slot_in(groups, key),
                              model_slot(next, key));
            ck_assert(!moves || key_groups_move_any(groups, (struct bytes){key, strlen(key) / 2}));
        }
        /* A repeated write must learn of the slot that its key has just left. */
        const uint16_t former = model_slot(before, key);
        if (groups->step == GROUPS_CLEAN && former != model_slot(now, key)) {
            ck_assert_uint_eq(key_groups_former_slot(groups, bytes_of(key), former), former);
            ck_assert_uint_le(key_groups_former_slot(groups, bytes_of(key), 0), former);
        }
    }
    expect_decodes(groups);
}

START_TEST(keys_are_where_a_model_has_them)
{
    static struct model before, now, next;
    struct prng prng;
    const struct key_groups *groups = NULL;
    prng_init(&prng, (uint64_t)_i);
    now = (struct model){0};
    for (size_t round = 0; round < 100; round++) {
        char text[TEXT_SIZE] = "", words[16];
        const char name = (char)('a' + prng_below(&prng, 6));
        if (prng_below(&prng, 12) > 0) {
            draw_text(&prng, text, prng_below(&prng, 10) == 0 ? 1 : 2);
        }
        const bool rest = prng_below(&prng, 12) == 0;
        (void)snprintf(words, sizeof(words), rest ? "%c*" : "%c %s", name, text);
        next = before = now;
        const int expected = rest ? model_add_rest(&next, name) : model_change(&next, name, text);
        if (expected != TORC_OK) {
            expect_refusal(groups, words, expected, "");
            continue;
        }
        for (groups = groups_begun(groups, words); groups->step != GROUPS_STEADY;) {
            compare_keys(groups, &before, &now, &next, &prng);
            const bool fails = groups->step <= GROUPS_COPY && prng_below(&prng, 8) == 0;
            now = groups->step == GROUPS_COPY && !fails ? next : now;
            groups = groups_stepped(groups, fails ? GROUPS_NO_COPY : GROUPS_NO_FAILURE);
        }
        ck_assert_uint_eq(groups->in_force, now.count + (*now.rest != '\0'));
        groups = prng_below(&prng, 3) == 0 ? groups_stepped(groups, GROUPS_NO_FAILURE) : groups;
        compare_keys(groups, &now, &now, &now, &prng);
    }
    key_groups_release(groups);
}
END_TEST

/* ---- steps ---- */

START_TEST(each_step_says_what_happens_to_a_key)
{
    static const struct {
        const char *name;
        bool holds, moves, has_switched;
    } steps[] = {{"measure", false, true, false}, {"drain", true, true, false},
                 {"copy", true, true, false},     {"switch", true, true, true},
                 {"clean", false, true, true},    {"steady", false, false, true}};
    const bool removes = _i == 1;
    const struct bytes key = BYTES_LITERAL("q:{tag}");
    const uint16_t ends[] = {own_slot("tag"), own_slot("jobs")};
    struct worded_proposal proposal;
    const char *words = removes ? "jobs" : "jobs q:";
    const struct key_groups *groups =
        removes ? groups_stepped(groups_changed(NULL, "jobs q:"), GROUPS_NO_FAILURE) : NULL;
    groups = groups_begun(groups, words);
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++) {
        ck_assert_str_eq(key_groups_step_name(groups->step), steps[i].name);
        ck_assert(key_groups_hold_keys(groups) == steps[i].holds);
        ck_assert(key_groups_protect_key(groups, key) == steps[i].holds);
        ck_assert(key_groups_move_key(groups, key) == steps[i].moves);
        ck_assert(key_groups_grant(groups, proposal_of(&proposal, words)) == !steps[i].moves);
        ck_assert(!key_groups_move_key(groups, BYTES_LITERAL("q")));
        ck_assert(key_groups_move_any(groups, BYTES_LITERAL("q")) == steps[i].moves);
        ck_assert(key_groups_move_any(groups, key) == steps[i].moves);
        ck_assert(!key_groups_move_any(groups, BYTES_LITERAL("q;")));
        ck_assert_uint_eq(key_groups_slot(groups, key), ends[removes != steps[i].has_switched]);
        ck_assert_uint_eq(groups->switches, (unsigned)removes + steps[i].has_switched);
        ck_assert_uint_eq(key_groups_former_slot(groups, key, 0),
                          steps[i].has_switched ? ends[removes] : SLOT_COUNT);
        ck_assert_uint_eq(key_groups_former_slot(groups, key, ends[removes] + 1u), SLOT_COUNT);
        groups = groups_stepped(groups, GROUPS_NO_FAILURE);
    }
    ck_assert_uint_eq(key_groups_former_slot(groups, key, 0), SLOT_COUNT);
    ck_assert_uint_eq(groups->count, !removes);
    ck_assert(key_groups_exist(groups) == !removes);
    key_groups_release(groups);
}
END_TEST

START_TEST(a_change_that_is_undone_leaves_keys_where_they_were)
{
    const char *words = _i % 2 == 0 ? "jobs r:" : "jobs";
    struct worded_proposal proposal;
    const struct key_groups *groups = groups_begun(groups_changed(NULL, "jobs q:"), words);
    groups =
        groups_stepped(groups_at(groups, _i < 2 ? GROUPS_DRAIN : GROUPS_COPY), GROUPS_NO_MEMORY);
    ck_assert(groups->step == GROUPS_SWITCH);
    groups = groups_at(groups, GROUPS_STEADY);
    ck_assert(groups->failure == GROUPS_NO_MEMORY);
    ck_assert_uint_eq(groups->switches, 1);
    ck_assert_uint_eq(slot_in(groups, "q:1"), own_slot("jobs"));
    ck_assert_uint_eq(slot_in(groups, "r:1"), own_slot("r:1"));
    ck_assert(!key_groups_grant(groups, proposal_of(&proposal, words)));
    groups = groups_changed(groups, words);
    ck_assert(groups->failure == GROUPS_NO_FAILURE);
    key_groups_release(groups);
}
END_TEST

START_TEST(keep_moves_nothing_and_lasts_as_long_as_the_group)
{
    const struct key_groups *groups = groups_changed(groups_changed(NULL, "jobs q:"), "cache c:");
    ck_assert(!key_groups_use_slot(groups, own_slot("jobs"), true));
    groups = groups_begun(groups, "+jobs q:");
    ck_assert(groups->step == GROUPS_STEADY);
    groups = groups_changed(groups, "jobs r:");
    ck_assert(key_groups_use_slot(groups, own_slot("jobs"), true));
    ck_assert(key_groups_protect_key(groups, BYTES_LITERAL("q:1")));
    ck_assert(key_groups_protect_key(groups, BYTES_LITERAL("r:1")));
    ck_assert(!key_groups_protect_key(groups, BYTES_LITERAL("c:1")));
    ck_assert(key_groups_use_slot(groups, own_slot("jobs"), true));
    ck_assert(key_groups_use_slot(groups, own_slot("cache"), false));
    ck_assert(!key_groups_use_slot(groups, own_slot("cache"), true));
    groups = groups_changed(groups_changed(groups, "jobs"), "jobs q:");
    ck_assert(!key_groups_use_slot(groups, own_slot("jobs"), true));
    key_groups_release(groups);
}
END_TEST

START_TEST(wrong_proposals_are_refused_with_the_cause)
{
    const struct key_groups *groups = groups_changed(NULL, "jobs bull:");
    expect_refusal(groups, "mail bull:mail:", TORC_EINVAL,
                   "the prefix 'bull:mail:' overlaps 'bull:' of the group 'jobs'");
    expect_refusal(groups, "mail bull:", TORC_EINVAL, "overlaps");
    expect_refusal(groups, "jobs bu", TORC_EINVAL, "overlaps");
    expect_refusal(groups, "mail m: m:x", TORC_EINVAL, "overlaps 'm:' of the group 'mail'");
    expect_refusal(groups, "mail  m:", TORC_EINVAL, "a prefix has 1 to 64 bytes");
    expect_refusal(groups, "mail m\n", TORC_EINVAL, "control character");
    expect_refusal(groups, "mail 12345678901234567890123456789012345678901234567890123456789012345",
                   TORC_EINVAL, "a prefix has");
    expect_refusal(groups, " m:", TORC_EINVAL, "the name of a group");
    expect_refusal(groups, "-mail m:", TORC_EINVAL, "the name of a group");
    expect_refusal(groups, "{mail} m:", TORC_EINVAL, "the name of a group");
    expect_refusal(groups, "123456789012345678901234567890123 m:", TORC_EINVAL, "the name");
    expect_refusal(groups, "jobs bull:", TORC_EEXIST, "");
    expect_refusal(groups, "mail", TORC_EEXIST, "");
    groups = groups_changed(groups, "all*");
    expect_refusal(groups, "all*", TORC_EEXIST, "");
    expect_refusal(groups, "jobs*", TORC_EINVAL, "the group 'all' has the rest already");
    groups = groups_begun(groups, "mail m: m:");
    ck_assert_uint_eq(groups->count, 3);
    expect_refusal(groups, "other o:", TORC_EAGAIN, "");
    key_groups_release(groups);
}
END_TEST

START_TEST(the_number_of_prefixes_has_a_limit)
{
    const struct key_groups *groups = NULL;
    for (unsigned i = 0; i < GROUP_PREFIXES_MAX; i++) {
        char words[32];
        (void)snprintf(words, sizeof(words), "g%u %u:", i % 7, i);
        groups = groups_changed(groups, words);
    }
    expect_refusal(groups, "more m:", TORC_EINVAL, "may have 250 prefixes");
    groups = groups_changed(groups, "+g4 249:");
    ck_assert_uint_eq(slot_in(groups, "249:1"), own_slot("g4"));
    expect_decodes(groups);
    key_groups_release(groups);
}
END_TEST

START_TEST(routing_keys_are_in_no_group)
{
    const struct key_groups *groups = groups_changed(NULL, "jobs* a b \xff");
    ck_assert_uint_eq(key_groups_slot(groups, BYTES_LITERAL("\0other")), own_slot("jobs"));
    ck_assert_uint_eq(slot_in(groups, ""), own_slot("jobs"));
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        char key[SLOT_KEY_SIZE];
        slot_make_key(slot, key);
        ck_assert_uint_eq(key_groups_slot(groups, (struct bytes){key, sizeof(key)}), slot);
    }
    key_groups_release(groups);
}
END_TEST

START_TEST(older_levels_know_nothing_of_the_rest)
{
    const uint16_t old = feature_levels[FEATURE_KEY_GROUPS];
    const struct key_groups *groups =
        groups_at(groups_begun(groups_changed(NULL, "jobs q:"), "all*"), (enum key_groups_step)_i);
    ck_assert(!key_groups_are_known_at(groups, old));
    const struct key_groups *read = read_at(groups, old);
    ck_assert(read->step == GROUPS_STEADY);
    ck_assert_uint_eq(slot_in(read, "q:1"), own_slot("jobs"));
    ck_assert_uint_eq(slot_in(read, "other"), own_slot("other"));
    key_groups_release(groups);
    key_groups_release(read);
}
END_TEST

START_TEST(deletions_are_unsaved_until_a_cut)
{
    const struct key_groups *groups = groups_unsaved(groups_changed(NULL, "jobs q:"), "jobs");
    ck_assert(key_groups_need_cuts(groups));
    ck_assert(!key_groups_exist(groups));
    expect_decodes(groups);
    groups = groups_stepped(groups_begun(groups, "mail m:"), GROUPS_NO_DISK);
    ck_assert_str_eq(key_groups_unsaved(groups)->text, "q:");
    expect_decodes(groups);
    groups = _i == 0 ? groups_stepped(groups, GROUPS_NO_FAILURE)
                     : groups_at(groups_begun(groups, "mail m:"), GROUPS_DRAIN);
    ck_assert_ptr_null(key_groups_unsaved(groups));
    ck_assert_uint_lt(key_groups_former_slot(groups, BYTES_LITERAL("q:1"), 0), SLOT_COUNT);
    key_groups_release(groups);
}
END_TEST

START_TEST(damaged_bytes_are_refused_or_read_as_they_are)
{
    const struct key_groups *groups =
        groups_changed(groups_changed(NULL, "+jobs q: r:"), "old* o:");
    struct buf bytes = {0};
    groups = groups_unsaved(groups, "old");
    groups = groups_at(groups_begun(groups, "mail m: o:x"), (enum key_groups_step)_i);
    key_groups_write(groups, FEATURE_LEVEL, &bytes);
    char *data = buf_head(&bytes);
    for (size_t at = 0; at < buf_size(&bytes); at++) {
        ck_assert_int_eq(decode((struct bytes){data, at}), TORC_ECORRUPT);
        for (unsigned bit = 0; bit < 8; bit++) {
            data[at] = (char)(data[at] ^ 1 << bit);
            const int result = decode(buf_bytes(&bytes));
            ck_assert(result == TORC_OK || result == TORC_ECORRUPT);
            data[at] = (char)(data[at] ^ 1 << bit);
        }
    }
    buf_deinit(&bytes);
    key_groups_release(groups);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ring/key_groups");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_loop_test(tests, keys_are_where_a_model_has_them, 0, SEEDS(20));
    tcase_add_loop_test(tests, each_step_says_what_happens_to_a_key, 0, 2);
    tcase_add_loop_test(tests, a_change_that_is_undone_leaves_keys_where_they_were, 0, 4);
    tcase_add_test(tests, keep_moves_nothing_and_lasts_as_long_as_the_group);
    tcase_add_test(tests, wrong_proposals_are_refused_with_the_cause);
    tcase_add_test(tests, the_number_of_prefixes_has_a_limit);
    tcase_add_loop_test(tests, older_levels_know_nothing_of_the_rest, 0, GROUPS_CLEAN + 1);
    tcase_add_loop_test(tests, deletions_are_unsaved_until_a_cut, 0, 2);
    tcase_add_test(tests, routing_keys_are_in_no_group);
    tcase_add_loop_test(tests, damaged_bytes_are_refused_or_read_as_they_are, 0, GROUPS_CLEAN + 1);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
