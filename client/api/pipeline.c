/* Pipelines: commands that a program collects and sends together. */
#include "client/api/pipeline.h"

#include "base/error.h"
#include "client/api/call_build.h"
#include "client/api/last_error.h"
#include "client/api/submit.h"
#include "client/api/watch.h"
#include "client/rules/reply.h"

#include <stdlib.h>

#define CALLS_CAPACITY_MIN 16

struct torc_pipeline {
    struct torc *handle; /* borrowed */
    struct call **calls;
    size_t count;
    size_t capacity;
    size_t bytes; /* of all requests */
    bool executed;
    bool lacks_command; /* an append has failed */
};

int torc_pipeline_create(struct torc *handle, struct torc_pipeline **out)
{
    if (out == NULL) {
        return TORC_EINVAL;
    }
    *out = NULL;
    if (handle == NULL) {
        return TORC_EINVAL;
    }
    last_error_begin(handle);
    struct torc_pipeline *pipeline = calloc(1, sizeof(*pipeline));
    if (pipeline == NULL) {
        return last_error_plain(handle, TORC_ENOMEM);
    }
    pipeline->handle = handle;
    *out = pipeline;
    return TORC_OK;
}

void torc_pipeline_destroy(struct torc_pipeline *pipeline)
{
    if (pipeline != NULL) {
        torc_pipeline_reset(pipeline);
        free(pipeline->calls);
        free(pipeline);
    }
}

/* Begins a function that is not allowed once the pipeline is executed. */
static int begin(struct torc_pipeline *pipeline)
{
    if (pipeline == NULL) {
        return TORC_EINVAL;
    }
    last_error_begin(pipeline->handle);
    if (pipeline->executed) {
        return last_error_set(pipeline->handle, TORC_EINVAL,
                              "the pipeline has been executed; reset it first");
    }
    return TORC_OK;
}

/* Takes the call over, also on failure. */
static int append(struct torc_pipeline *pipeline, struct call *call)
{
    if (pipeline->count == pipeline->capacity) {
        size_t capacity = pipeline->capacity == 0 ? CALLS_CAPACITY_MIN : 2 * pipeline->capacity;
        struct call **calls = realloc(pipeline->calls, capacity * sizeof(struct call *));
        if (calls == NULL) {
            call_release(call);
            return last_error_plain(pipeline->handle, TORC_ENOMEM);
        }
        pipeline->calls = calls;
        pipeline->capacity = capacity;
    }
    /* A single command may be larger, because its own limits have been checked. */
    if (pipeline->count == PIPELINE_COMMANDS_MAX ||
        (pipeline->count > 0 && pipeline->bytes + call->size > PIPELINE_SIZE_MAX)) {
        call_release(call);
        return last_error_set(pipeline->handle, TORC_ETOOBIG,
                              "over a limit: %zu commands and %zu bytes a pipeline",
                              (size_t)PIPELINE_COMMANDS_MAX, (size_t)PIPELINE_SIZE_MAX);
    }
    pipeline->bytes += call->size;
    pipeline->calls[pipeline->count++] = call;
    return TORC_OK;
}

static int end_append(struct torc_pipeline *pipeline, int result)
{
    if (result != TORC_OK && pipeline != NULL) {
        pipeline->lacks_command = true;
    }
    return result;
}

int torc_pipeline_append(struct torc_pipeline *pipeline, const char *format, ...)
{
    struct call *call;
    int result = begin(pipeline);
    if (result == TORC_OK) {
        va_list arguments;
        va_start(arguments, format);
        result = call_build_format(pipeline->handle, &call, format, arguments);
        va_end(arguments);
    }
    return end_append(pipeline, result == TORC_OK ? append(pipeline, call) : result);
}

int torc_pipeline_append_argv(struct torc_pipeline *pipeline, int argc, const char **argv,
                              const size_t *sizes)
{
    struct call *call;
    int result = begin(pipeline);
    if (result == TORC_OK) {
        result = call_build_argv(pipeline->handle, &call, NULL, argc, argv, sizes);
    }
    return end_append(pipeline, result == TORC_OK ? append(pipeline, call) : result);
}

static bool has_write(const struct torc_pipeline *pipeline)
{
    for (size_t i = 0; i < pipeline->count; i++) {
        if (!pipeline->calls[i]->route.readonly) {
            return true;
        }
    }
    return false;
}

int torc_pipeline_execute(struct torc_pipeline *pipeline)
{
    int result = begin(pipeline);
    if (result != TORC_OK) {
        return result;
    }
    pipeline->executed = true;
    /* The thread waits for the write in any case, and two lanes would cost more packets. */
    const bool shuns_quick_lane = has_write(pipeline) || watch_is_running();
    for (size_t i = 0; i < pipeline->count; i++) {
        struct call *call = pipeline->calls[i];
        call->shuns_quick_lane = shuns_quick_lane;
        if (i == 0) {
            call_set_deadline(pipeline->handle, call, 0);
        }
        call->deadline_ms = pipeline->calls[0]->deadline_ms;
        call->has_time_to_block = false;
        call->origin = call->route.blocking ? NULL : (const void *)(uintptr_t)pthread_self();
    }
    return submit_all_and_wait(pipeline->handle, pipeline->calls, pipeline->count);
}

