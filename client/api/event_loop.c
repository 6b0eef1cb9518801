/* What the program's own event loop calls, torc_fd and torc_process; and torc_log. */
#include "torc/torc.h"

#include "base/error.h"
#include "client/api/fork.h"
#include "client/api/inherited.h"
#include "client/api/last_error.h"
#include "client/engine/engine.h"

int torc_fd(struct torc *handle)
{
    if (handle == NULL) {
        return TORC_EINVAL;
    }
    last_error_begin(handle);
    if (!handle->options_valid) {
        return last_error_of_options(handle);
    }
    handle_lock(handle);
    const int result = engine_open(handle);
    const bool possible = result == TORC_OK && callbacks_use_loop(handle);
    if (possible) {
        handle->loop_fd = handle->epoll_fd;
        inherited_leave(handle);
    }
    handle_unlock(handle);
    if (result != TORC_OK) {
        return last_error_set(handle, result, "there is no descriptor for the handle: %m");
    }
    if (!possible) {
        return last_error_set(handle, TORC_EINVAL,
                              "the handle runs callbacks on a thread of its own already: call "
                              "torc_fd before the first asynchronous command");
    }
    return handle->epoll_fd;
}

/* Lock held; released meanwhile. In a child that goes on with its parent's loop. False: the number
 * of the descriptor is taken. */
static bool resume_loop(struct torc *handle)
{
    handle_unlock(handle);
    fork_reopen_loops();
    handle_lock(handle);
    const bool has_number = handle->epoll_fd == handle->loop_fd;
    handle->callbacks.loop_is_lost = !has_number;
    inherited_adopt(handle, has_number ? TORC_OK : TORC_EINVAL);
    return has_number;
}

int torc_process(struct torc *handle)
{
    if (handle == NULL || !handle->options_valid) {
        return TORC_EINVAL;
    }
    last_error_begin(handle);
    pthread_testcancel();
    handle_lock(handle);
    if (handle->callbacks.loop_is_lost && !resume_loop(handle)) {
        callbacks_run(handle);
        handle_unlock(handle);
        return last_error_of_callbacks(handle, TORC_EINVAL);
    }
    handle->callbacks.processing = true;
    leader_step_once(handle, NULL);
    callbacks_run(handle);
    handle->callbacks.processing = false;
    handle_unlock(handle);
    return TORC_OK;
}

int torc_log(struct torc *handle, torc_log_line *callback, void *context)
{
    if (handle == NULL) {
        return TORC_EINVAL;
    }
    last_error_begin(handle);
    if (!handle->options_valid) {
        return last_error_of_options(handle);
    }
    handle_lock(handle);
    const int result = callbacks_start_thread(handle);
    if (result == TORC_OK) {
        handle->log = (struct log){callback, context};
    }
    handle_unlock(handle);
    return result == TORC_OK ? TORC_OK : last_error_of_callbacks(handle, result);
}
