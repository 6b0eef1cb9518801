/*
 * The long scripts that this node's helpers execute, one for each helper: whose slot answers BUSY,
 * and what SCRIPT KILL and FUNCTION KILL end. These also end scripts across slots, which are mostly
 * suspended. Any thread.
 */
#ifndef TORC_NODE_CORE_SCRIPT_RUN_H
#define TORC_NODE_CORE_SCRIPT_RUN_H

#include "base/buf.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "node/os/spinlock.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The error for whoever would have to wait; `command` ends the script. */
#define SCRIPT_BUSY(command)                                                                       \
    "BUSY Redis is busy running a script. You can only call " command " or SHUTDOWN NOSAVE."

#define SCRIPT_KILLED "ERR Script killed by user with SCRIPT KILL..."

struct script_run {
    _Atomic bool running;
    _Atomic bool has_written;
    _Atomic bool is_function;    /* of a library, so that FUNCTION KILL concerns it */
    _Atomic bool kill;           /* it is to end */
    _Atomic uint16_t slot;       /* SLOT_COUNT = none */
    _Atomic uint64_t started_ms; /* monotonic clock */
    struct spinlock lock;
    struct buf shown; /* lock; its name and its command, as RESP */
};

/* What is executed: `command` with its arguments, of which the first ones are shown. */
struct script_command {
    bool is_function;
    bool has_written; /* the transaction that it is a part of */
    uint16_t slot;
    const char *name;
    const char *command;
    const struct bytes *keys, *values;
    size_t key_count, value_count;
};
void script_run_begin(struct script_run *run, const struct script_command *command);
void script_run_end(struct script_run *run);
void script_run_deinit(struct script_run *run);
/* If a function is running, appends name, command and duration, each behind the word for it, as
 * RESP. False: none is. */
bool script_run_show(struct script_run *run, struct buf *out);

enum script_kind { KIND_SCRIPT = 1 << 0, KIND_FUNCTION = 1 << 1 };

/* A transaction over slots that has scripts. */
struct script_watch {
    struct script_watch *next, *previous; /* lock of the list */
    uint64_t started_ms;                  /* constant; monotonic clock */
    unsigned kinds;                       /* constant; of enum script_kind */
    _Atomic bool is_waiting;              /* for a slot that others have */
    _Atomic bool kill;                    /* it is to be undone */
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
/* Sets `kill` of those that have lasted for a while, and do not wait for others. Returns the kinds
 * of all such, also of those that it has left alone. */
unsigned script_watches_kill(struct script_watches *all, enum script_kind kind);

/* The caller has set `command`. */
void open_function_begin(struct script_watches *all, struct open_function *function);
void open_function_end(struct script_watches *all, struct open_function *function);
/* As script_run_show, for the oldest. `out` is empty. */
bool open_functions_show(struct script_watches *all, struct buf *out);

#define SCRIPT_ANYWHERE (SLOT_COUNT + 1)

/* A script that has been executed in the slot for `limit_ms` or more; NULL = none, also if that is
 * 0. SLOT_COUNT means any slot, SCRIPT_ANYWHERE also none. */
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
