#include "ring/diagnosis/rebuild_outlook.h"

#include "ring/diagnosis/rules.h"
#include "ring/view/naming.h"

#include <stdio.h>
#include <string.h>

#define MIB (UINT64_C(1) << 20)
#define HOUR_S UINT64_C(3600)
#define PHRASE_SIZE 160

static const struct {
    const char *name;   /* in INFO */
    const char *reason; /* NULL = it has figures */
    const char *step;   /* NULL = that of the rule */
} states[REBUILD_STATE_COUNT] = {
    [REBUILD_NOT_NEEDED] = {"not-needed", "", NULL},
    [REBUILD_EARLY] = {"early", "", NULL},
    [REBUILD_BY_OPTION] = {"by-option", "--replace-after is set so", NULL},
    [REBUILD_STOPPED] = {"stopped", "it was stopped in order", NULL},
    [REBUILD_LAST_COPY] = {"last-copy", "", "Bring the node back"},
    [REBUILD_OTHER_FAULT] = {"other-fault", "another node is down, syncing or stopping", NULL},
    [REBUILD_TOO_FEW_NODES] = {"too-few-nodes", "too few nodes are left for all copies",
                               "Bring the node back, or add a node"},
    [REBUILD_PINNED] = {"pinned", "a pin names it", NULL},
    [REBUILD_UNHEARD] = {"unheard", "the voters have not heard it since they started", NULL},
    [REBUILD_OTHER_SHARE] = {"other-share",
                             "it would not get its share back, by its --weight and "
                             "--auto-rebalance",
                             NULL},
    [REBUILD_KEYS_KEPT] = {"keys-kept", NULL,
                           "Bring the node back, add a node, raise --memory or delete keys"},
    [REBUILD_WOULD_EVICT] = {"would-evict", NULL,
                             "Bring the node back. More --memory at the others ends the wait too"},
    [REBUILD_ROOM_UNKNOWN] = {"room-unknown", "a node has not told how much room it has", NULL},
    [REBUILD_NEVER] = {"never", "--replace-after is 0", NULL},
    [REBUILD_NEEDS_OPERATOR] = {"needs-operator", "its data files are needed", NULL},
    [REBUILD_MACHINE_FULL] = {"machine-full", NULL,
                              "Bring the node back, add a node, or delete keys. With --memory, "
                              "the other nodes may evict keys instead"},
};

/* ---- in INFO ---- */

void rebuild_fill_info(const struct rebuild *rebuild, struct node_info *info)
{
    struct info_rebuild *told = &info->rebuild;
    (void)snprintf(told->state, sizeof(told->state), "%s", states[rebuild->state].name);
    (void)snprintf(told->node, sizeof(told->node), "%s", naming_short_id(&rebuild->absent).text);
    (void)snprintf(told->lacking_node, sizeof(told->lacking_node), "%s",
                   naming_short_id(&rebuild->lacking_node).text);
    told->seconds =
        rebuild_comes_by_itself(rebuild->state) ? (rebuild->left_ms + 999) / 1000 : INFO_UNKNOWN;
    told->lacking_bytes = rebuild->lacking_bytes;
}

void rebuild_write_info(const struct rebuild *rebuild, struct buf *out)
{
    if (rebuild->state == REBUILD_NOT_NEEDED) {
        return;
    }
    struct node_info info;
    rebuild_fill_info(rebuild, &info);
    const struct info_rebuild *told = &info.rebuild;
    buf_append_format(out, "rebuild_state:%s\r\nrebuild_node:%s\r\n", told->state, told->node);
    if (told->seconds != INFO_UNKNOWN) {
        buf_append_format(out, "rebuild_in_seconds:%llu\r\n", (unsigned long long)told->seconds);
    }
    if (told->lacking_bytes > 0) {
        buf_append_format(out, "rebuild_lacking_node:%s\r\nrebuild_lacking_bytes:%llu\r\n",
                          told->lacking_node, (unsigned long long)told->lacking_bytes);
    }
}

/* ---- the finding ---- */

struct outlook {
    enum rebuild_state state;
    size_t node;                     /* in view->nodes */
    const struct info_rebuild *told; /* borrowed */
};

static enum rebuild_state state_of(const char *name)
{
    for (int state = 0; state < REBUILD_STATE_COUNT; state++) {
        if (strcmp(name, states[state].name) == 0) {
            return (enum rebuild_state)state;
        }
    }
    return REBUILD_NOT_NEEDED;
}

