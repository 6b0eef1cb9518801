/*
 * Sorts values into kinds, keeps a dictionary for each kind, and decides when to train a new one.
 * Pure; the caller lets one thread in at a time.
 *
 *      WATCHING ── the values shrink less than expected ──► SAMPLING ──► SAMPLED ──► TRAINING
 *         ▲                                                                             │
 *         └──────────── a better dictionary, or a longer watch before the next try ─────┘
 *
 * Values of a kind without a dictionary are only counted, never compressed. A dictionary that was
 * replaced is *retired*, and is freed with its last value.
 */
#ifndef TORC_NODE_STORE_COMPRESSION_KINDS_H
#define TORC_NODE_STORE_COMPRESSION_KINDS_H

#include "node/store/compression/training.h"

/* A kind is a hash, so two sorts of value may share one. They then share a dictionary. */
#define KINDS 16u
#define KIND_NOISE KINDS     /* looks encrypted, or compressed already */
#define DICTIONARIES_MAX 48u /* of a node, with the retired ones; about 200 KB each */

/* Guesses the kind from the key's prefix and the value's first bytes. `type` is any number that
 * tells formats apart. */
unsigned kind_of(unsigned type, struct bytes key, struct bytes value);

/* Values that a thread has tried to compress. One that stayed plain counts with its plain size. */
struct kind_tally {
    uint64_t plain_bytes, stored_bytes;
};

enum kind_stage { KIND_WATCHING, KIND_SAMPLING, KIND_SAMPLED, KIND_TRAINING };

struct kind {
    enum kind_stage stage;
    struct dictionary *dictionary; /* retained; NULL = none */
    unsigned expected_permille;    /* of the plain size, as measured on samples */
    unsigned failures;             /* trainings in a row that found nothing better */
    uint64_t peak_bytes;           /* the most that the dictionary's values have taken */
    struct kind_tally watched;
    struct samples samples;
};

/* Zeroed = no dictionary yet. */
struct kinds {
    struct kind kinds[KINDS];
    struct dictionary *all[DICTIONARIES_MAX]; /* owned */
    unsigned count;
    uint64_t version;  /* grows when a kind's dictionary or stage changes */
    uint64_t lifetime; /* grows at kinds_forget */
};

/* No value and no thread may use a dictionary any more. */
void kinds_deinit(struct kinds *kinds);
void kinds_watch(struct kinds *kinds, unsigned kind, struct kind_tally tally);
/* Call it before all plain values are watched again. Otherwise a few values would add up, and get a
 * dictionary that takes more than it saves. */
void kinds_recount(struct kinds *kinds);
/* Does nothing unless the kind is SAMPLING. */
void kinds_sample(struct kinds *kinds, unsigned kind, struct bytes value);
/* Gives a kind that has no dictionary this one, which is moved. NULL is allowed. */
void kinds_preset(struct kinds *kinds, unsigned kind, struct dictionary *dictionary);
/* Retires all dictionaries, and drops the samples, also those of a training under way. */
void kinds_forget(struct kinds *kinds);
/* Retires the dictionaries of kinds that once had many values, and now have few. */
void kinds_retire_unused(struct kinds *kinds);
/* Frees the retired dictionaries that nothing uses. True if it has condemned one that has only a
 * few values left: see compressed_is_outdated. */
bool kinds_tidy(struct kinds *kinds);
struct compressed_sizes kinds_values(const struct kinds *kinds);
size_t kinds_memory(const struct kinds *kinds);

/* A training, which runs without the caller's lock. */
struct kind_training {
    unsigned kind;
    uint64_t lifetime;
    struct samples samples;
    struct dictionary *former; /* retained; or NULL */
    struct trained result;
};

/* False if no kind is SAMPLED. */
bool kinds_begin_training(struct kinds *kinds, struct kind_training *out);
void kind_training_run(struct kind_training *training);
/* Also for a training that has not run. True if the kind has got a new dictionary. */
bool kinds_end_training(struct kinds *kinds, struct kind_training *training);

#endif
