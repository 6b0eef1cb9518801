/*
 * The leader's side: finds the newest set, makes new ones, and sends them to every member.
 *
 * It relies on this: a member writes an offered set to its file and puts it in force before it
 * sends its state. It refuses a lower reign than the highest that it has heard of. If it is new or
 * was down, it applies no view and forwards no request until it has had an offer.
 *
 * The first set has only what settings_agreement_set_first has given to this node.
 */
#include "base/error.h"
#include "base/limits.h"
#include "ring/settings/settings_internal.h"

#include <stdlib.h>

/* Changes in one set. More would push too many ids out of what a set remembers. */
#define TOGETHER_MAX (SETTINGS_REMEMBERED / 4)
/* The leader sends a larger set only to members that ask for it, and so many bytes at a time. */
#define UNASKED_SIZE_MAX (64u * 1024)
#define UNDER_WAY_MAX (4 * SETTINGS_BYTES_MAX)
#define ORDERS_MAX 4096 /* queued changes; more are treated as lost messages */

void settings_lead_init(struct settings_lead *lead)
{
    *lead = (struct settings_lead){0};
    lead->tail = &lead->first;
}

static void drop_order(struct settings_lead *lead, struct settings_order **at)
{
    struct settings_order *order = *at;
    *at = order->next;
    lead->tail = order->next == NULL ? at : lead->tail;
    lead->order_count--;
    buf_deinit(&order->edits);
    free(order);
}

void settings_lead_end(struct settings_agreement *agreement)
{
    struct settings_lead *lead = &agreement->lead;
    while (lead->first != NULL) {
        drop_order(lead, &lead->first); /* whoever waits for it asks the next leader */
    }
    settings_release(lead->best);
    lead->best = NULL;
    lead->reign = 0;
    lead->taken = false;
}

void settings_lead_deinit(struct settings_lead *lead)
{
    free(lead->members);
}

/* ---- members ---- */

/* Somebody has removed the node, or others replace it. One that merely started anew is lost as
 * well, and will be back with its disk. The ring change that gives others its share may be under
 * way: it waits for nodes that wait for the settings. */
static bool is_given_up(const struct view *view, const struct view_node *node)
{
    bool replaced = node->status == NODE_DOWN && node->lost && node->weight_target == 0 &&
                    !view_is_voter(view, &node->id);
    return replaced || view_node_is_given_up(node);
}

static struct settings_member describe(const struct view *view, const struct view_node *node)
{
    return (struct settings_member){.id = node->id,
                                    .incarnation = node->incarnation,
                                    .listed = node->status != NODE_DOWN,
                                    .voter = view_is_voter(view, &node->id),
                                    .given_up = is_given_up(view, node)};
}

/* Keeps what the leader knows of the node, as far as the same process said it. */
static void carry_over(struct settings_member *member, const struct settings_member *before)
{
    bool listed_anew = member->listed && !before->listed;
    member->heard = before->heard;
    if (member->incarnation == before->incarnation) {
        member->held = before->held;
        member->wants = before->wants || listed_anew;
        member->wants_epoch = before->wants_epoch;
        member->send_at_ms = listed_anew ? 0 : before->send_at_ms;
        member->given_until_ms = before->given_until_ms;
    }
}

static bool list_members(struct settings_lead *lead, const struct view *view)
{
    struct settings_member *members = malloc(view->node_count * sizeof(*members));
    size_t before = 0;
    if (members == NULL) {
        return false;
    }
    lead->voter_count = 0;
    for (size_t i = 0; i < view->node_count; i++) { /* both are sorted by id */
        members[i] = describe(view, &view->nodes[i]);
        lead->voter_count += members[i].voter && members[i].listed;
        while (before < lead->member_count &&
               node_id_compare(&lead->members[before].id, &members[i].id) < 0) {
            before++;
        }
        if (before < lead->member_count &&
            node_id_equal(&lead->members[before].id, &members[i].id)) {
            carry_over(&members[i], &lead->members[before]);
        }
    }
    free(lead->members);
    lead->members = members;
    lead->member_count = view->node_count;
    lead->next = 0;
    lead->missing = 0;
    return true;
}

static bool is_self(const struct settings_agreement *agreement,
                    const struct settings_member *member)
{
    return node_id_equal(&member->id, &agreement->options.self);
}

/* ---- taking the lead ---- */

