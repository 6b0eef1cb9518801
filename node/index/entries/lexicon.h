/*
 * The terms of one field: its distinct tags or words. A term has a number, by which entries refer
 * to it, and exists as long as an entry does so.
 *
 *      table      text   ──► term      for a word or a tag of a query or a key
 *      order      terms by their text  for prefixes, other patterns and FT.TAGVALS
 *      stems      hash of a stem ──► numbers of the words with that stem
 *      numbers    number ──► term
 *
 * Pure; the owner guards it.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_LEXICON_H
#define TORC_NODE_INDEX_ENTRIES_LEXICON_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/index/entries/numbering.h"
#include "node/index/entries/pair_tree.h"
#include "node/index/entries/postings.h"
#include "node/store/table/table.h"
#include "node/store/types/zset/zset_order.h"

/* Lies in the allocation of an object, whose key is the term's text. */
struct term {
    struct object *object;
    struct postings entries;
    uint64_t references; /* occurrences in all entries */
    uint32_t number;
    uint32_t stem_size; /* 0: the term is not found by a stem */
    char stem[];
};

struct lexicon {
    struct table table;
    struct order order;
    struct pair_tree stems;
    struct numbering numbers;
    size_t postings_memory; /* bytes allocated for the entries of all terms */
};

void lexicon_init(struct lexicon *lexicon);
void lexicon_deinit(struct lexicon *lexicon);

static inline size_t lexicon_count(const struct lexicon *lexicon)
{
    return lexicon->order.count;
}

static inline size_t lexicon_memory(const struct lexicon *lexicon)
{
    return lexicon->table.memory + lexicon->order.memory + lexicon->stems.memory +
           lexicon->numbers.memory + lexicon->postings_memory;
}

/* Adds a reference to a term, which is created if it is new. `stem` may be empty, and is the same
 * whenever the text is. 0 or TORC_ENOMEM. */
int lexicon_retain(struct lexicon *lexicon, struct bytes text, struct bytes stem,
                   uint32_t *number) TORC_MUST_USE;
void lexicon_release(struct lexicon *lexicon, uint32_t number);
/* Moves a term out of a nearly empty page, and adds the number of blocks to *moved. */
void lexicon_compact(struct lexicon *lexicon, uint32_t number, size_t *moved);

/* Terms and cursors are valid until the lexicon changes. NULL means that there is no term. */
const struct term *lexicon_find(const struct lexicon *lexicon, struct bytes text);

static inline struct term *lexicon_term(const struct lexicon *lexicon, uint32_t number)
{
    return *numbering_place(&lexicon->numbers, number);
}

static inline struct bytes term_text(const struct term *term)
{
    return object_key(term->object);
}

/* The terms in bytewise order, from the first term that is not less than `text`. */
struct order_cursor lexicon_seek(const struct lexicon *lexicon, struct bytes text);
const struct term *lexicon_next(struct order_cursor *cursor);

/* The words with a stem. Pass the same stem to both functions. */
void lexicon_seek_stem(const struct lexicon *lexicon, struct bytes stem,
                       struct pair_cursor *cursor);
const struct term *lexicon_next_with_stem(const struct lexicon *lexicon, struct bytes stem,
                                          struct pair_cursor *cursor);

#endif
