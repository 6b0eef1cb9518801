#include "node/control/persistence/persistence.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/control/persistence/persistence_state.h"
#include "node/control/thread/control_request.h"
#include "node/core/peers.h"
#include "node/disk/checkpoint.h"
#include "node/os/clock.h"
#include "ring/quorum.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define BUSY_TICK_SECONDS 0.002
#define TICK_SECONDS 0.05
#define PROPOSAL_PERIOD_MS 50
#define SYNC_PERIOD_MS 1000 /* also while no cut is made */
#define RETRY_MS_MIN 500    /* after a failure; it doubles */
#define RETRY_MS_MAX 8000
#define SEGMENTS_MAX 16 /* each start adds one; then a new generation replaces them */
#define IDLE_LOOK_NS 1000000
#define HANGS_LEASES 4 /* for one step of the writer */
#ifndef DISK_GENERATION_BYTES_MIN
#define DISK_GENERATION_BYTES_MIN (32u * 1024 * 1024)
#endif
#ifndef DISK_QUEUE_BYTES_MAX
#define DISK_QUEUE_BYTES_MAX (64u * 1024 * 1024)
#endif

/* ---- messages ---- */

struct disk_message {
    struct mail mail;
    struct node_id sender;
    size_t size;
    char bytes[];
};

static void post(struct persistence_driver *driver, const struct node_id *sender,
                 struct bytes bytes)
{
    struct disk_message *message = malloc(sizeof(*message) + bytes.size);
    if (message != NULL) {
        *message = (struct disk_message){.sender = *sender, .size = bytes.size};
        memcpy(message->bytes, bytes.data, bytes.size);
        mailbox_post(&driver->messages, &message->mail);
        ev_async_send(driver->thread->loop, &driver->wake);
    }
}

/* torc.disk NODE-ID MESSAGE */
void torc_disk_command(struct call *call)
{
    struct node_id sender;
    if (call->argc != 3 || node_id_parse(&sender, call->argv[1]) != TORC_OK ||
        call->argv[2].size == 0) {
        call_reply_syntax_error(call);
        return;
    }
    post(worker_node(call->worker)->persistence, &sender, call->argv[2]);
    reply_ok(call->reply);
}

void persistence_send(struct persistence_driver *driver, size_t node, const struct buf *message)
{
    if (message->failed) {
        return;
    }
    if ((int)node == driver->self) {
        post(driver, &driver->node->id, buf_bytes(message));
        return;
    }
    struct peer *peer = peers_find(driver->node->peers, &driver->view->nodes[node].id);
    char id[NODE_ID_TEXT_SIZE];
    node_id_format(&driver->node->id, id);
    const struct bytes argv[] = {BYTES_LITERAL("torc.disk"), bytes_of(id), buf_bytes(message)};
    if (peer != NULL) {
        control_request_send(driver->thread, peer, 3, argv, NULL, NULL);
    }
}

static void take_messages(struct persistence_driver *driver, bool drops)
{
    for (struct mail *mail = mailbox_take(&driver->messages); mail != NULL;) {
        struct disk_message *message = (struct disk_message *)mail;
        const int sender = drops || mode_of(driver) == PERSIST_OFF
                               ? -1
                               : view_find(driver->view, &message->sender);
        const struct bytes content = {message->bytes + 1, message->size - 1};
        const enum disk_message_kind kind = (enum disk_message_kind)message->bytes[0];
        if (sender >= 0 && kind == MESSAGE_CUT) {
            cuts_driver_receive(driver, (size_t)sender, content);
        } else if (sender >= 0) {
            recovery_driver_receive(driver, (size_t)sender, kind, content);
        }
        mail = mail->next;
        free(message);
    }
}

void persistence_proposal(struct persistence_driver *driver, struct persistence_proposal proposal,
                          uint64_t now_ms)
{
    struct quorum *quorum = driver->thread->quorum;
    if (now_ms >= driver->proposal_at_ms && quorum_view(quorum)->epoch == driver->view->epoch) {
        driver->proposal_at_ms = now_ms + PROPOSAL_PERIOD_MS;
        quorum_propose_persistence(quorum, proposal, clock_lease_ms());
        node_wake_control(driver->node);
    }
}

