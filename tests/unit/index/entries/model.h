/*
 * Random schemas, keys and queries, and a naive search that looks at each value of each key. Keys
 * and queries are built directly, so that no parser and no analyzer takes part.
 */
#ifndef TORC_TESTS_UNIT_INDEX_ENTRIES_MODEL_H
#define TORC_TESTS_UNIT_INDEX_ENTRIES_MODEL_H

#include "base/prng.h"
#include "node/index/entries/index.h"
#include "node/index/query/query.h"
#include "node/index/schema/document.h"

#include <math.h>
#include <stdio.h>

#define FIELD_COUNT 8u /* one of each type, then three of any type */
#define VALUES_MAX 8u
#define MODEL_NODES_MAX 256u
#define NOW_MS 100u

struct key {
    bool exists;
    char text[16];
    struct index_key key;
    struct document document;
    struct document_field fields[FIELD_COUNT];
    union {
        struct bytes texts[VALUES_MAX]; /* tags or vectors */
        double numbers[VALUES_MAX];
        struct geo_point points[VALUES_MAX];
        struct document_word words[VALUES_MAX];
    } values[FIELD_COUNT];
};

struct model {
    struct prng prng;
    struct schema schema;
    struct schema_field fields[FIELD_COUNT];
    struct key *keys;
    size_t key_count;
    uint64_t digests;    /* given so far */
    uint32_t vocabulary; /* how many of the texts are used */

    struct query query;
    struct query_node nodes[MODEL_NODES_MAX];
    bool in_field[MODEL_NODES_MAX][FIELD_COUNT];
    struct bytes wanted_keys[MODEL_NODES_MAX];
    const struct query_node *yielding[QUERY_DISTANCES_MAX];
    struct slot_set slots;
    double rarities[MODEL_NODES_MAX];
    double mean_length;
};

static struct model model;

static inline uint32_t below(uint64_t bound)
{
    return (uint32_t)prng_below(&model.prng, bound);
}

/* ---- values ---- */

static const char *const model_texts[] = {
    "a",  "aa", "aab", "ab",  "aba", "abb", "b",   "ba", "baa", "bab",
    "bb", "bc", "bca", "bcb", "c",   "ca",  "cab", "cb", "cbc", "cc",
};
#define TEXT_COUNT (sizeof(model_texts) / sizeof(model_texts[0]))

static inline struct bytes random_text(void)
{
    return bytes_of(model_texts[below(model.vocabulary)]);
}

static inline struct bytes stem_of(struct bytes word)
{
    return (struct bytes){word.data, word.size < 2 ? word.size : 2};
}

static inline double random_number(void)
{
    static const double special[] = {-INFINITY, INFINITY, 1e308, -5e-324, 5e-324};
    return below(10) == 0 ? special[below(5)] : ((double)below(21) - 10) / 2;
}

/* Near the equator, the 180th meridian and the edges of the map, or anywhere. */
static inline struct geo_point random_point(void)
{
    static const struct geo_point near[] = {{0, 0}, {180, 0}, {-180, 0.5}, {10, 85}, {-179, -85}};
    const struct geo_point base = near[below(5)];
    const double spread = below(4) == 0 ? 360 : below(2) == 0 ? 2 : 0.001;
    const double east = (prng_unit(&model.prng) - 0.5) * spread;
    const double north = (prng_unit(&model.prng) - 0.5) * spread;
    return (struct geo_point){
        fmax(fmin(base.longitude + east, GEO_LONGITUDE_MAX), -GEO_LONGITUDE_MAX),
        fmax(fmin(base.latitude + north, GEO_LATITUDE_MAX), -GEO_LATITUDE_MAX)};
}

/* A vector of two dimensions. There are few, so that distances tie. */
static inline struct bytes random_vector(void)
{
    static const double components[] = {0, 0, 1, 0, 2, 1, 1, 3, -1, -2, 2, 4, 0, -3};
    return (struct bytes){(const char *)&components[below(13)], 2 * sizeof(double)};
}

