/* Three nodes with two copies of each slot, which all were up last in the same view. */
#include "replication/disk/recovery.h"
#include "tests/unit/ring/support/membership_rig.h"

#define NODES 3
#define SLOT 100

static struct rig rig;
static struct holdings held[NODES];
static const struct holdings *all[NODES];
static struct recovery_plan plan;
static struct slot_set placed[NODES];
static uint16_t owners[COPIES_MAX]; /* of SLOT */
static int other;                   /* the node that is not among them */

static void set_up(void)
{
    rig_init(&rig, NODES);
    memset(held, 0, sizeof(held));
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        for (size_t i = view_owners(rig.view, slot, owners); i > 0; i--) {
            slot_set_put(&placed[owners[i - 1]], slot, true);
        }
    }
    view_owners(rig.view, SLOT, owners);
    other = 3 - owners[0] - owners[1];
    CHANGE_VIEW(&rig, {
        view->persistence = ((struct persistence){
            .mode = PERSIST_EVERYSEC, .has_cut = true, .mode_epoch = 2, .on_epoch = 2});
        for (size_t i = 0; i < NODES; i++) {
            view->nodes[i].status = NODE_SYNCING;
            view->nodes[i].last_up = 9;
        }
    });
    for (size_t i = 0; i < NODES; i++) {
        held[i].on_file = placed[i];
        all[i] = &held[i];
    }
}

static void tear_down(void)
{
    rig_deinit(&rig);
}

static void claim(int node, uint64_t cut)
{
    held[node].cuts[held[node].cut_count++] = (struct held_cut){cut, placed[node], {{0}}};
}

static void claim_at_all(uint64_t cut)
{
    for (int node = 0; node < NODES; node++) {
        claim(node, cut);
    }
}

static void take_down(int node)
{
    CHANGE_VIEW(&rig, view->nodes[node].status = NODE_DOWN);
    all[node] = NULL;
}

static int load_of(int node)
{
    recovery_plan(rig.view, node, all, &plan);
    return plan.loads[SLOT];
}

/* Nothing is loaded until a view has granted the proposal. */
static void expect_and_grant(enum persistence_proposal_kind kind, uint64_t value)
{
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING);
    ck_assert_uint_eq(plan.proposal.kind, kind);
    ck_assert_uint_eq(plan.proposal.value, value);
    CHANGE_VIEW(&rig,
                ck_assert(persistence_grant(&view->persistence, &plan.proposal, ++view->epoch)));
    ck_assert(recovery_is_under_way(rig.view));
}

static void expect_no_proposal(void)
{
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING);
    ck_assert_uint_eq(plan.proposal.kind, PROPOSE_NOTHING);
}

START_TEST(the_highest_cut_that_covers_all_slots_is_chosen)
{
    claim_at_all(5);
    claim(owners[0], 6); /* two nodes have every slot, */
    claim(other, 6);
    claim(other, 7); /* but one has not */
    ck_assert(!recovery_is_under_way(rig.view));
    expect_and_grant(PROPOSE_RECOVERY, 6);
    ck_assert_int_eq(load_of(owners[0]), LOAD_CUT);
    ck_assert_int_eq(load_of(owners[1]), LOAD_NOTHING);
    ck_assert_int_eq(load_of(other), LOAD_NOTHING);
}
END_TEST

static unsigned count_lacked(int node)
{
    recovery_plan(rig.view, node, all, &plan);
    return slot_set_count(&plan.lacked);
}

START_TEST(a_holder_without_the_cut_lacks_its_slots_until_it_has_them)
{
    const int late = owners[1];
    claim_at_all(5);
    claim(owners[0], 6);
    claim(other, 6);
    ck_assert_uint_eq(count_lacked(late), 0); /* nothing is decided yet */
    expect_and_grant(PROPOSE_RECOVERY, 6);
    ck_assert_uint_eq(count_lacked(late), slot_set_count(&placed[late]));
    ck_assert_uint_eq(count_lacked(other), 0);
    held[other].restored = placed[other];
    ck_assert_uint_eq(count_lacked(other), 0);
    held[late].in_memory = placed[late];
    ck_assert_uint_eq(count_lacked(late), 0);
}
END_TEST

