/*
 * Paths choose values of a JSON document. `$`, `$.a` or `$[0]` is a JSONPath (RFC 9535). Any
 * other path is a "legacy" path of Redis, such as `.a.b`, `a[0]` or `.`, and means the same as with
 * a `$` before it. docs/json.md has the syntax, and says where Redis departs from the RFC.
 *
 * Pure. A parsed path does not change, so several threads may evaluate it at once. A path of up to
 * JSON_PATH_INLINE_TERMS names and indexes without escapes allocates nothing.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_PATH_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_PATH_H

#include "base/attributes.h"
#include "node/store/types/json/json_budget.h"
#include "node/store/types/json/json_parse.h"
#include "node/store/types/json/json_path_term.h"
#include "node/store/types/json/json_value.h"

#define JSON_PATH_SIZE_MAX 65535 /* bytes; parsing takes about a millisecond at most */
#define JSON_PATH_NESTING_MAX 32 /* filters, parentheses and calls inside each other: the stack */
#define JSON_PATH_INLINE_TERMS 8
/* A command spends at most this many steps on its
 * paths, which take a few seconds. */
#define JSON_PATH_STEPS_MAX (UINT64_C(1) << 26)
#define JSON_PATH_MATCH_STEPS 8 /* for each match; so the budget also bounds a list of matches */

/* May be moved with memcpy. */
struct json_path {
    bool is_legacy;
    bool is_singular; /* it has only single names and indexes, so it matches at most one value */
    /* private */
    uint16_t first_segment, last_segment; /* TERM_NONE in the root's path */
    uint32_t term_count, term_capacity;
    struct path_term *allocated_terms; /* owned; NULL while the terms are inline */
    char *unescaped;                   /* owned; NULL unless a string has an escape */
    struct path_term inline_terms[JSON_PATH_INLINE_TERMS];
};

/* `text` is borrowed until the deinit. 0; TORC_EINVAL, and *error says why; TORC_ENOMEM. After a
 * failure the path needs no deinit. */
int json_path_parse(struct bytes text, struct json_path *out,
                    struct json_error *error) TORC_MUST_USE;
void json_path_deinit(struct json_path *path);

/* True for `$` and `.`. */
static inline bool json_path_is_root(const struct json_path *path)
{
    return path->first_segment == TERM_NONE;
}

/* Returns false to end the evaluation, which is no error. Must not change the document. */
typedef bool json_path_visitor(void *context, struct json_value match);

/*
 * Visits the matches in the order of RFC 9535, which is not always the document's order. A value
 * may match more than once, and a match may lie inside another match.
 *
 * Pays for the work from the budget. The same path on the same document always takes the same
 * steps, except that those of a regular expression depend on the version of PCRE2. So replicas must
 * not evaluate a client's path.
 *
 * 0; TORC_ETOOBIG: the budget has refused; TORC_ENOMEM. Some matches may have been visited
 * before a failure.
 */
int json_path_find(const struct json_path *path, struct json_value root, struct json_budget *budget,
                   json_path_visitor *visit, void *context) TORC_MUST_USE;

/* True if the path ends in one name, as `$.a[*].b` does and `$..b` does not. The name is valid
 * UTF-8, and borrowed from the path. */
bool json_path_last_name(const struct json_path *path, struct bytes *name);
/* As json_path_find, but without the path's last segment. The path must not be the root's. */
int json_path_find_parents(const struct json_path *path, struct json_value root,
                           struct json_budget *budget, json_path_visitor *visit,
                           void *context) TORC_MUST_USE;

#endif
