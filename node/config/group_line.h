/* Lines "group NAME PREFIX ... [--keep]" of a config file. Pure. */
#ifndef TORC_NODE_CONFIG_GROUP_LINE_H
#define TORC_NODE_CONFIG_GROUP_LINE_H

#include "node/config/config_words.h"
#include "ring/settings/typed_prefixes.h"

/* Its parts borrow from the text, and from each other. */
struct group_line {
    struct group_proposal proposal;
    struct config_words line;
    struct typed_prefixes typed;
    struct bytes prefixes[GROUP_PREFIXES_MAX];
    struct read_prefixes read;
};

/* Reads what follows the word "group". False: `why` says what is wrong. */
bool group_line_read(struct group_line *out, struct bytes text, char why[GROUPS_WHY_SIZE]);

#endif
