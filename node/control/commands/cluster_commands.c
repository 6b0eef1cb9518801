#include "node/control/commands/cluster_commands.h"
#include "node/commands/call.h"

#include "base/error.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/node_argument.h"
#include "node/control/commands/cluster_text.h"
#include "node/control/control.h"
#include "node/control/health/troubles.h"
#include "node/control/views/member_meta.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/requests/execute/slot_visit.h"
#include "node/resp/number.h"
#include "node/store/keys/databases.h"
#include "ring/slot.h"
#include "ring/view/naming.h"

#include <stdlib.h>

/* The present view, and what gossip knows of its nodes. */
struct cluster_state {
    const struct view *view;        /* retained; NULL before the node has joined */
    struct cluster_member *members; /* parallel to view->nodes */
};

static enum cluster_health health_of_status(enum gossip_status status)
{
    switch (status) {
    case GOSSIP_ALIVE: return CLUSTER_ALIVE;
    case GOSSIP_SUSPECT: return CLUSTER_SUSPECT;
    case GOSSIP_DEAD: return CLUSTER_DEAD;
    case GOSSIP_LEFT: return CLUSTER_DEAD;
    }
    return CLUSTER_ALIVE;
}

/* A node of the view that gossip does not know yet counts as alive. */
static void read_gossip(struct node *node, const struct view *view, struct cluster_member *members)
{
    const bool lists_zones = shown_zone_is_listed(&node->config);
    for (size_t i = 0; lists_zones && i < view->node_count; i++) {
        memcpy(members[i].zone, view->nodes[i].zone, sizeof(members[i].zone));
    }
    uint64_t now_ms = clock_monotonic_ms();
    uint64_t wall_ms = clock_wall_ms();
    pthread_mutex_lock(&node->gossip_lock);
    size_t count = node->gossip == NULL ? 0 : gossip_member_count(node->gossip);
    for (size_t i = 0; i < count; i++) {
        const struct gossip_member *member = gossip_member_at(node->gossip, i);
        int index = view_find(view, &member->id);
        if (index < 0) {
            continue;
        }
        members[index].health = health_of_status(member->status);
        struct member_meta meta;
        if (member_meta_decode(&meta, member->meta) == TORC_OK && meta.zone[0] != '\0' &&
            (meta.zone_is_only_shown || lists_zones)) {
            memcpy(members[index].zone, meta.zone, sizeof(meta.zone));
        }
        if (member->heard_ms != 0 && member->heard_ms <= now_ms) {
            members[index].heard_ms = wall_ms - (now_ms - member->heard_ms);
        }
    }
    pthread_mutex_unlock(&node->gossip_lock);
}

/* Holds the gossip lock for a moment. 0 or TORC_ENOMEM. */
static int cluster_state_take(struct cluster_state *out, struct node *node)
{
    *out = (struct cluster_state){.view = node_view(node)};
    if (out->view == NULL) {
        return TORC_OK;
    }
    out->members = calloc(out->view->node_count + 1, sizeof(*out->members));
    if (out->members == NULL) {
        view_release(out->view);
        out->view = NULL;
        return TORC_ENOMEM;
    }
    read_gossip(node, out->view, out->members);
    return TORC_OK;
}

static void cluster_state_release(struct cluster_state *state)
{
    free(state->members);
    view_release(state->view);
}

bool cluster_is_hidden(const struct call *call)
{
    const struct config *config = &worker_node(call->worker)->config;
    return call->session->access == ACCESS_ANY &&
           atomic_load_explicit(&config->cluster_commands, memory_order_relaxed) == 0;
}

/* True after replying with the error of a standalone Redis. Clients compare its exact text. */
static bool refuse_if_hidden(struct call *call)
{
    const bool hidden = cluster_is_hidden(call);
    if (hidden) {
        reply_error(call->reply, "ERR This instance has cluster support disabled");
    }
    return hidden;
}

/* Gets the state of the cluster. False, after replying with an error, if the node has not joined
 * one. */
