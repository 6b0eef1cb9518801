#include "base/prng.h"
#include "node/transactions/merge/merge_queue.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define CLIENTS 1000
#define MEMBERS 20000
#define HOT 7
#define SMALL_REPLY 14 /* of two commands */

static struct merge_queue *queue;
static struct merge_client *clients;
static struct test_member {
    struct member member;
    uint16_t slots[2];
} * members;
static size_t member_count;
static uint16_t last_slot;
static uint64_t now_ms;

static void setup(void)
{
    queue = calloc(1, sizeof(*queue));
    clients = calloc(CLIENTS, sizeof(*clients));
    members = calloc(MEMBERS, sizeof(*members));
    queue->timeout_ms = 5000;
    queue->owned_max = SIZE_MAX;
    member_count = 0;
    last_slot = 100;
    now_ms = 1000;
}

static void teardown(void)
{
    free(queue);
    free(clients);
    free(members);
}

/* A slot that no other member names. */
static uint16_t fresh(void)
{
    return ++last_slot;
}

/* The caller may change the member until the next `take`. */
static struct member *add(size_t client, uint16_t slot, uint16_t other)
{
    ck_assert_uint_lt(member_count, MEMBERS);
    struct test_member *made = &members[member_count++];
    *made = (struct test_member){.member = {.client = &clients[client],
                                            .slots = made->slots,
                                            .key_count = 2,
                                            .command_count = 2,
                                            .size = 100,
                                            .writes = true},
                                 .slots = {slot, other}};
    merge_queue_add(queue, &made->member);
    return &made->member;
}

static struct merge *take(void)
{
    return merge_queue_take(queue, now_ms);
}

static void answer(struct merge *merge, size_t reply_size)
{
    merge_queue_end(queue, merge, reply_size != SIZE_MAX, now_ms);
    for (struct member *member = merge->first; member != NULL; member = member->next_in_merge) {
        merge_queue_remove(queue, member, reply_size, now_ms);
    }
}

static void refuse(struct merge *merge)
{
    merge_queue_end(queue, merge, false, now_ms);
    for (struct member *member = merge->first; member != NULL; member = member->next_in_merge) {
        member->goes_alone = true;
    }
}

/* Takes the next merge. `expected` has a digit for each member: the number of its `add`. */
static struct merge *expect(const char *expected, uint16_t home)
{
    char found[MERGE_KEYS_MAX] = "";
    struct merge *merge = take();
    ck_assert_ptr_nonnull(merge);
    for (struct member *member = merge->first; member != NULL; member = member->next_in_merge) {
        found[strlen(found)] = (char)('0' + ((struct test_member *)member - members));
    }
    ck_assert_str_eq(found, expected);
    ck_assert_uint_eq(merge->member_count, strlen(expected));
    ck_assert_uint_eq(merge->home, home);
    return merge;
}

/* Member 0, of client 0, is under way and owns the hot slot. */
static struct merge *occupy(void)
{
    add(0, fresh(), HOT);
    return expect("0", MERGE_NO_HOME);
}

START_TEST(members_that_meet_nothing_go_as_they_are)
{
    add(0, 1, 2);
    add(1, 3, 4);
    ck_assert(merge_queue_is_due(queue));
    expect("0", MERGE_NO_HOME);
    expect("1", MERGE_NO_HOME);
    ck_assert(!merge_queue_is_due(queue));
    ck_assert_uint_eq(merge_queue_due_ms(queue), UINT64_MAX);
}
END_TEST

START_TEST(waiters_go_together_with_the_contended_slot_as_home)
{
    struct merge *owner = occupy();
    add(1, fresh(), HOT);
    add(2, HOT, fresh());
    add(1, fresh(), fresh());
    ck_assert_ptr_null(take());
    answer(owner, SMALL_REPLY);
    expect("132", HOT);
}
END_TEST

START_TEST(members_of_one_turn_go_together)
{
    add(0, fresh(), HOT);
    add(1, fresh(), HOT);
    expect("01", HOT);
    add(2, 50, 9);
    add(2, 51, 9);
    expect("23", 9);
    add(3, 60, 61);
    add(3, 62, 63);
    expect("45", 60);
}
END_TEST

