#include "node/persistence/cuts_driver.h"

#include "base/error.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/persistence/persistence_state.h"
#include "node/replicas/propagate.h"

#include <string.h>

/* Draining waits for slot locks, transactions and replicas. These do not wake the control thread,
 * because every command would pay for that. */
#define DRAIN_RETRY_MS 2

/* ---- the states ---- */

static bool may_follow(enum cut_step step, enum cut_step next)
{
    switch (next) {
    case STEP_IDLE:
    case STEP_DRAINING:
    case STEP_CLAIMING: return true;
    case STEP_SYNCING: return step == STEP_CLAIMING;
    case STEP_ANSWERED: return step != STEP_IDLE && step != STEP_ANSWERED;
    }
    return false;
}

static void enter(struct persistence_driver *driver, enum cut_step next)
{
    struct cut_part *part = &driver->cuts.part;
    assert(is_control_thread(driver));
    assert(may_follow(part->step, next));
    assert((next == STEP_IDLE) == (part->asked.kind == CUT_NO_MESSAGE));
    assert(next == STEP_IDLE || driver->cuts.leader >= 0);
    assert(next == STEP_IDLE || part->asked.epoch == driver->view->epoch);
    assert(next == STEP_IDLE || part->asked.cut <= cuts_now(&driver->node->cuts));
    part->step = next;
}

/* Drops the work under way, and begins with a DRAIN, a CLAIM, or a zeroed message. */
static void begin_part(struct persistence_driver *driver, const struct cut_message *asked)
{
    struct cut_part *part = &driver->cuts.part;
    ack_set_deinit(&part->acks);
    buf_deinit(&part->prepared);
    *part = (struct cut_part){.step = part->step, .asked = *asked};
    enter(driver, asked->kind == CUT_DRAIN   ? STEP_DRAINING
                  : asked->kind == CUT_CLAIM ? STEP_CLAIMING
                                             : STEP_IDLE);
}

/* ---- messages ---- */

static void send_to(struct persistence_driver *driver, size_t node, struct cut_message message)
{
    struct buf bytes = {0};
    message.counter = cuts_now(&driver->node->cuts);
    message.progress = driver->cuts.progress;
    write_u8(&bytes, MESSAGE_CUT);
    cut_message_encode(&message, &bytes);
    persistence_send(driver, node, &bytes);
    buf_deinit(&bytes);
}

static void send_to_all(struct persistence_driver *driver, struct cut_message message)
{
    for (size_t i = 0; i < driver->view->node_count; i++) {
        if (driver->view->nodes[i].status != NODE_DOWN) {
            send_to(driver, i, message);
        }
    }
}

static void send_answer(struct persistence_driver *driver)
{
    const struct cut_part *part = &driver->cuts.part;
    /* BGREWRITEAOF does not wait for a node that cannot rewrite. */
    const bool can_rewrite = is_up(driver) && !disk_fails(driver);
    send_to(driver, (size_t)driver->cuts.leader,
            (struct cut_message){.kind = part->asked.kind == CUT_DRAIN ? CUT_DRAINED : CUT_CLAIMED,
                                 .state = (uint8_t)part->answer,
                                 .epoch = part->asked.epoch,
                                 .cut = part->asked.cut,
                                 .rewritten = can_rewrite ? driver->log.generations.rewritten
                                                          : driver->cuts.progress.rewrite});
}

static void answer(struct persistence_driver *driver, enum cut_state state)
{
    assert(state != CUT_SILENT);
    enter(driver, STEP_ANSWERED);
    driver->cuts.part.answer = state;
    send_answer(driver);
}

static enum cut_state not_ready(const struct persistence_driver *driver)
{
    return disk_fails(driver) ? CUT_FAILING : CUT_PREPARING;
}

