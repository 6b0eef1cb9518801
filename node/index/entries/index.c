/* Creates an index, and adds and removes its entries. */
#include "node/index/entries/index.h"

#include "base/error.h"
#include "node/index/entries/index_state.h"
#include "node/index/schema/document.h"
#include "node/index/vectors/vector_index.h"
#include "node/store/allocate.h"

#include <xxhash.h>

#define LARGE_ENTRY_VALUES 4096
#define FIELD_STEPS 16 /* to change one value of a field */

struct index *index_create(const struct schema *schema, uint64_t seed)
{
    const size_t size = sizeof(struct index) + schema->field_count * sizeof(struct field_index);
    struct index *index = store_allocate(size);
    if (index == NULL) {
        return NULL;
    }
    memset(index, 0, size);
    index->schema = schema;
    index->seed = seed;
    bool failed = false;
    for (uint32_t i = 0; i < schema->field_count; i++) {
        lexicon_init(&index->fields[i].lexicon);
        if (schema->fields[i].type == FIELD_VECTOR) {
            index->fields[i].vectors = vector_index_create(&schema->fields[i].vector, seed);
            failed |= index->fields[i].vectors == NULL;
        }
    }
    if (failed) {
        index_destroy(index);
        return NULL;
    }
    return index;
}

void index_destroy(struct index *index)
{
    if (index == NULL) {
        return;
    }
    for (uint32_t i = 0; i < index->schema->field_count; i++) {
        pair_tree_deinit(&index->fields[i].values);
        lexicon_deinit(&index->fields[i].lexicon);
        vector_index_destroy(index->fields[i].vectors);
    }
    numbering_deinit(&index->entries, store_release);
    pair_tree_deinit(&index->names);
    pair_tree_deinit(&index->expiries);
    pair_tree_deinit(&index->stale);
    pair_tree_deinit(&index->failures);
    tallies_deinit(&index->tallies);
    store_release(index);
}

/* ---- the ways that lead to an entry ---- */

/* An entry takes over the number of another. Only what differs between the two is touched. */
struct change {
    uint32_t number;
    const struct entry *before; /* NULL for a new key */
    const struct entry *after;  /* NULL for a removal, which cannot fail */
};

/* Moves a number from one key of a tree to another. The key 0 means: not in the tree. */
static inline int move_number(struct pair_tree *tree, uint32_t number, uint64_t from, uint64_t to)
{
    if (from == to) {
        return 0;
    }
    if (from != 0) {
        pair_tree_remove(tree, (struct pair){from, number});
    }
    return to == 0 ? 0 : pair_tree_insert(tree, (struct pair){to, number});
}

/* Walks over the distinct values of a section, in the order of their codes. */
struct walk {
    const struct section *section; /* may be NULL */
    uint32_t at;
};

#define NO_VALUE UINT64_MAX /* behind all values */

static inline uint64_t value_at(struct walk walk, unsigned shift)
{
    return walk.section == NULL || walk.at == walk.section->count
               ? NO_VALUE
               : walk.section->codes[walk.at] >> shift;
}

/* Passes `value`, and returns the value after it. */
static inline uint64_t pass(struct walk *walk, uint64_t value, unsigned shift)
{
    uint64_t next;
    do {
        walk->at++;
    } while ((next = value_at(*walk, shift)) == value);
    return next;
}

static int insert_value(struct index *index, struct pair_tree *tree, struct pair pair)
{
    if (index->late_count == PAIR_SEEKS_MAX) {
        return pair_tree_insert(tree, pair);
    }
    index->late[index->late_count++] = (struct late_value){tree, pair};
    return 0;
}

static void remove_value(struct index *index, struct pair_tree *tree, struct pair pair)
{
    for (size_t i = pair_tree_remove(tree, pair) ? 0 : index->late_count; i-- > 0;) {
        struct late_value *late = &index->late[i];
        if (late->tree == tree && late->pair.key == pair.key && late->pair.number == pair.number) {
            *late = index->late[--index->late_count];
        }
    }
}

static int change_codes(struct index *index, struct pair_tree *tree, uint32_t number,
                        struct walk before, struct walk after)
{
    uint64_t old_code = value_at(before, 0), new_code = value_at(after, 0);
    while (old_code != NO_VALUE || new_code != NO_VALUE) {
        if (old_code < new_code) {
            remove_value(index, tree, (struct pair){old_code, number});
            old_code = pass(&before, old_code, 0);
            continue;
        }
        if (old_code == new_code) {
            old_code = pass(&before, old_code, 0);
        } else if (insert_value(index, tree, (struct pair){new_code, number}) != 0) {
            return TORC_ENOMEM;
        }
        new_code = pass(&after, new_code, 0);
    }
    return 0;
}