START_TEST(a_holder_lacks_the_slots_that_another_has_in_memory)
{
    claim_at_all(5);
    held[owners[0]].in_memory = placed[owners[0]];
    ck_assert_uint_eq(count_lacked(owners[0]), 0);
    ck_assert_uint_eq(count_lacked(owners[1]), SLOT_COUNT - slot_set_count(&placed[other]));
}
END_TEST

START_TEST(a_slot_that_waits_is_not_lacked)
{
    claim_at_all(5);
    expect_and_grant(PROPOSE_RECOVERY, 5);
    struct slot_set one = {0};
    slot_set_put(&one, SLOT, true);
    holdings_drop_files(&held[owners[0]], &one);
    ck_assert_uint_eq(count_lacked(owners[0]), 1);
    holdings_drop_files(&held[owners[1]], &one);
    ck_assert_uint_eq(count_lacked(owners[0]), 0);
    ck_assert(slot_set_has(&plan.stuck, SLOT));
    take_down(owners[1]);
    ck_assert_uint_eq(count_lacked(owners[0]), 0);
    ck_assert(slot_set_has(&plan.waiting, SLOT));
}
END_TEST

START_TEST(whole_copies_need_no_cut_and_no_further_node)
{
    held[owners[1]].is_whole = held[other].is_whole = true;
    expect_and_grant(PROPOSE_RECOVERY, RECOVER_WHOLE);
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING); /* a short copy does not count */
    take_down(owners[0]);
    ck_assert_int_eq(load_of(owners[1]), LOAD_ALL);
    ck_assert_int_eq(plan.awaited, -1);
}
END_TEST

static void make_all_whole(void)
{
    for (int node = 0; node < NODES; node++) {
        held[node].is_whole = true;
    }
}

static void expect_wait_for(int node)
{
    expect_no_proposal();
    ck_assert_int_eq(plan.awaited, node);
    ck_assert(slot_set_has(&plan.waiting, SLOT));
    ck_assert(plan.has_doubt);
    ck_assert(!slot_set_has(&plan.lacked, SLOT));
}

START_TEST(files_look_older_if_they_lack_two_cuts)
{
    claim_at_all(5);
    claim(other, 6);
    claim(owners[1], 6);
    ck_assert(!holdings_look_older(rig.view, all, owners[0]));
    claim(other, 7);
    ck_assert(holdings_look_older(rig.view, all, owners[0]));
    ck_assert(!holdings_look_older(rig.view, all, owners[1]));
    ck_assert(!holdings_look_older(rig.view, all, (size_t)other));
    claim(owners[0], persistence_first_count(11)); /* it has loaded them, and crashed again */
    ck_assert(holdings_look_older(rig.view, all, owners[0]));
}
END_TEST

START_TEST(cuts_after_a_node_went_down_raise_no_doubt)
{
    claim_at_all(5);
    claim(other, persistence_first_count(9) + 1);
    claim(other, persistence_first_count(9) + 2);
    CHANGE_VIEW(&rig, view->nodes[owners[0]].last_up = 8);
    ck_assert(!holdings_look_older(rig.view, all, owners[0]));
}
END_TEST

START_TEST(files_in_doubt_wait_until_the_other_holder_is_back)
{
    make_all_whole();
    held[owners[0]].is_doubted = held[owners[1]].is_doubted = true;
    take_down(owners[1]);
    expect_wait_for(owners[1]);
    CHANGE_VIEW(&rig, view->nodes[owners[1]].status = NODE_SYNCING);
    all[owners[1]] = &held[owners[1]];
    expect_and_grant(PROPOSE_RECOVERY, RECOVER_WHOLE);
    ck_assert_int_eq(load_of(owners[0]), LOAD_ALL);
    ck_assert_int_eq(load_of(owners[1]), LOAD_ALL);
}
END_TEST

START_TEST(files_in_doubt_count_once_the_other_holder_is_given_up)
{
    make_all_whole();
    held[owners[0]].is_doubted = true;
    take_down(owners[1]);
    CHANGE_VIEW(&rig, {
        view->nodes[owners[1]].last_up = 0;
        view->nodes[owners[1]].lost = view->nodes[owners[1]].removing = true;
    });
    expect_and_grant(PROPOSE_RECOVERY, RECOVER_WHOLE);
    ck_assert_int_eq(load_of(owners[0]), LOAD_ALL);
}
END_TEST

