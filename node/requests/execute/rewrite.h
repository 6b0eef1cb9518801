/* A handler can replace the client's command by another one, which is then routed and executed. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_REWRITE_H
#define TORC_NODE_REQUESTS_EXECUTE_REWRITE_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/commands/command.h"
#include "node/resp/reply.h"

#include <stdbool.h>
#include <stddef.h>

struct requester;
struct call;
struct worker;

/* The replacement. For example, EXEC has no keys, but becomes a command for the slot of the queued
 * commands. Its handler writes no reply, and calls rewrite_return. */
struct rewrite {
    const struct command *command;
    const struct bytes *argv;
    size_t argc;
    const struct requester *requester; /* gets the reply instead of the client; or NULL */
    bool any_slot;                     /* it contains a command with COMMAND_ANY_SLOT */
    bool owns_arguments; /* nobody else uses the arguments, so copying may consume them */
    /* Fills in the arguments on a helper, if there are very many (large_route.h); otherwise NULL.
     * Returns false if there is no memory. */
    bool (*complete)(struct rewrite *rewrite);
    /* Gives back the memory of the argument that `after` further arguments follow. Call it when
     * that argument was copied, in the order of the arguments. The arguments before it must not be
     * read afterwards, unless they are huge and were left out. NULL if the arguments are small. */
    void (*consume)(struct rewrite *rewrite, size_t after);
    void (*release)(struct rewrite *rewrite); /* any thread; once the arguments are not needed */
};

/* `rewrite` may be NULL. */
static inline bool rewrite_consumes(const struct rewrite *rewrite)
{
    return rewrite != NULL && rewrite->consume != NULL;
}

/* Writes an argument that `after` further ones follow, and consumes it if `owner` is not NULL. */
static inline void rewrite_copy_argument(struct rewrite *owner, struct reply_writer *writer,
                                         struct bytes argument, size_t after)
{
    reply_bulk(writer, argument);
    if (rewrite_consumes(owner)) {
        owner->consume(owner, after);
    }
}

/* Creates a rewrite with `argc` arguments. The caller fills in *argv after the command's name. NULL
 * without memory. */
struct rewrite *rewrite_create(struct worker *worker, const char *name, size_t argc,
                               const struct requester *requester,
                               struct bytes **argv) TORC_MUST_USE;
/* Makes the rewrite the outcome of the call, and takes ownership of it. */
void rewrite_return(struct call *call, struct rewrite *rewrite);
/* rewrite_create and rewrite_return in one. Returns the arguments to fill in; NULL without
 * memory. */
struct bytes *rewrite_begin(struct call *call, const char *name, size_t argc,
                            const struct requester *requester) TORC_MUST_USE;

#endif