/* ---- opening and closing the log ---- */

static void give_orders(struct persistence_driver *driver)
{
    writer_order(driver->node, &driver->orders);
    driver->report.is_idle = false;
}

static bool has_chains(const struct persistence_driver *driver)
{
    return driver->is_open && checkpoint_is_done(driver->node, driver->first_pass);
}

static bool withholds(struct disk *disk)
{
    spin_lock(&disk->lock);
    const bool result = disk->withholds;
    spin_unlock(&disk->lock);
    return result;
}

bool persistence_is_established(struct persistence_driver *driver)
{
    return has_chains(driver) &&
           (mode_of(driver) != PERSIST_ALWAYS ||
            (driver->report.manifest.whole == driver->view->persistence.mode_epoch &&
             !withholds(&driver->node->disk)));
}

/* Disk lock held. With `always` the queue is bounded as a stream is: by refusing writes. */
static void limit_queue(struct disk *disk)
{
    if (disk_gates(disk) || disk->log->queued == 0 || disk->log->queued_max == UINT64_MAX) {
        disk->log->queued_max = disk_gates(disk) ? UINT64_MAX : DISK_QUEUE_BYTES_MAX;
    }
}

/* Only while the writer is idle is the next segment's number known. */
static void open_log(struct persistence_driver *driver)
{
    struct disk *disk = &driver->node->disk;
    spin_lock(&disk->lock);
    driver->is_open = driver->report.is_idle && disk->log->queued == 0 &&
                      driver->report.manifest.on_epoch == driver->orders.on_epoch;
    if (driver->is_open) {
        limit_queue(disk);
        disk_log_open(disk->log, driver->report.manifest.last + 1);
        driver->era = disk->log->era;
    }
    disk_unlock(disk);
    driver->first_pass = driver->last_pass = driver->is_open ? UINT64_MAX : 0;
}

static void close_log(struct persistence_driver *driver, bool drops_queue)
{
    struct disk *disk = &driver->node->disk;
    spin_lock(&disk->lock);
    drops_queue ? disk_log_break(disk->log) : disk_log_close(disk->log);
    disk_unlock(disk);
    driver->is_open = false;
}

static void note_failure(struct persistence_driver *driver, uint64_t now_ms)
{
    const int error = driver->report.error_count != driver->errors_seen ? driver->report.error : 0;
    if (!driver->is_failing || (error != driver->error && error != 0)) {
        log_error(&driver->node->log, "cannot write to %s (--data-dir): %s. %s",
                  driver->node->config.data_dir,
                  error != 0 ? strerror(error) : "the disk is slower than the writes",
                  mode_of(driver) == PERSIST_ALWAYS
                      ? "This node takes no writes until it can"
                      : "This node serves on, and its files fall behind");
        driver->error = error;
    }
    driver->is_open = false;
    driver->is_failing = true;
    driver->failure_count++;
    driver->errors_seen = driver->report.error_count;
    driver->has_lost_files =
        driver->has_lost_files || driver->report.loss_count != driver->losses_seen;
    driver->losses_seen = driver->report.loss_count;
    driver->retry_ms = driver->retry_ms == 0 ? RETRY_MS_MIN : 2 * driver->retry_ms;
    driver->retry_ms = driver->retry_ms < RETRY_MS_MAX ? driver->retry_ms : RETRY_MS_MAX;
    driver->retry_at_ms = now_ms + driver->retry_ms;
}

static bool is_broken(struct persistence_driver *driver)
{
    struct disk *disk = &driver->node->disk;
    spin_lock(&disk->lock);
    limit_queue(disk);
    const bool broken = driver->is_open && !disk->log->is_open;
    spin_unlock(&disk->lock);
    return broken || driver->report.error_count != driver->errors_seen;
}

