#include "tests/sim/cluster_locks.h"

#include "tests/sim/check_history.h"
#include "tests/sim/cluster_streams.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_US 50000 /* then a step that waits is answered */
#define LATE_US 40000 /* see is_late */

/* ---- messages ---- */

int message_receiver(const struct sim_node *node, uint16_t slot)
{
    uint16_t owners[COPIES_MAX];
    const struct sim_node *leader = NULL;
    if (node->view != NULL && view_owners(node->view, slot, owners) > 0) {
        leader = sim_find(node->cluster, &node->view->nodes[owners[0]].id);
    }
    return leader == NULL ? -1 : leader->index;
}

static struct packet *make_packet(const struct sim_node *node, int to,
                                  const struct message *message)
{
    struct packet head = {.from = node->index, .to = (uint16_t)to, .kind = PACKET_TRANSACTION};
    return network_packet(&head, (struct bytes){(const char *)message, sizeof(*message)});
}

void message_send(struct sim_node *node, const struct message *message)
{
    int to = message_receiver(node, message->slot);
    if (to >= 0) {
        sim_post(node, make_packet(node, to, message));
    }
}

void message_send_guarded(struct sim_node *node, uint16_t slot, int to,
                          const struct message *message)
{
    if (to >= 0) {
        sim_reply_later(node, slot, make_packet(node, to, message));
    }
}

/* ---- lists ---- */

struct bytes list_name(unsigned tag, char text[24])
{
    int size = snprintf(text, 24, "list{t%u}", tag);
    return (struct bytes){text, (size_t)size};
}

struct bytes sim_list(const struct sim_node *node, unsigned tag, char scratch[OBJECT_SCRATCH_SIZE])
{
    char text[24];
    struct bytes name = list_name(tag, text);
    const struct object *object =
        keyspace_find(node->keys[cluster_slot(tag * CLUSTER_KEYS_PER_TAG)], name, key_hash(name));
    return object == NULL ? (struct bytes){NULL, 0} : sim_text(object, scratch);
}

struct sim_seen do_step(struct sim_node *node, const struct sim_step *step, uint32_t number,
                        struct buf *effects)
{
    char scratch[OBJECT_SCRATCH_SIZE];
    char text[24];
    struct bytes list = sim_list(node, step->tag, scratch);
    struct sim_seen seen = {.length = (uint32_t)(list.size / sizeof(number))};
    if (list.size > 0) {
        memcpy(&seen.last, list.data + list.size - sizeof(number), sizeof(number));
    }
    if (step->append) {
        struct buf longer = {0};
        buf_append(&longer, list.data, list.size);
        buf_append(&longer, &number, sizeof(number));
        sim_write_effect(effects, list_name(step->tag, text), buf_bytes(&longer));
        buf_deinit(&longer);
        uint16_t slot = cluster_slot(step->tag * CLUSTER_KEYS_PER_TAG);
        if (node->host.data_apply(node, slot, buf_bytes(effects)) != APPLY_DONE) {
            abort();
        }
    }
    return seen;
}

bool sim_may_read(struct sim_node *node, const struct sim_request *asked)
{
    struct copy *copy = &node->copies[cluster_slot(asked->key)];
    char text[24];
    if (asked->kind == OPERATION_TRANSACTION) {
        return !asked->steps[0].append &&
               copy_may_read(copy, &node->host, list_name(asked->steps[0].tag, text));
    }
    return asked->kind == OPERATION_GET && asked->key_count == 1 &&
           copy_may_read(copy, &node->host, cluster_key(asked->key, text));
}

/* ---- requests ---- */

