#include "node/control/commands/cluster_text.h"

#include "base/error.h"
#include "ring/view/lone.h"
#include "ring/view/naming.h"

#include <arpa/inet.h>
#include <assert.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define RANGE_NONE UINT16_MAX

static_assert(SLOT_COUNT < RANGE_NONE, "ranges are numbered in 16 bits");

/* Consecutive slots with the same primary. */
struct slot_range {
    uint16_t start, end; /* both included */
    uint16_t primary;    /* index in the view's nodes */
    uint16_t next;       /* next range of the same primary; RANGE_NONE = none */
};

struct node_slots {
    uint16_t first;         /* range; RANGE_NONE if it leads no slots */
    uint16_t primary_slots; /* slots that it leads */
    uint16_t replicated;    /* slots of which it is a replica */
    uint16_t listed_max;    /* scratch of write_slots: the longest list of a slot that it leads */
    uint16_t follows; /* index of the node whose replica its replica port is, in SHARDS and NODES */
};

struct cluster_text {
    pthread_mutex_t lock;

    /* lock; the rest belongs to the view of this cluster and epoch; epoch 0 = no view */
    uint64_t epoch;
    struct node_id cluster_id;
    struct slot_range *ranges;
    size_t range_count;
    unsigned slots_below_copies;
    struct node_slots *nodes; /* parallel to the view's nodes */
    struct buf slots[2][2];   /* CLUSTER SLOTS, by [TLS][RESP3]; empty until requested */
    uint64_t zones_hash;      /* of the zones in `slots`, which may change without a new view */
};

struct node_id cluster_text_replica_id(const struct node_id *node)
{
    struct node_id id;
    for (size_t i = 0; i < NODE_ID_SIZE; i++) {
        id.bytes[i] = (uint8_t)~node->bytes[i];
    }
    return id;
}

struct cluster_text *cluster_text_create(void)
{
    struct cluster_text *text = calloc(1, sizeof(*text));
    if (text == NULL) {
        return NULL;
    }
    if (pthread_mutex_init(&text->lock, NULL) != 0) {
        free(text);
        return NULL;
    }
    return text;
}

static void forget_slots(struct cluster_text *text)
{
    for (size_t tls = 0; tls < 2; tls++) {
        buf_reset(&text->slots[tls][0], 0);
        buf_reset(&text->slots[tls][1], 0);
    }
}

static void clear(struct cluster_text *text)
{
    free(text->ranges);
    free(text->nodes);
    text->ranges = NULL;
    text->nodes = NULL;
    text->range_count = 0;
    text->slots_below_copies = 0;
    text->epoch = 0;
    forget_slots(text);
}

void cluster_text_destroy(struct cluster_text *text)
{
    if (text == NULL) {
        return;
    }
    clear(text);
    pthread_mutex_destroy(&text->lock);
    free(text);
}

/* Finds the ranges, at most SLOT_COUNT, and counts each node's slots. */
static void find_ranges(struct cluster_text *text, const struct view *view)
{
    struct slot_range *last = NULL;
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        size_t count = view_owners(view, (uint16_t)slot, owners);
        for (size_t i = 1; i < count; i++) {
            text->nodes[owners[i]].replicated++;
        }
        if (count == 0) {
            continue;
        }
        text->nodes[owners[0]].primary_slots++;
        text->slots_below_copies += count < view_healthy_copies(view);
        if (last != NULL && last->end + 1u == slot && last->primary == owners[0]) {
            last->end = (uint16_t)slot;
            continue;
        }
        last = &text->ranges[text->range_count++];
        *last = (struct slot_range){
            .start = (uint16_t)slot, .end = (uint16_t)slot, .primary = owners[0]};
    }
}

/* Links the ranges of each primary, in order. */
static void link_ranges(struct cluster_text *text)
{
    for (size_t i = text->range_count; i > 0; i--) {
        struct slot_range *range = &text->ranges[i - 1];
        range->next = text->nodes[range->primary].first;
        text->nodes[range->primary].first = (uint16_t)(i - 1);
    }
}

