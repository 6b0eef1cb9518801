/*
 * The name of the key that holds the lease for loading another key. Pure.
 *
 *      user:7    ->    user:7#lease:NNNNNN
 *
 * It begins with that key, so it has the same hash tag, key group, tenant and ACL prefix. The six
 * digits put it into the same slot where there is no hash tag. All releases must agree on the name.
 */
#ifndef TORC_CLIENT_RULES_LEASE_KEY_H
#define TORC_CLIENT_RULES_LEASE_KEY_H

#include "base/bytes.h"

#define LEASE_SUFFIX_SIZE 13

/* Writes key.size + LEASE_SUFFIX_SIZE bytes, and returns them. */
struct bytes lease_key_write(char *out, struct bytes key);

#endif
