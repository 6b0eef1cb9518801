/*
 * Finds the kind of a key in its name. A name has *parts*, each of which ends with a separator: a
 * colon, or one of ./_-|# if the name has no colon. The *pattern* of a name has a * in the place of
 * each part that looks like an id. Pure.
 *
 *      name                  pattern            kind          kind inside "user:"
 *      shop:job:a7f3c9e1     shop:job:*         shop:job:
 *      user:42:cart          user:*:cart        user:         user:*:cart
 *      item1234              item*              item
 */
#ifndef TORC_NODE_USAGE_KEY_PATTERN_H
#define TORC_NODE_USAGE_KEY_PATTERN_H

#include "base/bytes.h"

#define PATTERN_SIZE_MAX 63                      /* what follows in a longer name counts as an id */
#define PATTERN_NAME_SIZE (PATTERN_SIZE_MAX + 1) /* so much of a name decides its pattern */

/* Writes the pattern, and returns its size. */
size_t key_pattern_of(struct bytes name, char out[PATTERN_SIZE_MAX]);
/* Likewise for the beginning of some names. Its last part need not be theirs. */
size_t key_pattern_of_prefix(struct bytes prefix, char out[PATTERN_SIZE_MAX]);

/* The following return the size of a beginning of the pattern. */

/* Without its last part; 0 if that is the only one. */
size_t key_pattern_parent(struct bytes pattern);
/* The kind of its keys, among those that share its first `from` bytes. It goes from the first word
 * after them up to the next id, or up to the last part, which may be an id too. */
size_t key_pattern_kind(struct bytes pattern, size_t from);

#endif
