/* What key_groups_codec.c needs of key_groups.c. Pure. */
#ifndef TORC_RING_VIEW_KEY_GROUPS_INTERNAL_H
#define TORC_RING_VIEW_KEY_GROUPS_INTERNAL_H

#include "ring/view/key_groups.h"

#define SWEEP "*" /* the name and the text of the prefix that marks a sweep */

bool group_name_is_valid(struct bytes name);
/* Not for the rest, whose text is empty. */
bool group_prefix_is_valid(struct bytes text);
bool group_prefix_is_sweep(const struct group_prefix *prefix);
/* True if the prefixes cannot both be in force. The rest gives way to all other prefixes. */
bool group_prefixes_conflict(struct bytes a, struct bytes b);
/* The order of `prefixes`, for qsort. */
int group_prefixes_compare(const void *a, const void *b);
/* True in the step GROUPS_SWITCH, if only the mark of a sweep is moving. */
bool key_groups_hold_all_keys(const struct key_groups *groups);
/* Empty groups with room for so many prefixes; NULL without memory. */
struct key_groups *key_groups_create(size_t room);
/* Drops prefixes that no longer matter, sorts the others, and computes what follows from them. */
const struct key_groups *key_groups_seal(struct key_groups *groups);

#endif
