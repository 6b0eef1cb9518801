/*
 * What a thread has for scripts: its Lua engine, and the libraries of functions. A script across
 * slots takes all of that away until it ends, so it shares nothing with the scripts that run while
 * it is suspended. These get another engine: one that was returned, or a new one.
 */
#ifndef TORC_NODE_SCRIPTS_SCRIPT_WORKER_H
#define TORC_NODE_SCRIPTS_SCRIPT_WORKER_H

#include "node/commands/call.h"
#include "node/scripts/engine.h"
#include "node/scripts/library_set.h"

struct fiber;
struct worker;

struct script_worker {
    struct engine *engine;
    struct library_set libraries; /* use script_worker_libraries */
    uint64_t settings_count;      /* node->settings_count when they were set */
    struct buf wanted;            /* the first key of a script without a slot */
    struct fiber *fiber;          /* NULL until it is taken */
    struct script_worker *next;   /* a spare one of the thread, which was returned earlier */
    uint64_t returned_ms;         /* monotonic clock */
};

/* Both: of this thread. NULL if there is no memory. */
struct script_worker *script_worker_of(struct worker *worker);
/* As the settings of the cluster have them now. Borrowed until the next call. */
struct library_set *script_worker_libraries(struct worker *worker);
/* See engine_load. With *takes_long there is no reply, and a helper has to compile it. SCRIPT KILL
 * ends that, and clients of `slot` get BUSY if it lasts. A text of REQUEST_LARGE and more always
 * takes long; the helper makes it known to its node. */
const struct script *script_worker_compile(struct worker *worker, struct bytes text, uint16_t slot,
                                           struct reply_writer *reply,
                                           bool *takes_long) TORC_MUST_USE;

/* Loads the text of a library, for at most so long: see library_load. */
struct library *script_worker_load(struct worker *worker, struct bytes text,
                                   const struct engine_limits *limits, uint64_t time_us,
                                   struct reply_writer *reply,
                                   enum engine_result *result) TORC_MUST_USE;
/* Finds a function, and loads its library if need be. NULL: as above. */
const struct script *script_worker_function(struct worker *worker, struct bytes name,
                                            const struct engine_limits *limits, uint64_t time_us,
                                            struct reply_writer *reply,
                                            enum engine_result *result) TORC_MUST_USE;
/* redis.log */
void script_worker_log(struct worker *worker, int level, struct bytes text);

/* Takes worker->scripts away, with a fiber. NULL if there is no memory. */
struct script_worker *script_worker_take(struct worker *worker) TORC_MUST_USE;
/* Gives it to a thread, which may be another one. */
void script_worker_return(struct worker *worker, struct script_worker *own);
/* Regularly, on a worker: frees the spare ones that nobody has needed. */
void script_worker_tick(struct worker *worker, uint64_t now_ms);
void script_worker_destroy(struct worker *worker);

#endif
