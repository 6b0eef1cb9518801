#include "client/secure/login_files.h"

#include "base/text.h"
#include "client/secure/credentials.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* The name of a descriptor may later stand for another file, which is not meant for the server. */
static bool can_be_read_again(const char *path, struct stat *state)
{
    const struct bytes name = bytes_of(path);
    const bool names_descriptor = bytes_begin_with(name, BYTES_LITERAL("/dev/fd/")) ||
                                  bytes_begin_with(name, BYTES_LITERAL("/dev/stdin")) ||
                                  bytes_begin_with(name, BYTES_LITERAL("/proc/"));
    return !names_descriptor && stat(path, state) == 0 && S_ISREG(state->st_mode);
}

/* Not realpath: Kubernetes replaces a secret by turning a symbolic link. 0 or TORC_ENOMEM. */
static int copy_absolute(char **out, const char *path)
{
    char folder[PATH_MAX];
    if (path[0] == '/' || getcwd(folder, sizeof(folder)) == NULL) {
        *out = strdup(path);
    } else if (asprintf(out, "%s/%s", folder, path) < 0) {
        *out = NULL;
    }
    return *out == NULL ? TORC_ENOMEM : TORC_OK;
}

static int keep_tls_paths(struct login_files *files, const struct torc_security *security)
{
    const char *const paths[TLS_FILE_COUNT] = {[TLS_FILE_CA] = security->ca_file,
                                               [TLS_FILE_CERTIFICATE] = security->cert_file,
                                               [TLS_FILE_KEY] = security->key_file};
    for (size_t i = 0; i < TLS_FILE_COUNT; i++) {
        if (paths[i] != NULL && !can_be_read_again(paths[i], &files->tls_states[i])) {
            return TORC_OK; /* a new context would need all of them */
        }
    }
    for (size_t i = 0; i < TLS_FILE_COUNT; i++) {
        if (paths[i] != NULL && copy_absolute(&files->tls_paths[i], paths[i]) != TORC_OK) {
            return TORC_ENOMEM;
        }
    }
    return TORC_OK;
}

int login_files_init(struct login_files *files, const struct torc_options *options,
                     const struct torc_security *security)
{
    struct stat state;
    const char *path = options->password == NULL ? security->password_file : NULL;
    *files = (struct login_files){0};
    if (path != NULL && can_be_read_again(path, &state) &&
        copy_absolute(&files->password_path, path) != TORC_OK) {
        return TORC_ENOMEM;
    }
    return keep_tls_paths(files, security);
}

void login_files_deinit(struct login_files *files)
{
    free(files->password_path);
    for (size_t i = 0; i < TLS_FILE_COUNT; i++) {
        free(files->tls_paths[i]);
    }
}

int login_files_reload_password(const struct login_files *files, char **password,
                                const char **doubt, char error[SECURITY_ERROR_SIZE])
{
    char line[LOGIN_TEXT_SIZE];
    if (files->password_path == NULL) {
        return TORC_OK;
    }
    const int result = credentials_read_password(files->password_path, line, error);
    if (result != TORC_OK) {
        return result;
    }
    char *copy = strdup(line);
    explicit_bzero(line, sizeof(line));
    if (copy == NULL) {
        return TORC_ENOMEM;
    }
    explicit_bzero(*password, strlen(*password));
    free(*password);
    *password = copy;
    *doubt = text_password_doubt(bytes_of(copy));
    return TORC_OK;
}

static bool is_same(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

int login_files_reload_tls(struct login_files *files, struct client_tls_context *context,
                           char error[SECURITY_ERROR_SIZE])
{
    struct stat states[TLS_FILE_COUNT] = {0};
    bool changed = false;
    for (size_t i = 0; i < TLS_FILE_COUNT; i++) {
        const char *path = files->tls_paths[i];
        if (path != NULL &&
            (stat(path, &states[i]) != 0 || !is_same(&states[i], &files->tls_states[i]))) {
            changed = true;
        }
    }
    if (!changed) {
        return TORC_OK;
    }
    const struct torc_security paths = {.ca_file = files->tls_paths[TLS_FILE_CA],
                                        .cert_file = files->tls_paths[TLS_FILE_CERTIFICATE],
                                        .key_file = files->tls_paths[TLS_FILE_KEY]};
    const int result = client_tls_context_reload(context, &paths, error);
    if (result == TORC_OK) {
        memcpy(files->tls_states, states, sizeof(states));
    }
    return result;
}