START_TEST(files_in_doubt_also_wait_while_other_slots_are_in_memory)
{
    held[other].in_memory = placed[other];
    held[owners[0]].is_whole = held[owners[0]].is_doubted = true;
    take_down(owners[1]);
    expect_wait_for(owners[1]);
    ck_assert(!plan.must_not_serve);
}
END_TEST

START_TEST(doubt_outlasts_the_decision_for_whole_files)
{
    make_all_whole();
    take_down(owners[1]);
    expect_and_grant(PROPOSE_RECOVERY, RECOVER_WHOLE); /* as a node without the doubt proposes */
    held[owners[0]].is_doubted = true;
    expect_wait_for(owners[1]);
    ck_assert(!plan.must_not_serve);
    ck_assert_uint_eq(slot_set_count(&plan.waiting), SLOT_COUNT - slot_set_count(&placed[other]));
    slot_set_put(&held[owners[0]].restored, SLOT, true);
    expect_wait_for(owners[1]);
    ck_assert(plan.must_not_serve);
}
END_TEST

START_TEST(doubt_does_not_delay_a_cut_that_is_decided)
{
    claim_at_all(5);
    held[owners[0]].is_whole = held[owners[0]].is_doubted = true;
    expect_and_grant(PROPOSE_RECOVERY, 5);
    take_down(owners[1]);
    ck_assert_int_eq(load_of(owners[0]), LOAD_CUT);
}
END_TEST

START_TEST(an_older_whole_copy_does_not_displace_newer_short_files)
{
    claim_at_all(5);
    held[owners[0]].is_whole = held[other].is_whole = true;
    claim(owners[1], 6);
    claim(other, 6);
    (void)load_of(owners[0]);
    ck_assert_uint_eq(plan.proposal.value, RECOVER_WHOLE);
    claim(owners[1], 7);
    claim(other, 7);
    expect_and_grant(PROPOSE_RECOVERY, 7);
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING);
    ck_assert_int_eq(load_of(owners[1]), LOAD_CUT);
}
END_TEST

START_TEST(a_cut_applies_to_whole_copies_too)
{
    claim_at_all(5);
    held[owners[0]].is_whole = true;
    expect_and_grant(PROPOSE_RECOVERY, 5);
    ck_assert_int_eq(load_of(owners[0]), LOAD_CUT);
}
END_TEST

START_TEST(short_copies_wait_for_a_holder_that_is_down)
{
    claim_at_all(5);
    take_down(owners[1]);
    expect_no_proposal();
    ck_assert_int_eq(plan.awaited, owners[1]);
    ck_assert(slot_set_has(&plan.waiting, SLOT));
}
END_TEST

START_TEST(memory_wins_and_other_slots_load_all_that_they_have)
{
    claim_at_all(5);
    held[other].in_memory = placed[other];
    ck_assert_int_eq(load_of(owners[1]), LOAD_ALL);
    ck_assert_uint_eq(plan.proposal.kind, PROPOSE_NOTHING);
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        ck_assert((plan.loads[slot] == LOAD_NOTHING) == slot_set_has(&placed[other], slot));
    }
}
END_TEST

START_TEST(a_former_owner_supplies_what_no_holder_can)
{
    claim_at_all(5);
    for (int node = 0; node < NODES; node++) {
        slot_set_put(&held[node].cuts[0].slots, SLOT, node == other);
    }
    expect_and_grant(PROPOSE_RECOVERY, 5);
    ck_assert_int_eq(load_of(other), LOAD_CUT);
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING);
}
END_TEST

START_TEST(a_slot_that_the_cut_left_out_loads_what_it_had_by_then)
{
    claim_at_all(5);
    for (int node = 0; node < NODES; node++) {
        slot_set_put(&held[node].cuts[0].slots, SLOT, false);
    }
    slot_set_put(&held[other].cuts[0].left_out, SLOT, true);
    expect_and_grant(PROPOSE_RECOVERY, 5);
    ck_assert_int_eq(load_of(owners[0]), LOAD_BELOW_CUT);
}
END_TEST

