/* Nodes tell each other what their clients listen to, while messages are lost and nodes are deposed
 * and come back. Whoever publishes reaches every subscription that was answered before. */
#include "ring/interest/interest_exchange.h"

#include "base/error.h"
#include "base/prng.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES 5
#define CHANNELS 8
#define STEPS 3000

struct message {
    bool there;
    bool read;        /* the answer is on its way, */
    uint64_t version; /* with this */
    uint64_t epoch;   /* of the view in it */
    uint64_t run;
    struct buf bytes;
};

struct node {
    bool up;           /* by the newest view; it has a lease only then */
    uint64_t run;      /* of its process */
    uint64_t epoch;    /* of the view that it has installed */
    uint64_t up_since; /* the view in which it came up */
    uint64_t term, term_epoch;
    struct interest_sender *sender;
    struct interest_receiver *receiver;
    struct message sent[NODES]; /* by receiver; it stays until it is answered or lost */
    uint64_t wanted[CHANNELS];  /* version that must be confirmed; 0 = nobody listens */
    bool answered[CHANNELS];    /* the subscription */
};

struct cluster {
    struct prng prng;
    uint64_t epoch;
    bool was_up[STEPS + 2][NODES]; /* by epoch */
    struct node nodes[NODES];
    unsigned published, refused, answered;
};

static struct cluster cluster;

static struct bytes channel_name(unsigned channel)
{
    static char names[CHANNELS][16];
    snprintf(names[channel], sizeof(names[channel]), "channel:%u", channel);
    return bytes_of(names[channel]);
}

static void install(struct node *node, uint64_t epoch)
{
    struct interest_peers view = {.epoch = epoch, .size = NODES};
    const size_t self = (size_t)(node - cluster.nodes);
    for (size_t i = 0; i < NODES; i++) {
        view.has[i] = i != self && cluster.was_up[epoch][i];
    }
    /* It was deposed if any view since its last one was without it. */
    bool deposed = node->epoch == 0;
    for (uint64_t at = node->epoch; at <= epoch; at++) {
        deposed = deposed || !cluster.was_up[at][self];
    }
    if (deposed) {
        node->term++;
        node->term_epoch = epoch;
        memset(node->answered, 0, sizeof(node->answered)); /* it closes these connections */
        for (unsigned i = 0; i < CHANNELS; i++) {
            if (node->wanted[i] != 0) {
                interest_remove(&node->sender->interest, LISTEN_CHANNEL, channel_name(i));
            }
            node->wanted[i] = 0;
        }
    }
    node->epoch = epoch;
    interest_sender_follow_view(node->sender, node->term, &view);
    interest_receiver_follow_view(node->receiver, node->term, node->term_epoch, &view);
}

static void start(struct node *node)
{
    const struct message none = {0};
    if (node->receiver != NULL) {
        interest_receiver_deinit(node->receiver);
    }
    free(node->receiver);
    free(node->sender);
    for (unsigned i = 0; i < NODES; i++) {
        buf_deinit(&node->sent[i].bytes);
        node->sent[i] = none;
    }
    node->sender = calloc(1, sizeof(*node->sender));
    node->receiver = calloc(1, sizeof(*node->receiver));
    ck_assert(node->sender != NULL && node->receiver != NULL);
    node->run++;
    node->epoch = 0;
    memset(node->wanted, 0, sizeof(node->wanted));
    memset(node->answered, 0, sizeof(node->answered));
}

/* A new view: one node more or less is up. */
static void change_view(void)
{
    struct node *node = &cluster.nodes[prng_below(&cluster.prng, NODES)];
    node->up = !node->up;
    if (node->up && prng_below(&cluster.prng, 2) == 0) {
        start(node);
    }
    cluster.epoch++;
    node->up_since = cluster.epoch;
    for (unsigned i = 0; i < NODES; i++) {
        cluster.was_up[cluster.epoch][i] = cluster.nodes[i].up;
    }
}

static void send(struct node *node, size_t to)
{
    struct message *message = &node->sent[to];
    if (message->there || !interest_sender_owes(node->sender, to)) {
        return;
    }
    buf_reset(&message->bytes, 0);
    interest_sender_write(node->sender, to, &message->bytes);
    message->there = true;
    message->epoch = node->epoch;
    message->run = node->run;
}

/* The receiver reads it; at the next call the sender gets the answer. Either may be lost. */
static void deliver(struct node *node, size_t to)
{
    struct message *message = &node->sent[to];
    const bool lost = prng_below(&cluster.prng, 5) == 0;
    if (message->there && !lost && !message->read) {
        ck_assert_int_eq(interest_receiver_read(cluster.nodes[to].receiver,
                                                (size_t)(node - cluster.nodes), message->run,
                                                buf_bytes(&message->bytes), &message->version),
                         TORC_OK);
        message->read = true;
        return;
    }
    if (message->there && !lost) {
        interest_sender_answered(node->sender, to, message->epoch, message->version);
    }
    message->there = message->read = false;
}

static void subscribe(struct node *node, unsigned channel)
{
    if (node->epoch != 0 && node->wanted[channel] == 0) {
        interest_add(&node->sender->interest, LISTEN_CHANNEL, channel_name(channel));
        node->wanted[channel] = node->sender->interest.version;
    }
}

