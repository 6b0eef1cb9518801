/*
 * No password protects the bus. So a node without a cluster secret keeps its bus *closed*, also on
 * loopback, which every program of the machine reaches. The bus is open if
 *
 * - the node knows another member: a refusal could keep a whole cluster down;
 * - it has --secret-mode none; or
 * - its clients are not restricted either: it has no password, users or required certificates, and
 *   it has --protected-mode no or its bus is on loopback.
 *
 * A closed node listens as usual, but refuses every connection and drops every datagram. CONFIG SET
 * can change the last two conditions at any time. Any thread. `credentials` may be NULL.
 */
#ifndef TORC_NODE_SECURITY_BUS_GUARD_H
#define TORC_NODE_SECURITY_BUS_GUARD_H

#include <stdbool.h>

/* Begins the reason that a closed node gives on the bus, and after "DENIED " to a node that wants
 * to join. */
#define BUS_IS_CLOSED "the bus is closed"
#define BUS_CURES                                                                                  \
    "Give all nodes the same --secret-file, or, on a trusted machine or network, "                 \
    "--secret-mode none"

struct credentials;

/* The node knows of another member. Its bus then stays open until the node stops. */
void bus_guard_note_member(struct credentials *credentials);
bool bus_guard_is_closed(const struct credentials *credentials);
/* True if anybody can use the bus to get round the restrictions of clients. */
bool bus_guard_is_unprotected(const struct credentials *credentials);

#endif
