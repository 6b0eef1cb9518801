/*
 * What an index gets from one key: its tags, numbers, points, words and vectors. There are two
 * steps, so that the slot's lock is held only for copying:
 *
 *      hash or JSON ── document_read ──► copied values ── document_analyze ──► fields[]
 *                      under the lock                     without the lock
 *
 * Between the two, document_digest and index_compare may find fields that an index already has.
 * Those are not analyzed.
 *
 * Use one document for key after key: it keeps its memory, so a small key allocates nothing. All
 * that it points to is borrowed until the next document_read. One thread at a time. Pure.
 */
#ifndef TORC_NODE_INDEX_SCHEMA_DOCUMENT_H
#define TORC_NODE_INDEX_SCHEMA_DOCUMENT_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/meter.h"
#include "node/index/schema/analyzer.h"
#include "node/index/schema/schema.h"
#include "node/store/algorithms/geohash.h"
#include "node/store/store.h"

/* These limits bound the work for one key. A key that exceeds one of them is not indexed. */
#define DOCUMENT_SIZE_MAX (4u * 1024 * 1024)       /* bytes of all values that the schema names */
#define DOCUMENT_ITEMS_MAX (256u * 1024)           /* tags, numbers, points and words together */
#define DOCUMENT_VECTORS_MAX 1024                  /* in one field */
#define DOCUMENT_PATH_STEPS_MAX (4u * 1024 * 1024) /* of all JSON paths: see json_path.h */
#define DOCUMENT_ALL_VECTORS_MAX 4096              /* in all fields */
/* To add its vectors to graphs, all but the first: some seconds. See vector_graph_steps. */
#define DOCUMENT_GRAPH_STEPS_MAX (UINT64_C(1) << 28)

/* Positions that are left out between the strings of a JSON array, so that no phrase spans two. */
#define DOCUMENT_POSITION_GAP 100

#define NO_DIGEST 0 /* the field counts as changed */

/* Random, and unknown to clients. */
struct digest_key {
    uint64_t words[2];
};

struct document_word {
    struct bytes word; /* folded; empty for an empty string in a field with INDEXEMPTY */
    struct bytes stem; /* equal to the word in a field with NOSTEM */
    uint32_t position; /* in its field, from 0. Stop words are left out and take no position */
};

struct document_field {
    bool is_present;   /* the key has the field, and the field is not JSON's null */
    bool is_unchanged; /* set by index_compare; of what follows, only `count` is then valid */
    uint32_t count;    /* of the items below; 0 in a field with NOINDEX */
    union {
        const struct bytes *tags;          /* sorted, each once; folded unless CASESENSITIVE */
        const double *numbers;             /* in the key's order, may repeat; never NaN or -0 */
        const struct geo_point *points;    /* valid */
        const struct document_word *words; /* by position */
        const struct bytes *vectors;       /* of the field's size, finite, aligned to 8 bytes */
    };

    /* The field's first value, whether or not the field is SORTABLE. A vector has none. */
    bool has_sort_value;
    double sort_number;     /* NUMERIC */
    struct bytes sort_text; /* TAG, TEXT, GEO: all of the value; folded if SORTABLE without UNF */

    uint64_t digest; /* of the values, or NO_DIGEST */

    /* private */
    uint32_t first_value, value_count;
    size_t items_offset;
};

/* Zeroed = ready for document_read. */
struct document {
    const struct schema *schema;   /* borrowed */
    struct document_field *fields; /* one for each field of the schema; valid once analyzed */
    /* When a field of the hash expires, and the key must be read again; 0 = never. Set also if the
     * key cannot be indexed. The key's own expiry is the caller's matter. */
    uint64_t stale_at_ms;
    char error[192]; /* why the key cannot be indexed; empty except after TORC_EINVAL */

    /* private */
    struct buf field_array, values, items, scratch;
    struct document_block *blocks;
    size_t size;
    uint32_t item_count, vector_count;
    uint64_t graph_steps;
};

void document_deinit(struct document *document);
/* Gives up the content, and frees the memory that only a large key has needed. */
void document_clear(struct document *document);
size_t document_memory(const struct document *document); /* bytes allocated */

/*
 * Copies the values that the schema names. The caller holds the slot's lock. The object may be
 * compressed. Fields of a hash that have expired at `now_ms` are absent.
 *
 * 0; TORC_ENOTFOUND: the key has another type, or all its fields have expired; TORC_EINVAL: the key
 * cannot be indexed; TORC_ETOOBIG: `meter` has refused; TORC_ENOMEM.
 */
int document_read(struct document *document, const struct schema *schema,
                  const struct object *object, uint64_t now_ms, struct meter *meter) TORC_MUST_USE;

/* Gives the fields their digests, after document_read has returned 0. Whatever a client writes,
 * different values have the same digest once in 2^64 times. 0, or TORC_ETOOBIG: `meter` has
 * refused. */
int document_digest(struct document *document, const struct digest_key *key,
                    struct meter *meter) TORC_MUST_USE;

/* True if the key's new entry takes the field over from its old entry. */
static inline bool document_keeps_field(const struct document *document, size_t field)
{
    return document->error[0] == '\0' && document->fields[field].is_unchanged;
}

/* Fills document->fields, after document_read has returned 0. 0; TORC_EINVAL: the key cannot be
 * indexed; TORC_ETOOBIG: `meter` has refused, and the call may be repeated; TORC_ENOMEM. */
int document_analyze(struct document *document, struct analyzer *analyzer,
                     struct meter *meter) TORC_MUST_USE;

#endif