START_TEST(all_wait_at_the_lowest_of_two_hot_slots)
{
    add(0, 9, 8);
    struct merge *owner = take();
    add(1, 9, 8);
    add(2, 8, 9);
    ck_assert_ptr_null(take());
    answer(owner, SMALL_REPLY);
    expect("12", 8);
}
END_TEST

START_TEST(a_member_that_waits_for_its_client_holds_up_nobody)
{
    add(0, 1, 2);
    struct merge *stuck = take();
    add(0, 3, HOT);
    add(1, 4, HOT);
    answer(expect("2", MERGE_NO_HOME), SMALL_REPLY);
    ck_assert_ptr_null(take());
    answer(stuck, SMALL_REPLY);
    expect("1", MERGE_NO_HOME);
}
END_TEST

START_TEST(a_member_joins_only_if_it_names_the_home_or_follows_its_client)
{
    struct merge *owner = occupy();
    add(1, 50, HOT);
    ck_assert_ptr_null(take());
    answer(owner, SMALL_REPLY);
    add(2, 50, 51); /* it shares a slot with member 1, but not the home */
    struct merge *merge = expect("1", HOT);
    ck_assert_ptr_null(take());
    answer(merge, SMALL_REPLY);
    expect("2", 50);
}
END_TEST

START_TEST(a_next_member_waits_for_a_slot_of_another_merge)
{
    struct merge *owner = occupy();
    add(1, fresh(), fresh());
    add(1, fresh(), HOT);
    add(1, fresh(), fresh());
    answer(expect("1", MERGE_NO_HOME), SMALL_REPLY);
    ck_assert_ptr_null(take());
    answer(owner, SMALL_REPLY);
    expect("23", HOT);
}
END_TEST

START_TEST(a_read_waits_only_for_its_client)
{
    occupy();
    add(1, fresh(), HOT)->writes = false;
    add(1, HOT, fresh())->writes = false;
    add(1, fresh(), fresh());
    add(1, fresh(), fresh())->writes = false;
    struct merge *reads = expect("12", members[1].slots[0]);
    ck_assert_ptr_null(take());
    answer(reads, SMALL_REPLY);
    expect("34", members[3].slots[0]);
}
END_TEST

START_TEST(another_kind_holds_up_only_its_own_client)
{
    struct merge *owner = occupy();
    add(1, fresh(), HOT);
    struct member_kind *kinds[] = {&add(2, fresh(), HOT)->kind, &add(3, fresh(), HOT)->kind};
    add(2, fresh(), HOT);
    add(4, fresh(), HOT);
    for (size_t i = 0; i < 2; i++) {
        *kinds[i] = (struct member_kind){.protocol = _i == 0,
                                         .database = _i == 1,
                                         .groups_version = _i == 2,
                                         .missed_user_changes = _i == 3};
    }
    ck_assert_ptr_null(take());
    answer(owner, SMALL_REPLY);
    answer(expect("15", HOT), SMALL_REPLY);
    answer(expect("23", HOT), SMALL_REPLY);
    expect("4", MERGE_NO_HOME);
}
END_TEST

START_TEST(a_merge_stays_within_its_limits)
{
    struct merge *owner = occupy();
    for (size_t i = 1; i < CLIENTS; i++) {
        struct member *member = add(i, fresh(), HOT);
        member->size = _i == 1 ? MERGE_SIZE_MAX / 10 : 100;
    }
    ck_assert_ptr_null(take());
    answer(owner, _i == 2 ? 2 : SMALL_REPLY);
    const size_t expected[] = {64, 10, MERGE_KEYS_MAX / 2};
    ck_assert_uint_eq(take()->member_count, expected[_i]);
    ck_assert_ptr_null(take());
}
END_TEST

START_TEST(a_merge_looks_at_few_waiters_that_do_not_fit)
{
    struct merge *owner = occupy();
    add(1, fresh(), HOT);
    for (size_t i = 0; i < MERGE_SKIPS_MAX - (size_t)_i; i++) {
        add(2 + i, fresh(), HOT)->kind.database = 1;
    }
    add(CLIENTS - 1, fresh(), HOT);
    ck_assert_ptr_null(take());
    answer(owner, SMALL_REPLY);
    ck_assert_uint_eq(take()->member_count, 1 + (size_t)_i);
}
END_TEST

