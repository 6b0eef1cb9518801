/*
 * The addresses of host names. getaddrinfo blocks, for many seconds if a name server is silent, so
 * lookups run on threads of their own, and nobody waits for them: the caller asks again later, and
 * is woken when there is an answer. Any thread.
 */
#ifndef TORC_NODE_OS_RESOLVER_H
#define TORC_NODE_OS_RESOLVER_H

#include "base/attributes.h"
#include "ring/gossip/gossip.h"

#include <stdbool.h>
#include <stdint.h>

#define RESOLVER_ADDRESSES_MAX 32 /* of one name; about as many as fit a DNS answer over UDP */

struct resolver;

/* In the order in which the system prefers them. */
struct address_list {
    struct gossip_address items[RESOLVER_ADDRESSES_MAX];
    size_t count;
};

struct resolver_options {
    bool ipv4_only; /* the node's own sockets reach no other addresses */
    /* Finds a name's addresses, without ports; may block. *out begins empty. NULL = getaddrinfo. */
    void (*lookup)(const char *host, bool ipv4_only, struct address_list *out);
    /* Called after each lookup, by its thread. It must not call the resolver. May be NULL. */
    void (*answered)(void *context);
    void *context;
};

/* NULL without memory. */
struct resolver *resolver_create(const struct resolver_options *options);
/* Does not wait for lookups that are under way. `answered` is not called after this. */
void resolver_destroy(struct resolver *resolver);

/*
 * Sets *out to the last known address of the host, with the port. A literal address needs no
 * lookup. Otherwise this starts one, unless the last answer is only a few seconds old; so whoever
 * still looks for a node calls it again from time to time. 0, TORC_EAGAIN (no answer yet) or
 * TORC_ERESOLVE (the last lookup has failed); both leave *out as it was.
 */
int resolver_find(struct resolver *resolver, const char *host, uint16_t port, uint64_t now_ms,
                  struct gossip_address *out) TORC_MUST_USE;
/* The same for all addresses of the host. On success there is at least one. */
int resolver_find_all(struct resolver *resolver, const char *host, uint16_t port, uint64_t now_ms,
                      struct address_list *out) TORC_MUST_USE;
/* Says that the last answer for the host was wrong. It then counts as a failed lookup, which is
 * repeated sooner. */
void resolver_reject(struct resolver *resolver, const char *host);
/* For a node that is starting: blocks for one lookup, but only until that time of the monotonic
 * clock. Results as above. */
int resolver_await(const char *host, uint16_t port, uint64_t until_ms,
                   struct address_list *out) TORC_MUST_USE;

#endif
