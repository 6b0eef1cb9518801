/* The plans of move, unpin and rebalance --pin, and what the tool shows of pins. */
#include "base/error.h"
#include "base/prng.h"
#include "client/ring/model/proposal.h"
#include "client/ring/render/render.h"
#include "client/ring/render/render_pins.h"
#include "client/ring/render/render_plan.h"
#include "ring/feature_level.h"
#include "ring/view/view_pins.h"
#include "tests/unit/client/support/made.h"
#include "tests/unit/client/support/shown.h"
#include "tests/unit/seeds.h"

#include <check.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MB (1 << 20)

static struct view *view;
static struct measure measure;
static struct summary summary;
static struct proposal proposal;
static struct buf text;
static char error[RING_ERROR_SIZE];

static void install(struct view *next)
{
    ck_assert_int_eq(view_seal(next), TORC_OK);
    summary_deinit(&summary);
    view_release(view);
    view = next;
    ck_assert_int_eq(summary_init(&summary, view), TORC_OK);
}

#define CHANGE_VIEW(change)                                                                        \
    do {                                                                                           \
        struct view *next = view_clone(view);                                                      \
        change;                                                                                    \
        install(next);                                                                             \
    } while (0)

/* A node for each letter, which is its zone; '-' = none. All slots are empty and idle. */
static void begin(const char *zones, uint8_t copies)
{
    struct view *made = made_view(3, (unsigned)strlen(zones), copies, 0);
    struct view *next = view_clone(made);
    view_release(made);
    next->level = FEATURE_LEVEL;
    for (size_t i = 0; i < next->node_count; i++) {
        next->nodes[i].zone[0] = zones[i] == '-' ? '\0' : zones[i];
    }
    install(next);
    for (size_t i = 0; i < SLOT_COUNT; i++) {
        measure.slots[i] = (struct slot_measure){.known = true};
    }
    measure.has_ops = true;
    measure.ops_of_one = 0;
}

static void end(void)
{
    proposal_deinit(&proposal);
    summary_deinit(&summary);
    view_release(view);
    view = NULL;
    buf_deinit(&text);
}

static int propose(struct change_request request)
{
    const struct proposal_input input = {
        .view = view, .request = &request, .measure = &measure, .summary = &summary};
    proposal_deinit(&proposal);
    return proposal_create(&proposal, &input, error);
}

static int move(uint16_t slot, size_t node)
{
    static char address[16];
    static const char *const nodes[] = {address};
    (void)snprintf(address, sizeof(address), "n%zu:%zu", node + 1, 7001 + node);
    return propose((struct change_request){.kind = CHANGE_MOVE,
                                           .named_by = SLOT_BY_NUMBER,
                                           .name = "N",
                                           .slot = slot,
                                           .nodes = nodes,
                                           .node_count = 1});
}

static void rebalance(enum balance by, bool with_pins)
{
    const struct change_request request = {
        .kind = CHANGE_REBALANCE, .by = by, .with_pins = with_pins};
    ck_assert_int_eq(propose(request), TORC_OK);
    ck_assert(with_pins ? proposal.change.step_count == 0 : proposal.change.pins == NULL);
}

static const char *plan(void)
{
    buf_reset(&text, 0);
    render_plan(&text, &proposal, (struct look){0});
    shown_expect_fits(shown_text(&text));
    return shown_text(&text);
}

static void carry_out(void)
{
    const struct view *before = proposal.view;
    ck_assert_ptr_nonnull(proposal.next);
    ck_assert_int_eq(change_look(&proposal.change, before, before), CHANGE_WAITING);
    ck_assert_int_eq(change_look(&proposal.change, before, proposal.next), CHANGE_BEGUN);
    struct view *next = view_clone(proposal.next);
    view_finish_change(next);
    for (size_t i = 0; i < next->node_count; i++) {
        next->nodes[i].preferred = false;
    }
    install(next);
    ck_assert_int_eq(change_look(&proposal.change, before, view), CHANGE_DONE);
    ck_assert(change_came_to_its_end(proposal.next, view));
    ck_assert(!change_came_to_its_end(proposal.next, before));
}

