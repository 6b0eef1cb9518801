/* What an import has found or copied, by type, and what it has left out, by reason. Pure. */
#ifndef TORC_CLIENT_IMPORT_TALLY_H
#define TORC_CLIENT_IMPORT_TALLY_H

#include "client/import/job.h"
#include "rdb/rdb_file.h"

#define TALLY_REASONS_MAX 16 /* the last entry collects all further reasons */
#define TALLY_REASON_SIZE 200
/* A reason that both a snapshot and a command can give. */
#define TALLY_BLESSED                                                                              \
    "the protection of BLESS: the key is copied, but may be evicted unless a tenant or key group " \
    "keeps it"

struct tally_row {
    uint64_t taken;
    uint64_t expired; /* already expired at the source, so nothing is lost */
    uint64_t left_out;
};

struct tally_reason {
    char text[TALLY_REASON_SIZE];
    char first[QUOTE_SIZE + 32]; /* the first key and its database; "" = no key */
    uint64_t count;
};

/* Zeroed = nothing yet. */
struct tally {
    struct tally_row rows[RDB_KIND_COUNT];
    uint64_t commands;
    uint64_t keys_left_out;
    struct tally_reason reasons[TALLY_REASONS_MAX];
    size_t reason_count; /* 0: nothing is left out */
};

/* The location of a key in the source. */
struct tally_place {
    uint64_t database;
    struct bytes key; /* data is NULL for a library or module data */
};

void tally_leave_out(struct tally *tally, enum rdb_kind kind, const char *reason,
                     struct tally_place place);
/* Records a reason without counting a value as left out. */
void tally_add_reason(struct tally *tally, const char *reason, struct tally_place place);
/* The number of keys taken, without libraries. */
uint64_t tally_keys(const struct tally *tally);

/* Appends a line of the table, unless all its numbers are 0. */
void tally_write_row(const char *name, const struct tally_row *row, struct buf *out);
/* Appends the table of types. `heading` is the title of the first numeric column. */
void tally_write_rows(const struct tally *tally, const char *heading, struct buf *out);
/* Appends a line for each reason; each line begins with `word`. */
void tally_write_reasons(const struct tally *tally, const char *word, struct buf *out);

#endif
