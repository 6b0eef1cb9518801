/* What views make of a node that is put together in memory: roles, the term, the streams and what
 * is reported as missing. How a copy takes a role is tested with replication/copy. */
#include "base/error.h"
#include "node/control/slots/view_install.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define UP NODE_UP
#define SYNCING NODE_SYNCING
#define DOWN NODE_DOWN

static bool install(struct fake_node *fake, uint64_t epoch, enum node_status first,
                    enum node_status second, enum node_status third)
{
    return fake_node_install(fake,
                             &(struct fake_view){.epoch = epoch, .status = {first, second, third}});
}

static uint64_t term(struct fake_node *fake)
{
    return atomic_load(&fake->node.term);
}

static void placed(const struct fake_node *fake, unsigned slot, uint16_t owners[COPIES_MAX])
{
    ck_assert_uint_eq(view_owners_placed(fake->node.view, (uint16_t)slot, owners), 2);
}

static size_t count_role(const struct fake_node *fake, enum copy_role role)
{
    size_t count = 0;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        count += fake->node.slots[i].copy.role == role;
    }
    return count;
}

static size_t count_served(const struct fake_node *fake)
{
    size_t count = 0;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        count += slot_serves(&fake->node.slots[i]);
    }
    return count;
}

static void expect_state(struct fake_node *fake, size_t unready, size_t unserved)
{
    struct view_progress state = view_progress_look(&fake->node);
    ck_assert_uint_eq(state.unready, unready);
    ck_assert_uint_eq(state.unserved, unserved);

    uint64_t watched[SLOT_COUNT / 64];
    memset(watched, 0xff, sizeof(watched));
    for (int again = 0; again < 2; again++) {
        state = view_progress_look_at(&fake->node, watched);
        ck_assert_uint_eq(state.unready, unready);
        ck_assert_uint_eq(state.unserved, unserved);
    }
    size_t wrong = 0;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        wrong += (watched[i / 64] >> i % 64 & 1) != (fake->node.slots[i].copy.role != COPY_NONE);
    }
    ck_assert_uint_eq(wrong, 0);
}

START_TEST(test_first_view)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, UP, UP, UP));
    ck_assert_uint_eq(atomic_load(&fake->node.epoch), 5);
    ck_assert_uint_eq(fake->node.view->epoch, 5);
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const struct copy *copy = &fake->node.slots[i].copy;
        uint16_t owners[COPIES_MAX];
        placed(fake, i, owners);
        enum copy_role wanted = owners[0] == FAKE_SELF   ? COPY_PRIMARY
                                : owners[1] == FAKE_SELF ? COPY_FOLLOWER
                                                         : COPY_NONE;
        ck_assert_uint_eq(copy->role, wanted);
        ck_assert_uint_eq(copy->epoch, 5);
        ck_assert_uint_eq(copy->primary,
                          wanted == COPY_PRIMARY ? PEER_NONE : fake_peer(fake, owners[0]));
        ck_assert_uint_eq(copy->member_count, wanted == COPY_PRIMARY ? 1 : 0);
        if (wanted == COPY_PRIMARY) {
            ck_assert_uint_eq(copy->members[0].peer, fake_peer(fake, owners[1]));
        }
    }
    size_t primary_slots = count_role(fake, COPY_PRIMARY);
    size_t followed = count_role(fake, COPY_FOLLOWER);
    ck_assert_uint_gt(primary_slots, SLOT_COUNT / 4);
    ck_assert_uint_gt(followed, SLOT_COUNT / 4);
    ck_assert_uint_eq(count_served(fake), 0);
    ck_assert_uint_eq(atomic_load(&fake->node.unserved_slots), primary_slots);
    expect_state(fake, primary_slots + followed, primary_slots);
    ck_assert_uint_eq(fake->control.thread.peers_of_view[FAKE_SELF], PEER_NONE);
    for (size_t i = 1; i < FAKE_NODES; i++) {
        ck_assert_uint_eq(fake->control.thread.peers_of_view[i], fake_peer(fake, i));
        ck_assert_ptr_nonnull(fake_stream(fake, i));
    }
    /* The workers are told: what they hold may go on, and members are to be attached. */
    ck_assert(atomic_load(&fake->worker.view_came));
    ck_assert_uint_eq(fake_marked(fake), primary_slots);
    /* And a part of --memory is granted for what they lead. */
    ck_assert_uint_eq((size_t)fake->node.ledger.slots.primary_permille,
                      primary_slots * 1000 / (primary_slots + followed));
    fake_node_destroy(fake);
}
END_TEST

