/*
 * Building blocks for torc-ring's JSON, on top of jansson. NULL always means out of memory: a
 * function that gets NULL returns NULL. Pure.
 */
#ifndef TORC_CLIENT_RING_JSON_PARTS_H
#define TORC_CLIENT_RING_JSON_PARTS_H

#include "ring/view/view.h"

#include <jansson.h>

/* Appends the element, and returns the array. Takes over both references. */
json_t *json_parts_append(json_t *array, json_t *element);
/* Adds the members of `more` to `object`, and returns `object`. Takes over both references. */
json_t *json_parts_join(json_t *object, json_t *more);
/* A JSON string. A text that is not valid UTF-8 is escaped, as in torc-ring's text output. */
json_t *json_parts_text(const char *bytes);
/* An array of the lines, without their '\n'; they are UTF-8. */
json_t *json_parts_lines(struct bytes lines);
/* id, host, port, direct_port. */
json_t *json_parts_identity(const struct view_node *node);
/* An object with the members slot, primary and replicas. */
json_t *json_parts_place(const struct view *view, uint16_t slot);
/* A weight as people write it. */
json_t *json_parts_weight(uint32_t weight);
/* A count, or null for INFO_UNKNOWN. */
json_t *json_parts_count(uint64_t number);

#endif
