#include "node/control/views/quorum_driver.h"

#include "base/error.h"
#include "node/control/control.h"
#include "node/control/slots/takeover_driver.h"
#include "node/control/thread/control_request.h"
#include "node/control/views/member_meta.h"
#include "node/control/views/voter_report.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/security/datagrams.h"
#include "node/tracking/tracking.h"
#include "ring/feature_level.h"
#include "ring/quorum.h"

#include <stdlib.h>

#define CONSIDER_PERIOD_MS 40
#define REPORT_PERIOD_MS 10
#define WRITE_AGAIN_MS 500 /* after a failed write */
#define VOTE_WAIT_MS 500   /* two lease requests by default, should one be lost */
#define INBOX_MAX 4096     /* messages; further ones are dropped, as if lost on the way */

struct inbox_message {
    struct inbox_message *next;
    struct buf bytes;
};

int quorum_driver_post(struct control *control, struct bytes message)
{
    struct inbox_message *item = calloc(1, sizeof(*item));
    if (item == NULL) {
        return TORC_ENOMEM;
    }
    buf_append(&item->bytes, message.data, message.size);
    int result = item->bytes.failed ? TORC_ENOMEM : TORC_OK;
    pthread_mutex_lock(&control->offer_lock);
    if (result == TORC_OK && control->inbox_count >= INBOX_MAX) {
        result = TORC_EOVERLOAD;
    }
    if (result == TORC_OK) {
        *control->inbox_tail = item;
        control->inbox_tail = &item->next;
        control->inbox_count++;
    }
    pthread_mutex_unlock(&control->offer_lock);
    if (result != TORC_OK) {
        buf_deinit(&item->bytes);
        free(item);
        return result;
    }
    node_wake_control(control->node);
    return TORC_OK;
}

/* ---- out ---- */

static bool address_of(struct control *control, const struct node_id *id,
                       struct gossip_address *address)
{
    struct peer *peer = peers_find(control->node->peers, id);
    return peer != NULL && peer_address(peer, address);
}

static void send_message(struct control *control, const struct quorum_message *message)
{
    struct gossip_address address;
    if (message->datagram) {
        if (address_of(control, &message->to, &address)) {
            datagrams_send(control->node->credentials, &address, &message->to,
                           buf_bytes(&message->bytes));
        }
        return;
    }
    struct peer *peer = peers_get(control->node->peers, &message->to);
    if (peer != NULL) {
        struct bytes argv[] = {BYTES_LITERAL("torc.quorum"), buf_bytes(&message->bytes)};
        control_request_send(control, peer, 2, argv, NULL);
    }
}

static void send_messages(struct control *control)
{
    struct quorum_message message;
    while (quorum_take(control->quorum, &message)) {
        send_message(control, &message);
        buf_deinit(&message.bytes);
    }
}

/* ---- what must be on disk ---- */

static void write_down(struct control *control)
{
    uint64_t now_ms = clock_monotonic_ms();
    bool wanted = quorum_must_write(control->quorum) || control->state_file.failing;
    if (!wanted || control_serves_first(control, now_ms) || now_ms < control->write_at_ms) {
        return;
    }
    struct node_state state = {.id = control->node->id,
                               .incarnation = control->node->incarnation,
                               .view = quorum_view(control->quorum)};
    quorum_encode(control->quorum, &state.quorum);
    int result = state.quorum.failed
                     ? TORC_ENOMEM
                     : state_file_write(&control->state_file, &control->node->log, &state);
    buf_deinit(&state.quorum);
    if (result == TORC_OK) {
        quorum_written(control->quorum);
    } else {
        control->write_at_ms = now_ms + WRITE_AGAIN_MS;
    }
}

/* Does everything that follows from new input of the quorum. */
static void settle(struct control *control)
{
    struct node *node = control->node;
    if (quorum_view(control->quorum)->epoch > atomic_load(&node->epoch)) {
        /* The view is decided, whether or not it is on disk here, and slots wait for it. */
        send_messages(control); /* so that others can install it meanwhile */
        control_adopt_view(control, quorum_view(control->quorum));
    }
    write_down(control);
    send_messages(control);
    control_adopt_view(control, quorum_view(control->quorum)); /* perhaps just decided */
    /* Publish the lease last: it is valid only for the view that is installed now. */
    atomic_store_explicit(&node->lease_until_ms, quorum_lease_until_ms(control->quorum),
                          memory_order_release);
    tracking_follow_lease(node, NULL);
    struct node_id ahead;
    if (quorum_behind(control->quorum, &ahead)) {
        control_fetch_view(control, &ahead);
    }
}

/* ---- in ---- */

static void receive(struct control *control, struct bytes message)
{
    int result = quorum_receive(control->quorum, message, clock_lease_ms());
    if (result != TORC_OK && result != control->refused_last) {
        log_warning(&control->node->log, "a quorum message is refused: %s", torc_strerror(result));
        control->refused_last = result; /* each kind is logged once; all are counted */
    }
}

void quorum_driver_receive(struct control *control, struct bytes message)
{
    if (control->quorum != NULL) {
        receive(control, message);
        settle(control);
    }
}

static void empty_inbox(struct control *control)
{
    pthread_mutex_lock(&control->offer_lock);
    struct inbox_message *item = control->inbox;
    control->inbox = NULL;
    control->inbox_tail = &control->inbox;
    control->inbox_count = 0;
    pthread_mutex_unlock(&control->offer_lock);
    while (item != NULL) {
        struct inbox_message *next = item->next;
        if (control->quorum != NULL) {
            receive(control, buf_bytes(&item->bytes));
        }
        buf_deinit(&item->bytes);
        free(item);
        item = next;
    }
}