static bool has_owners(uint16_t slot, const char *nodes)
{
    bool has = true;
    for (size_t rank = 0; nodes[rank] != '\0'; rank++) {
        has = has && view->owners[slot][rank] == nodes[rank] - '0';
    }
    return has;
}

/* The first slot from `slot` on whose first owners are these; a digit is an index in the view. */
static uint16_t slot_at(const char *nodes, uint16_t slot)
{
    while (!has_owners(slot, nodes)) {
        slot++;
        ck_assert_uint_lt(slot, SLOT_COUNT);
    }
    return slot;
}

static void fill(uint16_t slot, uint64_t bytes)
{
    measure.slots[slot].bytes = bytes;
    measure.slots[slot].keys = bytes / 1024;
}

static double bytes_at(size_t node)
{
    double bytes = 0;
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        if (view_list_has(owners, view_owners(view, slot, owners), (int)node)) {
            bytes += (double)measure.slots[slot].bytes;
        }
    }
    return bytes;
}

static void set_memory(size_t node, double room, double kept)
{
    char info[200];
    (void)snprintf(info, sizeof(info),
                   "used_memory:%.0f\nmaxmemory:%.0f\nmemory_for_keys_bytes:%.0f\n"
                   "memory_unevictable_bytes:%.0f\n",
                   bytes_at(node), room, room, kept);
    info_read(&summary.nodes[node].info, bytes_of(info));
}