static inline void random_schema(void)
{
    for (uint32_t i = 0; i < FIELD_COUNT; i++) {
        const uint32_t type = i <= FIELD_VECTOR ? i : below(2) == 0 ? FIELD_TEXT : below(5);
        struct schema_field *field = &model.fields[i];
        *field = (struct schema_field){.number = i, .type = (enum field_type)type};
        field->no_stem = below(3) == 0;
        field->weight = below(5) / 2.0;
        field->vector = (struct vector_options){.type = VECTOR_FLOAT64, .dimensions = 2};
        field->vector.algorithm = below(2) == 0 ? VECTOR_FLAT : VECTOR_HNSW;
        field->vector.m = 2;
        field->vector.ef_construction = 4;
    }
    model.schema.fields = model.fields;
    model.schema.field_count = FIELD_COUNT;
    model.schema.score = below(2) == 0 ? 1 : 0.5;
    model.vocabulary = 3 + below(TEXT_COUNT - 2);
}

static inline void random_field(struct key *key, uint32_t number)
{
    const struct schema_field *declared = &model.fields[number];
    struct document_field *field = &key->fields[number];
    *field = (struct document_field){.is_present = below(4) != 0};
    field->count = field->is_present ? below(declared->type == FIELD_TEXT ? VALUES_MAX : 3) : 0;
    field->has_sort_value = field->count > 0 && declared->type != FIELD_VECTOR;
    field->sort_number = random_number();
    field->sort_text = below(9) == 0 ? (struct bytes){0} : random_text();
    field->digest = field->is_present && below(9) != 0 ? ++model.digests : NO_DIGEST;
    field->tags = key->values[number].texts; /* the same address for all types */
    for (uint32_t i = 0, tag = below(model.vocabulary); i < field->count; i++) {
        const struct bytes word = random_text();
        switch (declared->type) {
        case FIELD_TAG:
            key->values[number].texts[i] = bytes_of(model_texts[(tag + i) % TEXT_COUNT]);
            break;
        case FIELD_NUMERIC: key->values[number].numbers[i] = random_number(); break;
        case FIELD_GEO: key->values[number].points[i] = random_point(); break;
        case FIELD_VECTOR: key->values[number].texts[i] = random_vector(); break;
        case FIELD_TEXT:
            key->values[number].words[i] = (struct document_word){
                word, declared->no_stem ? word : stem_of(word), i < 5 ? i : i + 3};
        }
    }
    if (declared->type == FIELD_NUMERIC && field->count > 0 && below(2) == 0) {
        field->sort_number = field->numbers[0];
    }
}

/* Two keys have each name, in different slots. Most fields of a key stay as they are. */
static inline void change_key(struct key *key)
{
    const size_t number = (size_t)(key - model.keys);
    snprintf(key->text, sizeof(key->text), "%u", (unsigned)(number / 2));
    key->key.name = bytes_of(key->text);
    key->key.slot = (unsigned)(number % 2 == 0 ? number % 70 : SLOT_COUNT - 1 - number % 300);
    key->key.expire_at_ms = below(3) == 0 ? NOW_MS - 2 + below(8) : 0;
    key->key.stale_at_ms = below(9) == 0 ? NOW_MS - 2 + below(8) : 0;
    key->document.fields = key->fields;
    snprintf(key->document.error, sizeof(key->document.error), "%s",
             below(20) == 0 ? key->text : "");
    for (uint32_t i = 0; i < FIELD_COUNT; i++) {
        if (!key->exists || below(3) == 0) {
            random_field(key, i);
        }
    }
}

/* ---- queries ---- */

static inline uint32_t random_field_of(enum field_type type)
{
    uint32_t field;
    do {
        field = below(FIELD_COUNT);
    } while (model.fields[field].type != type);
    return field;
}

static inline struct pattern random_pattern(void)
{
    const enum pattern_kind kind = below(3) == 0 ? (enum pattern_kind)below(4) : PATTERN_EXACT;
    return (struct pattern){.kind = kind, .text = random_text()};
}