static bool take_joined(struct call *call, struct cluster_state *out)
{
    if (cluster_state_take(out, worker_node(call->worker)) != TORC_OK) {
        call_reply_no_memory(call);
        return false;
    }
    if (out->view == NULL) {
        reply_error(call->reply, CALL_NOT_JOINED);
        return false;
    }
    return true;
}

struct node_id cluster_id_shown(const struct call *call)
{
    const struct node_id *id = &worker_node(call->worker)->id;
    return call->session->is_replica ? cluster_text_replica_id(id) : *id;
}

static void reply_id(struct call *call, struct node_id id)
{
    reply_bulk_text(call->reply, naming_id(&id).text);
}

void cluster_myid_command(struct call *call)
{
    reply_id(call, cluster_id_shown(call));
}

/* A shard has the id of its primary. */
void cluster_myshardid_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    const struct view *view = call->session->is_replica ? node_view(node) : NULL;
    const int self = view == NULL ? -1 : view_find(view, &node->id);
    size_t primary = 0;
    if (self < 0) {
        reply_id(call, node->id);
    } else if (cluster_text_primary_of(node->cluster_text, view, (size_t)self, &primary) ==
               TORC_OK) {
        reply_id(call, view->nodes[primary].id);
    } else {
        call_reply_no_memory(call);
    }
    view_release(view);
}

void cluster_slots_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    struct cluster_state state;
    if (refuse_if_hidden(call) || !take_joined(call, &state)) {
        return;
    }
    if (cluster_text_slots(node->cluster_text, state.view, call->session->tls, state.members,
                           call->reply) != TORC_OK) {
        call_reply_no_memory(call);
    }
    cluster_state_release(&state);
}

void cluster_shards_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    struct cluster_state state;
    if (refuse_if_hidden(call) || !take_joined(call, &state)) {
        return;
    }
    if (cluster_text_shards(node->cluster_text, state.view, call->session->tls, state.members,
                            call->reply) != TORC_OK) {
        call_reply_no_memory(call);
    }
    cluster_state_release(&state);
}

static void reply_text(struct call *call, struct buf *text, int status)
{
    text->failed = text->failed || status != TORC_OK;
    call_reply_text(call, text);
}

void cluster_nodes_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    struct cluster_state state;
    if (refuse_if_hidden(call) || !take_joined(call, &state)) {
        return;
    }
    struct buf text = {0};
    const struct node_id self = cluster_id_shown(call);
    int status = cluster_text_nodes(node->cluster_text, state.view, call->session->tls,
                                    state.members, &self, &text);
    reply_text(call, &text, status);
    cluster_state_release(&state);
    call->session->counts_nodes = true;
}

/* What the cluster has not finished yet. Redis has no such fields. */
static void write_unsettled(struct buf *out, const struct view *view)
{
    size_t syncing = 0;
    size_t down = 0;
    size_t moving = 0;
    for (size_t i = 0; view != NULL && i < view->node_count; i++) {
        syncing += view->nodes[i].status == NODE_SYNCING;
        down += view->nodes[i].status == NODE_DOWN;
    }
    for (uint32_t slot = 0; view != NULL && view->changing && slot < SLOT_COUNT; slot++) {
        moving += !view_slot_moved(view, (uint16_t)slot);
    }
    buf_append_format(out,
                      "cluster_nodes_syncing:%zu\r\n"
                      "cluster_nodes_down:%zu\r\n"
                      "cluster_ring_changing:%d\r\n"
                      "cluster_slots_to_move:%zu\r\n",
                      syncing, down, view != NULL && view->changing, moving);
}

/* True if this node has restarted, and has yet to load its files. Its remembered view still has all
 * nodes up, although all may have restarted. */
static bool is_about_to_load(const struct node *node, const struct view *view)
{
    const int self = view_find(view, &node->id);
    return persistence_is_on(&view->persistence) && self >= 0 &&
           view->nodes[self].incarnation != node->incarnation;
}

