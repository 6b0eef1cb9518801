/*
 * How people name a node: messages show the beginning of its id and its address, and every command
 * takes that beginning in place of the id. Pure.
 */
#ifndef TORC_RING_NAMING_H
#define TORC_RING_NAMING_H

#include "ring/view/view.h"

#define NAMING_PREFIX_MIN 4 /* characters of an id, so that a typo does not match a node */
#define NAMING_SHORT_ID_SIZE 8

/* Returned by value, so that `naming_label(node).text` can be an argument of printf. */
struct node_label {
    char text[HOST_SIZE_MAX + 32];
};

struct node_id_text {
    char text[NODE_ID_TEXT_SIZE];
};
struct slot_label {
    char text[GROUP_NAME_SIZE_MAX + 32];
};
struct short_id_text {
    char text[NAMING_SHORT_ID_SIZE + 1];
};

struct node_id_text naming_id(const struct node_id *id);
/* "5a1f03c2". */
struct short_id_text naming_short_id(const struct node_id *id);
/* "10.0.0.1:7001" or "[::1]:7001". */
struct node_label naming_host_port(const char *host, unsigned port);
/* The same, of the node's client port. */
struct node_label naming_address(const struct view_node *node);
/* "node 5a1f03c2 (10.0.0.1:7001)". */
struct node_label naming_label(const struct view_node *node);
/* The name of a key group in the slot, borrowed from the view; NULL = there is none. */
const char *naming_group_in(const struct view *view, uint16_t slot);
/* "slot 5150", or "slot 5150 (key group jobs)". */
struct slot_label naming_slot(const struct view *view, uint16_t slot);
/* The same for a group that the view may not have yet; NULL = the slot has none. */
struct slot_label naming_slot_with_group(uint16_t slot, const char *group);

/* True if `text` is an id, or at least NAMING_PREFIX_MIN characters of one, in either case. */
bool naming_is_id(struct bytes text);
/* Returns how many nodes have an id that begins with `text`, and sets *index to one of them. 0 also
 * unless naming_is_id. */
size_t naming_find(const struct view *view, struct bytes text, size_t *index);

#endif
