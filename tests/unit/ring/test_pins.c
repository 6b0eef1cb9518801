/* Pins: in a view, in its encoding, and through a ring change. TORC_SEEDS=n runs more seeds. */
#include "base/prng.h"
#include "ring/feature_level.h"
#include "ring/view/view_pins.h"
#include "ring/view/view_places.h"
#include "tests/unit/ring/support/pins_rig.h"

#define SLOT 4711
#define STEPS 12 /* views of one seed */

static struct view *as_read_at(const struct view *view, uint16_t level)
{
    struct buf bytes = {0};
    struct view *read = NULL;
    view_encode_for(view, level, &bytes);
    ck_assert_int_eq(view_decode(&read, buf_bytes(&bytes), NULL), 0);
    buf_deinit(&bytes);
    return read;
}

static int check(const struct pins *pins, char why[PINS_WHY_SIZE])
{
    struct ring_proposal proposal = {.tag = view_ring_tag(rig.view)};
    ck_assert_int_eq(ring_proposal_set_pins(&proposal, pins), 0);
    const int result = ring_proposal_check(&proposal, rig.view);
    ck_assert_int_eq(view_pins_allow(rig.view, pins, why), result != TORC_EINVAL);
    ring_proposal_deinit(&proposal);
    return result;
}

static void expect_refusal(struct pin pin, const char *reason)
{
    struct pins pins = rig.view->pins_current;
    char why[PINS_WHY_SIZE];
    put(&pins, pin);
    ck_assert_int_eq(check(&pins, why), TORC_EINVAL);
    ck_assert_msg(strstr(why, reason) != NULL, "'%s' lacks '%s'", why, reason);
}

START_TEST(a_ring_has_64_pins_and_no_more)
{
    struct pins pins = {0};
    for (uint16_t i = 0; i < PINS_MAX; i++) {
        put(&pins, pin_of((uint16_t)(i * 37 % PINS_MAX), i % 2 == 0 ? "01" : "21"));
    }
    const struct pin another = pin_of(PINS_MAX, "01");
    ck_assert(!pins_put(&pins, &another));
    put(&pins, pin_of(2, "02"));
    ck_assert_uint_eq(pins.count, 64);
    ck_assert(pins_are_well_formed(&pins));
    pins_remove_node(&pins, &(struct node_id){{3, 1}});
    ck_assert_uint_eq(pins.count, PINS_MAX / 2 - 1);
    pins_remove(&pins, 4);
    ck_assert_ptr_null(pins_find(&pins, 4));
    ck_assert_ptr_nonnull(pins_find(&pins, 6));
}
END_TEST

START_TEST(a_pin_moves_its_slot_by_a_ring_change)
{
    begin(4, "");
    const uint16_t slot = slot_at(0, 1);
    CHANGE_VIEW(&rig, view->nodes[3].preferred = true);
    begin_pinning(slot, "23");
    ck_assert(!rig.view->nodes[3].preferred);
    expect_owners(rig.view, slot, "01");
    uint16_t learners[VIEW_LEARNERS_MAX];
    ck_assert_uint_eq(view_learners(rig.view, slot, learners), 2);
    finish();
    expect_owners(rig.view, slot, "23");
    char why[PINS_WHY_SIZE];
    ck_assert_int_eq(check(&rig.view->pins_current, why), TORC_ESTALE); /* not granted twice */
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_cancelled_change_restores_the_pins)
{
    begin(4, "");
    pin_at_once(SLOT, "01");
    const uint64_t tag = view_ring_tag(rig.view);
    begin_pinning(SLOT, "23");
    ready_all(&rig);
    expect_owners(next_of(&rig), SLOT, "23");
    grant(&(struct ring_proposal){.tag = view_ring_tag(rig.view), .cancel = true});
    expect_owners(rig.view, SLOT, "23"); /* until its old owners have it again */
    finish();
    expect_owners(rig.view, SLOT, "01");
    ck_assert_uint_eq(view_ring_tag(rig.view), tag);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_status_makes_no_pin_idle)
{
    begin(4, "");
    const uint16_t slot = slot_at(0, 1);
    pin_at_once(slot, "23");
    rig.states[2].silent = true;
    rig.states[2].heard = false;
    expect_owners(next_of(&rig), slot, "3");
    rig.states[3].silent = true;
    rig.states[3].heard = false;
    expect_owners(next_of(&rig), slot, "");
    rig_deinit(&rig);
}
END_TEST

