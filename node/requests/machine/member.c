#include "node/requests/machine/member.h"

#include "node/core/sessions/session.h"
#include "node/core/worker.h"
#include "node/requests/machine/request.h"

#define BODY_AT 2 /* after torc.all.* and the routing key */

bool member_is_allowed(const struct worker *worker, const struct session *session, size_t key_count,
                       size_t size)
{
    /* Any other mode, such as tracking, needs the client's own request. */
    const unsigned harmless =
        SESSION_MULTI | SESSION_DATABASE | SESSION_CHECKED | SESSION_MONITORED;
    return key_count <= MEMBER_KEYS_MAX && size <= MEMBER_SIZE_MAX &&
           session->access == ACCESS_ANY &&
           (atomic_load_explicit(&session->modes, memory_order_relaxed) & ~harmless) == 0 &&
           !atomic_load_explicit(&session->no_touch, memory_order_relaxed) &&
           !worker->groups.is_changing;
}

struct member_body member_body_of(const struct worker *worker, const struct bytes *argv,
                                  size_t argc)
{
    struct member_body body = {.argv = argv + BODY_AT, .argc = argc - BODY_AT};
    body.command =
        command_resolve(command_find(worker->node->commands, *body.argv), body.argv, body.argc);
    body.keys_end = command_keys_end(body.command, body.argv, body.argc);
    return body;
}

void member_note_slots(struct request *request, const struct bytes *argv, size_t argc)
{
    const struct member_body body = member_body_of(request->worker, argv, argc);
    struct buf *slots = &request_edit_rare(request)->member_slots;
    for (size_t i = (size_t)body.command->first_key; i < body.keys_end;
         i = command_key_next(body.command, i)) {
        const uint16_t slot = key_groups_slot(request->groups, body.argv[i]);
        buf_append(slots, &slot, sizeof(slot));
    }
    request->text.failed = request->text.failed || slots->failed;
}

const uint16_t *member_slots(const struct request *request, size_t *count)
{
    const struct buf *slots = &request_rare(request)->member_slots;
    *count = buf_size(slots) / sizeof(uint16_t);
    return (const void *)buf_head(slots);
}
