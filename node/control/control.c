#include "node/control/control.h"

#include "base/error.h"
#include "node/config/config_ports.h"
#include "node/control/membership/join_cluster.h"
#include "node/control/slots/takeover_driver.h"
#include "node/control/slots/view_install.h"
#include "node/control/thread/control_request.h"
#include "node/control/thread/file_writer.h"
#include "node/control/views/member_meta.h"
#include "node/control/views/settings_driver.h"
#include "node/control/views/settings_file.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/core/rest.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/os/resolver.h"
#include "node/os/thread.h"
#include "node/persistence/persistence.h"
#include "node/pubsub/pubsub.h"
#include "node/replicas/copy_audit.h"
#include "node/security/datagrams.h"
#include "node/store/keys/key_counts.h"
#include "node/tracking/tracking.h"
#include "ring/quorum/quorum.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TICK_SECONDS 0.01
#define TAKEOVER_TICK_SECONDS 0.002 /* see takeover_driver_is_urgent */
#define REST_MS_MAX 250             /* between two ticks of an idle node: see core/rest.h */
#define CALM_MS_MAX 90              /* between two ticks while the cluster is stable */
#define CATCH_UP_PERIOD_MS 100
#define HOUSEKEEPING_PERIOD_MS 1000
#define EXCHANGE_PERIOD_MS 30000 /* full state with a random member: repairs lost datagrams */
#define EXCHANGE_SOON_MS 3000    /* the second exchange, once others know this node */
#define LAST_WRITES_MS (2 * FILE_WRITER_HANG_MS) /* the write under way at a stop, and one more */

/* Keeps the thread at its usual tick rate for a while, because it has work or the cluster has
 * trouble. Requests of clients do not call for that. */
static void alert(struct control *control)
{
    control->alert_until_ms = clock_monotonic_ms() + REST_AFTER_SECONDS * 1000;
    rest_interrupt(control->thread.node);
}

/* What a message may make due, as well as time. */
static void drive_views(struct control *control)
{
    quorum_driver_tick(&control->quorum_driver);
    settings_driver_tick(control->settings);
    groups_driver_tick(&control->groups);
    sweep_driver_tick(&control->sweeps);
    probe_server_tick(&control->probe_server);
}

static void on_wake(struct ev_loop *loop, ev_async *watcher, int events)
{
    (void)events;
    struct control *control = watcher->data;
    if (atomic_load(&control->thread.node->stopping)) {
        ev_break(loop, EVBREAK_ALL);
        return;
    }
    if (control->thread.quorum == NULL) {
        return; /* the node is still joining */
    }
    if (crash_notice_send(&control->crash_notice)) {
        ev_timer_stop(loop, &control->tick);
        ev_io_stop(loop, &control->udp_reader);
        return;
    }
    alert(control);
    if (atomic_exchange(&control->name_answered, false)) {
        control->search.refresh_at_ms = 0;
    }
    drive_views(control);
    takeover_driver_tick(control->takeover, clock_monotonic_ms());
}

static void on_turn(struct ev_loop *loop, ev_async *watcher, int events)
{
    (void)loop;
    (void)events;
    struct control *control = watcher->data;
    atomic_fetch_add(&control->turns, 1);
}

uint64_t control_ask_for_turn(struct control *control)
{
    const uint64_t turns = atomic_load(&control->turns);
    ev_async_send(control->thread.loop, &control->turn);
    return turns;
}

/* ---- regularly ---- */

/* Counts the keys that this node holds as a replica. */
static void count_copied(struct node *node)
{
    const _Atomic uint64_t *primary = node->slot_roles.primary;
    atomic_store(&node->copied_keys, store_key_count_without(node->store, primary) +
                                         store_key_count_without(node->incoming_store, primary));
}

static void measure_rates(struct control *control)
{
    struct node *node = control->thread.node;
    const struct rates_seen *before = &control->rates_seen;
    struct rates_seen now = {.at_ms = clock_monotonic_ms(),
                             .requests = NODE_STAT(node, commands),
                             .peer_requests = NODE_STAT(node, commands_from_peers),
                             .bytes_in = NODE_STAT(node, bytes_in),
                             .bytes_out = NODE_STAT(node, bytes_out)};
    uint64_t passed_ms = now.at_ms - before->at_ms;
    if (before->at_ms != 0 && passed_ms > 0) {
        uint64_t requests = (now.requests - before->requests) * 1000 / passed_ms;
        atomic_store(&node->operations_per_second, (uint32_t)requests);
        uint64_t peer_requests = (now.peer_requests - before->peer_requests) * 1000 / passed_ms;
        atomic_store(&node->peer_operations_per_second, (uint32_t)peer_requests);
        atomic_store(&node->bytes_in_per_second,
                     (now.bytes_in - before->bytes_in) * 1000 / passed_ms);
        atomic_store(&node->bytes_out_per_second,
                     (now.bytes_out - before->bytes_out) * 1000 / passed_ms);
    }
    control->rates_seen = now;
}