/* Takes an entry out of a term's postings, and tells the entry that moves into its place. */
static void leave_postings(struct index *index, size_t field, uint64_t term, uint32_t place)
{
    struct lexicon *lexicon = &index->fields[field].lexicon;
    struct postings *postings = &lexicon_term(lexicon, (uint32_t)term)->entries;
    const uint32_t moved = postings_remove(postings, place, &lexicon->postings_memory);
    if (place < postings->count) {
        const struct section *section = entry_section(index_entry(index, moved), field);
        uint32_t *moved_place = section_places(section) +
                                codes_find(section->codes, section->count, term << CODE_TERM_SHIFT);
        assert(*moved_place == postings->count);
        *moved_place = place;
    }
}

static int change_terms(struct index *index, size_t field, uint32_t number, struct walk before,
                        struct walk after)
{
    struct lexicon *lexicon = &index->fields[field].lexicon;
    uint64_t old_term = value_at(before, CODE_TERM_SHIFT);
    uint64_t new_term = value_at(after, CODE_TERM_SHIFT);
    while (old_term != NO_VALUE || new_term != NO_VALUE) {
        uint32_t place = NO_PLACE;
        if (old_term <= new_term) {
            const uint64_t term = old_term;
            place = section_places(before.section)[before.at];
            section_places(before.section)[before.at] = NO_PLACE;
            old_term = pass(&before, term, CODE_TERM_SHIFT);
            if (term < new_term) {
                if (place != NO_PLACE) {
                    leave_postings(index, field, term, place);
                }
                continue;
            }
        } else {
            struct postings *postings = &lexicon_term(lexicon, (uint32_t)new_term)->entries;
            place = postings->count;
            if (postings_add(postings, number, &lexicon->postings_memory) != 0) {
                return TORC_ENOMEM;
            }
        }
        section_places(after.section)[after.at] = place;
        new_term = pass(&after, new_term, CODE_TERM_SHIFT);
    }
    return 0;
}

void index_show_progress(struct index *index, struct meter *meter)
{
    index->progress = meter;
}

static void show_progress(const struct index *index, uint64_t steps)
{
    if (index->progress != NULL) {
        (void)meter_spend(index->progress, steps);
    }
}

static int change_vectors(struct index *index, size_t field, uint32_t number,
                          const struct section *before, const struct section *after,
                          const struct document_field *values)
{
    struct vector_index *vectors = index->fields[field].vectors;
    const uint64_t steps = FIELD_STEPS + vector_graph_steps(&index->schema->fields[field].vector);
    while (before != NULL && vector_index_remove_one(vectors, number)) {
        show_progress(index, steps);
    }
    int result = 0;
    for (uint32_t i = 0; after != NULL && i < values->count && result == 0; i++) {
        result = vector_index_add(vectors, number, values->vectors[i]);
        assert(result != TORC_EINVAL);
        show_progress(index, steps);
    }
    return result;
}

static int change_field(struct index *index, size_t field, const struct change *change,
                        const struct document *document)
{
    const struct walk before = {
        change->before == NULL ? NULL : entry_section(change->before, field), 0};
    const struct walk after = {change->after == NULL ? NULL : entry_section(change->after, field),
                               0};
    switch (index->schema->fields[field].type) {
    case FIELD_TAG:
    case FIELD_TEXT: return change_terms(index, field, change->number, before, after);
    case FIELD_NUMERIC:
    case FIELD_GEO:
        return change_codes(index, &index->fields[field].values, change->number, before, after);
    case FIELD_VECTOR: break;
    }
    return change_vectors(index, field, change->number, before.section, after.section,
                          after.section == NULL ? NULL : &document->fields[field]);
}

/* `document` is that of change->after. A failure leaves some ways of either entry. Removing both
 * entries then cleans up, since a removal passes over what is absent. */