/* Views from the files of 0.7.0 may have such pins. */
START_TEST(an_idle_pin_leaves_with_its_node)
{
    begin(6, "");
    pin_at_once(SLOT, "51");
    pin_at_once(SLOT + 1, "21");
    CHANGE_VIEW(&rig, view->nodes[5].weight_current = view->nodes[5].weight_target = 0);
    ck_assert_int_eq(view_pins_state(rig.view, pins_find(&rig.view->pins_current, SLOT)),
                     PIN_LACKS_WEIGHT);
    ck_assert_uint_ne(rig.view->owners[SLOT][0], 5);

    CHANGE_VIEW(&rig, view->nodes[5].removing = true);
    ck_assert_uint_eq(next_of(&rig)->node_count, 5);
    ck_assert_uint_eq(rig.view->pins_current.count, 1);
    expect_owners(rig.view, SLOT + 1, "21");
    rig_deinit(&rig);
}
END_TEST

START_TEST(refusals_name_their_reason)
{
    char why[PINS_WHY_SIZE];
    begin(5, "aabbb");
    CHANGE_VIEW(&rig, view->nodes[4].weight_current = view->nodes[4].weight_target = 0);
    expect_refusal(pin_of(SLOT, "01"), "slot 4711 cannot apply: the slot would lose a zone");
    expect_refusal(pin_of(SLOT, "0"), "another number of copies");
    expect_refusal(pin_of(SLOT, "023"), "another number of copies");
    expect_refusal(pin_of(SLOT, "04"), "has no weight");
    expect_refusal(pin_of(SLOT, "07"), "is not in the cluster");

    /* Neither an idle pin is in the way, nor a node without a share that is down. */
    pin_at_once(SLOT + 1, "04");
    CHANGE_VIEW(&rig, view->nodes[4].status = NODE_DOWN);
    struct pins pins = rig.view->pins_current;
    put(&pins, pin_of(SLOT, "02"));
    ck_assert_int_eq(check(&pins, why), TORC_OK);

    CHANGE_VIEW(&rig, view->nodes[3].status = NODE_DOWN);
    ck_assert_int_eq(check(&pins, why), TORC_OK);
    expect_refusal(pin_of(SLOT, "03"), "cannot move without node 04010000, which is down");
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_released_reader_gets_the_view_without_pins)
{
    begin(4, "");
    const uint16_t slot = slot_at(0, 1);
    const uint64_t plain_tag = view_ring_tag(rig.view);
    pin_at_once(slot, "23");
    ck_assert_uint_ne(view_ring_tag(rig.view), plain_tag);
    begin_pinning(slot, "32");
    for (uint16_t level = 0; level <= FEATURE_LEVEL; level++) {
        struct view *read = as_read_at(rig.view, level);
        const bool has_pins = level_has(level, FEATURE_PINS);
        expect_owners(read, slot, has_pins ? "23" : "01");
        ck_assert_int_eq(view_ring_tag(read) == view_ring_tag(rig.view), has_pins);
        ck_assert_int_eq(view_is_like(read, rig.view), has_pins);
        view_release(read);
    }
    rig_deinit(&rig);
}
END_TEST

static void expect_corrupt(const struct buf *bytes, size_t at, char value)
{
    struct buf copy = {0};
    struct view *read = NULL;
    buf_append(&copy, buf_head(bytes), buf_size(bytes));
    buf_head(&copy)[at] = value;
    ck_assert_msg(view_decode(&read, buf_bytes(&copy), NULL) == TORC_ECORRUPT, "byte %zu", at);
    buf_deinit(&copy);
}

