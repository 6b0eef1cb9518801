/* Lines "tenant NAME --db N --prefix TEXT --evict RULE --limit SIZE" of a config file. Pure. */
#ifndef TORC_NODE_CONFIG_TENANT_LINE_H
#define TORC_NODE_CONFIG_TENANT_LINE_H

#include "ring/settings/tenants.h"

/* Reads what follows the word "tenant". *out borrows from the text. False: see `why`. */
bool tenant_line_read(struct tenant *out, struct bytes text, char why[TENANTS_WHY_SIZE]);

#endif
