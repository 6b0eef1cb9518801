#include "ring/membership/trouble.h"

#include <assert.h>
#include <stdio.h>

#define EVIDENCE_SIZE 80
#define OUTCOME_SIZE 200

static const struct {
    const char *name;
    const char *is, *was;
    const char *advice;
} kinds[] = {
    [TROUBLE_NONE] = {"none", "", "", ""},
    [TROUBLE_SLOW] = {"slow", "is slow", "was slow",
                      "Check its link and its CPU: `torc-ring links` shows the delays"},
    [TROUBLE_SLOW_DISK] = {"slow-disk", "has a slow disk", "had a slow disk",
                           "Check its disk, and what else uses that disk"},
    [TROUBLE_UNREACHABLE] = {"unreachable", "is unreachable", "was unreachable",
                             "Check the MTU of its link, whether its bus port is open for TCP, and "
                             "whether its /healthz says that it is stuck"},
    [TROUBLE_UNSTABLE] = {"unstable", "is unstable", "was unstable",
                          "Check its machine for pauses, swapping and packet loss"},
};

enum trouble_stage trouble_stage(const struct view_node *node)
{
    if (!node->trouble.set_aside) {
        return node->trouble.kind == TROUBLE_NONE ? STAGE_WELL : STAGE_NAMED;
    }
    return node->status == NODE_DOWN ? STAGE_EXCLUDED : STAGE_SET_ASIDE;
}

const char *trouble_kind_name(const struct trouble *trouble)
{
    assert(trouble->kind < sizeof(kinds) / sizeof(kinds[0]));
    return kinds[trouble->kind].name;
}

const char *trouble_advice(const struct trouble *trouble)
{
    assert(trouble->kind < sizeof(kinds) / sizeof(kinds[0]));
    return kinds[trouble->kind].advice;
}

/* The figures are from when the trouble began, hence the past tense. */
static void write_evidence(const struct trouble *trouble, char out[EVIDENCE_SIZE])
{
    const char *nodes = trouble->witnesses == 1 ? "node" : "nodes";
    if (trouble->kind == TROUBLE_UNSTABLE) {
        (void)snprintf(out, EVIDENCE_SIZE, "it went down again soon after it had returned");
    } else if (trouble->kind == TROUBLE_UNREACHABLE) {
        (void)snprintf(out, EVIDENCE_SIZE, "it failed the probes of %u %s", trouble->witnesses,
                       nodes);
    } else if (trouble->wait_ms == 0) {
        (void)snprintf(out, EVIDENCE_SIZE, "%u %s waited much longer for it than usual",
                       trouble->witnesses, nodes);
    } else {
        (void)snprintf(out, EVIDENCE_SIZE, "%u %s waited %u ms for it, and used to wait %u ms",
                       trouble->witnesses, nodes, trouble->wait_ms, trouble->usual_ms);
    }
}

static const char *why_copies_are_needed(struct set_aside_policy policy)
{
    if (policy.never_excludes) {
        return "--slow-node-exclude is no";
    }
    if (policy.min_replicas > 0) {
        return "--min-replicas-to-write needs its copies";
    }
    return "the cluster keeps keys from eviction, and they would have only one copy";
}

bool trouble_slows_writes(const struct view *view, size_t index, struct set_aside_policy policy)
{
    const struct view_node *node = &view->nodes[index];
    return trouble_stage(node) == STAGE_SET_ASIDE && node->weight_target > 0 &&
           set_aside_limit(view, NULL, policy, index) == LIMIT_COPIES_NEEDED;
}

