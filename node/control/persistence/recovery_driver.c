/*
 * This node's part in replication/disk/recovery.h. Under each view in which it is syncing and some
 * slots have no owner up, it makes a plan and follows it. Until then it takes no slot over, and
 * answers nobody who does.
 *
 *      READING ─► ASKING ─► LOADING ─► NONE
 *                   ▲  └──► WAITING or STUCK: it asks again every second
 */
#include "base/error.h"
#include "node/control/persistence/persistence_state.h"
#include "node/control/slots/takeover_driver.h"
#include "node/core/node.h"
#include "node/disk/slot_text.h"
#include "node/os/clock.h"

#include <stdio.h>
#include <stdlib.h>

#define ASK_AGAIN_MS 50
#define PLAN_AGAIN_MS 1000
#define SAY_PROGRESS_MS 2000
#define SAY_WAITING_MS 30000

/* ---- what this node holds ---- */

static bool has_files(const struct persistence_driver *driver)
{
    const struct manifest *found = &driver->loader.manifest;
    return !driver->serves && found->on_epoch == driver->view->persistence.on_epoch &&
           found->first <= found->last;
}

/* False: a slot is busy, so it is not known now. */
static bool find_own(struct persistence_driver *driver)
{
    const struct persistence *persistence = &driver->view->persistence;
    const uint64_t whole = driver->loader.manifest.whole;
    struct holdings *own = &driver->own;
    *own = driver->stage == RECOVERY_READING ? (struct holdings){0} : driver->loader.files;
    if (!has_files(driver)) {
        holdings_withdraw_files(own, persistence->recovery.cut);
    }
    own->accepts_loss = driver->accepts_loss;
    own->running_claim = driver->serves ? driver->claimed.cut : 0;
    own->is_whole = has_files(driver) &&
                    (whole == WHOLE_BY_STOP ||
                     (persistence->mode == PERSIST_ALWAYS && whole == persistence->mode_epoch));
    for (uint32_t index = 0; index < SLOT_COUNT; index++) {
        struct slot *slot = &driver->node->slots[index];
        bool is_restored =
            driver->stage == RECOVERY_LOADING && driver->loader.plan.loads[index] != LOAD_NOTHING;
        bool is_kept = driver->serves && !is_restored; /* a long command may have it */
        if (slot_try_lock(slot)) {
            is_restored = slot->copy.restored_epoch != 0;
            is_kept = slot->copy.complete && !is_restored;
            slot_unlock(slot);
        } else if (!is_restored && !is_kept) {
            return false;
        }
        slot_set_put(&own->restored, index, is_restored);
        slot_set_put(&own->in_memory, index, is_kept);
    }
    return true;
}

/* ---- asking ---- */

static void forget_answers(struct persistence_driver *driver)
{
    for (size_t i = 0; i < driver->answer_count; i++) {
        free(driver->answers[i]);
    }
    free(driver->answers);
    driver->answers = NULL;
    driver->answer_count = 0;
}

static void plan_anew(struct persistence_driver *driver)
{
    forget_answers(driver);
    driver->is_planned = false;
    driver->ask_at_ms = 0;
    atomic_store(&driver->node->disk.is_recovering,
                 driver->has_orphans || loader_is_busy(&driver->loader));
}

void recovery_driver_accept_loss(struct persistence_driver *driver)
{
    if (!driver->accepts_loss && driver->has_orphans) {
        log_warning(&driver->node->log,
                    "the operator accepts a loss: slots get what the files still have");
        driver->accepts_loss = true;
        plan_anew(driver);
    }
}

static void send_message(struct persistence_driver *driver, size_t node,
                         enum disk_message_kind kind)
{
    struct buf message = {0};
    write_u8(&message, (uint8_t)kind);
    write_u64(&message, driver->view->epoch);
    write_u8(&message, driver->accepts_loss);
    if (kind == MESSAGE_HOLDINGS) {
        holdings_encode(&driver->own, &message);
    }
    persistence_send(driver, node, &message);
    buf_deinit(&message);
}

