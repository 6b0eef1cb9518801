/* Lines "tenant NAME --db N --prefix TEXT --evict RULE --limit SIZE" of a config file. Pure. */
#ifndef TORC_NODE_CONFIG_TENANT_LINE_H
#define TORC_NODE_CONFIG_TENANT_LINE_H

#include "node/config/config_words.h"
#include "ring/settings/typed_prefixes.h"

/* Its parts borrow from the text, and from each other. */
struct tenant_line {
    struct tenant tenant;
    struct config_words line;
    struct typed_prefixes typed;
    struct bytes words[TENANT_WORDS_MAX];
    struct read_prefixes read;
};

/* Reads what follows the word "tenant". False: see `why`. */
bool tenant_line_read(struct tenant_line *out, struct bytes text, char why[TENANTS_WHY_SIZE]);

#endif
