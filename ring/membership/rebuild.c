#include "ring/membership/rebuild.h"

#include "base/min_max.h"
#include "ring/membership/absent.h"
#include "ring/membership/rebuild_room.h"
#include "ring/placement/pins.h"

#include <assert.h>

static bool is_absent_with_share(const struct view_node *node)
{
    return node->status == NODE_DOWN && node->weight_current > 0 && !node->removing;
}

/* -1 = there is none. */
static int find_longest_absent(const struct membership_input *input)
{
    int found = -1;
    for (size_t i = 0; i < input->view->node_count; i++) {
        if (is_absent_with_share(&input->view->nodes[i]) &&
            (found < 0 || input->states[i].down_ms > input->states[found].down_ms)) {
            found = (int)i;
        }
    }
    return found;
}

/* ---- what rules the early move out, apart from memory ---- */

static bool has_other_fault(const struct view *view, size_t absent)
{
    bool found = false;
    for (size_t i = 0; i < view->node_count && !found; i++) {
        const struct view_node *node = &view->nodes[i];
        found =
            i != absent && node->weight_current > 0 && (node->status != NODE_UP || node->leaving);
    }
    return found;
}

static size_t count_live_nodes_with_share(const struct view *view)
{
    size_t count = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        count += view->nodes[i].weight_current > 0 && view->nodes[i].status != NODE_DOWN;
    }
    return count;
}

static enum rebuild_state judge_view(const struct membership_input *input, size_t absent)
{
    const struct view *view = input->view;
    const struct view_node *node = &view->nodes[absent];
    const struct member_state *state = &input->states[absent];
    if (input->replace_after_ms == 0) {
        return REBUILD_NEVER;
    }
    if (!node->lost && absent_needs_operator(view, absent)) {
        return REBUILD_NEEDS_OPERATOR;
    }
    if (view_has_last_copy(view, absent)) {
        return REBUILD_LAST_COPY;
    }
    if (count_live_nodes_with_share(view) < view_least_copies(view)) {
        return REBUILD_TOO_FEW_NODES;
    }
    if (input->replace_after_ms <= REBUILD_EARLY_MS ||
        input->replace_after_ms > 1000 * (uint64_t)REPLACE_AFTER_DEFAULT_S) {
        return REBUILD_BY_OPTION;
    }
    if (node->leaving || state->report.leaving) {
        return REBUILD_STOPPED;
    }
    if (has_other_fault(view, absent)) {
        return REBUILD_OTHER_FAULT;
    }
    if (pins_have_node(&view->pins_current, &node->id)) {
        return REBUILD_PINNED;
    }
    if (!state->knows_options) {
        return REBUILD_UNHEARD;
    }
    return state->weight_on_return == node->weight_current ? REBUILD_EARLY : REBUILD_OTHER_SHARE;
}

/* ---- the verdict ---- */

/* The view that takes the shares of the nodes that are down; NULL without memory. */
static struct view *without_absent_nodes(const struct view *view)
{
    struct view *next = view_clone(view);
    if (next != NULL) {
        absent_leave_ring(next);
    }
    return next;
}

static void note_lack(struct rebuild *rebuild, enum rebuild_state state, struct lack lack)
{
    rebuild->state = state;
    rebuild->lacking_node = lack.node;
    rebuild->lacking_bytes = lack.bytes;
}

static void judge_room(const struct membership_input *input, const struct view *next,
                       struct rebuild *rebuild)
{
    const bool is_early = rebuild->state == REBUILD_EARLY;
    struct rebuild_room room = {0};
    struct shortage shortage;
    if (is_early || rebuild_room_depends_on_machines(input->view, input->states)) {
        room = rebuild_room_check(input->view, input->states, next);
    }
    if (room.of_machine.bytes > 0) {
        note_lack(rebuild, REBUILD_MACHINE_FULL, room.of_machine);
    } else if (!capacity_allows(input->view, input->states, next, &shortage) &&
               shortage.bytes > 0) {
        note_lack(rebuild, REBUILD_KEYS_KEPT, (struct lack){shortage.node, shortage.bytes});
    } else if (is_early && room.of_limit.bytes > 0) {
        note_lack(rebuild, REBUILD_WOULD_EVICT, room.of_limit);
    } else if (is_early && room.is_unknown) {
        rebuild->state = REBUILD_ROOM_UNKNOWN;
    }
}

struct rebuild rebuild_judge(const struct membership_input *input)
{
    const int absent = input->view->changing ? -1 : find_longest_absent(input);
    if (absent < 0) {
        return (struct rebuild){0};
    }
    struct rebuild rebuild = {.state = judge_view(input, (size_t)absent),
                              .absent = input->view->nodes[absent].id};
    /* Also if this node stays, another one that is down may be replaced. */
    struct view *next = rebuild.state == REBUILD_NEVER ? NULL : without_absent_nodes(input->view);
    if (next != NULL) {
        judge_room(input, next, &rebuild);
    } else if (rebuild.state == REBUILD_EARLY) {
        rebuild.state = REBUILD_ROOM_UNKNOWN;
    }
    view_release(next);
    rebuild_count_down(input, &rebuild);
    return rebuild;
}

void rebuild_count_down(const struct membership_input *input, struct rebuild *rebuild)
{
    if (!rebuild_comes_by_itself(rebuild->state)) {
        return;
    }
    const int absent = view_find(input->view, &rebuild->absent);
    assert(absent >= 0);
    const uint64_t wait_ms =
        rebuild->state == REBUILD_EARLY ? REBUILD_EARLY_MS : input->replace_after_ms;
    rebuild->left_ms = beyond(wait_ms, absent_for_ms(input, (size_t)absent));
}

bool rebuild_takes_share(const struct membership_input *input, size_t index)
{
    const struct rebuild *rebuild = &input->rebuild;
    const struct view_node *node = &input->view->nodes[index];
    if (rebuild->state == REBUILD_EARLY) {
        return rebuild->left_ms == 0 && node_id_equal(&rebuild->absent, &node->id);
    }
    return rebuild->state != REBUILD_MACHINE_FULL && absent_is_replaced(input, node, index);
}

/* ---- during and after an early move ---- */

bool rebuild_counts_on(const struct membership_input *input, size_t index)
{
    const struct view_node *node = &input->view->nodes[index];
    return input->states[index].weight_on_return > 0 && !node->removing && !node->leaving &&
           !absent_has_successor(input->view, node) && input->replace_after_ms > 0 &&
           !absent_is_due_for_replacement(input, index);
}

bool rebuild_is_early_move(const struct membership_input *input)
{
    const struct view *view = input->view;
    bool any = false;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        if (node->weight_target == node->weight_current) {
            continue;
        }
        /* A node that an operator drains keeps the weight that it has asked for. */
        if (node->weight_target > 0 || node->weight_asked > 0 || node->left_out ||
            !rebuild_counts_on(input, i)) {
            return false;
        }
        any = true;
    }
    return any && view_least_copies(view) == view_most_copies(view);
}