void recovery_driver_receive(struct persistence_driver *driver, size_t sender,
                             enum disk_message_kind kind, struct bytes content)
{
    struct reader reader;
    reader_init(&reader, content);
    if (read_u64(&reader) != driver->view->epoch) {
        return;
    }
    if (read_u8(&reader) != 0) {
        recovery_driver_accept_loss(driver);
    }
    if (kind == MESSAGE_ASK && (driver->is_scanned || !has_files(driver)) && find_own(driver)) {
        send_message(driver, sender, MESSAGE_HOLDINGS);
    } else if (kind == MESSAGE_HOLDINGS && sender < driver->answer_count &&
               driver->answers[sender] == NULL) {
        struct holdings *holdings = malloc(sizeof(*holdings));
        if (holdings != NULL &&
            holdings_decode((struct bytes){(const char *)reader.at, reader_left(&reader)},
                            holdings) == TORC_OK) {
            driver->answers[sender] = holdings;
        } else {
            free(holdings);
        }
    }
}

/* An answer looks at every slot. So a node that is slow is asked less often, and falls no further
 * behind. */
static uint64_t ask_period_ms(const struct persistence_driver *driver, uint64_t now_ms)
{
    const uint64_t ms = driver->stage == RECOVERY_NONE ? 0 : (now_ms - driver->began_ms) / 8;
    return ms < ASK_AGAIN_MS ? ASK_AGAIN_MS : ms < PLAN_AGAIN_MS ? ms : PLAN_AGAIN_MS;
}

/* True once all nodes that are not down have answered, this one too. */
static bool ask_all(struct persistence_driver *driver, uint64_t now_ms)
{
    const struct view *view = driver->view;
    if (driver->answers == NULL) {
        driver->answers = calloc(view->node_count, sizeof(struct holdings *));
        driver->answer_count = driver->answers == NULL ? 0 : view->node_count;
    }
    const bool is_due = now_ms >= driver->ask_at_ms;
    bool all = driver->answers != NULL;
    for (size_t i = 0; i < driver->answer_count; i++) {
        if (view->nodes[i].status != NODE_DOWN && driver->answers[i] == NULL) {
            all = false;
            if (is_due) {
                send_message(driver, i, MESSAGE_ASK);
            }
        }
    }
    driver->ask_at_ms = is_due ? now_ms + ask_period_ms(driver, now_ms) : driver->ask_at_ms;
    return all;
}

/* ---- for the operator ---- */

static void say_slots(struct persistence_driver *driver, enum log_level level,
                      const struct slot_set *slots, const char *text)
{
    struct buf described = {0};
    if (slot_set_count(slots) > 0) {
        slot_text_write(slots, &described);
        buf_append(&described, "", 1);
        log_write(&driver->node->log, level, "%s %s",
                  described.failed ? "some slots" : buf_head(&described), text);
    }
    buf_deinit(&described);
}

static void say_damage(struct persistence_driver *driver)
{
    size_t count;
    const struct disk_damage *damages = disk_index_damages(driver->loader.index, &count);
    struct disk_orders *orders = &driver->orders;
    for (size_t i = 0; i < count; i++) {
        char path[SEGMENT_PATH_SIZE];
        const uint32_t segment = disk_place_segment(damages[i].place);
        segment_path(driver->node->config.data_dir, segment, path);
        log_error(&driver->node->log,
                  "%s %s, from byte %llu on. Slots that need it come from other nodes, if those "
                  "have them",
                  path, segment_error_text(damages[i].error),
                  (unsigned long long)disk_place_offset(damages[i].place));
        orders->damaged_first =
            i == 0 || segment < orders->damaged_first ? segment : orders->damaged_first;
        orders->damaged_last = segment > orders->damaged_last ? segment : orders->damaged_last;
    }
    driver->damaged_files += count;
}