static void housekeeping(struct control *control)
{
    struct node *node = control->thread.node;
    if (!node_rests(node)) {
        count_copied(node);
    }
    rest_count_second(node);
    measure_rates(control);
    struct gossip_load load = {.key_count = node_primary_keys(node),
                               .memory_bytes = node_memory(node),
                               .operations_per_second = atomic_load(&node->operations_per_second)};
    if (load.memory_bytes > atomic_load(&node->memory_peak)) {
        atomic_store(&node->memory_peak, load.memory_bytes);
    }
    pthread_mutex_lock(&node->gossip_lock);
    if (node->gossip != NULL) {
        gossip_set_load(node->gossip, &load);
    }
    pthread_mutex_unlock(&node->gossip_lock);
}

/* Clears the tables by peer index that would mislead about the next peer with that index. */
static void forget_peer(void *context, uint16_t peer)
{
    struct control *control = context;
    pubsub_forget_peer(control->thread.node->pubsub, peer);
    copy_audit_forget_peer(control->thread.node->copy_audit, peer);
    peer_figures_forget(&control->figures, peer);
    voter_report_forget_peer(&control->report, peer);
}

static void forget_strangers(struct control *control, uint64_t now_ms)
{
    struct node *node = control->thread.node;
    if (node->late_slots.count == 0) { /* those may name the members of an earlier view */
        peers_sweep(node->peers,
                    &(struct peers_sweep){.installed = node->view,
                                          .newest = quorum_view(control->thread.quorum),
                                          .now_ms = now_ms,
                                          .has_lease = node_has_lease(node),
                                          .workers = node->worker_count,
                                          .forget = forget_peer,
                                          .context = control});
    }
}

/* Gossip reports only once that a member knows a newer view, so a fetch that has failed is repeated
 * here. */
static void catch_up(struct control *control)
{
    struct node *node = control->thread.node;
    uint64_t epoch = atomic_load(&node->epoch);
    struct node_id ahead;
    uint64_t found = 0;
    pthread_mutex_lock(&node->gossip_lock);
    for (size_t i = 0; node->gossip != NULL && i < gossip_member_count(node->gossip); i++) {
        const struct gossip_member *member = gossip_member_at(node->gossip, i);
        /* Choose at random: one member may be out of this node's reach. */
        if (member->epoch > epoch && member->status == GOSSIP_ALIVE &&
            prng_below(&control->thread.prng, ++found) == 0) {
            ahead = member->id;
        }
    }
    pthread_mutex_unlock(&node->gossip_lock);
    if (found > 0) {
        quorum_driver_fetch_view(&control->quorum_driver, &ahead);
    }
}

/* How long the thread may sleep beyond its usual tick; 0 = not at all. Ends the node's rest if
 * there is trouble. */
static uint64_t rest_ms(struct control *control)
{
    struct node *node = control->thread.node;
    const uint64_t calm_until_ms = quorum_calm_until_ms(control->thread.quorum);
    /* Clients that cache keys rely on workers to notice a silent peer in time. */
    if (calm_until_ms == 0 || node_has_busy_slots(node) ||
        probes_are_close(&control->prober.probes) || atomic_load(&node->tracking->clients) > 0) {
        alert(control);
    }
    if (!node_rests(node) && clock_monotonic_ms() < control->alert_until_ms) {
        return 0;
    }
    pthread_mutex_lock(&node->gossip_lock);
    const int64_t gossip_ms = (int64_t)(gossip_next_ms(node->gossip) - clock_monotonic_ms());
    pthread_mutex_unlock(&node->gossip_lock);
    const int64_t quorum_ms = (int64_t)(calm_until_ms - clock_lease_ms());
    const int64_t due_ms = gossip_ms < quorum_ms ? gossip_ms : quorum_ms;
    const int64_t most_ms = node_rests(node) ? REST_MS_MAX : CALM_MS_MAX;
    return due_ms < 0 ? 0 : (uint64_t)(due_ms < most_ms ? due_ms : most_ms);
}

