/* Lines "group NAME PREFIX ... [--keep]" of a config file. Pure. */
#ifndef TORC_NODE_CONFIG_GROUP_LINE_H
#define TORC_NODE_CONFIG_GROUP_LINE_H

#include "ring/view/key_groups.h"

struct group_line {
    struct group_proposal proposal; /* borrows from the text, and from `prefixes` */
    struct bytes prefixes[GROUP_PREFIXES_MAX];
};

/* Reads what follows the word "group". False: `why` says what is wrong. */
bool group_line_read(struct group_line *out, struct bytes text, char why[GROUPS_WHY_SIZE]);

#endif
