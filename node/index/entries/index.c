/* Creates an index, and adds and removes its entries. */
#include "node/index/entries/index.h"

#include "base/error.h"
#include "node/index/entries/index_state.h"
#include "node/index/schema/document.h"
#include "node/index/vectors/vector_index.h"
#include "node/store/allocate.h"

#include <xxhash.h>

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
static int move_number(struct pair_tree *tree, uint32_t number, uint64_t from, uint64_t to)
{
    if (from == to) {
        return 0;
    }
    if (from != 0) {
        pair_tree_remove(tree, (struct pair){from, number});
    }
    return to == 0 ? 0 : pair_tree_insert(tree, (struct pair){to, number});
}

/* The keys that a section has in its field's tree, ascending, each once. */
struct section_keys {
    const uint64_t *codes;
    uint32_t at, count;
    unsigned shift;
};

#define NO_KEY UINT64_MAX /* behind all keys */

static struct section_keys keys_of(const struct entry *entry, const struct schema_field *field)
{
    const struct section *section = entry == NULL ? NULL : entry_section(entry, field->number);
    return section == NULL
               ? (struct section_keys){0}
               : (struct section_keys){section->codes, 0, section->count, code_shift(field)};
}

static inline uint64_t next_key(struct section_keys *keys)
{
    if (keys->at == keys->count) {
        return NO_KEY;
    }
    const uint64_t key = keys->codes[keys->at] >> keys->shift;
    do {
        keys->at++;
    } while (keys->at < keys->count && keys->codes[keys->at] >> keys->shift == key);
    return key;
}

static int change_values(struct pair_tree *values, const struct schema_field *field,
                         const struct change *change)
{
    struct section_keys before = keys_of(change->before, field);
    struct section_keys after = keys_of(change->after, field);
    uint64_t old_key = next_key(&before), new_key = next_key(&after);
    while (old_key != NO_KEY || new_key != NO_KEY) {
        if (old_key < new_key) {
            pair_tree_remove(values, (struct pair){old_key, change->number});
            old_key = next_key(&before);
            continue;
        }
        if (old_key == new_key) {
            old_key = next_key(&before);
        } else if (pair_tree_insert(values, (struct pair){new_key, change->number}) != 0) {
            return TORC_ENOMEM;
        }
        new_key = next_key(&after);
    }
    return 0;
}

/* A cache renews the expiry of a key at each hit, and a graph would take long to follow that. */
static int change_vectors(struct vector_index *vectors, size_t field, const struct change *change,
                          const struct document *document)
{
    const struct section *before =
        change->before == NULL ? NULL : entry_section(change->before, field);
    const struct section *after =
        change->after == NULL ? NULL : entry_section(change->after, field);
    if (before != NULL && after != NULL && before->vector_digest == after->vector_digest) {
        return 0;
    }
    if (before != NULL) {
        vector_index_remove(vectors, change->number);
    }
    int result = 0;
    for (uint32_t i = 0; after != NULL && i < document->fields[field].count && result == 0; i++) {
        result = vector_index_add(vectors, change->number, document->fields[field].vectors[i]);
        assert(result != TORC_EINVAL);
    }
    return result;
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
        const struct schema_field *field = &index->schema->fields[i];
        result = field->type == FIELD_VECTOR
                     ? change_vectors(index->fields[i].vectors, i, change, document)
                     : change_values(&index->fields[i].values, field, change);
    }
    return result;
}

static void remove_ways(struct index *index, uint32_t number, const struct entry *entry)
{
    const int result = change_ways(index, &(struct change){number, entry, NULL}, NULL);
    assert(result == 0);
}

/* ---- entries ---- */

/* Sets place->key to the name's key in `names`; and place->number too, if the name has an entry. */
static struct entry *find(const struct index *index, unsigned slot, struct bytes name,
                          struct pair *place)
{
    assert(slot < SLOT_COUNT);
    const uint64_t hash = XXH3_64bits_withSeed(name.data, name.size, index->seed);
    const uint64_t key = (uint64_t)slot << NAME_HASH_BITS | hash >> (64 - NAME_HASH_BITS);
    struct pair_cursor cursor;
    pair_cursor_init(&cursor, &index->names, (struct key_range){key, key});
    while (pair_cursor_next(&cursor, place)) {
        struct entry *entry = *numbering_place(&index->entries, place->number);
        if (bytes_equal(entry_name(entry), name)) {
            return entry;
        }
    }
    *place = (struct pair){.key = key};
    return NULL;
}

/* Undoes tallies_add and entry_create. */
static void discard(struct index *index, struct entry *entry)
{
    const struct tally tally = entry_tally(entry);
    tallies_subtract(&index->tallies, entry->slot, &tally);
    entry_destroy(index, entry);
}

static void remove_entry(struct index *index, struct pair place)
{
    struct entry *entry = *numbering_place(&index->entries, place.number);
    remove_ways(index, place.number, entry);
    const bool removed = pair_tree_remove(&index->names, place);
    assert(removed);
    numbering_remove(&index->entries, place.number);
    discard(index, entry);
}

/* Creates an entry and counts it. NULL if there is no memory. */
static struct entry *prepare(struct index *index, const struct index_key *key,
                             const struct document *document)
{
    struct entry *entry = entry_create(index, key, document);
    if (entry == NULL) {
        return NULL;
    }
    const struct tally tally = entry_tally(entry);
    if (tallies_add(&index->tallies, key->slot, &tally) != 0) {
        entry_destroy(index, entry);
        return NULL;
    }
    return entry;
}

/* Moves the entry, also on failure. */
static int add_entry(struct index *index, struct pair place, struct entry *entry,
                     const struct document *document)
{
    if (numbering_add(&index->entries, entry, &place.number) != 0) {
        goto err_after_prepare;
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
err_after_prepare:
    discard(index, entry);
    return TORC_ENOMEM;
}

int index_put(struct index *index, const struct index_key *key, const struct document *document)
{
    struct pair place;
    struct entry *before = find(index, key->slot, key->name, &place);
    /* The old entry still holds its terms, so that a term of both entries keeps its number. */
    struct entry *after = prepare(index, key, document);
    if (before == NULL) {
        return after == NULL ? TORC_ENOMEM : add_entry(index, place, after, document);
    }
    if (after != NULL) {
        if (change_ways(index, &(struct change){place.number, before, after}, document) == 0) {
            *numbering_place(&index->entries, place.number) = after;
            discard(index, before);
            return 0;
        }
        remove_ways(index, place.number, after);
        discard(index, after);
    }
    remove_entry(index, place);
    return TORC_ENOMEM;
}

bool index_remove(struct index *index, unsigned slot, struct bytes name)
{
    struct pair place;
    if (find(index, slot, name, &place) == NULL) {
        return false;
    }
    remove_entry(index, place);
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

bool index_clear_some(struct index *index, size_t most)
{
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

uint64_t index_scan_slot(const struct index *index, unsigned slot, uint64_t cursor, size_t most,
                         index_visitor *visit, void *context)
{
    assert(most > 0);
    const struct key_range names = names_of_slots(slot, slot);
    struct pair_cursor walk;
    pair_cursor_init(&walk, &index->names, (struct key_range){names.low + cursor, names.high});
    size_t count = 0;
    uint64_t last_key = 0;
    for (struct pair pair; pair_cursor_next(&walk, &pair); count++) {
        if (count >= most && pair.key != last_key) {
            return pair.key - names.low;
        }
        visit(context, slot, entry_name(index_entry(index, pair.number)));
        last_key = pair.key;
    }
    return 0;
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