void cuts_driver_receive(struct persistence_driver *driver, size_t sender, struct bytes content)
{
    const struct cut_part *part = &driver->cuts.part;
    struct cut_message message;
    if (cut_message_decode(content, &message) != TORC_OK) {
        return;
    }
    if (mode_of(driver) != PERSIST_OFF) {
        cuts_advance(&driver->node->cuts, message.counter);
        cut_progress_merge(&driver->cuts.progress, &message.progress);
    } else if (message.kind != CUT_POLL && message.kind != CUT_POLLED) {
        return; /* without persistence, a poll still shows that all nodes have one view */
    }
    if (message.epoch != driver->view->epoch || message.kind == CUT_PROGRESS) {
        return;
    }
    if (message.kind == CUT_POLL) {
        driver->cuts.polled_at = cuts_now(&driver->node->cuts);
        message.kind = CUT_POLLED;
        send_to(driver, sender, message);
        return;
    }
    if (message.kind == CUT_POLLED) {
        cut_poll_receive(&driver->cuts.poll, sender, &message);
        return;
    }
    if (message.kind == CUT_DRAINED || message.kind == CUT_CLAIMED) {
        cut_leader_receive(&driver->cuts.leading, sender, &message);
        return;
    }
    if ((int)sender != driver->cuts.leader || !is_up(driver)) {
        return;
    }
    if (message.cut > part->asked.cut ||
        (message.cut == part->asked.cut && message.kind > part->asked.kind)) {
        cuts_advance(&driver->node->cuts, message.cut);
        driver->snapshot_runs = message.logs;
        if (message.logs && mode_of(driver) == PERSIST_SNAPSHOT) {
            log_driver_note_snapshot(&driver->log);
        }
        begin_part(driver, &message);
    } else if (part->step == STEP_ANSWERED) {
        send_answer(driver);
    }
}

void cuts_driver_want(struct persistence_driver *driver, uint64_t count, bool rewrites)
{
    cut_progress_merge(&driver->cuts.progress,
                       &(struct cut_progress){.wanted = count, .rewrite = rewrites ? count : 0});
    if (driver->cuts.leader >= 0) {
        send_to(driver, (size_t)driver->cuts.leader, (struct cut_message){.kind = CUT_PROGRESS});
    }
}

bool cuts_driver_has_polled(struct persistence_driver *driver, uint64_t *poll, uint64_t now_ms)
{
    struct cut_message message;
    *poll = *poll != 0 ? *poll : cut_poll_want(&driver->cuts.poll);
    if (cut_poll_step(&driver->cuts.poll, driver->view, now_ms, &message)) {
        send_to_all(driver, message);
    }
    if (driver->cuts.poll.done < *poll) {
        persistence_step_at(driver, driver->cuts.poll.repeat_ms);
    }
    return driver->cuts.poll.done >= *poll;
}

/* ---- draining ---- */

/* A transaction is acknowledged before all its slots have applied the decision, and later its home
 * slot forgets the decision. A slot that alone comes back from its files, still prepared, would
 * then undo its part. So the cut waits for prepared slots. */
struct prepared_slot {
    struct transaction_name name;
    uint16_t slot;
};

static void note_prepared(struct persistence_driver *driver, const struct copy *copy)
{
    struct prepared_slot found = {.slot = copy->index};
    if (transactions_prepared_name(copy->transactions, &found.name) &&
        !slot_set_has(&driver->left_out, found.name.home)) {
        buf_append(&driver->cuts.part.prepared, &found, sizeof(found));
    }
}

static bool all_have_settled(struct persistence_driver *driver)
{
    struct cut_part *part = &driver->cuts.part;
    while (buf_size(&part->prepared) > 0) {
        struct prepared_slot first;
        struct transaction_name name;
        memcpy(&first, buf_head(&part->prepared), sizeof(first));
        struct slot *slot = &driver->node->slots[first.slot];
        if (!slot_try_lock(slot)) {
            return false;
        }
        const bool waits = transactions_prepared_name(slot->copy.transactions, &name) &&
                           transaction_name_equal(&name, &first.name);
        if (!waits) {
            slot_collect_member_acks(slot, &part->acks);
        }
        slot_unlock(slot);
        if (waits) {
            return false;
        }
        buf_consume(&part->prepared, sizeof(first));
    }
    return true;
}

/* Takes and releases the lock of each slot. A thread that has read the old counter under that lock
 * has sent its effect by then. False: a slot is busy or not served yet, so the visit goes on later.
 */
