#include "client/secure/credentials.h"

#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>

#define PASSWORD_FILE_SIZE_MAX (1 << 20)

static const char *unless_empty(const char *text)
{
    return text == NULL || text[0] == '\0' ? NULL : text;
}

int credentials_read_password(const char *path, char out[LOGIN_TEXT_SIZE],
                              char error[SECURITY_ERROR_SIZE])
{
    struct buf text = {0};
    const char *wrong = text_read_file(path, PASSWORD_FILE_SIZE_MAX, &text);
    struct bytes rest = buf_bytes(&text);
    const struct bytes line = text_take_line(&rest);
    if (line.size > 0 && line.size < LOGIN_TEXT_SIZE) {
        memcpy(out, line.data, line.size);
        out[line.size] = '\0';
    } else if (wrong == NULL) {
        wrong = line.size == 0 ? "its first line is empty" : "its first line is too long";
    }
    text_erase(&text);
    if (wrong != NULL) {
        (void)snprintf(error, SECURITY_ERROR_SIZE, "cannot read a password from '%.300s': %s", path,
                       wrong);
        return TORC_EINVAL;
    }
    return TORC_OK;
}

static int choose_login(struct credentials *out, const struct torc_options *options,
                        const struct torc_security *security, char error[SECURITY_ERROR_SIZE])
{
    if (options->password == NULL && security->password_file != NULL) {
        if (credentials_read_password(security->password_file, out->storage.password, error) !=
            TORC_OK) {
            return TORC_EINVAL;
        }
        out->password_doubt = text_password_doubt(bytes_of(out->storage.password));
    }
    out->user = options->user != NULL ? options->user : unless_empty(out->storage.user);
    out->password =
        options->password != NULL ? options->password : unless_empty(out->storage.password);
    if (security->use_environment && out->user == NULL) {
        out->user = unless_empty(secure_getenv("TORC_USER"));
    }
    if (security->use_environment && out->password == NULL) {
        out->password = unless_empty(secure_getenv("TORC_PASSWORD"));
    }
    if (out->user != NULL && out->password == NULL) {
        (void)snprintf(error, SECURITY_ERROR_SIZE, "password: required with user%s",
                       out->user == out->storage.user
                           ? ". A URL with one word before the @ names a user: write a password as "
                             "redis://:PASSWORD@HOST"
                           : "");
        return TORC_EINVAL;
    }
    return TORC_OK;
}

/* Whoever names a certificate expects TLS, and must not get plain text. */
bool credentials_want_tls(const struct torc_security *security, enum url_scheme scheme)
{
    return scheme == URL_TLS || security->tls || security->ca_file != NULL ||
           security->cert_file != NULL || security->key_file != NULL ||
           security->server_name != NULL;
}

int credentials_init(struct credentials *out, const struct torc_options *options,
                     const struct torc_security *security, unsigned *database,
                     char error[SECURITY_ERROR_SIZE])
{
    const char *reason = NULL;
    memset(out, 0, sizeof(*out));
    int result = url_list_parse(&out->storage, options->seeds, &reason);
    out->seeds = buf_head(&out->storage.hosts);
    if (database != NULL) {
        *database = out->storage.database > 0 ? (unsigned)out->storage.database : 0;
    } else if (result == TORC_OK && out->storage.database > 0) {
        reason = URL_ONLY_DATABASE_0;
        result = TORC_EINVAL;
    }
    if (result == TORC_EINVAL) {
        (void)snprintf(error, SECURITY_ERROR_SIZE, "seeds: %s", reason);
    }
    if (result == TORC_OK) {
        result = choose_login(out, options, security, error);
    }
    if (result == TORC_OK && credentials_want_tls(security, out->storage.scheme)) {
        result = client_tls_context_create(&out->tls, security, error);
    }
    if (result == TORC_ENOMEM) {
        (void)snprintf(error, SECURITY_ERROR_SIZE, "%s", torc_strerror(result));
    }
    return result;
}

void credentials_deinit(struct credentials *credentials)
{
    client_tls_context_destroy(credentials->tls);
    url_list_deinit(&credentials->storage);
}

void credentials_write_auth(const struct credentials *credentials, struct buf *out)
{
    buf_append_format(out, "*%d\r\n$4\r\nAUTH\r\n", credentials->user != NULL ? 3 : 2);
    if (credentials->user != NULL) {
        buf_append_format(out, "$%zu\r\n%s\r\n", strlen(credentials->user), credentials->user);
    }
    buf_append_format(out, "$%zu\r\n%s\r\n", strlen(credentials->password), credentials->password);
}