void quorum_driver_stop(struct control *control)
{
    quorum_destroy(control->quorum);
    control->quorum = NULL;
    empty_inbox(control); /* without a quorum this only frees the messages */
}

void quorum_driver_offer(struct control *control, const struct view *view)
{
    if (control->quorum != NULL && quorum_offer(control->quorum, view, clock_lease_ms())) {
        settle(control);
    }
}

/* ---- facts ---- */

static int compare_facts(const void *a, const void *b)
{
    const struct member_fact *x = a;
    const struct member_fact *y = b;
    return node_id_compare(&x->node.id, &y->node.id);
}

static bool fact_of(const struct gossip_member *member, struct member_fact *fact)
{
    struct member_meta meta;
    if (member->outdated || member_meta_decode(&meta, member->meta) != TORC_OK) {
        return false;
    }
    *fact = (struct member_fact){.node = {.id = member->id,
                                          .incarnation = member->incarnation,
                                          .client_port = meta.client_port,
                                          .direct_port = meta.direct_port,
                                          .http_port = meta.http_port,
                                          .bus_port = meta.bus_port,
                                          .tls_port = meta.tls_port,
                                          .tls_direct_port = meta.tls_direct_port,
                                          .weight_asked = meta.weight},
                                 .waits = meta.waits,
                                 .level = feature_level_read(meta.software),
                                 .gone = member->status == GOSSIP_LEFT ||
                                         member->status == GOSSIP_DEAD};
    memcpy(fact->node.host, meta.host, sizeof(fact->node.host));
    memcpy(fact->node.zone, meta.zone, sizeof(fact->node.zone));
    return true;
}

static void consider(struct control *control)
{
    struct node *node = control->node;
    size_t count = 0;
    pthread_mutex_lock(&node->gossip_lock);
    size_t members = gossip_member_count(node->gossip);
    struct member_fact *facts = malloc((members + 1) * sizeof(*facts));
    for (size_t i = 0; i < members && facts != NULL; i++) {
        count += fact_of(gossip_member_at(node->gossip, i), &facts[count]);
    }
    pthread_mutex_unlock(&node->gossip_lock);
    if (facts != NULL) {
        qsort(facts, count, sizeof(*facts), compare_facts);
        old_members_tell(&control->old_members, quorum_view(control->quorum), facts, count,
                         &node->log);
        quorum_consider(control->quorum, facts, count, clock_lease_ms());
    }
    free(facts);
}

/* ---- regularly ---- */

static void pass_on_wishes(struct control *control)
{
    pthread_mutex_lock(&control->offer_lock);
    bool prefer = control->wish_prefer;
    struct node_id forget = control->wish_forget;
    struct ring_wish ring = control->wish_ring;
    control->wish_prefer = false;
    control->wish_forget = (struct node_id){0};
    control->wish_ring = (struct ring_wish){0};
    pthread_mutex_unlock(&control->offer_lock);
    if (prefer || !node_id_is_zero(&forget) || ring.tag != 0) {
        struct quorum_wish wish = {.prefer = prefer ? &control->node->id : NULL,
                                   .forget = node_id_is_zero(&forget) ? NULL : &forget,
                                   .ring = ring.tag == 0 ? NULL : &ring};
        if (quorum_wish(control->quorum, &wish, clock_lease_ms() + WISH_LIMIT_MS) != TORC_OK) {
            log_warning(&control->node->log, "out of memory for a requested change of the cluster");
        }
    }
    ring_wish_deinit(&ring);
}

void quorum_driver_tick(struct control *control)
{
    uint64_t now_ms = clock_monotonic_ms();
    if (control->quorum == NULL) {
        return;
    }
    empty_inbox(control);
    pass_on_wishes(control);
    if (now_ms >= control->report_at_ms) { /* this may look at every slot */
        control->report_at_ms = now_ms + REPORT_PERIOD_MS;
        voter_report_update(control, now_ms);
    }
    quorum_tick(control->quorum, clock_lease_ms());
    if (now_ms >= control->consider_at_ms &&
        /* It would have to accept its own proposal, and could not write that to disk. */
        !control->state_file.failing &&
        view_is_voter(quorum_view(control->quorum), &control->node->id)) {
        control->consider_at_ms = now_ms + CONSIDER_PERIOD_MS;
        consider(control);
        quorum_tick(control->quorum, clock_lease_ms());
    }
    settle(control);
}

void quorum_driver_leave(struct control *control)
{
    if (control->quorum != NULL) {
        atomic_store(&control->node->lease_until_ms, 0); /* before others hear of it */
        quorum_leave(control->quorum, clock_lease_ms());
        send_messages(control);
    }
}

int quorum_driver_start(struct control *control, const struct view *view, struct bytes durable)
{
    struct node *node = control->node;
    struct quorum_options options = {.self = node->id,
                                     .incarnation = node->incarnation,
                                     .level = FEATURE_LEVEL,
                                     .seed = prng_next(&control->prng),
                                     .vote_wait_ms = VOTE_WAIT_MS,
                                     .replace_after_ms =
                                         (uint64_t)node->config.replace_after_s * 1000};
    control->quorum = quorum_create(&options, view, durable, clock_lease_ms());
    if (control->quorum == NULL) {
        log_error(&node->log, "out of memory for the quorum");
        return TORC_ENOMEM;
    }
    settle(control);
    return TORC_OK;
}
