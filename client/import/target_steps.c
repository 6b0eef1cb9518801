/* Chooses the lane for each step, so that steps that share a slot keep their order. */
#include "client/import/target_state.h"

#define NO_LANE SIZE_MAX
#define ARGUMENT_COST 24 /* about the memory that a member takes besides its bytes */

static void end_step(struct target *target)
{
    const struct lane *lane = &target->lanes[target->step_lane];
    const struct claim claim = {target->step_lane, lane->answered + lane_pending(lane)};
    if (target->step.is_everything) {
        target->claim_on_all = claim;
    }
    for (size_t i = 0; i < target->step.count; i++) {
        target->claims[target->step.slots[i]] = claim;
    }
    target->step.is_everything = false;
    target->step.count = 0;
}

/* If the claim's step is unanswered, the next step must use its lane: sets *lane. False if *lane is
 * already set to another lane. */
static bool follow_claim(const struct target *target, struct claim claim, size_t *lane)
{
    if (target->lanes[claim.lane].answered >= claim.until) {
        return true;
    }
    if (*lane == NO_LANE) {
        *lane = claim.lane;
    }
    return *lane == claim.lane;
}

/* Finds the lane with the unanswered steps that share a slot with the footprint, or NO_LANE. False
 * if such steps are on several lanes. */
static bool find_earlier_steps(const struct target *target, const struct footprint *footprint,
                               size_t *lane)
{
    *lane = NO_LANE;
    bool is_one_lane = follow_claim(target, target->claim_on_all, lane);
    for (size_t i = 0; i < footprint->count && is_one_lane; i++) {
        is_one_lane = follow_claim(target, target->claims[footprint->slots[i]], lane);
    }
    for (size_t i = 0; footprint->is_everything && i < target->lane_count && is_one_lane; i++) {
        const struct claim all = {i, target->lanes[i].answered + lane_pending(&target->lanes[i])};
        is_one_lane = follow_claim(target, all, lane);
    }
    return is_one_lane;
}

/* Chooses the least busy side lane. The side lanes are spread over the nodes. */
static int choose_side_lane(struct target *target, size_t *out)
{
    const size_t first = target->topology->node_count;
    *out = first;
    for (size_t i = first; i < target->lane_count; i++) {
        if (lane_pending(&target->lanes[i]) < lane_pending(&target->lanes[*out])) {
            *out = i;
        }
    }
    struct lane *lane = &target->lanes[*out];
    if (lane_is_open(lane)) {
        return TORC_OK;
    }
    const size_t node = (*out - first) % target->topology->node_count;
    const bool leads_slots = lane_is_open(&target->lanes[node]);
    return target_open_lane(target, lane, leads_slots ? node : target->first);
}

int target_begin_step(struct target *target, const struct footprint *footprint)
{
    size_t lane = NO_LANE;
    end_step(target);
    int result = target_await_room(target, 0);
    while (result == TORC_OK && !find_earlier_steps(target, footprint, &lane)) {
        result = target_poll_lanes(target);
    }
    if (result == TORC_OK && lane == NO_LANE) {
        if (footprint->is_everything || footprint->count == 0) {
            lane = target->first;
        } else if (footprint->count == 1) {
            lane = target_primary_of(target, footprint->slots[0]);
        } else {
            result = choose_side_lane(target, &lane);
        }
    }
    if (result == TORC_OK) {
        target->step = *footprint;
        target->step_lane = lane;
    }
    return result;
}

int target_execute(struct target *target, const struct target_command *command)
{
    for (size_t i = 0; i < command->argc; i++) {
        target_use_room(target, command->argv[i].size + ARGUMENT_COST);
    }
    return target_put_command(target, &target->lanes[target->step_lane], command->argv,
                              command->argc,
                              &(struct note){.kind = NOTE_COMMAND,
                                             .database = command->database,
                                             .origin = command->origin,
                                             .offset = command->offset});
}
