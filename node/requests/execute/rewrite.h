/* The command that is executed in place of the one that a client has sent. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_REWRITE_H
#define TORC_NODE_REQUESTS_EXECUTE_REWRITE_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/commands/command.h"

#include <stdbool.h>
#include <stddef.h>

struct asker;
struct call;
struct worker;

/* A command of the client alone that turns out to be one for a slot, as EXEC does: its handler
 * writes no reply, and calls rewrite_return. */
struct rewrite {
    const struct command *command;
    const struct bytes *argv;
    size_t argc;
    const struct asker *asker; /* who gets the reply first; NULL = the client */
    bool any_slot;             /* it contains a command with COMMAND_ANY_SLOT */
    bool owns_arguments;       /* nobody else has their bytes, so copying may consume them */
    /* Not NULL if it has so many arguments that a helper has to fill them in: see large_route.h.
     * False: there is no memory. */
    bool (*complete)(struct rewrite *rewrite);
    void (*release)(struct rewrite *rewrite); /* any thread; the arguments are done with */
};

/* A command of so many arguments. *argv is to be filled in behind the name. NULL without memory. */
struct rewrite *rewrite_create(struct worker *worker, const char *name, size_t argc,
                               const struct asker *asker, struct bytes **argv) TORC_MUST_USE;
/* Makes it the outcome of the call, and takes it over. */
void rewrite_return(struct call *call, struct rewrite *rewrite);
/* Both. Returns the arguments; NULL without memory. */
struct bytes *rewrite_begin(struct call *call, const char *name, size_t argc,
                            const struct asker *asker) TORC_MUST_USE;

#endif
