/*
 * The cluster secret: reads the text of --secret-file, and derives keys from it with HKDF-SHA256
 * (RFC 5869). Pure; any thread. Source: docs/internals/protocol.md, "Cluster secret".
 */
#ifndef TORC_NODE_SECURITY_SECRET_H
#define TORC_NODE_SECURITY_SECRET_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SECRETS_MAX 2 /* the new one and the old one, during a rotation */
#define SECRET_KEY_SIZE 32
#define SECRET_ID_SIZE 8
#define SECRET_FILE_SIZE_MAX 4096

struct secret {
    uint8_t key[SECRET_KEY_SIZE]; /* only for secret_derive */
    uint8_t id[SECRET_ID_SIZE];   /* public */
};

struct secrets {
    struct secret items[SECRETS_MAX];
    size_t count;
};

/* One secret a line; blanks around it and empty lines are ignored. Returns NULL, or what is wrong
 * with the text (static storage). */
const char *secrets_parse(struct secrets *out, struct bytes text) TORC_MUST_USE;
/* NULL if none has this id. */
const struct secret *secrets_find(const struct secrets *secrets, const uint8_t id[SECRET_ID_SIZE]);
/* A key for one purpose; `label` and `context` have at most 63 bytes together. False: no memory. */
bool secret_derive(const struct secret *secret, const char *label, struct bytes context,
                   uint8_t out[SECRET_KEY_SIZE]) TORC_MUST_USE;

#endif
