#include "node/process.h"

#include "base/error.h"
#include "node/access/access.h"
#include "node/admin/http.h"
#include "node/command_table/command_table.h"
#include "node/compression/compression.h"
#include "node/config/announce.h"
#include "node/config/config_machine.h"
#include "node/config/version.h"
#include "node/control/commands/cluster_text.h"
#include "node/control/control.h"
#include "node/control/membership/join_cluster.h"
#include "node/control/slots/view_install.h"
#include "node/control/views/level_floor.h"
#include "node/control/views/settings_driver.h"
#include "node/core/helpers.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/core/slots/held_events.h"
#include "node/flash/flash.h"
#include "node/flash/folder.h"
#include "node/hotkeys/key_stats.h"
#include "node/jobs.h"
#include "node/loop.h"
#include "node/memory/compaction.h"
#include "node/memory/evict.h"
#include "node/memory/memory.h"
#include "node/observe/observe.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"
#include "node/os/file_limit.h"
#include "node/os/folder_access.h"
#include "node/os/signals.h"
#include "node/persistence/files/writer.h"
#include "node/persistence/persistence.h"
#include "node/pubsub/pubsub.h"
#include "node/replicas/copy_audit.h"
#include "node/replicas/old_keys.h"
#include "node/replicas/snapshot.h"
#include "node/requests/client/accepted_socket.h"
#include "node/requests/client/listening.h"
#include "node/rescue/export_data.h"
#include "node/scripts/scripts.h"
#include "node/search/search.h"
#include "node/security/bus_guard.h"
#include "node/security/credentials.h"
#include "node/sentinel/sentinel.h"
#include "node/tenants/tenants.h"
#include "node/tracking/tracking.h"
#include "node/transactions/batch/only_deletes.h"
#include "node/transactions/batch/only_reads.h"
#include "node/transactions/batch/watched_keys.h"
#include "node/transactions/commit/coordinator.h"
#include "node/transactions/merge/merging.h"
#include "node/usage/usage.h"
#include "replication/outcome_pool.h"
#include "ring/quorum/quorum.h"
#include "ring/view/lone.h"
#include "ring/view/naming.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum exit_code { EXIT_RUNTIME_FAILURE = 1, EXIT_BAD_USAGE = 2, EXIT_LOST_COPIES = 3 };

static int create_parts(struct node *node)
{
    node->commands = command_table_create(command_families);
    node->store = store_create();
    if (node->store != NULL) {
        store_set_time(node->store, clock_monotonic_ms());
        node->incoming_store = store_create_beside(node->store);
    }
    node->peers = peers_create();
    handover_stats_init(&node->handovers);
    node->tracking = tracking_create();
    node->copy_audit = copy_audit_create();
    node->key_stats = calloc(1, sizeof(*node->key_stats));
    node->cluster_text = cluster_text_create();
    node->slots = allocator_huge_table(SLOT_COUNT * sizeof(*node->slots));
    node->outcome_pool = outcome_pool_create();
    const unsigned helpers =
        node->config.threads > HELPERS_MIN ? node->config.threads : HELPERS_MIN;
    node->workers = calloc(node->config.threads + helpers, sizeof(struct worker *));
    if (node->commands == NULL || node->store == NULL || node->incoming_store == NULL ||
        node->tracking == NULL || node->copy_audit == NULL || node->peers == NULL ||
        node->cluster_text == NULL || node->slots == NULL || node->workers == NULL ||
        node->key_stats == NULL || node->outcome_pool == NULL || pubsub_create(node) != TORC_OK ||
        observe_create(node) != TORC_OK || snapshot_create(node) != TORC_OK ||
        sentinel_create(node) != TORC_OK || disk_create(node) != TORC_OK ||
        compression_create(node) != TORC_OK || search_create(node) != TORC_OK ||
        scripts_create(node) != TORC_OK || usage_create(node) != TORC_OK ||
        tenancy_create(node, node->config.threads + helpers) != TORC_OK) {
        return TORC_ENOMEM;
    }
    node->peers->stream_context.account = &node->ledger.balance[ACCOUNT_BACKLOG];
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        copy_init(&node->slots[i].copy, (uint16_t)i);
        node->slots[i].keys = store_keyspace(node->store, (uint16_t)i);
        node->slots[i].incoming = store_keyspace(node->incoming_store, (uint16_t)i);
    }
    memory_follow_config(node);
    node_follow_stream_options(node);
    node->control = control_create(node);
    if (node->control == NULL || control_create_persistence(node->control) != TORC_OK) {
        return TORC_ENOMEM;
    }
    for (unsigned i = 0; i < node->config.threads; i++) {
        node->workers[i] = worker_create(node, i);
        if (node->workers[i] == NULL) {
            return TORC_ENOMEM;
        }
        node->worker_count = i + 1;
    }
    for (unsigned i = 0; i < helpers; i++) {
        node->workers[node->worker_count + i] = worker_create(node, node->worker_count + i);
        if (node->workers[node->worker_count + i] == NULL) {
            return TORC_ENOMEM;
        }
        node->workers[node->worker_count + i]->is_helper = true;
        node->helper_count = i + 1;
    }
    node->helpers = helpers_create(node->workers + node->worker_count, helpers);
    return node->helpers == NULL ? TORC_ENOMEM : access_create(node);
}

