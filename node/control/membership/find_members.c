#include "node/control/membership/find_members.h"

#include "base/error.h"
#include "node/control/control.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/os/resolver.h"
#include "node/resp/number.h"
#include "ring/quorum.h"

#include <stdio.h>
#include <string.h>

#define LOOK_PERIOD_MS 1000     /* how often to count who is missing */
#define ALONE_PERIOD_MS 1000    /* between questions to a seed, while this node has no lease */
#define MISSING_PERIOD_MS 10000 /* the same while it has one, and misses some member */
#define ALONE_SAY_MS 5000       /* after so long without a lease it is logged, */
#define SAY_PERIOD_MS 60000     /* and again */

/* ---- by their last addresses and their names ---- */

/* Where gossip knows the member to be. False: nobody has heard of it since this node started. */
static bool known_address(struct node *node, const struct node_id *id, struct gossip_address *out)
{
    pthread_mutex_lock(&node->gossip_lock);
    const struct gossip_member *member =
        node->gossip == NULL ? NULL : gossip_find(node->gossip, id);
    /* What was only introduced has no meta yet. */
    bool known = member != NULL && member->meta.size > 0;
    if (member != NULL) {
        *out = member->address;
    }
    pthread_mutex_unlock(&node->gossip_lock);
    return known;
}

static void introduce(struct control *control, const struct node_id *id, uint64_t incarnation,
                      const struct gossip_address *address)
{
    struct node *node = control->node;
    int result = TORC_OK;
    pthread_mutex_lock(&node->gossip_lock);
    if (node->gossip != NULL) {
        result = gossip_introduce(node->gossip, id, incarnation, address, (struct bytes){NULL, 0},
                                  clock_monotonic_ms());
    }
    pthread_mutex_unlock(&node->gossip_lock);
    if (result != TORC_OK) {
        log_warning(&node->log, "gossip takes up no further member: %s", torc_strerror(result));
    }
}

/* Where to look for a member that gossip does not know: at what its name means now; else where it
 * was last. */
static bool guess_address(struct control *control, const struct view_node *other, struct peer *peer,
                          struct gossip_address *out)
{
    struct gossip_address last;
    bool literal = net_parse_address(other->host, other->bus_port, out) == TORC_OK;
    if (!literal && resolver_find(control->resolver, other->host, other->bus_port,
                                  clock_monotonic_ms(), out) == TORC_OK) {
        return true;
    }
    if (peer != NULL && peer_address(peer, &last)) {
        *out = last;
        return true;
    }
    return literal;
}

void find_members_of(struct control *control, const struct view *view)
{
    struct node *node = control->node;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *other = &view->nodes[i];
        struct gossip_address address = {.port = 0};
        if (node_id_equal(&other->id, &node->id)) {
            continue;
        }
        struct peer *peer = peers_get(node->peers, &other->id);
        if (!known_address(node, &other->id, &address) &&
            guess_address(control, other, peer, &address)) {
            introduce(control, &other->id, other->incarnation, &address);
            (void)known_address(node, &other->id, &address); /* a seed may have told a newer one */
        }
        if (peer != NULL && address.port != 0) {
            peer_set_address(peer, &address);
        }
    }
}

/* ---- by the nodes of --join ---- */

/* Reads the field of a reply to INFO; "" if it is not there. */
static void read_field(const redisReply *reply, const char *name, char *out, size_t size)
{
    char start[32];
    snprintf(start, sizeof(start), "\n%s:", name);
    const char *at = strstr(reply->str, start);
    at = at == NULL ? "" : at + strlen(start);
    snprintf(out, size, "%.*s", (int)strcspn(at, "\r\n"), at);
}

static uint64_t read_number(const redisReply *reply, const char *name)
{
    char text[NUMBER_INT64_SIZE];
    uint64_t number = 0;
    read_field(reply, name, text, sizeof(text));
    return parse_uint64(bytes_of(text), &number) ? number : 0;
}

/* Releases without announced ports have only their own. */
static uint16_t read_port(const redisReply *reply, const char *announced, const char *own)
{
    uint64_t port = read_number(reply, announced);
    return (uint16_t)(port != 0 ? port : read_number(reply, own));
}

/* What a node says about itself in INFO. */
struct acquaintance {
    struct node_id id;
    uint64_t incarnation;
    char host[HOST_SIZE_MAX + 1];
    uint16_t client_port;
    uint16_t bus_port;
};

/* False: it is no Torc node, or one of another cluster or of none. A clone that waits for its seeds
 * has the id of a member, and would take its place in gossip. */
static bool read_acquaintance(const struct control *control, const redisReply *reply,
                              struct acquaintance *out)
{
    char id[NODE_ID_TEXT_SIZE];
    char cluster[NODE_ID_TEXT_SIZE];
    struct node_id cluster_id;
    if (reply->type != REDIS_REPLY_STRING || strstr(reply->str, "\ncluster_id:\r") != NULL) {
        return false;
    }
    read_field(reply, "node_id", id, sizeof(id));
    read_field(reply, "cluster_id", cluster, sizeof(cluster));
    read_field(reply, "announce", out->host, sizeof(out->host));
    out->incarnation = read_number(reply, "incarnation");
    out->client_port = read_port(reply, "announce_port", "port");
    out->bus_port = read_port(reply, "announce_bus_port", "bus_port");
    /* Older releases do not name their cluster; gossip refuses those of another one. */
    bool ours = node_id_parse(&cluster_id, bytes_of(cluster)) != TORC_OK ||
                node_id_equal(&cluster_id, &quorum_view(control->quorum)->cluster_id);
    return ours && node_id_parse(&out->id, bytes_of(id)) == TORC_OK && out->bus_port != 0 &&
           out->host[0] != '\0';
}

