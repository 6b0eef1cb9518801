/*
 * Splits ACL rules into words, and keeps ordered lists of words, each with a tag. A list owns its
 * words. Pure; one owner.
 */
#ifndef TORC_NODE_ACCESS_WORDS_H
#define TORC_NODE_ACCESS_WORDS_H

#include "base/attributes.h"
#include "base/bytes.h"

#define RULE_SYNTAX_ERROR "Syntax error"

struct word {
    struct bytes text; /* owned */
    unsigned tag;
};

/* Zeroed = empty. */
struct words {
    struct word *items;
    size_t count;
};

/* Appends a copy. Returns NULL, or why it cannot: no memory, or USER_LIST_MAX words. */
const char *words_add(struct words *words, struct bytes text, unsigned tag) TORC_MUST_USE;
struct word *words_find(const struct words *words, struct bytes text); /* NULL = absent */
void words_remove(struct words *words, struct word *word);
void words_clear(struct words *words);

/* Removes the next word from the front of the text and returns it; size 0 at the end. */
struct bytes word_next(struct bytes *text);
/* True if the text has no white space and no zero byte, so that it can be read back as one word. */
bool word_is_plain(struct bytes text);

/* How much of a client's text an error shows: the precision for "%.*s". */
static inline int word_shown(struct bytes text)
{
    return (int)(text.size < 256 ? text.size : 256);
}

#endif