static void destroy_parts(struct node *node)
{
    accepted_socket_stop(node);
    if (node->control != NULL) {
        settings_driver_stop(node->control->settings);
        groups_driver_stop(&node->control->groups);
    }
    for (unsigned i = 0; i < node->worker_count + node->helper_count; i++) {
        worker_close_all(node->workers[i]);
    }
    flash_stop(node);
    for (unsigned i = 0; i < node->worker_count + node->helper_count; i++) {
        worker_destroy(node->workers[i]);
    }
    helpers_destroy(node->helpers);
    control_destroy(node->control);
    disk_destroy(node);
    credentials_destroy(node->credentials);
    view_release(node->view);
    node->view = NULL;
    node_release_groups(node, UINT64_MAX);
    settings_release(node->settings);
    peers_destroy(node->peers);
    cluster_text_destroy(node->cluster_text);
    for (unsigned i = 0; i < SLOT_COUNT && node->slots != NULL; i++) {
        copy_deinit(&node->slots[i].copy);
        old_keys_forget(node, &node->slots[i]);
        tracking_drop(node, &node->slots[i]);
        held_events_drop(&node->slots[i]);
    }
    outcome_pool_destroy(node->outcome_pool);
    access_destroy(node);
    observe_destroy(node);
    snapshot_destroy(node);
    sentinel_destroy(node);
    tracking_destroy(node->tracking);
    pubsub_destroy(node);
    answer_deinit(&node->event_queue.events);
    scripts_destroy(node);
    watched_keys_destroy(atomic_load(&node->watched));
    search_destroy(node);
    compaction_deinit(node);
    store_destroy(node->incoming_store);
    store_destroy(node->store);
    compression_destroy(node);
    flash_destroy(node);
    handover_stats_deinit(&node->handovers);
    copy_audit_destroy(node->copy_audit);
    key_stats_destroy(node->key_stats);
    usage_destroy(node);
    tenancy_destroy(node);
    totals_base_deinit(&node->totals_base);
    command_table_destroy(node->commands);
    free(node->slots);
    free(node->workers);
}

/* If there cannot be room for --clients-max clients, lowers it to what there is room for. */
static void raise_file_limit(struct node *node)
{
    struct file_limit limit;
    struct buf text = {0};
    if (!file_limit_raise(node->config.clients_max, node->config.threads, &limit)) {
        node->config.clients_max = limit.clients;
        file_limit_explain(&limit, &text);
        log_warning(&node->log, "%.*s", (int)buf_size(&text), buf_head(&text));
    }
    buf_deinit(&text);
}

