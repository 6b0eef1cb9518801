#include "replication/disk/cut_rounds.h"

#include "base/codec.h"
#include "base/error.h"
#include "replication/cut.h"
#include "replication/disk/recovery.h"

#include <assert.h>
#include <string.h>

#define REPEAT_MS 250
#define HURRY_MS 50        /* between two rounds while somebody waits */
#define CLAIM_WAIT_MS 1000 /* for a slow disk, if the others cover its slots */

/* ---- messages ---- */

#define PROGRESS_NUMBERS (sizeof(struct cut_progress) / sizeof(uint64_t))

union progress_numbers {
    struct cut_progress progress;
    uint64_t numbers[PROGRESS_NUMBERS];
};

void cut_progress_merge(struct cut_progress *progress, const struct cut_progress *other)
{
    union progress_numbers ours = {*progress};
    const union progress_numbers theirs = {*other};
    for (size_t i = 0; i < PROGRESS_NUMBERS; i++) {
        ours.numbers[i] = theirs.numbers[i] > ours.numbers[i] ? theirs.numbers[i] : ours.numbers[i];
    }
    ours.progress.covered_ms =
        other->covered > progress->covered ? other->covered_ms : progress->covered_ms;
    ours.progress.saved_ms = other->saved > progress->saved ? other->saved_ms : progress->saved_ms;
    *progress = ours.progress;
}

void cut_message_encode(const struct cut_message *message, struct buf *out)
{
    const union progress_numbers all = {message->progress};
    write_u8(out, message->kind);
    write_u8(out, message->state);
    write_u8(out, message->logs);
    write_u64(out, message->epoch);
    write_u64(out, message->cut);
    write_u64(out, message->counter);
    write_u64(out, message->wall_ms);
    write_u64(out, message->rewritten);
    for (size_t i = 0; i < PROGRESS_NUMBERS; i++) {
        write_u64(out, all.numbers[i]);
    }
}

int cut_message_decode(struct bytes input, struct cut_message *out)
{
    union progress_numbers all;
    struct reader reader;
    reader_init(&reader, input);
    out->kind = read_u8(&reader);
    out->state = read_u8(&reader);
    out->logs = read_u8(&reader) != 0;
    out->epoch = read_u64(&reader);
    out->cut = read_u64(&reader);
    out->counter = read_u64(&reader);
    out->wall_ms = read_u64(&reader);
    out->rewritten = read_u64(&reader);
    for (size_t i = 0; i < PROGRESS_NUMBERS; i++) {
        all.numbers[i] = read_u64(&reader);
    }
    out->progress = all.progress;
    const bool is_valid = out->kind >= CUT_DRAIN && out->kind <= CUT_POLLED &&
                          out->state <= CUT_FAILING && out->cut < CUT_MAX && out->counter < CUT_MAX;
    return is_valid ? reader_finish(&reader) : TORC_ECORRUPT;
}

/* ---- leading ---- */

/* There are no rounds during a recovery: a durable cut would let nodes delete what others still
 * need. Nor while no slot is served: a cut that leaves out all slots would hide the last real cut.
 */
int cut_rounds_leader(const struct view *view)
{
    bool any = false;
    for (uint32_t slot = 0; slot < SLOT_COUNT && !any && persistence_is_on(&view->persistence);
         slot++) {
        any = view_slot_is_served(view, (uint16_t)slot);
    }
    for (size_t i = 0; i < view->node_count && any; i++) {
        if (view->nodes[i].status == NODE_UP) {
            return recovery_is_under_way(view) ? -1 : (int)i;
        }
    }
    return -1;
}

void cut_leader_receive(struct cut_leader *leader, size_t node, const struct cut_message *answer)
{
    const struct cut_message *round = &leader->round;
    if (round->kind != CUT_NO_MESSAGE && answer->kind == round->kind + 1 &&
        answer->epoch == round->epoch && answer->cut == round->cut) {
        leader->states[node] = answer->state;
        leader->rewritten =
            answer->rewritten < leader->rewritten ? answer->rewritten : leader->rewritten;
    }
}

