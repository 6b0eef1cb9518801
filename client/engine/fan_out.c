#include "client/engine/fan_out.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"

#include <assert.h>

static void end_part(struct torc *handle, struct call *whole)
{
    assert(whole->parts_left > 0);
    whole->parts_left--;
    if (whole->parts_left == 0) {
        engine_complete(handle, whole);
    }
}

static void part_completed(struct torc *handle, struct call *part)
{
    struct call *whole = part->context;
    if (part->error != TORC_OK) {
        call_clear_result(whole);
        whole->error = part->error;
        whole->timed_out_unsent = part->timed_out_unsent;
        whole->text = part->text;
        part->text = NULL;
    } else if (whole->error == TORC_OK) {
        if (merge_reply(whole->route.merge, &whole->reply, part->reply) != TORC_OK) {
            call_set_error(whole, TORC_ENOMEM, NULL, torc_strerror(TORC_ENOMEM));
        }
        part->reply = NULL;
    }
    end_part(handle, whole);
}

static void send_part(struct torc *handle, struct call *whole, const struct endpoint *primary)
{
    struct node *node = nodes_get(&handle->nodes, primary, handle->options.connections_per_node);
    struct call *part =
        node == NULL ? NULL : call_create_encoded((struct bytes){whole->request, whole->size}, 0);
    if (part == NULL) {
        call_set_error(whole, TORC_ENOMEM, NULL, torc_strerror(TORC_ENOMEM));
        return;
    }
    part->target = node;
    part->route.readonly = whole->route.readonly;
    part->deadline_ms = whole->deadline_ms;
    part->on_complete = part_completed;
    part->context = whole;
    whole->parts_left++;
    const int result = engine_submit(handle, part);
    assert(result == TORC_OK); /* calls with a target node have no limit */
    call_release(part);
}

void fan_out(struct torc *handle, struct call *call)
{
    const struct topology *topology = handle->routing.topology;
    call_clear_result(call);
    call->maybe_executed = true; /* by the other primaries, if one of them fails */
    call->parts_left = 1;        /* for this function, since a part may fail at once */
    for (size_t i = 0; i < topology->node_count; i++) {
        if (topology->nodes[i].serves_any) {
            send_part(handle, call, &topology->nodes[i].any);
        }
    }
    call->deadline_ms = UINT64_MAX; /* its parts time out instead */
    /* No MOVED would tell a program that sends only such commands about new primaries. */
    refresh_want(&handle->refresh, false, clock_now_ms(), &handle->prng);
    engine_schedule(handle, refresh_due(&handle->refresh));
    engine_wake(handle); /* the submitting thread sees no connection that it could flush */
    end_part(handle, call);
}
