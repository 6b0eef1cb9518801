/*
 * One invocation of a script or function: finds its code and its user, and checks which commands it
 * may call. Shared by execution in one slot (run_script.h) and across slots (cross_execution.h).
 * One thread at a time.
 */
#ifndef TORC_NODE_SCRIPTS_CALLED_SCRIPT_H
#define TORC_NODE_SCRIPTS_CALLED_SCRIPT_H

#include "node/commands/call.h"
#include "node/core/scripts/script_run.h"
#include "node/requests/execute/write_checks.h"
#include "node/scripts/engine.h"
#include "node/scripts/script_access.h"

#define SCRIPT_SLICE_US 1000 /* a worker's CPU time for a script; then a helper takes over */

/* The most memory that the commands of one script may add to the nodes. Nothing else would end a
 * loop that writes. */
#define FOOTPRINT_MAX (2ull * 1024 * 1024 * 1024)
#define FOOTPRINT_ERROR "OOM the commands of the script need more than 2 GiB of memory"
#define SCRIPT_MEMORY_ERROR "ERR the script needs more than %u MiB of memory script: %s"
#define STOPPING_ERROR "CLUSTERDOWN the node is stopping"

struct call_tally;

struct script_request {
    struct bytes text; /* of the script, or the function's name */
    bool is_function;
    bool is_named; /* `text` begins with the SHA-1 of a script that the caller has retained */
    const struct bytes *keys, *values;
    size_t key_count, value_count;
    bool readonly;
    struct bytes caller; /* see script_access_caller */
};

struct called_script {
    struct call *call; /* borrowed */
    /* Points into the call; `text` is valid only until the script is loaded. */
    struct script_request request;
    const struct script *script; /* owned by the engine that loaded it */
    struct script_access access;
    struct call_tally *tally; /* counts the script's commands; borrowed */
    uint16_t database;        /* that the script has selected */
    bool readonly;
    bool at_replica_port; /* the client uses the replica port, of this node or another */
    bool has_written;
    struct write_limits limits;
};

enum load_result {
    LOAD_READY,      /* in the engine of call->worker->scripts->own */
    LOAD_REFUSED,    /* an error was replied */
    LOAD_TAKES_LONG, /* needs too much time or memory for this thread; nothing was replied */
};
/* Looks up the user and loads the code. For `slot`, see script_worker_compile. Call
 * called_script_deinit whatever the result. */
enum load_result called_script_init(struct called_script *called, struct call *call,
                                    const struct script_request *request,
                                    uint16_t slot) TORC_MUST_USE;
void called_script_deinit(struct called_script *called);
/* Replies with the error for LOAD_TAKES_LONG, when no helper can try again. */
void called_script_reply_unloaded(const struct called_script *called);

/* The memory limits for a script on this thread. */
struct engine_limits script_limits(const struct worker *thread);
struct engine_arguments called_script_arguments(const struct called_script *called,
                                                struct engine_limits limits, uint64_t seed);
/* The result borrows from the script. */
struct script_command called_script_describe(const struct called_script *called, uint16_t slot);
/* On a helper: registers the script until script_run_end, so that SCRIPT KILL finds it and clients
 * of the slot can get BUSY. Returns NULL on a worker. */
struct script_run *called_script_show(const struct called_script *called, uint16_t slot);

/* Looks up a command that the script calls. NULL: scripts may not call it here, whoever the user
 * is, and an error was replied. */
const struct command *called_script_command(const struct called_script *called,
                                            const struct bytes *argv, size_t argc,
                                            struct reply_writer *reply) TORC_MUST_USE;
/* Why the script may not execute this command now, if it may not. Until the script has written, the
 * refusal is the command's error: see called_script_refuse. Afterwards the caller must undo the
 * whole script, which must not fail halfway. */
enum write_refusal called_script_check_write(const struct called_script *called,
                                             const struct invocation *request) TORC_MUST_USE;
void called_script_refuse(const struct called_script *called, const struct invocation *request,
                          enum write_refusal refusal, struct reply_writer *reply);
/* Call it before a command with COMMAND_WRITE is executed. */
void called_script_note_write(struct called_script *called, const struct invocation *request);
/* Executes a command here, in the database that the script has selected, and tracks that
 * selection. See inner_command_run_tallied. */
void called_script_run(struct called_script *called, struct call_tally *tally,
                       const struct invocation *request, struct reply_writer *reply,
                       bool may_defer);
/* Replies with the ACL error for a command that the script's user may not call. For `reports`, see
 * script_access_refuse. */
void called_script_deny(const struct called_script *called, const struct invocation *request,
                        bool reports, struct reply_writer *reply);
/* Shows a command to MONITOR before it is executed. */
void called_script_show_command(const struct called_script *called,
                                const struct invocation *request);
/* Callbacks for an engine_host whose context begins with a struct called_script. */
bool called_script_knows(void *context, const struct bytes *argv, size_t argc);
bool called_script_permits(void *context, const struct bytes *argv, size_t argc);

#endif
