/*
 * Parses the text of a search query, in Redis's dialects 1 to 3, into a tree. Fields are resolved
 * against the schema, parameters are filled in, words are folded and stemmed, and stop words are
 * left out. So whoever walks the tree meets no syntax, and no error but a lack of memory or time.
 *
 *     (@color:{red|blue} -cheap)=>[KNN 5 @v $p AS d]
 *
 *     root: AND ─┬─ OR ──┬─ TAG red            knn: 5 nearest in v, yields distance 0
 *                │       └─ TAG blue           distance_names: d
 *                └─ NOT ─── WORD cheap
 *
 * A query owns all its memory, and borrows nothing from its text or its parameters. Pure. Several
 * threads may read a query at once.
 */
#ifndef TORC_NODE_INDEX_QUERY_QUERY_H
#define TORC_NODE_INDEX_QUERY_QUERY_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "node/index/query/pattern.h"
#include "node/index/query/query_options.h"

#include <stdbool.h>
#include <stdint.h>

struct analyzer;
struct schema;

/* Brackets and signs around one term. Parser and search recurse, so their stacks set the limit. The
 * tree is at most three times as deep. */
#define QUERY_DEPTH_MAX 128u
/* Words, tags, ranges and the like. A search may look at each term for each key. */
#define QUERY_TERMS_MAX 10000u
/* A worker parses the text between the commands of other clients. */
#define QUERY_TEXT_SIZE_MAX (1u << 20)
/* Bytes of the tree. A short text can name a large parameter many times. */
#define QUERY_MEMORY_MAX (8u << 20)
/* Each node keeps this many neighbours, and sends them to the node that merges. */
#define QUERY_NEIGHBOURS_MAX 10000u
/* Every hit has room for each named distance. */
#define QUERY_DISTANCES_MAX 8u
/* The positions of all words of a phrase are compared with each other. */
#define QUERY_PHRASE_WORDS_MAX 64u

#define QUERY_NO_DISTANCE UINT32_MAX
#define QUERY_ANY_SLOP UINT32_MAX

enum query_kind {
    QUERY_ALL,      /* every key */
    QUERY_NONE,     /* no key: only as the root */
    QUERY_AND,      /* two or more children */
    QUERY_OR,       /* two or more children */
    QUERY_NOT,      /* one child; adds nothing to the score */
    QUERY_OPTIONAL, /* one child; every key, and the child's score where the child matches */
    QUERY_TAG,      /* `field` has a tag that matches `tag` */
    QUERY_NUMERIC,  /* `field` has a number in `range` */
    QUERY_WORD,     /* one of the fields `word.in_field` has the word */
    QUERY_PHRASE,   /* two or more children, all exact QUERY_WORD, near each other in one field */
    QUERY_RADIUS,   /* `field` has a point in `radius` */
    QUERY_VECTOR_RANGE, /* `field` has a vector within `vector.radius` */
    QUERY_MISSING,      /* the key lacks `field`, which is declared INDEXMISSING */
    QUERY_KEYS,         /* the key is one of `keys` */
};

/* The ends may be infinite, and are never NaN. If min > max, no number is in the range. */
struct query_range {
    double min;
    double max;
    bool excludes_min;
    bool excludes_max;
};

struct query_word {
    struct pattern pattern; /* folded; empty only for a field that is declared INDEXEMPTY */
    /* Other words with this stem match too, except in NOSTEM fields. The stem may equal the word.
     * Empty: no stemming, as for VERBATIM, in quotes, and for a pattern that is not exact. */
    struct bytes stem;
    const bool *in_field; /* by the schema's number of the field; true only for TEXT fields */
};

/* Each word takes a position of its own. An exact phrase has a slop of 0, and is in order. */
struct query_phrase {
    uint32_t slop; /* the most other words between the first and the last word, or QUERY_ANY_SLOP */
    bool in_order;
};

struct query_radius {
    double longitude;
    double latitude;
    double radius_m;
};

struct query_vector {
    struct bytes vector; /* has the size that the field asks for; finite; aligned for a double */
    uint32_t k;          /* KNN only; may be 0 */
    uint32_t ef;         /* EF_RUNTIME; 0: the field's */
    double radius;       /* range only; inclusive */
    double epsilon;      /* range only; 0: the field's */
    uint32_t distance;   /* index into the query's `distance_names`, or QUERY_NO_DISTANCE */
};

struct query_keys {
    const struct bytes *keys; /* sorted by bytes_compare, each once */
    uint32_t count;
};

struct query_node {
    enum query_kind kind;
    uint32_t number; /* below the query's node_count, and unique: for state beside the tree */
    uint32_t offset; /* in the text */
    uint32_t field;  /* the schema's number of the field, for the kinds that name `field` */
    double weight;   /* multiplies the node's score; 1 unless $weight says otherwise */
    uint32_t child_count;
    struct query_node *children; /* the first child */
    struct query_node *next;     /* the next child of the same parent */
    union {
        struct pattern tag; /* folded, unless the field is CASESENSITIVE */
        struct query_range range;
        struct query_word word;
        struct query_phrase phrase;
        struct query_radius radius;
        struct query_vector vector;
        struct query_keys keys;
    };
};

struct query {
    const struct query_node *root; /* never NULL; the filter of `knn`, if there is a KNN clause */
    uint32_t node_count;

    bool has_knn;
    uint32_t knn_field;
    struct query_vector knn; /* always yields a distance: __FIELD_score, unless it is named */

    /* The names under which hits show their distances. No name is that of a field. */
    struct bytes distance_names[QUERY_DISTANCES_MAX];
    uint32_t distance_count;

    /* There is a QUERY_WORD that is not below a QUERY_NOT: scores need the counts of words. */
    bool ranks_by_text;

    struct query_block *blocks; /* the memory of all the above */
};

/*
 * Parses `text` into *query, which the caller ends with query_deinit. Everything else is borrowed
 * until return. Returns 0; TORC_ENOMEM; TORC_ETOOBIG if options->meter stops it; or TORC_EINVAL,
 * and appends the whole text of an error reply to *error. After a failure *query is zeroed.
 *
 * Without DIALECT, the text is in dialect 1, as in Redis. If it is not valid there and the command
 * has PARAMS, it is in dialect 2, which Valkey's clients take for granted.
 */
int query_parse(struct query *query, const struct schema *schema, struct analyzer *analyzer,
                struct bytes text, const struct query_options *options,
                struct buf *error) TORC_MUST_USE;
/* Also for a zeroed query. */
void query_deinit(struct query *query);

/* The index of the name in `distance_names`, or QUERY_NO_DISTANCE. */
uint32_t query_find_distance(const struct query *query, struct bytes name);

bool query_keys_contain(const struct query_keys *keys, struct bytes key);

#endif