/* Schedules the next tick. Unless the thread has just `ticked`, the tick may only move earlier. */
static void set_tick(struct control *control, bool ticked)
{
    if (control->thread.quorum == NULL || !ev_is_active(&control->tick)) {
        return;
    }
    const double usual = takeover_driver_is_urgent(control->takeover, clock_monotonic_ms())
                             ? TAKEOVER_TICK_SECONDS
                             : TICK_SECONDS;
    const double wanted = usual + (double)rest_ms(control) / 1000;
    if (ticked ? control->tick.repeat != wanted
               : ev_timer_remaining(control->thread.loop, &control->tick) > wanted) {
        control->tick.repeat = wanted;
        ev_timer_again(control->thread.loop, &control->tick);
    }
}

/* Logs "ready" once the node can serve, or knows a node to forward to. */
static void say_ready(struct control *control)
{
    if (!control->said_ready && !find_members_is_alone(&control->search)) {
        control->said_ready = true;
        config_log_ready(&control->thread.node->config, &control->thread.node->log);
    }
}

static void on_tick(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    struct control *control = watcher->data;
    watchdog_watch_workers(&control->watchdog);
    lease_log_tick(&control->lease_log, (uint64_t)(watcher->repeat * 1000));
    uint64_t now_ms = clock_monotonic_ms();
    twins_tick(&control->twins, now_ms);
    gossip_driver_tick(&control->gossip, now_ms);
    second_cluster_driver_tick(&control->second_cluster, now_ms);
    step_down_tick(&control->step_down, now_ms);
    drive_views(control);
    view_install_late(control->thread.node, &control->thread.adapter,
                      control->thread.peers_of_view);
    takeover_driver_tick(control->takeover, now_ms);
    removal_tick(&control->removal, now_ms);
    leave_tick(&control->leave, now_ms);
    watcher_driver_tick(&control->watcher, now_ms);
    acks_survey_tick(&control->acks_survey, now_ms);
    if (now_ms >= control->catch_up_at_ms) {
        control->catch_up_at_ms = now_ms + CATCH_UP_PERIOD_MS;
        catch_up(control);
    }
    if (now_ms >= control->housekeeping_at_ms) {
        control->housekeeping_at_ms = now_ms + HOUSEKEEPING_PERIOD_MS;
        housekeeping(control);
        forget_strangers(control, now_ms);
        wait_log_tick(&control->wait_log, now_ms);
        cluster_probe_tick(&control->cluster_probe, now_ms);
        memory_log_tick(&control->memory_log, now_ms);
        history_tick(&control->history, now_ms);
        clock_watch_tick(&control->clock_watch, now_ms);
        state_directory_tick(&control->state_directory, now_ms);
    }
    if (find_members_refresh(&control->search, now_ms)) {
        own_address_follow_name(&control->gossip.own, now_ms);
    }
    find_members_tick(&control->search, now_ms);
    say_ready(control);
    if (now_ms >= control->exchange_at_ms) {
        control->exchange_at_ms =
            now_ms + (control->exchange_at_ms == 0 ? EXCHANGE_SOON_MS : EXCHANGE_PERIOD_MS);
        gossip_driver_exchange(&control->gossip);
    }
    links_expire(&control->thread.links, now_ms);
    prober_tick(&control->prober); /* last, so that no other work adds to a probe's wait */
    set_tick(control, true);
}

static void on_before_sleep(struct ev_loop *loop, ev_prepare *watcher, int events)
{
    (void)loop;
    (void)events;
    struct control *control = watcher->data;
    transports_serve(&control->thread.transports);
    if (control->tick.repeat > TICK_SECONDS ||
        (control->thread.quorum != NULL && takeover_driver_is_busy(control->takeover))) {
        set_tick(control, false);
    }
}

/* ---- what persistence needs of this thread ---- */

static struct quorum *quorum_of(void *context)
{
    return ((struct control *)context)->thread.quorum;
}

static void send_command(void *context, struct peer *peer, size_t argc, const struct bytes *argv)
{
    control_request_send(&((struct control *)context)->thread, peer, argc, argv, NULL, NULL);
}

static void resume_takeover(void *context)
{
    struct control *control = context;
    takeover_driver_ask_again(control->takeover);
    node_wake_control(control->thread.node);
}

