/*
 * The rules of the diagnosis. Each looks at a summary, and may add findings. Pure.
 *
 * To add a finding, write a function, and give it a row in one of the four tables. Its place there
 * is its rank. If it needs a new fact, add a field to INFO and to struct node_info. Any fact may be
 * unknown: the node may be silent or of an older release, and the log does not ask other nodes.
 */
#ifndef TORC_RING_DIAGNOSIS_RULES_H
#define TORC_RING_DIAGNOSIS_RULES_H

#include "ring/diagnosis/summary.h"

struct rule {
    const char *kind; /* NULL ends a table. `status --json` shows it, so it never changes */
    enum severity severity;
    /* A rule has one of these two. The second is called for each node. */
    void (*of_cluster)(const struct summary *summary, struct findings *out);
    void (*of_node)(const struct summary *summary, size_t index, struct findings *out);
    const char *step; /* unless the rule calls finding_step */
    /* After a few findings the rest are only counted: "4 more are down". NULL = all are listed. */
    const char *of_the_rest;
};

/* In the order of their ranks. */
extern const struct rule reach_rules[];  /* why nodes that run cannot be reached */
extern const struct rule outage_rules[]; /* why slots are not served */
extern const struct rule fault_rules[];  /* what else is wrong */
extern const struct rule notice_rules[]; /* what is worth knowing */

/* Runs all rules, and replaces summary->findings. 0 or TORC_ENOMEM. */
int rules_apply(struct summary *summary) TORC_MUST_USE;

/* ---- for the rules. The finding is borrowed until the next one is added; never NULL ---- */

struct finding *findings_add(struct findings *out, const char *format, ...) TORC_PRINTF(2, 3);
/* The text follows the node's id and address. */
struct finding *findings_add_node(struct findings *out, const struct summary *summary, size_t index,
                                  const char *format, ...) TORC_PRINTF(4, 5);
/* The text is "N slots wait for `what`node ..., which `why`". */
struct finding *findings_add_wait(struct findings *out, const struct summary *summary, size_t index,
                                  uint32_t slots, const char *what, const char *why);
void finding_step(struct finding *finding, const char *format, ...) TORC_PRINTF(2, 3);

static inline bool info_is_above(uint64_t number, uint64_t limit)
{
    return number != INFO_UNKNOWN && number > limit;
}

static inline bool info_has_given_flash_up(const struct node_info *info)
{
    return info->flash_size == INFO_UNKNOWN && info_is_above(info->flash_step_downs, 0);
}

/* How much a counter of struct node_info has grown per second since summary->earlier; 0 if that is
 * not known. */
double summary_rate(const struct summary *summary, size_t index, size_t offset);
#define SUMMARY_RATE(summary, index, field)                                                        \
    summary_rate((summary), (index), offsetof(struct node_info, field))

#endif
