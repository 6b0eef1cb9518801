/*
 * Says in plain words what the view knows of a node that has turned bad (set_aside.h). The log,
 * torc-ring and the dashboard all use these words. Pure.
 */
#ifndef TORC_RING_TROUBLE_H
#define TORC_RING_TROUBLE_H

#include "ring/membership/set_aside.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>

#define TROUBLE_TEXT_SIZE 320

/* What the cluster has done about a node. The values are those of a metric. */
enum trouble_stage {
    STAGE_WELL = 0,
    STAGE_NAMED = 1,     /* nothing, or it has let the node back */
    STAGE_SET_ASIDE = 2, /* the node leads no slots, but has its copies */
    STAGE_EXCLUDED = 3,  /* the node is down in the view, although it may run */
};

enum trouble_stage trouble_stage(const struct view_node *node);
static inline bool trouble_is_excluded(const struct view_node *node)
{
    return trouble_stage(node) == STAGE_EXCLUDED;
}
/* For a node that is down in the view: "down", or "excluded". */
static inline const char *trouble_down_name(const struct view_node *node)
{
    return trouble_is_excluded(node) ? "excluded" : "down";
}
/* For programs: "slow", "slow-disk", "unreachable", "unstable"; or "none". */
const char *trouble_kind_name(const struct trouble *trouble);

/* Writes the trouble of view->nodes[index], which must have one: the evidence, and what the cluster
 * does about it. The text follows the node's name, as in "is slow: ...", and has no final full
 * stop. `policy` is the voters', as far as the caller knows it. Returns `out`. */
const char *trouble_describe(const struct view *view, size_t index, struct set_aside_policy policy,
                             char out[TROUBLE_TEXT_SIZE]);
/* True if the node is set aside but may not be excluded, so that writes go on waiting for it. */
bool trouble_slows_writes(const struct view *view, size_t index, struct set_aside_policy policy);
/* The operator's next step: a sentence without its full stop. */
const char *trouble_advice(const struct trouble *trouble);

/* What a view has changed for one node, as far as the operator should hear of it. */
enum trouble_news {
    NEWS_NONE,
    NEWS_WORSE,     /* it is named, set aside or excluded */
    NEWS_GIVES_WAY, /* after an accusation it has to sync, but is not excluded */
    NEWS_LET_BACK,  /* it is no longer set aside, but is still named */
    NEWS_WELL,
    NEWS_SILENT, /* it was excluded, and now is simply down */
};
/* `before` is an earlier view; not always the last one. */
enum trouble_news trouble_news(const struct view *before, const struct view *view, size_t index);

#endif