static bool any_is(const struct cut_leader *leader, const struct view *view, enum cut_state state)
{
    bool any = false;
    for (size_t i = 0; i < view->node_count; i++) {
        any = any || (view->nodes[i].status == NODE_UP && leader->states[i] == state);
    }
    return any;
}

static bool is_ready(enum cut_state state)
{
    return state == CUT_READY || state == CUT_UNCHANGED;
}

static bool may_get_ready(enum cut_state state)
{
    return state != CUT_FAILING;
}

typedef bool state_test(enum cut_state state);

static bool all_pass(const struct cut_leader *leader, const struct view *view, state_test *test)
{
    bool all = true;
    for (size_t i = 0; i < view->node_count; i++) {
        all = all && (view->nodes[i].status != NODE_UP || test((enum cut_state)leader->states[i]));
    }
    return all;
}

static bool any_passes(const struct cut_leader *leader, const uint16_t *nodes, size_t count,
                       state_test *test)
{
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        any = any || test((enum cut_state)leader->states[nodes[i]]);
    }
    return any;
}

/* With `always` a new owner has synced all that it has acknowledged. */
static bool has_moves(const struct view *view)
{
    return view->changing && view->persistence.mode != PERSIST_ALWAYS;
}

/* True if every slot that can move has a new owner that passes the test. A slot whose present
 * owners all have failing disks is exempt: it loses nothing by moving. */
static bool covers_moves(const struct cut_leader *leader, const struct view *view, state_test *test)
{
    if (!has_moves(view) || all_pass(leader, view, test)) {
        return true;
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        uint16_t targets[COPIES_MAX];
        const size_t count = view_owners_target(view, (uint16_t)slot, targets);
        bool can_move =
            !view_slot_moved(view, (uint16_t)slot) && view_slot_is_served(view, (uint16_t)slot) &&
            any_passes(leader, owners, view_owners(view, (uint16_t)slot, owners), may_get_ready);
        for (size_t i = 0; i < count; i++) {
            can_move = can_move && view->nodes[targets[i]].status == NODE_UP;
        }
        if (can_move && count > 0 && !any_passes(leader, targets, count, test)) {
            return false;
        }
    }
    return true;
}

/* True if every slot with an owner up has one that passes the test, also after its move. */
static bool covers(const struct cut_leader *leader, const struct view *view, state_test *test)
{
    const bool all = all_pass(leader, view, test);
    for (uint32_t slot = 0; slot < SLOT_COUNT && !all; slot++) {
        uint16_t owners[COPIES_MAX];
        const size_t count = view_owners(view, (uint16_t)slot, owners);
        if (view_slot_is_served(view, (uint16_t)slot) && !any_passes(leader, owners, count, test)) {
            return false;
        }
    }
    return covers_moves(leader, view, test);
}

/* A hash that changes when slots get other owners, or owners restart. 0 during such a change. */
static uint64_t find_shape(const struct view *view)
{
    uint64_t shape = (view_ring_tag(view) + view->persistence.mode_epoch) * 31 + view->copies;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        if (node->status == NODE_SYNCING || node->leaving || view->changing) {
            return 0;
        }
        shape = shape * 31 + (node->status == NODE_UP ? node->incarnation : 0);
    }
    return shape | 1;
}

static void want_snapshot_if_due(struct cut_leader *leader, const struct view *view,
                                 const struct cut_clock *clock, struct cut_progress *progress)
{
    const uint64_t shape = find_shape(view);
    if (leader->snapshot_ms == 0 || progress->wanted >= progress->saved) {
        leader->snapshot_ms = clock->now_ms;
    }
    const bool is_time = clock->snapshot_every_ms != 0 &&
                         clock->now_ms >= leader->snapshot_ms + clock->snapshot_every_ms;
    if (is_time || (shape != 0 && shape != leader->shape)) {
        leader->shape = shape != 0 ? shape : leader->shape;
        progress->wanted = clock->counter;
    }
}

