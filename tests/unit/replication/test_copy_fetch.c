/* A new primary that is behind fetches the slot from another node. */
#include "replication/copy_compare.h"
#include "tests/unit/replication/support/fake_cluster.h"

#include <check.h>

#define PRIMARY 0
#define SENDER 1
#define PLACE_SHIFT 44 /* spreads the keys, so that each has a cell of its own */
#define REQUESTS_MAX 10

static struct fake_cluster cluster;
static struct view *view;
static uint16_t slot;
static bool has_memory; /* the primary, for the keys that differ */
static bool has_refused;

/* ---- what a comparison needs of the host ---- */

static bool is_in(const struct fake_node *node, size_t key, struct place_range range)
{
    const uint64_t place = (uint64_t)key << PLACE_SHIFT;
    return node->data[slot][key] != 0 && place >= range.from && place < range.to;
}

static bool can_compare(void *context)
{
    (void)context;
    return true;
}

static uint64_t data_count(void *context, uint16_t index)
{
    const struct fake_node *node = context;
    uint64_t count = 0;
    for (size_t key = 0; key < FAKE_KEYS; key++) {
        count += node->data[index][key] != 0;
    }
    return count;
}

static uint64_t data_fingerprints(void *context, uint16_t index, struct place_range range,
                                  size_t budget, struct buf *out)
{
    (void)budget;
    const struct fake_node *node = context;
    for (size_t key = 0; key < FAKE_KEYS; key++) {
        const struct key_fingerprint listed = {(uint64_t)key << PLACE_SHIFT,
                                               (unsigned char)node->data[index][key], 1};
        if (is_in(node, key, range)) {
            buf_append(out, &listed, sizeof(listed));
        }
    }
    return range.to;
}

static bool data_ranges(void *context, uint16_t index, const struct place_range *ranges,
                        size_t count, copy_key_visitor *visit, void *visitor_context)
{
    const struct fake_node *node = context;
    for (size_t i = 0; i < count; i++) {
        for (size_t key = 0; key < FAKE_KEYS; key++) {
            const char name = (char)('a' + key);
            if (is_in(node, key, ranges[i])) {
                node->host.data_key(context, index, 0, (struct bytes){&name, 1}, visit,
                                    visitor_context);
            }
        }
    }
    return true;
}

static void send_answer(void *context, const struct op_answer *answer)
{
    (void)context;
    copy_take_answer(fake_copy(&cluster, SENDER, slot), cluster.streams[SENDER][PRIMARY], answer);
}

static bool incoming_keep(void *context, uint16_t index, struct place_range range,
                          uint64_t key_count)
{
    (void)key_count;
    struct fake_node *node = context;
    for (size_t key = 0; key < FAKE_KEYS; key++) {
        if (is_in(node, key, range)) {
            node->incoming[index][key] = node->data[index][key];
        }
    }
    return true;
}

static bool incoming_fits(void *context, uint16_t index)
{
    (void)context;
    (void)index;
    has_refused = !has_memory;
    return has_memory;
}

static bool refill_refused(void *context, uint16_t index, const struct copy_member *member)
{
    (void)context;
    (void)index;
    (void)member;
    const bool is_new = has_refused;
    has_refused = false;
    return is_new;
}

static enum apply_result incoming_check(void *context, uint16_t index, uint64_t key_count)
{
    const struct fake_node *node = context;
    for (size_t key = 0; key < FAKE_KEYS; key++) {
        key_count -= node->incoming[index][key] != 0;
    }
    return key_count == 0 ? APPLY_DONE : APPLY_FAILED;
}

static uint64_t log_nothing(void *context, const struct op *op, bool is_checkpoint)
{
    (void)context;
    (void)op;
    (void)is_checkpoint;
    return 0;
}

/* ---- steps ---- */

static void setup(void)
{
    view = fake_lead(&cluster, 2, &slot);
    fake_join(&cluster, PRIMARY, slot);
    for (const char *key = "abcdefgh"; *key != '\0'; key++) {
        fake_write(&cluster, PRIMARY, slot, *key, '1');
    }
    fake_deliver_all(&cluster);
    for (size_t i = 0; i < FAKE_NODES; i++) {
        struct copy_host *host = &cluster.nodes[i]->host;
        host->can_compare = can_compare;
        host->data_count = data_count;
        host->data_fingerprints = data_fingerprints;
        host->data_ranges = data_ranges;
        host->answer = send_answer;
        host->incoming_keep = incoming_keep;
        host->incoming_fits = incoming_fits;
        host->incoming_check = incoming_check;
        host->refill_refused = refill_refused;
        host->disk_add = log_nothing;
    }
    has_memory = true;
    has_refused = false;

    /* The sender's files have three more writes. */
    char *data = cluster.nodes[SENDER]->data[slot];
    data['b' - 'a'] = '2';
    data['c' - 'a'] = 0;
    data['p' - 'a'] = '3';
    fake_copy(&cluster, SENDER, slot)->sequence += 3;
}

static void teardown(void)
{
    view_release(view);
    fake_cluster_deinit(&cluster);
}

struct restart {
    enum node_status status;
    uint8_t mode; /* enum persist_mode */
};
static const struct restart recovery = {NODE_SYNCING, PERSIST_EVERYSEC};