START_TEST(a_client_goes_alone_for_a_while_after_an_error)
{
    add(1, fresh(), fresh());
    answer(take(), SIZE_MAX);
    add(0, fresh(), HOT);
    struct merge *owner = take();
    add(2, fresh(), HOT);
    add(1, fresh(), HOT);
    add(3, fresh(), HOT);
    answer(expect("3", MERGE_NO_HOME), SMALL_REPLY);
    answer(owner, SMALL_REPLY);
    answer(expect("24", HOT), SMALL_REPLY);
    now_ms += MERGE_ALONE_MS;
    add(1, fresh(), HOT);
    add(2, fresh(), HOT);
    expect("56", HOT);
}
END_TEST

/* With another home, it would restart the merges of all nodes. */
START_TEST(a_client_with_large_replies_takes_its_turn_without_others)
{
    add(1, fresh(), fresh());
    answer(take(), 2000);
    add(0, fresh(), HOT);
    struct merge *owner = take();
    add(2, fresh(), HOT);
    add(1, fresh(), HOT);
    add(3, fresh(), HOT);
    ck_assert_ptr_null(take());
    answer(owner, SMALL_REPLY);
    answer(expect("24", HOT), SMALL_REPLY);
    add(2, fresh(), HOT);
    answer(expect("3", HOT), SMALL_REPLY);
    now_ms += MERGE_ALONE_MS;
    add(1, fresh(), HOT);
    expect("56", HOT);
}
END_TEST

START_TEST(refused_members_go_alone_in_the_order_of_their_client)
{
    add(0, fresh(), HOT);
    add(0, fresh(), HOT);
    add(1, fresh(), HOT);
    refuse(expect("012", HOT));
    add(0, fresh(), HOT);
    struct merge *first = expect("0", MERGE_NO_HOME);
    expect("2", MERGE_NO_HOME);
    ck_assert_ptr_null(take());
    answer(first, SMALL_REPLY);
    answer(expect("1", MERGE_NO_HOME), SMALL_REPLY);
    expect("3", MERGE_NO_HOME);
}
END_TEST

START_TEST(a_waiter_that_must_go_alone_takes_nobody_with_it)
{
    struct merge *owner = occupy();
    struct member *killed = add(1, fresh(), HOT);
    add(2, fresh(), HOT);
    struct member *also_killed = add(3, fresh(), HOT);
    add(4, fresh(), HOT);
    ck_assert_ptr_null(take());
    killed->goes_alone = also_killed->goes_alone = true;
    answer(owner, SMALL_REPLY);
    answer(expect("1", MERGE_NO_HOME), SIZE_MAX);
    answer(expect("24", HOT), SMALL_REPLY);
    expect("3", MERGE_NO_HOME);
}
END_TEST

START_TEST(all_waiters_go_when_the_owner_stalls)
{
    struct merge *stuck = occupy();
    for (size_t i = 1; i < CLIENTS; i++) {
        add(i, fresh(), HOT);
    }
    ck_assert_ptr_null(take());
    ck_assert_uint_eq(merge_queue_due_ms(queue), now_ms + MERGE_STALL_MS);
    now_ms += MERGE_STALL_MS - 1;
    ck_assert_ptr_null(take());
    now_ms++;
    size_t sent = 0, merges = 0;
    for (const struct merge *merge; (merge = take()) != NULL; merges++) {
        ck_assert_uint_eq(merge->home, HOT);
        sent += merge->member_count;
    }
    ck_assert_uint_eq(sent, CLIENTS - 1);
    ck_assert_uint_lt(merges, CLIENTS / 50);
    answer(stuck, SIZE_MAX);
    ck_assert_ptr_null(take());
}
END_TEST

static void run_for(uint64_t duration_ms, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        add(0, 1, 2);
        struct merge *merge = take();
        now_ms += duration_ms;
        answer(merge, SMALL_REPLY);
    }
}

START_TEST(writers_wait_at_the_door_in_order)
{
    queue->owned_max = 6; /* beside two owned slots, but not beside four */
    for (size_t client = 0; client < 4; client++) {
        add(client, fresh(), fresh());
    }
    add(4, fresh(), fresh())->writes = false;
    expect("4", MERGE_NO_HOME);
    struct merge *first = expect("0", MERGE_NO_HOME);
    expect("1", MERGE_NO_HOME);
    ck_assert(!merge_queue_is_due(queue));
    answer(first, SMALL_REPLY);
    ck_assert(merge_queue_is_due(queue));
    expect("2", MERGE_NO_HOME);
    ck_assert_ptr_null(take());
    now_ms = merge_queue_due_ms(queue); /* merges that stall own nothing */
    expect("3", MERGE_NO_HOME);
}
END_TEST

