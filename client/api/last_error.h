/*
 * The last error of each thread, like errno: that of its last call to the library, together with
 * the handle that it used. It is not in the handle, because threads share handles.
 */
#ifndef TORC_CLIENT_API_LAST_ERROR_H
#define TORC_CLIENT_API_LAST_ERROR_H

#include "base/attributes.h"
#include "torc/torc.h"

struct call;

/* Clears the last error, at the beginning of a library call. */
void last_error_begin(const struct torc *handle);
/* The others set the last error and return it: with this text, ... */
int last_error_set(const struct torc *handle, int error, const char *format, ...) TORC_PRINTF(3, 4);
/* ... with the text of torc_strerror, ... */
int last_error_plain(const struct torc *handle, int error);
/* ... as the completed call has it, ... */
int last_error_of_call(const struct torc *handle, const struct call *call);
/* ... for a handle whose options were invalid, or whose hiredis was refused. */
int last_error_of_options(const struct torc *handle);
/* For an error of callbacks_start_thread or callbacks_promise_thread. Returns it. */
int last_error_of_callbacks(const struct torc *handle, int error);

#endif