static inline struct query_node *new_node(enum query_kind kind)
{
    struct query_node *node = &model.nodes[model.query.node_count];
    *node = (struct query_node){.kind = kind, .number = model.query.node_count++};
    node->weight = below(5) == 0 ? below(4) : 1;
    return node;
}

static inline struct query_node *random_word(struct pattern pattern)
{
    struct query_node *node = new_node(QUERY_WORD);
    const bool everywhere = below(3) != 0;
    for (uint32_t i = 0; i < FIELD_COUNT; i++) {
        model.in_field[node->number][i] =
            model.fields[i].type == FIELD_TEXT && (everywhere || below(2) == 0);
    }
    node->word = (struct query_word){.pattern = pattern, .in_field = model.in_field[node->number]};
    if (pattern.kind == PATTERN_EXACT && below(2) == 0) {
        node->word.stem = stem_of(below(5) == 0 ? random_text() : pattern.text);
    }
    return node;
}

static inline void fill_leaf(struct query_node *node)
{
    if (node->kind == QUERY_TAG) {
        node->field = random_field_of(FIELD_TAG);
        node->tag = random_pattern();
    } else if (node->kind == QUERY_NUMERIC) {
        node->field = random_field_of(FIELD_NUMERIC);
        node->range.min = below(9) == 0 ? -0.0 : random_number();
        node->range.max = below(9) == 0 ? -0.0 : random_number();
        node->range.excludes_min = below(3) == 0;
        node->range.excludes_max = below(3) == 0;
    } else if (node->kind == QUERY_RADIUS) {
        const struct geo_point centre = random_point();
        node->field = random_field_of(FIELD_GEO);
        node->radius = (struct query_radius){centre.longitude, centre.latitude,
                                             exp(prng_unit(&model.prng) * 18)};
    } else if (node->kind == QUERY_VECTOR_RANGE) {
        node->field = random_field_of(FIELD_VECTOR);
        node->vector =
            (struct query_vector){.vector = random_vector(), .distance = QUERY_NO_DISTANCE};
        node->vector.radius = below(12);
        if (model.query.distance_count < 3) {
            node->vector.distance = model.query.distance_count++;
            model.yielding[node->vector.distance] = node;
        }
    } else if (node->kind == QUERY_MISSING) {
        node->field = below(FIELD_COUNT);
    } else if (node->kind == QUERY_KEYS) {
        model.wanted_keys[node->number] = model.keys[below(model.key_count)].key.name;
        node->keys = (struct query_keys){&model.wanted_keys[node->number], 1};
    }
}

static inline struct query_node *random_node(unsigned depth)
{
    static const enum query_kind kinds[] = {
        QUERY_ALL,     QUERY_NONE,    QUERY_TAG,    QUERY_TAG,          QUERY_TAG,
        QUERY_NUMERIC, QUERY_NUMERIC, QUERY_RADIUS, QUERY_VECTOR_RANGE, QUERY_MISSING,
        QUERY_KEYS,    QUERY_WORD,    QUERY_WORD,   QUERY_PHRASE,       QUERY_PHRASE};
    static const enum query_kind inner[] = {QUERY_AND, QUERY_AND, QUERY_OR,
                                            QUERY_OR,  QUERY_NOT, QUERY_OPTIONAL};
    const enum query_kind kind =
        depth > 0 && below(3) != 0 ? inner[below(6)] : kinds[below(sizeof(kinds) / sizeof(*kinds))];
    if (kind == QUERY_WORD) {
        return random_word(random_pattern());
    }
    struct query_node *node = new_node(kind);
    fill_leaf(node);
    if (kind == QUERY_PHRASE) {
        node->phrase.slop = below(5) == 0 ? QUERY_ANY_SLOP : below(3);
        node->phrase.in_order = below(2) == 0;
    }
    node->child_count = kind == QUERY_NOT || kind == QUERY_OPTIONAL ? 1
                        : kind == QUERY_AND || kind == QUERY_OR || kind == QUERY_PHRASE
                            ? 2 + below(2)
                            : 0;
    for (uint32_t i = 0; i < node->child_count; i++) {
        struct query_node *child = kind == QUERY_PHRASE
                                       ? random_word((struct pattern){.text = random_text()})
                                       : random_node(depth - 1);
        child->next = node->children;
        node->children = child;
    }
    return node;
}

