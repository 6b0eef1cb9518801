#include "node/requests/machine/join.h"

#include "base/linked_list.h"
#include "node/core/worker.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/request.h"
#include "node/requests/machine/requester.h"

#include <assert.h>

static void finish_if_complete(struct join *join)
{
    if (join->waiting && (join->children == NULL || join->has_result)) {
        join_cancel(join);
        join->done(join->owner);
    }
}

/* A node request (blocking.h) replies from one slot while it still waits in the others. */
static void release(struct request *child)
{
    child->join = NULL;
    child->wait == WAIT_VALUE ? blocking_abandon(child) : request_destroy(child);
}

static void deliver(struct request *child)
{
    struct join *join = child->join;
    if (join == NULL) { /* it was cancelled */
        release(child);
        return;
    }
    assert(child->worker == join->worker);
    LIST_REMOVE(join->children, child, next, previous);
    if (join->take_reply != NULL) {
        join->take_reply(join->owner, child);
    }
    release(child);
    finish_if_complete(join);
}

/* A tracked read is noted for the client of the parent. */
static struct session *session_of(const struct request *child)
{
    return child->tracked ? request_session(child->parent) : NULL;
}

static const struct requester child_requester = {.deliver = deliver, .session = session_of};
static const struct requester at_most_once_requester = {
    .deliver = deliver, .session = session_of, .at_most_once = true};

struct request *join_add(struct join *join, size_t index)
{
    assert(!join->worker->is_helper);
    assert(!join->waiting || join->children != NULL);
    struct request *child = request_create(
        join->worker, join->at_most_once ? &at_most_once_requester : &child_requester);
    if (child != NULL) {
        child->join = join;
        child->part = index;
        LIST_APPEND(join->children, child, next, previous);
    }
    return child;
}

void join_wait(struct join *join)
{
    assert(!join->waiting);
    assert(join->done != NULL);
    join->waiting = true;
    finish_if_complete(join);
}

void join_cancel(struct join *join)
{
    join->waiting = false;
    join->has_result = false;
    while (join->children != NULL) {
        struct request *child = join->children;
        assert(child->parent == NULL); /* the child would outlive its parent */
        LIST_REMOVE(join->children, child, next, previous);
        child->join = NULL;
        if (child->blocked != NULL) {
            blocking_abandon(child);
        }
    }
}

void join_move(struct join *from, struct join *to)
{
    assert(!from->waiting);
    assert(from->worker == to->worker);
    while (from->children != NULL) {
        struct request *child = from->children;
        LIST_REMOVE(from->children, child, next, previous);
        LIST_APPEND(to->children, child, next, previous);
        child->join = to;
    }
}