/* Raises the incarnation by a random step. Two processes that start from copies of one state
 * directory must get different numbers, because the higher one counts as the node
 * (control/membership/twins.h). */
static int next_incarnation(struct node *node, uint64_t *incarnation)
{
    uint16_t step = 0;
    if (getrandom(&step, sizeof(step), 0) != (ssize_t)sizeof(step)) {
        log_error(&node->log, "no randomness for a run of the node: %s", strerror(errno));
        return TORC_EIO;
    }
    *incarnation += 1 + (uint64_t)step;
    return TORC_OK;
}

/* Reads this node's identity from the state file, or creates a new one. */
static int identify(struct node *node, struct node_state *state)
{
    struct control *control = node->control;
    int result =
        state_file_open(&control->thread.state_file, node->config.state_dir, &node->log, state);
    if (result == TORC_ENOTFOUND) {
        uint64_t seed = 0;
        if (getrandom(&seed, sizeof(seed), 0) != (ssize_t)sizeof(seed)) {
            log_error(&node->log, "no randomness for a node id: %s", strerror(errno));
            return TORC_EIO;
        }
        prng_init(&control->thread.prng, seed);
        node_id_generate(&state->id, &control->thread.prng);
        state->incarnation = 0;
        state->view = NULL;
    } else if (result != TORC_OK) {
        return result;
    }
    result = level_floor_check_files(node, state->view);
    if (result != TORC_OK) {
        return result;
    }
    /* Write the new incarnation now: otherwise, after a crash, the next run would look like this
     * one. */
    result = next_incarnation(node, &state->incarnation);
    if (result != TORC_OK) {
        return result;
    }
    control->remembers_cluster = state->view != NULL;
    node->id = state->id;
    session_registry_set_node(&node->sessions, &node->id);
    node->incarnation = state->incarnation;
    log_own_event(&node->log, LOG_EVENT_NODE, LOG_INFO,
                  "this node starts, with the id %s and version " TORC_VERSION,
                  naming_short_id(&node->id).text);
    return state_file_write(&control->thread.state_file, &node->log, state);
}

static int read_credentials(struct node *node, const struct node_state *state)
{
    node->credentials = credentials_create(&node->config, &node->log, node_client_host(node));
    if (node->credentials == NULL) {
        return TORC_EINVAL;
    }
    node->credentials->bus_is_on_network = !bind_host_is_loopback(node->bind.main);
    if (state->view != NULL && (view_has_others(state->view, &node->id) ||
                                quorum_has_voted_for_others(buf_bytes(&state->quorum)))) {
        bus_guard_note_member(node->credentials);
    }
    return TORC_OK;
}

/* STOP_BAD_USAGE, logged. */
static int check_bus(const struct node *node, const struct node_state *state)
{
    if (!bus_guard_is_closed(node->credentials)) {
        return TORC_OK;
    }
    /* A cluster of one node may have had --join all along, and must not stay down for that. */
    const bool resumes_own_cluster = state->view != NULL && node->control->lone.state != LONE_WAITS;
    if (node->config.join[0] == '\0' || resumes_own_cluster) {
        log_info(&node->log, "no node can join this one: " BUS_IS_CLOSED ". " BUS_CURES);
        return TORC_OK;
    }
    log_error(&node->log,
              "--join needs a cluster secret, or anybody who reaches the bus port at %s could read "
              "and change all keys. " BUS_CURES ". --protected-mode no is enough only without "
              "passwords, users and required certificates",
              node->bind.main);
    return STOP_BAD_USAGE;
}