void settings_lead_install(struct settings_agreement *agreement, const struct view *before)
{
    struct settings_lead *lead = &agreement->lead;
    const struct view *view = agreement->view;
    const struct view_node *leader = settings_leader(view);
    bool leads =
        agreement->listed && leader != NULL && node_id_equal(&leader->id, &agreement->options.self);
    /* If this node missed a view, another node may have led in it. */
    bool goes_on = lead->reign != 0 && before != NULL && view->epoch == before->epoch + 1;
    if (!leads || !goes_on) {
        settings_lead_end(agreement);
        lead->member_count = 0;
    }
    if (!leads || view->epoch < agreement->reign_heard || !list_members(lead, view)) {
        settings_lead_end(agreement);
        return;
    }
    if (lead->reign == 0) {
        lead->reign = view->epoch;
        lead->best = settings_retain(agreement->settings);
        lead->settled = (struct settings_number){0};
        agreement->reign_heard = lead->reign;
    }
}

/* If no node that has answered has a set, those that are new in the cluster may be the only ones
 * left. Then somebody who is down has it, unless every leader so far has waited for this node. */
static bool must_hear(const struct settings_agreement *agreement,
                      const struct settings_member *member)
{
    return member->listed ||
           (agreement->lead.best->number.reign == 0 && !agreement->is_witness && !member->given_up);
}

/* True if every member that is not down has answered, and a majority of the voters. After a restart
 * of all nodes the one with the newest set may still be down in the view. */
static bool has_heard_enough(const struct settings_agreement *agreement)
{
    const struct settings_lead *lead = &agreement->lead;
    size_t voters = 0;
    bool all = true;
    for (size_t i = 0; i < lead->member_count && all; i++) {
        const struct settings_member *member = &lead->members[i];
        bool heard = member->heard || is_self(agreement, member);
        all = heard || !must_hear(agreement, member);
        voters += heard && member->voter;
    }
    return (all && voters > agreement->view->voter_count / 2) ||
           agreement->options.break_ask_nobody;
}

/* Makes the first set of this reign. */
static int first_set(const struct settings_agreement *agreement, struct settings **out)
{
    const struct settings *best = agreement->lead.best;
    struct settings_number number = {agreement->lead.reign, 1};
    struct setting_edit *edits = NULL;
    size_t count = 0;
    if (best->number.reign != 0 || buf_size(&agreement->first) == 0) {
        return settings_renumber(best, number, out);
    }
    int result = setting_edits_decode(buf_bytes(&agreement->first), &edits, &count);
    if (result == TORC_OK) {
        result = settings_change(best, number, 0, edits, count, out);
        free(edits);
    }
    return result;
}

static void make_known(struct settings_agreement *agreement, struct settings *settings)
{
    struct settings_lead *lead = &agreement->lead;
    settings_adopt(agreement, settings);
    lead->next = 0;
    lead->missing = 0;
    for (size_t i = 0; i < lead->member_count; i++) {
        lead->members[i].send_at_ms = 0;
    }
}

static void take_lead(struct settings_agreement *agreement)
{
    struct settings_lead *lead = &agreement->lead;
    struct settings *settings = NULL;
    if (!has_heard_enough(agreement) || first_set(agreement, &settings) != TORC_OK) {
        return; /* tried again at the next step */
    }
    make_known(agreement, settings);
    settings_release(lead->best);
    lead->best = NULL;
    lead->taken = true;
    agreement->current = true;
}

/* ---- changes, in order ---- */

static void answer(struct settings_agreement *agreement, const struct node_id *requester,
                   uint64_t id, enum settings_outcome outcome)
{
    if (node_id_equal(requester, &agreement->options.self)) {
        settings_requests_resolve(agreement, id, outcome);
        return;
    }
    struct settings_wire wire = settings_wire_begin(agreement, SETTINGS_OUTCOME);
    wire.id = id;
    wire.outcome = (uint8_t)outcome;
    settings_send(agreement, requester, &wire);
}

static bool is_settled(const struct settings_agreement *agreement)
{
    return settings_number_compare(agreement->lead.settled, agreement->settings->number) == 0;
}

static bool has_newest(const struct settings_agreement *agreement,
                       const struct settings_member *member)
{
    struct settings_number held = is_self(agreement, member) ? agreement->written : member->held;
    return !member->listed || settings_number_compare(held, agreement->settings->number) >= 0;
}

