#include "ring/settings/settings_agreement.h"

#include "base/error.h"
#include "ring/settings/settings_internal.h"

#include <stdlib.h>
#include <xxhash.h>

#define OUT_MAX 4096 /* messages not yet taken: more are as if lost on the way */

const struct view_node *settings_leader(const struct view *view)
{
    const struct view_node *best = NULL;
    int best_rank = 0;
    for (size_t i = 0; i < view->voter_count; i++) {
        const struct view_node *node = &view->nodes[view_find(view, &view->voters[i])];
        int rank = node->status == NODE_DOWN      ? 0
                   : node->status == NODE_SYNCING ? 1
                   : node->leaving                ? 2
                                                  : 3;
        if (rank > best_rank) {
            best = node;
            best_rank = rank;
        }
    }
    return best;
}

/* ---- what leaves the node ---- */

struct settings_wire settings_wire_begin(const struct settings_agreement *agreement,
                                         enum settings_kind kind)
{
    return (struct settings_wire){.kind = (uint8_t)kind,
                                  .cluster_tag = agreement->cluster_tag,
                                  .sender = agreement->options.self,
                                  .incarnation = agreement->options.incarnation,
                                  .epoch = agreement->view->epoch};
}

bool settings_wire_pack(const struct node_id *to, const struct settings_wire *wire,
                        struct settings_message *out)
{
    *out = (struct settings_message){.to = *to};
    settings_wire_encode(wire, &out->bytes);
    if (out->bytes.failed) {
        buf_deinit(&out->bytes);
        return false;
    }
    return true;
}

void settings_send(struct settings_agreement *agreement, const struct node_id *to,
                   const struct settings_wire *wire)
{
    struct settings_outgoing *item =
        agreement->out_count < OUT_MAX ? calloc(1, sizeof(*item)) : NULL;
    if (item == NULL || !settings_wire_pack(to, wire, &item->message)) {
        free(item);
        return;
    }
    *agreement->out_tail = item;
    agreement->out_tail = &item->next;
    agreement->out_count++;
}

bool settings_agreement_take(struct settings_agreement *agreement, struct settings_message *out)
{
    struct settings_outgoing *item = agreement->out;
    if (item == NULL) {
        return settings_lead_take(agreement, out);
    }
    *out = item->message;
    agreement->out = item->next;
    agreement->out_tail = item->next == NULL ? &agreement->out : agreement->out_tail;
    agreement->out_count--;
    free(item);
    return true;
}

/* ---- the set that counts ---- */

void settings_adopt(struct settings_agreement *agreement, const struct settings *settings)
{
    settings_release(agreement->settings);
    agreement->settings = settings;
}

const struct settings *settings_agreement_settings(const struct settings_agreement *agreement)
{
    return agreement->settings;
}

bool settings_agreement_must_write(const struct settings_agreement *agreement)
{
    return settings_number_compare(agreement->settings->number, agreement->written) > 0;
}

bool settings_agreement_is_current(const struct settings_agreement *agreement)
{
    return agreement->view != NULL && agreement->current;
}

int settings_agreement_set_first(struct settings_agreement *agreement,
                                 const struct setting_edit *edits, size_t count)
{
    struct settings *checked = NULL;
    int result = settings_change(agreement->settings, agreement->settings->number, 0, edits, count,
                                 &checked);
    settings_release(checked);
    buf_reset(&agreement->first, 0);
    if (result == TORC_OK) {
        setting_edits_encode(edits, count, &agreement->first);
        result = agreement->first.failed ? TORC_ENOMEM : TORC_OK;
    }
    return result;
}

/* ---- following the leader ---- */

/* Tells a node the newest set here. `wants`: asks for an offer. */
static void send_state(struct settings_agreement *agreement, const struct node_id *to, bool wants)
{
    struct settings_wire wire = settings_wire_begin(agreement, SETTINGS_STATE);
    wire.number = agreement->settings->number;
    wire.wants = wants;
    settings_send(agreement, to, &wire);
}

bool settings_hear_reign(struct settings_agreement *agreement, uint64_t reign)
{
    if (reign < agreement->reign_heard && !agreement->options.break_old_reign) {
        return false;
    }
    if (reign > agreement->reign_heard) {
        agreement->reign_heard = reign;
    }
    if (agreement->lead.reign != 0 && agreement->lead.reign < reign) {
        settings_lead_end(agreement);
    }
    return true;
}

static void handle_question(struct settings_agreement *agreement, const struct settings_wire *wire)
{
    if (!settings_hear_reign(agreement, wire->reign)) {
        return;
    }
    struct settings_wire answer = settings_wire_begin(agreement, SETTINGS_STATE);
    const struct settings *own = agreement->settings;
    answer.reign = wire->reign;
    answer.number = own->number;
    answer.content = settings_number_compare(own->number, wire->number) > 0 ? own : NULL;
    settings_send(agreement, &wire->sender, &answer);
}

static void handle_offer(struct settings_agreement *agreement, const struct settings_wire *wire)
{
    if (!settings_hear_reign(agreement, wire->number.reign)) {
        return;
    }
    bool newer = settings_number_compare(wire->number, agreement->settings->number) > 0 ||
                 (agreement->options.break_old_reign && wire->content != NULL);
    if (newer && wire->content == NULL) {
        send_state(agreement, &wire->sender, true);
        return;
    }
    if (newer) {
        settings_adopt(agreement, settings_retain(wire->content));
    }
    /* The leader's view has this node, so its next changes wait for this node too. */
    if (agreement->listed && wire->receiver == agreement->options.incarnation &&
        wire->epoch >= agreement->listed_epoch) {
        agreement->current = true;
    }
    if (settings_agreement_must_write(agreement)) {
        agreement->answer_to = wire->sender;
    } else {
        send_state(agreement, &wire->sender, false);
    }
}