START_TEST(any_member_passes_an_empty_door)
{
    queue->owned_max = 0;
    add(0, fresh(), fresh());
    expect("0", MERGE_NO_HOME);
}
END_TEST

START_TEST(a_single_waits_at_the_door_but_at_no_slot)
{
    queue->owned_max = 4;
    struct merge *owner = occupy();
    add(1, fresh(), HOT)->is_single = true;
    add(2, fresh(), HOT)->is_single = true;
    expect("1", MERGE_NO_HOME);
    ck_assert_ptr_null(take());
    answer(owner, SMALL_REPLY);
    expect("2", MERGE_NO_HOME);
}
END_TEST

static bool names_hot_slot(const struct member *member)
{
    return member_names_slot(member, HOT);
}

START_TEST(a_member_that_needs_a_silent_node_holds_up_no_other)
{
    queue->owned_max = 0;
    queue->needs_silent_node = names_hot_slot;
    add(0, fresh(), HOT);
    add(1, fresh(), fresh());
    add(1, fresh(), HOT);
    add(2, fresh(), fresh());
    struct merge *passed = expect("1", MERGE_NO_HOME);
    ck_assert_uint_eq(merge_queue_due_ms(queue), now_ms + MERGE_ASIDE_LOOK_MS);
    queue->needs_silent_node = NULL;
    answer(passed, SMALL_REPLY);
    ck_assert(!expect("0", MERGE_NO_HOME)->first->has_expired);
}
END_TEST

START_TEST(only_the_time_aside_makes_a_member_expire)
{
    queue->owned_max = 0;
    queue->timeout_ms = 40;
    queue->needs_silent_node = names_hot_slot;
    add(0, fresh(), HOT);
    add(1, fresh(), fresh());
    struct merge *passed = expect("1", MERGE_NO_HOME);
    now_ms += 10;
    queue->needs_silent_node = NULL;
    ck_assert_ptr_null(take()); /* the door is closed */
    now_ms += 1000;
    queue->needs_silent_node = names_hot_slot;
    answer(passed, SMALL_REPLY);
    ck_assert_ptr_null(take());
    now_ms += 29;
    ck_assert_ptr_null(take());
    now_ms++;
    ck_assert(expect("0", MERGE_NO_HOME)->first->has_expired);
}
END_TEST

START_TEST(the_limits_follow_the_usual_duration)
{
    run_for(1, 50);
    ck_assert_uint_le(merge_queue_patience_ms(queue), MERGE_PATIENCE_MS + 4);
    run_for(60000, 1);
    ck_assert_uint_lt(merge_queue_patience_ms(queue), 2 * MERGE_PATIENCE_MS);
    run_for(400, 8);
    ck_assert_uint_gt(merge_queue_patience_ms(queue), 2 * 400);
    run_for(2000, 50);
    ck_assert_uint_eq(merge_queue_patience_ms(queue), queue->timeout_ms / 2);
    run_for(1, 100);
    ck_assert_uint_le(merge_queue_patience_ms(queue), MERGE_PATIENCE_MS + 4);
}
END_TEST

/* ---- random histories ---- */

#define RANDOM_CLIENTS 12

static void check_taken(const struct merge *merge, const struct merge *under_way[RANDOM_CLIENTS])
{
    const struct member *previous = NULL;
    ck_assert(merge->home != MERGE_NO_HOME || merge->member_count == 1);
    for (const struct member *at = merge->first; at != NULL;
         previous = at, at = at->next_in_merge) {
        if (previous != NULL && previous->client == at->client) {
            ck_assert_ptr_eq(previous->next, at);
        } else {
            ck_assert_ptr_eq(at->client->first, at);
            ck_assert_ptr_null(under_way[at->client - clients]);
            ck_assert(merge->home == MERGE_NO_HOME || member_names_slot(at, merge->home));
        }
        ck_assert(merge->home == MERGE_NO_HOME || !at->goes_alone);
        ck_assert_uint_eq(at->kind.database, merge->first->kind.database);
        under_way[at->client - clients] = merge;
    }
}