/* Reads the cluster secret, the certificates and the cluster's settings. */
static int read_settings_and_credentials(struct node *node, const struct node_state *state)
{
    int result = read_credentials(node, state);
    if (result != TORC_OK) {
        return result;
    }
    lone_node_examine(&node->control->lone, state);
    const struct settings_start start = {.joins =
                                             state->view != NULL || node->config.join[0] != '\0',
                                         .was_member = state->view != NULL,
                                         .may_give_up = node->control->lone.state == LONE_WAITS};
    result = settings_driver_open(node->control->settings, start);
    return result == TORC_OK ? check_bus(node, state) : result;
}

static int listen_everywhere(struct node *node)
{
    if (removal_is_idle(&node->control->removal)) {
        return TORC_OK; /* clients must turn to other nodes, so only the HTTP port opens */
    }
    int result = accepted_socket_start(node);
    for (unsigned i = 0; i < node->worker_count && result == TORC_OK; i++) {
        result = listening_start(node->workers[i]);
    }
    return result == TORC_OK ? control_listen(node->control) : result;
}

static int start_workers(struct node *node)
{
    if (helpers_start(node->helpers) != TORC_OK) {
        log_error(&node->log, "cannot start a thread");
        helpers_stop(node->helpers);
        return TORC_EIO;
    }
    for (unsigned i = 0; i < node->worker_count; i++) {
        int error = pthread_create(&node->workers[i]->thread, NULL, worker_run, node->workers[i]);
        if (error != 0) {
            log_error(&node->log, "cannot start a thread: %s", strerror(error));
            node_stop(node);
            for (unsigned j = 0; j < i; j++) {
                pthread_join(node->workers[j]->thread, NULL);
            }
            helpers_stop(node->helpers);
            return TORC_EIO;
        }
    }
    return TORC_OK;
}

/* ---- the signal thread ---- */

#define DISK_HANG_MS_MIN 3000 /* a stop waits so long for the disk, even if it is in a hurry */

struct signal_thread {
    struct node *node;
    pthread_t thread;
    _Atomic bool finishes;                 /* the control thread's loop has ended */
    _Atomic bool stops_flash, keeps_flash; /* the last two steps of a stop have begun */
    _Atomic bool ends;
    bool told_to_stop, hurries;
    uint64_t leave_until_ms; /* monotonic clock; 0 = the node is not leaving, or not stuck */
};

static void take_signal(struct signal_thread *self, enum signal_event event)
{
    struct node *node = self->node;
    if (event == SIGNAL_STOP && self->told_to_stop) {
        atomic_store(&node->disk.skips_last_snapshot, true);
        node_stop(node);
    } else if (event == SIGNAL_STOP && !atomic_load(&node->stopping)) {
        self->told_to_stop = true;
        log_own_event(&node->log, LOG_EVENT_NODE, LOG_INFO,
                      "stopping; send the signal again to stop at once");
        node_leave(node);
    } else if (event == SIGNAL_RELOAD) {
        log_info(&node->log,
                 "SIGHUP: reloading the cluster secret and the certificate, if there "
                 "are any. Options change with CONFIG SET or a restart, users with ACL LOAD");
        credentials_reload(node->credentials);
    } else if (event == SIGNAL_REMOVE) {
        removal_ask(&node->control->removal);
    } else if (event == SIGNAL_STOP_TOGETHER) {
        leave_together(&node->control->leave);
    } else if (event == SIGNAL_UNUSED) {
        log_info(&node->log, "ignoring SIGUSR1 or SIGUSR2");
    }
}

/* A stuck node can neither hand its slots over nor join its threads. It may come back within
 * --leave-timeout. */
static void end_if_stuck(struct signal_thread *self)
{
    const struct node *node = self->node;
    const uint64_t now_ms = clock_monotonic_ms();
    if (watchdog_complaint(&node->control->watchdog) == NULL) {
        self->leave_until_ms = 0;
        return;
    }
    if (self->leave_until_ms == 0 && atomic_load(&node->leaving)) {
        self->leave_until_ms = now_ms + (uint64_t)node->config.leave_timeout_s * 1000;
    }
    const bool overdue = self->leave_until_ms != 0 && now_ms >= self->leave_until_ms;
    if (overdue || atomic_load(&node->stopping)) {
        log_error(&node->log, "a thread is still stuck: exiting without it");
        signals_exit(EXIT_RUNTIME_FAILURE);
    }
}