static bool wants_log(const struct persistence_driver *driver)
{
    return mode_of(driver) > PERSIST_SNAPSHOT ||
           (mode_of(driver) == PERSIST_SNAPSHOT &&
            (driver->snapshot_runs || driver->has_lost_files));
}

static void follow_log(struct persistence_driver *driver, uint64_t now_ms)
{
    struct node *node = driver->node;
    if (is_broken(driver)) {
        close_log(driver, true); /* it may have been opened since the writer has failed */
        note_failure(driver, now_ms);
    }
    if (driver->is_open && !wants_log(driver)) {
        close_log(driver, false);
        give_orders(driver);
    } else if (!driver->is_open && wants_log(driver) && now_ms >= driver->retry_at_ms) {
        open_log(driver);
    }
    if (driver->is_open && driver->first_pass == UINT64_MAX) {
        driver->first_pass = driver->last_pass = checkpoint_begin(node, 0);
    }
    const bool is_synced = driver->report.synced_era == driver->era;
    if (driver->is_failing && is_synced && persistence_is_established(driver)) {
        log_info(&node->log, "the files in %s follow the keys again", node->config.data_dir);
        driver->is_failing = false;
        if (driver->has_lost_files) {
            cuts_driver_want(driver, cuts_now(&node->cuts), false); /* replaces the lost snapshot */
        }
    }
    driver->is_failing = driver->is_failing && mode_of(driver) != PERSIST_OFF;
    atomic_store(&node->disk.refuses_writes,
                 driver->is_failing && mode_of(driver) == PERSIST_ALWAYS);
}

/* ---- what the files are worth ---- */

static void promise(struct persistence_driver *driver, uint64_t whole, bool needs_log)
{
    driver->orders.promise = (struct disk_promise){.number = driver->orders.promise.number + 1,
                                                   .position = disk_position(&driver->node->disk),
                                                   .era = needs_log ? driver->era : 0,
                                                   .whole = whole,
                                                   .releases = needs_log};
    give_orders(driver);
}

/* True if the node has removed the mark of its last stop, and has not come up after all. */
static bool lacks_stop_mark(const struct persistence_driver *driver)
{
    const struct manifest *found = &driver->loader.manifest;
    return !driver->serves && driver->orders.promise.number > 0 &&
           driver->orders.promise.whole != WHOLE_BY_STOP && found->whole == WHOLE_BY_STOP &&
           found->on_epoch == driver->orders.on_epoch;
}

/* Until the node serves, the manifest speaks of the files of its earlier run. */
static void follow_manifest(struct persistence_driver *driver, uint64_t now_ms)
{
    const uint64_t whole = driver->report.manifest.whole;
    const uint64_t wanted = driver->serves ? driver->view->persistence.mode_epoch : whole;
    if (driver->report.promise != driver->orders.promise.number) {
        return;
    }
    if (lacks_stop_mark(driver)) {
        promise(driver, WHOLE_BY_STOP, false);
    } else if (mode_of(driver) == PERSIST_ALWAYS && has_chains(driver) &&
               (whole != wanted || withholds(&driver->node->disk))) {
        promise(driver, wanted, true);
    } else if (driver->serves && whole == WHOLE_BY_STOP && now_ms >= driver->retry_at_ms) {
        promise(driver, loader_is_busy(&driver->loader) ? 0 : driver->loader.whole_cut, false);
    }
}