static void write_info(struct buf *out, struct node *node, const struct view *view,
                       const struct cluster_summary *summary)
{
    struct gossip_counters counters = {0};
    pthread_mutex_lock(&node->gossip_lock);
    if (node->gossip != NULL) {
        counters = *gossip_counters(node->gossip);
    }
    pthread_mutex_unlock(&node->gossip_lock);
    bool good = summary->slots_assigned == SLOT_COUNT && summary->slots_dead == 0 && view != NULL &&
                !is_about_to_load(node, view) && !out_of_service_is_active(&node->out_of_service);
    unsigned long long epoch = view == NULL ? 0 : view->epoch;
    buf_append_format(out,
                      "cluster_state:%s\r\n"
                      "cluster_slots_assigned:%u\r\n"
                      "cluster_slots_ok:%u\r\n"
                      "cluster_slots_pfail:%u\r\n"
                      "cluster_slots_fail:%u\r\n"
                      "cluster_known_nodes:%zu\r\n"
                      "cluster_size:%zu\r\n"
                      "cluster_current_epoch:%llu\r\n"
                      "cluster_my_epoch:%llu\r\n"
                      "cluster_stats_messages_sent:%llu\r\n"
                      "cluster_stats_messages_received:%llu\r\n"
                      "total_cluster_links_buffer_limit_exceeded:0\r\n",
                      good ? "ok" : "fail", summary->slots_assigned,
                      summary->slots_assigned - summary->slots_suspect - summary->slots_dead,
                      summary->slots_suspect, summary->slots_dead,
                      view == NULL ? 1 : view->node_count, summary->primary_count, epoch, epoch,
                      (unsigned long long)counters.sent, (unsigned long long)counters.received);
    write_unsettled(out, view);
}

void cluster_info_write(struct buf *out, struct node *node)
{
    struct cluster_state state;
    struct cluster_summary summary = {0};
    int status = cluster_state_take(&state, node);
    if (status == TORC_OK && state.view != NULL) {
        status = cluster_text_summary(node->cluster_text, state.view, state.members, &node->id,
                                      &summary);
    }
    if (status == TORC_OK) {
        write_info(out, node, state.view, &summary);
    } else {
        out->failed = true;
    }
    cluster_state_release(&state);
}

void cluster_info_command(struct call *call)
{
    if (refuse_if_hidden(call)) {
        return;
    }
    struct buf text = {0};
    cluster_info_write(&text, worker_node(call->worker));
    call_reply_text(call, &text);
}

void cluster_keyslot_command(struct call *call)
{
    reply_integer(call->reply,
                  key_groups_slot(node_groups(worker_node(call->worker)), call->argv[2]));
}

bool cluster_read_slot(const struct call *call, size_t index, uint16_t *slot)
{
    int64_t number = 0;
    if (!parse_int64(call->argv[index], &number) || number < 0 || number >= SLOT_COUNT) {
        return false;
    }
    *slot = (uint16_t)number;
    return true;
}

/* NULL = none. A copy that is not complete may have spare keys, which no client must see. */
static struct keyspace *shown_keys(const struct call *call, const struct slot *slot)
{
    return slot->copy.complete ? keyspace_find_in(slot_keys(slot), call->database) : NULL;
}

/* Counts the keys that this node holds, whatever its role in the slot. As in Redis, expired keys
 * count too. */
void cluster_countkeysinslot_command(struct call *call)
{
    uint16_t index = 0;
    if (!cluster_read_slot(call, 2, &index)) {
        reply_error(call->reply, "ERR Invalid slot");
        return;
    }
    struct slot *slot = &worker_node(call->worker)->slots[index];
    if (!slot_lock_or_defer(call, slot)) {
        return;
    }
    const struct keyspace *keys = shown_keys(call, slot);
    size_t count = keys == NULL ? 0 : keyspace_count(keys);
    slot_unlock(slot);
    reply_integer(call->reply, (int64_t)count);
}