static void on_seed_answered(void *context, struct seed *seed, const redisReply *reply,
                             const char *why)
{
    struct control *control = context;
    struct acquaintance seen;
    if (reply == NULL || !read_acquaintance(control, reply, &seen)) {
        if (control->alone_since_ms != 0 ||
            (reply != NULL && quorum_view(control->quorum)->node_count == 1)) {
            seed_complain(seed, reply == NULL ? why : "it belongs to another cluster, or to none");
        }
        return;
    }
    if (node_id_equal(&seen.id, &control->node->id)) {
        twins_met(control, seen.host, seen.client_port);
        return;
    }
    struct gossip_address address;
    uint64_t now_ms = clock_monotonic_ms();
    if ((resolver_find(control->resolver, seen.host, seen.bus_port, now_ms, &address) == TORC_OK ||
         /* Until its name is known, try where it has just answered. */
         resolver_find(control->resolver, seed->host, seen.bus_port, now_ms, &address) ==
             TORC_OK)) {
        introduce(control, &seen.id, seen.incarnation, &address);
        control->introduce_at_ms = 0; /* so that requests go there as well */
    }
}

/* The view's nodes but this one, which is not among them while it joins. */
static size_t count_others(const struct control *control)
{
    const struct view *view = quorum_view(control->quorum);
    return view->node_count - (view_find(view, &control->node->id) >= 0);
}

static size_t count_missing(struct control *control)
{
    const struct view *view = quorum_view(control->quorum);
    size_t missing = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct node_id *id = &view->nodes[i].id;
        struct gossip_address address;
        missing +=
            !node_id_equal(id, &control->node->id) && !known_address(control->node, id, &address);
    }
    return missing;
}

bool find_members_is_alone(struct control *control)
{
    return !node_has_lease(control->node) && count_missing(control) == count_others(control);
}

/* True if the voters have taken this run of the node into a view, so it has reached them. */
static bool is_syncing(const struct control *control)
{
    const struct view *view = quorum_view(control->quorum);
    const int self = view_find(view, &control->node->id);
    return self >= 0 && view->nodes[self].status == NODE_SYNCING &&
           view->nodes[self].incarnation == control->node->incarnation;
}

/* Counts who is missing, and decides how often the seeds are asked. */
static void look(struct control *control, uint64_t now_ms)
{
    struct node *node = control->node;
    size_t missing = count_missing(control);
    if (node_has_lease(node)) {
        control->alone_since_ms = 0;
        control->search_period_ms = missing > 0 ? MISSING_PERIOD_MS : 0;
        return;
    }
    if (control->alone_since_ms == 0) {
        control->alone_since_ms = now_ms;
        control->alone_say_ms = now_ms + ALONE_SAY_MS;
    }
    control->search_period_ms = ALONE_PERIOD_MS;
    control->introduce_at_ms = 0; /* their names may lead somewhere else by now */
    /* Until it is up a node has no lease, however many it hears. To load files may take long. */
    if (is_syncing(control) && 2 * missing <= count_others(control)) {
        control->alone_say_ms = now_ms + ALONE_SAY_MS;
    }
    if (now_ms >= control->alone_say_ms && !twins_is_replaced(control)) {
        control->alone_say_ms = now_ms + SAY_PERIOD_MS;
        log_warning(&node->log,
                    "this node serves nothing: it reaches no majority of the voters, and has heard "
                    "%zu of the %zu other nodes. It looks for them at their last addresses%s",
                    count_others(control) - missing, count_others(control),
                    control->seeds.count > 0 ? " and asks those of --join"
                                             : "; if they have new ones, restart it with --join");
    }
}

void find_members_tick(struct control *control, uint64_t now_ms)
{
    if (now_ms >= control->look_at_ms) {
        control->look_at_ms = now_ms + LOOK_PERIOD_MS;
        look(control, now_ms);
    }
    if (control->search_period_ms != 0) {
        seed_calls_tick(&control->seeds, control->search_period_ms, now_ms);
    } else {
        seed_calls_expire(&control->seeds, now_ms);
    }
}

int find_members_start(struct control *control)
{
    control->seeds = (struct seed_calls){.control = control,
                                         .question = "INFO torc",
                                         .answered = on_seed_answered,
                                         .context = control};
    /* Each seed is asked once in any case: one may have this node's identity. */
    control->search_period_ms = ALONE_PERIOD_MS;
    control->look_at_ms = clock_monotonic_ms() + LOOK_PERIOD_MS;
    int result = seed_calls_init(&control->seeds);
    if (result != TORC_OK) {
        log_error(&control->node->log, "out of memory for --join");
    }
    return result;
}

void find_members_stop(struct control *control)
{
    seed_calls_deinit(&control->seeds);
}
