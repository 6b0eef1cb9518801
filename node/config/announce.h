/*
 * The address that a node announces: its default, the address of the bus that goes with it, and
 * warnings if it looks wrong. Runs once, when the node starts. Each function waits at most two
 * seconds for names.
 */
#ifndef TORC_NODE_CONFIG_ANNOUNCE_H
#define TORC_NODE_CONFIG_ANNOUNCE_H

#include "base/limits.h"

struct bind_addresses;
struct config;
struct log;

/* Writes the default of --announce, a literal address. Changes bind->main if the announced address
 * is served only by a later wildcard of --bind. */
void announce_choose(const struct config *config, struct bind_addresses *bind,
                     char own_host[HOST_SIZE_MAX + 1]);
/* Warns if other nodes probably cannot reach this node at `announced`. That is never an error: a
 * NAT may lead from any address to this machine. */
void announce_check(const struct config *config, const struct bind_addresses *bind,
                    const char *announced, const struct log *log);

#endif