/* If no node leads a slot, each replica port follows its own node. */
static void assign_replica_ports(struct cluster_text *text, size_t node_count)
{
    size_t primary = node_count; /* none so far */
    for (size_t i = 0; i < node_count; i++) {
        primary = text->nodes[i].primary_slots > 0 ? i : primary;
    }
    for (size_t i = 0; i < node_count; i++) {
        text->nodes[i].follows = (uint16_t)(primary < node_count ? primary : i);
        primary = text->nodes[i].primary_slots > 0 ? i : primary;
    }
}

/* Lock held. Rebuilds the contents if they belong to another view. */
static int refresh_locked(struct cluster_text *text, const struct view *view)
{
    assert(view->epoch > 0);
    if (text->epoch == view->epoch && node_id_equal(&text->cluster_id, &view->cluster_id)) {
        return TORC_OK;
    }
    clear(text);
    text->ranges = malloc(SLOT_COUNT * sizeof(*text->ranges));
    text->nodes = calloc(view->node_count + 1, sizeof(*text->nodes));
    if (text->ranges == NULL || text->nodes == NULL) {
        clear(text);
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < view->node_count; i++) {
        text->nodes[i].first = RANGE_NONE;
    }
    find_ranges(text, view);
    link_ranges(text);
    assign_replica_ports(text, view->node_count);
    text->epoch = view->epoch;
    text->cluster_id = view->cluster_id;
    return TORC_OK;
}

/* An address that clients see: a node's direct port, or its replica port. */
struct endpoint_shown {
    const struct view_node *node;
    struct node_id id;
    uint16_t port;     /* for this client; 0 = the node has no such port */
    uint16_t tls_port; /* 0 = none */
    bool is_replica;
};

static struct endpoint_shown as_primary(const struct view_node *node, bool tls)
{
    return (struct endpoint_shown){.node = node,
                                   .id = node->id,
                                   .port = view_node_direct_port(node, tls),
                                   .tls_port = node->tls_direct_port};
}

static struct endpoint_shown as_replica(const struct view_node *node, bool tls)
{
    return (struct endpoint_shown){.node = node,
                                   .id = cluster_text_replica_id(&node->id),
                                   .port = view_node_replica_port(node, tls),
                                   .tls_port = node->tls_replica_port,
                                   .is_replica = true};
}

/* The nodes that SLOTS lists for a slot: its primary, and the nodes whose replica ports follow. */
struct listed {
    uint16_t count;
    uint16_t nodes[COPIES_MAX]; /* the rest is 0 */
};

/* Adds the node's replica port, if the port is usable and is not listed yet. */
static void list_replica(struct listed *listed, const struct view *view, uint16_t index, bool tls)
{
    const struct view_node *node = &view->nodes[index];
    bool fits = node->status == NODE_UP && view_node_replica_port(node, tls) != 0;
    for (size_t i = 1; i < listed->count; i++) {
        fits = fits && listed->nodes[i] != index;
    }
    if (fits) {
        assert(listed->count < COPIES_MAX);
        listed->nodes[listed->count++] = index;
    }
}

static struct listed list_owners(const struct view *view, unsigned slot, bool tls)
{
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners(view, (uint16_t)slot, owners);
    struct listed listed = {.count = count > 0, .nodes = {count > 0 ? owners[0] : 0}};
    for (size_t i = 1; i < count; i++) {
        list_replica(&listed, view, owners[i], tls);
    }
    return listed;
}

/* redis-py has one position for all lists of a primary, and fails at a list that is shorter than
 * the others. So other ports stand in for missing replicas: first the port of the primary's node,
 * which has the keys. */
static void fill_up(struct listed *listed, size_t count, const struct view *view, bool tls)
{
    for (size_t i = 0; listed->count < count && i < view->node_count; i++) {
        list_replica(listed, view, (uint16_t)((listed->nodes[0] + i) % view->node_count), tls);
    }
    assert(listed->count == count);
}

/* Finds the next range of slots with the same list, from slot *start on. False if there is none. */
static bool next_listed_range(const struct view *view, bool tls, unsigned *start, unsigned *end,
                              struct listed *listed)
{
    while (*start < SLOT_COUNT && (*listed = list_owners(view, *start, tls)).count == 0) {
        ++*start;
    }
    for (*end = *start; *end + 1 < SLOT_COUNT; ++*end) {
        const struct listed next = list_owners(view, *end + 1, tls);
        if (memcmp(&next, listed, sizeof(next)) != 0) {
            break;
        }
    }
    return *start < SLOT_COUNT;
}

