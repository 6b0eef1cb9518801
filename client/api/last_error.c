#include "client/api/last_error.h"

#include "base/error.h"
#include "client/engine/call.h"
#include "client/engine/handle.h"
#include "client/rules/hiredis_compat.h"

#include <stdarg.h>
#include <stdio.h>

struct last_error {
    uint64_t instance_id; /* of the handle; 0 = none */
    int error;
    char text[ERROR_TEXT_SIZE];
};

static _Thread_local struct last_error last;

void last_error_begin(const struct torc *handle)
{
    last.instance_id = handle->instance_id;
    last.error = TORC_OK;
    last.text[0] = '\0';
}

int last_error_set(const struct torc *handle, int error, const char *format, ...)
{
    va_list arguments;
    last.instance_id = handle->instance_id;
    last.error = error;
    va_start(arguments, format);
    (void)vsnprintf(last.text, sizeof(last.text), format, arguments);
    va_end(arguments);
    return error;
}

int last_error_plain(const struct torc *handle, int error)
{
    return last_error_set(handle, error, "%s", torc_strerror(error));
}

int last_error_of_call(const struct torc *handle, const struct call *call)
{
    if (call->error == TORC_OK) {
        last_error_begin(handle);
        return TORC_OK;
    }
    return last_error_set(handle, call->error, "%s",
                          call->text != NULL ? call->text : torc_strerror(call->error));
}

int last_error_of_options(const struct torc *handle)
{
    if (hiredis_check() == TORC_EVERSION) {
        return last_error_set(handle, TORC_EVERSION,
                              "libtorc was built with hiredis %d.%d, but the process has a hiredis "
                              "with other structs: use one hiredis for both",
                              HIREDIS_MAJOR, HIREDIS_MINOR);
    }
    return last_error_set(handle, TORC_EINVAL, "the handle was given options that are not valid");
}

int last_error_of_callbacks(const struct torc *handle, int error)
{
    if (error != TORC_EINVAL) {
        return last_error_plain(handle, error);
    }
    return last_error_set(
        handle, error,
        "the event loop polls a descriptor of the parent process: call torc_fd again after a fork");
}

const char *torc_error(const struct torc *handle)
{
    if (handle == NULL) {
        return "there is no handle";
    }
    return last.instance_id == handle->instance_id ? last.text : "";
}

int torc_error_code(const struct torc *handle)
{
    if (handle == NULL) {
        return TORC_EINVAL;
    }
    return last.instance_id == handle->instance_id ? last.error : TORC_OK;
}