static void say_waiting(struct persistence_driver *driver)
{
    const struct recovery_plan *plan = &driver->loader.plan;
    if (plan->awaited >= 0) {
        const struct view_node *node = &driver->view->nodes[plan->awaited];
        char id[NODE_ID_TEXT_SIZE];
        char text[HOST_SIZE_MAX + 2 * NODE_ID_TEXT_SIZE + 160];
        node_id_format(&node->id, id);
        snprintf(text, sizeof(text),
                 "wait for the files of nodes that are down, such as %s:%u. Start it; or if it is "
                 "gone for good, "
                 "send CLUSTER FORGET %s",
                 node->host, node->client_port, id);
        say_slots(driver, LOG_WARNING, &plan->waiting, text);
    }
    say_slots(
        driver, LOG_ERROR, &plan->stuck,
        "are damaged or missing in the files of all nodes. Put the files back and restart; or send "
        "TORC.RECOVER ACCEPT-LOSS to go on with what is left");
}

/* ---- the stages ---- */

static void enter(struct persistence_driver *driver, enum recovery_stage stage, uint64_t now_ms)
{
    if (driver->stage == RECOVERY_NONE) {
        driver->began_ms = now_ms;
        driver->began_wall_ms = clock_wall_ms();
    }
    if (stage != driver->stage) {
        driver->say_at_ms = stage >= RECOVERY_WAITING ? now_ms : now_ms + SAY_PROGRESS_MS;
    }
    driver->stage = (uint8_t)stage;
}

static void let_takeover_go_on(struct persistence_driver *driver)
{
    if (atomic_exchange(&driver->node->disk.is_recovering, false)) {
        takeover_driver_ask_again(driver->takeover);
        node_wake_control(driver->node);
    }
}

static void end_scan(struct persistence_driver *driver)
{
    driver->is_scanned = driver->loader.result == TORC_OK;
    if (driver->is_scanned) {
        say_damage(driver);
    }
}

static void end_load(struct persistence_driver *driver, uint64_t now_ms)
{
    struct node *node = driver->node;
    const struct loader *loader = &driver->loader;
    if (loader->result == TORC_ETOOBIG) {
        log_error(&node->log,
                  "the keys in %s do not fit --memory, and --eviction lets none go: stopping. "
                  "Start with more memory",
                  node->config.data_dir);
        driver->thread->exit_code = TORC_ETOOBIG;
        node_stop(node);
        return;
    }
    if (slot_set_count(&loader->loaded) > 0) {
        log_info(&node->log, "loaded %u slots in %.1f s; the node has %zu keys",
                 slot_set_count(&loader->loaded), (double)(now_ms - driver->began_ms) / 1000,
                 node_key_count(node));
    }
    say_slots(driver, LOG_WARNING, &loader->emptied, "begin empty: no files have them");
    say_slots(driver, LOG_ERROR, &loader->unfit,
              "cannot be loaded from this node's files: see torc-node --check-data");
    if (slot_set_count(&loader->unfit) > 0 ||
        driver->accepts_loss) { /* they may have more than was loaded */
        driver->orders.damaged_first = loader->manifest.first;
        driver->orders.damaged_last = loader->manifest.last;
    }
    holdings_drop_files(&driver->loader.files, &loader->unfit);
    plan_anew(driver); /* it shows what is left */
}