void slots_run_step(struct sim_node *node, const struct message *asked, bool is_queued,
                    struct message *answer)
{
    struct copy *copy = &node->copies[asked->slot];
    char text[24];
    const struct bytes key = list_name(asked->what.tag, text);
    answer->status = sim_has_lease(node) ? HOLD_GRANTED : HOLD_ELSEWHERE;
    answer->hold = asked->hold;
    if (asked->hold == 0 && answer->status == HOLD_GRANTED) {
        struct lock_request request = {.name = asked->name,
                                       .age = asked->age,
                                       .mode = asked->mode,
                                       .follows = asked->follows,
                                       .queues = true,
                                       .is_queued = is_queued,
                                       .has_voted = asked->early};
        struct lock_grant grant;
        answer->status = (uint8_t)copy_hold(copy, &node->host, &request, &grant);
        answer->hold = grant.number;
    }
    if (answer->status != HOLD_GRANTED) {
        return;
    }
    if (!copy_is_held(copy, &asked->name, answer->hold) ||
        (asked->mode != LOCK_EXCLUSIVE && !copy_may_read(copy, &node->host, key))) {
        answer->hold = 0; /* lost */
        return;
    }
    struct buf effects = {0};
    answer->result = do_step(node, &asked->what, asked->number, &effects);
    if (buf_size(&effects) > 0) {
        const struct effects whole = {.text = buf_bytes(&effects), .keys = &key, .key_count = 1};
        copy_note_effects(copy, &node->host, &whole);
    }
    buf_deinit(&effects);
}

static uint8_t find_transaction(const struct sim_node *node, const struct message *asked)
{
    const struct copy *copy = &node->copies[asked->slot];
    enum transaction_state state = copy_find_transaction(copy, &asked->name);
    struct decided decided;
    if (state == TRANSACTION_ELSEWHERE && node->cluster->variant == VARIANT_ANYBODY_ANSWERS) {
        state = transactions_decided(copy->transactions, &asked->name, &decided)
                    ? TRANSACTION_DECIDED
                    : TRANSACTION_UNKNOWN;
    }
    return (uint8_t)state;
}

/* False: the request waits. */
static bool try_request(struct sim_node *node, const struct waiting *request, bool again)
{
    const struct message *asked = &request->message;
    const bool may_wait = now(node) < request->until_us;
    struct copy *copy = &node->copies[asked->slot];
    struct message answer = *asked;
    answer.is_answer = true;
    switch ((enum message_kind)asked->kind) {
    case MESSAGE_RUN:
        slots_run_step(node, asked, again, &answer);
        if (answer.status == HOLD_WAITS && may_wait) {
            return false;
        }
        if (asked->mode != LOCK_EXCLUSIVE) {
            break; /* what it has read must be committed before other shares end */
        }
        sim_post(node, make_packet(node, request->from, &answer));
        return true;
    case MESSAGE_PREPARE:
        if (copy_is_queued(copy, &asked->name) && may_wait) {
            return false;
        }
        answer.status =
            (uint8_t)copy_prepare(copy, &node->host, &asked->name, asked->hold, asked->early);
        break;
    case MESSAGE_SETTLE:
        answer.status = copy_settle(copy, &node->host, &asked->name, asked->counts);
        break;
    case MESSAGE_ASK: answer.status = find_transaction(node, asked); break;
    }
    message_send_guarded(node, asked->slot, request->from, &answer);
    return true;
}

/* Now and then one slot gets all messages of a transaction late, as from a busy thread. Whole other
 * transactions then fit between two of its steps. */
static bool is_late(const struct message *asked)
{
    return (asked->name.number + asked->slot) % 16 == 0;
}

void slots_take_request(struct sim_node *node, uint16_t from, const struct message *asked)
{
    const uint64_t late_us = is_late(asked) ? LATE_US : 0;
    const struct waiting request = {.message = *asked,
                                    .from = from,
                                    .arrives_us = late_us == 0 ? 0 : now(node) + late_us,
                                    .until_us = now(node) + late_us + WAIT_US};
    if (late_us == 0 && try_request(node, &request, false)) {
        return;
    }
    struct waiting **end = &node->transactions->waiting;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = malloc(sizeof(**end));
    if (*end == NULL) {
        abort();
    }
    **end = request;
}

/* Two transactions that have prepared must not wait for each other: nobody could take a slot from
 * either. Of two with the same home slot, one is over. */
static void check_circle(struct cluster *cluster, const struct waiting *one)
{
    for (size_t i = 0; i < cluster->node_count && one->behind.home != one->message.name.home; i++) {
        const struct sim_transactions *node = cluster->nodes[i]->transactions;
        for (const struct waiting *at = node == NULL ? NULL : node->waiting; at != NULL;
             at = at->next) {
            if (transaction_name_equal(&at->message.name, &one->behind) &&
                transaction_name_equal(&at->behind, &one->message.name)) {
                cluster_fail(cluster, "transactions: %u and %u wait for each other",
                             one->message.number, at->message.number);
            }
        }
    }
}

