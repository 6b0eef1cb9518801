/*
 * A script that a client has called: its code, its user, and which commands it may call. That is
 * the same in one slot (run_script.h) and across slots (cross_execution.h). One thread at a time.
 */
#ifndef TORC_NODE_SCRIPTS_CALLED_SCRIPT_H
#define TORC_NODE_SCRIPTS_CALLED_SCRIPT_H

#include "node/access/script_access.h"
#include "node/commands/call.h"
#include "node/core/script_run.h"
#include "node/scripts/engine.h"

#define SCRIPT_SLICE_US 1000 /* that a worker gives a script before a helper has to do it */

/* What the commands of one script may add to the memory of nodes. Nothing else ends a loop that
 * writes. */
#define FOOTPRINT_MAX (2ull * 1024 * 1024 * 1024)
#define FOOTPRINT_ERROR "OOM the commands of the script need more than 2 GiB of memory"
#define SCRIPT_MEMORY_ERROR "ERR the script needs more than %u MiB of memory script: %s"
#define STOPPING_ERROR "CLUSTERDOWN the node is stopping"

struct call_tally;

struct script_request {
    struct bytes text; /* of the script, or the function's name */
    bool is_function;
    const struct bytes *keys, *values;
    size_t key_count, value_count;
    bool readonly;
    struct bytes caller; /* see script_access_caller */
};

struct called_script {
    struct call *call;             /* borrowed */
    struct script_request request; /* borrows from the call; `text` only until it is loaded */
    const struct script *script;   /* of the engine that loaded it */
    struct script_access access;
    struct call_tally *tally; /* of its commands; borrowed */
    uint16_t database;        /* that it has selected */
    bool readonly;
    bool has_written;
};

enum load_result {
    LOAD_READY,      /* in the engine of call->worker->scripts */
    LOAD_REFUSED,    /* an error was replied */
    LOAD_TAKES_LONG, /* or much memory, for this thread; there is no reply */
};
/* Finds the user and the code. `slot`: see script_worker_compile. Whatever the result, call
 * called_script_deinit. */
enum load_result called_script_init(struct called_script *called, struct call *call,
                                    const struct script_request *request,
                                    uint16_t slot) TORC_MUST_USE;
void called_script_deinit(struct called_script *called);
/* The error for LOAD_TAKES_LONG, if no helper can try again. */
void called_script_reply_unloaded(const struct called_script *called);

/* What a script may use on this thread. */
struct engine_limits script_limits(const struct worker *thread);
struct engine_arguments called_script_arguments(const struct called_script *called,
                                                struct engine_limits limits, uint64_t seed);
/* The result borrows from the script. */
struct script_command called_script_describe(const struct called_script *called, uint16_t slot);
/* On a helper: lets SCRIPT KILL and clients of the slot know of the script, until script_run_end.
 * NULL on a worker. */
struct script_run *called_script_show(const struct called_script *called, uint16_t slot);

/* The command that the script calls. NULL: no user may call it here, and an error was replied. */
const struct command *called_script_command(const struct called_script *called,
                                            const struct bytes *argv, size_t argc,
                                            struct reply_writer *reply) TORC_MUST_USE;
/* Follows a SELECT. Call it after each command without keys, with that command's reply. */
void called_script_note_selection(struct called_script *called, const struct invocation *request,
                                  const struct reply_writer *reply);
/* For a command that the script's user may not call. `reports`: see script_access_refuse. */
void called_script_deny(const struct called_script *called, const struct invocation *request,
                        bool reports, struct reply_writer *reply);
/* Lets monitors see a command that is about to be executed. */
void called_script_show_command(const struct called_script *called,
                                const struct invocation *request);
/* For an engine_host whose context begins with a struct called_script. */
bool called_script_knows(void *context, const struct bytes *argv, size_t argc);
bool called_script_permits(void *context, const struct bytes *argv, size_t argc);

#endif