/* One call with MULTI, the pipeline's commands and EXEC. NULL without memory. */
static struct call *build_transaction(const struct torc_pipeline *pipeline)
{
    const struct bytes multi = BYTES_LITERAL("*1\r\n$5\r\nMULTI\r\n");
    const struct bytes exec = BYTES_LITERAL("*1\r\n$4\r\nEXEC\r\n");
    struct call *call = call_create_blank(multi.size + pipeline->bytes + exec.size, 0);
    if (call == NULL) {
        return NULL;
    }
    char *out = mempcpy(call->request, multi.data, multi.size);
    for (size_t i = 0; i < pipeline->count; i++) {
        out = mempcpy(out, pipeline->calls[i]->request, pipeline->calls[i]->size);
    }
    memcpy(out, exec.data, exec.size);
    call->command_count = (uint32_t)pipeline->count + 2;
    call->no_fallback = true;
    call_set_deadline(pipeline->handle, call, 0);
    return call;
}

/* Moves the elements of the reply to EXEC to the pipeline's commands. */
static int distribute_replies(struct torc_pipeline *pipeline, redisReply *reply)
{
    const struct torc *handle = pipeline->handle;
    if (reply->type == REDIS_REPLY_NIL) {
        return last_error_set(handle, TORC_ESTALE, "EXEC: not executed: a watched key has changed");
    }
    if (reply_is_error(reply, "UNCERTAIN") || reply_is_error(reply, "CRASHED")) {
        return last_error_set(handle, TORC_ECLOSED,
                              "EXEC: it may or may not have been executed: %.300s", reply->str);
    }
    if (reply->type == REDIS_REPLY_ERROR) {
        return last_error_set(handle, TORC_EREPLY, "EXEC: not executed: %.300s", reply->str);
    }
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != pipeline->count) {
        return last_error_set(handle, TORC_EPROTOCOL, "EXEC: the reply does not fit the commands");
    }
    for (size_t i = 0; i < pipeline->count; i++) {
        pipeline->calls[i]->reply = reply->element[i];
    }
    reply->elements = 0;
    return TORC_OK;
}

static int run_transaction(struct torc_pipeline *pipeline, const struct call *watch)
{
    struct torc *handle = pipeline->handle;
    if (!handle->options_valid) {
        return last_error_of_options(handle);
    }
    ON_EXIT(call_release_at) struct call *call = build_transaction(pipeline);
    if (call == NULL) {
        return last_error_plain(handle, TORC_ENOMEM);
    }
    call->watch = watch;
    /* Only a shared connection keeps an order. */
    call->origin = watch != NULL ? NULL : (const void *)(uintptr_t)pthread_self();
    int result = submit_and_wait(handle, call);
    if (result == TORC_OK) {
        result = distribute_replies(pipeline, call->reply);
    }
    return result;
}

/* If the user may not run MULTI, the server executes the commands behind it one by one. So the
 * handle's first transaction is an empty one. */
static int run_whole_or_nothing(struct torc_pipeline *pipeline, const struct call *watch)
{
    struct torc *handle = pipeline->handle;
    if (pipeline->lacks_command) {
        return last_error_set(handle, TORC_EINVAL,
                              "EXEC: not executed: a command could not be appended");
    }
    if (!atomic_load(&handle->may_use_multi)) {
        const int error = run_transaction(&(struct torc_pipeline){.handle = handle}, NULL);
        if (error != TORC_OK) {
            return error;
        }
        atomic_store(&handle->may_use_multi, true);
    }
    const int result = run_transaction(pipeline, watch);
    if (result == TORC_EPROTOCOL) {
        atomic_store(&handle->may_use_multi, false);
    }
    return result;
}

int pipeline_execute_atomic(struct torc_pipeline *pipeline, const struct call *watch)
{
    int result = begin(pipeline);
    if (result != TORC_OK) {
        return result;
    }
    pipeline->executed = true;
    result = run_whole_or_nothing(pipeline, watch);
    for (size_t i = 0; i < pipeline->count; i++) {
        pipeline->calls[i]->error = result;
    }
    return result;
}

int torc_pipeline_execute_atomic(struct torc_pipeline *pipeline)
{
    return pipeline_execute_atomic(pipeline, NULL);
}

struct torc *pipeline_handle(const struct torc_pipeline *pipeline)
{
    return pipeline->handle;
}

size_t torc_pipeline_count(const struct torc_pipeline *pipeline)
{
    return pipeline == NULL ? 0 : pipeline->count;
}

static const struct call *executed_call(const struct torc_pipeline *pipeline, size_t index)
{
    return pipeline == NULL || !pipeline->executed || index >= pipeline->count
               ? NULL
               : pipeline->calls[index];
}

const redisReply *torc_pipeline_reply(const struct torc_pipeline *pipeline, size_t index)
{
    const struct call *call = executed_call(pipeline, index);
    return call == NULL ? NULL : call->reply;
}

int torc_pipeline_error(const struct torc_pipeline *pipeline, size_t index)
{
    const struct call *call = executed_call(pipeline, index);
    return call == NULL ? TORC_EINVAL : call->error;
}

void torc_pipeline_reset(struct torc_pipeline *pipeline)
{
    if (pipeline != NULL) {
        for (size_t i = 0; i < pipeline->count; i++) {
            call_release(pipeline->calls[i]);
        }
        pipeline->count = 0;
        pipeline->bytes = 0;
        pipeline->executed = false;
        pipeline->lacks_command = false;
        if (pipeline->capacity > ARGUMENTS_KEPT) {
            free(pipeline->calls);
            pipeline->calls = NULL;
            pipeline->capacity = 0;
        }
    }
}