void slots_go_on(struct sim_node *node)
{
    struct waiting **at = &node->transactions->waiting;
    while (*at != NULL) {
        struct waiting *request = *at;
        const struct message *asked = &request->message;
        if (now(node) < request->arrives_us) {
            at = &request->next;
            continue;
        }
        const bool again = request->arrives_us == 0;
        request->arrives_us = 0;
        if (try_request(node, request, again)) {
            *at = request->next;
            free(request);
            continue;
        }
        request->behind.number = 0;
        if (asked->kind == MESSAGE_RUN &&
            transactions_prepared_name(node->copies[asked->slot].transactions, &request->behind)) {
            check_circle(node->cluster, request);
        }
        at = &request->next;
    }
}

/* ---- what has become of a transaction ---- */

static struct asking *find_asking(const struct sim_node *node, uint16_t slot,
                                  const struct transaction_name *name)
{
    struct asking *at = node->transactions->asking;
    while (at != NULL && !(at->slot == slot && transaction_name_equal(&at->name, name))) {
        at = at->next;
    }
    return at;
}

struct looking {
    struct sim_node *node;
    uint16_t slot;
};

static void note_awaited(void *context, const struct transaction_name *name)
{
    const struct looking *looking = context;
    struct sim_transactions *self = looking->node->transactions;
    struct asking *asking = find_asking(looking->node, looking->slot, name);
    if (asking == NULL) {
        asking = malloc(sizeof(*asking));
        if (asking == NULL) {
            abort();
        }
        *asking = (struct asking){.next = self->asking,
                                  .name = *name,
                                  .slot = looking->slot,
                                  .since_us = now(looking->node)};
        self->asking = asking;
    }
    asking->still = true;
}

static void ask_home(struct sim_node *node, struct asking *asking)
{
    if (asking->unanswered == UNANSWERED_MAX) {
        copy_release(&node->copies[asking->slot], &node->host, &asking->name);
        asking->unanswered = 0;
    } else if (now(node) > asking->since_us + SILENCE_US) {
        asking->since_us = now(node);
        asking->unanswered++;
        message_send(node, &(struct message){.kind = MESSAGE_ASK,
                                             .slot = asking->name.home,
                                             .about = asking->slot,
                                             .name = asking->name});
    }
}

void slots_tick(struct sim_node *node)
{
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        copy_each_awaited(&node->copies[slot], note_awaited, &(struct looking){node, slot});
    }
    struct asking **at = &node->transactions->asking;
    while (*at != NULL) {
        struct asking *asking = *at;
        if (asking->still) {
            asking->still = false;
            ask_home(node, asking);
            at = &asking->next;
        } else {
            *at = asking->next;
            free(asking);
        }
    }
}

void slots_take_state(struct sim_node *node, const struct message *answer)
{
    struct copy *copy = &node->copies[answer->about];
    struct asking *asking = find_asking(node, answer->about, &answer->name);
    if (answer->status == TRANSACTION_ELSEWHERE) {
        copy_release(copy, &node->host, &answer->name);
    } else if (answer->status != TRANSACTION_RUNNING) {
        const bool counts = answer->status == TRANSACTION_DECIDED;
        (void)!copy_settle(copy, &node->host, &answer->name, counts);
        cluster_note(node->cluster, "node %u hears in slot %u that %llu of slot %u %s", node->index,
                     answer->about, (unsigned long long)answer->name.number, answer->slot,
                     counts ? "is decided" : "is unknown");
    } else if (asking != NULL) {
        asking->unanswered = 0;
    }
}

void slots_end(struct sim_transactions *self)
{
    while (self->asking != NULL) {
        struct asking *asking = self->asking;
        self->asking = asking->next;
        free(asking);
    }
    while (self->waiting != NULL) {
        struct waiting *waiting = self->waiting;
        self->waiting = waiting->next;
        free(waiting);
    }
}
