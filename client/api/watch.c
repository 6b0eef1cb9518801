#include "client/api/watch.h"

#include "base/error.h"
#include "client/api/backoff.h"
#include "client/api/helper.h"
#include "client/api/last_error.h"
#include "client/api/pipeline.h"
#include "client/api/submit.h"
#include "client/engine/transaction.h"

#include <stdio.h>

static _Thread_local unsigned running_count; /* calls of torc_watch may nest */

/* One call of torc_watch. */
struct watch {
    struct torc *handle;
    struct torc_pipeline *pipeline;
    const struct arguments *command; /* WATCH and the keys */
    torc_prepare *prepare;
    void *context;
    struct call *call; /* the WATCH of this attempt; NULL between attempts */
    bool has_conflict; /* the last attempt was not executed, since a key may have changed */
};

bool watch_is_running(void)
{
    return running_count > 0;
}

/* Frees the connection for other calls. After a failure it is closed instead. */
static void unwatch(struct torc *handle, const struct call *watch_call)
{
    const struct bytes name = BYTES_LITERAL("UNWATCH");
    ON_EXIT(call_release_at) struct call *call = call_create(&name, 1, 0);
    if (call != NULL) {
        call->watch = watch_call;
        call_set_deadline(handle, call, 0);
        (void)submit_and_wait(handle, call);
    }
}

static int prepare_and_execute(struct watch *watch, const struct call *watch_call)
{
    struct torc *handle = watch->handle;
    int result = watch->prepare(handle, watch->pipeline, watch->context);
    if (result == TORC_OK) {
        result = pipeline_execute_atomic(watch->pipeline, watch_call);
        watch->has_conflict = result == TORC_ESTALE;
        return result;
    }
    /* The function may pass on the error of one of its reads. */
    char reason[ERROR_TEXT_SIZE];
    (void)snprintf(reason, sizeof(reason), "%s",
                   torc_error_code(handle) == result ? torc_error(handle)
                                                     : "the program's function has given up");
    unwatch(handle, watch_call);
    return last_error_set(handle, result, "EXEC: not executed: %s", reason);
}

static void end_attempt(struct watch **running)
{
    struct watch *watch = *running;
    handle_lock(watch->handle);
    transaction_end_watch(watch->handle, watch->call);
    handle_unlock(watch->handle);
    call_release(watch->call);
    watch->call = NULL;
    running_count--;
}

static int attempt(struct watch *watch)
{
    struct torc *handle = watch->handle;
    watch->has_conflict = false;
    torc_pipeline_reset(watch->pipeline);
    struct call *call = call_create(watch->command->items, watch->command->count, 0);
    if (call == NULL) {
        return last_error_plain(handle, TORC_ENOMEM);
    }
    running_count++;
    watch->call = call;
    ON_EXIT(end_attempt) struct watch *running = watch;
    call->is_watch = true;
    call->repeatable = true;
    call->read_from = TORC_READ_PRIMARY;
    call_set_deadline(handle, call, 0);
    int result = submit_and_wait(handle, call);
    if (result == TORC_OK && call->reply->type == REDIS_REPLY_ERROR) {
        result = helper_fail_with_reply(handle, "WATCH", call->reply);
    }
    if (result == TORC_OK) {
        result = prepare_and_execute(watch, call);
    }
    return result;
}

static int attempt_until_unchanged(struct watch *watch)
{
    struct torc *handle = watch->handle;
    struct backoff backoff = backoff_begin(handle->options.timeout_ms);
    int result;
    do {
        result = attempt(watch);
    } while (watch->has_conflict && backoff_wait(handle, &backoff));
    if (watch->has_conflict) {
        torc_pipeline_reset(watch->pipeline);
        return last_error_set(
            handle, TORC_EAGAIN,
            "EXEC: not executed: each attempt met a changed key, or lost its node");
    }
    return result;
}

static int build_command(struct arguments *out, const struct torc_bytes *keys, size_t count)
{
    if (count >= LIBTORC_ARGUMENTS_MAX) {
        return TORC_ETOOBIG;
    }
    if (arguments_resize(out, 1 + count) != TORC_OK) {
        return TORC_ENOMEM;
    }
    out->items[0] = BYTES_LITERAL("WATCH");
    if (count == 0 || !helper_convert(out->items + 1, keys, count)) {
        return TORC_EINVAL;
    }
    return request_check(out->items, out->count);
}

int torc_watch(struct torc_pipeline *pipeline, const struct torc_bytes *keys, size_t count,
               torc_prepare *prepare, void *context)
{
    if (pipeline == NULL) {
        return TORC_EINVAL;
    }
    struct torc *handle = pipeline_handle(pipeline);
    int result = helper_begin(handle, prepare != NULL);
    if (result != TORC_OK) {
        return result;
    }
    if (!handle->options_valid) {
        return last_error_of_options(handle);
    }
    ON_EXIT(arguments_deinit) struct arguments command = {0};
    struct watch watch = {.handle = handle,
                          .pipeline = pipeline,
                          .command = &command,
                          .prepare = prepare,
                          .context = context};
    result = build_command(&command, keys, count);
    return result == TORC_OK ? attempt_until_unchanged(&watch)
                             : helper_fail(handle, result, "WATCH");
}
