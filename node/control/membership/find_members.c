#include "node/control/membership/find_members.h"

#include "base/error.h"
#include "node/control/membership/twins.h"
#include "node/control/thread/control_thread.h"
#include "node/control/views/member_addresses.h"
#include "node/core/node.h"
#include "node/os/clock.h"
#include "node/os/resolver.h"
#include "node/resp/info_text.h"
#include "node/resp/number.h"
#include "ring/membership/trouble.h"
#include "ring/quorum/quorum.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define LOOK_PERIOD_MS 1000     /* how often to count who is missing */
#define REFRESH_PERIOD_MS 10000 /* gossip forgets dead members: add those of the view again */
#define ALONE_PERIOD_MS 1000    /* between questions to a seed, while this node has no lease */
#define MISSING_PERIOD_MS 10000 /* between questions while it has a lease, but misses a member */
#define ALONE_SAY_MS 5000       /* a node without a lease logs a warning after this time */
#define SAY_PERIOD_MS 60000     /* between such warnings */
#define SHARED_MS 10000         /* so long a sign counts that another node has this address */

static uint64_t read_number(struct bytes info, const char *name)
{
    uint64_t number = 0;
    return parse_uint64(info_text_find(info, name), &number) ? number : 0;
}

/* What a node says about itself in INFO. */
struct seed_info {
    struct node_id id;
    uint64_t incarnation;
    char host[HOST_SIZE_MAX + 1];
    uint16_t client_port;
    uint16_t bus_port;
};

/* False if the seed is not a Torc node, or not a member of this cluster. A cloned machine that is
 * still joining has the id of a member, and must not take its place in gossip. */
static bool read_seed_info(const struct member_search *search, const redisReply *reply,
                           struct seed_info *out)
{
    struct node_id cluster_id;
    if (reply->type != REDIS_REPLY_STRING) {
        return false;
    }
    const struct bytes info = {reply->str, reply->len};
    const struct bytes id = info_text_find(info, "node_id");
    const struct bytes cluster = info_text_find(info, "cluster_id");
    const struct bytes host = info_text_find(info, "announce");
    snprintf(out->host, sizeof(out->host), "%.*s", (int)host.size, host.size == 0 ? "" : host.data);
    out->incarnation = read_number(info, "incarnation");
    out->client_port = (uint16_t)read_number(info, "announce_port");
    out->bus_port = (uint16_t)read_number(info, "announce_bus_port");
    const bool ours = node_id_parse(&cluster_id, cluster) == TORC_OK &&
                      node_id_equal(&cluster_id, &quorum_view(search->thread->quorum)->cluster_id);
    return ours && node_id_parse(&out->id, id) == TORC_OK && out->bus_port != 0 &&
           out->host[0] != '\0';
}

bool find_members_shares_address(const struct member_search *search)
{
    return clock_monotonic_ms() < atomic_load(&search->shared_until_ms);
}

static void note_shared_address(struct member_search *search, uint64_t seen_ms)
{
    atomic_store(&search->shared_until_ms, seen_ms + SHARED_MS);
    log_rare(&search->thread->node->log, LOG_ERROR,
             "another running node announces the same address as this one, so only one of them can "
             "be reached. Give each node the address of its own machine (--announce)");
}

/* An earlier node at this address does not count, since this process never hears from it. */
static void look_for_shared_address(struct member_search *search, uint64_t now_ms)
{
    struct node *node = search->thread->node;
    uint64_t heard_ms = 0;
    pthread_mutex_lock(&node->gossip_lock);
    const struct gossip_member *self = gossip_find(node->gossip, &node->id);
    for (size_t i = 0; self != NULL && i < gossip_member_count(node->gossip); i++) {
        const struct gossip_member *other = gossip_member_at(node->gossip, i);
        if (other != self && !other->outdated && other->meta.size > 0 &&
            other->heard_ms > heard_ms &&
            memcmp(&other->address, &self->address, sizeof(self->address)) == 0) {
            heard_ms = other->heard_ms;
        }
    }
    pthread_mutex_unlock(&node->gossip_lock);
    if (heard_ms != 0 && now_ms < heard_ms + SHARED_MS) {
        note_shared_address(search, heard_ms);
    }
}

static void on_seed_answered(void *context, struct seed *seed, const redisReply *reply,
                             const char *why)
{
    struct member_search *search = context;
    struct seed_info seen;
    if (reply == NULL || !read_seed_info(search, reply, &seen)) {
        if (search->alone_since_ms != 0 ||
            (reply != NULL && quorum_view(search->thread->quorum)->node_count == 1)) {
            seed_complain(seed, reply == NULL ? why : "it belongs to another cluster, or to none");
        }
        return;
    }
    if (node_id_equal(&seen.id, &search->thread->node->id)) {
        twins_met(search->twins, seen.host, seen.client_port);
        return;
    }
    struct gossip_address address;
    uint64_t now_ms = clock_monotonic_ms();
    const struct node *node = search->thread->node;
    if (strcmp(seen.host, node->announce) == 0 && seen.bus_port == node->config.announce_bus_port) {
        note_shared_address(search, now_ms);
    }
    if (resolver_find(search->thread->resolver, seen.host, seen.bus_port, now_ms, &address) !=
        TORC_OK) {
        /* Until the announced name is resolved, use the seed's own address. */
        address = seed->address;
        address.port = seen.bus_port;
    }
    member_addresses_introduce(search->thread, &seen.id, seen.incarnation, &address);
    search->refresh_at_ms = 0; /* gives the peer that address too */
}