static void begin_stage(struct cut_leader *leader, enum cut_message_kind kind, uint64_t now_ms)
{
    const enum cut_message_kind was = (enum cut_message_kind)leader->round.kind;
    assert(kind != CUT_DRAIN || was == CUT_NO_MESSAGE);
    assert(kind != CUT_CLAIM || was == CUT_DRAIN);
    assert(kind != CUT_PROGRESS || was == CUT_DRAIN || was == CUT_CLAIM);
    leader->round.kind = (uint8_t)kind;
    leader->stage_ms = now_ms;
    memset(leader->states, CUT_SILENT, sizeof(leader->states));
}

static uint64_t next_round_ms(const struct cut_leader *leader, const struct cut_progress *progress)
{
    const bool is_awaited =
        progress->wanted >= progress->saved && progress->wanted >= progress->failed;
    return leader->began_ms + (is_awaited ? HURRY_MS : CUT_PERIOD_MS);
}

static bool begin_round(struct cut_leader *leader, const struct view *view,
                        const struct cut_clock *clock, struct cut_progress *progress)
{
    if (clock->now_ms < next_round_ms(leader, progress)) {
        return false;
    }
    const bool takes_snapshots = view->persistence.mode == PERSIST_SNAPSHOT;
    if (takes_snapshots) {
        want_snapshot_if_due(leader, view, clock, progress);
    }
    leader->round = (struct cut_message){
        .logs = !takes_snapshots || view->changing || key_groups_need_cuts(view->groups) ||
                progress->wanted >= progress->saved || progress->rewrite > progress->rewritten,
        .epoch = view->epoch,
        .cut = clock->counter + 1,
        .wall_ms = clock->wall_ms};
    leader->began_ms = clock->now_ms;
    leader->rewritten = UINT64_MAX;
    begin_stage(leader, CUT_DRAIN, clock->now_ms);
    return true;
}

static void note_covered(const struct cut_leader *leader, const struct view *view,
                         struct cut_progress *progress)
{
    struct cut_progress now = {.covered = leader->round.cut,
                               .covered_ms = leader->round.wall_ms,
                               .movable = leader->round.cut};
    if (!leader->was_preparing) {
        now.saved = now.covered;
        now.saved_ms = now.covered_ms;
    }
    if (!any_is(leader, view, CUT_SILENT) && !any_is(leader, view, CUT_PREPARING) &&
        !any_is(leader, view, CUT_FAILING)) {
        now.everywhere = now.covered;
    }
    cut_progress_merge(progress, &now);
}

/* Returns the next stage. */
static enum cut_message_kind after_drain(struct cut_leader *leader, const struct view *view,
                                         struct cut_progress *progress)
{
    if (!leader->round.logs) {
        return CUT_PROGRESS;
    }
    cut_progress_merge(progress, &(struct cut_progress){.rewritten = leader->rewritten});
    leader->was_preparing = any_is(leader, view, CUT_PREPARING);
    if (!covers(leader, view, is_ready)) {
        progress->failed =
            covers(leader, view, may_get_ready) ? progress->failed : leader->round.cut;
        /* The move may be the remedy for the disk that fails. */
        const bool serves_moves = has_moves(view) && progress->wanted >= progress->movable &&
                                  progress->failed == leader->round.cut &&
                                  covers_moves(leader, view, is_ready);
        return serves_moves ? CUT_CLAIM : CUT_PROGRESS;
    }
    if (leader->was_preparing && view->persistence.mode == PERSIST_SNAPSHOT) {
        return CUT_PROGRESS;
    }
    if (!any_is(leader, view, CUT_READY) &&
        progress->durable >= persistence_first_count(view->epoch)) {
        note_covered(leader, view, progress);
        return CUT_PROGRESS;
    }
    return CUT_CLAIM;
}

