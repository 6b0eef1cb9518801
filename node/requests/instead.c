#include "node/requests/instead.h"

#include "node/commands/call.h"
#include "node/core/worker.h"

#include <stdlib.h>

struct with_arguments {
    struct instead instead;
    struct bytes argv[];
};

static void release(struct instead *instead)
{
    free(instead);
}

struct instead *instead_create(struct worker *worker, const char *name, size_t argc,
                               const struct asker *asker, struct bytes **argv)
{
    struct with_arguments *made = malloc(sizeof(*made) + argc * sizeof(struct bytes));
    if (made == NULL) {
        return NULL;
    }
    made->argv[0] = bytes_of(name);
    made->instead = (struct instead){.command = command_find(worker->node->commands, made->argv[0]),
                                     .argv = made->argv,
                                     .argc = argc,
                                     .asker = asker,
                                     .release = release};
    *argv = made->argv;
    return &made->instead;
}

void instead_return(struct call *call, struct instead *instead)
{
    if (call->sequel == NULL) {
        instead->release(instead);
        reply_error(call->reply, "ERR only a client can send this command");
        return;
    }
    call->outcome = CALL_REWRITTEN;
    call->sequel->instead = instead;
}

struct bytes *instead_begin(struct call *call, const char *name, size_t argc,
                            const struct asker *asker)
{
    struct bytes *argv = NULL;
    struct instead *instead =
        call->sequel == NULL ? NULL : instead_create(call->worker, name, argc, asker, &argv);
    if (instead != NULL) {
        instead_return(call, instead);
    }
    return argv;
}
