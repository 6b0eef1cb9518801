/*
 * Where to connect, as whom, and whether by TLS: what options, URLs, files and the environment say
 * together. For libtorc and the tools. Constant once it is made; any thread.
 */
#ifndef TORC_CLIENT_SECURE_CREDENTIALS_H
#define TORC_CLIENT_SECURE_CREDENTIALS_H

#include "client/secure/client_tls.h"
#include "client/secure/url.h"

/* The texts are borrowed from the options, the environment or `storage`. Zeroed = plain. */
struct credentials {
    const char *seeds;              /* "host:port,host:port" */
    const char *user;               /* NULL = the default user */
    const char *password;           /* NULL = no AUTH */
    const char *password_doubt;     /* about a password from a file: see text_password_doubt */
    struct client_tls_context *tls; /* owned; NULL = no TLS */
    bool is_ring_tool; /* a link begins with HELLO_OF_RING_TOOL; not set for a source */
    struct url_list storage;
};

/* Reads seeds, user and password of the options. 0, or TORC_EINVAL or TORC_ENOMEM with a sentence
 * in `error` that has no password. Call credentials_deinit in any case. A caller that does not
 * select databases passes NULL as `database`: then a URL may name only database 0. */
int credentials_init(struct credentials *out, const struct torc_options *options,
                     const struct torc_security *security, unsigned *database,
                     char error[SECURITY_ERROR_SIZE]) TORC_MUST_USE;
void credentials_deinit(struct credentials *credentials);
/* Appends the request AUTH. There must be a password. */
void credentials_write_auth(const struct credentials *credentials, struct buf *out);
/* Reads the first line of a file. 0, or TORC_EINVAL with a sentence in `error`. */
int credentials_read_password(const char *path, char out[LOGIN_TEXT_SIZE],
                              char error[SECURITY_ERROR_SIZE]) TORC_MUST_USE;

/* Whether the options, or the scheme of the seeds, ask for TLS. */
bool credentials_want_tls(const struct torc_security *security, enum url_scheme scheme);

#endif