bool persistence_may_complete(struct persistence_driver *driver)
{
    if (mode_of(driver) == PERSIST_OFF || (is_up(driver) && driver->has_completed)) {
        driver->has_completed = driver->view != NULL;
        return true;
    }
    if (atomic_load(&driver->node->disk.is_recovering)) {
        return false;
    }
    if (driver->complete_epoch != driver->view->epoch) {
        driver->serves = true;
        driver->complete_epoch = driver->view->epoch;
        cuts_driver_claim_return(driver);
        driver->complete_position = disk_position(&driver->node->disk);
        give_orders(driver);
        ev_async_send(driver->thread->loop, &driver->wake);
    }
    if (driver->report.promise != driver->orders.promise.number) {
        return false; /* the manifest is about to change */
    }
    /* What it has loaded and was sent must replace its older chains, unless it can write nothing.
     */
    const bool is_synced = driver->report.synced >= driver->complete_position;
    const bool may = mode_of(driver) == PERSIST_ALWAYS
                         ? is_synced && persistence_is_established(driver)
                         : driver->report.manifest.whole != WHOLE_BY_STOP &&
                               (is_synced || driver->is_failing || !wants_log(driver));
    driver->has_completed = driver->has_completed || may;
    return may;
}

bool persistence_steps_down(const struct persistence_driver *driver)
{
    if (mode_of(driver) != PERSIST_ALWAYS || !is_up(driver) || !driver->is_spare) {
        return false;
    }
    const uint64_t since_ms = driver->report.busy_since_ms;
    return driver->is_failing ||
           (since_ms != 0 &&
            clock_monotonic_ms() > since_ms + HANGS_LEASES * (uint64_t)driver->view->lease_ms);
}

bool persistence_is_recovering(const struct persistence_driver *driver)
{
    return driver->stage != RECOVERY_NONE;
}

bool persistence_files_are_needed(const struct persistence_driver *driver)
{
    return mode_of(driver) != PERSIST_OFF &&
           driver->news.durable < persistence_first_count(driver->moved_epoch);
}

/* ---- generations ---- */

static bool has_outgrown(const struct persistence_driver *driver)
{
    const struct disk_report *report = &driver->report;
    const uint64_t by_memory = node_memory(driver->node) * 9 / 5;
    const uint64_t by_files = driver->base_bytes * 7 / 5; /* some values take less room in memory */
    return report->file_bytes >
               DISK_GENERATION_BYTES_MIN + (by_memory > by_files ? by_memory : by_files) ||
           report->manifest.last >= report->manifest.first + SEGMENTS_MAX;
}

static void follow_generations(struct persistence_driver *driver)
{
    struct disk *disk = &driver->node->disk;
    const struct own_claim *claimed = &driver->claimed;
    if (claimed->cut != 0 && driver->news.durable >= claimed->cut &&
        claimed->needs > driver->orders.keep_from) {
        driver->orders.keep_from = claimed->needs;
        driver->base_bytes = 0;
        give_orders(driver);
    }
    if (!driver->is_open || !checkpoint_is_done(driver->node, driver->last_pass)) {
        return;
    }
    driver->rewritten = driver->rewrite;
    /* One generation at a time: the files of the one before must be gone. */
    const bool is_alone = claimed->era == driver->era && driver->report.is_idle &&
                          driver->orders.keep_from != 0 &&
                          driver->report.manifest.first >= driver->orders.keep_from &&
                          driver->report.manifest.first >= atomic_load(&disk->pass_from);
    if (is_alone && driver->base_bytes == 0 && atomic_load(&disk->pass_from) != 0) {
        const uint64_t effects = disk_effect_bytes(disk) - driver->effects_before;
        const uint64_t files = driver->report.file_bytes;
        driver->base_bytes = files > effects ? files - effects : 1;
    }
    if (is_up(driver) &&
        (driver->news.rewrite > driver->rewrite || (is_alone && has_outgrown(driver)))) {
        spin_lock(&disk->lock);
        const uint32_t segment = ++disk->log->segment;
        spin_unlock(&disk->lock);
        driver->rewrite =
            driver->news.rewrite > driver->rewrite ? driver->news.rewrite : driver->rewrite;
        driver->generation_count++;
        driver->last_pass = checkpoint_begin(driver->node, segment);
        driver->effects_before = disk_effect_bytes(disk);
    }
}