static const char *zone_of(const struct cluster_member *members, size_t index)
{
    return members == NULL ? "" : members[index].zone;
}

/* Writes no pair for a node without a zone. */
static void write_zone(const char *zone, struct reply_writer *reply)
{
    if (zone[0] != '\0') {
        reply_bulk_text(reply, "availability-zone");
        reply_bulk_text(reply, zone);
    }
}

static void write_slots(struct cluster_text *text, const struct view *view, bool tls,
                        const struct cluster_member *members, struct reply_writer *reply)
{
    for (size_t i = 0; i < view->node_count; i++) {
        text->nodes[i].listed_max = 0;
    }
    struct listed listed;
    size_t count = 0;
    for (unsigned start = 0, end; next_listed_range(view, tls, &start, &end, &listed);
         start = end + 1) {
        uint16_t *longest = &text->nodes[listed.nodes[0]].listed_max;
        *longest = listed.count > *longest ? listed.count : *longest;
        count++;
    }
    reply_array(reply, count);
    for (unsigned start = 0, end; next_listed_range(view, tls, &start, &end, &listed);
         start = end + 1) {
        fill_up(&listed, text->nodes[listed.nodes[0]].listed_max, view, tls);
        reply_array(reply, 2u + listed.count);
        reply_integer(reply, start);
        reply_integer(reply, end);
        for (size_t i = 0; i < listed.count; i++) {
            const struct view_node *node = &view->nodes[listed.nodes[i]];
            const struct endpoint_shown shown =
                i == 0 ? as_primary(node, tls) : as_replica(node, tls);
            reply_array(reply, 4);
            reply_bulk_text(reply, view_node_client_host(node));
            reply_integer(reply, shown.port);
            reply_bulk_text(reply, naming_id(&shown.id).text);
            const char *zone = zone_of(members, listed.nodes[i]);
            reply_map(reply, zone[0] != '\0');
            write_zone(zone, reply);
        }
    }
}

int cluster_text_slots(struct cluster_text *text, const struct view *view, bool tls,
                       const struct cluster_member *members, struct reply_writer *reply)
{
    uint64_t zones_hash = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        const char *zone = zone_of(members, i);
        zones_hash = XXH3_64bits_withSeed(zone, strlen(zone), zones_hash);
    }
    pthread_mutex_lock(&text->lock);
    int status = refresh_locked(text, view);
    if (zones_hash != text->zones_hash) {
        forget_slots(text);
        text->zones_hash = zones_hash;
    }
    struct buf *kept = &text->slots[tls][reply->protocol == 3 ? 1 : 0];
    if (status == TORC_OK && buf_size(kept) == 0) {
        struct reply_writer writer = {.out = kept, .protocol = reply->protocol};
        write_slots(text, view, tls, members, &writer);
        if (kept->failed) {
            buf_reset(kept, 0);
            status = TORC_ENOMEM;
        }
    }
    if (status == TORC_OK) {
        buf_append(reply->out, buf_head(kept), buf_size(kept));
    }
    pthread_mutex_unlock(&text->lock);
    return status;
}

static enum cluster_health health_of(const struct cluster_member *members, size_t index)
{
    return members == NULL ? CLUSTER_ALIVE : members[index].health;
}

/* Some clients prefer a node's host name to its address. So they get no name if they are to use
 * the address. */
static bool shows_host_name(const struct view_node *node)
{
    const char *host = view_node_client_host(node);
    struct in6_addr address;
    return inet_pton(AF_INET, host, &address) != 1 && inet_pton(AF_INET6, host, &address) != 1;
}

static const char *shard_health(const struct view_node *node, enum cluster_health health)
{
    if (node->status == NODE_DOWN || health == CLUSTER_DEAD) {
        return "fail";
    }
    return node->status == NODE_SYNCING ? "loading" : "online";
}

static void write_shard_slots(const struct cluster_text *text, size_t node,
                              struct reply_writer *reply)
{
    size_t count = 0;
    for (uint16_t i = text->nodes[node].first; i != RANGE_NONE; i = text->ranges[i].next) {
        count++;
    }
    reply_array(reply, 2 * count);
    for (uint16_t i = text->nodes[node].first; i != RANGE_NONE; i = text->ranges[i].next) {
        reply_integer(reply, text->ranges[i].start);
        reply_integer(reply, text->ranges[i].end);
    }
}

