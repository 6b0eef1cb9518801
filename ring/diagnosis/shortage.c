#include "ring/diagnosis/shortage.h"

#include "base/text.h"
#include "ring/diagnosis/rules.h"
#include "ring/view/naming.h"

#include <stdio.h>
#include <string.h>

#define LACKS "node %s lacks %llu bytes of memory for new copies"

/* ---- in INFO ---- */

void shortage_fill_info(const struct shortage *shortage, struct node_info *info)
{
    info->lacking_bytes = shortage->bytes;
    (void)snprintf(info->lacking_node, sizeof(info->lacking_node), "%s",
                   naming_short_id(&shortage->node).text);
    info->lacking_slot = shortage->has_slot ? shortage->slot : INFO_UNKNOWN;
    info->lacking_cure[0] = '\0';
    for (size_t rank = 0; rank < shortage->cure.owner_count; rank++) {
        const size_t used = strlen(info->lacking_cure);
        (void)snprintf(info->lacking_cure + used, sizeof(info->lacking_cure) - used, "%s%s",
                       rank > 0 ? "," : "", naming_short_id(&shortage->cure.owners[rank]).text);
    }
}

void shortage_write_info(const struct shortage *shortage, struct buf *out)
{
    struct node_info info;
    shortage_fill_info(shortage, &info);
    buf_append_format(out, "memory_lacking_bytes:%llu\r\n", (unsigned long long)shortage->bytes);
    if (shortage->bytes > 0) {
        buf_append_format(out, "memory_lacking_node:%s\r\n", info.lacking_node);
    }
    if (shortage->has_slot) {
        buf_append_format(out, "memory_lacking_slot:%u\r\n", shortage->slot);
    }
    if (shortage->cure.owner_count > 0) {
        buf_append_format(out, "memory_lacking_cure:%s\r\n", info.lacking_cure);
    }
}

/* ---- a change that stalls ---- */

struct stall {
    size_t node;
    uint32_t slots; /* that have yet to move to the node; 0 = the change does not stall */
    uint16_t largest;
};

/* As the slot's primary tells it. Of the slots without a figure, a kept key group is the likeliest
 * to be large. */
static uint64_t rank_by_size(const struct summary *summary, uint16_t slot, size_t primary)
{
    const struct large_slot *large =
        large_slots_find(&summary->nodes[primary].info.large_slots, slot);
    return large != NULL ? large->bytes : key_groups_use_slot(summary->view->groups, slot, true);
}

static struct stall count_awaited_slots(const struct summary *summary, size_t node)
{
    const struct view *view = summary->view;
    struct stall stall = {.node = node};
    uint64_t most = 0;
    for (uint32_t i = 0; i < SLOT_COUNT; i++) {
        const uint16_t slot = (uint16_t)i;
        uint16_t owners[COPIES_MAX];
        uint16_t targets[COPIES_MAX];
        const size_t count = view_owners(view, slot, owners);
        if (view_slot_moved(view, slot) || count == 0 || view_list_has(owners, count, (int)node) ||
            !view_list_has(targets, view_owners_target(view, slot, targets), (int)node)) {
            continue;
        }
        const uint64_t rank = rank_by_size(summary, slot, owners[0]);
        if (stall.slots++ == 0 || rank > most) {
            most = rank;
            stall.largest = slot;
        }
    }
    return stall;
}

/* During a change, a node reports only its own shortage. */
static struct stall find_stall(const struct summary *summary)
{
    const struct view *view = summary->view;
    struct stall stall = {0};
    for (size_t i = 0; i < view->node_count && view->changing && stall.slots == 0; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        if (info_is_above(info->lacking_bytes, 0) &&
            strcmp(info->lacking_node, naming_short_id(&view->nodes[i].id).text) == 0) {
            stall = count_awaited_slots(summary, i);
        }
    }
    return stall;
}

bool shortage_stalls_change(const struct summary *summary)
{
    return find_stall(summary).slots > 0;
}

/* A cancelled change begins again if it replaces a node, or if a node stops or removes itself. */
static bool cancel_helps(const struct view *view)
{
    bool helps = !view->turned_back;
    for (size_t i = 0; i < view->node_count && helps; i++) {
        const struct view_node *node = &view->nodes[i];
        const bool loses_share = node->weight_current > 0 && node->weight_target == 0;
        helps =
            !loses_share || (node->status == NODE_UP && !node->leaving && node->weight_asked > 0);
    }
    return helps;
}

static void explain_stall(const struct summary *summary, struct stall stall, struct findings *out)
{
    const struct node_info *info = &summary->nodes[stall.node].info;
    char others[48] = "";
    if (stall.slots > 1) {
        (void)snprintf(others, sizeof(others), " and %u more", stall.slots - 1);
    }
    struct finding *finding =
        findings_add(out, LACKS ", so the ring change stalls at %s%s", info->lacking_node,
                     (unsigned long long)info->lacking_bytes,
                     naming_slot(summary->view, stall.largest).text, others);
    finding_step(finding,
                 "Raise that node's --memory, which CONFIG SET does at once, or delete keys%s. "
                 "No node can join, and no other change can begin, until this one has ended",
                 cancel_helps(summary->view) ? ", or run `torc-ring cancel`" : "");
}

/* ---- a change that is held back ---- */

/* Appends nothing unless the view has all nodes of the cure. */
static void write_move_command(const struct view *view, const struct node_info *info,
                               struct buf *out)
{
    size_t owners[COPIES_MAX];
    size_t count = 0;
    for (struct bytes names = bytes_of(info->lacking_cure); names.size > 0; count++) {
        if (count == COPIES_MAX ||
            naming_find(view, text_take_until(&names, ','), &owners[count]) != 1) {
            return;
        }
    }
    if (count > 0) {
        advice_begin_command(out, advice_node_to_ask(view));
        buf_append_format(out, " move slot %u", (unsigned)info->lacking_slot);
    }
    for (size_t rank = 0; rank < count; rank++) {
        buf_append_format(out, " %s", naming_short_id(&view->nodes[owners[rank]].id).text);
    }
}

static void explain_slot(const struct summary *summary, const struct node_info *info,
                         struct findings *out)
{
    struct finding *finding =
        findings_add(out, LACKS ": %s does not fit there, so the ring change does not begin",
                     info->lacking_node, (unsigned long long)info->lacking_bytes,
                     naming_slot(summary->view, (uint16_t)info->lacking_slot).text);
    write_move_command(summary->view, info, &finding->command);
    finding_step(finding, buf_size(&finding->command) > 0
                              ? "Raise that node's --memory, or pin the slot, so that it fits"
                              : "Raise that node's --memory, or delete keys of that slot");
}

void shortage_explain(const struct summary *summary, struct findings *out)
{
    const struct stall stall = find_stall(summary);
    if (stall.slots > 0) {
        explain_stall(summary, stall, out);
        return;
    }
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        if (!info_is_above(info->lacking_bytes, 0)) {
            continue;
        }
        if (info->lacking_slot >= SLOT_COUNT) {
            findings_add(out, LACKS, info->lacking_node, (unsigned long long)info->lacking_bytes);
        } else if (!summary->view->changing) {
            explain_slot(summary, info, out);
        }
        return;
    }
}
