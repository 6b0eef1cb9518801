#include "fake_node.h"

#include "base/error.h"
#include "node/access/access.h"
#include "node/command_table/command_table.h"
#include "node/compression/compression.h"
#include "node/control/slots/view_install.h"
#include "node/hotkeys/key_stats.h"
#include "node/jobs.h"
#include "node/os/clock.h"
#include "node/pubsub/pubsub.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/request.h"
#include "node/scripts/scripts.h"
#include "node/tracking/tracking.h"
#include "node/transactions/batch/only_reads.h"
#include "node/transactions/commit/coordinator.h"
#include "replication/outcome_pool.h"
#include "ring/feature_level.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define STEP_BYTES (1u << 20)

struct node_id fake_id(size_t index)
{
    return (struct node_id){{(uint8_t)(index + 1)}};
}

/* ---- the node ---- */

static void make_worker(struct fake_node *fake)
{
    struct worker *worker = &fake->worker;
    worker->node = &fake->node;
    worker->bit = 1;
    atomic_store(&worker->woken, true); /* its loop does not run: nobody is to wake it */
    worker_attach(worker, &fake->parts);
    worker->peer_session.access = ACCESS_BUS;
    worker->peer_session.protocol = 2;
    prng_init(&worker->prng, 1);
    evictor_init(&worker->evictor, 2);
    evictor_init(&worker->write_evictor, 3);
    argument_list_init(&worker->arguments);
    argument_list_init(&worker->replayed);
    argument_list_init(&worker->looked_at);
    fake->workers[0] = worker;
    fake->node.workers = fake->workers;
    fake->node.worker_count = 1;
}

static void make_slots(struct node *node)
{
    node->store = store_create();
    node->incoming_store = store_create_beside(node->store);
    node->slots = calloc(SLOT_COUNT, sizeof(*node->slots));
    node->outcome_pool = outcome_pool_create();
    ck_assert(node->store != NULL && node->incoming_store != NULL && node->slots != NULL);
    ck_assert_ptr_nonnull(node->outcome_pool);
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        copy_init(&node->slots[i].copy, (uint16_t)i);
        atomic_store(&node->slots[i].keys, store_keyspace(node->store, (uint16_t)i));
        node->slots[i].incoming = store_keyspace(node->incoming_store, (uint16_t)i);
    }
}

struct fake_node *fake_node_create(void)
{
    struct fake_node *fake = calloc(1, sizeof(*fake));
    ck_assert_ptr_nonnull(fake);
    struct node *node = &fake->node;
    config_defaults(&node->config);
    log_init(&node->log, -1, LOG_ERROR, "test");
    pthread_mutex_init(&node->view_lock, NULL);
    pthread_mutex_init(&node->gossip_lock, NULL);
    session_registry_init(&node->sessions);
    ledger_init(&node->ledger);
    node->ledger.slots.primary_permille = 0; /* so that tests see what a view grants */
    node->listeners = node_listeners;
    node->filters = node_filters;
    node->jobs = node_jobs;
    node->coordinate = transaction_coordinate;
    node->only_reads = arguments_only_read;
    node->id = fake_id(FAKE_SELF);
    node->incarnation = 1;
    node->peers = peers_create();
    node->commands = command_table_create(command_families);
    ck_assert(node->peers != NULL && node->commands != NULL);
    node->copy_audit = copy_audit_create();
    node->key_stats = calloc(1, sizeof(*node->key_stats));
    node->tracking = tracking_create();
    ck_assert_int_eq(scripts_create(node), TORC_OK);
    node->config.threads = 1;
    ck_assert(node->copy_audit != NULL && node->tracking != NULL);
    ck_assert_int_eq(pubsub_create(node), TORC_OK);
    ck_assert_int_eq(access_create(node), TORC_OK);
    ck_assert_int_eq(compression_create(node), TORC_OK);
    make_slots(node);
    make_worker(fake);
    fake->control.thread.node = node;
    fake->control.thread.id = pthread_self();
    fake->control.quorum_driver.thread = &fake->control.thread;
    quorum_driver_init(&fake->control.quorum_driver);
    copy_adapter_init(&fake->control.thread.adapter, node, NULL);
    node->control = &fake->control;
    return fake;
}

void fake_give_lease(struct fake_node *fake)
{
    atomic_store(&fake->node.lease_until_ms, clock_lease_ms() + FAKE_LONG_MS);
}

void fake_retry_held(struct fake_node *fake)
{
    do {
        atomic_store(&fake->worker.view_came, false);
        requests_tick(&fake->worker, clock_monotonic_ms());
    } while (atomic_load(&fake->worker.view_came));
}

