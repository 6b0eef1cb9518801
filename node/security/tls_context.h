/*
 * OpenSSL contexts, and so the TLS policy of all ports: versions, ciphers, resumption. A context
 * never changes; a reload makes a new one. Any thread.
 */
#ifndef TORC_NODE_SECURITY_TLS_CONTEXT_H
#define TORC_NODE_SECURITY_TLS_CONTEXT_H

#include "base/buf.h"

#include <openssl/types.h>
#include <stdint.h>

struct config;

/* For clients: has the files of --tls-cert, --tls-key and --tls-ca. NULL after appending to `error`
 * which file is wrong, and how. */
SSL_CTX *tls_context_load(const struct config *config, struct buf *error);
/* For nodes: has no certificate and no tickets, so only a pre-shared key completes a handshake.
 * NULL without memory. */
SSL_CTX *tls_context_for_secret(void);
/* When the context's certificate expires, in seconds since 1970. */
int64_t tls_context_expiry(SSL_CTX *context);
/* When the first authority expires that handshakes depend on: an issuer of the certificate, up to
 * its root; or, if clients are verified, the last one of --tls-ca. 0 = the files have none. */
int64_t tls_context_authority_expiry(SSL_CTX *context, const struct config *config);
/* NULL, or why handshakes would fail at `now_s`: the certificate, its issuer in the chain, or all
 * authorities for clients are expired or not yet valid. Sets *retry_s to when they become valid; 0
 * = never. */
const char *tls_context_check_dates(SSL_CTX *context, const struct config *config, int64_t now_s,
                                    int64_t *retry_s);
/* True if the certificate is valid for this DNS name or address. */
bool tls_context_names(SSL_CTX *context, const char *host);
/* The cause of this thread's last failure in OpenSSL; static storage. Clears the error queue. */
const char *tls_take_error(void);

#endif