START_TEST(malformed_pins_are_refused)
{
    enum { PIN_SIZE = 3 + 2 * NODE_ID_SIZE, MORE_FLAGS_AT = 46 };
    struct buf bytes = {0};
    begin(3, "");
    pin_at_once(1, "01");
    pin_at_once(2, "12");
    view_encode(rig.view, &bytes);
    const size_t last = buf_size(&bytes) - PIN_SIZE;
    const size_t count_at = last - PIN_SIZE - 1;
    ck_assert_int_eq(buf_head(&bytes)[count_at], 2);
    ck_assert_int_eq(buf_head(&bytes)[MORE_FLAGS_AT], 1);
    expect_corrupt(&bytes, MORE_FLAGS_AT, 3);
    expect_corrupt(&bytes, count_at - 2, 6); /* the level */
    expect_corrupt(&bytes, count_at, PINS_MAX + 1);
    expect_corrupt(&bytes, last, 1);        /* the same slot twice */
    expect_corrupt(&bytes, last + 1, 0x40); /* no slot */
    expect_corrupt(&bytes, last + 2, COPIES_MAX + 1);
    expect_corrupt(&bytes, last + 3, 3); /* the same node twice */
    expect_corrupt(&bytes, last + 3, 9); /* no member */

    /* A view without pins has only its older encoding. */
    bytes.end -= 2 * PIN_SIZE;
    expect_corrupt(&bytes, count_at, 0);
    bytes.end--;
    expect_corrupt(&bytes, MORE_FLAGS_AT, 0);
    buf_deinit(&bytes);
    rig_deinit(&rig);
}
END_TEST

/* ---- a change of pins beside a node that is down ---- */

static void take_down(size_t node)
{
    CHANGE_VIEW(&rig, (view->nodes[node].status = NODE_DOWN, view->nodes[node].last_up = 5));
}

/* Makes all views that are due, while the node has been down for a minute. */
static void go_on_without(size_t node)
{
    for (int views = 0; rig.view->changing; views++) {
        ck_assert_int_lt(views, 20);
        ready_all(&rig);
        rig.states[node].down_ms = 60000;
        next_of(&rig);
    }
}

START_TEST(a_change_of_pins_takes_no_share)
{
    const bool fails_before = _i == 0;
    begin(4, "");
    const uint16_t slot = slot_at(0, 1);
    if (fails_before) {
        take_down(3);
    }
    begin_pinning(slot, "21");
    take_down(3);
    go_on_without(3);
    expect_owners(rig.view, slot, "21");
    ck_assert_uint_eq(rig.view->nodes[3].weight_current, WEIGHT_UNIT);
    ck_assert(!rig.view->nodes[3].lost);
    rig_deinit(&rig);
}
END_TEST

START_TEST(only_the_pins_that_need_a_failed_node_turn_back)
{
    begin(4, "");
    const uint16_t added = slot_at(0, 1);
    const uint16_t changed = slot_at(1, 0);
    const uint16_t removed = slot_at(3, 0);
    const uint16_t unaffected = slot_at(0, 2);
    pin_at_once(changed, "21");
    pin_at_once(removed, "21");
    struct pins pins = {0};
    put(&pins, pin_of(added, "03"));
    put(&pins, pin_of(changed, "31"));
    put(&pins, pin_of(unaffected, "12"));
    grant(&(struct ring_proposal){.tag = view_ring_tag(rig.view), .pins = &pins});
    take_down(3);
    next_of(&rig);        /* the slots that stay have moved */
    expect_nothing(&rig); /* the node may be back in a moment */
    go_on_without(3);
    expect_owners(rig.view, added, "01");
    expect_owners(rig.view, changed, "21");
    expect_owners(rig.view, removed, "21");
    expect_owners(rig.view, unaffected, "12");
    ck_assert_uint_eq(rig.view->pins_current.count, 3);
    ck_assert_uint_eq(rig.view->nodes[3].weight_current, WEIGHT_UNIT);
    rig_deinit(&rig);
}
END_TEST

START_TEST(the_pin_of_a_slot_that_has_moved_never_turns_back)
{
    begin(4, "");
    const uint16_t moved = slot_at(0, 1);
    const uint16_t waiting = slot_at(1, 0);
    struct pins pins = {0};
    put(&pins, pin_of(moved, "23"));
    put(&pins, pin_of(waiting, "23"));
    grant(&(struct ring_proposal){.tag = view_ring_tag(rig.view), .pins = &pins});
    ready_all(&rig);
    rig.states[1].ready = NULL;
    expect_owners(next_of(&rig), moved, "23");
    take_down(3);
    go_on_without(3);
    expect_owners(rig.view, moved, "2");
    expect_owners(rig.view, waiting, "10");
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_removed_pin_that_finds_the_ring_full_waits_until_its_node_is_replaced)
{
    begin(4, "");
    const uint16_t removed = slot_at(3, 0);
    pin_at_once(removed, "21");
    struct pins pins = {0};
    for (uint16_t slot = 0; pins.count < PINS_MAX; slot++) {
        if (slot != removed) {
            put(&pins, pin_of(slot, "01"));
        }
    }
    grant(&(struct ring_proposal){.tag = view_ring_tag(rig.view), .pins = &pins});
    take_down(3);
    ready_all(&rig);
    next_of(&rig);
    rig.states[3].down_ms = 60000;
    expect_nothing(&rig);
    rig.input.replace_after_ms = 60000;
    go_on_without(3);
    ck_assert(pins_equal(&rig.view->pins_current, &pins));
    rig_deinit(&rig);
}
END_TEST