static int change_ways(struct index *index, const struct change *change,
                       const struct document *document)
{
    static const struct entry none;
    const struct entry *before = change->before == NULL ? &none : change->before;
    const struct entry *after = change->after == NULL ? &none : change->after;
    const uint32_t number = change->number;
    if (move_number(&index->expiries, number, before->expire_at_ms, after->expire_at_ms) != 0 ||
        move_number(&index->stale, number, before->stale_at_ms, after->stale_at_ms) != 0 ||
        move_number(&index->failures, number, before->has_failed, after->has_failed) != 0) {
        return TORC_ENOMEM;
    }
    int result = 0;
    for (uint32_t i = 0; i < index->schema->field_count && result == 0; i++) {
        const bool is_kept = document != NULL && document_keeps_field(document, i);
        index->fields[i].has_changed = !is_kept;
        result = is_kept ? 0 : change_field(index, i, change, document);
    }
    show_progress(index, FIELD_STEPS * ((uint64_t)before->records + after->records));
    return result;
}

static void remove_ways(struct index *index, uint32_t number, const struct entry *entry)
{
    const int result = change_ways(index, &(struct change){number, entry, NULL}, NULL);
    assert(result == 0);
}

/* ---- entries ---- */

uint64_t index_name_key(const struct index *index, unsigned slot, struct bytes name)
{
    assert(slot < SLOT_COUNT);
    const uint64_t hash = XXH3_64bits_withSeed(name.data, name.size, index->seed);
    return (uint64_t)slot << NAME_HASH_BITS | hash >> (64 - NAME_HASH_BITS);
}

/* Sets *number too, if the key has an entry. */
static struct entry *find(const struct index *index, const struct index_key *key, uint32_t *number)
{
    struct entry *entry = key->hint == 0 ? NULL : numbering_find(&index->entries, key->hint - 1);
    if (entry != NULL && entry->slot == key->slot && bytes_equal(entry_name(entry), key->name)) {
        *number = key->hint - 1;
        return entry;
    }
    const uint64_t name_key = index_name_key(index, key->slot, key->name);
    struct pair_cursor cursor;
    pair_cursor_init(&cursor, &index->names, (struct key_range){name_key, name_key});
    for (struct pair pair; pair_cursor_next(&cursor, &pair);) {
        entry = *numbering_place(&index->entries, pair.number);
        if (bytes_equal(entry_name(entry), key->name)) {
            *number = pair.number;
            return entry;
        }
    }
    return NULL;
}

static struct pair name_pair(const struct index *index, const struct index_key *key,
                             uint32_t number)
{
    return (struct pair){index_name_key(index, key->slot, key->name), number};
}

const struct entry *index_find_entry(const struct index *index, const struct index_key *key)
{
    uint32_t number;
    return find(index, key, &number);
}

unsigned index_compare(const struct index *index, struct index_key *key, struct document *document)
{
    uint32_t number;
    const struct entry *entry = find(index, key, &number);
    unsigned changed = 0;
    key->hint = entry == NULL ? 0 : number + 1;
    for (uint32_t i = 0; i < index->schema->field_count; i++) {
        struct document_field *field = &document->fields[i];
        const struct section *section = entry == NULL ? NULL : entry_section(entry, i);
        field->is_unchanged =
            section != NULL && section->digest == field->digest && field->digest != NO_DIGEST;
        field->count = field->is_unchanged ? section->count : field->count;
        changed += field->is_present && !field->is_unchanged;
    }
    return changed;
}

static bool is_large(const struct entry *entry)
{
    return entry->records + entry->length > LARGE_ENTRY_VALUES;
}

static int count_in(struct index *index, const struct entry *entry)
{
    const struct tally tally = entry_tally(entry);
    const int result = tallies_add(&index->tallies, entry->slot, &tally);
    index->large_count += result == 0 && is_large(entry);
    return result;
}

static void count_out(struct index *index, const struct entry *entry)
{
    const struct tally tally = entry_tally(entry);
    tallies_subtract(&index->tallies, entry->slot, &tally);
    index->large_count -= is_large(entry);
}

static void remove_entry(struct index *index, struct pair place)
{
    struct entry *entry = *numbering_place(&index->entries, place.number);
    remove_ways(index, place.number, entry);
    const bool removed = pair_tree_remove(&index->names, place);
    assert(removed);
    numbering_remove(&index->entries, place.number);
    count_out(index, entry);
    entry_destroy(index, entry);
}