static bool is_replica_of(const struct cluster_text *text, const struct view *view, bool tls,
                          size_t index, size_t primary)
{
    return text->nodes[index].follows == primary &&
           view_node_replica_port(&view->nodes[index], tls) != 0;
}

static size_t count_replicas(const struct cluster_text *text, const struct view *view, bool tls,
                             size_t primary)
{
    size_t count = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        count += is_replica_of(text, view, tls, i, primary);
    }
    return count;
}

static void write_shard_node(const struct view *view, struct endpoint_shown shown,
                             const struct cluster_member *members, struct reply_writer *reply)
{
    const struct view_node *node = shown.node;
    const size_t index = (size_t)(node - view->nodes);
    const char *zone = zone_of(members, index);
    bool named = shows_host_name(node);
    reply_map(reply, 7u + named + (shown.tls_port != 0) + (zone[0] != '\0'));
    reply_bulk_text(reply, "id");
    reply_bulk_text(reply, naming_id(&shown.id).text);
    reply_bulk_text(reply, "port");
    reply_integer(reply, shown.port);
    if (shown.tls_port != 0) {
        reply_bulk_text(reply, "tls-port");
        reply_integer(reply, shown.tls_port);
    }
    reply_bulk_text(reply, "ip");
    reply_bulk_text(reply, view_node_client_host(node));
    reply_bulk_text(reply, "endpoint");
    reply_bulk_text(reply, view_node_client_host(node));
    if (named) {
        reply_bulk_text(reply, "hostname");
        reply_bulk_text(reply, node->host);
    }
    reply_bulk_text(reply, "role");
    reply_bulk_text(reply, shown.is_replica ? "replica" : "master");
    reply_bulk_text(reply, "replication-offset");
    reply_integer(reply, 0); /* each slot counts its own effects, so there is no single offset */
    reply_bulk_text(reply, "health");
    reply_bulk_text(reply, shard_health(node, health_of(members, index)));
    write_zone(zone, reply);
}

int cluster_text_shards(struct cluster_text *text, const struct view *view, bool tls,
                        const struct cluster_member *members, struct reply_writer *reply)
{
    pthread_mutex_lock(&text->lock);
    int status = refresh_locked(text, view);
    if (status == TORC_OK) {
        reply_array(reply, view->node_count);
        for (size_t i = 0; i < view->node_count; i++) {
            reply_map(reply, 2);
            reply_bulk_text(reply, "slots");
            write_shard_slots(text, i, reply);
            reply_bulk_text(reply, "nodes");
            size_t replicas = count_replicas(text, view, tls, i);
            reply_array(reply, 1 + replicas);
            write_shard_node(view, as_primary(&view->nodes[i], tls), members, reply);
            for (size_t j = 0; replicas > 0; j++) {
                if (is_replica_of(text, view, tls, j, i)) {
                    write_shard_node(view, as_replica(&view->nodes[j], tls), members, reply);
                    replicas--;
                }
            }
        }
    }
    pthread_mutex_unlock(&text->lock);
    return status;
}

static void write_node_slots(const struct cluster_text *text, size_t node, struct buf *out)
{
    for (uint16_t i = text->nodes[node].first; i != RANGE_NONE; i = text->ranges[i].next) {
        const struct slot_range *range = &text->ranges[i];
        if (range->start == range->end) {
            buf_append_format(out, " %u", range->start);
        } else {
            buf_append_format(out, " %u-%u", range->start, range->end);
        }
    }
}

