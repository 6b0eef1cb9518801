/*
 * Certificates and keys in PEM format, for nodes and for libtorc. The files are read as text
 * (text.h), because OpenSSL skips in silence a certificate that is indented or follows a byte-order
 * mark. Any thread that may wait for the disk.
 *
 * Each function returns NULL, or what is wrong (static storage). OpenSSL's errors of the thread may
 * then say more.
 */
#ifndef TORC_BASE_PEM_FILE_H
#define TORC_BASE_PEM_FILE_H

#include "base/attributes.h"

#include <openssl/types.h>

/* A certificate, followed by its chain. */
const char *pem_file_use_certificate(SSL_CTX *context, const char *path) TORC_MUST_USE;
/* The unencrypted key of the context's certificate. */
const char *pem_file_use_key(SSL_CTX *context, const char *path) TORC_MUST_USE;
/* Trusts each certificate of the file; an intermediate authority also without its root. */
const char *pem_file_trust(SSL_CTX *context, const char *path) TORC_MUST_USE;

#endif