static bool visit_slots(struct persistence_driver *driver)
{
    struct cut_part *part = &driver->cuts.part;
    const bool drains = part->asked.kind == CUT_DRAIN;
    for (; part->slot < SLOT_COUNT; part->slot++) {
        uint16_t owners[COPIES_MAX];
        struct slot *slot = &driver->node->slots[part->slot];
        if (!slot_set_has(&driver->owned, part->slot) ||
            (drains && view_owners(driver->view, (uint16_t)part->slot, owners) > 0 &&
             owners[0] != driver->self)) {
            continue;
        }
        if (!slot_try_lock(slot)) {
            return false;
        }
        const bool is_served = slot_leads(slot);
        if (drains && is_served) {
            slot_collect_member_acks(slot, &part->acks);
            note_prepared(driver, &slot->copy);
        }
        slot_unlock(slot);
        if (drains && !is_served) {
            return false;
        }
    }
    return true;
}

/* The answer to DRAIN: could this node claim the cut? */
static enum cut_state judge(struct persistence_driver *driver)
{
    const struct cuts_driver *cuts = &driver->cuts;
    struct disk *disk = &driver->node->disk;
    if (!log_driver_is_established(driver) || cuts->unsynced.cut != 0 || driver->health.hangs) {
        return not_ready(driver);
    }
    disk_lock(disk);
    const bool can_claim = disk_log_can_claim(disk->log, &driver->owned, cuts->part.asked.cut);
    const bool has_changed = disk->log->highest_count >= cuts->synced.cut;
    disk_unlock(disk);
    if (!can_claim) {
        return CUT_PREPARING;
    }
    /* SAVE and WAITAOF begin with a poll. The sync of a new claim then shows that the files exist.
     */
    const bool last_claim_holds = !has_changed && cuts->synced.cut > cuts->polled_at &&
                                  cuts->synced.cut == cuts->progress.durable &&
                                  cuts->synced.opening == driver->log.opening;
    return last_claim_holds ? CUT_UNCHANGED : CUT_READY;
}

static void drain(struct persistence_driver *driver)
{
    struct cut_part *part = &driver->cuts.part;
    if (!part->asked.logs) {
        answer(driver, CUT_PREPARING);
        return;
    }
    if (!visit_slots(driver) || !all_have_settled(driver)) {
        return;
    }
    const enum ack_state acks = ack_set_state(&part->acks, 0);
    if (acks == ACKS_FAILED || part->prepared.failed) {
        begin_part(driver, &(struct cut_message){0}); /* the leader asks again */
    } else if (acks == ACKS_DONE) {
        answer(driver, judge(driver));
    }
}

/* ---- claiming ---- */

static void write_claim(struct persistence_driver *driver)
{
    struct disk *disk = &driver->node->disk;
    const struct cut_message *asked = &driver->cuts.part.asked;
    const struct disk_claim claim = {.cut = asked->cut,
                                     .durable = driver->cuts.progress.durable,
                                     .wall_ms = asked->wall_ms,
                                     .slots = driver->owned,
                                     .left_out = driver->left_out};
    disk_lock(disk);
    if (disk_log_can_claim(disk->log, &claim.slots, claim.cut)) {
        const uint32_t needs = disk_log_needs(disk->log, claim.cut);
        disk_log_claim(disk->log, &claim);
        driver->cuts.unsynced =
            (struct own_claim){claim.cut, disk->log->position, disk->log->opening, needs};
    }
    disk_unlock(disk);
    log_driver_order(driver);
}

void cuts_driver_claim_return(struct persistence_driver *driver)
{
    const struct view *view = driver->view;
    const struct recovery *recovery = &view->persistence.recovery;
    struct disk *disk = &driver->node->disk;
    struct disk_claim claim = {.cut = persistence_last_count(view->epoch),
                               .durable = driver->cuts.progress.durable > recovery->cut
                                              ? driver->cuts.progress.durable
                                              : recovery->cut,
                               .wall_ms = clock_wall_ms()};
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t nodes[COPIES_MAX];
        size_t count = slot_set_has(&driver->left_out, slot)
                           ? view_owners_placed(view, (uint16_t)slot, nodes)
                           : 0;
        while (count > 0 && nodes[count - 1] != driver->self) {
            count--;
        }
        slot_set_put(&claim.slots, slot, count > 0);
    }
    const bool is_known =
        driver->cuts.returned.opening == driver->log.opening &&
        driver->cuts.returned.recovery_epoch == recovery->epoch &&
        memcmp(&driver->cuts.returned.slots, &claim.slots, sizeof(claim.slots)) == 0;
    disk_lock(disk);
    if (!is_known && slot_set_count(&claim.slots) > 0 &&
        disk_log_can_claim(disk->log, &claim.slots, claim.cut)) {
        disk_log_claim(disk->log, &claim);
        driver->cuts.returned.slots = claim.slots;
        driver->cuts.returned.recovery_epoch = recovery->epoch;
        driver->cuts.returned.opening = driver->log.opening;
    }
    disk_unlock(disk);
}

