/*
 * A node's state for scripts. node/scripts/ owns it: see scripts/scripts.h. The struct is here
 * because the request layer, which is below that folder, reads it too. Any thread.
 */
#ifndef TORC_NODE_CORE_SCRIPTS_SCRIPT_STATE_H
#define TORC_NODE_CORE_SCRIPTS_SCRIPT_STATE_H

#include "node/core/scripts/script_run.h"

struct command;
struct known_script;
struct reply_writer;
struct script_cache;
struct worker;

struct script_state {
    /* constant */
    /* True if this EVAL, EVALSHA or FCALL, as a client sends it, can use only the keys that it
     * declares and cannot publish. False in doubt, and for a script that this node does not know.
     * See scripts/confinement.h. */
    bool (*is_confined)(struct worker *worker, const struct command *command,
                        const struct bytes *argv, size_t argc);
    /* EVAL_RO for an EVAL whose script has the flag `no-writes`, and likewise for EVALSHA and
     * FCALL. Otherwise the command itself. `script` is its first argument. */
    const struct command *(*read_only_form)(struct worker *worker, const struct command *command,
                                            struct bytes script);
    /* COMMAND_WRITE and COMMAND_DENYOOM, as far as the script's own flags amount to them. */
    unsigned (*command_flags)(struct worker *worker, const struct command *command,
                              struct bytes script);
    /* For the scripts that requests name: see scripts/script_name.h. */
    struct known_script *(*retain)(struct worker *thread, struct bytes argument);
    void (*release)(struct known_script *script);
    bool (*may_send_text)(struct known_script *script, uint64_t now_ms);
    void (*write_with_text)(const struct known_script *script, struct reply_writer *writer);

    /* these have their own locks */
    struct script_cache *cache;
    struct script_run runs[WORKERS_MAX]; /* by helper */
    struct script_watches watches;
};

#endif