static void sync_regularly(struct persistence_driver *driver, uint64_t now_ms)
{
    if (now_ms < driver->sync_at_ms) {
        return;
    }
    /* Also with nothing to sync, so that the writer notices files that were removed. */
    if (driver->orders.on_epoch != 0 || driver->report.manifest.on_epoch != 0) {
        give_orders(driver);
    }
    driver->sync_at_ms = now_ms + SYNC_PERIOD_MS;
}

/* ---- regularly ---- */

bool persistence_may_become(const struct persistence_driver *driver, enum persist_mode mode)
{
    return mode_of(driver) != PERSIST_ALWAYS || mode == PERSIST_ALWAYS || mode == PERSIST_OFF ||
           driver->left_out_epoch != driver->view->epoch;
}

static void ask_for_option(struct persistence_driver *driver, uint64_t now_ms)
{
    const unsigned asked = driver->node->config.persist_asked;
    if (!driver->wants_option || !is_up(driver) ||
        !persistence_may_become(driver, (enum persist_mode)asked) ||
        !level_has(driver->view->level, FEATURE_PERSISTENCE)) {
        return;
    }
    driver->wants_option = mode_of(driver) != asked && !driver->view->persistence.pinned;
    if (driver->wants_option) {
        persistence_proposal(driver, (struct persistence_proposal){PROPOSE_MODE, asked}, now_ms);
    } else if (mode_of(driver) != asked) {
        log_info(&driver->node->log,
                 "the cluster has persist %s, as CONFIG SET has chosen; --persist %s has no effect",
                 persist_mode_name(mode_of(driver)), persist_mode_name((enum persist_mode)asked));
    }
}

/* Only this thread changes driver->status, so it may read it without the lock. */
static void follow_history(const struct persistence_driver *driver,
                           struct persistence_status *status)
{
    struct save_history *history = &status->history;
    const uint64_t changes = NODE_STAT(driver->node, changes); /* before the counter is read */
    const uint64_t wall_ms = clock_wall_ms();
    *history = driver->status.history;
    save_history_count(history, changes, cuts_now(&driver->node->cuts), driver->news.saved);
    history->saved_changes = status->saved_ms != 0 ? history->saved_changes : 0;
    stopwatch_follow(&history->saves, status->is_saving, wall_ms);
    stopwatch_follow(
        &history->rewrites,
        status->is_rewriting || (status->is_writing && status->mode > PERSIST_SNAPSHOT), wall_ms);
}

/* LASTSAVE speaks of all slots. So it stands still while cuts leave some out. */
static uint64_t last_save_ms(const struct persistence_driver *driver)
{
    const bool stands =
        driver->status.saved_ms != 0 && of_all_slots(driver, driver->news.saved) == 0;
    return stands ? driver->status.saved_ms : driver->news.saved_ms;
}

void persistence_publish(struct persistence_driver *driver)
{
    struct disk *disk = &driver->node->disk;
    const struct disk_report *report = &driver->report;
    const struct cut_news *news = &driver->news;
    const enum persist_mode mode = mode_of(driver);
    const bool has_cut =
        mode != PERSIST_OFF &&
        news->covered >= persistence_first_count(driver->view->persistence.on_epoch);
    const uint64_t awaited = mode == PERSIST_SNAPSHOT ? news->wanted : driver->bgsave_count;
    struct persistence_status status = {
        .mode = (uint8_t)mode,
        .is_pinned = driver->view != NULL && driver->view->persistence.pinned,
        .is_failing = driver->is_failing,
        .error = driver->is_failing ? driver->error : 0,
        .is_whole = mode == PERSIST_ALWAYS && persistence_is_established(driver),
        .is_writing = driver->is_open && !checkpoint_is_done(driver->node, driver->last_pass),
        .is_saving = mode != PERSIST_OFF && awaited != 0 && awaited >= news->saved &&
                     awaited >= news->failed,
        .is_rewriting = mode != PERSIST_OFF && news->rewrite > news->rewritten,
        .save_has_failed = mode != PERSIST_OFF && news->failed > news->covered,
        .files_are_needed = persistence_files_are_needed(driver),
        .covered_ms = has_cut ? news->covered_ms : 0,
        .saved_ms = has_cut ? last_save_ms(driver) : 0,
        .file_bytes = report->file_bytes,
        .written_bytes = report->written_bytes,
        .sync_count = report->sync_count,
        .sync_us = report->sync_us,
        .failure_count = driver->failure_count,
        .generation_count = driver->generation_count,
        .busy_ms = report->busy_since_ms == 0 ? 0 : clock_monotonic_ms() - report->busy_since_ms,
        .damaged_files = driver->damaged_files,
        .stage = driver->stage,
        .stage_ms = driver->began_wall_ms,
        .read_bytes = atomic_load(&driver->loader.read_bytes),
        .total_bytes = driver->total_bytes,
        .waiting_slots = driver->waiting_slots,
        .awaited = driver->awaited};
    follow_history(driver, &status);
    spin_lock(&disk->lock);
    status.queued_bytes = disk->log->queued;
    spin_unlock(&disk->lock);
    pthread_mutex_lock(&driver->status_lock);
    driver->status = status;
    pthread_mutex_unlock(&driver->status_lock);
}