static void install(struct restart restart, bool demoted)
{
    struct view *next = fake_next(view);
    for (size_t i = 0; i < next->node_count; i++) {
        next->nodes[i].status = restart.status;
        next->nodes[i].last_up = restart.status == NODE_UP ? 0 : 5;
    }
    if (restart.mode != PERSIST_OFF) {
        next->persistence =
            (struct persistence){.mode = restart.mode, .mode_epoch = 1, .on_epoch = 1};
    }
    fake_seal(next);
    view_release(view);
    view = next;
    fake_install(&cluster, PRIMARY, view, slot, demoted);
    fake_install(&cluster, SENDER, view, slot, demoted);
}

static void resolve(void)
{
    const struct copy_answers answers = {.best = copy_position(fake_copy(&cluster, SENDER, slot)),
                                         .best_peer = SENDER};
    struct copy *primary = fake_copy(&cluster, PRIMARY, slot);
    ck_assert(copy_resolve(primary, &cluster.nodes[PRIMARY]->host, &answers));
    ck_assert_int_eq(primary->stage, COPY_FETCHING);
}

static bool request(void)
{
    return copy_send_whole(fake_copy(&cluster, SENDER, slot), &cluster.nodes[SENDER]->host,
                           PRIMARY);
}

static void fetch(void)
{
    for (unsigned i = 0; !request(); i++) {
        ck_assert_uint_lt(i, REQUESTS_MAX);
        fake_deliver_all(&cluster);
    }
    fake_deliver_all(&cluster);
    ck_assert_int_eq(fake_copy(&cluster, PRIMARY, slot)->stage, COPY_JOINING);
    ck_assert_uint_eq(copy_slices_under_way(fake_copy(&cluster, SENDER, slot)), 0);
    fake_expect_equal(&cluster, PRIMARY, SENDER, slot);
}

struct sent {
    uint64_t offers, questions, keys;
};

static struct sent count_sent(void)
{
    const struct replica_stream *stream = cluster.streams[SENDER][PRIMARY];
    struct sent sent = {0};
    for (size_t i = 0; i < stream->count; i++) {
        sent.offers += stream->ops[i].op.kind == OP_REFILL_OFFER;
        sent.questions += stream->ops[i].op.kind == OP_REFILL_COMPARE;
        sent.keys += op_key_count(&stream->ops[i].op);
    }
    return sent;
}

/* ---- tests ---- */

START_TEST(in_a_recovery_only_the_differences_travel)
{
    install(recovery, true);
    resolve();
    fetch();
    ck_assert_uint_eq(count_sent().keys, 2);
}
END_TEST

static const struct restart without_comparison[] = {
    {NODE_UP, PERSIST_EVERYSEC},
    {NODE_SYNCING, PERSIST_OFF},
};

START_TEST(any_other_fetch_needs_no_round_trip)
{
    install(without_comparison[_i], true);
    resolve();
    ck_assert(request());
    ck_assert_uint_eq(count_sent().offers, 0);
    ck_assert_uint_eq(count_sent().keys, 8);
}
END_TEST

START_TEST(a_primary_without_keys_gets_the_whole_slot)
{
    install(recovery, true);
    cluster.nodes[PRIMARY]->host.data_clear(cluster.nodes[PRIMARY], slot);
    fake_copy(&cluster, PRIMARY, slot)->complete = false;
    resolve();
    fetch();
    ck_assert_uint_eq(count_sent().questions, 0);
}
END_TEST

START_TEST(the_sender_waits_for_the_answer_to_its_question)
{
    install(recovery, true);
    resolve();
    ck_assert(!request());
    fake_deliver_all(&cluster);
    ck_assert(!request());
    ck_assert(!request());
    ck_assert_uint_eq(count_sent().questions, 1);
    ck_assert_uint_eq(count_sent().keys, 0);
    ck_assert_uint_eq(copy_slices_under_way(fake_copy(&cluster, SENDER, slot)), 1);
}
END_TEST

/* A view relies on the primary's old copy, so it still has keys after its refusal. */
START_TEST(a_comparison_that_does_not_fit_is_not_tried_again)
{
    install(recovery, true);
    resolve();
    has_memory = false;
    fetch();
    ck_assert_uint_eq(count_sent().questions, 1);
    ck_assert_uint_eq(count_sent().keys, 8);
}
END_TEST

START_TEST(a_fetch_does_not_outlive_its_view)
{
    const struct copy *primary = fake_copy(&cluster, PRIMARY, slot);
    install(recovery, true);
    resolve();
    for (unsigned i = 0; i < 2; i++) {
        ck_assert(!request());
        fake_deliver_all(&cluster);
    }
    const bool is_end_under_way = _i != 0;
    ck_assert(!is_end_under_way || request());
    install(recovery, false);
    ck_assert_int_eq(primary->stage, COPY_ASKING);
    resolve();
    fake_deliver_all(&cluster);
    ck_assert_int_eq(primary->stage, COPY_FETCHING);
    ck_assert_int_eq(cluster.nodes[PRIMARY]->data[slot]['c' - 'a'], '1');
    fetch();
    ck_assert_uint_eq(count_sent().questions, 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("copy_fetch");
    TCase *tcase = tcase_create("copy_fetch");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, in_a_recovery_only_the_differences_travel);
    tcase_add_loop_test(tcase, any_other_fetch_needs_no_round_trip, 0,
                        sizeof(without_comparison) / sizeof(without_comparison[0]));
    tcase_add_test(tcase, a_primary_without_keys_gets_the_whole_slot);
    tcase_add_test(tcase, the_sender_waits_for_the_answer_to_its_question);
    tcase_add_test(tcase, a_comparison_that_does_not_fit_is_not_tried_again);
    tcase_add_loop_test(tcase, a_fetch_does_not_outlive_its_view, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