START_TEST(a_former_owner_gives_a_slot_whose_holders_have_fallen_behind)
{
    claim_at_all(3);
    claim(other, 4);
    slot_set_put(&held[other].cuts[1].slots, SLOT, true);
    claim_at_all(5);
    slot_set_put(&held[owners[0]].cuts[1].slots, SLOT, false);
    slot_set_put(&held[owners[1]].cuts[1].slots, SLOT, false);
    slot_set_put(&held[other].cuts[2].left_out, SLOT, true);
    expect_and_grant(PROPOSE_RECOVERY, 5);
    ck_assert_int_eq(load_of(other), LOAD_FORMER_BELOW_CUT);
    ck_assert_int_eq(load_of(owners[0]), LOAD_BELOW_CUT);
}
END_TEST

START_TEST(a_former_owner_gives_it_also_while_others_have_kept_their_memory)
{
    claim_at_all(3);
    held[owners[0]].in_memory = placed[owners[0]];
    slot_set_put(&held[owners[0]].in_memory, SLOT, false);
    ck_assert_int_eq(load_of(owners[1]), LOAD_ALL);
    claim(other, 4);
    slot_set_put(&held[other].cuts[1].slots, SLOT, true);
    ck_assert_int_eq(load_of(other), LOAD_FORMER);
    ck_assert_int_eq(load_of(owners[1]), LOAD_ALL);
    ck_assert_uint_eq(plan.proposal.kind, PROPOSE_NOTHING);
}
END_TEST

START_TEST(a_slot_without_a_good_file_waits_for_the_operator)
{
    claim_at_all(5);
    const struct slot_set everything = placed[owners[0]];
    holdings_drop_files(&held[owners[0]], &everything);
    holdings_drop_files(&held[owners[1]], &everything);
    expect_no_proposal();
    ck_assert(slot_set_has(&plan.stuck, SLOT));
    ck_assert_uint_eq(slot_set_count(&plan.stuck), SLOT_COUNT - slot_set_count(&placed[other]));
    held[other].accepts_loss = true;
    ck_assert_int_eq(load_of(owners[0]), LOAD_SALVAGE);
}
END_TEST

START_TEST(damage_does_not_take_the_cluster_back_to_an_earlier_cut)
{
    claim_at_all(5);
    claim(other, 6);
    held[owners[0]].is_damaged = true; /* it may have claimed that one too */
    expect_no_proposal();
    ck_assert(slot_set_has(&plan.stuck, SLOT));
    claim(owners[1], 6);
    expect_and_grant(PROPOSE_RECOVERY, 6);
}
END_TEST

START_TEST(a_node_that_was_down_does_not_replace_damaged_files)
{
    CHANGE_VIEW(&rig, view->nodes[other].last_up = 8);
    claim(other, 5);
    memset(&held[other].cuts[0].slots, UINT8_MAX, sizeof(struct slot_set));
    held[owners[0]].is_damaged = held[owners[1]].is_damaged = true;
    expect_no_proposal();
    ck_assert_uint_eq(slot_set_count(&plan.stuck), SLOT_COUNT);
}
END_TEST

START_TEST(no_short_copy_replaces_a_whole_one_that_is_damaged)
{
    claim_at_all(5);
    held[owners[0]].is_whole = held[other].is_whole = true;
    holdings_drop_files(&held[owners[0]], &placed[owners[0]]);
    expect_and_grant(PROPOSE_RECOVERY, RECOVER_WHOLE);
    ck_assert_int_eq(load_of(owners[1]), LOAD_NOTHING);
    ck_assert(slot_set_has(&plan.stuck, SLOT));
}
END_TEST

START_TEST(files_without_a_cut_mean_an_empty_cluster_only_if_there_never_was_one)
{
    expect_no_proposal();
    ck_assert_uint_eq(slot_set_count(&plan.stuck), SLOT_COUNT);
    CHANGE_VIEW(&rig, view->persistence.has_cut = false);
    expect_and_grant(PROPOSE_RECOVERY, RECOVER_NOTHING);
    ck_assert_int_eq(load_of(owners[0]), LOAD_EMPTY);
    ck_assert_int_eq(load_of(owners[1]), LOAD_NOTHING);
}
END_TEST

