#include "client/ring/holdup.h"

#include "client/ring/cells.h"

#include <stdio.h>

/* Votes are counted by the voters that answer: those that are cut off do not. */
static bool has_majority(const struct summary *summary)
{
    const struct view *view = summary->view;
    size_t answering = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        answering += view_is_voter(view, &view->nodes[i].id) && summary->nodes[i].info.answers;
    }
    return answering > view->voter_count / 2;
}

/* What keeps a node from having carried out the view, or NULL. Older nodes do not say whether they
 * have. */
static const char *obstacle(const struct summary *summary, size_t index)
{
    const struct node_info *info = &summary->nodes[index].info;
    if (summary->view->nodes[index].status != NODE_UP) {
        return NULL; /* nobody waits for it before a change */
    }
    if (!info->answers) {
        return "does not answer";
    }
    if (info->carried_out_epoch != INFO_UNKNOWN && info->carried_out_epoch < summary->view->epoch) {
        return "is still taking slots over, or filling its replicas";
    }
    return NULL;
}

bool holdup_describe_shortage(const struct summary *summary, char out[HOLDUP_SIZE])
{
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        if (info->answers && info->lacking_bytes != 0 && info->lacking_bytes != INFO_UNKNOWN) {
            char bytes[CELL_SIZE];
            cells_number(bytes, (double)info->lacking_bytes, 1024);
            (void)snprintf(out, HOLDUP_SIZE, "node %s lacks %.16s bytes of memory for new copies",
                           info->lacking_node, bytes);
            return true;
        }
    }
    return false;
}

void holdup_describe(const struct summary *summary, char out[HOLDUP_SIZE])
{
    out[0] = '\0';
    if (!has_majority(summary)) {
        (void)snprintf(out, HOLDUP_SIZE, "no majority of the voters answers");
        return;
    }
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const char *why = obstacle(summary, i);
        if (why != NULL) {
            char id[ID_WIDTH + 1];
            char address[CELL_SIZE];
            cells_id(id, &summary->view->nodes[i].id);
            cells_address(address, &summary->view->nodes[i], ADDRESS_WIDTH_MAX);
            (void)snprintf(out, HOLDUP_SIZE, "it waits for node %s (%s), which %s", id, address,
                           why);
            return;
        }
    }
    (void)holdup_describe_shortage(summary, out);
}