/* Waits for a period of the watchdog. True if the stop is to be quick. */
static bool wait_while_finishing(struct signal_thread *self)
{
    const bool is_told = signals_wait(WATCHDOG_CONTROL_PERIOD_MS) == SIGNAL_STOP;
    self->hurries = self->hurries || (is_told && self->told_to_stop) ||
                    atomic_load(&self->node->disk.skips_last_snapshot);
    self->told_to_stop = self->told_to_stop || is_told;
    return self->hurries;
}

/* The last steps of a stop wait for the data files. They go on while the disk makes progress. */
static void watch_data_files(struct signal_thread *self)
{
    struct node *node = self->node;
    uint64_t seen = 0;
    uint64_t still_ms = 0;
    while (!atomic_load(&self->ends) && !atomic_load(&self->stops_flash)) {
        const bool hurries = wait_while_finishing(self);
        const uint64_t progress = persistence_progress(node);
        still_ms = progress != 0 && progress == seen ? still_ms + WATCHDOG_CONTROL_PERIOD_MS : 0;
        seen = progress;
        if (still_ms >= DISK_HANG_MS_MIN &&
            (hurries || still_ms >= (uint64_t)node->config.leave_timeout_s * 1000)) {
            log_error(
                &node->log,
                "the disk of %s (--data-dir) hangs: exiting. The files may lack the last writes",
                node->config.data_dir);
            signals_exit(EXIT_RUNTIME_FAILURE);
        }
    }
}

/* No key depends on the flash file, so only flash_keep gets more than a short time. */
static void watch_flash(struct signal_thread *self)
{
    struct node *node = self->node;
    uint64_t keeping_ms = 0;
    uint64_t overdue_ms = 0;
    while (!atomic_load(&self->ends)) {
        if (overdue_ms >= DISK_HANG_MS_MIN) {
            log_error(&node->log, "the disk of %s (--flash-dir) hangs: exiting",
                      node->config.flash_dir);
            signals_exit(EXIT_RUNTIME_FAILURE);
        }
        const bool hurries = wait_while_finishing(self);
        atomic_store(&node->disk.skips_last_snapshot, hurries); /* it ends flash_keep */
        if (atomic_load(&self->keeps_flash) && !hurries &&
            keeping_ms < (uint64_t)node->config.leave_timeout_s * 1000) {
            keeping_ms += WATCHDOG_CONTROL_PERIOD_MS;
        } else {
            overdue_ms += WATCHDOG_CONTROL_PERIOD_MS;
        }
    }
}

static void *watch_signals(void *context)
{
    struct signal_thread *self = context;
    while (!atomic_load(&self->finishes)) {
        take_signal(self, signals_wait(WATCHDOG_CONTROL_PERIOD_MS));
        watchdog_watch_control(&self->node->control->watchdog);
        end_if_stuck(self);
        log_flush(&self->node->log, 0);
    }
    watch_data_files(self);
    watch_flash(self);
    return NULL;
}

/* ---- --check-config ---- */

/* False if the options contradict the cluster of the state file. `view` may be NULL. */
static bool may_resume(struct node *node, const struct view *view)
{
    struct control *control = node->control;
    if (removal_is_remembered(&control->removal, view)) {
        return node->config.rejoin;
    }
    if (view == NULL && node->config.join[0] == '\0') {
        return join_cluster_may_found(node);
    }
    if (view == NULL || control->lone.state != LONE_NO) {
        return true; /* the nodes of --join decide which cluster it is */
    }
    return join_cluster_fits(node, view, NULL) && persistence_suits(node, view);
}

