#include "node/transactions/blocking/wait_parent.h"

#include "base/error.h"
#include "node/core/worker.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/blocking.h"
#include "node/requests/machine/request.h"
#include "node/resp/request_text.h"

#include <assert.h>

struct request *wait_parent_end(struct wait_parent *parent)
{
    struct request *request = parent->request;
    join_cancel(&parent->join);
    blocking_hand_back(request);
    buf_deinit(&request->answer.bytes);
    request->answer.bytes = parent->reply;
    parent->destroy(parent->join.owner);
    return request;
}

/* Ends the wait without a reply: blocking_ends decides what the client gets. */
static void end_empty(struct wait_parent *parent)
{
    buf_deinit(&parent->reply);
    request_start(wait_parent_end(parent));
}

bool wait_parent_end_if_unblocked(struct wait_parent *parent)
{
    const struct blocking_state *blocked = parent->request->blocked;
    const bool ends = blocked->gone || blocked->recalled || blocked->reason != UNBLOCK_NONE;
    if (ends) {
        end_empty(parent);
    }
    return ends;
}

void wait_parent_time_out(struct wait_parent *parent)
{
    parent->request->blocked->reason = UNBLOCK_TIMEOUT;
    end_empty(parent);
}

static void on_recall(struct request *request)
{
    struct wait_parent *parent = request->context;
    if (parent->blocks) { /* otherwise the owner checks after the last child has replied */
        end_empty(parent);
    }
}

void wait_parent_begin(struct wait_parent *parent, struct request *request)
{
    parent->request = request;
    parent->join.worker = request->worker;
    blocking_hand_over(request, parent, on_recall);
}

bool wait_parent_start(struct wait_parent *parent, const struct wait_child *child)
{
    const struct request *request = parent->request;
    struct request *part = join_add(&parent->join, 0);
    if (part == NULL) {
        return false;
    }
    const struct command *command = command_find(request->worker->node->commands, child->argv[0]);
    part->command = command_resolve(command, child->argv, child->argc);
    part->slot = child->slot;
    part->database = request->database;
    part->protocol = child->protocol;
    request_append(&part->text, child->argc, child->argv);
    if (child->blocks && blocking_of_part(part, request->blocked, child->until_ms) != TORC_OK) {
        request_fail(part, "ERR out of memory");
        return true;
    }
    if (child->blocks) {
        part->blocked->again = child->again;
    }
    request_start(part);
    return true;
}

void wait_parent_keep(struct wait_parent *parent, struct request *child)
{
    assert(parent->reply.data == NULL);
    parent->reply = child->answer.bytes;
    buf_init(&child->answer.bytes);
}