void persistence_status(struct node *node, struct persistence_status *out)
{
    struct persistence_driver *driver = node->persistence;
    pthread_mutex_lock(&driver->status_lock);
    *out = driver->status;
    pthread_mutex_unlock(&driver->status_lock);
}

/* True while it has to look again soon. */
static bool follow_disk(struct persistence_driver *driver, uint64_t now_ms)
{
    follow_log(driver, now_ms);
    follow_manifest(driver, now_ms);
    follow_generations(driver);
    sync_regularly(driver, now_ms);
    const bool is_starting = !driver->has_completed && driver->stage == RECOVERY_NONE &&
                             (driver->serves || !has_chains(driver));
    return !driver->is_failing && wants_log(driver) &&
           (!driver->is_open || is_starting ||
            driver->report.promise != driver->orders.promise.number);
}

static void tick(struct persistence_driver *driver)
{
    const uint64_t now_ms = clock_monotonic_ms();
    const bool has_view = driver->view != NULL && driver->thread->quorum != NULL;
    const bool is_used = atomic_load(&driver->node->disk.is_used);
    bool is_busy = false;
    driver->report = writer_report(driver->node);
    take_messages(driver, !has_view);
    if (has_view) {
        ask_for_option(driver, now_ms);
    }
    if (has_view && is_used) {
        is_busy = follow_disk(driver, now_ms);
        is_busy = recovery_driver_tick(driver, now_ms) || is_busy;
        is_busy = cuts_driver_tick(driver, now_ms) || is_busy;
    }
    is_busy = persist_requests_tick(driver, now_ms) || is_busy;
    persistence_publish(driver);
    const bool has_work =
        mode_of(driver) != PERSIST_OFF || driver->requests != NULL ||
        (has_view && driver->wants_option) ||
        (is_used && (!driver->report.is_idle || driver->report.manifest.on_epoch != 0 ||
                     loader_is_busy(&driver->loader)));
    driver->timer.repeat = is_busy ? BUSY_TICK_SECONDS : has_work ? TICK_SECONDS : 0;
    ev_timer_again(driver->thread->loop, &driver->timer);
}

static void on_timer(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    tick(watcher->data);
}

static void on_wake(struct ev_loop *loop, ev_async *watcher, int events)
{
    (void)loop;
    (void)events;
    tick(watcher->data);
}

/* ---- views ---- */

static void find_slots(struct persistence_driver *driver)
{
    const struct view *view = driver->view;
    driver->is_spare = true;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        const size_t count = view_owners(view, (uint16_t)slot, owners);
        const bool is_served = view_slot_is_served(view, (uint16_t)slot);
        bool owns = false;
        for (size_t i = 0; i < count && is_served; i++) {
            owns = owns || owners[i] == driver->self;
        }
        slot_set_put(&driver->owned, slot, owns);
        slot_set_put(&driver->left_out, slot, !is_served);
        driver->is_spare = driver->is_spare && (!owns || count > 1);
        driver->left_out_epoch = is_served ? driver->left_out_epoch : view->epoch;
    }
    atomic_store(&driver->node->disk.left_out_epoch, driver->left_out_epoch);
}

