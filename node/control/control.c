#include "node/control/control.h"

#include "base/error.h"
#include "node/control/membership/find_members.h"
#include "node/control/membership/gossip_driver.h"
#include "node/control/persistence/persistence.h"
#include "node/control/slots/takeover_driver.h"
#include "node/control/slots/view_install.h"
#include "node/control/thread/control_request.h"
#include "node/control/views/quorum_driver.h"
#include "node/control/views/settings_driver.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/core/rest.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/os/resolver.h"
#include "node/security/datagrams.h"
#include "node/store/keys/databases.h"
#include "node/tracking/tracking.h"
#include "ring/quorum.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TICK_SECONDS 0.01
#define TAKEOVER_TICK_SECONDS                                                                      \
    0.002               /* while it begins to take slots over, which clients wait for              \
                         */
#define REST_MS_MAX 250 /* between two ticks of a node that rests: see rest.h */
#define CALM_MS_MAX 90  /* the same while it serves clients in a calm cluster */
#define CATCH_UP_PERIOD_MS 100
#define SERVE_FIRST_MS 100 /* after a view */
#define HOUSEKEEPING_PERIOD_MS 1000
#define EXCHANGE_PERIOD_MS 30000  /* full state with a random member: repairs lost datagrams */
#define EXCHANGE_SOON_MS 3000     /* the second exchange, once others know this node */
#define INTRODUCE_PERIOD_MS 10000 /* gossip forgets dead members: add those of the view */

/* ---- views ---- */

static const char *status_text(enum node_status status)
{
    return status == NODE_UP ? "up" : status == NODE_SYNCING ? "syncing" : "down";
}

/* Logs what an operator wants to know of a new view: the nodes whose status has changed. */
static void log_view(struct node *node, const struct view *before, const struct view *view)
{
    log_info(&node->log, "view %llu: %zu nodes%s", (unsigned long long)view->epoch,
             view->node_count, view->changing ? ", slots are moving" : "");
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *at = &view->nodes[i];
        int index = before == NULL ? -1 : view_find(before, &at->id);
        if (index < 0 || before->nodes[index].status != at->status ||
            before->nodes[index].leaving != at->leaving) {
            log_info(&node->log, "view %llu: node %02x%02x%02x%02x is %s%s",
                     (unsigned long long)view->epoch, at->id.bytes[0], at->id.bytes[1],
                     at->id.bytes[2], at->id.bytes[3], status_text(at->status),
                     at->leaving ? ", leaving" : "");
        }
    }
}

void control_adopt_view(struct control *control, const struct view *view)
{
    struct node *node = control->node;
    if (view->epoch <= atomic_load(&node->epoch)) {
        return;
    }
    const struct view *before = node_view(node);
    find_members_of(control, view);
    settings_driver_install(control, view);
    persistence_install(control, view);
    bool installed_now = view_install(node, &control->adapter, view, control->peers_of_view);
    if (installed_now) {
        log_view(node, before, view);
    }
    view_release(before);
    if (!installed_now) {
        return;
    }
    pthread_mutex_lock(&node->gossip_lock);
    if (node->gossip != NULL && !control->said_goodbye) { /* see farewell.h */
        gossip_set_epoch(node->gossip, view->epoch);
    }
    pthread_mutex_unlock(&node->gossip_lock);
    int self = view_find(view, &node->id);
    struct copy_view installed = {.view = view, .self = self, .peers = control->peers_of_view};
    voter_report_view_changed(control);
    takeover_driver_restart(control->takeover, &installed);
    control->adopted_at_ms = clock_monotonic_ms();
    takeover_driver_tick(control->takeover, control->adopted_at_ms);
    if (view_was_removed(view, &node->id)) {
        log_error(&node->log,
                  "this node was removed from the cluster: stopping. To have the machine "
                  "join again, empty its --state-dir");
        control->exit_code = TORC_EINVAL;
        node_stop(node);
    }
}

bool control_serves_first(const struct control *control, uint64_t now_ms)
{
    return takeover_driver_is_busy(control->takeover) &&
           now_ms < control->adopted_at_ms + SERVE_FIRST_MS;
}

void control_wish(struct control *control, bool prefer, const struct node_id *forget)
{
    pthread_mutex_lock(&control->offer_lock);
    control->wish_prefer = control->wish_prefer || prefer;
    if (forget != NULL) {
        control->wish_forget = *forget;
    }
    pthread_mutex_unlock(&control->offer_lock);
    node_wake_control(control->node);
}

