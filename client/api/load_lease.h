/*
 * The lease of torc_get_or_load_leased: the right to load a key and to store its value. It is a
 * second key in the same slot (rules/lease_key.h), which holds a random token and expires. A value
 * is stored only while that key still holds the loader's token. torc_invalidate deletes both keys.
 * Used by the loading thread, without any lock.
 */
#ifndef TORC_CLIENT_API_LOAD_LEASE_H
#define TORC_CLIENT_API_LOAD_LEASE_H

#include "client/api/running_loads.h"
#include "client/engine/idempotent_writes.h"

/* Zeroed = not held. */
struct load_lease {
    char *key; /* owned while the lease is asked for or held; otherwise NULL */
    char token[ONCE_ORIGIN_SIZE];
    bool is_granted;     /* false while the thread asks for it, and may be cancelled */
    uint64_t asked_tick; /* of the server's last answer: see running_loads.h */
};

enum lease_outcome {
    LEASE_HELD,        /* load, and then call load_lease_finish */
    LEASE_LOADED,      /* the key has a new value, which is in *value */
    LEASE_ABSENT,      /* another process has found that there is no value */
    LEASE_DENIED,      /* others have kept the lease, or the cache has failed: store nothing */
    LEASE_UNSUPPORTED, /* the server or the ACL allows no leases */
};

/* `old` is what the key held, with data NULL if it was absent. Only then does this wait for other
 * holders, as long as the load may. */
enum lease_outcome load_lease_acquire(struct load_request *request, struct load *load,
                                      struct bytes old, struct load_lease *lease,
                                      struct torc_value *value);
/* Gives a held lease back. `result` and `value` are the loader's. If the lease is still valid and
 * the key still holds `old`, this stores the value, or tells waiting processes that there is none.
 * True: the server has confirmed that the lease was still valid. */
bool load_lease_finish(struct load_request *request, struct bytes old, struct load_lease *lease,
                       int result, struct torc_value value);
/* Gives the lease back in the background, if it may be held. */
void load_lease_abandon(const struct load_request *request, struct load_lease *lease);

#endif
