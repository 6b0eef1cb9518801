/*
 * Describes a change of a JSON document as a list of *edits*. An edit replaces a range of offsets
 * inside one string, array or object. A command collects its edits from the unchanged document, and
 * json.h then applies them. The same bytes are the effect for replicas and for the disk, and they
 * are also the format of pieces and of undo notes: see docs/internals/protocol.md, "JSON". Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_EDITS_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_EDITS_H

#include "base/codec.h"
#include "node/store/types/json/json_value.h"

#define JSON_EDIT_HEAD_SIZE 17u /* bytes of an encoded edit, without its text */

struct json_edit {
    uint32_t offset;
    uint32_t removed; /* size of the range */
    uint32_t added;   /* size of what takes its place */
    uint8_t depth;    /* of the entries or bytes in the range; 0: the edit replaces the root */
    /* A string, array or object whose body is put in; empty if nothing is. At depth 0: the root. */
    struct bytes text;
};

/* False at the end, or if the bytes are malformed: see edits->failed. */
bool json_edit_read(struct reader *edits, struct json_edit *out);
/* Appends an edit whose text holds the body of `parent` from offset `from` up to `to`. Sets the
 * edit's offset, depth and `added` to match. */
void json_edit_write_range(struct buf *out, struct json_value parent, uint32_t from, uint32_t to,
                           uint32_t removed);
/* Appends an edit that inserts a value where it is, with its name, but leaves a string, array or
 * object empty. Returns the offset after what the edit inserts. */
uint32_t json_edit_write_start(struct buf *out, struct json_value value);

/* Valid JSON text. For json_edits_insert it may be several values with commas between them. */
struct json_text {
    struct bytes text;
    uint32_t size;   /* the sum of json_size */
    uint32_t height; /* see struct json_document */
};

/* Zeroed = no edits. */
struct json_edits {
    struct buf encoded;
    size_t count;
    bool is_too_deep; /* an edit would exceed JSON_DEPTH_MAX */
    int64_t growth;   /* of the document's size; set by json_edits_finish */
};

/* All values must be of one document. Out of memory shows in json_edits_finish. */
void json_edits_replace(struct json_edits *edits, struct json_value old, struct json_text new);
void json_edits_replace_number(struct json_edits *edits, struct json_value old,
                               struct json_number new);
/* Removes the children of `parent` from index `from` up to index `to`, which may be beyond the end.
 */
void json_edits_remove(struct json_edits *edits, struct json_value parent, size_t from, size_t to);
void json_edits_delete(struct json_edits *edits, struct json_value child);
/* Inserts elements before the element with that index, or at the array's end. */
void json_edits_insert(struct json_edits *edits, struct json_value array, size_t index,
                       struct json_text elements);
/* The object must have no member of that name. */
void json_edits_add_member(struct json_edits *edits, struct json_value object, struct bytes name,
                           struct json_text value);
void json_edits_append_string(struct json_edits *edits, struct json_value string,
                              struct json_text suffix);

/* Orders the edits from the document's end to its beginning, so that no edit moves the offsets of a
 * later one. Drops an edit that repeats another, or that lies inside a removed range. 0 or
 * TORC_ENOMEM. */
int json_edits_finish(struct json_edits *edits) TORC_MUST_USE;
void json_edits_deinit(struct json_edits *edits);

#endif
