/*
 * Which kind of tunnel each port accepts, decided from the first bytes of a connection. Any
 * thread.
 *
 *                      plain                   certificate     cluster secret
 *      plain client    (never comes here)      no              yes, for --join
 *      TLS client      no                      yes             yes, for --join
 *      TLS memcached   no                      yes             no
 *      bus             --secret-mode accept    no              yes
 *      HTTP            yes: see https.h        yes             no
 */
#ifndef TORC_NODE_SECURITY_PORT_POLICY_H
#define TORC_NODE_SECURITY_PORT_POLICY_H

#include "node/security/tunnel.h"

/* The payload of the frame with which the bus refuses a plain connection. */
#define BUS_REQUIRES_SECRET "the cluster secret is required"
/* The error with which a TLS port refuses a plain connection. */
#define PORT_REQUIRES_TLS "ERR this port requires TLS: use rediss:// or --tls"

enum port_kind { PORT_PLAIN_CLIENT, PORT_TLS_CLIENT, PORT_TLS_MEMCACHED, PORT_BUS, PORT_HTTP };

/* Advances a new connection with the bytes in its codec. Results as of tunnel_handshake; after a
 * failure the codec's output tells the peer why. */
int port_policy_accept(struct tunnel *tunnel, enum port_kind port) TORC_MUST_USE;

#endif