/* Why the cluster cannot do without the node; NULL if the view shows no reason. */
static const char *why_needed(const struct view *view, size_t index, struct set_aside_policy policy,
                              bool needs_replicas)
{
    const enum set_aside_limit limit = set_aside_limit(view, NULL, policy, index);
    if (view->nodes[index].leaving && limit <= LIMIT_OTHER_FAULT) {
        return "it is leaving";
    }
    switch (limit) {
    case LIMIT_NONE: break;
    case LIMIT_COPIES_NEEDED:
        return needs_replicas && view->nodes[index].weight_current > 0
                   ? why_copies_are_needed(policy)
                   : NULL;
    case LIMIT_OTHER_FAULT: return "another node is down, syncing, leaving or set aside";
    case LIMIT_TWO_NODES: return "fewer than two other nodes have slots";
    case LIMIT_ONE_COPY: return "slots have only one copy";
    case LIMIT_ONLY_REPORTS: return "--slow-node-ms is 0";
    }
    return NULL;
}

static void write_outcome(const struct view *view, size_t index, struct set_aside_policy policy,
                          char out[OUTCOME_SIZE])
{
    const struct view_node *node = &view->nodes[index];
    const struct trouble *trouble = &node->trouble;
    /* An unreachable node cannot hand its slots over, so it is excluded or left alone. */
    const char *why =
        why_needed(view, index, policy, trouble->set_aside || trouble->kind == TROUBLE_UNREACHABLE);
    if (trouble_is_excluded(node)) {
        (void)snprintf(out, OUTCOME_SIZE,
                       "It is excluded, and returns when it has been well for %u s",
                       trouble->return_after_s);
    } else if (trouble->set_aside) {
        (void)snprintf(out, OUTCOME_SIZE,
                       "It is set aside, and leads no slots until it has been well for %u s%s%s",
                       trouble->return_after_s, why == NULL ? "" : ". It is not excluded, because ",
                       why == NULL ? "" : why);
    } else if (node->status != NODE_UP) {
        (void)snprintf(out, OUTCOME_SIZE, "It is %s",
                       node->status == NODE_DOWN ? "down now" : "being refilled");
    } else {
        (void)snprintf(out, OUTCOME_SIZE, "It is not set aside%s%s",
                       why == NULL ? "" : ", because ", why == NULL ? "" : why);
    }
}

const char *trouble_describe(const struct view *view, size_t index, struct set_aside_policy policy,
                             char out[TROUBLE_TEXT_SIZE])
{
    const struct view_node *node = &view->nodes[index];
    const struct trouble *trouble = &node->trouble;
    assert(trouble->kind != TROUBLE_NONE);
    assert(trouble->kind < sizeof(kinds) / sizeof(kinds[0]));
    char evidence[EVIDENCE_SIZE];
    char outcome[OUTCOME_SIZE];
    write_evidence(trouble, evidence);
    write_outcome(view, index, policy, outcome);
    const bool lasts = node->status == NODE_UP || trouble->set_aside;
    (void)snprintf(out, TROUBLE_TEXT_SIZE, "%s: %s. %s",
                   lasts ? kinds[trouble->kind].is : kinds[trouble->kind].was, evidence, outcome);
    return out;
}

enum trouble_news trouble_news(const struct view *before, const struct view *view, size_t index)
{
    const struct view_node *node = &view->nodes[index];
    const int earlier = view_find(before, &node->id);
    const enum trouble_stage stage = trouble_stage(node);
    if (earlier < 0 || before->nodes[earlier].incarnation != node->incarnation) {
        return stage == STAGE_WELL ? NEWS_NONE : NEWS_WORSE;
    }
    const struct view_node *was = &before->nodes[earlier];
    /* Without an accusation, a view in which the node is down lies in between. */
    if (was->status == NODE_UP && node->status == NODE_SYNCING &&
        view->epoch == before->epoch + 1) {
        return NEWS_GIVES_WAY;
    }
    if (stage == trouble_stage(was)) {
        return NEWS_NONE;
    }
    if (node->status == NODE_DOWN && stage != STAGE_EXCLUDED) {
        return trouble_is_excluded(was) ? NEWS_SILENT : NEWS_NONE;
    }
    if (stage == STAGE_WELL) {
        return NEWS_WELL;
    }
    return stage == STAGE_NAMED && was->trouble.set_aside ? NEWS_LET_BACK : NEWS_WORSE;
}