static void end_at_random(struct prng *prng, const struct merge *under_way[RANDOM_CLIENTS])
{
    struct merge *merge = (struct merge *)(uintptr_t)under_way[prng_below(prng, RANDOM_CLIENTS)];
    if (merge == NULL) {
        return;
    }
    for (size_t i = 0; i < RANDOM_CLIENTS; i++) {
        under_way[i] = under_way[i] == merge ? NULL : under_way[i];
    }
    const uint64_t odd = prng_below(prng, 500);
    if (merge->home != MERGE_NO_HOME && prng_below(prng, 10) == 0) {
        refuse(merge);
    } else {
        answer(merge, odd == 0 ? SIZE_MAX : odd == 1 ? 2000 : SMALL_REPLY);
    }
}

START_TEST(every_member_is_sent_in_the_order_of_its_client)
{
    struct prng prng;
    prng_init(&prng, (uint64_t)_i);
    const struct merge *under_way[RANDOM_CLIENTS] = {NULL};
    size_t merged = 0;
    while (member_count < 3000 || merge_queue_any_under_way(queue) != NULL) {
        for (uint64_t i = prng_below(&prng, 2); member_count < 3000 && i > 0; i--) {
            struct member *member =
                add(prng_below(&prng, RANDOM_CLIENTS), (uint16_t)prng_below(&prng, 3),
                    (uint16_t)prng_below(&prng, 30));
            member->writes = prng_below(&prng, 5) > 0;
            member->kind.database = prng_below(&prng, 10) == 0;
        }
        end_at_random(&prng, under_way);
        now_ms += prng_below(&prng, 100) == 0 ? 500 : 1;
        for (const struct merge *merge; (merge = take()) != NULL;) {
            check_taken(merge, under_way);
            merged += merge->member_count > 1;
        }
    }
    ck_assert_uint_gt(merged, 100);
    for (size_t i = 0; i < RANDOM_CLIENTS; i++) {
        ck_assert_ptr_null(clients[i].first);
        ck_assert_uint_eq(clients[i].size, 0);
    }
    for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
        ck_assert_ptr_null(queue->slots[slot].owner);
    }
    ck_assert_uint_eq(queue->owned_count, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("transactions/merge_queue");
    TCase *tests = tcase_create("merge_queue");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 30);
    tcase_add_test(tests, members_that_meet_nothing_go_as_they_are);
    tcase_add_test(tests, waiters_go_together_with_the_contended_slot_as_home);
    tcase_add_test(tests, members_of_one_turn_go_together);
    tcase_add_test(tests, all_wait_at_the_lowest_of_two_hot_slots);
    tcase_add_test(tests, a_member_that_waits_for_its_client_holds_up_nobody);
    tcase_add_test(tests, a_member_joins_only_if_it_names_the_home_or_follows_its_client);
    tcase_add_test(tests, a_next_member_waits_for_a_slot_of_another_merge);
    tcase_add_test(tests, a_read_waits_only_for_its_client);
    tcase_add_loop_test(tests, another_kind_holds_up_only_its_own_client, 0, 4);
    tcase_add_loop_test(tests, a_merge_stays_within_its_limits, 0, 3);
    tcase_add_loop_test(tests, a_merge_looks_at_few_waiters_that_do_not_fit, 0, 2);
    tcase_add_test(tests, a_client_goes_alone_for_a_while_after_an_error);
    tcase_add_test(tests, a_client_with_large_replies_takes_its_turn_without_others);
    tcase_add_test(tests, refused_members_go_alone_in_the_order_of_their_client);
    tcase_add_test(tests, a_waiter_that_must_go_alone_takes_nobody_with_it);
    tcase_add_test(tests, all_waiters_go_when_the_owner_stalls);
    tcase_add_test(tests, writers_wait_at_the_door_in_order);
    tcase_add_test(tests, any_member_passes_an_empty_door);
    tcase_add_test(tests, a_single_waits_at_the_door_but_at_no_slot);
    tcase_add_test(tests, a_member_that_needs_a_silent_node_holds_up_no_other);
    tcase_add_test(tests, only_the_time_aside_makes_a_member_expire);
    tcase_add_test(tests, the_limits_follow_the_usual_duration);
    tcase_add_loop_test(tests, every_member_is_sent_in_the_order_of_its_client, 1, 11);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