void control_wish_ring(struct control *control, struct ring_wish *ring)
{
    pthread_mutex_lock(&control->offer_lock);
    ring_wish_deinit(&control->wish_ring);
    control->wish_ring = *ring;
    pthread_mutex_unlock(&control->offer_lock);
    *ring = (struct ring_wish){0};
    node_wake_control(control->node);
}

/* There is work for this thread, or trouble. Requests of clients alone are neither. */
static void alert(struct control *control)
{
    control->alert_until_ms = clock_monotonic_ms() + REST_AFTER_SECONDS * 1000;
    rest_interrupt(control->node);
}

static void on_wake(struct ev_loop *loop, ev_async *watcher, int events)
{
    (void)events;
    struct control *control = watcher->data;
    if (atomic_load(&control->node->stopping)) {
        ev_break(loop, EVBREAK_ALL);
        return;
    }
    if (control->quorum == NULL) {
        return; /* it is still joining */
    }
    if (crash_notice_send(control)) {
        return;
    }
    alert(control);
    if (atomic_exchange(&control->name_answered, false)) {
        control->introduce_at_ms = 0;
    }
    quorum_driver_tick(control);
    settings_driver_tick(control);
    groups_driver_tick(control);
    takeover_driver_tick(control->takeover, clock_monotonic_ms());
}

static void on_view_fetched(struct control *control, struct bytes content)
{
    struct view *view = NULL;
    control->fetching = false;
    if (content.data != NULL &&
        view_decode(&view, content, quorum_view(control->quorum)) == TORC_OK) {
        quorum_driver_offer(control, view);
        view_release(view);
    }
}

void control_fetch_view(struct control *control, const struct node_id *from)
{
    struct peer *peer = peers_get(control->node->peers, from);
    struct gossip_address address;
    if (peer == NULL || control->fetching) {
        return;
    }
    if (!peer_address(peer, &address)) {
        bool known = false;
        pthread_mutex_lock(&control->node->gossip_lock);
        const struct gossip_member *member = gossip_find(control->node->gossip, from);
        if (member != NULL) {
            address = member->address;
            known = true;
        }
        pthread_mutex_unlock(&control->node->gossip_lock);
        if (!known) {
            return;
        }
        peer_set_address(peer, &address);
    }
    struct bytes argv[] = {BYTES_LITERAL("torc.view")};
    control->fetching = true;
    control_request_send(control, peer, 1, argv, on_view_fetched);
}

/* ---- regularly ---- */

/* A slot that a long command holds is left out. */
static void count_copied(struct node *node)
{
    size_t keys = 0;
    for (uint32_t i = 0; i < SLOT_COUNT; i++) {
        struct slot *slot = &node->slots[i];
        if (!slot_try_lock(slot)) {
            continue;
        }
        if (slot->copy.role != COPY_PRIMARY) {
            keys += databases_count(slot_keys(slot));
        }
        slot_unlock(slot);
    }
    atomic_store(&node->copied_keys, keys);
}

static void measure_rates(struct control *control)
{
    struct node *node = control->node;
    const struct rates_seen *before = &control->rates_seen;
    struct rates_seen now = {.at_ms = clock_monotonic_ms(),
                             .requests = NODE_STAT(node, commands),
                             .bytes_in = NODE_STAT(node, bytes_in),
                             .bytes_out = NODE_STAT(node, bytes_out)};
    uint64_t passed_ms = now.at_ms - before->at_ms;
    if (before->at_ms != 0 && passed_ms > 0) {
        uint64_t requests = (now.requests - before->requests) * 1000 / passed_ms;
        atomic_store(&node->operations_per_second, (uint32_t)requests);
        atomic_store(&node->bytes_in_per_second,
                     (now.bytes_in - before->bytes_in) * 1000 / passed_ms);
        atomic_store(&node->bytes_out_per_second,
                     (now.bytes_out - before->bytes_out) * 1000 / passed_ms);
    }
    control->rates_seen = now;
}