START_TEST(test_older_views_change_nothing)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, UP, UP, UP));
    const struct view *before = fake->node.view;
    uint64_t term_before = term(fake);
    atomic_store(&fake->worker.view_came, false);
    ck_assert(!install(fake, 5, DOWN, UP, DOWN));
    ck_assert(!install(fake, 4, DOWN, UP, DOWN));
    ck_assert_ptr_eq(fake->node.view, before);
    ck_assert_uint_eq(fake->node.slots[0].copy.epoch, 5);
    ck_assert_uint_eq(term(fake), term_before);
    ck_assert(!atomic_load(&fake->worker.view_came));
    ck_assert_ptr_nonnull(fake_stream(fake, 2));
    fake_node_destroy(fake);
}
END_TEST

/* The same again: what is served is served without a break, under the same term, over the same
 * streams. */
START_TEST(test_same_owners)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, UP, UP, UP));
    fake_node_settle(fake);
    expect_state(fake, 0, 0);
    size_t primary_slots = count_role(fake, COPY_PRIMARY);
    ck_assert_uint_eq(count_served(fake), primary_slots);
    uint64_t term_before = term(fake);
    struct replica_stream *streams[] = {fake_stream(fake, 1), fake_stream(fake, 2)};
    ck_assert(install(fake, 6, UP, UP, UP));
    expect_state(fake, 0, 0);
    ck_assert_uint_eq(count_served(fake), primary_slots);
    ck_assert_uint_eq(atomic_load(&fake->node.unserved_slots), 0);
    ck_assert_uint_eq(term(fake), term_before);
    for (size_t i = 0; i < 2; i++) {
        ck_assert_ptr_eq(fake_stream(fake, i + 1), streams[i]);
        ck_assert(!atomic_load(&streams[i]->closing));
    }
    fake_node_destroy(fake);
}
END_TEST

START_TEST(test_a_node_fails)
{
    struct fake_node *fake = fake_node_create();
    size_t inherited = 0;
    ck_assert(install(fake, 5, UP, UP, UP));
    fake_node_settle(fake);
    uint64_t term_before = term(fake);
    struct replica_stream *lost = fake_stream(fake, 2);
    struct replica_stream *other = fake_stream(fake, 1);
    ck_assert(install(fake, 6, UP, UP, DOWN));
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const struct copy *copy = &fake->node.slots[i].copy;
        uint16_t owners[COPIES_MAX];
        placed(fake, i, owners);
        if (owners[0] == FAKE_SELF) { /* led before, and serves without a break */
            ck_assert_uint_eq(copy->role, COPY_PRIMARY);
            ck_assert(copy_serves(copy));
            ck_assert_uint_eq(copy->member_count, owners[1] == 1);
            ck_assert(copy->member_count == 0 || copy->members[0].stream == other);
        } else if (owners[1] == FAKE_SELF && owners[0] == 2) {
            ck_assert_uint_eq(copy->role, COPY_PRIMARY);
            ck_assert(!copy_serves(copy));
            inherited++;
        }
    }
    ck_assert_uint_gt(inherited, 0);
    ck_assert_uint_eq(atomic_load(&fake->node.unserved_slots), inherited);
    expect_state(fake, inherited, inherited);
    ck_assert_uint_eq(term(fake), term_before); /* it is up: what it executed stands */

    /* Nobody waits for the failed node any more, and there is no stream to it. */
    ck_assert_ptr_null(fake_stream(fake, 2));
    ck_assert(atomic_load(&lost->closed));
    ck_assert(!atomic_load(&other->closed));
    ck_assert_ptr_eq(fake_stream(fake, 1), other);
    fake_node_destroy(fake);
}
END_TEST

/* A replica that a view takes out of those that hold everything loses its place in the stream, for
 * nobody waited for it; one that is syncing keeps it, and so does one that comes up. */