/* A claim outlives its round: the leader may go on without a slow disk. */
static void follow_unsynced_claim(struct persistence_driver *driver)
{
    struct log_driver *log = &driver->log;
    struct own_claim *claim = &driver->cuts.unsynced;
    if (claim->cut != 0 && log->report.synced_opening == claim->opening &&
        log->report.synced >= claim->position) {
        driver->cuts.synced = *claim;
        log_driver_note_claim(log);
        claim->cut = 0;
    } else if (claim->opening != log->opening || log->state == LOG_FAILED) {
        claim->cut = 0;
    }
}

static void claim(struct persistence_driver *driver)
{
    const struct cuts_driver *cuts = &driver->cuts;
    const uint64_t cut = cuts->part.asked.cut;
    if (cuts->synced.cut != cut && cuts->unsynced.cut != cut) {
        /* A helper may still be applying an effect that this node has acknowledged. */
        if (node_has_busy_slots(driver->node) && !visit_slots(driver)) {
            return;
        }
        if (cuts->unsynced.cut == 0 && log_driver_is_established(driver)) {
            write_claim(driver);
        }
    }
    enter(driver, STEP_SYNCING);
}

static void await_sync(struct persistence_driver *driver)
{
    const struct cuts_driver *cuts = &driver->cuts;
    if (cuts->synced.cut == cuts->part.asked.cut) {
        answer(driver, CUT_READY);
    } else if (cuts->unsynced.cut != cuts->part.asked.cut || driver->health.hangs) {
        answer(driver, not_ready(driver));
    }
}

/* ---- leading ---- */

static void lead(struct persistence_driver *driver, uint64_t now_ms)
{
    const struct view *view = driver->view;
    const struct cut_clock clock = {
        .now_ms = now_ms,
        .wall_ms = clock_wall_ms(),
        .counter = cuts_now(&driver->node->cuts),
        .snapshot_every_ms = (uint64_t)atomic_load(&driver->node->config.snapshot_every_s) * 1000};
    struct cut_message message;
    if (cut_leader_step(&driver->cuts.leading, view, &clock, &driver->cuts.progress, &message)) {
        send_to_all(driver, message);
    }
    persistence_step_at(driver,
                        cut_leader_due_ms(&driver->cuts.leading, &driver->cuts.progress, now_ms));
    if (!view->persistence.has_cut &&
        driver->cuts.progress.durable >= persistence_first_count(view->persistence.on_epoch)) {
        persistence_propose(driver, (struct persistence_proposal){.kind = PROPOSE_HAS_CUT}, now_ms);
    }
}

void cuts_driver_step(struct persistence_driver *driver, uint64_t now_ms)
{
    const struct cut_part *part = &driver->cuts.part;
    follow_unsynced_claim(driver);
    if (part->step == STEP_DRAINING) {
        drain(driver);
    } else if (part->step == STEP_CLAIMING) {
        claim(driver);
    }
    if (part->step == STEP_SYNCING) {
        await_sync(driver);
    } else if (part->step == STEP_DRAINING || part->step == STEP_CLAIMING) {
        persistence_step_at(driver, now_ms + DRAIN_RETRY_MS);
    }
    if (driver->cuts.leader == driver->self) {
        lead(driver, now_ms);
    }
}

void cuts_driver_deinit(struct cuts_driver *cuts)
{
    ack_set_deinit(&cuts->part.acks);
    buf_deinit(&cuts->part.prepared);
}

void cuts_driver_follow_view(struct persistence_driver *driver)
{
    begin_part(driver, &(struct cut_message){0});
    driver->cuts.leader = cut_rounds_leader(driver->view);
    if (driver->cuts.leader != driver->self) {
        driver->cuts.leading.shape = driver->cuts.leading.snapshot_ms = 0;
    }
}
