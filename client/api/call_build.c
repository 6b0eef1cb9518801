#include "client/api/call_build.h"

#include "base/error.h"
#include "client/api/last_error.h"
#include "client/api/watch.h"
#include "client/engine/replica_reads.h"
#include "client/rules/blocking.h"

#include <stdlib.h>

#define NAME_SHOWN_MAX 32
#define ARGUMENTS_ON_STACK 16

static int refuse_call(const struct torc *handle, int error, const struct bytes *argv, size_t argc)
{
    char name[NAME_SHOWN_MAX + 1] = "command";
    if (argc > 0 && argv[0].size > 0) {
        size_t size = argv[0].size < NAME_SHOWN_MAX ? argv[0].size : NAME_SHOWN_MAX;
        memcpy(name, argv[0].data, size);
        name[size] = '\0';
    }
    switch (error) {
    case TORC_ETOOBIG:
        return last_error_set(handle, error, "%s: over a limit: %u bytes an argument, %u arguments",
                              name, (unsigned)REQUEST_BULK_SIZE_MAX,
                              (unsigned)LIBTORC_ARGUMENTS_MAX);
    case TORC_EINVAL:
        return last_error_set(handle, error, "%s: %s", name,
                              argc == 0 || argv[0].size == 0 ? "there is no command name"
                                                             : request_refusal(argv, argc));
    default: return last_error_set(handle, error, "%s: %s", name, torc_strerror(error));
    }
}

/* `encoded` is the encoding of the arguments if there is one, else NULL. */
static int build(struct torc *handle, struct call **out, const struct torc_call_options *options,
                 const struct bytes *argv, size_t argc, const struct bytes *encoded)
{
    if (!handle->options_valid) {
        return last_error_of_options(handle);
    }
    int result = request_check(argv, argc);
    if (result == TORC_OK && request_refusal(argv, argc) != NULL) {
        result = TORC_EINVAL;
    }
    if (result != TORC_OK) {
        return refuse_call(handle, result, argv, argc);
    }
    if (options != NULL && (options->timeout_ms < 0 || options->timeout_ms > TIMEOUT_MS_MAX)) {
        return last_error_set(handle, TORC_EINVAL,
                              "timeout_ms: %d is not accepted; accepted: 0 to %d",
                              options->timeout_ms, TIMEOUT_MS_MAX);
    }
    if (options != NULL &&
        (options->read_from < TORC_READ_DEFAULT || options->read_from > TORC_READ_IN_SYNC ||
         (options->read_from == TORC_READ_NEAREST && !handle->options.has_zone))) {
        return last_error_set(handle, TORC_EINVAL, "read_from: %d is not accepted",
                              (int)options->read_from);
    }
    struct request_route route = {.slot = REQUEST_NO_SLOT};
    const struct command_table *table =
        atomic_load_explicit(&handle->commands, memory_order_acquire);
    if (table != NULL) {
        route = request_route(table, NULL, argv, argc); /* engine_submit looks at key groups */
    }
    const size_t room = route.readonly ? 0 : ONCE_PREFIX_SIZE_MAX;
    struct call *call =
        encoded == NULL ? call_create(argv, argc, room) : call_create_encoded(*encoded, room);
    if (call == NULL) {
        return refuse_call(handle, TORC_ENOMEM, argv, argc);
    }
    call->route = route;
    call->routed = table != NULL;
    call->repeatable = options != NULL && options->repeatable != 0;
    call->read_from = options == NULL ? TORC_READ_DEFAULT : options->read_from;
    if (watch_is_running()) {
        call->read_from = TORC_READ_PRIMARY;
        call->shuns_quick_lane = true;
    }
    call->origin = replica_reads_allowed(handle, call) || call->route.blocking
                       ? NULL
                       : (const void *)(uintptr_t)pthread_self();
    call_set_deadline(handle, call, options == NULL ? 0 : options->timeout_ms);
    if (call->route.blocking && (options == NULL || options->timeout_ms == 0)) {
        call->deadline_ms = blocking_deadline(argv, argc, call->deadline_ms);
        call->has_time_to_block = call->deadline_ms != UINT64_MAX;
    }
    *out = call;
    return TORC_OK;
}

int call_build_bytes(struct torc *handle, struct call **out, const struct bytes *argv, size_t argc)
{
    return build(handle, out, NULL, argv, argc, NULL);
}

int call_build_format(struct torc *handle, struct call **out, const char *format, va_list arguments)
{
    char *encoded = NULL;
    struct arguments argv = {0};
    if (format == NULL) {
        return last_error_set(handle, TORC_EINVAL, "the format is NULL");
    }
    int size = redisvFormatCommand(&encoded, format, arguments);
    if (size < 0) {
        /* -1: no memory; -2: hiredis does not know the format. */
        return size == -1
                   ? last_error_plain(handle, TORC_ENOMEM)
                   : last_error_set(handle, TORC_EINVAL, "'%.100s' is no valid format", format);
    }
    const struct bytes request = {encoded, (size_t)size};
    int result = request_split(&argv, request);
    if (result == TORC_OK) {
        result = build(handle, out, NULL, argv.items, argv.count, &request);
    } else {
        /* hiredis writes valid requests, so request_split fails only for an argument over the
         * limit. */
        result = refuse_call(handle, result == TORC_ENOMEM ? TORC_ENOMEM : TORC_ETOOBIG, NULL, 0);
    }
    arguments_deinit(&argv);
    redisFreeCommand(encoded);
    return result;
}

int call_build_argv(struct torc *handle, struct call **out, const struct torc_call_options *options,
                    int argc, const char **argv, const size_t *sizes)
{
    struct bytes few[ARGUMENTS_ON_STACK];
    struct bytes *items = few;
    if (argc < 1 || argv == NULL) {
        return last_error_set(handle, TORC_EINVAL, "there are no arguments");
    }
    /* Check argc before allocating memory for it. */
    if ((size_t)argc > LIBTORC_ARGUMENTS_MAX) {
        return refuse_call(handle, TORC_ETOOBIG, NULL, 0);
    }
    for (int i = 0; i < argc; i++) {
        if (argv[i] == NULL && (sizes == NULL || sizes[i] > 0)) {
            return last_error_set(handle, TORC_EINVAL, "argument %d is NULL", i);
        }
    }
    if (argc > ARGUMENTS_ON_STACK) {
        items = calloc((size_t)argc, sizeof(*items));
        if (items == NULL) {
            return last_error_plain(handle, TORC_ENOMEM);
        }
    }
    for (int i = 0; i < argc; i++) {
        items[i] = (struct bytes){argv[i], sizes == NULL ? strlen(argv[i]) : sizes[i]};
    }
    int result = build(handle, out, options, items, (size_t)argc, NULL);
    if (items != few) {
        free(items);
    }
    return result;
}
