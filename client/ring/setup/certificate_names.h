/*
 * A set of the names for which a certificate is valid: its subject alternative names, of any kind.
 * One thread.
 */
#ifndef TORC_CLIENT_RING_CERTIFICATE_NAMES_H
#define TORC_CLIENT_RING_CERTIFICATE_NAMES_H

#include "client/ring/setup/machine.h"

#include <openssl/x509v3.h>

/* Zeroed = empty. */
struct certificate_names {
    GENERAL_NAMES *list; /* owned */
};

void certificate_names_deinit(struct certificate_names *names);

/* These three add what the set lacks, and copy it. False if OpenSSL fails. */
bool certificate_names_add_host(struct certificate_names *names, enum host_kind kind,
                                const char *host) TORC_MUST_USE;
bool certificate_names_add_set(struct certificate_names *names,
                               const struct certificate_names *more) TORC_MUST_USE;
bool certificate_names_add_those_of(struct certificate_names *names,
                                    const X509 *x509) TORC_MUST_USE;

/* Removes each name that `other` lacks. */
void certificate_names_intersect(struct certificate_names *names,
                                 const struct certificate_names *other);
/* Removes each name that `other` has. */
void certificate_names_subtract(struct certificate_names *names,
                                const struct certificate_names *other);

bool certificate_names_include(const struct certificate_names *names,
                               const struct certificate_names *part);

#endif
