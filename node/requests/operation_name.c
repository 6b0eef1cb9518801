#include "node/requests/operation_name.h"

#include "base/list.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/asker.h"
#include "node/requests/fingerprint.h"
#include "node/requests/operation.h"

#include <string.h>
#include <xxhash.h>

static struct names *names_for(const struct operation *operation)
{
    struct worker *worker = operation->worker;
    return operation->blocked != NULL ? &worker->wait_names : &worker->names;
}

static uint64_t make_origin(const struct operation *operation)
{
    const struct worker *worker = operation->worker;
    struct {
        struct node_id id;
        uint32_t worker;
        uint64_t incarnation;
    } origin;
    memset(&origin, 0, sizeof(origin));
    origin.id = worker->node->id;
    origin.worker = worker->index + (operation->blocked != NULL ? 1u << 31 : 0);
    origin.incarnation = worker->node->incarnation;
    return XXH3_64bits(&origin, sizeof(origin)) & ~WRITE_NAME_OF_CLIENT;
}

static bool needs_name(const struct operation *operation)
{
    return operation->write_name.id == 0 && operation->asker->refuse == NULL &&
           operation->slot != FRAME_NO_SLOT && (operation->command->flags & COMMAND_WRITE) != 0;
}

void operation_name_write(struct operation *operation)
{
    struct names *names = names_for(operation);
    if (needs_name(operation)) {
        if (names->origin == 0) {
            names->origin = make_origin(operation);
        }
        operation->write_name =
            (struct write_name){.origin = names->origin, .id = ++names->last_id};
        operation->named_ms = clock_monotonic_ms();
        operation->listed = true;
        LIST_APPEND(names->first, operation, named_next, named_previous);
    }
    if (operation->listed) {
        operation->write_name.settled = names->first->write_name.id;
    }
}

void operation_set_name(struct operation *operation, const struct write_name *write_name,
                        uint64_t age_ms)
{
    const uint64_t now_ms = clock_monotonic_ms();
    operation->write_name = *write_name;
    operation->origin = (struct request_origin){.id = fingerprint_of_name(write_name)};
    operation->named_ms = now_ms > age_ms ? now_ms - age_ms : 0;
}

void operation_forget_name(struct operation *operation)
{
    struct names *names = names_for(operation);
    if (!operation->listed) {
        return; /* it has no name, or one from another node or from a client */
    }
    LIST_REMOVE(names->first, operation, named_next, named_previous);
    operation->write_name = (struct write_name){0};
    operation->named_ms = 0;
    operation->listed = false;
}
