/* Makes a handle for torc-ring. libtorc does not export this. Any thread. */
#ifndef TORC_CLIENT_API_CONNECT_H
#define TORC_CLIENT_API_CONNECT_H

#include "base/attributes.h"
#include "torc/torc.h"

/* As torc_connect_secure, but each connection names itself as torc-ring: see base/own_clients.h. */
int connect_as_ring_tool(const struct torc_options *options, const struct torc_security *security,
                         struct torc **out) TORC_MUST_USE;

#endif
