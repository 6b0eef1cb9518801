#include "node/control/thread/control_request.h"

#include "base/error.h"
#include "node/control/thread/control_thread.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/resp/request_text.h"

#include <assert.h>
#include <stdlib.h>

#define REQUEST_LIMIT_MS 2000

/* Freed after the response. */
struct control_request {
    struct link_request request;
    control_request_done *done;
    void *context;
    struct buf command; /* kept here, because a large command is sent in parts */
};

static void destroy(struct control_request *control_request)
{
    if (control_request != NULL) {
        buf_deinit(&control_request->command);
        free(control_request);
    }
}

static void on_response(struct link_request *request, int result, const struct frame *frame)
{
    struct control_request *control_request =
        (struct control_request *)((char *)request - offsetof(struct control_request, request));
    struct bytes content = {NULL, 0};
    if (result == TORC_OK) {
        content = frame_bulk(frame);
    }
    if (control_request->done != NULL) {
        control_request->done(control_request->context, content);
    }
    destroy(control_request);
}

void control_request_send(struct control_thread *thread, struct peer *peer, size_t argc,
                          const struct bytes *argv, control_request_done *done, void *context)
{
    assert(control_thread_is_current(thread));
    struct control_request *control_request = calloc(1, sizeof(*control_request));
    struct link *link = links_get(&thread->links, peer->index);
    int result = TORC_ENOMEM;
    if (control_request != NULL) {
        request_append(&control_request->command, argc, argv);
    }
    if (control_request != NULL && link != NULL && !control_request->command.failed) {
        control_request->context = context;
        control_request->done = done;
        control_request->request.done = on_response;
        control_request->request.deadline_ms = clock_monotonic_ms() + REQUEST_LIMIT_MS;
        result = link_send(link, &control_request->request, FRAME_NO_SLOT, 0,
                           (struct bytes){NULL, 0}, buf_bytes(&control_request->command));
    }
    if (result != TORC_OK) {
        destroy(control_request);
        if (done != NULL) {
            done(context, (struct bytes){NULL, 0});
        }
    }
}