START_TEST(a_move_keeps_the_zones)
{
    static const struct {
        const char *zones, *before, *after;
    } cases[] = {{"aabbcc", "02", "20"},   {"aabbcc", "02", "12"}, {"aabbcc", "02", "30"},
                 {"aabbcc", "02", "42"},   {"------", "02", "32"}, {"aabbcc", "024", "420"},
                 {"aabbcc", "024", "520"}, {"------", "0", "1"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        begin(cases[i].zones, (uint8_t)strlen(cases[i].before));
        const uint16_t slot = slot_at(cases[i].before, 0);
        ck_assert_int_eq(move(slot, (size_t)(cases[i].after[0] - '0')), TORC_OK);
        ck_assert_uint_eq(proposal.forecast.plan->primaries_moved, 1);
        carry_out();
        ck_assert_msg(has_owners(slot, cases[i].after), "case %zu", i);
        end();
    }
}
END_TEST

START_TEST(a_slot_that_goes_back_loses_its_pin)
{
    begin("---", 2);
    const uint16_t slot = slot_at("01", 0);
    ck_assert_int_eq(move(slot, 0), TORC_OK);
    shown_expect(plan(), "nothing to do");
    ck_assert_int_eq(move(slot, 1), TORC_OK);
    shown_expect(plan(), "  from n1:7001 n2:7002\n  to   n2:7002 n1:7001\n");
    carry_out();
    ck_assert_int_eq(move(slot, 1), TORC_OK);
    shown_expect(plan(), "nothing to do");
    ck_assert_int_eq(move(slot, 0), TORC_OK);
    shown_expect(plan(), "unpin slot");
    ck_assert_ptr_null(strstr(plan(), "upgrade"));
    carry_out();
    ck_assert(!view_has_pins(view));
    end();
}
END_TEST

START_TEST(a_move_ends_a_preference)
{
    begin("---", 2);
    const uint16_t slot = slot_at("01", 0);
    CHANGE_VIEW(next->nodes[1].preferred = true);
    ck_assert_int_eq(move(slot, 0), TORC_OK);
    shown_expect(plan(), "node 02ab0000 stops being preferred");
    carry_out();
    ck_assert(has_owners(slot, "01"));
    CHANGE_VIEW(next->nodes[1].preferred = true);
    ck_assert_int_eq(move(slot, 0), TORC_EAGAIN);
    shown_expect(error, "the preferred node 02ab0000 leads it");
    end();
}
END_TEST

START_TEST(the_65th_pin_is_refused_but_the_others_may_change)
{
    begin("----", 2);
    uint16_t slot = 0;
    for (size_t i = 0; i < PINS_MAX; i++) {
        slot = slot_at("01", slot);
        ck_assert_int_eq(move(slot, 2), TORC_OK);
        carry_out();
    }
    ck_assert_int_eq(move(slot_at("01", 0), 2), TORC_EAGAIN);
    shown_expect(error, "has 64 pins");
    ck_assert_int_eq(move(slot, 3), TORC_OK);

    ck_assert_int_eq(propose((struct change_request){.kind = CHANGE_COPIES, .copies = 3}), TORC_OK);
    shown_expect(plan(), " is rewritten, like 63 more:\n");

    const uint16_t heavy = slot_at("01", 0);
    fill(heavy, MB);
    fill(slot_at("01", heavy + 1), MB);
    rebalance(BALANCE_BYTES, true);
    shown_expect(plan(), "a ring has at most 64");
    ck_assert_int_eq(propose((struct change_request){.kind = CHANGE_UNPIN, .named_by = SLOTS_ALL}),
                     TORC_OK);
    ck_assert_uint_eq(proposal.forecast.plan->primaries_moved, PINS_MAX);
    end();
}
END_TEST

/* The voters would allow all of these, since they do not know which keys of the slot are kept. */
START_TEST(memory_is_judged_by_the_real_size_of_the_slot)
{
    begin("---", 1);
    const uint16_t slot = slot_at("0", 0);
    fill(slot, 60 * MB);
    fill(slot_at("0", slot + 1), 30 * MB);
    fill(slot_at("1", 0), 50 * MB);
    fill(slot_at("2", 0), 30 * MB);
    set_memory(0, 100 * MB, 60 * MB); /* as with a tenant that has one hash tag */
    set_memory(1, 100 * MB, 50 * MB);
    set_memory(2, 100 * MB, 30 * MB);
    ck_assert_int_eq(move(slot, 1), TORC_OK);
    ck_assert_uint_eq(proposal.shortage.bytes, 10 * MB);
    shown_expect(plan(), "node 02ab0000 lacks 10.0M bytes");
    ck_assert_int_eq(move(slot, 2), TORC_OK);
    ck_assert_uint_eq(proposal.shortage.bytes, 0);
    shown_expect(plan(), "evicted    nothing");
    set_memory(0, 100 * MB, 0);
    ck_assert_int_eq(move(slot, 1), TORC_OK);
    ck_assert_uint_eq(proposal.shortage.bytes, 0);
    shown_expect(plan(), "keys will be evicted");
    end();
}
END_TEST

START_TEST(a_slot_of_unknown_size_is_not_moved)
{
    begin("---", 1);
    const uint16_t slot = slot_at("0", 0);
    measure.slots[slot] = (struct slot_measure){.is_busy = true};
    ck_assert_int_eq(move(slot, 1), TORC_OK); /* it fits a node without a limit */
    set_memory(1, 100 * MB, 0);
    ck_assert_int_eq(move(slot, 1), TORC_EAGAIN);
    shown_expect(error, "a long command holds it");
    ck_assert_int_eq(move(slot_at("0", slot + 1), 1), TORC_OK);
    end();
}
END_TEST

/* Nodes 0 and 1 have both slots, and each leads one. One slot may take half of a node's memory. */
static void keep_two_large_slots(uint16_t first, uint16_t second)
{
    fill(first, 10 * MB);
    fill(second, 60 * MB);
    for (size_t node = 0; node < view->node_count; node++) {
        set_memory(node, node == 0 ? 100 * MB : 200 * MB, bytes_at(node));
    }
}

START_TEST(the_kept_keys_of_one_slot_must_fit_the_share)
{
    begin("---", 2);
    const uint16_t slot = slot_at("10", 0);
    keep_two_large_slots(slot_at("01", 0), slot);
    ck_assert_int_eq(move(slot, 0), TORC_OK);
    ck_assert_uint_eq(proposal.forecast.plan->copies_moved, 0);
    ck_assert_double_eq_tol((double)proposal.shortage.bytes, 20 * MB, 6 * MB);
    shown_expect(plan(), "node 01ab0000 lacks");
    shown_expect(plan(), "The kept keys of one slot get only 1/2 of its memory");
    set_memory(0, 130 * MB, bytes_at(0)); /* its other slot does not count against the share */
    ck_assert_int_eq(move(slot, 0), TORC_OK);
    ck_assert_uint_eq(proposal.shortage.bytes, 0);
    ck_assert_int_eq(move(slot, 2), TORC_OK);
    ck_assert_uint_eq(proposal.shortage.bytes, 0);

    set_memory(0, 100 * MB, 0); /* a cache borrows the memory of the other slots */
    set_memory(1, 100 * MB, 0);
    ck_assert_int_eq(move(slot, 0), TORC_OK);
    ck_assert_uint_eq(proposal.shortage.bytes, 0);
    end();
}
END_TEST

static int drain(size_t node)
{
    static char address[16];
    static const char *const nodes[] = {address};
    (void)snprintf(address, sizeof(address), "n%zu:%zu", node + 1, 7001 + node);
    return propose((struct change_request){.kind = CHANGE_DRAIN, .nodes = nodes, .node_count = 1});
}

START_TEST(a_drain_that_overfills_a_primary_gets_only_a_warning)
{
    begin("---", 2);
    const uint16_t slot = slot_at("10", 0);
    keep_two_large_slots(slot_at("02", 0), slot);
    set_memory(2, 100 * MB, bytes_at(2));
    ck_assert_int_eq(drain(1), TORC_OK);
    ck_assert_uint_eq(proposal.shortage.bytes, 0);
    shown_expect(plan(), "will be the primary of a slot with more kept keys");
    for (size_t node = 0; node < view->node_count; node++) {
        summary.nodes[node].info.flash_size = 1; /* its primary slots borrow then */
    }
    ck_assert_int_eq(drain(1), TORC_OK);
    ck_assert_ptr_null(strstr(plan(), "warning"));
    end();
}
END_TEST

START_TEST(a_move_beside_a_node_that_is_down_takes_its_place_and_not_its_share)
{
    begin("----", 2);
    const uint16_t slot = slot_at("01", 0);
    const uint16_t other = slot_at("02", 0);
    ck_assert_int_eq(move(other, 1), TORC_OK);
    carry_out();
    CHANGE_VIEW((next->nodes[1].status = NODE_DOWN, next->nodes[1].last_up = 1));
    ck_assert_int_eq(move(slot, 3), TORC_OK);
    ck_assert_uint_eq(proposal.next->nodes[1].weight_target, WEIGHT_UNIT);
    carry_out();
    ck_assert(has_owners(slot, "30"));

    /* The replacement that follows at once rewrites the other pin. */
    struct view *replacing = view_clone(view);
    replacing->changing = true;
    replacing->nodes[1].weight_target = 0;
    const struct pin rewritten = view_pins_make(view, other, (uint16_t[]){2, 0}, 2);
    ck_assert(pins_put(&replacing->pins_target, &rewritten));
    ck_assert_int_eq(view_seal(replacing), TORC_OK);
    ck_assert_int_eq(change_look(&proposal.change, proposal.view, replacing), CHANGE_BEGUN);
    ck_assert(change_came_to_its_end(proposal.next, replacing));
    view_release(replacing);
    end();
}
END_TEST

START_TEST(a_rebalance_gives_no_primary_more_kept_keys_than_fit)
{
    begin("--", 2);
    const uint16_t large = slot_at("10", 0);
    keep_two_large_slots(slot_at("01", 0), large);
    measure.slots[large].ops = 1000;
    for (uint16_t i = 0, slot = large; i < 1000; i++) {
        slot = slot_at("10", slot + 1);
        measure.slots[slot].ops = 1;
    }
    rebalance(BALANCE_OPS, true);
    ck_assert_ptr_null(proposal.next);
    shown_expect(plan(), "Node 01ab0000 (n1:7001) has no room");
    set_memory(0, 130 * MB, bytes_at(0));
    rebalance(BALANCE_OPS, true);
    ck_assert_uint_eq(proposal.shortage.bytes, 0);
    carry_out();
    ck_assert(has_owners(large, "01"));
    end();
}
END_TEST

static void expect_no_second_move(enum balance by)
{
    const double foretold = proposal.rebalance.imbalance_best;
    if (proposal.next != NULL) {
        carry_out();
    }
    rebalance(by, true);
    ck_assert_ptr_null(proposal.next);
    ck_assert_double_eq_tol(proposal.rebalance.imbalance_now, foretold, 1e-9);
}

START_TEST(twenty_equal_tags_are_evened_out_on_six_nodes)
{
    static const char *const layouts[] = {"------", "aabbcc", "aaabbb"};
    for (uint64_t seed = 0; seed < SEEDS(30); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        begin(layouts[seed % 3], 2);
        for (uint16_t i = 0; i < 20; i++) {
            fill((uint16_t)(i * 800 + prng_below(&prng, 800)), MB + prng_below(&prng, MB / 200));
        }
        rebalance(BALANCE_BYTES, true);
        ck_assert_double_lt(proposal.rebalance.imbalance_best, 0.07);
        expect_no_second_move(BALANCE_BYTES);
        end();
    }
}
END_TEST

START_TEST(a_second_run_moves_nothing_and_no_node_is_overfilled)
{
    for (uint64_t seed = 0; seed < SEEDS(30); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        begin(&"-aabbcc-"[prng_below(&prng, 5)], (uint8_t)(1 + prng_below(&prng, 3)));
        for (uint64_t left = 1 + prng_below(&prng, 150); left > 0; left--) {
            const uint16_t slot = (uint16_t)prng_below(&prng, SLOT_COUNT);
            fill(slot, (uint64_t)(pow(prng_unit(&prng), 3) * 10 * MB));
            measure.slots[slot].ops = 1000 * prng_unit(&prng);
            measure.slots[slot].replicas[0].ops = 500 * prng_unit(&prng);
        }
        const enum balance by = seed % 2 == 0 ? BALANCE_BYTES : BALANCE_OPS;
        const double room = ceil(1.1 * bytes_at(0)) + 1;
        set_memory(0, room, 0);
        rebalance(by, true);
        if (proposal.next != NULL) {
            carry_out();
            set_memory(0, room, 0);
        }
        ck_assert_double_le(bytes_at(0), room);
        rebalance(by, true);
        ck_assert_ptr_null(proposal.next);
        end();
    }
}
END_TEST

START_TEST(a_full_node_is_named)
{
    begin("--", 1);
    const uint16_t slot = slot_at("0", 0);
    fill(slot, 10 * MB);
    fill(slot_at("0", slot + 1), 10 * MB);
    set_memory(1, 9 * MB, 0);
    rebalance(BALANCE_BYTES, true);
    shown_expect(plan(), "pins cannot even out");
    shown_expect(plan(), "Node 02ab0000 (n2:7002) has no room");
    set_memory(1, 11 * MB, 0);
    rebalance(BALANCE_BYTES, true);
    ck_assert_double_eq_tol(proposal.rebalance.imbalance_best, 0, 1e-9);
    end();
}
END_TEST

START_TEST(three_busy_groups_get_a_node_each)
{
    begin("---", 2);
    for (uint16_t i = 0, slot = 0; i < 3; i++) {
        slot = slot_at(i == 0 ? "02" : "01", slot + 1);
        measure.slots[slot].ops = 1000 + i;
    }
    rebalance(BALANCE_OPS, false);
    shown_expect(plan(), "see `plan rebalance --by ops --pin`");
    rebalance(BALANCE_OPS, true);
    ck_assert_double_lt(proposal.rebalance.imbalance_best, 0.01);
    ck_assert_uint_eq(proposal.change.pins->count, 2);
    ck_assert_uint_eq(proposal.forecast.plan->copies_moved, 0); /* replicas take over */
    expect_no_second_move(BALANCE_OPS);
    end();
}
END_TEST

/* Counts commands that choose at random among 20 slots. */
static void count_random_commands(struct prng *prng, unsigned commands)
{
    measure.ops_of_one = 0.5;
    for (size_t i = 0; i < 20; i++) {
        measure.slots[i * 800].ops = 0;
    }
    for (; commands > 0; commands--) {
        measure.slots[prng_below(prng, 20) * 800].ops += measure.ops_of_one;
    }
}

START_TEST(chance_in_the_counts_moves_nothing)
{
    struct prng prng;
    prng_init(&prng, 1);
    begin("------", 2);
    count_random_commands(&prng, 20);
    rebalance(BALANCE_OPS, true);
    ck_assert_ptr_null(proposal.next);
    count_random_commands(&prng, 4000);
    rebalance(BALANCE_OPS, true);
    ck_assert_double_lt(proposal.rebalance.imbalance_best, 0.3); /* four slots of 20 are 0.2 */
    carry_out();
    for (int i = 0; i < 10; i++) {
        count_random_commands(&prng, 4000);
        rebalance(BALANCE_OPS, true);
        ck_assert_ptr_null(proposal.next);
    }
    end();
}
END_TEST

START_TEST(reads_at_replicas_count)
{
    begin("---", 2);
    const uint16_t slots[] = {slot_at("02", 0), slot_at("12", 0), slot_at("20", 0)};
    for (size_t i = 0; i < 3; i++) {
        measure.slots[slots[i]].ops = 1000;
    }
    rebalance(BALANCE_OPS, true);
    ck_assert_ptr_null(proposal.next);
    for (size_t i = 0; i < 3; i++) {
        measure.slots[slots[i]].replicas[0].ops = 1000;
    }
    rebalance(BALANCE_OPS, true);
    ck_assert_double_eq_tol(proposal.forecast.before[2].ops, 3000, 1e-9);
    ck_assert_double_eq_tol(proposal.forecast.after[2].ops, 2000, 1e-9);
    end();
}
END_TEST

START_TEST(weights_are_chosen_with_the_pins_in_place)
{
    begin("---", 1);
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        fill(slot, 1024);
    }
    const uint16_t slot = slot_at("0", 0);
    fill(slot, 3 * MB);
    ck_assert_int_eq(move(slot, 1), TORC_OK);
    carry_out();
    rebalance(BALANCE_BYTES, false);
    const double foretold = proposal.rebalance.imbalance_best;
    ck_assert_double_lt(foretold, 0.05);
    carry_out();
    ck_assert(has_owners(slot, "1"));
    rebalance(BALANCE_BYTES, false);
    ck_assert_double_eq_tol(proposal.rebalance.imbalance_now, foretold, 1e-9);
    end();
}
END_TEST