struct key_collection {
    struct reply_writer writer;
    size_t count, count_max;
};

static void collect_key(void *context, const struct object *object)
{
    struct key_collection *collection = context;
    if (collection->count < collection->count_max) {
        reply_bulk(&collection->writer, object_key(object));
        collection->count++;
    }
}

void cluster_getkeysinslot_command(struct call *call)
{
    uint16_t index = 0;
    int64_t count_max = 0;
    if (!cluster_read_slot(call, 2, &index) || !parse_int64(call->argv[3], &count_max) ||
        count_max < 0) {
        reply_error(call->reply, "ERR Invalid slot or number of keys");
        return;
    }
    struct buf keys = {0};
    struct key_collection collection = {
        .writer = {.out = &keys, .protocol = call->reply->protocol},
        .count_max = (size_t)count_max,
    };
    struct slot *slot = &worker_node(call->worker)->slots[index];
    if (!slot_lock_or_defer(call, slot)) {
        return;
    }
    struct keyspace *there = shown_keys(call, slot);
    const size_t total = there == NULL ? 0 : keyspace_count(there);
    const size_t count = total < collection.count_max ? total : collection.count_max;
    if (count > 0 && !call_defer(call, count)) {
        keyspace_scan(there, 0, collection.count_max, collect_key, &collection);
    }
    slot_unlock(slot);
    if (keys.failed) {
        call_reply_no_memory(call);
    } else {
        reply_array(call->reply, collection.count);
        buf_append(call->reply->out, buf_head(&keys), buf_size(&keys));
    }
    buf_deinit(&keys);
}

/* Finds the node that the argument names in the view. Otherwise replies with an error. */
static bool find_member(struct call *call, size_t index, struct view_node *out)
{
    const struct view *view = node_view(worker_node(call->worker));
    const int found = call_find_node(call, view, call->argv[index]);
    if (found >= 0) {
        *out = view->nodes[found];
    }
    view_release(view);
    return found >= 0;
}

/* Always 0: the voters' leases decide that a node has failed, and no reports are counted. */
void cluster_count_failure_reports_command(struct call *call)
{
    struct view_node member;
    if (find_member(call, 2, &member)) {
        reply_integer(call->reply, 0);
    }
}

void cluster_replicas_command(struct call *call)
{
    struct cluster_state state;
    if (!take_joined(call, &state)) {
        return;
    }
    struct node_id id = {0};
    const bool is_id = node_id_parse(&id, call->argv[2]) == TORC_OK;
    const struct node_id owner = cluster_text_replica_id(&id);
    const struct node_id self = cluster_id_shown(call);
    const bool is_replica =
        is_id && view_find(state.view, &id) < 0 && view_find(state.view, &owner) >= 0;
    const int primary = is_replica ? -1 : call_find_node(call, state.view, call->argv[2]);
    if (is_replica) {
        reply_error(call->reply, "ERR The specified node is not a master");
    } else if (primary >= 0 &&
               cluster_text_replicas(worker_node(call->worker)->cluster_text, state.view,
                                     call->session->tls, state.members, &self, (size_t)primary,
                                     call->reply) != TORC_OK) {
        call_reply_no_memory(call);
    }
    cluster_state_release(&state);
}

/* True if this node owns a slot that another node leads. False also if the call is deferred. */
static bool follows_something(struct call *call)
{
    struct slot *slots = worker_node(call->worker)->slots;
    bool follows = false;
    for (uint32_t i = 0; i < SLOT_COUNT && !follows && slot_lock_or_defer(call, &slots[i]); i++) {
        follows = slots[i].copy.role == COPY_FOLLOWER && slots[i].copy.owner;
        slot_unlock(&slots[i]);
    }
    return follows;
}

/* FORCE and TAKEOVER are accepted but change nothing: slots are never taken over without a
 * majority. */