void settings_agreement_written(struct settings_agreement *agreement, struct settings_number number,
                                uint64_t now_ms)
{
    agreement->now_ms = now_ms;
    if (settings_number_compare(number, agreement->written) > 0) {
        agreement->written = number;
    }
    if (!settings_agreement_must_write(agreement) && !node_id_is_zero(&agreement->answer_to)) {
        send_state(agreement, &agreement->answer_to, false);
        agreement->answer_to = (struct node_id){0};
    }
    settings_lead_step(agreement);
}

/* Asks the leader for an offer while this node may have missed a change. */
static void ask_for_offer(struct settings_agreement *agreement)
{
    const struct view_node *leader = settings_leader(agreement->view);
    if (agreement->current || !agreement->listed || leader == NULL ||
        node_id_equal(&leader->id, &agreement->options.self) ||
        agreement->now_ms < agreement->ask_at_ms) {
        return;
    }
    agreement->ask_at_ms = agreement->now_ms + SETTINGS_REPEAT_MS;
    send_state(agreement, &leader->id, true);
}

/* ---- events ---- */

static bool is_listed(const struct settings_agreement *agreement, const struct view *view)
{
    int index = view_find(view, &agreement->options.self);
    return index >= 0 && view->nodes[index].incarnation == agreement->options.incarnation &&
           view->nodes[index].status != NODE_DOWN;
}

/* True if every leader since the view before has waited for this node. If the node was down in a
 * view that it missed, it cannot be up now: it would have to report first that it is complete. */
static bool stays_listed(const struct settings_agreement *agreement, const struct view *before,
                         const struct view *view)
{
    int index = view_find(view, &agreement->options.self);
    return agreement->listed && before != NULL &&
           (view->nodes[index].status == NODE_UP || view->epoch == before->epoch + 1);
}

void settings_agreement_install(struct settings_agreement *agreement, const struct view *view,
                                uint64_t now_ms)
{
    const struct view *before = agreement->view;
    bool listed = is_listed(agreement, view);
    agreement->now_ms = now_ms;
    if (!listed || !stays_listed(agreement, before, view)) {
        agreement->current = false;
        agreement->is_witness = false;
        agreement->listed_epoch = view->epoch;
    }
    agreement->listed = listed;
    const bool begins = before == NULL && view->epoch == 1;
    agreement->is_witness = listed && (begins || agreement->is_witness);
    agreement->view = view_retain(view);
    agreement->ask_at_ms = 0;
    settings_lead_install(agreement, before);
    view_release(before);
    settings_requests_again(agreement);
    settings_agreement_tick(agreement, agreement->connected, now_ms);
}

static void handle(struct settings_agreement *agreement, const struct settings_wire *wire)
{
    switch ((enum settings_kind)wire->kind) {
    case SETTINGS_QUESTION: handle_question(agreement, wire); return;
    case SETTINGS_OFFER: handle_offer(agreement, wire); return;
    case SETTINGS_STATE: settings_lead_state(agreement, wire); return;
    case SETTINGS_REQUEST: settings_lead_order(agreement, wire); return;
    case SETTINGS_OUTCOME:
        settings_requests_resolve(agreement, wire->id, (enum settings_outcome)wire->outcome);
        return;
    }
}

int settings_agreement_receive(struct settings_agreement *agreement, struct bytes message,
                               uint64_t now_ms)
{
    struct settings_wire wire;
    agreement->now_ms = now_ms;
    int result = settings_wire_decode(&wire, message);
    if (result != TORC_OK) {
        return result;
    }
    if (wire.cluster_tag != agreement->cluster_tag) {
        result = TORC_EINVAL;
    } else if (agreement->view != NULL) {
        handle(agreement, &wire);
        settings_lead_step(agreement);
    }
    settings_wire_deinit(&wire);
    return result;
}

void settings_agreement_tick(struct settings_agreement *agreement, bool connected, uint64_t now_ms)
{
    agreement->now_ms = now_ms;
    agreement->connected = connected;
    if (agreement->view == NULL) {
        return;
    }
    ask_for_offer(agreement);
    agreement->lead.next = 0; /* some messages may be due again */
    settings_requests_step(agreement);
    settings_lead_step(agreement);
}

/* ---- life ---- */

struct settings_agreement *settings_agreement_create(const struct settings_options *options,
                                                     const struct settings *remembered)
{
    struct settings_agreement *agreement = calloc(1, sizeof(*agreement));
    const struct settings *settings =
        remembered == NULL ? settings_create() : settings_retain(remembered);
    if (agreement == NULL || settings == NULL) {
        free(agreement);
        settings_release(settings);
        return NULL;
    }
    agreement->options = *options;
    agreement->cluster_tag = XXH3_64bits(options->cluster_id.bytes, NODE_ID_SIZE);
    agreement->settings = settings;
    agreement->written = settings->number;
    agreement->reign_heard = settings->number.reign;
    agreement->out_tail = &agreement->out;
    agreement->requests_tail = &agreement->requests;
    settings_lead_init(&agreement->lead);
    return agreement;
}

void settings_agreement_destroy(struct settings_agreement *agreement)
{
    struct settings_message message;
    if (agreement == NULL) {
        return;
    }
    settings_lead_end(agreement);
    while (settings_agreement_take(agreement, &message)) {
        buf_deinit(&message.bytes);
    }
    settings_requests_deinit(agreement);
    settings_lead_deinit(&agreement->lead);
    buf_deinit(&agreement->first);
    settings_release(agreement->settings);
    view_release(agreement->view);
    free(agreement);
}