/* ---- random views ---- */

static void draw_pins(struct view *view, struct pins *pins, struct prng *prng)
{
    pins->count = prng_below(prng, 4) == 0 ? 0 : pins->count;
    for (uint64_t left = 1 + prng_below(prng, 40); left > 0; left--) {
        const size_t wanted =
            prng_below(prng, 8) == 0 ? 1 + prng_below(prng, COPIES_MAX) : view_target_copies(view);
        uint16_t owners[COPIES_MAX];
        size_t count = 0;
        while (count < wanted && count < view->node_count) {
            owners[count] = (uint16_t)prng_below(prng, view->node_count);
            count += !view_list_has(owners, count, owners[count]);
        }
        put(pins,
            view_pins_make(view, (uint16_t)(prng_below(prng, PINS_MAX) * 255), owners, count));
    }
}

static void draw_change(struct view *view, struct prng *prng)
{
    struct view_node *node = &view->nodes[prng_below(prng, view->node_count)];
    const uint64_t kind = prng_below(prng, 8);
    if (kind == 0) {
        node->status = node->status == NODE_UP ? NODE_DOWN : NODE_UP;
    } else if (view->changing && kind == 1) {
        view_turn_back(view);
    } else if (view->changing && kind == 2) {
        for (uint16_t i = 0; i < PINS_MAX; i += 2) {
            view_set_slot_moved(view, (uint16_t)(i * 255));
        }
    } else if (view->changing) {
        view_finish_change(view);
    } else if (kind == 1 && view->node_count > 2) {
        const struct node_id id = node->id;
        view_remove_node(view, &id);
    } else if (kind == 2) {
        node->weight_target = WEIGHT_UNIT * (uint32_t)prng_below(prng, 3);
    } else if (kind == 3) {
        view->copies_target = (uint8_t)(view->copies % COPIES_MAX + 1);
    } else {
        draw_pins(view, &view->pins_target, prng);
    }
    view->changing = view->changing || view_rings_differ(view);
}

static struct view *draw_first_view(struct prng *prng)
{
    struct view *view = view_create();
    view->level = FEATURE_LEVEL;
    view->copies = (uint8_t)(1 + prng_below(prng, 3));
    const uint64_t zones = prng_below(prng, 4);
    for (size_t i = 3 + prng_below(prng, 4); i > 0; i--) {
        struct view_node node = node_of(i);
        node.id.bytes[2] = (uint8_t)prng_next(prng);
        node.zone[0] = zones == 0 || i == 6 ? '\0' : (char)('a' + prng_below(prng, zones));
        ck_assert_int_eq(view_put_node(view, &node), 0);
    }
    draw_pins(view, &view->pins_current, prng);
    view->pins_target = view->pins_current;
    ck_assert_int_eq(view_seal(view), 0);
    return view;
}

/* Compares one ring with the same ring without pins, and counts the pins by their state. */
static void check_ring(const struct view *view, const struct view *plain, bool target,
                       unsigned states[PIN_LOSES_ZONE + 1])
{
    const struct placement *ring = target ? view->target : view->current;
    struct placement expected = *(target ? plain->target : plain->current);
    const struct pins *pins = target ? &view->pins_target : &view->pins_current;
    for (size_t i = 0; i < pins->count; i++) {
        const struct pin *pin = &pins->items[i];
        uint16_t placed[COPIES_MAX];
        uint16_t pinned[COPIES_MAX];
        const size_t count =
            places_of_ring((struct places_ring){&expected, false}, pin->slot, placed);
        bool applies = pin->owner_count == count;
        for (size_t rank = 0; rank < pin->owner_count; rank++) {
            pinned[rank] = (uint16_t)view_find(view, &pin->owners[rank]);
            const struct view_node *node = &view->nodes[pinned[rank]];
            applies = applies && (target ? node->weight_target : node->weight_current) > 0;
        }
        applies = applies && count_zones(view, pinned, count) >= count_zones(view, placed, count);
        for (size_t rank = 0; rank < count && applies; rank++) {
            expected.owners[rank][pin->slot] = pinned[rank];
        }
        if (target == view->changing) {
            ck_assert_int_eq(view_pins_state(view, pin) == PIN_APPLIES, applies);
            states[view_pins_state(view, pin)]++;
        }
    }
    ck_assert(memcmp(ring, &expected, sizeof(expected)) == 0);
}