static bool has_flash(void *context, const struct view_node *member)
{
    struct node *node = ((struct control *)context)->thread.node;
    struct member_meta meta;
    pthread_mutex_lock(&node->gossip_lock);
    const struct gossip_member *known =
        node->gossip == NULL ? NULL : gossip_find(node->gossip, &member->id);
    const bool says_so =
        known != NULL && member_meta_decode(&meta, known->meta) == TORC_OK && meta.has_flash;
    pthread_mutex_unlock(&node->gossip_lock);
    return says_so || (node->flash != NULL && node_id_equal(&member->id, &node->id));
}

/* A recovery knows only this node's slots, so it cannot tell the number for the cluster. */
static void note_emptied(void *context)
{
    struct control *control = context;
    history_note_emptied(&control->history, 0);
}

static void stop_with_error(void *context, int error)
{
    struct control *control = context;
    control->thread.exit_code = error;
    node_stop(control->thread.node);
}

int control_create_persistence(struct control *control)
{
    return persistence_create(control->thread.node,
                              &(struct persistence_host){.loop = control->thread.loop,
                                                         .adapter = &control->thread.adapter,
                                                         .context = control,
                                                         .quorum = quorum_of,
                                                         .send = send_command,
                                                         .has_flash = has_flash,
                                                         .resume_takeover = resume_takeover,
                                                         .note_emptied = note_emptied,
                                                         .fail = stop_with_error});
}

/* ---- start and stop ---- */

static void on_name_answered(void *context)
{
    struct control *control = context;
    atomic_store(&control->name_answered, true);
    node_wake_control(control->thread.node);
}

static void on_written(void *context)
{
    node_wake_control(context);
}

/* Each file has a writer of its own, so that no vote waits behind another file. */
static bool create_writers(struct control *control)
{
    struct control_thread *thread = &control->thread;
    struct file_writer_options options = {.folder = thread->node->config.state_dir,
                                          .log = &thread->node->log,
                                          .ended = on_written,
                                          .context = thread->node};
    options.name = STATE_FILE_NAME;
    options.consequence = "this node does not vote until it can";
    thread->state_writer = file_writer_create(&options);
    options.name = SETTINGS_FILE_NAME;
    options.consequence = "if this node restarts now, it has older settings";
    thread->settings_writer = file_writer_create(&options);
    return state_directory_init(&control->state_directory, thread) == TORC_OK &&
           thread->state_writer != NULL && thread->settings_writer != NULL;
}

static void destroy_writers(struct control *control)
{
    state_directory_deinit(&control->state_directory);
    file_writer_destroy(control->thread.settings_writer);
    file_writer_destroy(control->thread.state_writer);
}

/* Gives each module the modules that it calls. All other fields begin as zero. */
static void connect_modules(struct control *control)
{
    struct control_thread *thread = &control->thread;
    control->crash_notice = (struct crash_notice){.thread = thread};
    control->watchdog = (struct watchdog){.thread = thread, .crash_notice = &control->crash_notice};
    control->readiness = (struct readiness){.thread = thread, .watchdog = &control->watchdog};
    control->wait_log = (struct wait_log){
        .thread = thread, .takeover = control->takeover, .probe = &control->cluster_probe};
    control->lease_log = (struct lease_log){.thread = thread};
    control->cluster_probe = (struct cluster_probe){.thread = thread, .figures = &control->figures};
    control->memory_log = (struct memory_log){.thread = thread};
    control->history.thread = thread;
    control->clock_watch = (struct clock_watch){.thread = thread};
    control->acks_survey = (struct acks_survey){.thread = thread};
    control->probe_server = (struct probe_server){
        .thread = thread, .watchdog = &control->watchdog, .probes = &control->prober.probes};
    control->groups = (struct groups_driver){.thread = thread, .readiness = &control->readiness};
    control->sweeps = (struct sweep_driver){.thread = thread, .readiness = &control->readiness};
    /* Field by field, so that its table for all possible peers does not become resident. */
    control->report.thread = control->report.held.thread = thread;
    control->report.readiness = &control->readiness;
    control->report.sweeps = &control->sweeps;
    control->report.held.takeover = control->takeover;
    control->report.held.prober = &control->prober;
    control->quorum_driver = (struct quorum_driver){.thread = thread,
                                                    .history = &control->history,
                                                    .takeover = control->takeover,
                                                    .settings = control->settings,
                                                    .report = &control->report};
    control->lone = (struct lone_node){.thread = thread, .settings = control->settings};
    control->twins = (struct twins){.thread = thread};
    control->search = (struct member_search){.thread = thread, .twins = &control->twins};
    control->second_cluster =
        (struct second_cluster_driver){.thread = thread, .lone = &control->lone};
    control->gossip = (struct gossip_driver){.thread = thread,
                                             .quorum_driver = &control->quorum_driver,
                                             .second_cluster = &control->second_cluster,
                                             .udp_fd = -1};
    control->gossip.own =
        (struct own_address){.thread = thread, .quorum_driver = &control->quorum_driver};
    control->leave = (struct leave){
        .thread = thread, .quorum_driver = &control->quorum_driver, .twins = &control->twins};
    control->removal = (struct removal){.thread = thread,
                                        .quorum_driver = &control->quorum_driver,
                                        .gossip = &control->gossip,
                                        .leave = &control->leave,
                                        .wait_log = &control->wait_log,
                                        .settings = control->settings};
    control->step_down = (struct step_down){.thread = thread, .leave = &control->leave};
    control->watcher =
        (struct watcher_driver){.thread = thread, .quorum_driver = &control->quorum_driver};
}