static void answer_subscriptions(struct node *node)
{
    for (unsigned i = 0; i < CHANNELS; i++) {
        if (node->wanted[i] != 0 && !node->answered[i] &&
            interest_sender_confirmed(node->sender) >= node->wanted[i]) {
            node->answered[i] = true;
            cluster.answered++;
        }
    }
}

/* A node publishes only with a lease, which it gets when it has the view in which it came up. */
static void publish(const struct node *node, unsigned channel)
{
    struct channel_places places;
    if (!node->up || node->epoch < node->up_since ||
        !interest_receiver_is_ready(node->receiver, node->term)) {
        cluster.refused++;
        return;
    }
    cluster.published++;
    channel_places_find(&places, LISTEN_CHANNEL, channel_name(channel));
    for (unsigned i = 0; i < NODES; i++) {
        const struct node *other = &cluster.nodes[i];
        if (other == node || !other->answered[channel] || !other->up ||
            other->epoch < other->up_since) {
            continue; /* one that was deposed closes its subscriptions */
        }
        const struct heard *heard = atomic_load(&node->receiver->heard[i]);
        ck_assert_msg(heard != NULL && heard_has(heard, &places),
                      "node %u does not know that node %u listens to channel %u",
                      (unsigned)(node - cluster.nodes), i, channel);
    }
}

static void run(uint64_t seed)
{
    memset(&cluster, 0, sizeof(cluster));
    prng_init(&cluster.prng, seed);
    cluster.epoch = 1;
    for (unsigned i = 0; i < NODES; i++) {
        cluster.nodes[i].up = cluster.was_up[1][i] = true;
        cluster.nodes[i].up_since = 1;
        start(&cluster.nodes[i]);
    }
    for (unsigned step = 0; step < STEPS; step++) {
        struct node *node = &cluster.nodes[prng_below(&cluster.prng, NODES)];
        const size_t other = prng_below(&cluster.prng, NODES);
        const unsigned channel = (unsigned)prng_below(&cluster.prng, CHANNELS);
        switch (prng_below(&cluster.prng, 8)) {
        case 0:
            if (prng_below(&cluster.prng, 30) == 0) {
                change_view();
            }
            break;
        case 1:
            if (node->epoch < cluster.epoch) {
                install(node, cluster.epoch);
            }
            break;
        case 2: subscribe(node, channel); break;
        case 3: publish(node, channel); break;
        default:
            send(node, other);
            deliver(node, other);
            break;
        }
        answer_subscriptions(node);
    }
    ck_assert_uint_gt(cluster.published, 20);
    ck_assert_uint_gt(cluster.answered, 5);
    for (unsigned i = 0; i < NODES; i++) {
        struct node *node = &cluster.nodes[i];
        interest_receiver_deinit(node->receiver);
        free(node->receiver);
        free(node->sender);
        for (unsigned j = 0; j < NODES; j++) {
            buf_deinit(&node->sent[j].bytes);
        }
    }
}

/* TORC_SEEDS=N runs more than continuous integration does. */
START_TEST(who_publishes_reaches_every_answered_subscription)
{
    const char *wanted = getenv("TORC_SEEDS");
    const uint64_t seeds = wanted == NULL ? 60 : strtoull(wanted, NULL, 10);
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        run(seed);
    }
}
END_TEST

/* Ten nodes know what the others listen to: a message without a listener goes to none of them. */
START_TEST(a_message_without_a_listener_goes_nowhere)
{
    struct interest_peers view = {.epoch = 1, .size = 10};
    struct interest_receiver *receiver = calloc(1, sizeof(*receiver));
    ck_assert_ptr_nonnull(receiver);
    memset(view.has, 1, view.size);
    for (size_t i = 0; i < view.size; i++) {
        struct interest_sender *sender = calloc(1, sizeof(*sender));
        struct buf message = {0};
        uint64_t version;
        ck_assert_ptr_nonnull(sender);
        interest_sender_follow_view(sender, 1, &view);
        for (unsigned channel = 0; channel < i; channel++) {
            interest_add(&sender->interest, LISTEN_CHANNEL, channel_name(channel % CHANNELS));
        }
        interest_sender_write(sender, 0, &message);
        ck_assert_int_eq(interest_receiver_read(receiver, i, 1, buf_bytes(&message), &version),
                         TORC_OK);
        buf_deinit(&message);
        free(sender);
    }
    struct channel_places nobody, some;
    channel_places_find(&nobody, LISTEN_CHANNEL, BYTES_LITERAL("nobody listens"));
    channel_places_find(&some, LISTEN_CHANNEL, channel_name(3));
    size_t count = 0;
    for (size_t i = 0; i < view.size; i++) {
        ck_assert(!heard_has(atomic_load(&receiver->heard[i]), &nobody));
        count += heard_has(atomic_load(&receiver->heard[i]), &some);
    }
    ck_assert_uint_eq(count, 6); /* the nodes 4 to 9 */
    interest_receiver_deinit(receiver);
    free(receiver);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ring/interest_exchange");
    TCase *tests = tcase_create("interest_exchange");
    tcase_set_timeout(tests, 600);
    tcase_add_test(tests, a_message_without_a_listener_goes_nowhere);
    tcase_add_test(tests, who_publishes_reaches_every_answered_subscription);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
