#include "node/control/health/acks_survey.h"

#include "base/error.h"
#include "node/control/thread/control_request.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/resp/info_text.h"
#include "node/resp/number.h"

#include <assert.h>

#define AGAIN_MS 250

/* Takes a reply to INFO, which has the peer's --acks. */
static void on_info(void *context, struct bytes info)
{
    const struct acks_survey *survey = context;
    struct node *node = survey->thread->node;
    struct node_id id;
    uint64_t incarnation;
    if (info.data == NULL || node_id_parse(&id, info_text_find(info, "node_id")) != TORC_OK ||
        !parse_uint64(info_text_find(info, "incarnation"), &incarnation)) {
        return;
    }
    struct peer *peer = peers_find(node->peers, &id);
    if (peer != NULL && incarnation > peer->acks_incarnation) {
        peer->acks_incarnation = incarnation;
        peer->has_acks_in_sync =
            bytes_equal(info_text_find(info, "acks"), BYTES_LITERAL("in-sync"));
        write_safety_find_early_nodes(node, node->view, survey->thread->peers_of_view);
    }
}

void acks_survey_tick(struct acks_survey *survey, uint64_t now_ms)
{
    struct control_thread *thread = survey->thread;
    assert(control_thread_is_current(thread));
    const struct view *view = thread->node->view;
    if (view == NULL || view->epoch == survey->done_epoch || now_ms < survey->ask_at_ms) {
        return;
    }
    const struct bytes argv[] = {BYTES_LITERAL("info"), BYTES_LITERAL("torc")};
    bool has_asked = false;
    for (size_t i = 0; i < view->node_count; i++) {
        const uint16_t index = thread->peers_of_view[i];
        if (index == PEER_NONE || view->nodes[i].status == NODE_DOWN) {
            continue;
        }
        struct peer *peer = peers_at(thread->node->peers, index);
        if (peer->acks_incarnation < view->nodes[i].incarnation) {
            control_request_send(thread, peer, 2, argv, on_info, survey);
            has_asked = true;
        }
    }
    if (has_asked) {
        survey->ask_at_ms = now_ms + AGAIN_MS;
    } else {
        survey->done_epoch = view->epoch;
    }
}
