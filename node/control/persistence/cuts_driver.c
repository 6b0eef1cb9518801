/* This node's part in the rounds of replication/disk/cut_rounds.h. */
#include "base/error.h"
#include "node/control/persistence/persistence_state.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/replicas/publish.h"

#include <string.h>

/* ---- messages ---- */

static void send_to(struct persistence_driver *driver, size_t node, struct cut_message message)
{
    struct buf bytes = {0};
    message.counter = cuts_now(&driver->node->cuts);
    message.news = driver->news;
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

static void answer(struct persistence_driver *driver, enum cut_state state)
{
    const struct cut_message *asked = &driver->part.asked;
    driver->part.state = (uint8_t)state;
    send_to(driver, (size_t)driver->leader,
            (struct cut_message){.kind = asked->kind == CUT_PASS ? CUT_PASSED : CUT_CLAIMED,
                                 .state = (uint8_t)state,
                                 .epoch = asked->epoch,
                                 .cut = asked->cut,
                                 .rewritten = !is_up(driver) || driver->is_failing
                                                  ? driver->news.rewrite
                                                  : driver->rewritten});
}

static void begin_part(struct persistence_driver *driver, const struct cut_message *asked)
{
    struct cut_part *part = &driver->part;
    ack_set_deinit(&part->acks);
    buf_deinit(&part->prepared);
    *part = (struct cut_part){.asked = *asked};
}

void cuts_driver_receive(struct persistence_driver *driver, size_t sender, struct bytes content)
{
    const struct cut_part *part = &driver->part;
    struct cut_message message;
    if (cut_message_decode(content, &message) != TORC_OK) {
        return;
    }
    cuts_advance(&driver->node->cuts, message.counter);
    cut_news_merge(&driver->news, &message.news);
    if (message.epoch != driver->view->epoch || message.kind == CUT_NEWS) {
        return;
    }
    if (message.kind == CUT_POLL) {
        driver->polled_at = cuts_now(&driver->node->cuts);
        message.kind = CUT_POLLED;
        send_to(driver, sender, message);
        return;
    }
    if (message.kind == CUT_POLLED) {
        cut_poll_receive(&driver->poll, sender, &message);
        return;
    }
    if (message.kind == CUT_PASSED || message.kind == CUT_CLAIMED) {
        cut_leader_receive(&driver->leading, sender, &message);
        return;
    }
    if ((int)sender != driver->leader || !is_up(driver)) {
        return;
    }
    if (message.cut > part->asked.cut ||
        (message.cut == part->asked.cut && message.kind > part->asked.kind)) {
        cuts_advance(&driver->node->cuts, message.cut);
        driver->snapshot_runs = message.logs;
        begin_part(driver, &message);
    } else if (part->state != CUT_SILENT) {
        answer(driver, (enum cut_state)part->state);
    }
}

void cuts_driver_want(struct persistence_driver *driver, uint64_t count, bool rewrites)
{
    cut_news_merge(&driver->news,
                   &(struct cut_news){.wanted = count, .rewrite = rewrites ? count : 0});
    if (driver->leader >= 0) {
        send_to(driver, (size_t)driver->leader, (struct cut_message){.kind = CUT_NEWS});
    }
}

bool cuts_driver_has_polled(struct persistence_driver *driver, uint64_t *poll, uint64_t now_ms)
{
    struct cut_message message;
    *poll = *poll != 0 ? *poll : cut_poll_want(&driver->poll);
    if (cut_poll_step(&driver->poll, driver->view, now_ms, &message)) {
        send_to_all(driver, message);
    }
    return driver->poll.done >= *poll;
}

/* The first call asks for a cut. True once `reached` has passed it. */
static bool has_passed(struct persistence_driver *driver, uint64_t *count, uint64_t reached)
{
    if (*count == 0) {
        *count = cuts_now(&driver->node->cuts);
        cuts_driver_want(driver, *count, false);
    }
    return reached > *count;
}

bool persistence_has_saved(struct persistence_driver *driver, uint64_t *count)
{
    return mode_of(driver) == PERSIST_OFF || has_passed(driver, count, driver->news.saved);
}

bool persistence_lets_move(struct persistence_driver *driver, uint64_t *count)
{
    return mode_of(driver) == PERSIST_OFF || mode_of(driver) == PERSIST_ALWAYS ||
           has_passed(driver, count, driver->news.movable);
}

/* ---- passing a cut ---- */

/* A transaction is acknowledged before its slots have settled it, and later its home slot forgets
 * it. A slot that alone comes back from its files would then undo its part. So the cut waits. */
struct prepared_slot {
    struct transaction_name name;
    uint16_t slot;
};

static void note_prepared(struct persistence_driver *driver, const struct copy *copy)
{
    struct prepared_slot found = {.slot = copy->index};
    if (transactions_prepared_name(copy->transactions, &found.name) &&
        !slot_set_has(&driver->left_out, found.name.home)) {
        buf_append(&driver->part.prepared, &found, sizeof(found));
    }
}

static bool all_have_settled(struct persistence_driver *driver)
{
    struct cut_part *part = &driver->part;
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

/* Whoever has read the counter under a slot's lock before it was raised has sent its effect when
 * this thread gets the lock. False: it has to go on later. */
static bool sweep(struct persistence_driver *driver)
{
    struct cut_part *part = &driver->part;
    const bool passes = part->asked.kind == CUT_PASS;
    for (; part->slot < SLOT_COUNT; part->slot++) {
        uint16_t owners[COPIES_MAX];
        struct slot *slot = &driver->node->slots[part->slot];
        if (!slot_set_has(&driver->owned, part->slot) ||
            (passes && view_owners(driver->view, (uint16_t)part->slot, owners) > 0 &&
             owners[0] != driver->self)) {
            continue;
        }
        if (!slot_try_lock(slot)) {
            return false;
        }
        const bool is_served = slot_leads(slot);
        if (passes && is_served) {
            slot_collect_member_acks(slot, &part->acks);
            note_prepared(driver, &slot->copy);
        }
        slot_unlock(slot);
        if (passes && !is_served) {
            return false;
        }
    }
    return true;
}

static enum cut_state judge(struct persistence_driver *driver)
{
    struct disk *disk = &driver->node->disk;
    const struct own_claim *claimed = &driver->claimed;
    if (!persistence_is_established(driver) || driver->unsynced.cut != 0) {
        return driver->is_failing ? CUT_FAILING : CUT_PREPARING;
    }
    spin_lock(&disk->lock);
    const bool can_claim = disk_log_can_claim(disk->log, &driver->owned, driver->part.asked.cut);
    const bool has_changed = disk->log->highest_count >= claimed->cut;
    spin_unlock(&disk->lock);
    if (!can_claim) {
        return CUT_PREPARING;
    }
    /* SAVE and WAITAOF begin with a poll. The sync of a new claim shows that the files still exist.
     */
    return has_changed || claimed->cut <= driver->polled_at ||
                   claimed->cut != driver->news.durable || claimed->era != driver->era
               ? CUT_READY
               : CUT_UNCHANGED;
}

static void pass(struct persistence_driver *driver)
{
    struct cut_part *part = &driver->part;
    if (!part->asked.logs) {
        answer(driver, CUT_PREPARING);
        return;
    }
    if (!sweep(driver) || !all_have_settled(driver)) {
        return;
    }
    const enum ack_state acks = ack_set_state(&part->acks, 0);
    if (acks == ACKS_FAILED || part->prepared.failed) {
        begin_part(driver, &(struct cut_message){0}); /* the leader asks again */
    } else if (acks == ACKS_DONE) {
        answer(driver, judge(driver));
    }
}

/* ---- claiming it ---- */

static void write_claim(struct persistence_driver *driver)
{
    struct disk *disk = &driver->node->disk;
    const struct cut_message *asked = &driver->part.asked;
    const struct disk_claim claim = {.cut = asked->cut,
                                     .durable = driver->news.durable,
                                     .wall_ms = asked->wall_ms,
                                     .slots = driver->owned,
                                     .left_out = driver->left_out};
    spin_lock(&disk->lock);
    if (disk_log_can_claim(disk->log, &claim.slots, claim.cut)) {
        const uint32_t needs = disk_log_needs(disk->log, claim.cut);
        disk_log_claim(disk->log, &claim);
        driver->unsynced =
            (struct own_claim){claim.cut, disk->log->position, disk->log->era, needs};
    }
    disk_unlock(disk);
    writer_order(driver->node, &driver->orders);
}

void cuts_driver_claim_return(struct persistence_driver *driver)
{
    const struct view *view = driver->view;
    const struct recovery *recovery = &view->persistence.recovery;
    struct disk *disk = &driver->node->disk;
    struct disk_claim claim = {
        .cut = persistence_last_count(view->epoch),
        .durable = driver->news.durable > recovery->cut ? driver->news.durable : recovery->cut,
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
    const bool is_known = driver->returned_era == driver->era &&
                          driver->returned_after == recovery->epoch &&
                          memcmp(&driver->returned, &claim.slots, sizeof(claim.slots)) == 0;
    spin_lock(&disk->lock);
    if (!is_known && slot_set_count(&claim.slots) > 0 &&
        disk_log_can_claim(disk->log, &claim.slots, claim.cut)) {
        disk_log_claim(disk->log, &claim);
        driver->returned = claim.slots;
        driver->returned_after = recovery->epoch;
        driver->returned_era = driver->era;
    }
    disk_unlock(disk);
}

static void follow_claim(struct persistence_driver *driver)
{
    struct own_claim *claim = &driver->unsynced;
    if (claim->cut != 0 && driver->report.synced_era == claim->era &&
        driver->report.synced >= claim->position) {
        driver->claimed = *claim;
        driver->retry_ms = 0;
        driver->has_lost_files = driver->has_lost_files && driver->is_failing;
        claim->cut = 0;
    } else if (claim->era != driver->era || (driver->is_failing && !driver->is_open)) {
        claim->cut = 0;
    }
}

static void claim(struct persistence_driver *driver)
{
    const uint64_t cut = driver->part.asked.cut;
    if (driver->claimed.cut == cut) {
        answer(driver, CUT_READY);
        return;
    }
    /* A helper may still be applying an effect that this node has acknowledged. */
    if (driver->unsynced.cut == cut || (node_has_busy_slots(driver->node) && !sweep(driver))) {
        return;
    }
    if (driver->unsynced.cut == 0 && persistence_is_established(driver)) {
        write_claim(driver);
    }
    if (driver->unsynced.cut != cut) {
        answer(driver, driver->is_failing ? CUT_FAILING : CUT_PREPARING);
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
    if (cut_leader_step(&driver->leading, view, &clock, &driver->news, &message)) {
        send_to_all(driver, message);
    }
    if (!view->persistence.has_cut &&
        driver->news.durable >= persistence_first_count(view->persistence.on_epoch)) {
        persistence_proposal(driver, (struct persistence_proposal){.kind = PROPOSE_HAS_CUT},
                             now_ms);
    }
}

bool cuts_driver_tick(struct persistence_driver *driver, uint64_t now_ms)
{
    const struct cut_part *part = &driver->part;
    follow_claim(driver);
    if (part->asked.kind != 0 && part->state == CUT_SILENT) {
        part->asked.kind == CUT_PASS ? pass(driver) : claim(driver);
    }
    if (driver->leader == driver->self) {
        lead(driver, now_ms);
    }
    return part->asked.kind != 0 && part->state == CUT_SILENT;
}

void cuts_driver_follow_view(struct persistence_driver *driver)
{
    begin_part(driver, &(struct cut_message){0});
    driver->leader = cut_rounds_leader(driver->view);
    if (driver->leader != driver->self) {
        driver->leading.shape = driver->leading.snapshot_ms = 0;
    }
}
