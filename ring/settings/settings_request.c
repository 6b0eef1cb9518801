/* The requester's side: asks the leader for a change until it answers. */
#include "base/error.h"
#include "base/limits.h"
#include "ring/settings/settings_internal.h"

#include <stdlib.h>
#include <xxhash.h>

/* Different for each request of any node and incarnation. */
static uint64_t make_id(struct settings_agreement *agreement)
{
    uint64_t name[2] = {agreement->options.incarnation, ++agreement->last_id};
    uint64_t seed = XXH3_64bits(agreement->options.self.bytes, NODE_ID_SIZE);
    return XXH3_64bits_withSeed(name, sizeof(name), seed);
}

int settings_agreement_request(struct settings_agreement *agreement,
                               const struct setting_edit *edits, size_t count,
                               struct settings_number after, uint64_t until_ms, uint64_t *id)
{
    struct settings *tried = NULL;
    if (agreement->view == NULL) {
        return TORC_EAGAIN;
    }
    /* Refuse at once what cannot work. The leader decides, by the set that it has then. */
    int result =
        settings_change(agreement->settings, agreement->settings->number, 0, edits, count, &tried);
    settings_release(tried);
    struct settings_request *request = result == TORC_OK ? calloc(1, sizeof(*request)) : NULL;
    if (request == NULL) {
        return result == TORC_OK ? TORC_ENOMEM : result;
    }
    setting_edits_encode(edits, count, &request->edits);
    if (request->edits.failed) {
        free(request);
        return TORC_ENOMEM;
    }
    request->id = *id = make_id(agreement);
    request->since = agreement->settings->change_count;
    request->after = after;
    request->until_ms = until_ms;
    *agreement->requests_tail = request;
    agreement->requests_tail = &request->next;
    settings_requests_step(agreement);
    settings_lead_step(agreement);
    return TORC_OK;
}

static void send(struct settings_agreement *agreement, struct settings_request *request,
                 const struct node_id *leader)
{
    uint64_t left_ms = request->until_ms - agreement->now_ms;
    struct settings_wire wire = settings_wire_begin(agreement, SETTINGS_REQUEST);
    wire.id = request->id;
    wire.since = request->since;
    wire.number = request->after;
    wire.left_ms = left_ms < UINT32_MAX ? (uint32_t)left_ms : UINT32_MAX;
    wire.edits = buf_bytes(&request->edits);
    request->send_at_ms =
        agreement->now_ms + SETTINGS_REPEAT_MS + buf_size(&request->edits) / SETTINGS_BYTES_PER_MS;
    request->sent = true;
    if (node_id_equal(leader, &agreement->options.self)) {
        settings_lead_order(agreement, &wire);
    } else {
        request->elsewhere = true;
        settings_send(agreement, leader, &wire);
    }
}

static void give_up(struct settings_agreement *agreement, struct settings_request *request)
{
    bool untried =
        !request->sent || (!request->elsewhere && settings_lead_withdraw(agreement, request->id));
    request->outcome = untried ? SETTINGS_UNTRIED : SETTINGS_UNCERTAIN;
}

void settings_requests_step(struct settings_agreement *agreement)
{
    const struct view_node *leader = settings_leader(agreement->view);
    for (struct settings_request *request = agreement->requests; request != NULL;
         request = request->next) {
        if (request->outcome != SETTINGS_PENDING) {
            continue;
        }
        if (agreement->now_ms >= request->until_ms) {
            give_up(agreement, request);
        } else if (leader != NULL && agreement->connected &&
                   agreement->now_ms >= request->send_at_ms) {
            send(agreement, request, &leader->id);
        }
    }
}

void settings_requests_again(struct settings_agreement *agreement)
{
    for (struct settings_request *request = agreement->requests; request != NULL;
         request = request->next) {
        request->send_at_ms = 0;
    }
}

void settings_requests_resolve(struct settings_agreement *agreement, uint64_t id,
                               enum settings_outcome outcome)
{
    for (struct settings_request *request = agreement->requests; request != NULL;
         request = request->next) {
        if (request->id == id && request->outcome == SETTINGS_PENDING) {
            request->outcome = outcome;
        }
    }
}

bool settings_agreement_outcome(struct settings_agreement *agreement, uint64_t *id,
                                enum settings_outcome *outcome)
{
    struct settings_request **at = &agreement->requests;
    while (*at != NULL && (*at)->outcome == SETTINGS_PENDING) {
        at = &(*at)->next;
    }
    struct settings_request *request = *at;
    if (request == NULL) {
        return false;
    }
    *id = request->id;
    *outcome = request->outcome;
    *at = request->next;
    agreement->requests_tail = request->next == NULL ? at : agreement->requests_tail;
    buf_deinit(&request->edits);
    free(request);
    return true;
}

void settings_requests_deinit(struct settings_agreement *agreement)
{
    while (agreement->requests != NULL) {
        struct settings_request *request = agreement->requests;
        agreement->requests = request->next;
        buf_deinit(&request->edits);
        free(request);
    }
}
