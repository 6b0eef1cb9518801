#include "ring/ring_proposal.h"

#include "base/error.h"
#include "ring/absent.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define FLAG_CANCEL 1
#define NODE_FLAG_REMOVE 1

void ring_proposal_deinit(struct ring_proposal *proposal)
{
    free(proposal->nodes);
    *proposal = (struct ring_proposal){0};
}

int ring_proposal_copy(struct ring_proposal *out, const struct ring_proposal *proposal)
{
    *out = (struct ring_proposal){
        .tag = proposal->tag, .cancel = proposal->cancel, .count = proposal->count};
    if (proposal->count > 0) {
        out->nodes = malloc(proposal->count * sizeof(*out->nodes));
        if (out->nodes == NULL) {
            *out = (struct ring_proposal){0};
            return TORC_ENOMEM;
        }
        memcpy(out->nodes, proposal->nodes, proposal->count * sizeof(*out->nodes));
    }
    return TORC_OK;
}

int ring_proposal_add(struct ring_proposal *proposal, const struct ring_proposal_node *node)
{
    for (size_t i = 0; i < proposal->count; i++) {
        assert(proposal->nodes != NULL);
        if (node_id_equal(&proposal->nodes[i].id, &node->id)) {
            proposal->nodes[i] = *node;
            return TORC_OK;
        }
    }
    if (proposal->count == NODES_MAX) {
        return TORC_ETOOBIG;
    }
    struct ring_proposal_node *nodes =
        realloc(proposal->nodes, (proposal->count + 1) * sizeof(*nodes));
    if (nodes == NULL) {
        return TORC_ENOMEM;
    }
    proposal->nodes = nodes;
    proposal->nodes[proposal->count++] = *node;
    return TORC_OK;
}

static const struct ring_proposal_node *proposed_of(const struct ring_proposal *proposal,
                                                    const struct node_id *id)
{
    for (size_t i = 0; i < proposal->count; i++) {
        if (node_id_equal(&proposal->nodes[i].id, id)) {
            return &proposal->nodes[i];
        }
    }
    return NULL;
}

/* Somebody who is there keeps a weight, or gets one. */
static bool anybody_left(const struct ring_proposal *proposal, const struct view *view)
{
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        const struct ring_proposal_node *proposed = proposed_of(proposal, &node->id);
        uint32_t weight = proposed != NULL ? proposed->weight : node->weight_current;
        if (weight > 0 && node->status != NODE_DOWN && !node->removing) {
            return true;
        }
    }
    return false;
}

int ring_proposal_check(const struct ring_proposal *proposal, const struct view *view)
{
    if (proposal->cancel && !view->changing) {
        return TORC_ENOTFOUND;
    }
    if (proposal->cancel && view->turned_back) {
        return TORC_EEXIST;
    }
    if (!proposal->cancel && view->changing) {
        return TORC_EAGAIN;
    }
    if (proposal->tag != view_ring_tag(view)) {
        return TORC_ESTALE;
    }
    for (size_t i = 0; i < proposal->count; i++) {
        if (view_find(view, &proposal->nodes[i].id) < 0) {
            return TORC_ENOTFOUND;
        }
        if (proposal->nodes[i].weight > WEIGHT_MAX) {
            return TORC_EINVAL;
        }
    }
    return proposal->cancel || anybody_left(proposal, view) ? TORC_OK : TORC_EINVAL;
}

void ring_proposal_apply(const struct ring_proposal *proposal, struct view *next)
{
    for (size_t i = 0; i < proposal->count; i++) {
        int index = view_find(next, &proposal->nodes[i].id);
        if (index < 0) {
            continue;
        }
        struct view_node *node = &next->nodes[index];
        node->weight_target = proposal->nodes[i].weight;
        node->removing = node->removing || proposal->nodes[i].remove;
        /* Nobody waits for what a node holds that is down and shall not come back. */
        node->lost = node->lost || (node->removing && node->status == NODE_DOWN);
    }
    if (!proposal->cancel) {
        absent_lose_shares(next);
    }
    for (size_t i = 0; proposal->cancel && i < next->node_count; i++) {
        struct view_node *node = &next->nodes[i];
        node->removing = view_node_is_given_up(node); /* that stays so */
    }
}

void ring_proposal_write(const struct ring_proposal *proposal, struct buf *out)
{
    write_u64(out, proposal->tag);
    write_u8(out, proposal->cancel ? FLAG_CANCEL : 0);
    write_u16(out, (uint16_t)proposal->count);
    for (size_t i = 0; i < proposal->count; i++) {
        buf_append(out, proposal->nodes[i].id.bytes, NODE_ID_SIZE);
        write_u32(out, proposal->nodes[i].weight);
        write_u8(out, proposal->nodes[i].remove ? NODE_FLAG_REMOVE : 0);
    }
}

int ring_proposal_read(struct reader *reader, struct ring_proposal *out)
{
    *out = (struct ring_proposal){.tag = read_u64(reader)};
    uint8_t flags = read_u8(reader);
    size_t count = read_u16(reader);
    out->cancel = flags == FLAG_CANCEL;
    reader->failed = reader->failed || (flags & ~FLAG_CANCEL) != 0 || count > NODES_MAX;
    for (size_t i = 0; i < count && !reader->failed; i++) {
        struct ring_proposal_node node = {0};
        read_raw(reader, node.id.bytes, NODE_ID_SIZE);
        node.weight = read_u32(reader);
        uint8_t node_flags = read_u8(reader);
        node.remove = node_flags == NODE_FLAG_REMOVE;
        reader->failed = reader->failed || (node_flags & ~NODE_FLAG_REMOVE) != 0 ||
                         node.weight > WEIGHT_MAX || (node.remove && node.weight > 0) ||
                         out->cancel || proposed_of(out, &node.id) != NULL;
        int result = reader->failed ? TORC_OK : ring_proposal_add(out, &node);
        if (result != TORC_OK) {
            return result;
        }
    }
    return TORC_OK;
}
