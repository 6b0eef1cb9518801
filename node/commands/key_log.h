/*
 * The keys that a call has read and changed, in that order, each with its database. It is the only
 * source of what listeners hear of a command (core/listener.h). Changes follow from effects, so a
 * key that a command only names is not among them. One thread.
 */
#ifndef TORC_NODE_COMMANDS_KEY_LOG_H
#define TORC_NODE_COMMANDS_KEY_LOG_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct command;

enum key_use {
    KEY_USE_READ,   /* by a read-only command: a client may cache the reply */
    KEY_USE_NAMED,  /* by any other command, whatever that has done to it */
    KEY_USE_CHANGE, /* its value or its expiry time has changed */
    KEY_USE_GROUPS, /* of a stream: its groups or its counters have changed, and no entry */
    KEY_USE_EXPIRY, /* the key or some of its fields had expired, and were removed */
    KEY_USE_SWAP,   /* without a key: the database has got the keys of another one */
};

struct key_log_entry {
    enum key_use use;
    uint16_t database;
    struct bytes key; /* borrowed until the next entry is added */
};

/* Assigning an earlier copy of this struct drops the entries that were added since. So a call that
 * is undone by restoring its struct is undone here too. */
struct key_log {
    struct buf *buffer; /* borrowed; NULL: nothing is logged. Without memory it is `failed` */
    size_t size;        /* of the entries, which begin at its head */
    bool lacks_reads;   /* more keys were read than it names */
};

/* These need a buffer. */
void key_log_add(struct key_log *log, enum key_use use, unsigned database, struct bytes key);
/* The keys of a command that executes no other commands, as read or as named. */
void key_log_add_command(struct key_log *log, unsigned database, const struct command *command,
                         const struct bytes *argv, size_t argc);
/* What an effect changes. */
void key_log_add_effect(struct key_log *log, unsigned database, size_t argc,
                        const struct bytes *argv);

/* Begin with *at = 0. False after the last entry. */
bool key_log_next(const struct key_log *log, size_t *at, struct key_log_entry *out);

static inline bool key_use_changes_key(enum key_use use)
{
    return use == KEY_USE_CHANGE || use == KEY_USE_GROUPS || use == KEY_USE_EXPIRY;
}
/* The changed keys of all databases, each name once. Free the array; its keys are borrowed from the
 * log. NULL without memory. */
struct bytes *key_log_changed_keys(const struct key_log *log, size_t *count) TORC_MUST_USE;

/* The database to which the effect of a MOVE or COPY in `database` has written. */
unsigned effect_target_database(unsigned database, size_t argc, const struct bytes *argv);

#endif
