/*
 * JSON documents as values of keys. json_value.h reads a document, and json_edits.h describes a
 * change. The caller holds the slot's lock.
 *
 *      up to 4 KiB    object { header | key | packed value }
 *      larger         object { header | key | pointer } ──► json_large
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_H

#include "node/store/store.h"
#include "node/store/types/json/json_parse.h"

struct rdb_format;

/* Parsing, writing or freeing so many bytes is one step of work, as call_defer counts. */
#define JSON_STEP_BYTES 32

/* Borrowed until the keyspace changes. */
struct json_value json_root(const struct object *object);
/* The bytes that a value takes in memory, with all values in it. */
size_t json_memory(struct json_value value);

/* Stores a document, and replaces what the key held. The caller still deinits the document. `out`
 * may be NULL. 0 or TORC_ENOMEM (nothing changed). */
int keyspace_json_put(struct keyspace *keys, struct bytes key, uint64_t hash,
                      struct json_document *document, uint64_t expire_at_ms,
                      struct object **out) TORC_MUST_USE;

/*
 * Applies encoded edits in their order, each one wholly or not at all. *applied is the size of the
 * edits that were applied. 0, TORC_ECORRUPT, TORC_ENOMEM.
 *
 * A replica that is being refilled has only the beginning of a document. So an edit that begins
 * after the document's end is skipped, and a range is cut off at that end. An edit of the root
 * creates the key if it is absent. Other edits of an absent key are skipped.
 */
int keyspace_json_edit(struct keyspace *keys, struct bytes key, uint64_t hash, struct bytes edits,
                       size_t *applied) TORC_MUST_USE;
/* The work of counting the children of a value, or of finding one child, in steps. */
uint64_t json_seek_steps(struct json_value value);
/* The work of keyspace_json_edit, in steps. */
uint64_t json_edit_steps(struct json_value root, struct bytes edits);

extern const struct rdb_format json_rdb_format;

#endif
