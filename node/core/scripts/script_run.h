/*
 * Records the long scripts that are running, one for each helper. It tells which slots answer BUSY,
 * and what SCRIPT KILL and FUNCTION KILL can end. Those commands also end scripts over several
 * slots, which are suspended most of the time, and so have lists of their own here. Any thread.
 */
#ifndef TORC_NODE_CORE_SCRIPTS_SCRIPT_RUN_H
#define TORC_NODE_CORE_SCRIPTS_SCRIPT_RUN_H

#include "base/buf.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "node/os/spinlock.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The error for a client that would have to wait; `command` is the one that ends the script. */
#define SCRIPT_BUSY(command)                                                                       \
    "BUSY Redis is busy running a script. You can only call " command " or SHUTDOWN NOSAVE."

#define SCRIPT_KILLED "ERR Script killed by user with SCRIPT KILL..."

struct script_run {
    _Atomic bool running;
    _Atomic bool has_written;
    _Atomic bool is_function;    /* FUNCTION KILL ends it, not SCRIPT KILL */
    _Atomic bool kill;           /* the script is asked to end */
    _Atomic uint16_t slot;       /* SLOT_COUNT = none */
    _Atomic uint64_t started_ms; /* monotonic clock */
    struct spinlock lock;
    struct buf shown; /* lock; its name and its command, as RESP */
};

/* Describes a running script. FUNCTION STATS shows `command` and the first arguments. */
struct script_command {
    bool is_function;
    bool has_written; /* the enclosing transaction has written already */
    uint16_t slot;
    const char *name;
    const char *command;
    const struct bytes *keys, *values;
    size_t key_count, value_count;
};
void script_run_begin(struct script_run *run, const struct script_command *command);
void script_run_end(struct script_run *run);
void script_run_deinit(struct script_run *run);
/* If a function is running, appends its name, command and duration as the RESP pairs of FUNCTION
 * STATS. False: no function is running. */
bool script_run_show(struct script_run *run, struct buf *out);

enum script_kind { KIND_SCRIPT = 1 << 0, KIND_FUNCTION = 1 << 1 };

/* Lets SCRIPT KILL reach a transaction over slots that contains scripts. */
struct script_watch {
    struct script_watch *next, *previous; /* lock of the list */
    uint64_t started_ms;                  /* constant; monotonic clock */
    unsigned kinds;                       /* constant; of enum script_kind */
    _Atomic bool is_waiting;              /* for a slot that other transactions have locked */
    _Atomic bool kill;                    /* the transaction is asked to undo itself */
};

/* A function over slots that has begun: it runs, or is suspended. */
struct open_function {
    struct open_function *next, *previous; /* lock of the list */
    uint64_t started_ms;                   /* constant; monotonic clock */
    struct script_command command;         /* constant */
};

/* Zeroed = none. */
struct script_watches {
    struct spinlock lock;
    struct script_watch *first;      /* lock */
    struct open_function *functions; /* lock; the oldest first */
};

void script_watch_begin(struct script_watches *all, struct script_watch *watch);
void script_watch_end(struct script_watches *all, struct script_watch *watch);
/* Sets `kill` of the transactions of this kind that have run for a while, and are not waiting for
 * others. Returns the kinds of all such long transactions, including those of the other kind. */
unsigned script_watches_kill(struct script_watches *all, enum script_kind kind);

/* The caller has set `command`. */
void open_function_begin(struct script_watches *all, struct open_function *function);
void open_function_end(struct script_watches *all, struct open_function *function);
/* As script_run_show, for the oldest open function. `out` must be empty. */
bool open_functions_show(struct script_watches *all, struct buf *out);

#define SCRIPT_ANYWHERE (SLOT_COUNT + 1)

/* A script that has run in the slot for `limit_ms` or more. NULL if there is none, or if `limit_ms`
 * is 0. SLOT_COUNT means any slot; SCRIPT_ANYWHERE also includes scripts without a slot. */
static inline const struct script_run *script_runs_long(const struct script_run *runs,
                                                        unsigned count, unsigned slot,
                                                        uint64_t now_ms, uint64_t limit_ms)
{
    for (unsigned i = 0; i < count && limit_ms > 0; i++) {
        const uint16_t held = atomic_load(&runs[i].slot);
        const bool meant = slot == SLOT_COUNT ? held != SLOT_COUNT : held == slot;
        if (atomic_load(&runs[i].running) && (meant || slot == SCRIPT_ANYWHERE) &&
            now_ms >= atomic_load(&runs[i].started_ms) + limit_ms) {
            return &runs[i];
        }
    }
    return NULL;
}

#endif