struct control *control_create(struct node *node)
{
    struct control *control = calloc(1, sizeof(*control));
    if (control == NULL) {
        return NULL;
    }
    control->thread.node = node;
    control->thread.id = pthread_self();
    control->thread.state_file.lock_fd = -1;
    copy_adapter_init(&control->thread.adapter, node, NULL);
    control->thread.loop = ev_loop_new(EVFLAG_AUTO);
    control->takeover = takeover_driver_create(&control->thread);
    control->settings = settings_driver_create(&control->thread);
    control->thread.resolver = resolver_create(
        &(struct resolver_options){.ipv4_only = strchr(node->bind.main, ':') == NULL,
                                   .answered = on_name_answered,
                                   .context = control});
    if (control->thread.loop == NULL || control->takeover == NULL || control->settings == NULL ||
        control->thread.resolver == NULL || !create_writers(control)) {
        destroy_writers(control);
        resolver_destroy(control->thread.resolver);
        settings_driver_destroy(control->settings);
        takeover_driver_destroy(control->takeover);
        free(control);
        return NULL;
    }
    connect_modules(control);
    quorum_driver_init(&control->quorum_driver);
    pthread_mutex_init(&control->twins.lock, NULL);
    pthread_mutex_init(&control->history.lock, NULL);
    join_report_init(&control->join_report);
    peer_figures_init(&control->figures, &control->thread);
    prober_init(&control->prober, &control->thread);
    prng_init(&control->thread.prng, clock_ms(CLOCK_REALTIME) ^ clock_ms(CLOCK_MONOTONIC) << 20);
    control->thread.transports.loop = control->thread.loop;
    control->thread.links.trunks =
        (struct trunks){.node = node, .transports = &control->thread.transports};
    ev_prepare_init(&control->before_sleep, on_before_sleep);
    control->before_sleep.data = control;
    ev_prepare_start(control->thread.loop, &control->before_sleep);
    ev_async_init(&node->control_wake, on_wake);
    node->control_wake.data = control;
    ev_async_start(control->thread.loop, &node->control_wake);
    ev_async_init(&control->turn, on_turn);
    control->turn.data = control;
    ev_async_start(control->thread.loop, &control->turn);
    node->control_loop = control->thread.loop;
    return control;
}

int control_listen(struct control *control)
{
    const struct config *config = &control->thread.node->config;
    const char *host = control->thread.node->bind.main;
    int result = net_udp(host, config->bus_port, &control->gossip.udp_fd);
    if (result != TORC_OK) {
        log_error(&control->thread.node->log,
                  "cannot use UDP on %s port %u (--bus-port): %s. " CONFIG_PORT_REMEDY, host,
                  config->bus_port,
                  result == TORC_ERESOLVE ? torc_strerror(result) : strerror(errno));
        return TORC_EIO;
    }
    datagrams_start(control->thread.node->credentials, control->gossip.udp_fd,
                    &control->thread.node->id);
    credentials_watch(control->thread.node->credentials, control->thread.loop);
    return TORC_OK;
}

static void on_datagram(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    gossip_driver_receive(watcher->data);
}