/* Counts the other nodes of the view. A node that joins is not in the view yet. */
static size_t count_others(const struct member_search *search)
{
    const struct view *view = quorum_view(search->thread->quorum);
    return view->node_count - (view_find(view, &search->thread->node->id) >= 0);
}

static size_t count_missing(struct member_search *search)
{
    const struct view *view = quorum_view(search->thread->quorum);
    size_t missing = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct node_id *id = &view->nodes[i].id;
        struct gossip_address address;
        missing += !node_id_equal(id, &search->thread->node->id) &&
                   !member_addresses_find(search->thread->node, id, &address);
    }
    return missing;
}

bool find_members_is_alone(struct member_search *search)
{
    return !node_has_lease(search->thread->node) && count_missing(search) == count_others(search);
}

/* True if the view has this run of the node as syncing or excluded, which proves that the node has
 * reached the voters. */
static bool is_heard(const struct member_search *search)
{
    const struct view *view = quorum_view(search->thread->quorum);
    const int self = view_find(view, &search->thread->node->id);
    return self >= 0 &&
           (view->nodes[self].status == NODE_SYNCING || trouble_is_excluded(&view->nodes[self])) &&
           view->nodes[self].incarnation == search->thread->node->incarnation;
}

/* Says how the search goes. The diagnosis says what to do: see health/wait_log.h. */
static void say_no_majority(struct member_search *search, size_t missing)
{
    log_warning(&search->thread->node->log,
                "this node serves nothing: it reaches no majority of the voters, and has met %zu "
                "of the %zu other nodes since it started. It looks for them at their last "
                "addresses%s",
                count_others(search) - missing, count_others(search),
                search->seeds.count > 0 ? " and asks those of --join"
                                        : "; if they have new ones, restart it with --join");
}

/* Counts who is missing, and decides how often the seeds are asked. */
static void look(struct member_search *search, uint64_t now_ms)
{
    struct node *node = search->thread->node;
    size_t missing = count_missing(search);
    if (node_has_lease(node) || out_of_service_is_active(&node->out_of_service)) {
        search->alone_since_ms = 0;
        search->period_ms = missing > 0 ? MISSING_PERIOD_MS : 0;
        return;
    }
    if (search->alone_since_ms == 0) {
        search->alone_since_ms = now_ms;
        search->alone_say_ms = now_ms + ALONE_SAY_MS;
    }
    search->period_ms = ALONE_PERIOD_MS;
    search->refresh_at_ms = 0; /* the members' names may have new addresses by now */
    /* A node that is syncing or excluded has no lease even if it hears a majority, and loading
     * files may take long. That is no reason for a warning. */
    if (is_heard(search) && 2 * missing <= count_others(search)) {
        search->alone_say_ms = now_ms + ALONE_SAY_MS;
    }
    /* A node that stops gives its lease up, and may then wait for slow disks. */
    if (now_ms >= search->alone_say_ms && !twins_is_replaced(search->twins) &&
        !atomic_load(&node->leaving)) {
        search->alone_say_ms = now_ms + SAY_PERIOD_MS;
        say_no_majority(search, missing);
    }
}

bool find_members_refresh(struct member_search *search, uint64_t now_ms)
{
    if (now_ms < search->refresh_at_ms) {
        return false;
    }
    search->refresh_at_ms = now_ms + REFRESH_PERIOD_MS;
    const struct view *view = node_view(search->thread->node);
    if (view != NULL) {
        member_addresses_update(search->thread, view);
        view_release(view);
    }
    return true;
}

void find_members_tick(struct member_search *search, uint64_t now_ms)
{
    assert(control_thread_is_current(search->thread));
    if (now_ms >= search->look_at_ms) {
        search->look_at_ms = now_ms + LOOK_PERIOD_MS;
        look(search, now_ms);
        look_for_shared_address(search, now_ms);
    }
    if (search->period_ms != 0) {
        seed_calls_tick(&search->seeds, search->period_ms, now_ms);
    } else {
        seed_calls_expire(&search->seeds, now_ms);
    }
}

int find_members_start(struct member_search *search)
{
    assert(search->thread->quorum != NULL);
    assert(search->seeds.seeds == NULL);
    search->seeds = (struct seed_calls){.thread = search->thread,
                                        .question = "INFO torc",
                                        .answered = on_seed_answered,
                                        .context = search};
    /* Ask each seed at least once, because a seed may be a clone with this node's identity. */
    search->period_ms = ALONE_PERIOD_MS;
    search->look_at_ms = clock_monotonic_ms() + LOOK_PERIOD_MS;
    int result = seed_calls_init(&search->seeds);
    if (result != TORC_OK) {
        log_error(&search->thread->node->log, "out of memory for --join");
    }
    return result;
}

void find_members_stop(struct member_search *search)
{
    seed_calls_deinit(&search->seeds);
}