/* A node that has served without `always` goes on acknowledging while it writes its copies: the
 * promise begins when all have. Any other acknowledges nothing that it could lose. */
static void set_gate(struct persistence_driver *driver, bool gates)
{
    struct disk *disk = &driver->node->disk;
    if (gates == disk_gates(disk)) {
        return;
    }
    spin_lock(&disk->lock);
    disk->withholds = gates && !driver->serves;
    atomic_store(&disk->gates, gates);
    atomic_store(&disk->stream->acked, gates ? driver->report.synced : UINT64_MAX);
    disk_unlock(disk);
    workers_look_again(driver->node);
}

static void follow_mode(struct persistence_driver *driver, const struct view *view)
{
    struct node *node = driver->node;
    const struct persistence *next = &view->persistence;
    if (next->mode != mode_of(driver)) {
        log_info(
            &node->log, "persistence is %s%s%s", persist_mode_name((enum persist_mode)next->mode),
            persistence_is_on(next) ? ", in " : ": deleting the files in ", node->config.data_dir);
        driver->snapshot_runs = true;
    }
    driver->report = writer_report(node);
    atomic_store(&node->disk.is_used, true);
    if (next->on_epoch != driver->orders.on_epoch || driver->view == NULL) {
        close_log(driver, true);
        spin_lock(&node->disk.lock);
        node->disk.log->is_broken = false; /* nothing has failed */
        disk_unlock(&node->disk);
        driver->orders.cluster_id = view->cluster_id;
        driver->orders.on_epoch = next->on_epoch;
        driver->claimed = driver->unsynced = (struct own_claim){0};
        driver->rewrite = driver->rewritten = persistence_first_count(view->epoch) - 1;
    }
    if (next->on_epoch != driver->report.manifest.on_epoch) {
        give_orders(driver);
    }
    /* Now, so that it gets the first refill and what is loaded. */
    if (!driver->is_open && !driver->is_failing && next->mode != mode_of(driver) &&
        persistence_is_on(next)) {
        open_log(driver);
        give_orders(driver); /* starts the writer */
    }
    set_gate(driver, next->mode == PERSIST_ALWAYS);
}

void persistence_install(struct persistence_driver *driver, const struct view *view)
{
    struct node *node = driver->node;
    const int self = view_find(view, &node->id);
    atomic_store(&node->config.persist, view->persistence.mode);
    if (self < 0 || view->nodes[self].incarnation != node->incarnation) {
        return; /* it may be older than the files, and gives the node nothing to do */
    }
    if (persistence_is_on(&view->persistence)) {
        cuts_advance(&node->cuts, persistence_first_count(view->epoch));
    }
    if (persistence_is_on(&view->persistence) || atomic_load(&node->disk.is_used) ||
        driver->report.manifest.on_epoch != 0) {
        follow_mode(driver, view);
    }
    view_release(driver->view);
    driver->view = view_retain(view);
    driver->self = self;
    driver->first_epoch = driver->first_epoch != 0 ? driver->first_epoch : view->epoch;
    driver->moved_epoch = view->changing ? view->epoch : driver->moved_epoch;
    driver->proposal_at_ms = 0;
    if (persistence_is_on(&view->persistence)) {
        find_slots(driver);
    }
    /* If the others have ended before it came up, a recovery needs its files after all. */
    driver->serves = is_up(driver) || view->nodes[self].last_up >= driver->first_epoch ||
                     (driver->serves && slot_set_count(&driver->left_out) == 0);
    cuts_driver_follow_view(driver);
    recovery_driver_follow_view(driver);
    if (atomic_load(&node->disk.is_used) || driver->wants_option) {
        ev_async_send(driver->thread->loop, &driver->wake);
    }
}