void cluster_failover_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    char trouble[TROUBLE_TEXT_SIZE];
    if (call->argc > 3 || (call->argc == 3 && !call_argument_is(call, 2, "force") &&
                           !call_argument_is(call, 2, "takeover"))) {
        call_reply_syntax_error(call);
    } else if (troubles_describe_own(node, trouble) >= STAGE_SET_ASIDE) {
        reply_error(call->reply, "ERR this node cannot take slots over. It %s", trouble);
    } else if (!follows_something(call)) {
        reply_error(call->reply,
                    "ERR You should send CLUSTER FAILOVER to a replica: this node leads "
                    "every slot that it holds");
    } else {
        char who[SESSION_WHO_SIZE];
        log_own_event(&node->log, LOG_EVENT_RING, LOG_INFO, "%s asks for a failover to this node",
                      session_who(call->session, who));
        quorum_driver_propose(&node->control->quorum_driver, true, NULL);
        reply_ok(call->reply);
    }
}

void cluster_forget_command(struct call *call)
{
    struct view_node member;
    struct node *node = worker_node(call->worker);
    if (!find_member(call, 2, &member)) {
        return;
    }
    if (node_id_equal(&member.id, &node->id)) {
        reply_error(call->reply, "ERR I tried hard but I can't forget myself...");
    } else if (member.status != NODE_DOWN) {
        reply_error(call->reply, "ERR the node is not down: stop it first; what it leads is then "
                                 "handed over");
    } else {
        char who[SESSION_WHO_SIZE];
        log_own_event(&node->log, LOG_EVENT_RING, LOG_INFO, "%s asks to forget the node at %s",
                      session_who(call->session, who),
                      naming_host_port(member.host, member.client_port).text);
        quorum_driver_propose(&node->control->quorum_driver, false, &member.id);
        reply_ok(call->reply);
    }
}

static void reply_link(struct reply_writer *reply, const struct peer *peer, uint64_t bytes)
{
    reply_map(reply, 6);
    reply_bulk_text(reply, "direction");
    reply_bulk_text(reply, "to");
    reply_bulk_text(reply, "node");
    reply_bulk_text(reply, naming_id(&peer->id).text);
    reply_bulk_text(reply, "create-time");
    reply_integer(reply, (int64_t)atomic_load(&peer->opened_ms));
    reply_bulk_text(reply, "events");
    reply_bulk_text(reply, bytes > 0 ? "rw" : "r");
    reply_bulk_text(reply, "send-buffer-allocated");
    reply_integer(reply, (int64_t)bytes);
    reply_bulk_text(reply, "send-buffer-used");
    reply_integer(reply, (int64_t)bytes);
}

/* One link for each peer: its replication streams, taken together. */
void cluster_links_command(struct call *call)
{
    const struct node *node = worker_node(call->worker);
    struct buf links = {0};
    struct reply_writer writer = {.out = &links, .protocol = call->reply->protocol};
    size_t peers = atomic_load_explicit(&node->peers->count, memory_order_acquire);
    size_t count = 0;
    for (size_t i = 0; i < peers; i++) {
        const struct peer *peer = peers_at(node->peers, (uint16_t)i);
        uint64_t bytes = 0;
        if (peer_backlog(peer, node->worker_count, &bytes)) {
            reply_link(&writer, peer, bytes);
            count++;
        }
    }
    if (links.failed) {
        call_reply_no_memory(call);
    } else {
        reply_array(call->reply, count);
        buf_append(call->reply->out, buf_head(&links), buf_size(&links));
    }
    buf_deinit(&links);
}

void cluster_reset_command(struct call *call)
{
    reply_error(call->reply,
                "ERR CLUSTER RESET is not supported: "
                "stop the node, have another one CLUSTER FORGET it, and empty its --state-dir");
}

void cluster_unsupported_command(struct call *call)
{
    struct bytes name = call->argv[1];
    reply_error(call->reply,
                "ERR CLUSTER %.*s is not supported: the cluster places slots and chooses primaries "
                "by itself; join a node with --join, stop it to have it hand its slots over",
                (int)(name.size < 64 ? name.size : 64), name.data);
}
