/*
 * Makes the certificates of a cluster with OpenSSL: an authority, and one for each machine. The
 * keys are P-256. Reads the clock and the system's random numbers; one thread.
 */
#ifndef TORC_CLIENT_RING_CERTIFICATE_H
#define TORC_CLIENT_RING_CERTIFICATE_H

#include "base/buf.h"
#include "client/ring/setup/machine.h"

#include <openssl/types.h>

#define AUTHORITY_DAYS 3650
#define CERTIFICATE_DAYS 730 /* Apple's systems refuse more than 825 days */

/* A certificate with its private key. Both are owned; zeroed = none yet. */
struct certificate {
    X509 *x509;
    EVP_PKEY *key;
};

void certificate_deinit(struct certificate *certificate);

/* Reads two PEM files into the zeroed *out. Returns NULL, or what is wrong (static storage) with
 * the file *wrong_path. */
const char *certificate_load(struct certificate *out, const char *path, const char *key_path,
                             const char **wrong_path) TORC_MUST_USE;

/* These two make a certificate that is valid from now on. If there is one already, its key and its
 * subject stay: so whoever trusts an old authority accepts what the renewed one signs. False if
 * OpenSSL fails; its error queue then has the reason. */
bool certificate_issue_authority(struct certificate *authority) TORC_MUST_USE;
bool certificate_issue_node(struct certificate *node, const struct machine *machine,
                            const struct certificate *authority) TORC_MUST_USE;

/* Whether it is an authority that has signed itself. */
bool certificate_is_root(const struct certificate *certificate);
bool certificate_expires_within(const struct certificate *certificate, int days);

/* These two append PEM text, or set out->failed. */
void certificate_write(struct buf *out, const struct certificate *certificate);
void certificate_write_key(struct buf *out, const struct certificate *certificate);

#endif