/* Without the slots, and without the end of the line. */
static void write_node_line(const struct cluster_text *text, const struct view *view,
                            struct endpoint_shown shown, const struct cluster_member *members,
                            const struct node_id *self, struct buf *out)
{
    const struct view_node *node = shown.node;
    const size_t index = (size_t)(node - view->nodes);
    const bool myself = node_id_equal(&shown.id, self);
    enum cluster_health health = myself ? CLUSTER_ALIVE : health_of(members, index);
    bool named = shows_host_name(node);
    const char *failure = node->status == NODE_DOWN ? ",fail"
                          : health != CLUSTER_ALIVE ? ",fail?"
                                                    : "";
    bool connected = node->status != NODE_DOWN && health != CLUSTER_DEAD;
    uint64_t heard_ms = myself || members == NULL ? 0 : members[index].heard_ms;
    char primary[NODE_ID_TEXT_SIZE] = "-";
    if (shown.is_replica) {
        node_id_format(&view->nodes[text->nodes[index].follows].id, primary);
    }
    buf_append_format(out, "%s %s:%u@%u%s%s %s%s%s %s 0 %llu %llu %s", naming_id(&shown.id).text,
                      view_node_client_host(node), shown.port, node->bus_port, named ? "," : "",
                      named ? node->host : "", myself ? "myself," : "",
                      shown.is_replica ? "slave" : "master", failure, primary,
                      (unsigned long long)heard_ms, (unsigned long long)view->epoch,
                      connected ? "connected" : "disconnected");
}

int cluster_text_nodes(struct cluster_text *text, const struct view *view, bool tls,
                       const struct cluster_member *members, const struct node_id *self,
                       struct buf *out)
{
    pthread_mutex_lock(&text->lock);
    int status = refresh_locked(text, view);
    for (size_t i = 0; status == TORC_OK && i < view->node_count; i++) {
        write_node_line(text, view, as_primary(&view->nodes[i], tls), members, self, out);
        write_node_slots(text, i, out);
        buf_append_text(out, "\n");
    }
    for (size_t i = 0; status == TORC_OK && i < view->node_count; i++) {
        const struct endpoint_shown replica = as_replica(&view->nodes[i], tls);
        if (replica.port != 0) {
            write_node_line(text, view, replica, members, self, out);
            buf_append_text(out, "\n");
        }
    }
    pthread_mutex_unlock(&text->lock);
    return status;
}

int cluster_text_replicas(struct cluster_text *text, const struct view *view, bool tls,
                          const struct cluster_member *members, const struct node_id *self,
                          size_t primary, struct reply_writer *reply)
{
    assert(primary < view->node_count);
    pthread_mutex_lock(&text->lock);
    int status = refresh_locked(text, view);
    if (status == TORC_OK) {
        reply_array(reply, count_replicas(text, view, tls, primary));
    }
    for (size_t i = 0; status == TORC_OK && i < view->node_count; i++) {
        if (is_replica_of(text, view, tls, i, primary)) {
            struct buf line = {0};
            write_node_line(text, view, as_replica(&view->nodes[i], tls), members, self, &line);
            reply_bulk(reply, buf_bytes(&line));
            reply->out->failed = reply->out->failed || line.failed;
            buf_deinit(&line);
        }
    }
    pthread_mutex_unlock(&text->lock);
    return status;
}

int cluster_text_primary_of(struct cluster_text *text, const struct view *view, size_t index,
                            size_t *primary)
{
    assert(index < view->node_count);
    pthread_mutex_lock(&text->lock);
    int status = refresh_locked(text, view);
    if (status == TORC_OK) {
        *primary = text->nodes[index].follows;
    }
    pthread_mutex_unlock(&text->lock);
    return status;
}

int cluster_text_summary(struct cluster_text *text, const struct view *view,
                         const struct cluster_member *members, const struct node_id *self,
                         struct cluster_summary *out)
{
    *out = (struct cluster_summary){0};
    pthread_mutex_lock(&text->lock);
    int status = refresh_locked(text, view);
    for (size_t i = 0; status == TORC_OK && i < view->node_count; i++) {
        const struct node_slots *slots = &text->nodes[i];
        enum cluster_health health = health_of(members, i);
        out->slots_assigned += slots->primary_slots;
        out->slots_suspect += health == CLUSTER_SUSPECT ? slots->primary_slots : 0;
        out->slots_dead += health == CLUSTER_DEAD ? slots->primary_slots : 0;
        out->primary_count += slots->primary_slots > 0 ? 1 : 0;
        if (node_id_equal(&view->nodes[i].id, self)) {
            out->slots_primary = slots->primary_slots;
            out->slots_replica = slots->replicated;
        }
    }
    out->slots_below_copies = text->slots_below_copies;
    pthread_mutex_unlock(&text->lock);
    return status;
}
