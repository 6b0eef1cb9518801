/*
 * The JSON that torc-ring and the HTTP port have in common. NULL means out of memory. Pure.
 */
#ifndef TORC_RING_DIAGNOSIS_JSON_H
#define TORC_RING_DIAGNOSIS_JSON_H

#include "ring/diagnosis/summary.h"

#include <jansson.h>

/* A JSON string. If the bytes are not UTF-8, all but printable ASCII is escaped as \xNN. */
json_t *text_json(struct bytes text);
/* The trouble of view->nodes[index], or null. */
json_t *trouble_json(const struct view *view, size_t index, struct set_aside_policy policy);
/* The pin's {slot, group, nodes, idle, why_idle, moving}, by the view's target ring. */
json_t *pin_json(const struct view *view, const struct pin *pin);
/* An array of pin_json, for the pins of the target ring. */
json_t *pins_json(const struct view *view);
/* An array of {kind, severity, node, text, step, command}. After summary_judge. */
json_t *findings_json(const struct summary *summary);

#endif
