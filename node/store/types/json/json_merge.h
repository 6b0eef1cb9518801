/* JSON Merge Patch (RFC 7396), as edits of a document. Pure. */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_MERGE_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_MERGE_H

#include "node/store/types/json/json_edits.h"

/* The most edits that merging the patch into one value can need. */
size_t json_merge_edit_count(struct json_value patch);
/* Adds the edits that merge `patch` into `target`. The time grows with the size of the patch. */
void json_edits_merge(struct json_edits *edits, struct json_value target, struct json_value patch);

/* What merging the patch gives where there is no object yet: the patch without its null members.
 * The text is borrowed from `scratch`, which is emptied first. Out of memory shows in
 * scratch->failed. */
struct json_text json_merge_into_nothing(struct json_value patch, struct buf *scratch);

#endif
