#include "node/requests/execute/rewrite.h"

#include "node/commands/call.h"
#include "node/core/worker.h"

#include <stdlib.h>

struct with_arguments {
    struct rewrite rewrite;
    struct bytes argv[];
};

static void release(struct rewrite *rewrite)
{
    free(rewrite);
}

struct rewrite *rewrite_create(struct worker *worker, const char *name, size_t argc,
                               const struct requester *requester, struct bytes **argv)
{
    struct with_arguments *made = malloc(sizeof(*made) + argc * sizeof(struct bytes));
    if (made == NULL) {
        return NULL;
    }
    made->argv[0] = bytes_of(name);
    made->rewrite = (struct rewrite){.command = command_find(worker->node->commands, made->argv[0]),
                                     .argv = made->argv,
                                     .argc = argc,
                                     .requester = requester,
                                     .release = release};
    *argv = made->argv;
    return &made->rewrite;
}

void rewrite_return(struct call *call, struct rewrite *rewrite)
{
    if (call->sequel == NULL) {
        rewrite->release(rewrite);
        reply_error(call->reply, "ERR only a client can send this command");
        return;
    }
    call->outcome = CALL_REWRITTEN;
    call->sequel->rewrite = rewrite;
}

struct bytes *rewrite_begin(struct call *call, const char *name, size_t argc,
                            const struct requester *requester)
{
    struct bytes *argv = NULL;
    struct rewrite *rewrite =
        call->sequel == NULL ? NULL : rewrite_create(call->worker, name, argc, requester, &argv);
    if (rewrite != NULL) {
        rewrite_return(call, rewrite);
    }
    return argv;
}
