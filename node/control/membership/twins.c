#include "node/control/membership/twins.h"

#include "base/error.h"
#include "node/control/thread/control_request.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "ring/quorum/quorum.h"
#include "ring/view/naming.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define TELL_PERIOD_MS 10000
#define TELL_NODES 8 /* nodes that are told in each period */
#define KNOWN_MS 60000

static struct node_label own_address(const struct node *node)
{
    return naming_host_port(node->announce, node->config.announce_port);
}

/* Remembers the twins, and logs them unless they were known already. */
static void note(struct twins *twins, const struct node_id *id, const char *a, const char *b)
{
    const char *first = strcmp(a, b) < 0 ? a : b;
    const char *second = first == a ? b : a;
    uint64_t now_ms = clock_monotonic_ms();
    pthread_mutex_lock(&twins->lock);
    bool known = now_ms < twins->until_ms && node_id_equal(id, &twins->id) &&
                 strcmp(first, twins->first) == 0 && strcmp(second, twins->second) == 0;
    twins->id = *id;
    snprintf(twins->first, sizeof(twins->first), "%s", first);
    snprintf(twins->second, sizeof(twins->second), "%s", second);
    twins->until_ms = now_ms + KNOWN_MS;
    pthread_mutex_unlock(&twins->lock);
    if (!known) {
        log_error(&twins->thread->node->log,
                  "node %s runs twice, at %s and at %s: its state directory was "
                  "copied, or an old one restored. Stop one of the two, and empty its --state-dir",
                  naming_short_id(id).text, first, second);
    }
}

/* The process that has taken this one's place, as the view describes it; NULL = none. */
static const struct view_node *find_successor(const struct twins *twins)
{
    const struct view *view = quorum_view(twins->thread->quorum);
    int index = view_find(view, &twins->thread->node->id);
    bool later = index >= 0 && view->nodes[index].incarnation > twins->thread->node->incarnation;
    return later ? &view->nodes[index] : NULL;
}

bool twins_is_replaced(const struct twins *twins)
{
    return find_successor(twins) != NULL;
}

static void tell_others(struct twins *twins, const char *own, const char *other)
{
    struct node *node = twins->thread->node;
    char id[NODE_ID_TEXT_SIZE];
    node_id_format(&node->id, id);
    struct bytes argv[] = {BYTES_LITERAL("torc.twins"), bytes_of(id), bytes_of(own),
                           bytes_of(other)};
    size_t count = atomic_load(&node->peers->count);
    size_t start = count == 0 ? 0 : (size_t)prng_below(&twins->thread->prng, count);
    for (size_t i = 0, told = 0; i < count && told < TELL_NODES; i++) {
        struct peer *peer = peers_at(node->peers, (uint16_t)((start + i) % count));
        if (peer_is_known(peer) && !node_id_equal(&peer->id, &node->id)) {
            control_request_send(twins->thread, peer, 4, argv, NULL, NULL);
            told++;
        }
    }
}

void twins_tick(struct twins *twins, uint64_t now_ms)
{
    assert(control_thread_is_current(twins->thread));
    const struct view_node *successor = find_successor(twins);
    if (successor != NULL && now_ms >= twins->tell_at_ms) {
        twins->tell_at_ms = now_ms + TELL_PERIOD_MS;
        const struct node_label own = own_address(twins->thread->node);
        const struct node_label other = naming_address(successor);
        note(twins, &twins->thread->node->id, own.text, other.text);
        tell_others(twins, own.text, other.text);
    }
}

void twins_met(struct twins *twins, const char *host, uint16_t port)
{
    assert(control_thread_is_current(twins->thread));
    const struct node_label own = own_address(twins->thread->node);
    const struct node_label other = naming_host_port(host, port);
    if (strcmp(own.text, other.text) != 0) { /* --join may name this very node */
        note(twins, &twins->thread->node->id, own.text, other.text);
    }
}

/* Accepts only printable text without commas, because the address goes into the log and into
 * INFO. */
static bool read_address(struct bytes text, char out[TWIN_ADDRESS_SIZE])
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] <= ' ' || text.data[i] > '~' || text.data[i] == ',') {
            return false;
        }
    }
    snprintf(out, TWIN_ADDRESS_SIZE, "%.*s", (int)text.size, text.data);
    return text.size > 0 && text.size < TWIN_ADDRESS_SIZE;
}

bool twins_receive(struct twins *twins, struct bytes id, struct bytes first, struct bytes second)
{
    struct node_id parsed;
    char a[TWIN_ADDRESS_SIZE];
    char b[TWIN_ADDRESS_SIZE];
    if (node_id_parse(&parsed, id) != TORC_OK || !read_address(first, a) ||
        !read_address(second, b)) {
        return false;
    }
    note(twins, &parsed, a, b);
    return true;
}

void twins_write_info(struct twins *twins, struct buf *out)
{
    pthread_mutex_lock(&twins->lock);
    if (clock_monotonic_ms() < twins->until_ms) {
        buf_append_format(out, "runs_twice:%s,%s,%s\r\n", naming_id(&twins->id).text, twins->first,
                          twins->second);
    }
    pthread_mutex_unlock(&twins->lock);
}