START_TEST(a_crash_during_a_recovery_leads_to_the_same_state)
{
    claim_at_all(5);
    expect_and_grant(PROPOSE_RECOVERY, 5);
    claim(owners[0], rig.view->persistence.recovery.result);
    ck_assert_int_eq(load_of(owners[0]), LOAD_RESULT);
    ck_assert_int_eq(load_of(owners[1]), LOAD_CUT);
    slot_set_put(&held[owners[1]].restored, SLOT, true);
    ck_assert_int_eq(load_of(owners[1]), LOAD_NOTHING);
}
END_TEST

static void claim_without_the_slot(uint64_t cut)
{
    claim_at_all(cut);
    for (int node = 0; node < NODES; node++) {
        struct held_cut *last = &held[node].cuts[held[node].cut_count - 1];
        slot_set_put(&last->slots, SLOT, false);
        slot_set_put(&last->left_out, SLOT, node == other);
    }
}

static void claim_only_the_slot(int node, uint64_t cut)
{
    struct held_cut *added = &held[node].cuts[held[node].cut_count++];
    added->cut = cut;
    slot_set_put(&added->slots, SLOT, true);
}

START_TEST(a_former_owner_gives_a_slot_that_its_holders_have_never_claimed)
{
    held[other].in_memory = placed[other];
    claim_only_the_slot(other, 4);
    ck_assert_int_eq(load_of(other), LOAD_FORMER);
    held[owners[0]].is_damaged = true; /* it may have had far more */
    ck_assert_int_eq(load_of(other), LOAD_NOTHING);
}
END_TEST

START_TEST(a_holder_waits_for_an_owner_that_may_have_claimed_more)
{
    held[other].in_memory = placed[other];
    CHANGE_VIEW(&rig, view->nodes[owners[1]].last_up = 8);
    take_down(owners[1]);
    claim(owners[0], persistence_first_count(8) + 1);
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING);
    ck_assert_int_eq(plan.awaited, owners[1]);
    claim(owners[0], persistence_first_count(9) + 1);
    ck_assert_int_eq(load_of(owners[0]), LOAD_ALL);
}
END_TEST

START_TEST(a_slot_that_has_returned_after_the_cut_loads_its_first_return)
{
    claim_without_the_slot(5);
    claim_only_the_slot(owners[1], persistence_last_count(6));
    claim_only_the_slot(owners[0], persistence_last_count(8));
    expect_and_grant(PROPOSE_RECOVERY, 5);
    ck_assert_int_eq(load_of(owners[1]), LOAD_RETURN);
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING);
}
END_TEST

START_TEST(a_node_that_serves_still_tells_what_the_cut_left_out)
{
    claim_without_the_slot(5);
    expect_and_grant(PROPOSE_RECOVERY, 5);
    holdings_withdraw_files(&held[other], 5);
    ck_assert_uint_eq(slot_set_count(&held[other].cuts[0].slots), 0);
    ck_assert_int_eq(load_of(owners[0]), LOAD_BELOW_CUT);
}
END_TEST

/* One owner of SLOT went down in epoch 5, and the other is given up. `_i`: there was a recovery in
 * between, which the view cannot tell from one that SLOT still waits for. */
START_TEST(an_older_copy_takes_no_other_slot_back)
{
    const uint64_t old_cut = persistence_first_count(5) + 1;
    const uint64_t last_cut = persistence_first_count(9) + 1;
    CHANGE_VIEW(&rig, {
        view->nodes[owners[0]].last_up = 5;
        view->nodes[owners[1]].last_up = 0;
        view->nodes[owners[1]].lost = view->nodes[owners[1]].removing = true;
        view->persistence.recovery.epoch = _i ? 7 : 0;
        view->persistence.recovery.result = _i ? persistence_first_count(7) : 0;
    });
    take_down(owners[1]);
    claim(owners[0], old_cut);
    claim(other, old_cut);
    claim(other, last_cut);
    expect_and_grant(PROPOSE_RECOVERY, last_cut);
    ck_assert_int_eq(load_of(owners[0]), LOAD_BELOW_CUT);
}
END_TEST