struct bus_connection *fake_bus_open(struct fake_node *fake)
{
    struct worker *worker = &fake->worker;
    struct bus_connection *bus = calloc(1, sizeof(*bus));
    ck_assert_ptr_nonnull(bus);
    worker->loop = ev_loop_new(EVFLAG_AUTO);
    ck_assert_ptr_nonnull(worker->loop);
    worker->transports.loop = worker->loop;
    bus->worker = worker;
    bus->state = BUS_SERVING_REQUESTS;
    bus->session.access = ACCESS_BUS;
    worker->bus_connections = bus;
    return bus;
}

void fake_node_destroy(struct fake_node *fake)
{
    struct node *node = &fake->node;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        copy_deinit(&node->slots[i].copy);
    }
    free(node->slots);
    outcome_pool_destroy(node->outcome_pool);
    store_destroy(node->incoming_store);
    store_destroy(node->store);
    compression_end_thread(&fake->worker);
    compression_destroy(node);
    view_release(fake->worker.view);
    argument_list_deinit(&fake->worker.arguments);
    argument_list_deinit(&fake->worker.replayed);
    argument_list_deinit(&fake->worker.looked_at);
    requests_free_spare(&fake->worker);
    buf_deinit(&fake->worker.frame_head);
    buf_deinit(&fake->worker.effects);
    buf_deinit(&fake->worker.key_log);
    call_tally_deinit(&fake->worker.tally);
    answer_deinit(&fake->worker.reply_buffer);
    buf_deinit(&fake->worker.early_reply);
    command_stats_deinit(&fake->worker.command_stats);
    totals_base_deinit(&node->totals_base);
    view_release(node->view);
    peers_destroy(node->peers);
    copy_audit_destroy(node->copy_audit);
    tracking_destroy(node->tracking);
    access_destroy(node);
    pubsub_destroy(node);
    scripts_destroy(node);
    key_stats_destroy(node->key_stats);
    command_table_destroy(node->commands);
    session_registry_deinit(&node->sessions);
    quorum_driver_deinit(&fake->control.quorum_driver);
    pthread_mutex_destroy(&node->gossip_lock);
    pthread_mutex_destroy(&node->view_lock);
    free(fake);
}

/* ---- views ---- */

struct view *fake_view_create(const struct fake_view *described)
{
    struct view *view = view_create();
    ck_assert_ptr_nonnull(view);
    view->level = FEATURE_LEVEL;
    view->epoch = described->epoch;
    view->copies = described->copies == 0 ? 2 : described->copies;
    view->lease_ms = FAKE_LEASE_MS;
    view->cluster_id.bytes[0] = 99;
    view->changing = described->joining;
    for (size_t i = 0; i < FAKE_NODES; i++) {
        uint64_t incarnation = described->incarnation[i];
        struct view_node node = {
            .id = fake_id(i),
            .incarnation = incarnation == 0 ? 1 : incarnation,
            .host = "host",
            .client_port = 1,
            .direct_port = 2,
            .http_port = 3,
            .bus_port = 4,
            .status = described->status[i],
            .weight_asked = WEIGHT_UNIT,
            .weight_current = described->joining && i == 2 ? 0 : WEIGHT_UNIT,
            .weight_target = WEIGHT_UNIT,
        };
        ck_assert_int_eq(view_put_node(view, &node), TORC_OK);
    }
    view->voters[0] = fake_id(1);
    view->voter_count = 1;
    ck_assert_int_eq(view_seal(view), TORC_OK);
    return view;
}

bool fake_node_install(struct fake_node *fake, const struct fake_view *described)
{
    struct view *view = fake_view_create(described);
    bool newer = view_install(&fake->node, &fake->control.thread.adapter, view,
                              fake->control.thread.peers_of_view);
    view_release(view);
    return newer;
}

/* ---- slots ---- */

void fake_node_step(struct fake_node *fake)
{
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        copy_step(&fake->node.slots[i].copy, &fake->worker.adapter->copies, STEP_BYTES);
        slot_roles_note(&fake->node.slot_roles, &fake->node.slots[i]);
    }
}

size_t fake_marked(struct fake_node *fake)
{
    struct refills *refills = fake->worker.refills;
    size_t count = 0;
    for (size_t i = 0; i < REFILL_PLACES / 64; i++) {
        count += (size_t)__builtin_popcountll(atomic_exchange(&refills->marked[i], 0));
    }
    ck_assert_int_eq(atomic_exchange(&refills->marked_any, false), count > 0);
    return count;
}