static void follow_plan(struct persistence_driver *driver, uint64_t now_ms)
{
    struct loader *loader = &driver->loader;
    const struct recovery_plan *plan = &loader->plan;
    unsigned load_count = 0;
    recovery_plan(driver->view, driver->self, (const struct holdings *const *)driver->answers,
                  &loader->plan);
    forget_answers(driver);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        load_count += plan->loads[slot] != LOAD_NOTHING;
    }
    driver->waiting_slots = slot_set_count(plan->awaited >= 0 ? &plan->waiting : &plan->stuck);
    driver->awaited =
        plan->awaited >= 0 ? driver->view->nodes[plan->awaited].id : (struct node_id){0};
    driver->is_planned = true;
    driver->ask_at_ms = now_ms + PLAN_AGAIN_MS;
    if (load_count > 0) {
        log_info(&driver->node->log, "loading %u slots from %s", load_count,
                 driver->node->config.data_dir);
        atomic_store(&driver->node->disk.is_recovering, true);
        loader->recovery = driver->view->persistence.recovery;
        loader->epoch = driver->view->epoch;
        enter(driver, RECOVERY_LOADING, now_ms);
        loader_begin_load(loader);
    } else if (plan->proposal.kind != PROPOSE_NOTHING) {
        enter(driver, RECOVERY_ASKING, now_ms);
    } else {
        enter(driver,
              driver->waiting_slots == 0 ? RECOVERY_NONE
              : plan->awaited >= 0       ? RECOVERY_WAITING
                                         : RECOVERY_STUCK,
              now_ms);
        if (!plan->must_not_serve) { /* once it is up, its files are of no use to the others */
            let_takeover_go_on(driver);
        }
    }
    if (driver->stage >= RECOVERY_WAITING && now_ms >= driver->say_at_ms) {
        driver->say_at_ms = now_ms + SAY_WAITING_MS;
        say_waiting(driver);
    }
}

/* True while the helper is at work. */
static bool follow_loader(struct persistence_driver *driver, uint64_t now_ms)
{
    if (driver->stage != RECOVERY_READING && driver->stage != RECOVERY_LOADING) {
        return false;
    }
    if (!loader_is_busy(&driver->loader)) {
        driver->stage == RECOVERY_READING ? end_scan(driver) : end_load(driver, now_ms);
        enter(driver, RECOVERY_ASKING, now_ms);
        return atomic_load(&driver->node->stopping);
    }
    if (now_ms >= driver->say_at_ms) {
        driver->say_at_ms = now_ms + SAY_PROGRESS_MS;
        log_info(&driver->node->log, "%s: %llu of %llu MB",
                 driver->stage == RECOVERY_READING ? "reading the data files" : "loading",
                 (unsigned long long)atomic_load(&driver->loader.read_bytes) >> 20,
                 (unsigned long long)driver->total_bytes >> 20);
    }
    return true;
}

bool recovery_driver_tick(struct persistence_driver *driver, uint64_t now_ms)
{
    if (follow_loader(driver, now_ms)) {
        return true;
    }
    if (!driver->has_orphans) {
        driver->stage = RECOVERY_NONE;
        driver->waiting_slots = 0;
        let_takeover_go_on(driver);
        if (driver->serves) {
            disk_index_destroy(driver->loader.index);
            driver->loader.index = NULL;
            driver->is_scanned = false;
        }
        return false;
    }
    if (has_files(driver) && !driver->is_scanned) {
        log_info(&driver->node->log, "reading the data files in %s: %llu MB",
                 driver->node->config.data_dir, (unsigned long long)driver->total_bytes >> 20);
        enter(driver, RECOVERY_READING, now_ms);
        loader_begin_scan(&driver->loader);
        return true;
    }
    if (driver->is_planned && driver->loader.plan.proposal.kind != PROPOSE_NOTHING) {
        persistence_proposal(driver, driver->loader.plan.proposal, now_ms);
    }
    if (driver->is_planned && driver->answers == NULL && now_ms < driver->ask_at_ms) {
        return false;
    }
    if (!driver->is_planned && driver->stage == RECOVERY_NONE) {
        enter(driver, RECOVERY_ASKING, now_ms);
    }
    if (ask_all(driver, now_ms)) {
        follow_plan(driver, now_ms);
        return true;
    }
    return false;
}

void recovery_driver_follow_view(struct persistence_driver *driver)
{
    driver->has_orphans = mode_of(driver) != PERSIST_OFF &&
                          driver->view->nodes[driver->self].status == NODE_SYNCING &&
                          slot_set_count(&driver->left_out) > 0;
    driver->accepts_loss = driver->accepts_loss && driver->has_orphans;
    plan_anew(driver);
}

void recovery_driver_deinit(struct persistence_driver *driver)
{
    forget_answers(driver);
    disk_index_destroy(driver->loader.index);
}