/* Moves the entry, also on failure. */
static int add_entry(struct index *index, struct pair place, struct entry *entry,
                     const struct document *document)
{
    if (count_in(index, entry) != 0) {
        goto err_after_create;
    }
    if (numbering_add(&index->entries, entry, &place.number) != 0) {
        goto err_after_count;
    }
    if (pair_tree_insert(&index->names, place) != 0) {
        goto err_after_number;
    }
    const int result = change_ways(index, &(struct change){place.number, NULL, entry}, document);
    if (result != 0) {
        remove_entry(index, place);
    }
    return result;

err_after_number:
    numbering_remove(&index->entries, place.number);
err_after_count:
    count_out(index, entry);
err_after_create:
    entry_destroy(index, entry);
    return TORC_ENOMEM;
}

/* Moves `after`, also on failure. The caller must then remove `before`. */
static int replace_entry(struct index *index, uint32_t number, struct entry *before,
                         struct entry *after, const struct document *document)
{
    if (change_ways(index, &(struct change){number, before, after}, document) != 0) {
        remove_ways(index, number, after);
        entry_destroy(index, after);
        return TORC_ENOMEM;
    }
    if (before->records != after->records || before->length != after->length ||
        before->has_failed != after->has_failed) {
        const int result = count_in(index, after);
        assert(result == 0); /* `before` is still counted in the slot */
        count_out(index, before);
    }
    if (entry_replace(index, before, after) == after) {
        *numbering_place(&index->entries, number) = after;
    }
    return 0;
}

int index_put(struct index *index, const struct index_key *key, const struct document *document)
{
    uint32_t number = 0;
    struct entry *before = find(index, key, &number);
    /* The old entry still holds its terms, so that a term of both entries keeps its number. */
    struct entry *after = entry_create(index, key, document, before);
    if (before == NULL) {
        return after == NULL ? TORC_ENOMEM
                             : add_entry(index, name_pair(index, key, 0), after, document);
    }
    if (after == NULL || replace_entry(index, number, before, after, document) != 0) {
        remove_entry(index, name_pair(index, key, number));
        return TORC_ENOMEM;
    }
    return 0;
}

bool index_settle(struct index *index, unsigned *lost_slot)
{
    index_prefetch_late(index);
    while (index->late_count > 0) {
        const struct late_value late = index->late[--index->late_count];
        if (pair_tree_insert(late.tree, late.pair) != 0) {
            const struct entry *entry = index_entry(index, late.pair.number);
            *lost_slot = entry->slot;
            (void)index_remove(index, entry->slot, entry_name(entry));
            return false;
        }
    }
    return true;
}

bool index_remove(struct index *index, unsigned slot, struct bytes name)
{
    const struct index_key key = {.slot = slot, .name = name};
    uint32_t number;
    if (find(index, &key, &number) == NULL) {
        return false;
    }
    remove_entry(index, name_pair(index, &key, number));
    return true;
}

static bool clear_some(struct index *index, struct key_range names, size_t most)
{
    for (;; most--) {
        struct pair_cursor cursor;
        struct pair place;
        pair_cursor_init(&cursor, &index->names, names);
        const bool found = pair_cursor_next(&cursor, &place);
        if (!found || most == 0) {
            return found;
        }
        remove_entry(index, place);
    }
}

void index_abandon_graphs(struct index *index)
{
    for (uint32_t i = 0; i < index->schema->field_count; i++) {
        if (index->fields[i].vectors != NULL) {
            vector_index_abandon_graph(index->fields[i].vectors);
        }
    }
}

bool index_clear_some(struct index *index, size_t most)
{
    index_abandon_graphs(index);
    return clear_some(index, names_of_slots(0, SLOT_COUNT - 1), most);
}

bool index_clear_slot_some(struct index *index, unsigned slot, size_t most)
{
    return clear_some(index, names_of_slots(slot, slot), most);
}

bool index_has_slot(const struct index *index, unsigned slot)
{
    return tallies_has_slot(&index->tallies, slot);
}

size_t index_scan_stale(const struct index *index, uint64_t now_ms, size_t most,
                        index_visitor *visit, void *context)
{
    struct pair_cursor cursor;
    pair_cursor_init(&cursor, &index->stale, times_until(now_ms));
    size_t count = 0;
    for (struct pair pair; count < most && pair_cursor_next(&cursor, &pair); count++) {
        const struct entry *entry = index_entry(index, pair.number);
        visit(context, entry->slot, entry_name(entry));
    }
    return count;
}