/* A node starts with such a folder, and reports it only when it writes its first data file. */
static void warn_of_data_folder(const struct node *node, const struct view *view)
{
    const struct config *config = &node->config;
    const bool persists = config->persist_asked != PERSIST_OFF ||
                          (view != NULL && persistence_is_on(&view->persistence));
    char nearest[PATH_MAX];
    if (persists && !folder_is_writable(config->data_dir, config->state_dir, nearest)) {
        log_warning(&node->log, "cannot write to %s (--data-dir): %s", config->data_dir,
                    strerror(errno));
    }
}

/* Takes those steps of run_node that neither write a file, nor take a lock, nor open a port. */
static int check_node(struct node *node)
{
    struct node_state state = {0};
    int result = state_file_check(node->config.state_dir, &node->log, &state);
    result = result == TORC_ENOTFOUND ? TORC_OK : result;
    node->id = state.id;
    result = result == TORC_OK ? level_floor_check_files(node, state.view) : result;
    result = result == TORC_OK ? persistence_open(node->persistence) : result;
    result = result == TORC_OK ? flash_folder_check(&node->config, &node->log) : result;
    result = result == TORC_OK ? read_settings_and_credentials(node, &state) : result;
    if (result == TORC_OK && !may_resume(node, state.view)) {
        result = TORC_EINVAL;
    }
    if (result == TORC_OK) {
        level_floor_warn(node, state.view);
        warn_of_data_folder(node, state.view);
        puts("A node can start with these options and files.");
    }
    node_state_deinit(&state);
    return result;
}

/* ---- running the node ---- */

/* When all other threads have ended. `result` is that of the node's run. */
static int finish(struct node *node, int result, enum sequel *sequel)
{
    struct control *control = node->control;
    const bool has_data =
        persistence_finish(node->persistence) || control->quorum_driver.was_drained;
    if (control_finish_writes(control) != TORC_OK || !has_data) {
        return TORC_EIO;
    }
    *sequel = control->lone.gave_up ? SEQUEL_NEW_NODE : control->step_down.sequel;
    return result == TORC_OK ? removal_finish(&control->removal, sequel) : result;
}

/* `remembered` is the view of the state file, or NULL. */
static void stop_flash(struct signal_thread *signals, const struct view *remembered)
{
    struct node *node = signals->node;
    atomic_store(&signals->stops_flash, node->flash != NULL);
    flash_stop_threads(node);
    if (atomic_load(&node->control->removal.state) != REMOVAL_DONE) {
        atomic_store(&signals->keeps_flash, true);
        flash_keep(node, node->view != NULL ? node->view : remembered);
    }
}

static int run_node(struct node *node, enum sequel *sequel)
{
    struct node_state state = {0};
    struct signal_thread signals = {.node = node};
    int result = identify(node, &state);
    result = result == TORC_OK ? persistence_open(node->persistence) : result;
    result = result == TORC_OK ? flash_start(node, state.view, evict_one) : result;
    result = result == TORC_OK ? read_settings_and_credentials(node, &state) : result;
    struct http *http = NULL;
    result = result == TORC_OK ? listen_everywhere(node) : result;
    if (result == TORC_OK) {
        http = http_start(node);
        result = http != NULL ? start_workers(node) : TORC_EIO;
    }
    if (result != TORC_OK) {
        http_stop(http);
        stop_flash(&signals, state.view); /* a mistake in the options must not cost the file */
        node_state_deinit(&state);
        return result;
    }
    const bool has_signals = pthread_create(&signals.thread, NULL, watch_signals, &signals) == 0;
    if (!has_signals) {
        log_error(&node->log, "cannot start a thread");
    }
    result = has_signals ? control_run(node->control, &state) : TORC_EIO;
    atomic_store(&signals.finishes, true);
    node_stop(node);
    http_stop(http);
    view_install_finish(node, &node->control->thread.adapter, node->control->thread.peers_of_view);
    for (unsigned i = 0; i < node->worker_count; i++) {
        pthread_join(node->workers[i]->thread, NULL);
    }
    helpers_stop(node->helpers); /* last: a worker may post a task in its last round */
    result = finish(node, result, sequel);
    stop_flash(&signals, state.view);
    node_state_deinit(&state);
    if (has_signals) {
        atomic_store(&signals.ends, true);
        signals_wake(signals.thread);
        pthread_join(signals.thread, NULL);
    }
    *sequel = signals.told_to_stop ? SEQUEL_EXIT : *sequel;
    return result;
}

