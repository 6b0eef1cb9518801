/*
 * Makes the certificates of a cluster with OpenSSL: an authority, and one for each machine and
 * client. The keys are P-256. Reads the clock and the system's random numbers; one thread.
 */
#ifndef TORC_CLIENT_RING_CERTIFICATE_H
#define TORC_CLIENT_RING_CERTIFICATE_H

#include "base/buf.h"
#include "client/ring/setup/certificate_names.h"
#include "client/ring/setup/machine.h"

#include <openssl/types.h>

#define AUTHORITY_DAYS 3650
#define CERTIFICATE_DAYS 730            /* Apple's systems refuse more than 825 days */
#define CERTIFICATE_SUBJECT_SIZE_MAX 64 /* RFC 5280, ub-common-name */

/* A certificate with its private key. Both are owned; zeroed = none yet. */
struct certificate {
    X509 *x509;
    EVP_PKEY *key;
};

void certificate_deinit(struct certificate *certificate);

/* Reads two PEM files into the zeroed *out. Returns NULL, or what is wrong (static storage) with
 * the file *wrong_path. If `key_path` is NULL, *out gets only the public key, which is enough to
 * issue the certificate again. */
const char *certificate_load(struct certificate *out, const char *path, const char *key_path,
                             const char **wrong_path) TORC_MUST_USE;

/* These three make a certificate that is valid from now on. If there is one already, its key,
 * subject and names stay: so whoever trusts an old authority accepts what the renewed one signs.
 * False if OpenSSL fails; its error queue then has the reason. */
bool certificate_issue_authority(struct certificate *authority) TORC_MUST_USE;
bool certificate_issue_node(struct certificate *node, const struct machine *machine,
                            const struct certificate_names *shared_names,
                            const struct certificate *authority) TORC_MUST_USE;
/* No server can use this certificate. The name of a new client must fit a subject. */
bool certificate_issue_client(struct certificate *client, const char *name,
                              const struct certificate *authority) TORC_MUST_USE;

/* Whether it is an authority that has signed itself. */
bool certificate_is_root(const struct certificate *certificate);
/* Whether the authority has signed it, and it is no authority itself. */
bool certificate_is_leaf_of(const struct certificate *certificate,
                            const struct certificate *authority);
bool certificate_expires_within(const struct certificate *certificate, int days);

/* These two append PEM text, or set out->failed. */
void certificate_write(struct buf *out, const struct certificate *certificate);
void certificate_write_key(struct buf *out, const struct certificate *certificate);

#endif