START_TEST(an_orderly_stop_during_a_recovery_keeps_what_was_served)
{
    claim_at_all(5);
    CHANGE_VIEW(&rig, view->epoch = 10);
    expect_and_grant(PROPOSE_RECOVERY, 5);
    CHANGE_VIEW(&rig, (view->nodes[other].last_up = 12, view->epoch = 13));
    held[other].is_whole = true;
    expect_and_grant(PROPOSE_RECOVERY_ON, 0);
    ck_assert_int_eq(load_of(owners[0]), LOAD_CUT);
    (void)load_of(other);
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        ck_assert((plan.loads[slot] == LOAD_ALL) == slot_set_has(&placed[other], slot));
    }
}
END_TEST

START_TEST(damage_at_a_former_owner_does_not_lead_to_an_earlier_cut)
{
    claim_at_all(5);
    claim(owners[0], 6);
    claim(owners[1], 6);
    for (int node = 0; node < NODES; node++) {
        slot_set_put(&held[node].cuts[0].slots, SLOT, node == owners[0]);
        slot_set_put(&held[node].cuts[1].slots, SLOT, false);
    }
    held[other].is_damaged = true;
    expect_no_proposal();
    ck_assert(slot_set_has(&plan.stuck, SLOT));
}
END_TEST

/* The holders had the slot long ago, and have only just got it back from the damaged node. */
START_TEST(an_old_claim_of_a_slot_that_has_come_back_does_not_lead_to_an_earlier_cut)
{
    claim_at_all(5);
    for (size_t rank = 0; rank < 2; rank++) {
        claim(owners[rank], 6);
        slot_set_put(&held[owners[rank]].cuts[1].slots, SLOT, false);
    }
    held[other].is_damaged = true;
    expect_no_proposal();
    ck_assert(slot_set_has(&plan.stuck, SLOT));
    held[other].is_damaged = false; /* so it has not claimed that cut */
    expect_and_grant(PROPOSE_RECOVERY, 5);
}
END_TEST

START_TEST(a_short_copy_that_is_loaded_waits_for_a_holder_that_has_gone_since)
{
    claim_at_all(5);
    held[other].in_memory = placed[other];
    slot_set_put(&held[owners[0]].restored, SLOT, true);
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING);
    ck_assert(!plan.must_not_serve);
    take_down(owners[1]);
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING);
    ck_assert(plan.must_not_serve);
    ck_assert_int_eq(plan.awaited, owners[1]);
}
END_TEST

START_TEST(a_former_owner_that_has_run_on_offers_its_memory)
{
    claim_at_all(5);
    held[other] = (struct holdings){.running_claim = 5};
    slot_set_put(&held[other].in_memory, SLOT, true);
    ck_assert_int_eq(load_of(other), LOAD_NOTHING);
    held[other].running_claim = 6;
    ck_assert_int_eq(load_of(other), LOAD_MEMORY);
    ck_assert_int_eq(load_of(owners[0]), LOAD_ALL);
}
END_TEST

START_TEST(with_always_short_slots_that_ended_earlier_take_no_others_back)
{
    claim_at_all(5);
    CHANGE_VIEW(&rig, view->persistence.mode = PERSIST_ALWAYS);
    held[other].is_whole = true;
    ck_assert_int_eq(load_of(owners[0]), LOAD_NOTHING);
    ck_assert_uint_eq(plan.proposal.value, 5);
    CHANGE_VIEW(&rig, view->nodes[owners[0]].last_up = view->nodes[owners[1]].last_up = 8);
    ck_assert_int_eq(load_of(owners[0]), LOAD_ALL);
    ck_assert_uint_eq(plan.proposal.kind, PROPOSE_NOTHING);
}
END_TEST

START_TEST(damage_at_an_owner_that_went_down_earlier_does_not_lead_to_an_earlier_cut)
{
    claim_at_all(5);
    claim(other, 6);
    held[owners[1]] = (struct holdings){.is_damaged = true};
    CHANGE_VIEW(&rig, view->nodes[owners[1]].last_up = 8);
    expect_no_proposal();
    ck_assert(slot_set_has(&plan.stuck, SLOT));
}
END_TEST