/* CUT_NO_MESSAGE = the round stays in its stage. */
static enum cut_message_kind next_stage(struct cut_leader *leader, const struct view *view,
                                        uint64_t now_ms, struct cut_progress *progress)
{
    const bool all_answered = !any_is(leader, view, CUT_SILENT);
    if (leader->round.kind == CUT_DRAIN) {
        return all_answered ? after_drain(leader, view, progress) : CUT_NO_MESSAGE;
    }
    if (!all_answered && now_ms < leader->stage_ms + CLAIM_WAIT_MS) {
        return CUT_NO_MESSAGE;
    }
    if (!covers(leader, view, is_ready)) {
        if (all_answered && covers_moves(leader, view, is_ready)) {
            progress->movable = leader->round.cut;
        }
        return all_answered ? CUT_PROGRESS : CUT_NO_MESSAGE;
    }
    progress->durable = leader->round.cut;
    note_covered(leader, view, progress);
    return CUT_PROGRESS;
}

bool cut_leader_step(struct cut_leader *leader, const struct view *view,
                     const struct cut_clock *clock, struct cut_progress *progress,
                     struct cut_message *out)
{
    if (leader->round.epoch != view->epoch) {
        leader->round.kind = CUT_NO_MESSAGE;
        leader->began_ms = 0;
    }
    if (leader->round.kind == CUT_NO_MESSAGE) {
        if (!begin_round(leader, view, clock, progress)) {
            return false;
        }
    } else {
        const enum cut_message_kind next = next_stage(leader, view, clock->now_ms, progress);
        if (next != CUT_NO_MESSAGE) {
            begin_stage(leader, next, clock->now_ms);
        } else if (clock->now_ms < leader->sent_ms + REPEAT_MS) {
            return false;
        }
    }
    leader->sent_ms = clock->now_ms;
    *out = leader->round;
    if (leader->round.kind == CUT_PROGRESS) {
        leader->round.kind = CUT_NO_MESSAGE;
    }
    return true;
}

uint64_t cut_leader_due_ms(const struct cut_leader *leader, const struct cut_progress *progress,
                           uint64_t now_ms)
{
    if (leader->round.kind == CUT_NO_MESSAGE) {
        return next_round_ms(leader, progress);
    }
    const uint64_t repeat_ms = leader->sent_ms + REPEAT_MS;
    const uint64_t limit_ms = leader->stage_ms + CLAIM_WAIT_MS;
    return leader->round.kind == CUT_CLAIM && now_ms < limit_ms && limit_ms < repeat_ms ? limit_ms
                                                                                        : repeat_ms;
}

/* ---- polls ---- */

uint64_t cut_poll_want(struct cut_poll *poll)
{
    poll->wanted = poll->begun + 1;
    return poll->wanted;
}

void cut_poll_receive(struct cut_poll *poll, size_t node, const struct cut_message *answer)
{
    if (answer->epoch == poll->epoch && answer->cut == poll->begun) {
        poll->has_answered[node] = true;
    }
}

bool cut_poll_step(struct cut_poll *poll, const struct view *view, uint64_t now_ms,
                   struct cut_message *out)
{
    bool all = poll->done < poll->begun && poll->epoch == view->epoch;
    for (size_t i = 0; i < view->node_count && all; i++) {
        all = view->nodes[i].status == NODE_DOWN || poll->has_answered[i];
    }
    poll->done = all ? poll->begun : poll->done;
    if (poll->done >= poll->wanted) {
        return false;
    }
    if (poll->done == poll->begun || poll->epoch != view->epoch) {
        poll->begun++;
        poll->epoch = view->epoch;
        memset(poll->has_answered, 0, sizeof(poll->has_answered));
    } else if (now_ms < poll->repeat_ms) {
        return false;
    }
    poll->repeat_ms = now_ms + REPEAT_MS;
    *out = (struct cut_message){.kind = CUT_POLL, .epoch = view->epoch, .cut = poll->begun};
    return true;
}