static inline void random_query(void)
{
    model.query = (struct query){0};
    memset(model.yielding, 0, sizeof(model.yielding));
    model.query.root = random_node(below(4));
    if (below(5) == 0) {
        model.query.has_knn = true;
        model.query.knn_field = random_field_of(FIELD_VECTOR);
        model.query.knn = (struct query_vector){.vector = random_vector(), .ef = 100000};
        model.query.knn.k = below(12);
        model.query.knn.distance = model.query.distance_count++;
    }
}

/* The two slots of a name are never both in a scope. */
static inline struct index_scope random_scope(void)
{
    const unsigned first = below(2) == 0 ? 0 : SLOT_COUNT - 300, share = 1 + below(3) * below(9);
    model.slots = (struct slot_set){0};
    for (unsigned slot = first; slot < first + 300; slot++) {
        slot_set_put(&model.slots, slot, share == 1 || below(share) == 0);
    }
    return (struct index_scope){.slots = &model.slots, .now_ms = NOW_MS};
}

/* ---- the naive search ---- */

static inline bool is_live(const struct key *key)
{
    return key->exists && slot_set_has(&model.slots, key->key.slot) &&
           (key->key.expire_at_ms == 0 || key->key.expire_at_ms > NOW_MS);
}

static inline bool is_document(const struct key *key)
{
    return is_live(key) && key->document.error[0] == '\0';
}

/* NaN if the key has no vector in the field. */
static inline double naive_distance(const struct key *key, uint32_t field, struct bytes vector)
{
    double least = NAN;
    for (uint32_t i = 0; i < key->fields[field].count; i++) {
        const double *a = (const void *)key->fields[field].vectors[i].data;
        const double *b = (const void *)vector.data;
        least = fmin(least, (a[0] - b[0]) * (a[0] - b[0]) + (a[1] - b[1]) * (a[1] - b[1]));
    }
    return least;
}

static inline bool word_fits(const struct query_node *node, const struct key *key, uint32_t field,
                             uint32_t at)
{
    if (!node->word.in_field[field]) {
        return false;
    }
    const struct document_word *word = &key->fields[field].words[at];
    return pattern_matches(&node->word.pattern, word->word) ||
           (!model.fields[field].no_stem && bytes_equal(word->stem, node->word.stem));
}

/* Tries every place for `word` and the words after it. `taken` has a bit for each used position. */
static inline bool naive_phrase(const struct query_node *phrase, const struct query_node *word,
                                const struct key *key, uint32_t field, uint32_t taken)
{
    if (word == NULL) {
        const int span = 32 - __builtin_clz(taken) - __builtin_ctz(taken);
        return (uint32_t)span - phrase->child_count <= phrase->phrase.slop;
    }
    for (uint32_t at = 0; at < key->fields[field].count; at++) {
        if (!word_fits(word, key, field, at)) {
            continue;
        }
        const uint32_t bit = 1u << key->fields[field].words[at].position;
        if ((phrase->phrase.in_order ? bit > taken : (bit & taken) == 0) &&
            naive_phrase(phrase, word->next, key, field, taken | bit)) {
            return true;
        }
    }
    return false;
}

static inline bool range_contains(const struct query_range *range, double number)
{
    return (range->excludes_min ? number > range->min : number >= range->min) &&
           (range->excludes_max ? number < range->max : number <= range->max);
}

