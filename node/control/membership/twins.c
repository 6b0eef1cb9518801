#include "node/control/membership/twins.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/control/control.h"
#include "node/control/thread/control_request.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "ring/quorum.h"

#include <stdio.h>
#include <string.h>

#define TELL_PERIOD_MS 10000
#define TELL_NODES 8 /* so many of them each time */
#define KNOWN_MS 60000

static void write_address(char out[TWIN_ADDRESS_SIZE], const char *host, uint16_t port)
{
    snprintf(out, TWIN_ADDRESS_SIZE, strchr(host, ':') == NULL ? "%s:%u" : "[%s]:%u", host, port);
}

static void write_own_address(const struct node *node, char out[TWIN_ADDRESS_SIZE])
{
    write_address(out, node->announce, node->config.announce_port);
}

/* Remembers the two, and logs them if they are news. */
static void note(struct control *control, const struct node_id *id, const char *a, const char *b)
{
    struct twins *twins = &control->twins;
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
        log_error(&control->node->log,
                  "node %02x%02x%02x%02x runs twice, at %s and at %s: its state directory was "
                  "copied, or an old one restored. Stop one of the two, and empty its --state-dir",
                  id->bytes[0], id->bytes[1], id->bytes[2], id->bytes[3], first, second);
    }
}

/* The process that has taken this one's place, as the view describes it; NULL = none. */
static const struct view_node *find_successor(const struct control *control)
{
    const struct view *view = quorum_view(control->quorum);
    int index = view_find(view, &control->node->id);
    bool later = index >= 0 && view->nodes[index].incarnation > control->node->incarnation;
    return later ? &view->nodes[index] : NULL;
}

bool twins_is_replaced(const struct control *control)
{
    return find_successor(control) != NULL;
}

static void tell_others(struct control *control, const char *own, const char *other)
{
    struct node *node = control->node;
    char id[NODE_ID_TEXT_SIZE];
    node_id_format(&node->id, id);
    struct bytes argv[] = {BYTES_LITERAL("torc.twins"), bytes_of(id), bytes_of(own),
                           bytes_of(other)};
    size_t count = atomic_load(&node->peers->count);
    size_t start = count == 0 ? 0 : (size_t)prng_below(&control->prng, count);
    for (size_t i = 0, told = 0; i < count && told < TELL_NODES; i++) {
        struct peer *peer = peers_at(node->peers, (uint16_t)((start + i) % count));
        if (!node_id_equal(&peer->id, &node->id)) {
            control_request_send(control, peer, 4, argv, NULL);
            told++;
        }
    }
}

void twins_tick(struct control *control, uint64_t now_ms)
{
    const struct view_node *successor = find_successor(control);
    if (successor != NULL && now_ms >= control->twins.tell_at_ms) {
        char own[TWIN_ADDRESS_SIZE];
        char other[TWIN_ADDRESS_SIZE];
        control->twins.tell_at_ms = now_ms + TELL_PERIOD_MS;
        write_own_address(control->node, own);
        write_address(other, successor->host, successor->client_port);
        note(control, &control->node->id, own, other);
        tell_others(control, own, other);
    }
}

void twins_met(struct control *control, const char *host, uint16_t port)
{
    char own[TWIN_ADDRESS_SIZE];
    char other[TWIN_ADDRESS_SIZE];
    write_own_address(control->node, own);
    write_address(other, host, port);
    if (strcmp(own, other) != 0) { /* --join may name this very node */
        note(control, &control->node->id, own, other);
    }
}

/* It is printed. */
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

/* torc.twins ID ADDRESS ADDRESS: the client addresses of two processes with that identity. */
void torc_twins_command(struct call *call)
{
    struct node_id id;
    char first[TWIN_ADDRESS_SIZE];
    char second[TWIN_ADDRESS_SIZE];
    if (call->argc != 4 || node_id_parse(&id, call->argv[1]) != TORC_OK ||
        !read_address(call->argv[2], first) || !read_address(call->argv[3], second)) {
        call_reply_syntax_error(call);
        return;
    }
    note(worker_node(call->worker)->control, &id, first, second);
    reply_ok(call->reply);
}

void twins_write_info(struct control *control, struct buf *out)
{
    struct twins *twins = &control->twins;
    char id[NODE_ID_TEXT_SIZE];
    pthread_mutex_lock(&twins->lock);
    if (clock_monotonic_ms() < twins->until_ms) {
        node_id_format(&twins->id, id);
        buf_append_format(out, "runs_twice:%s,%s,%s\r\n", id, twins->first, twins->second);
    }
    pthread_mutex_unlock(&twins->lock);
}