START_TEST(test_streams_of_one_that_is_not_up_any_more)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, UP, UP, UP));
    fake_node_settle(fake);
    struct replica_stream *before = fake_stream(fake, 2);
    struct replica_stream *other = fake_stream(fake, 1);
    ck_assert(install(fake, 6, UP, UP, SYNCING));
    struct replica_stream *syncing = fake_stream(fake, 2);
    ck_assert(atomic_load(&before->closed));
    ck_assert_ptr_nonnull(syncing);
    ck_assert_ptr_ne(syncing, before);
    ck_assert_uint_gt(syncing->generation, before->generation);
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const struct copy *copy = &fake->node.slots[i].copy;
        for (unsigned j = 0; j < copy->member_count; j++) {
            ck_assert_ptr_ne(copy->members[j].stream, before);
        }
    }
    ck_assert(install(fake, 7, UP, UP, SYNCING));
    ck_assert_ptr_eq(fake_stream(fake, 2), syncing);
    ck_assert(install(fake, 8, UP, UP, UP));
    ck_assert_ptr_eq(fake_stream(fake, 2), syncing);
    ck_assert(!atomic_load(&syncing->closing));
    ck_assert_ptr_eq(fake_stream(fake, 1), other);
    ck_assert(install(fake, 9, UP, UP, SYNCING));
    syncing = fake_stream(fake, 2);
    ck_assert(install(fake, 10, UP, UP, DOWN)); /* it never came up */
    ck_assert(atomic_load(&syncing->closed));
    ck_assert_ptr_null(fake_stream(fake, 2));
    fake_node_destroy(fake);
}
END_TEST

START_TEST(test_it_comes_back)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, UP, UP, UP));
    fake_node_settle(fake);
    ck_assert(install(fake, 6, UP, UP, DOWN));
    fake_node_settle(fake);
    struct fake_view again = {.epoch = 7, .status = {UP, UP, SYNCING}, .incarnation = {1, 1, 2}};
    ck_assert(fake_node_install(fake, &again));
    ck_assert_ptr_nonnull(fake_stream(fake, 2)); /* its copies can be refilled */
    expect_state(fake, 0, 0);                    /* nobody waits for it */
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const struct copy *copy = &fake->node.slots[i].copy;
        uint16_t owners[COPIES_MAX];
        placed(fake, i, owners);
        bool leads = owners[0] == FAKE_SELF || (owners[0] == 2 && owners[1] == FAKE_SELF);
        ck_assert_int_eq(copy->role == COPY_PRIMARY, leads); /* syncing leads nothing */
        ck_assert_int_eq(copy_serves(copy), leads);
    }
    fake_node_settle(fake);
    again.epoch = 8;
    again.status[2] = UP;
    ck_assert(fake_node_install(fake, &again));
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const struct copy *copy = &fake->node.slots[i].copy;
        uint16_t owners[COPIES_MAX];
        placed(fake, i, owners);
        if (owners[0] == FAKE_SELF) {
            ck_assert(copy_serves(copy));
            ck_assert_ptr_eq(copy->members[0].stream, fake_stream(fake, owners[1]));
        } else if (owners[0] == 2 && owners[1] == FAKE_SELF) { /* given back, once it asks */
            ck_assert(copy_serves(copy) && copy->acting);
            ck_assert_uint_eq(copy->primary, fake_peer(fake, 2));
        }
    }
    fake_node_destroy(fake);
}
END_TEST

/* A new run of a node holds nothing: the stream to the old run must not be written to. */
START_TEST(test_restart_between_two_views)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, UP, UP, SYNCING));
    fake_node_settle(fake);
    struct replica_stream *old = fake_stream(fake, 2);
    struct replica_stream *other = fake_stream(fake, 1);
    ck_assert(fake_node_install(
        fake,
        &(struct fake_view){.epoch = 6, .status = {UP, UP, SYNCING}, .incarnation = {1, 1, 2}}));
    ck_assert(atomic_load(&old->closed));
    ck_assert_ptr_nonnull(fake_stream(fake, 2));
    ck_assert_uint_gt(fake_stream(fake, 2)->generation, old->generation);
    ck_assert_ptr_eq(fake_stream(fake, 1), other);
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const struct copy *copy = &fake->node.slots[i].copy;
        for (unsigned j = 0; j < copy->member_count; j++) {
            ck_assert_ptr_ne(copy->members[j].stream, old);
        }
    }
    fake_node_destroy(fake);
}
END_TEST

/* Whenever others may have gone on without this node, the term grows, so that nothing is answered
 * that was executed before, and no copy counts as attached. */
