/*
 * A log of the keys that a call has read and changed, in order, each with its database. Listeners
 * (core/hooks/key_listener.h) learn about a command only from this log. Changes are derived from
 * the command's effects, so a key that the command names but leaves unchanged is not logged as
 * changed. One thread.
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
    KEY_USE_READ,    /* read by a read-only command: a client may cache the reply */
    KEY_USE_NAMED,   /* named by any other command, whether changed or not */
    KEY_USE_CHANGE,  /* its value or its expiry time has changed */
    KEY_USE_GROUPS,  /* a stream's groups or counters have changed, but not its entries */
    KEY_USE_PENDING, /* like KEY_USE_GROUPS, but the change cannot end the wait of any reader */
    KEY_USE_ITEM,    /* a read has given an item a token or a winner; Redis clients see no change */
    KEY_USE_EXPIRY,  /* the key or some of its fields had expired, and were removed */
    KEY_USE_SWAP,    /* SWAPDB has replaced the database's keys; the entry has no key */
};

struct key_log_entry {
    enum key_use use;
    uint16_t database;
    struct bytes key; /* borrowed until the next entry is added */
};

/* Assigning an earlier copy of this struct drops the entries that were added since. So a call that
 * is undone by restoring its struct is undone here too. */
struct key_log {
    struct buf *buffer; /* borrowed; NULL: nothing is logged. Lack of memory sets buffer->failed */
    size_t size;        /* bytes of entries, from the head of the buffer */
    bool lacks_reads;   /* the call has read keys that are not in the log */
};

/* The three functions that add entries need log->buffer. */
void key_log_add(struct key_log *log, enum key_use use, unsigned database, struct bytes key);
/* Adds a command's keys as KEY_USE_READ or KEY_USE_NAMED. Not for commands that run other
 * commands. */
void key_log_add_command(struct key_log *log, unsigned database, const struct command *command,
                         const struct bytes *argv, size_t argc);
/* Adds the keys that an effect changes. */
void key_log_add_effect(struct key_log *log, unsigned database, size_t argc,
                        const struct bytes *argv);

/* Begin with *at = 0. False after the last entry. */
bool key_log_next(const struct key_log *log, size_t *at, struct key_log_entry *out);

static inline bool key_use_changes_key(enum key_use use)
{
    return use == KEY_USE_CHANGE || use == KEY_USE_GROUPS || use == KEY_USE_PENDING ||
           use == KEY_USE_ITEM || use == KEY_USE_EXPIRY;
}
/* True for a change that a client's cached reply may depend on. */
static inline bool key_use_is_visible_change(enum key_use use)
{
    return key_use_changes_key(use) && use != KEY_USE_ITEM;
}
/* The changed keys of all databases, each name once. Free the array; its keys are borrowed from the
 * log. NULL without memory. */
struct bytes *key_log_changed_keys(const struct key_log *log, size_t *count) TORC_MUST_USE;

/* The database to which the effect of a MOVE or COPY in `database` has written. */
unsigned effect_target_database(unsigned database, size_t argc, const struct bytes *argv);

#endif
