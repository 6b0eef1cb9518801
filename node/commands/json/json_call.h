/*
 * What the JSON commands share. A command finds its document, parses its path and its values, and
 * collects the matches of the path. A write then describes its change as edits of the unchanged
 * document, writes its reply, and applies the edits last. So an error changes nothing.
 *
 * A function that returns false has ended the command: it has replied with an error in place of all
 * that was replied before, or it has deferred the call to a helper.
 */
#ifndef TORC_NODE_COMMANDS_JSON_JSON_CALL_H
#define TORC_NODE_COMMANDS_JSON_JSON_CALL_H

#include "node/commands/common.h"
#include "node/store/types/json/json.h"
#include "node/store/types/json/json_edits.h"
#include "node/store/types/json/json_path.h"
#include "node/store/types/json/json_write.h"

#define JSON_INLINE_MATCHES 4
#define JSON_NO_KEY_ERROR "ERR could not perform this operation on a key that doesn't exist"

/* Must not be moved. */
struct json_call {
    struct call *call;
    size_t savepoint; /* where the reply begins */
    struct json_budget budget;
    uint64_t bytes_spent; /* see json_call_spend_bytes */
    struct bytes key;
    uint64_t hash;
    struct object *object; /* NULL if the key is absent */
    struct bytes path_text;
    struct json_path path;
    bool has_path;
    struct json_value *matches;
    size_t match_count, match_capacity;
    struct json_value inline_matches[JSON_INLINE_MATCHES];
};

void json_call_init(struct json_call *json, struct call *call);
void json_call_deinit(struct json_call *json);

/* ---- ending the command; these return false ---- */

bool json_call_refuse(struct json_call *json, const char *error);
/* "ERR Path '$.a' does not exist", followed by `more`. */
bool json_call_refuse_path(struct json_call *json, const char *more);
bool json_call_refuse_kind(struct json_call *json, enum json_kind expected,
                           struct json_value found);
/* For a result of the store that is not 0. */
bool json_call_fail(struct json_call *json, int result);

/* ---- limits ---- */

/* Counts work that is about to be done. */
bool json_call_spend(struct json_call *json, uint64_t steps) TORC_MUST_USE;
/* Counts the work of writing so many bytes, and waits for the memory. A short path can ask for many
 * times the document's size, so even a read is refused if --memory could never hold the sum. */
bool json_call_spend_bytes(struct json_call *json, uint64_t size) TORC_MUST_USE;

/* ---- arguments ---- */

/* Checks the number of arguments against a maximum, which the table does not have. */
bool json_call_has_at_most(struct json_call *json, size_t argc) TORC_MUST_USE;
/* Finds the document of the key at argument `index`. */
bool json_call_find(struct json_call *json, size_t index) TORC_MUST_USE;
/* Parses the path at argument `index`, in place of an earlier one. Beyond the last argument the
 * path is ".". */
bool json_call_parse_path(struct json_call *json, size_t index) TORC_MUST_USE;
/* *out must be zeroed. The caller deinits it in any case. */
bool json_call_parse_value(struct json_call *json, struct bytes text,
                           struct json_document *out) TORC_MUST_USE;

static inline struct json_text json_text_of(struct bytes text, const struct json_document *parsed)
{
    return (struct json_text){text, json_size(json_document_root(parsed)), parsed->height};
}

/* ---- matches ---- */

enum json_matching { JSON_MATCH_ALL, JSON_MATCH_FIRST, JSON_MATCH_PARENTS };
/* Evaluates the path in the document, and appends to json->matches. */
bool json_call_match(struct json_call *json, enum json_matching matching) TORC_MUST_USE;
/* Sorts the matches in document order. Drops repeated matches, and matches inside other matches. */
void json_call_keep_outermost(struct json_call *json);

/* ---- replies ---- */

/* The name that JSON.TYPE gives. */
const char *json_kind_name(enum json_kind kind);
/* An integer if RESP has it, otherwise a double. */
void json_call_reply_number(struct json_call *json, struct json_number number);
/* Must write the same text each time. */
typedef void json_text_source(struct json_writer *writer, const void *context);
/* Replies with a bulk string. `size` is the sum of json_size of the values in the text. */
bool json_call_reply_text(struct json_call *json, json_text_source *source, const void *context,
                          uint64_t size) TORC_MUST_USE;
bool json_call_reply_value(struct json_call *json, struct json_value value) TORC_MUST_USE;

/* ---- changes ---- */

/* Call this before adding `count` edits, each with a text of about `size` bytes. */
bool json_call_will_edit(struct json_call *json, size_t count, size_t size) TORC_MUST_USE;
/* Finishes the edits, checks the limits, and applies the edits. *applied are the encoded edits that
 * have changed the document, also after a failure: the allocator may fail between two edits. */
bool json_call_apply(struct json_call *json, struct json_edits *edits,
                     struct bytes *applied) TORC_MUST_USE;
/* Records applied edits as the effect, unless there are none. */
void json_effect_edits(struct call *call, struct bytes key, struct bytes applied);
/* json_call_apply and json_effect_edits. */
void json_call_commit(struct json_call *json, struct json_edits *edits);

#endif
