/*
 * Resolves host names on a thread of its own, because getaddrinfo blocks and knows no deadline, and
 * all calls would wait for it. Numeric addresses are parsed at once, without a thread.
 */
#ifndef TORC_CLIENT_ENGINE_RESOLVER_H
#define TORC_CLIENT_ENGINE_RESOLVER_H

#include "base/attributes.h"
#include "client/rules/endpoint.h"

#include <netdb.h>
#include <stdbool.h>

struct resolution;

/* Parses a numeric address. 0, or the error of getaddrinfo; EAI_NONAME: it is a host name. */
int resolver_numeric(const struct endpoint *endpoint, struct addrinfo **out) TORC_MUST_USE;
/* Starts to resolve a host name; writes to event_fd when it is done. NULL without memory. */
struct resolution *resolver_start(const struct endpoint *endpoint, int event_fd);
/* True: it is done, and the resolution is freed. *failed is the error of getaddrinfo; if that is 0,
 * the caller frees *out. */
bool resolver_take(struct resolution *resolution, int *failed, struct addrinfo **out);
/* Cancels the resolution. Nothing is written to event_fd afterwards. */
void resolver_abandon(struct resolution *resolution);

/* For the thread that forks. getaddrinfo takes locks of glibc, which nobody would release in the
 * child. So the first function waits for the lookups that are running, and holds new ones back. A
 * lookup that is older than LOOKUP_BUSY_MS waits for a name server, and holds no lock. */
void resolver_prepare_fork(void);
void resolver_resume_parent(void);
void resolver_reset_child(void);

#endif
