/*
 * Loads TLS certificates and keys in PEM format, for nodes and for libtorc. The files go through
 * text.h first, because OpenSSL silently skips a certificate that is indented or follows a
 * byte-order mark. Any thread that may wait for the disk.
 *
 * Each function returns NULL on success, or an error message (static storage). The thread's OpenSSL
 * error queue may then have details.
 */
#ifndef TORC_BASE_PEM_FILE_H
#define TORC_BASE_PEM_FILE_H

#include "base/attributes.h"

#include <openssl/types.h>

/* A certificate, followed by its chain. */
const char *pem_file_use_certificate(SSL_CTX *context, const char *path) TORC_MUST_USE;
/* The unencrypted key of the context's certificate. */
const char *pem_file_use_key(SSL_CTX *context, const char *path) TORC_MUST_USE;
/* Trusts each certificate in the file. An intermediate CA is trusted even without its root. */
const char *pem_file_trust(SSL_CTX *context, const char *path) TORC_MUST_USE;

#endif