/* Gives the workers an io_uring each, if --io and the kernel allow it. */
static int choose_io(struct node *node)
{
    if (node->config.io == IO_POLL) {
        log_info(&node->log, "network I/O: recv and send (--io poll)");
        return TORC_OK;
    }
    for (unsigned i = 0; i < node->worker_count; i++) {
        node->workers[i]->transports.ring = io_ring_create(TRANSPORT_BATCH_MAX);
        if (node->workers[i]->transports.ring != NULL) {
            continue;
        }
        if (node->config.io == IO_URING) {
            log_error(&node->log, "--io uring: the kernel refuses io_uring (%s); use --io auto",
                      strerror(errno));
            return TORC_EIO;
        }
        log_info(&node->log, "network I/O: recv and send, because the kernel refuses io_uring (%s)",
                 strerror(errno));
        return TORC_OK;
    }
    node->uses_uring = true;
    log_info(&node->log, "network I/O: io_uring");
    return TORC_OK;
}

/* Fits the options that nobody has set to the limits of the process's container. */
static void fit_machine(struct node *node, const struct cgroup_limits *limits)
{
    struct buf text = {0};
    config_fit_machine(&node->config, limits, &text);
    log_info(&node->log, "%.*s", (int)buf_size(&text), buf_size(&text) == 0 ? "" : buf_head(&text));
    buf_deinit(&text);
}

static void init_node(struct node *node)
{
    node->listeners = node_listeners;
    node->filters = node_filters;
    node->jobs = node_jobs;
    node->coordinate = transaction_coordinate;
    node->merge = merging_add;
    node->only_reads = arguments_only_read;
    node->only_deletes = arguments_only_delete;
    pthread_mutex_init(&node->view_lock, NULL);
    pthread_mutex_init(&node->gossip_lock, NULL);
    pthread_mutex_init(&node->totals_base.lock, NULL);
    session_registry_init(&node->sessions);
    node->started_ms = clock_wall_ms();
    node->started_monotonic_ms = clock_monotonic_ms();
    ledger_init(&node->ledger);
}

/* Finds the node's addresses, since each line names the node as other nodes do. The log borrows
 * `address`. */
static int start_log(struct node *node, struct log_history *history, struct node_label *address)
{
    const struct config *config = &node->config;
    const unsigned port = config->announce_port;
    const enum log_level level =
        config->only_checks ? LOG_WARNING : (enum log_level)config->log_level;
    log_init(&node->log, STDERR_FILENO, level, "torc-node");
    node->log.format = (enum log_format)config->log_format;
    node->log.history = history;
    node->log.address = address->text;
    *address = naming_host_port(config->announce, port);
    const int result = bind_addresses_find(&node->bind, config, &node->log);
    if (result != TORC_OK) {
        return result;
    }
    announce_choose(config, &node->bind, node->own_host);
    snprintf(node->announce, sizeof(node->announce), "%s",
             config->announce[0] == '\0' ? node->own_host : config->announce);
    *address = naming_host_port(node->announce, port);
    bind_addresses_report(&node->bind, config, &node->log);
    announce_check(config, &node->bind, node->announce, &node->log);
    return TORC_OK;
}