START_TEST(test_demotion)
{
    static const struct {
        uint64_t epoch;
        enum node_status status;
        uint64_t incarnation;
        bool demoted;
    } views[] = {
        {5, UP, 1, true}, /* it knows nothing of what was before its first */
        {6, UP, 1, false},      {9, UP, 1, false},       /* up is up, whatever was missed */
        {10, SYNCING, 1, true}, {11, SYNCING, 1, false}, /* has been syncing all the while */
        {13, SYNCING, 1, true},                          /* what was 12? */
        {14, UP, 1, false},     {15, DOWN, 1, true},     {16, DOWN, 1, true},
        {17, SYNCING, 1, true}, {18, UP, 1, false},      {19, UP, 7, true}, /* of another run */
    };
    struct fake_node *fake = fake_node_create();
    for (size_t i = 0; i < sizeof(views) / sizeof(views[0]); i++) {
        struct fake_view view = {.epoch = views[i].epoch,
                                 .status = {views[i].status, UP, UP},
                                 .incarnation = {views[i].incarnation, 1, 1}};
        uint64_t before = term(fake);
        ck_assert(fake_node_install(fake, &view));
        ck_assert_msg(term(fake) == before + views[i].demoted, "view %u", (unsigned)view.epoch);
        for (unsigned slot = 0; slot < SLOT_COUNT && views[i].demoted; slot++) {
            const struct copy *copy = &fake->node.slots[slot].copy;
            ck_assert(!copy->attached && !copy_serves(copy));
            ck_assert_uint_eq(copy->refills_from, view.epoch);
        }
        fake_node_settle(fake);
    }
    ck_assert_uint_eq(count_role(fake, COPY_NONE), SLOT_COUNT); /* that run's data is gone */
    expect_state(fake, 0, 0);
    fake_node_destroy(fake);
}
END_TEST

static unsigned first_primary_slot(const struct fake_node *fake)
{
    unsigned slot = 0;
    while (fake->node.slots[slot].copy.role != COPY_PRIMARY) {
        slot++;
    }
    return slot;
}

static void install_late(struct fake_node *fake)
{
    view_install_late(&fake->node, &fake->control.thread.adapter,
                      fake->control.thread.peers_of_view);
}

/* A long command keeps a slot from a view, and the view from nothing else. Between the command and
 * the view nobody gets the slot. */
START_TEST(test_a_long_command)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, UP, UP, UP));
    fake_node_settle(fake);
    struct slot *slot = &fake->node.slots[first_primary_slot(fake)];
    ck_assert(slot_try_lock(slot));
    ck_assert(install(fake, 6, UP, DOWN, UP));
    ck_assert_uint_eq(atomic_load(&fake->node.epoch), 6);
    ck_assert_uint_eq(slot->copy.epoch, 5);
    ck_assert_uint_eq(fake->node.late_slots.count, 1);
    ck_assert_uint_eq(view_progress_look(&fake->node).busy, 1);
    install_late(fake);
    ck_assert_uint_eq(slot->copy.epoch, 5);
    ck_assert(install(fake, 7, UP, DOWN, UP));
    slot_unlock(slot);
    ck_assert(!slot_try_lock(slot));
    atomic_store(&fake->worker.view_came, false);
    install_late(fake);
    ck_assert(atomic_load(&fake->worker.view_came)); /* whoever waits for the slot may go on */
    ck_assert_uint_eq(slot->copy.epoch, 7);
    ck_assert_uint_eq(fake->node.late_slots.count, 0);
    ck_assert(slot_try_lock(slot));
    ck_assert_uint_eq(slot->copy.refills_from, 5);
    slot_unlock(slot);
    ck_assert_uint_eq(view_progress_look(&fake->node).busy, 0);
    fake_node_destroy(fake);
}
END_TEST

/* The view that demoted the node is not the one that the slot gets in the end. */
START_TEST(test_a_long_command_and_a_demotion)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, UP, UP, UP));
    fake_node_settle(fake);
    struct slot *slot = &fake->node.slots[first_primary_slot(fake)];
    ck_assert(slot_try_lock(slot));
    ck_assert(install(fake, 6, SYNCING, UP, UP));
    ck_assert(install(fake, 7, SYNCING, UP, UP)); /* demotes nobody */
    slot_unlock(slot);
    install_late(fake);
    ck_assert_uint_eq(slot->copy.epoch, 7);
    ck_assert_uint_eq(slot->copy.refills_from, 7);
    ck_assert(!slot_serves(slot) && !slot->copy.attached);
    ck_assert(!fake->node.late_slots.demoted);
    fake_node_destroy(fake);
}
END_TEST