START_TEST(holdings_come_back_and_no_part_of_them_passes)
{
    static struct holdings read;
    struct buf bytes = {0};
    claim(0, 5);
    claim(0, 6);
    held[0].is_whole = true;
    slot_set_put(&held[0].cuts[1].left_out, SLOT, true);
    holdings_encode(&held[0], &bytes);
    ck_assert_int_eq(holdings_decode(buf_bytes(&bytes), &read), 0);
    ck_assert_mem_eq(&read, &held[0], sizeof(read));
    for (size_t size = 0; size < buf_size(&bytes); size++) {
        ck_assert_int_ne(holdings_decode((struct bytes){buf_head(&bytes), size}, &read), 0);
    }
    buf_deinit(&bytes);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("recovery");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, the_highest_cut_that_covers_all_slots_is_chosen);
    tcase_add_test(tests, a_holder_without_the_cut_lacks_its_slots_until_it_has_them);
    tcase_add_test(tests, a_holder_lacks_the_slots_that_another_has_in_memory);
    tcase_add_test(tests, a_slot_that_waits_is_not_lacked);
    tcase_add_test(tests, whole_copies_need_no_cut_and_no_further_node);
    tcase_add_test(tests, files_look_older_if_they_lack_two_cuts);
    tcase_add_test(tests, cuts_after_a_node_went_down_raise_no_doubt);
    tcase_add_test(tests, files_in_doubt_wait_until_the_other_holder_is_back);
    tcase_add_test(tests, files_in_doubt_count_once_the_other_holder_is_given_up);
    tcase_add_test(tests, files_in_doubt_also_wait_while_other_slots_are_in_memory);
    tcase_add_test(tests, doubt_outlasts_the_decision_for_whole_files);
    tcase_add_test(tests, doubt_does_not_delay_a_cut_that_is_decided);
    tcase_add_test(tests, an_older_whole_copy_does_not_displace_newer_short_files);
    tcase_add_test(tests, a_cut_applies_to_whole_copies_too);
    tcase_add_test(tests, short_copies_wait_for_a_holder_that_is_down);
    tcase_add_test(tests, memory_wins_and_other_slots_load_all_that_they_have);
    tcase_add_test(tests, a_former_owner_supplies_what_no_holder_can);
    tcase_add_test(tests, a_slot_that_the_cut_left_out_loads_what_it_had_by_then);
    tcase_add_test(tests, a_former_owner_gives_a_slot_whose_holders_have_fallen_behind);
    tcase_add_test(tests, a_former_owner_gives_it_also_while_others_have_kept_their_memory);
    tcase_add_test(tests, a_slot_without_a_good_file_waits_for_the_operator);
    tcase_add_test(tests, damage_does_not_take_the_cluster_back_to_an_earlier_cut);
    tcase_add_test(tests, a_node_that_was_down_does_not_replace_damaged_files);
    tcase_add_test(tests, no_short_copy_replaces_a_whole_one_that_is_damaged);
    tcase_add_test(tests, files_without_a_cut_mean_an_empty_cluster_only_if_there_never_was_one);
    tcase_add_test(tests, a_crash_during_a_recovery_leads_to_the_same_state);
    tcase_add_test(tests, a_former_owner_gives_a_slot_that_its_holders_have_never_claimed);
    tcase_add_test(tests, a_holder_waits_for_an_owner_that_may_have_claimed_more);
    tcase_add_test(tests, a_slot_that_has_returned_after_the_cut_loads_its_first_return);
    tcase_add_test(tests, a_node_that_serves_still_tells_what_the_cut_left_out);
    tcase_add_loop_test(tests, an_older_copy_takes_no_other_slot_back, 0, 2);
    tcase_add_test(tests, an_orderly_stop_during_a_recovery_keeps_what_was_served);
    tcase_add_test(tests, damage_at_a_former_owner_does_not_lead_to_an_earlier_cut);
    tcase_add_test(tests,
                   an_old_claim_of_a_slot_that_has_come_back_does_not_lead_to_an_earlier_cut);
    tcase_add_test(tests, a_short_copy_that_is_loaded_waits_for_a_holder_that_has_gone_since);
    tcase_add_test(tests, a_former_owner_that_has_run_on_offers_its_memory);
    tcase_add_test(tests, with_always_short_slots_that_ended_earlier_take_no_others_back);
    tcase_add_test(tests,
                   damage_at_an_owner_that_went_down_earlier_does_not_lead_to_an_earlier_cut);
    tcase_add_test(tests, holdings_come_back_and_no_part_of_them_passes);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