/* *sequel is what the previous run has asked for, and becomes what this run asks for. */
static int run_once(struct node *node, const struct process_setup *setup, enum sequel *sequel)
{
    const enum sequel asked = *sequel;
    *sequel = SEQUEL_EXIT;
    config_defaults(&node->config);
    enum config_outcome outcome = config_parse(&node->config, setup->argc, setup->argv);
    if (outcome != CONFIG_RUN) {
        return outcome == CONFIG_EXIT_OK ? 0 : EXIT_BAD_USAGE;
    }
    if (asked == SEQUEL_NO_FLASH || asked == SEQUEL_STAY_OUT) {
        node->config.flash_dir[0] = '\0';
        node->config.flash_size = 0;
    }
    struct node_label address;
    if (start_log(node, setup->log_history, &address) != TORC_OK) {
        log_flush(&node->log, LOG_LAST_WAIT_MS);
        return EXIT_RUNTIME_FAILURE;
    }
    if (!node->config.only_checks) {
        signals_block(); /* for the signal thread, which a check does not have */
    }
    init_node(node);
    struct cgroup_limits limits;
    cgroup_limits_read("", &limits);
    fit_machine(node, &limits);
    raise_file_limit(node);
    int result = create_parts(node);
    if (result == TORC_OK) {
        memory_log_start(&node->control->memory_log, limits.memory_bytes);
        node->control->watcher.watcher = setup->watcher;
        node->control->removal.state = asked == SEQUEL_IDLE       ? REMOVAL_IDLE
                                       : asked == SEQUEL_STAY_OUT ? REMOVAL_STAYS_OUT
                                                                  : REMOVAL_NONE;
        node->control->step_down.is_second_try = asked == SEQUEL_NEW_FLASH;
        const struct signal_hooks hooks = crash_notice_hooks(&node->control->crash_notice);
        void *signal_stack = signals_stack_create();
        signals_catch_crashes(&hooks);
        result = choose_io(node);
        if (result == TORC_OK) {
            result = node->config.only_checks ? check_node(node) : run_node(node, sequel);
        }
        signals_release_crashes();
        signals_stack_destroy(signal_stack);
    } else {
        log_error(&node->log, "cannot start: %s", torc_strerror(result));
    }
    const bool has_lost_copies = result == TORC_OK && node->control->leave.has_given_up_copies;
    node->flash_past.failed_reads = flash_failed_reads(node);
    node->flash_past.step_downs += flash_steps_down(node);
    destroy_parts(node);
    session_registry_deinit(&node->sessions);
    log_flush(&node->log, LOG_LAST_WAIT_MS);
    if (result == STOP_BAD_USAGE) {
        return EXIT_BAD_USAGE;
    }
    if (has_lost_copies) {
        return EXIT_LOST_COPIES;
    }
    return result == TORC_OK ? 0 : EXIT_RUNTIME_FAILURE;
}

int process_run(struct node *node, const struct process_setup *setup)
{
    /* lone_node.h, removal.h and step_down.h in control/membership/ say why a node starts again. */
    for (enum sequel sequel = SEQUEL_NEW_NODE;;) {
        const int code = run_once(node, setup, &sequel);
        if (sequel == SEQUEL_EXIT) {
            return code;
        }
        /* Between two scrapes, a node may step down and start again. Alerts must still see why. */
        const struct flash_past flash_past = node->flash_past;
        memset(node, 0, sizeof(*node));
        node->flash_past = flash_past;
    }
}

int process_export_data(struct node *node, char **arguments)
{
    config_defaults(&node->config);
    node->config.threads = 1;
    log_init(&node->log, STDERR_FILENO, LOG_WARNING, "torc-node");
    init_node(node);
    enum export_outcome outcome = EXPORT_FAILED;
    if (create_parts(node) == TORC_OK) {
        outcome = export_data_main(node->workers[node->worker_count], arguments);
    } else {
        log_error(&node->log, "out of memory");
    }
    destroy_parts(node);
    session_registry_deinit(&node->sessions);
    return (int)outcome;
}