static const char *show_pin_with(const char *info)
{
    struct pin_contents contents = {0};
    pin_contents_read(&contents, 1, bytes_of(info));
    buf_reset(&text, 0);
    render_pins(&text, view, &contents, (struct look){0});
    shown_expect_fits(shown_text(&text));
    return shown_text(&text);
}

START_TEST(a_pin_shows_its_size_and_its_tag)
{
    begin("-----", COPIES_MAX);
    ck_assert_int_eq(move(1, view->owners[1][1]), TORC_OK);
    carry_out();
    shown_expect(show_pin_with("# Pins\r\npin_11:bytes=5\r\npin_1:bytes=2048,tag=62\r\n"),
                 " 2.0k {b}\n");
    shown_expect(
        show_pin_with("pin_1:bytes=1,tag=1b5b324a6161616161616161616161616161616161616161\r\n"),
        " {\\x1b[2Jaaaaaaaaaaaaaaa~}\n");
    shown_expect(show_pin_with("pin_1:bytes=2048\r\n"), " 2.0k\n");
    shown_expect(show_pin_with("pin_1:bytes=2048,tag=62zz\r\n"), " 2.0k\n");
    shown_expect(show_pin_with(""), " ?\n");
    end();
}
END_TEST

START_TEST(idle_pins_are_shown_and_their_end_is_foretold)
{
    char key[] = "foo"; /* in slot 12182 */
    begin("----", 1);
    const size_t node = (view->owners[12182][0] + 1u) % 4;
    ck_assert_int_eq(move(12182, node), TORC_OK);
    render_pins(&text, proposal.next, &(struct pin_contents){0}, (struct look){0});
    shown_expect(shown_text(&text), "12182 moving ");
    carry_out();
    buf_reset(&text, 0);
    render_slots(&text, view, (char *[]){key}, 1);
    shown_expect(shown_text(&text), " (pinned)\n");

    /* As after an orderly stop that has moved the node's slots. */
    CHANGE_VIEW(next->nodes[node].weight_current = next->nodes[node].weight_target = 0);
    buf_reset(&text, 0);
    render_pins(&text, view, &(struct pin_contents){0}, (struct look){0});
    render_slots(&text, view, (char *[]){key}, 1);
    shown_expect(shown_text(&text), "12182 idle ");
    shown_expect(shown_text(&text), "one of its nodes has no weight\n");
    shown_expect(shown_text(&text), " (idle pin)\n");
    ck_assert_int_eq(propose((struct change_request){
                         .kind = CHANGE_REMOVE, .nodes = proposal.request.nodes, .node_count = 1}),
                     TORC_OK);
    shown_expect(plan(), "the pin of slot 12182 is deleted:\n");
    ck_assert_int_eq(move(1, node), TORC_EAGAIN);
    shown_expect(error, "has no weight, so it cannot be the primary");
    end();
}
END_TEST

