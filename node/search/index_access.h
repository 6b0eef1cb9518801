/* Decides whether a user may use a search index. An index shows the contents of its keys, so the
 * user needs permission for every key that the index could cover. One thread: the client's worker.
 */
#ifndef TORC_NODE_SEARCH_INDEX_ACCESS_H
#define TORC_NODE_SEARCH_INDEX_ACCESS_H

#include "base/attributes.h"
#include "node/access/selector.h"

#include <stdbool.h>

struct call;
struct schema;

/* False after it has replied NOPERM, and has told ACL LOG. argv[1] must name the index. `needed`:
 * of enum key_permission. */
bool search_permits(struct call *call, const struct schema *schema, unsigned needed) TORC_MUST_USE;

#endif