/* If every member has the newest set, answers the requests whose changes are in it. */
static void settle(struct settings_agreement *agreement)
{
    struct settings_lead *lead = &agreement->lead;
    while (lead->missing < lead->member_count &&
           has_newest(agreement, &lead->members[lead->missing])) {
        lead->missing++;
    }
    /* The members must include a majority of the voters: the next leader asks one of them then. */
    bool all =
        lead->missing == lead->member_count && lead->voter_count > agreement->view->voter_count / 2;
    if (!all && !agreement->options.break_answer_early) {
        return;
    }
    lead->settled = agreement->settings->number;
    while (lead->first != NULL && lead->first->made) {
        answer(agreement, &lead->first->requester, lead->first->id, SETTINGS_DONE);
        drop_order(lead, &lead->first);
    }
}

/* Replaces *settings by the set with this change, unless it has the change already. TORC_ENOMEM:
 * try again later. */
static int make(const struct settings_agreement *agreement, const struct settings_order *order,
                struct settings **settings, enum settings_outcome *outcome)
{
    struct settings_number number = {agreement->lead.reign, agreement->settings->number.count + 1};
    struct setting_edit *edits = NULL;
    size_t count = 0;
    struct settings *next = NULL;
    enum settings_memory memory = settings_remember(*settings, order->id, order->since);
    if (memory != SETTINGS_NOT_MADE) {
        *outcome = memory == SETTINGS_MADE ? SETTINGS_DONE : SETTINGS_UNCERTAIN;
        return TORC_OK;
    }
    if (order->after.reign != 0 &&
        settings_number_compare(order->after, (*settings)->number) != 0) {
        *outcome = SETTINGS_OUTDATED;
        return TORC_OK;
    }
    int result = setting_edits_decode(buf_bytes(&order->edits), &edits, &count);
    if (result == TORC_OK) {
        result = settings_change(*settings, number, order->id, edits, count, &next);
        free(edits);
    }
    if (result == TORC_OK) {
        settings_release(*settings);
        *settings = next;
    }
    *outcome = result == TORC_OK ? SETTINGS_PENDING : SETTINGS_REFUSED;
    return result == TORC_ENOMEM ? TORC_ENOMEM : TORC_OK;
}

/* Makes the next set from the queued changes. */
static void begin_next(struct settings_agreement *agreement)
{
    struct settings_lead *lead = &agreement->lead;
    struct settings *settings = settings_retain(agreement->settings);
    struct settings_order **at = &lead->first;
    size_t made = 0;
    while (*at != NULL && made < TOGETHER_MAX) {
        struct settings_order *order = *at;
        enum settings_outcome outcome = SETTINGS_PENDING;
        if (agreement->now_ms >= order->until_ms) {
            drop_order(lead, at);
            continue;
        }
        if (make(agreement, order, &settings, &outcome) != TORC_OK) {
            break;
        }
        if (outcome != SETTINGS_PENDING) {
            answer(agreement, &order->requester, order->id, outcome);
            drop_order(lead, at);
            continue;
        }
        order->made = true;
        made++;
        at = &order->next;
    }
    if (made > 0) {
        make_known(agreement, settings);
    } else {
        settings_release(settings);
    }
}

void settings_lead_step(struct settings_agreement *agreement)
{
    struct settings_lead *lead = &agreement->lead;
    if (lead->reign != 0 && !lead->taken) {
        take_lead(agreement);
    }
    if (lead->reign != 0 && lead->taken && !is_settled(agreement)) {
        settle(agreement);
    }
    if (lead->reign != 0 && lead->taken && is_settled(agreement) && lead->first != NULL &&
        agreement->connected) {
        begin_next(agreement);
    }
}

static struct settings_order *find_order(const struct settings_lead *lead, uint64_t id)
{
    struct settings_order *order = lead->first;
    while (order != NULL && order->id != id) {
        order = order->next;
    }
    return order;
}

void settings_lead_order(struct settings_agreement *agreement, const struct settings_wire *wire)
{
    struct settings_lead *lead = &agreement->lead;
    if (lead->reign == 0 || lead->order_count == ORDERS_MAX || find_order(lead, wire->id) != NULL) {
        return; /* the requester will ask again, perhaps another node */
    }
    struct settings_order *order = calloc(1, sizeof(*order));
    if (order == NULL) {
        return;
    }
    *order = (struct settings_order){.id = wire->id,
                                     .since = wire->since,
                                     .after = wire->number,
                                     .requester = wire->sender,
                                     .until_ms = agreement->now_ms + wire->left_ms};
    buf_append(&order->edits, wire->edits.data, wire->edits.size);
    if (order->edits.failed) {
        free(order);
        return;
    }
    *lead->tail = order;
    lead->tail = &order->next;
    lead->order_count++;
}