/* ---- life ---- */

int persistence_create(struct control_thread *thread, struct takeover_driver *takeover)
{
    struct persistence_driver *driver = calloc(1, sizeof(*driver));
    if (driver == NULL) {
        return TORC_ENOMEM;
    }
    thread->node->persistence = driver;
    driver->thread = thread;
    driver->takeover = takeover;
    driver->node = driver->loader.node = thread->node;
    driver->leader = -1;
    driver->wants_option = driver->node->config.persist_given;
    pthread_mutex_init(&driver->status_lock, NULL);
    ev_timer_init(&driver->timer, on_timer, 0, 0);
    ev_async_init(&driver->wake, on_wake);
    driver->timer.data = driver->wake.data = driver;
    ev_async_start(driver->thread->loop, &driver->wake);
    return TORC_OK;
}

int persistence_open(struct persistence_driver *driver)
{
    const int result = disk_open(driver->node);
    driver->report = writer_report(driver->node);
    driver->loader.manifest = driver->report.manifest;
    driver->orders.on_epoch = driver->report.manifest.on_epoch;
    driver->total_bytes = driver->report.file_bytes;
    return result;
}

bool persistence_has_keys(struct persistence_driver *driver)
{
    return loader_finds_keys(driver->node, &driver->loader.manifest);
}

void persistence_discard(struct persistence_driver *driver)
{
    if (driver->report.manifest.on_epoch != 0) {
        driver->orders.on_epoch = 0;
        give_orders(driver);
        writer_stop(driver->node);
    }
}

static void await_writer(struct persistence_driver *driver)
{
    give_orders(driver);
    while (!driver->report.is_idle) {
        nanosleep(&(struct timespec){.tv_nsec = IDLE_LOOK_NS}, NULL);
        driver->report = writer_report(driver->node);
    }
}

/* True if the files are whole now. */
static bool write_the_rest(struct persistence_driver *driver)
{
    struct node *node = driver->node;
    driver->orders.keep_from = 0;
    await_writer(driver);
    if (is_broken(driver)) {
        close_log(driver, true);
    }
    if (!has_chains(driver)) {
        if (atomic_load(&node->disk.skips_last_snapshot)) {
            return false;
        }
        log_info(&node->log, "writing the keys to %s", node->config.data_dir);
    }
    if (!driver->is_open) {
        open_log(driver);
    }
    if (!driver->is_open || !checkpoint_at_stop(node, &driver->thread->adapter)) {
        return false;
    }
    promise(driver, WHOLE_BY_STOP, true);
    await_writer(driver);
    return driver->report.manifest.whole == WHOLE_BY_STOP;
}

bool persistence_finish(struct persistence_driver *driver)
{
    struct node *node = driver->node;
    bool is_well = true;
    persist_requests_stop(driver);
    if (mode_of(driver) != PERSIST_OFF && driver->serves) {
        const bool is_whole = write_the_rest(driver);
        is_well = is_whole || atomic_load(&node->disk.skips_last_snapshot);
        if (is_whole) {
            log_info(&node->log, "the files in %s have all keys of this node",
                     node->config.data_dir);
        } else if (!is_well) {
            log_error(&node->log,
                      "cannot write to %s (--data-dir): %s. The files lack the last writes",
                      node->config.data_dir, strerror(writer_report(node).error));
        }
    } else if (lacks_stop_mark(driver)) {
        promise(driver, WHOLE_BY_STOP, false);
    }
    writer_stop(node);
    return is_well;
}

void persistence_destroy(struct persistence_driver *driver)
{
    if (driver == NULL) {
        return;
    }
    take_messages(driver, true);
    recovery_driver_deinit(driver);
    ack_set_deinit(&driver->part.acks);
    buf_deinit(&driver->part.prepared);
    view_release(driver->view);
    pthread_mutex_destroy(&driver->status_lock);
    free(driver);
}