static void housekeeping(struct control *control)
{
    struct node *node = control->node;
    if (!node_rests(node)) {
        count_copied(node);
    }
    rest_count_second(node);
    measure_rates(control);
    struct gossip_load load = {.key_count = node_led_keys(node),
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

/* Gossip reports only once that a member knows a newer view, so fetches that failed are repeated
 * here. */
static void catch_up(struct control *control)
{
    struct node *node = control->node;
    uint64_t epoch = atomic_load(&node->epoch);
    struct node_id ahead;
    uint64_t found = 0;
    pthread_mutex_lock(&node->gossip_lock);
    for (size_t i = 0; node->gossip != NULL && i < gossip_member_count(node->gossip); i++) {
        const struct gossip_member *member = gossip_member_at(node->gossip, i);
        /* Choose at random: a member that is too old for the cluster has only an outline of the
         * view. */
        if (member->epoch > epoch && member->status == GOSSIP_ALIVE &&
            prng_below(&control->prng, ++found) == 0) {
            ahead = member->id;
        }
    }
    pthread_mutex_unlock(&node->gossip_lock);
    if (found > 0) {
        control_fetch_view(control, &ahead);
    }
}

static void introduce_members(struct control *control)
{
    const struct view *view = node_view(control->node);
    if (view != NULL) {
        find_members_of(control, view);
        view_release(view);
    }
}

/* How long the thread may sleep beyond its usual tick; 0 = not at all. Ends the node's rest if
 * there is trouble. */
static uint64_t rest_ms(struct control *control)
{
    struct node *node = control->node;
    const uint64_t calm_until_ms = quorum_calm_until_ms(control->quorum);
    /* Clients that cache keys rely on workers to notice a silent peer in time. */
    if (calm_until_ms == 0 || node_has_busy_slots(node) ||
        atomic_load(&node->tracking->clients) > 0) {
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

/* After a tick it sets the next one. After other events it may only bring that forward. */
static void set_tick(struct control *control, bool ticked)
{
    if (control->quorum == NULL || !ev_is_active(&control->tick)) {
        return;
    }
    const double usual =
        control_serves_first(control, clock_monotonic_ms()) ? TAKEOVER_TICK_SECONDS : TICK_SECONDS;
    const double wanted = usual + (double)rest_ms(control) / 1000;
    if (ticked ? control->tick.repeat != wanted
               : ev_timer_remaining(control->loop, &control->tick) > wanted) {
        control->tick.repeat = wanted;
        ev_timer_again(control->loop, &control->tick);
    }
}

/* Once the node can serve, or has somebody to forward to. */
static void say_ready(struct control *control)
{
    const struct config *config = &control->node->config;
    if (!control->said_ready && !find_members_is_alone(control)) {
        control->said_ready = true;
        if (config->port != 0) {
            log_info(&control->node->log, "ready: clients on port %u, direct %u", config->port,
                     config->direct_port);
        }
        if (config->tls_port != 0) {
            log_info(&control->node->log, "ready: clients on port %u, direct %u, with TLS",
                     config->tls_port, config->tls_direct_port);
        }
        if (config->sentinel_port != 0) {
            log_info(&control->node->log, "ready: Sentinel clients on port %u, master '%s'",
                     config->sentinel_port, config->sentinel_name);
        }
    }
}

static void on_tick(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    struct control *control = watcher->data;
    watchdog_watch_workers(control);
    uint64_t now_ms = clock_monotonic_ms();
    twins_tick(control, now_ms);
    gossip_driver_tick(control, now_ms);
    quorum_driver_tick(control);
    settings_driver_tick(control);
    groups_driver_tick(control);
    view_install_late(control->node, &control->adapter, control->peers_of_view);
    takeover_driver_tick(control->takeover, now_ms);
    leave_tick(control, now_ms);
    if (now_ms >= control->catch_up_at_ms) {
        control->catch_up_at_ms = now_ms + CATCH_UP_PERIOD_MS;
        catch_up(control);
    }
    if (now_ms >= control->housekeeping_at_ms) {
        control->housekeeping_at_ms = now_ms + HOUSEKEEPING_PERIOD_MS;
        housekeeping(control);
        wait_log_tick(control, now_ms);
        clock_watch_tick(control, now_ms);
    }
    if (now_ms >= control->introduce_at_ms) {
        control->introduce_at_ms = now_ms + INTRODUCE_PERIOD_MS;
        introduce_members(control);
        gossip_driver_follow_name(control, now_ms);
    }
    find_members_tick(control, now_ms);
    say_ready(control);
    if (now_ms >= control->exchange_at_ms) {
        control->exchange_at_ms =
            now_ms + (control->exchange_at_ms == 0 ? EXCHANGE_SOON_MS : EXCHANGE_PERIOD_MS);
        gossip_driver_exchange(control);
    }
    links_expire(&control->links, now_ms);
    set_tick(control, true);
}

static void on_before_sleep(struct ev_loop *loop, ev_prepare *watcher, int events)
{
    (void)loop;
    (void)events;
    struct control *control = watcher->data;
    transports_serve(&control->transports);
    if (control->tick.repeat > TICK_SECONDS ||
        (control->quorum != NULL && takeover_driver_is_busy(control->takeover))) {
        set_tick(control, false);
    }
}

/* ---- life ---- */

static void on_name_answered(void *context)
{
    struct control *control = context;
    atomic_store(&control->name_answered, true);
    node_wake_control(control->node);
}

struct control *control_create(struct node *node)
{
    struct control *control = calloc(1, sizeof(*control));
    if (control == NULL) {
        return NULL;
    }
    control->node = node;
    control->thread = pthread_self();
    control->udp_fd = -1;
    control->state_file.lock_fd = -1;
    control->inbox_tail = &control->inbox;
    copy_adapter_init(&control->adapter, node, NULL);
    control->loop = ev_loop_new(EVFLAG_AUTO);
    control->takeover = takeover_driver_create(control);
    control->settings = settings_driver_create(node);
    control->resolver = resolver_create(
        &(struct resolver_options){.ipv4_only = strchr(node->config.bind, ':') == NULL,
                                   .answered = on_name_answered,
                                   .context = control});
    if (control->loop == NULL || control->takeover == NULL || control->settings == NULL ||
        control->resolver == NULL) {
        resolver_destroy(control->resolver);
        settings_driver_destroy(control->settings);
        takeover_driver_destroy(control->takeover);
        free(control);
        return NULL;
    }
    pthread_mutex_init(&control->offer_lock, NULL);
    pthread_mutex_init(&control->twins.lock, NULL);
    peer_figures_init(control);
    prng_init(&control->prng, clock_ms(CLOCK_REALTIME) ^ clock_ms(CLOCK_MONOTONIC) << 20);
    control->transports.loop = control->loop;
    control->links = (struct links){.trunks = {.node = node, .transports = &control->transports}};
    ev_prepare_init(&control->before_sleep, on_before_sleep);
    control->before_sleep.data = control;
    ev_prepare_start(control->loop, &control->before_sleep);
    ev_async_init(&node->control_wake, on_wake);
    node->control_wake.data = control;
    ev_async_start(control->loop, &node->control_wake);
    node->control_loop = control->loop;
    return control;
}

int control_listen(struct control *control)
{
    const struct config *config = &control->node->config;
    int result = net_udp(config->bind, config->bus_port, &control->udp_fd);
    if (result != TORC_OK) {
        log_error(&control->node->log, "cannot use UDP on %s port %u (--bus-port): %s",
                  config->bind, config->bus_port,
                  result == TORC_ERESOLVE ? torc_strerror(result) : strerror(errno));
        return TORC_EIO;
    }
    datagrams_start(control->node->credentials, control->udp_fd, &control->node->id);
    credentials_watch(control->node->credentials, control->loop);
    return TORC_OK;
}

static void on_datagram(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    gossip_driver_receive(watcher->data);
}

void *control_run(void *context)
{
    struct control *control = context;
    ev_io_init(&control->udp_reader, on_datagram, control->udp_fd, EV_READ);
    ev_timer_init(&control->tick, on_tick, 0, TICK_SECONDS);
    control->udp_reader.data = control;
    control->tick.data = control;
    ev_io_start(control->loop, &control->udp_reader);
    ev_timer_start(control->loop, &control->tick);
    if (!atomic_load(&control->node->stopping)) {
        ev_run(control->loop, 0);
    }
    transports_send(&control->transports); /* what the last round has queued */
    gossip_driver_leave(control);
    return NULL;
}

void control_destroy(struct control *control)
{
    if (control == NULL) {
        return;
    }
    resolver_destroy(control->resolver);
    find_members_stop(control);
    links_close(&control->links);
    transports_deinit(&control->transports);
    if (control->udp_fd >= 0) {
        close(control->udp_fd);
    }
    gossip_destroy(control->node->gossip);
    control->node->gossip = NULL;
    quorum_driver_stop(control);
    persistence_destroy(control);
    settings_driver_destroy(control->settings);
    takeover_driver_destroy(control->takeover);
    ring_wish_deinit(&control->wish_ring);
    old_members_deinit(&control->old_members);
    state_file_close(&control->state_file);
    peer_figures_deinit(control);
    pthread_mutex_destroy(&control->twins.lock);
    pthread_mutex_destroy(&control->offer_lock);
    ev_loop_destroy(control->loop);
    free(control);
}