bool settings_lead_withdraw(struct settings_agreement *agreement, uint64_t id)
{
    struct settings_order *order = find_order(&agreement->lead, id);
    if (order == NULL || order->made) {
        return false;
    }
    order->until_ms = 0; /* dropped when its turn comes */
    return true;
}

/* ---- having the members take it ---- */

void settings_lead_state(struct settings_agreement *agreement, const struct settings_wire *wire)
{
    struct settings_lead *lead = &agreement->lead;
    int index = lead->reign == 0 ? -1 : view_find(agreement->view, &wire->sender);
    if (index < 0) {
        return;
    }
    if (wire->number.reign > lead->reign) {
        settings_hear_reign(agreement, wire->number.reign); /* another node has taken over */
        return;
    }
    struct settings_member *member = &lead->members[index];
    if (!lead->taken && wire->reign == lead->reign) {
        bool newer = settings_number_compare(wire->number, lead->best->number) > 0;
        if (newer && wire->content != NULL) {
            settings_release(lead->best);
            lead->best = settings_retain(wire->content);
        }
        member->heard = member->heard || !newer || wire->content != NULL;
    }
    if (wire->incarnation != member->incarnation) {
        return; /* a later view will have this incarnation */
    }
    if (settings_number_compare(wire->number, member->held) > 0) {
        member->held = wire->number;
        member->given_until_ms = 0;
    }
    if (wire->wants) {
        member->wants = true;
        member->wants_epoch = wire->epoch;
        lead->next = (size_t)index < lead->next ? (size_t)index : lead->next;
    }
}

static bool has_room(const struct settings_agreement *agreement)
{
    size_t size = agreement->settings->encoded.size;
    size_t under_way = size;
    for (size_t i = 0; i < agreement->lead.member_count; i++) {
        under_way += agreement->now_ms < agreement->lead.members[i].given_until_ms ? size : 0;
    }
    return under_way <= UNDER_WAY_MAX;
}

/* Fills in an offer for the member; false: none is due. */
static bool offer(struct settings_agreement *agreement, struct settings_member *member,
                  struct settings_wire *wire)
{
    const struct settings *settings = agreement->settings;
    uint64_t now_ms = agreement->now_ms;
    bool lacks = settings_number_compare(member->held, settings->number) < 0;
    bool asked = member->wants && agreement->view->epoch >= member->wants_epoch;
    bool large = settings->encoded.size > UNASKED_SIZE_MAX;
    if (!member->listed || now_ms < member->given_until_ms ||
        !(asked || (lacks && now_ms >= member->send_at_ms))) {
        return false;
    }
    bool gives = lacks && (!large || asked);
    if (gives && large && !has_room(agreement)) {
        return false;
    }
    *wire = settings_wire_begin(agreement, SETTINGS_OFFER);
    wire->number = settings->number;
    wire->receiver = member->incarnation;
    wire->content = gives ? settings : NULL;
    member->wants = false;
    member->send_at_ms = now_ms + SETTINGS_REPEAT_MS;
    if (gives && large) {
        member->given_until_ms =
            now_ms + SETTINGS_REPEAT_MS + settings->encoded.size / SETTINGS_BYTES_PER_MS;
    }
    return true;
}

/* Fills in a question for the member; false: none is due. */
static bool question(struct settings_agreement *agreement, struct settings_member *member,
                     struct settings_wire *wire)
{
    if (member->heard || !(member->voter || must_hear(agreement, member)) ||
        agreement->now_ms < member->send_at_ms) {
        return false;
    }
    *wire = settings_wire_begin(agreement, SETTINGS_QUESTION);
    wire->reign = agreement->lead.reign;
    wire->number = agreement->lead.best->number;
    member->send_at_ms = agreement->now_ms + SETTINGS_REPEAT_MS;
    return true;
}

bool settings_lead_take(struct settings_agreement *agreement, struct settings_message *out)
{
    struct settings_lead *lead = &agreement->lead;
    while (lead->reign != 0 && lead->next < lead->member_count) {
        struct settings_member *member = &lead->members[lead->next++];
        struct settings_wire wire;
        bool due =
            !is_self(agreement, member) &&
            (lead->taken ? offer(agreement, member, &wire) : question(agreement, member, &wire));
        if (due && settings_wire_pack(&member->id, &wire, out)) {
            return true;
        }
    }
    return false;
}