START_TEST(slots_fits_the_screen_with_a_pin_and_a_long_key)
{
    char key[] = "{foo}:a-key-that-is-wider-than-its-column"; /* in slot 12182 */
    begin("---", 2);
    ck_assert_int_eq(move(12182, view->owners[12182][1]), TORC_OK);
    struct view *moving = view_clone(proposal.next);
    strcpy(moving->nodes[view->owners[12182][1]].host, "192.168.100.200");
    ck_assert_int_eq(view_seal(moving), TORC_OK);
    render_slots(&text, moving, (char *[]){key}, 1);
    shown_expect(shown_text(&text), " (moving pin)\n");
    shown_expect_fits(shown_text(&text));
    view_release(moving);
    end();
}
END_TEST

START_TEST(a_move_back_has_whole_addresses_that_a_shell_takes)
{
    const char *const drained[] = {"n1:7001"};
    begin("---", 2);
    const struct pin pin = view_pins_make(view, 5, (const uint16_t[]){1, 0}, 2);
    CHANGE_VIEW(strcpy(next->nodes[1].host, "2001:db8:1234:5678:9abc:def0:1234:5678"));
    CHANGE_VIEW(
        ck_assert(pins_put(&next->pins_current, &pin) && pins_put(&next->pins_target, &pin)));
    ck_assert_int_eq(
        propose((struct change_request){.kind = CHANGE_DRAIN, .nodes = drained, .node_count = 1}),
        TORC_OK);
    render_plan(&text, &proposal, (struct look){0});
    shown_expect(shown_text(&text),
                 "\n    torc-ring move slot 5 "
                 "'[2001:db8:1234:5678:9abc:def0:1234:5678]:7002' n1:7001 --watch\n");
    end();
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("ring_pins");
    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, a_move_keeps_the_zones);
    tcase_add_test(tests, a_move_back_has_whole_addresses_that_a_shell_takes);
    tcase_add_test(tests, a_slot_that_goes_back_loses_its_pin);
    tcase_add_test(tests, a_move_ends_a_preference);
    tcase_add_test(tests, the_65th_pin_is_refused_but_the_others_may_change);
    tcase_add_test(tests, memory_is_judged_by_the_real_size_of_the_slot);
    tcase_add_test(tests, a_slot_of_unknown_size_is_not_moved);
    tcase_add_test(tests, the_kept_keys_of_one_slot_must_fit_the_share);
    tcase_add_test(tests, a_drain_that_overfills_a_primary_gets_only_a_warning);
    tcase_add_test(tests, a_move_beside_a_node_that_is_down_takes_its_place_and_not_its_share);
    tcase_add_test(tests, a_rebalance_gives_no_primary_more_kept_keys_than_fit);
    tcase_add_test(tests, twenty_equal_tags_are_evened_out_on_six_nodes);
    tcase_add_test(tests, a_second_run_moves_nothing_and_no_node_is_overfilled);
    tcase_add_test(tests, a_full_node_is_named);
    tcase_add_test(tests, three_busy_groups_get_a_node_each);
    tcase_add_test(tests, chance_in_the_counts_moves_nothing);
    tcase_add_test(tests, reads_at_replicas_count);
    tcase_add_test(tests, weights_are_chosen_with_the_pins_in_place);
    tcase_add_test(tests, a_pin_shows_its_size_and_its_tag);
    tcase_add_test(tests, idle_pins_are_shown_and_their_end_is_foretold);
    tcase_add_test(tests, slots_fits_the_screen_with_a_pin_and_a_long_key);
    Suite *suite = suite_create("client/ring_pins");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
