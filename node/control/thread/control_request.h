/*
 * Sends a small command from the control thread to another node, and passes its reply, a bulk
 * string, to a callback. Control thread.
 */
#ifndef TORC_NODE_CONTROL_THREAD_CONTROL_REQUEST_H
#define TORC_NODE_CONTROL_THREAD_CONTROL_REQUEST_H

#include "base/bytes.h"

#include <stddef.h>

struct control_thread;
struct peer;

/* `bulk` is the reply, borrowed for the call. Its data is NULL if no bulk came. */
typedef void control_request_done(void *context, struct bytes bulk);

/* Calls `done`, if that is not NULL, exactly once; perhaps before this function returns. */
void control_request_send(struct control_thread *thread, struct peer *peer, size_t argc,
                          const struct bytes *argv, control_request_done *done, void *context);

#endif
