/*
 * The values of the near cache: keys and values, bounded in bytes. An entry is good as long as the
 * node that it was read from reports its changes. Any thread; the table has a lock for each of its
 * parts. It knows no connections, and no clock: times are arguments.
 *
 *      hash ─► part ─► bucket ─► entry ─► entry
 *
 * All entries of a part are also in a list by age. The oldest is evicted first, unless it was used.
 *
 * A key may change between the read and the storing of its value, and the report may arrive first.
 * So a reader takes a ticket before it asks the server. A report for the key makes the ticket
 * invalid.
 */
#ifndef TORC_CLIENT_ENGINE_NEAR_TABLE_H
#define TORC_CLIENT_ENGINE_NEAR_TABLE_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "torc/torc.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The node that values were read from, and that reports their changes. Outlives the entries. */
struct near_source {
    _Atomic(uint64_t) verified_ms; /* all changes made before this time have been reported */
    _Atomic(uint32_t) generation;  /* entries of an earlier generation are forgotten */
    _Atomic(bool) used;            /* an entry of it was served or stored */
};

struct near_table;

/* A key with its hash. */
struct near_key {
    struct bytes key; /* borrowed */
    uint64_t hash;
};
struct near_key near_key_of(struct bytes key);

/* bytes_max includes the table's own memory. NULL without memory. */
struct near_table *near_table_create(size_t bytes_max);
void near_table_destroy(struct near_table *table); /* NULL is allowed */
/* In the child of a fork: empties the parts that other threads were using. */
void near_table_repair(struct near_table *table);

/* 0: *value, which the caller frees, is the key's value. TORC_ENOTFOUND: the key is known not to
 * exist. TORC_EAGAIN: nothing is known that was true at `since_ms` or later. TORC_ENOMEM. */
int near_table_get(struct near_table *table, const struct near_key *key, uint64_t since_ms,
                   struct torc_value *value) TORC_MUST_USE;

uint64_t near_table_ticket(struct near_table *table, const struct near_key *key);
/* What a server answered. */
struct near_value {
    struct near_source *source;
    uint32_t generation; /* of the source, when the server was asked */
    uint64_t read_ms;    /* when the server was asked */
    uint64_t ticket;     /* taken before that */
    struct bytes value;  /* data NULL: the key does not exist */
};
/* Stores a copy; not if the ticket is invalid, if the value is too large, or without memory. */
void near_table_put(struct near_table *table, const struct near_key *key,
                    const struct near_value *value);
/* The key may have changed. */
void near_table_forget(struct near_table *table, const struct near_key *key);

/* Adds the numbers of entries and bytes now, and of hits and misses so far. */
void near_table_count(struct near_table *table, struct torc_near_stats *stats);

/* Longer keys are not stored. */
#define NEAR_KEY_SIZE_MAX 1024

#endif