static void expect_same_owners_after(const struct view *view, const struct view *before)
{
    struct buf bytes = {0};
    struct view *read = NULL;
    view_encode(view, &bytes);
    ck_assert_int_eq(view_decode(&read, buf_bytes(&bytes), before), 0);
    ck_assert(memcmp(read->owners, view->owners, SLOT_COUNT * sizeof(*view->owners)) == 0);
    ck_assert(!view->changing || memcmp(read->target, view->target, sizeof(*view->target)) == 0);
    view_release(read);
    buf_deinit(&bytes);
}

/* `known` saves time: views without pins are shared as they always were. */
static struct view *without_pins(const struct view *view, const struct view *known)
{
    struct view *plain = view_clone(view);
    plain->pins_current.count = plain->pins_target.count = 0;
    if (known != NULL) {
        view_expect_like(plain, known);
    }
    ck_assert_int_eq(view_seal(plain), 0);
    view_release(known);
    return plain;
}

static void check_seed(uint64_t seed, unsigned states[PIN_LOSES_ZONE + 1])
{
    struct prng prng;
    prng_init(&prng, seed);
    struct view *views[STEPS] = {draw_first_view(&prng)};
    struct view *plain = NULL;
    for (size_t i = 1; i < STEPS; i++) {
        struct view *view = views[i] = view_clone(views[i - 1]);
        draw_change(view, &prng);
        ck_assert_int_eq(view_seal(view), 0);
        expect_same_owners_after(view, NULL);
        expect_same_owners_after(view, views[prng_below(&prng, i)]);
        plain = without_pins(view, plain);
        check_ring(view, plain, false, states);
        if (view->changing) {
            check_ring(view, plain, true, states);
        }
    }
    for (size_t i = 0; i < STEPS; i++) {
        view_release(views[i]);
    }
    view_release(plain);
}

START_TEST(owners_follow_from_the_view_alone_and_no_pin_costs_a_copy_or_a_zone)
{
    const char *given = getenv("TORC_SEEDS");
    /* No fewer under a sanitizer: they must reach every state. */
    const uint64_t seeds = given != NULL ? strtoull(given, NULL, 10) : 12;
    unsigned states[PIN_LOSES_ZONE + 1] = {0};
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        check_seed(seed, states);
    }
    for (size_t state = 0; state <= PIN_LOSES_ZONE; state++) {
        ck_assert_msg(states[state] > 0, "no pin had the state %zu", state);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("pins");
    tcase_set_timeout(tests, getenv("TORC_SEEDS") != NULL ? 0 : 120);
    tcase_add_test(tests, a_ring_has_64_pins_and_no_more);
    tcase_add_test(tests, a_pin_moves_its_slot_by_a_ring_change);
    tcase_add_test(tests, a_cancelled_change_restores_the_pins);
    tcase_add_test(tests, a_status_makes_no_pin_idle);
    tcase_add_test(tests, an_idle_pin_leaves_with_its_node);
    tcase_add_test(tests, refusals_name_their_reason);
    tcase_add_test(tests, a_released_reader_gets_the_view_without_pins);
    tcase_add_test(tests, malformed_pins_are_refused);
    tcase_add_loop_test(tests, a_change_of_pins_takes_no_share, 0, 2);
    tcase_add_test(tests, only_the_pins_that_need_a_failed_node_turn_back);
    tcase_add_test(tests, the_pin_of_a_slot_that_has_moved_never_turns_back);
    tcase_add_test(tests, a_removed_pin_that_finds_the_ring_full_waits_until_its_node_is_replaced);
    tcase_add_test(tests, owners_follow_from_the_view_alone_and_no_pin_costs_a_copy_or_a_zone);
    Suite *suite = suite_create("ring/pins");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
