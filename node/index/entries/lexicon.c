#include "node/index/entries/lexicon.h"

#include "base/error.h"
#include "node/index/vectors/counted.h"

#include <stdalign.h>

/* The value of each object. With equal scores, an order sorts by the text alone. */
static const double same_score = 0;

void lexicon_init(struct lexicon *lexicon)
{
    memset(lexicon, 0, sizeof(*lexicon));
    table_init(&lexicon->table);
    order_init(&lexicon->order);
}

/* The term is at the first aligned address behind the object's value. */
static struct term *term_of(const struct object *object)
{
    if (object == NULL) {
        return NULL;
    }
    const char *end = object_key_data(object) + object_key_size(object) + sizeof(same_score);
    return (void *)(end + -(uintptr_t)end % alignof(struct term));
}

void lexicon_deinit(struct lexicon *lexicon)
{
    struct order_cursor cursor = order_seek(&lexicon->order, 0);
    for (struct term *term; (term = term_of(order_next(&cursor))) != NULL;) {
        postings_deinit(&term->entries, &lexicon->postings_memory);
    }
    numbering_deinit(&lexicon->numbers, NULL);
    pair_tree_deinit(&lexicon->stems);
    order_deinit(&lexicon->order);
    table_clear(&lexicon->table);
}

static struct term *find(const struct lexicon *lexicon, struct bytes text, uint64_t hash)
{
    /* table_place only reads. */
    return term_of(place_object(table_place((struct table *)&lexicon->table, text, hash)));
}

static size_t rank_of(const struct lexicon *lexicon, struct bytes text)
{
    const struct zset_bound bound = {.kind = ZSET_BOUND_MEMBER, .entry.member = text};
    return order_count_before(&lexicon->order, &bound);
}

static uint64_t stem_key(struct bytes stem)
{
    return key_hash(stem) / 2;
}

static struct bytes stem_of(const struct term *term)
{
    return (struct bytes){term->stem, term->stem_size};
}

static struct term *create_term(struct bytes text, struct bytes stem)
{
    struct object *object = object_create(&(struct object_draft){
        .type = OBJECT_STRING,
        .key = text,
        .value = {(const char *)&same_score, sizeof(same_score)},
        .slack = alignof(struct term) - 1 + sizeof(struct term) + stem.size,
    });
    if (object == NULL) {
        return NULL;
    }
    struct term *term = term_of(object);
    *term = (struct term){.object = object, .stem_size = (uint32_t)stem.size};
    if (stem.size > 0) {
        memcpy(term->stem, stem.data, stem.size);
    }
    return term;
}

static void remove_stem(struct lexicon *lexicon, const struct term *term)
{
    if (term->stem_size > 0) {
        const struct pair pair = {stem_key(stem_of(term)), term->number};
        const bool removed = pair_tree_remove(&lexicon->stems, pair);
        assert(removed);
    }
}

/* NULL if there is no memory. */
static struct term *add(struct lexicon *lexicon, struct bytes text, uint64_t hash,
                        struct bytes stem)
{
    struct term *term = create_term(text, stem);
    if (term == NULL) {
        return NULL;
    }
    if (numbering_add(&lexicon->numbers, term, &term->number) != 0) {
        goto err_after_create;
    }
    if (stem.size > 0 &&
        pair_tree_insert(&lexicon->stems, (struct pair){stem_key(stem), term->number}) != 0) {
        goto err_after_number;
    }
    const size_t rank = rank_of(lexicon, text);
    if (order_insert(&lexicon->order, rank, term->object) != 0) {
        goto err_after_stem;
    }
    if (table_insert(&lexicon->table, hash, term->object, 0) == 0) {
        return term;
    }
    order_remove(&lexicon->order, rank);
err_after_stem:
    remove_stem(lexicon, term);
err_after_number:
    numbering_remove(&lexicon->numbers, term->number);
err_after_create:
    object_destroy(term->object);
    return NULL;
}

int lexicon_retain(struct lexicon *lexicon, struct bytes text, struct bytes stem, uint32_t *number)
{
    const uint64_t hash = key_hash(text);
    struct term *term = find(lexicon, text, hash);
    if (term == NULL && (term = add(lexicon, text, hash, stem)) == NULL) {
        return TORC_ENOMEM;
    }
    term->references++;
    *number = term->number;
    return 0;
}

void lexicon_release(struct lexicon *lexicon, uint32_t number)
{
    struct term *term = lexicon_term(lexicon, number);
    assert(term->references > 0);
    if (--term->references > 0) {
        return;
    }
    assert(term->entries.count == 0);
    const struct bytes text = term_text(term);
    const uint64_t hash = key_hash(text);
    const struct object *removed = order_remove(&lexicon->order, rank_of(lexicon, text));
    assert(removed == term->object);
    remove_stem(lexicon, term);
    numbering_remove(&lexicon->numbers, number);
    object_destroy(table_remove(&lexicon->table, table_place(&lexicon->table, text, hash)));
    if (lexicon_count(lexicon) == 0) {
        table_clear(&lexicon->table);
    } else {
        table_give_room(&lexicon->table, hash);
    }
}

void lexicon_compact(struct lexicon *lexicon, uint32_t number, size_t *moved)
{
    struct term *term = lexicon_term(lexicon, number);
    term->entries.last = counted_compact(&lexicon->postings_memory, term->entries.last, moved);
    if (!counted_is_sparse(term->object)) {
        return;
    }
    const struct bytes text = term_text(term);
    const size_t rank = rank_of(lexicon, text);
    const struct place place = table_place(&lexicon->table, text, key_hash(text));
    struct object *object = counted_move(&lexicon->table.memory, term->object, moved);
    term = term_of(object); /* all blocks are aligned alike */
    term->object = object;
    place_relocate(place, object);
    order_relocate(&lexicon->order, rank, object);
    *numbering_place(&lexicon->numbers, number) = term;
}

const struct term *lexicon_find(const struct lexicon *lexicon, struct bytes text)
{
    return find(lexicon, text, key_hash(text));
}

struct order_cursor lexicon_seek(const struct lexicon *lexicon, struct bytes text)
{
    return order_seek(&lexicon->order, rank_of(lexicon, text));
}

const struct term *lexicon_next(struct order_cursor *cursor)
{
    return term_of(order_next(cursor));
}

void lexicon_seek_stem(const struct lexicon *lexicon, struct bytes stem, struct pair_cursor *cursor)
{
    const uint64_t key = stem_key(stem);
    pair_cursor_init(cursor, &lexicon->stems, (struct key_range){key, key});
}

const struct term *lexicon_next_with_stem(const struct lexicon *lexicon, struct bytes stem,
                                          struct pair_cursor *cursor)
{
    for (struct pair pair; pair_cursor_next(cursor, &pair);) {
        const struct term *term = lexicon_term(lexicon, pair.number);
        if (bytes_equal(stem_of(term), stem)) {
            return term;
        }
    }
    return NULL;
}
