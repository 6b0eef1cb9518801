/*
 * Regular expressions for the filters of JSONPath, matched by PCRE2. Compiling and matching are
 * paid from a budget of steps, so no pattern can keep a thread busy.
 *
 * The syntax is what PCRE2 has in common with Redis's JSON and with RFC 9485. A pattern is invalid
 * if it has back references, lookaround, recursion or PCRE2's verbs. An invalid pattern matches
 * nothing, as RFC 9535 demands. One thread at a time for each cache.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_PATH_REGEX_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_PATH_REGEX_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/store/types/json/json_budget.h"

#include <stdint.h>

/* The patterns that one evaluation of a path has compiled. NULL is an empty cache. */
struct regex_cache;

struct regex_search {
    struct bytes pattern; /* borrowed until the cache is destroyed */
    struct bytes text;
    bool whole; /* the pattern must match all of the text, not only a part */
};

/* Creates *cache if need be, and pays for the work from the budget. 0, with the answer in *found;
 * TORC_ETOOBIG: the budget has refused, or backtracking needs too much memory; TORC_ENOMEM. */
int regex_find(struct regex_cache **cache, const struct regex_search *search,
               struct json_budget *budget, bool *found) TORC_MUST_USE;
void regex_cache_destroy(struct regex_cache *cache);

#endif