static inline bool value_fits(const struct query_node *node, const struct key *key, uint32_t field,
                              uint32_t at)
{
    const struct document_field *values = &key->fields[field];
    if (node->kind == QUERY_WORD || node->kind == QUERY_PHRASE) {
        return node->kind == QUERY_WORD
                   ? word_fits(node, key, field, at)
                   : at == 0 && naive_phrase(node, node->children, key, field, 0);
    }
    if (field != node->field) {
        return false;
    }
    if (node->kind == QUERY_RADIUS) {
        struct geo_cell cell = geo_cell_of(values->points[at]);
        cell.column = cell.column < GEO_GRID_SIZE ? cell.column : GEO_GRID_SIZE - 1;
        cell.row = cell.row < GEO_GRID_SIZE ? cell.row : GEO_GRID_SIZE - 1;
        const struct geo_point centre = {node->radius.longitude, node->radius.latitude};
        return geo_distance_m(centre, geo_cell_centre(cell)) <= node->radius.radius_m;
    }
    return node->kind == QUERY_TAG ? pattern_matches(&node->tag, values->tags[at])
                                   : range_contains(&node->range, values->numbers[at]);
}

static inline bool naive_matches(const struct query_node *node, const struct key *key)
{
    uint32_t count = 0;
    switch (node->kind) {
    case QUERY_ALL:
    case QUERY_OPTIONAL: return true;
    case QUERY_NONE: return false;
    case QUERY_NOT: return !naive_matches(node->children, key);
    case QUERY_MISSING: return !key->fields[node->field].is_present;
    case QUERY_KEYS: return bytes_equal(node->keys.keys[0], key->key.name);
    case QUERY_VECTOR_RANGE:
        return naive_distance(key, node->field, node->vector.vector) <= node->vector.radius;
    case QUERY_AND:
    case QUERY_OR:
        for (const struct query_node *child = node->children; child != NULL; child = child->next) {
            count += naive_matches(child, key);
        }
        return node->kind == QUERY_AND ? count == node->child_count : count > 0;
    default:
        for (uint32_t field = 0; field < FIELD_COUNT; field++) {
            for (uint32_t at = 0; at < key->fields[field].count; at++) {
                count += value_fits(node, key, field, at);
            }
        }
        return count > 0;
    }
}

static inline double naive_length(const struct key *key)
{
    uint32_t length = 0;
    for (uint32_t field = 0; field < FIELD_COUNT; field++) {
        length += model.fields[field].type == FIELD_TEXT ? key->fields[field].count : 0;
    }
    return length;
}

static inline void naive_count_words(void)
{
    double documents = 0, length = 0, matching[MODEL_NODES_MAX] = {0};
    for (const struct key *key = model.keys; key < model.keys + model.key_count; key++) {
        if (!is_document(key)) {
            continue;
        }
        documents++;
        length += naive_length(key);
        for (uint32_t i = 0; i < model.query.node_count; i++) {
            matching[i] += model.nodes[i].kind == QUERY_WORD && naive_matches(&model.nodes[i], key);
        }
    }
    model.mean_length = documents == 0 ? 0 : length / documents;
    for (uint32_t i = 0; i < model.query.node_count; i++) {
        model.rarities[i] = log(1 + (documents - matching[i] + 0.5) / (matching[i] + 0.5));
    }
}

static inline bool naive_ranks(const struct query_node *node)
{
    bool ranks = node->kind == QUERY_WORD;
    for (const struct query_node *child = node->children; child != NULL; child = child->next) {
        ranks |= node->kind != QUERY_NOT && naive_ranks(child);
    }
    return ranks;
}

static inline double naive_score(const struct query_node *node, const struct key *key)
{
    if (node->kind == QUERY_NOT || !naive_matches(node, key)) {
        return 0;
    }
    double score = 0, frequency = 0;
    for (const struct query_node *child = node->children; child != NULL; child = child->next) {
        score += naive_score(child, key);
    }
    if (node->kind == QUERY_WORD) {
        for (uint32_t field = 0; field < FIELD_COUNT; field++) {
            for (uint32_t at = 0; at < key->fields[field].count; at++) {
                frequency += word_fits(node, key, field, at) ? model.fields[field].weight : 0;
            }
        }
        score = model.rarities[node->number] * frequency * 2.2 /
                (frequency + 1.2 * (0.25 + 0.75 * naive_length(key) / model.mean_length));
    }
    return score * node->weight;
}

#endif