static void run_loop(struct control *control)
{
    assert(control->thread.quorum != NULL);
    thread_set_urgent(); /* the lease must not lapse because the workers are busy */
    ev_io_init(&control->udp_reader, on_datagram, control->gossip.udp_fd, EV_READ);
    ev_timer_init(&control->tick, on_tick, 0, TICK_SECONDS);
    control->udp_reader.data = &control->gossip;
    control->tick.data = control;
    ev_io_start(control->thread.loop, &control->udp_reader);
    ev_timer_start(control->thread.loop, &control->tick);
    if (!atomic_load(&control->thread.node->stopping)) {
        ev_run(control->thread.loop, 0);
    }
    transports_send(&control->thread.transports); /* what the last round has queued */
    gossip_driver_leave(&control->gossip);
}

/* No voter has a vote for a founder's first view, so only this file can bring that view back. */
static int write_first_view(struct control *control, const struct node_state *remembered,
                            const struct view *view)
{
    if (remembered->view != NULL) {
        return TORC_OK;
    }
    struct node_state state = *remembered; /* borrowed */
    state.view = view;
    return state_file_write(&control->thread.state_file, &control->thread.node->log, &state);
}

int control_run(struct control *control, const struct node_state *remembered)
{
    assert(control_thread_is_current(&control->thread));
    if (removal_is_idle(&control->removal)) {
        while (!atomic_load(&control->thread.node->stopping)) {
            ev_run(control->thread.loop, EVRUN_ONCE);
        }
        return TORC_OK;
    }
    if (removal_is_remembered(&control->removal, remembered->view)) {
        return TORC_OK;
    }
    struct view *view =
        join_cluster(&control->thread, &control->lone, &control->join_report, remembered->view);
    if (control->thread.exit_code != TORC_OK) {
        assert(view == NULL);
        return control->thread.exit_code;
    }
    if (view == NULL) {
        return atomic_load(&control->thread.node->stopping) || control->lone.gave_up ? TORC_OK
                                                                                     : TORC_EIO;
    }
    int result = persistence_suits(control->thread.node, view)
                     ? write_first_view(control, remembered, view)
                     : TORC_EINVAL;
    if (result == TORC_OK) {
        result = gossip_driver_start(&control->gossip, view);
    }
    if (result == TORC_OK) {
        result = settings_driver_start(control->settings, view);
    }
    if (result == TORC_OK) {
        result = quorum_driver_start(&control->quorum_driver, view, buf_bytes(&remembered->quorum));
    }
    if (result == TORC_OK) {
        result = find_members_start(&control->search);
    }
    view_release(view);
    if (result == TORC_OK) {
        run_loop(control);
        result = control->thread.exit_code;
    }
    return result;
}

int control_finish_writes(struct control *control)
{
    struct control_thread *thread = &control->thread;
    const uint64_t until_ms = clock_monotonic_ms() + LAST_WRITES_MS;
    quorum_driver_flush(&control->quorum_driver, until_ms);
    settings_driver_flush(control->settings, until_ms);
    if (file_writer_await(thread->state_writer, until_ms) &&
        file_writer_await(thread->settings_writer, until_ms)) {
        return TORC_OK;
    }
    log_error(&thread->node->log, "the disk of %s (--state-dir) hangs: exiting",
              thread->node->config.state_dir);
    return TORC_EIO;
}

void control_destroy(struct control *control)
{
    if (control == NULL) {
        return;
    }
    destroy_writers(control);
    resolver_destroy(control->thread.resolver);
    find_members_stop(&control->search);
    prober_deinit(&control->prober);
    probe_server_stop(&control->probe_server);
    links_close(&control->thread.links);
    transports_deinit(&control->thread.transports);
    if (control->gossip.udp_fd >= 0) {
        close(control->gossip.udp_fd);
    }
    gossip_destroy(control->thread.node->gossip);
    control->thread.node->gossip = NULL;
    quorum_driver_deinit(&control->quorum_driver);
    persistence_destroy(control->thread.node->persistence);
    settings_driver_destroy(control->settings);
    takeover_driver_destroy(control->takeover);
    state_file_close(&control->thread.state_file);
    peer_figures_deinit(&control->figures);
    pthread_mutex_destroy(&control->twins.lock);
    pthread_mutex_destroy(&control->history.lock);
    join_report_deinit(&control->join_report);
    ev_loop_destroy(control->thread.loop);
    free(control);
}