/* An empty refill by the primary. An assertion costs a message to Check, too much for each slot. */
static bool follow(struct fake_node *fake, struct copy *copy)
{
    const struct op begin = {
        .kind = OP_REFILL_BEGIN, .slot = copy->index, .view_epoch = copy->epoch};
    const struct op end = {.kind = OP_REFILL_END,
                           .flags = OP_FLAG_CONFIRM,
                           .slot = copy->index,
                           .view_epoch = copy->epoch};
    const struct copy_host *adapter = &fake->worker.adapter->copies;
    return copy_receive(copy, adapter, &begin, copy->primary, 1, copy->epoch) == COPY_APPLIED &&
           copy_receive(copy, adapter, &end, copy->primary, 1, copy->epoch) == COPY_APPLIED;
}

void fake_node_settle(struct fake_node *fake)
{
    const struct copy_answers nothing = {.best_peer = PEER_NONE};
    bool settled = true;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        struct copy *copy = &fake->node.slots[i].copy;
        if (copy->role == COPY_PRIMARY && copy->stage == COPY_ASKING) {
            settled = copy_resolve(copy, &fake->worker.adapter->copies, &nothing) && settled;
        } else if (copy->role == COPY_FOLLOWER && copy->primary != PEER_NONE &&
                   (!copy->confirmed || copy->source != copy->primary)) {
            settled = follow(fake, copy) && settled;
        }
    }
    ck_assert(settled);
    for (unsigned round = 0; round < 3; round++) { /* refilled, caught up, told so */
        fake_node_step(fake);
        for (size_t i = 1; i < FAKE_NODES; i++) {
            struct replica_stream *stream = fake_stream(fake, i);
            if (stream != NULL) {
                fake_acknowledge(stream);
            }
        }
    }
    atomic_store(&fake->node.unserved_slots,
                 view_progress_look(&fake->node).unserved); /* as a report */
}

/* ---- streams ---- */

struct replica_stream *fake_stream(struct fake_node *fake, size_t index)
{
    struct node_id id = fake_id(index);
    struct peer *peer = peers_find(fake->node.peers, &id);
    return peer == NULL ? NULL : atomic_load(&peer->streams[0]);
}

uint16_t fake_peer(struct fake_node *fake, size_t index)
{
    struct node_id id = fake_id(index);
    struct peer *peer = peers_find(fake->node.peers, &id);
    ck_assert_ptr_nonnull(peer);
    return peer->index;
}

static void send_all(struct replica_stream *stream)
{
    for (size_t size; (size = stream_to_send(&stream->stream).size) > 0;) {
        stream_sent(&stream->stream, size);
    }
}

void fake_acknowledge(struct replica_stream *stream)
{
    spin_lock(&stream->lock);
    send_all(stream);
    ck_assert_int_eq(stream_ack(&stream->stream, stream->stream.appended), TORC_OK);
    uint64_t acked = stream->stream.acked;
    spin_unlock(&stream->lock);
    atomic_store(&stream->acked, acked);
    atomic_store(&stream->backlog_size, 0);
}

void fake_skip_last(struct replica_stream *stream, uint64_t position)
{
    spin_lock(&stream->lock);
    send_all(stream);
    ck_assert_int_eq(stream_skip(&stream->stream, position), TORC_OK);
    spin_unlock(&stream->lock);
    atomic_store(&stream->skipped_any, true);
}

bool fake_next_op(struct replica_stream *stream, struct op *op)
{
    size_t consumed = 0;
    if (op_decode(stream_to_send(&stream->stream), op, &consumed) != TORC_OK) {
        return false;
    }
    stream_sent(&stream->stream, consumed);
    return true;
}

/* ---- keys ---- */

void fake_set(struct fake_node *fake, uint16_t slot, const char *key, const char *value,
              uint64_t expire_at_ms)
{
    struct bytes name = bytes_of(key);
    struct object *object = NULL;
    ck_assert_int_eq(keyspace_set_string(slot_keys(&fake->node.slots[slot]), name, key_hash(name),
                                         bytes_of(value), expire_at_ms, &object),
                     TORC_OK);
}

const char *fake_get(struct keyspace *keys, const char *key)
{
    static char value[256];
    char scratch[OBJECT_SCRATCH_SIZE];
    struct bytes name = bytes_of(key);
    const struct object *object = keyspace_find(keys, name, key_hash(name));
    value[0] = '\0';
    if (object != NULL) {
        struct bytes found = object_string(object, scratch);
        ck_assert_uint_lt(found.size, sizeof(value));
        memcpy(value, found.data, found.size);
        value[found.size] = '\0';
    }
    return value;
}