START_TEST(test_syncing_itself)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, SYNCING, UP, UP));
    size_t ours = 0;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const struct copy *copy = &fake->node.slots[i].copy;
        uint16_t owners[COPIES_MAX];
        placed(fake, i, owners);
        bool owner = owners[0] == FAKE_SELF || owners[1] == FAKE_SELF;
        ck_assert_uint_eq(copy->role, owner ? COPY_FOLLOWER : COPY_NONE);
        ck_assert_uint_eq(copy->primary,
                          fake_peer(fake, owners[0] == FAKE_SELF ? owners[1] : owners[0]));
        ours += owner;
    }
    expect_state(fake, ours, 0); /* it leads nothing, and is not ready */
    fake_node_settle(fake);
    expect_state(fake, 0, 0);
    fake_node_destroy(fake);
}
END_TEST

/* The last that holds anything leads while it is syncing, so as to become up again, and serves
 * nothing until then: that is ready, and still not served. */
START_TEST(test_syncing_alone)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 5, SYNCING, DOWN, DOWN));
    size_t primary_slots = count_role(fake, COPY_PRIMARY);
    ck_assert_uint_gt(primary_slots, 0);
    expect_state(fake, primary_slots, primary_slots);
    fake_node_settle(fake);
    expect_state(fake, 0, primary_slots);
    ck_assert_uint_eq(count_served(fake), 0);
    ck_assert(install(fake, 6, UP, DOWN, DOWN));
    ck_assert_uint_eq(atomic_load(&fake->node.unserved_slots), primary_slots);
    fake_node_step(fake);
    expect_state(fake, 0, 0);
    ck_assert_uint_eq(count_served(fake), primary_slots);
    fake_node_destroy(fake);
}
END_TEST

static void forget_nothing(void *context, uint16_t index)
{
    (void)context;
    (void)index;
}

/* The member would get no writes, and nobody would wait for it. */
START_TEST(test_a_view_waits_for_room_for_its_members)
{
    struct fake_node *fake = fake_node_create();
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        struct node_id id;
        memcpy(memset(&id, 0xee, sizeof(id)), &i, sizeof(i));
        ck_assert_ptr_nonnull(peers_get(fake->node.peers, &id));
    }
    struct view *view = fake_view_create(&(struct fake_view){.epoch = 1, .status = {UP, UP, UP}});
    ck_assert(!view_install_prepare(&fake->node, view));
    struct peers_sweep sweep = {.installed = view, .newest = view, .forget = forget_nothing};
    for (; sweep.now_ms <= 3 * FAKE_LEASE_MS; sweep.now_ms += FAKE_LEASE_MS) {
        peers_sweep(fake->node.peers, &sweep);
    }
    ck_assert(view_install_prepare(&fake->node, view));
    ck_assert(install(fake, 1, UP, UP, UP));
    ck_assert_ptr_nonnull(fake_stream(fake, 2));
    view_release(view);
    fake_node_destroy(fake);
}
END_TEST

/* Its index may go to another node. */
START_TEST(test_no_slot_names_a_node_that_was_removed)
{
    struct fake_node *fake = fake_node_create();
    ck_assert(install(fake, 1, UP, UP, UP));
    fake_node_settle(fake);
    const uint16_t removed = fake_peer(fake, 2);
    ck_assert(install(fake, 2, UP, UP, DOWN));
    struct view *view = view_clone(fake->node.view);
    const struct node_id id = fake_id(2);
    view->epoch++;
    ck_assert(view_remove_node(view, &id));
    ck_assert_int_eq(view_seal(view), TORC_OK);
    struct control_thread *thread = &fake->control.thread;
    ck_assert(view_install(&fake->node, &thread->adapter, view, thread->peers_of_view));
    size_t naming = 0;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const struct copy *copy = &fake->node.slots[i].copy;
        naming +=
            copy->source == removed || copy->primary == removed || copy_has_member(copy, removed);
    }
    ck_assert_uint_eq(naming, 0);
    view_release(view);
    fake_node_destroy(fake);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("roles");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_first_view);
    tcase_add_test(tests, test_older_views_change_nothing);
    tcase_add_test(tests, test_same_owners);
    tcase_add_test(tests, test_a_node_fails);
    tcase_add_test(tests, test_streams_of_one_that_is_not_up_any_more);
    tcase_add_test(tests, test_it_comes_back);
    tcase_add_test(tests, test_restart_between_two_views);
    tcase_add_test(tests, test_demotion);
    tcase_add_test(tests, test_a_long_command);
    tcase_add_test(tests, test_a_long_command_and_a_demotion);
    tcase_add_test(tests, test_syncing_itself);
    tcase_add_test(tests, test_syncing_alone);
    tcase_add_test(tests, test_a_view_waits_for_room_for_its_members);
    tcase_add_test(tests, test_no_slot_names_a_node_that_was_removed);
    tcase_set_timeout(tests, 60);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