/* Any voter may propose the change, so the one that expects it first is right. */
static struct outlook find_outlook(const struct summary *summary)
{
    const struct view *view = summary->view;
    struct outlook found = {0};
    for (size_t i = 0; i < view->node_count && summary->has_majority && !view->changing; i++) {
        const struct info_rebuild *told = &summary->nodes[i].info.rebuild;
        struct outlook outlook = {.state = state_of(told->state), .told = told};
        if (outlook.state != REBUILD_NOT_NEEDED && view->nodes[i].status != NODE_DOWN &&
            naming_find(view, bytes_of(told->node), &outlook.node) == 1 &&
            view->nodes[outlook.node].status == NODE_DOWN &&
            (found.told == NULL || told->seconds < found.told->seconds)) {
            found = outlook;
        }
    }
    return found;
}

static void write_time(uint64_t seconds, char out[PHRASE_SIZE])
{
    if (seconds == 0) {
        (void)snprintf(out, PHRASE_SIZE, "as soon as the other nodes can take them");
    } else if (seconds < 120) {
        (void)snprintf(out, PHRASE_SIZE, "in %llu s", (unsigned long long)seconds);
    } else if (seconds < 3 * HOUR_S) {
        (void)snprintf(out, PHRASE_SIZE, "in %llu min", (unsigned long long)(seconds + 30) / 60);
    } else {
        (void)snprintf(out, PHRASE_SIZE, "in %llu h",
                       (unsigned long long)(seconds + HOUR_S / 2) / HOUR_S);
    }
}

static void write_reason(const struct outlook *outlook, char out[PHRASE_SIZE])
{
    const char *lacking_node = outlook->told->lacking_node;
    const unsigned long long mebibytes =
        (info_or_zero(outlook->told->lacking_bytes) + MIB - 1) / MIB;
    if (outlook->state == REBUILD_WOULD_EVICT) {
        (void)snprintf(out, PHRASE_SIZE, "node %s lacks %llu MiB to hold them without evicting",
                       lacking_node, mebibytes);
    } else if (outlook->state == REBUILD_KEYS_KEPT) {
        (void)snprintf(out, PHRASE_SIZE, "node %s lacks %llu MiB for keys that it may not evict",
                       lacking_node, mebibytes);
    } else if (outlook->state == REBUILD_MACHINE_FULL) {
        (void)snprintf(out, PHRASE_SIZE,
                       "node %s has no --memory, and its machine lacks %llu MiB for them",
                       lacking_node, mebibytes);
    } else {
        (void)snprintf(out, PHRASE_SIZE, "%s", states[outlook->state].reason);
    }
}

static void explain(const struct summary *summary, const struct outlook *outlook,
                    struct findings *out)
{
    const struct node_label node = naming_label(&summary->view->nodes[outlook->node]);
    char time[PHRASE_SIZE];
    char reason[PHRASE_SIZE];
    write_time(outlook->told->seconds, time);
    write_reason(outlook, reason);
    struct finding *finding = NULL;
    if (!rebuild_comes_by_itself(outlook->state)) {
        finding = findings_add(out, "the copies of %s will not be rebuilt, because %s", node.text,
                               reason);
    } else if (outlook->state == REBUILD_LAST_COPY) {
        finding = findings_add(out, "%s has the last copy of some slots, which will begin empty %s",
                               node.text, time);
    } else if (outlook->state == REBUILD_EARLY || outlook->told->seconds == 0) {
        finding = findings_add(out, "the copies of %s will be rebuilt %s", node.text, time);
    } else {
        finding = findings_add(out, "the copies of %s will be rebuilt %s; they wait because %s",
                               node.text, time, reason);
    }
    finding->node = (int)outlook->node;
    if (states[outlook->state].step != NULL) {
        finding_step(finding, "%s", states[outlook->state].step);
    }
}

void rebuild_explain_early(const struct summary *summary, struct findings *out)
{
    const struct outlook outlook = find_outlook(summary);
    if (outlook.state == REBUILD_EARLY) {
        explain(summary, &outlook, out);
    }
}

void rebuild_explain_late(const struct summary *summary, struct findings *out)
{
    const struct outlook outlook = find_outlook(summary);
    if (outlook.state != REBUILD_EARLY && rebuild_comes_by_itself(outlook.state)) {
        explain(summary, &outlook, out);
    }
}

void rebuild_explain_blocked(const struct summary *summary, struct findings *out)
{
    const struct outlook outlook = find_outlook(summary);
    if (outlook.state != REBUILD_NOT_NEEDED && !rebuild_comes_by_itself(outlook.state)) {
        explain(summary, &outlook, out);
    }
}
