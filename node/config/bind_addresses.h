/*
 * The option bind: a list of addresses or names, as in Redis. "*" and "::*" stand for all IPv4 and
 * all IPv6 addresses. A word that begins with '-' is left out if the machine lacks that address.
 *
 * Clients are served at every address, on all their ports and on the HTTP port. The bus stays at
 * one address, because no password protects it. One thread fills the result in at the start.
 */
#ifndef TORC_NODE_CONFIG_BIND_ADDRESSES_H
#define TORC_NODE_CONFIG_BIND_ADDRESSES_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stddef.h>

#define BIND_ADDRESSES_MAX 16 /* as in Redis */
#define BIND_ALL_IPV4 "0.0.0.0"
#define BIND_ALL_ADDRESSES "::" /* also those of IPv4 */

struct config;
struct log;

struct bind_addresses {
    /* Of the bus: the one that --announce names, or else the first. See also announce.h. */
    char main[IP_TEXT_SIZE_MAX + 1];
    /* For net_listen. They do not overlap: a wildcard replaces the addresses that it includes. */
    char hosts[BIND_ADDRESSES_MAX][IP_TEXT_SIZE_MAX + 1];
    size_t count;
};

struct bind_word {
    char host[HOST_SIZE_MAX + 1]; /* an address or a name; wildcards are "0.0.0.0" and "::" */
    bool is_optional;
};

/* Takes the next word from the front of the list. False at its end. Pure. */
bool bind_next_word(struct bytes *list, struct bind_word *out) TORC_MUST_USE;
/* Checks only the first word: see config.bind_is_lenient. Pure. */
bool bind_check(struct bytes list);

/* Looks names up, which may block, and leaves out the addresses that the node can do without.
 * TORC_EIO, with the reason logged. */
int bind_addresses_find(struct bind_addresses *out, const struct config *config,
                        const struct log *log) TORC_MUST_USE;
/* Logs where the node listens, if --bind has several words. */
void bind_addresses_report(const struct bind_addresses *addresses, const struct config *config,
                           const struct log *log);
/* True if only processes on this machine reach an address of bind_addresses. */
bool bind_host_is_loopback(const char *host);
bool bind_host_is_wildcard(const char *host);
/* True if a socket at `host` also gets the connections to `other`. */
bool bind_host_includes(const char *host, const char *other);
/* The first address that other machines may reach; NULL if there is none. Borrowed. */
const char *bind_addresses_outside(const struct bind_addresses *addresses);

#endif
