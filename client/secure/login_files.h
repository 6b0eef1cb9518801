/*
 * The password file and the TLS files of a handle, which may be replaced while it runs. What cannot
 * be read twice is left out: a pipe, or the name of a descriptor. One owner.
 */
#ifndef TORC_CLIENT_SECURE_LOGIN_FILES_H
#define TORC_CLIENT_SECURE_LOGIN_FILES_H

#include "client/secure/client_tls.h"

#include <sys/stat.h>

enum tls_file { TLS_FILE_CA, TLS_FILE_CERTIFICATE, TLS_FILE_KEY, TLS_FILE_COUNT };

/* The paths are owned. They are absolute, because the program may change its directory. NULL = the
 * file is not read again. */
struct login_files {
    char *password_path;
    char *tls_paths[TLS_FILE_COUNT];
    struct stat tls_states[TLS_FILE_COUNT]; /* just before the files were last loaded */
};

/* Call this before the files are first read, so that no change is missed. 0 or TORC_ENOMEM. Call
 * login_files_deinit in any case. */
int login_files_init(struct login_files *files, const struct torc_options *options,
                     const struct torc_security *security) TORC_MUST_USE;
void login_files_deinit(struct login_files *files);

/* These two return 0, TORC_ENOMEM, or TORC_EINVAL with a sentence in `error`. On failure they
 * change nothing. */

/* Replaces *password, which is on the heap, and *doubt (see text_password_doubt). */
int login_files_reload_password(const struct login_files *files, char **password,
                                const char **doubt, char error[SECURITY_ERROR_SIZE]) TORC_MUST_USE;
/* Loads all TLS files into the context, if one of them has changed. */
int login_files_reload_tls(struct login_files *files, struct client_tls_context *context,
                           char error[SECURITY_ERROR_SIZE]) TORC_MUST_USE;

#endif
