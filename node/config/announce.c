#include "node/config/announce.h"

#include "base/error.h"
#include "base/log.h"
#include "node/config/bind_addresses.h"
#include "node/config/config.h"
#include "node/config/config_checks.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/os/resolver.h"

#include <stdio.h>
#include <string.h>

#define LOOKUP_MS_MAX 2000 /* a silent name server must not keep a node from starting */
#define ADDRESS_SIZE (IP_TEXT_SIZE_MAX + 1)

/* False also if the name is not known. */
static bool has_only_ipv6(const char *host)
{
    struct address_list addresses;
    if (resolver_await(host, 0, clock_monotonic_ms() + LOOKUP_MS_MAX, &addresses) != TORC_OK) {
        return false;
    }
    for (size_t i = 0; i < addresses.count; i++) {
        if (net_is_ipv4(&addresses.items[i])) {
            return false;
        }
    }
    return true;
}

/* True if clients are served at that address. */
static bool is_served(const struct bind_addresses *bind, const char *address)
{
    for (size_t i = 0; i < bind->count; i++) {
        if (bind_host_includes(bind->hosts[i], address)) {
            return true;
        }
    }
    return false;
}

/* ---- the default ---- */

static bool joins_only_over_loopback(const struct config *config)
{
    const uint64_t until_ms = clock_monotonic_ms() + LOOKUP_MS_MAX;
    struct bytes rest = bytes_of(config->join);
    struct config_seed seed;
    while (config_next_seed(&rest, &seed)) {
        struct address_list addresses;
        if (resolver_await(seed.host, seed.port, until_ms, &addresses) != TORC_OK ||
            !net_is_loopback(&addresses.items[0])) {
            return false;
        }
    }
    return true;
}

/* True if the options describe a cluster on one machine. Such nodes must stay on loopback, since
 * protected mode would refuse a client that is redirected to another address. */
static bool is_for_one_machine(const struct config *config)
{
    if (config->join[0] != '\0') {
        return joins_only_over_loopback(config);
    }
    return atomic_load(&config->protected_mode) != 0 && !config_names_users(config);
}

/* The route to --join does not count: a founder has none, and a cluster with two networks may join
 * over one and announce the other. A bus on IPv4 stays at 127.0.0.1: nodes with the same --bind may
 * share the machine, and could not reach an IPv6 address. A link-local address comes last: a pod
 * with only IPv6 may have one that no other pod reaches. */
static void find_own_host(const struct config *config, const struct bind_addresses *bind,
                          char out[ADDRESS_SIZE])
{
    if (!bind_host_is_wildcard(bind->main)) {
        memcpy(out, bind->main, ADDRESS_SIZE);
        return;
    }
    if (net_own_address(NET_IPV4, out, ADDRESS_SIZE)) {
        return;
    }
    const bool uses_ipv6 = strcmp(bind->main, BIND_ALL_ADDRESSES) == 0 &&
                           net_own_address(NET_IPV6, out, ADDRESS_SIZE) &&
                           !is_for_one_machine(config);
    if (!uses_ipv6 && !net_own_address(NET_IPV4_LINK_LOCAL, out, ADDRESS_SIZE)) {
        snprintf(out, ADDRESS_SIZE, "127.0.0.1");
    }
}

/* The bus opens on IPv6 only if that is announced, because a firewall may cover IPv4 alone. It
 * stays open on IPv4, which other nodes may announce. */
static void widen_bus(struct bind_addresses *bind, const char *announced)
{
    if (strcmp(bind->main, BIND_ALL_IPV4) == 0 && is_served(bind, NET_ALL_IPV6) &&
        has_only_ipv6(announced)) {
        snprintf(bind->main, sizeof(bind->main), BIND_ALL_ADDRESSES);
    }
}

/* As in `--bind '127.0.0.1 ::' --announce 2001:db8::1`. */
static void move_bus(struct bind_addresses *bind, const char *announced)
{
    struct gossip_address address;
    char text[ADDRESS_SIZE];
    if (bind_host_is_wildcard(bind->main) || net_parse_address(announced, 0, &address) != TORC_OK) {
        return;
    }
    net_format_host(&address, text, sizeof(text));
    if (strcmp(text, bind->main) != 0 && is_served(bind, text) &&
        net_check_own(&address) == TORC_OK) {
        memcpy(bind->main, text, sizeof(text));
    }
}

void announce_choose(const struct config *config, struct bind_addresses *bind,
                     char own_host[HOST_SIZE_MAX + 1])
{
    if (config->announce[0] != '\0') {
        move_bus(bind, config->announce);
        widen_bus(bind, config->announce);
    }
    find_own_host(config, bind, own_host);
}

/* ---- warnings ---- */

/* A node that starts leaves a name to control/membership/own_address.h, and so does not wait. */
static void check_family(const struct config *config, const struct bind_addresses *bind,
                         const struct log *log)
{
    const bool is_looked_at = config->only_checks || strchr(config->announce, ':') != NULL;
    if (is_looked_at && strchr(bind->main, ':') == NULL && has_only_ipv6(config->announce)) {
        log_warning(log,
                    "this node announces %s, which needs IPv6, but it listens for other nodes only "
                    "at %s. Set --bind ::",
                    config->announce, bind->main);
    }
}

/* Writes the address from which this machine reaches the seed. False if there is no reason to
 * announce it: a route leaves from `announced`, or the seed is on loopback or out of reach. */
static bool find_other_source(const struct address_list *seed, const char *announced,
                              char out[ADDRESS_SIZE])
{
    bool is_found = false;
    for (size_t i = seed->count; i-- > 0;) { /* so that the preferred address is left in `out` */
        struct gossip_address source;
        if (net_is_loopback(&seed->items[i]) || !net_route_source(&seed->items[i], &source)) {
            continue;
        }
        net_format_host(&source, out, ADDRESS_SIZE);
        if (strcmp(out, announced) == 0) {
            return false;
        }
        is_found = true;
    }
    return is_found;
}

static void check_routes(const struct config *config, const struct bind_addresses *bind,
                         const char *announced, const struct log *log)
{
    const uint64_t until_ms = clock_monotonic_ms() + LOOKUP_MS_MAX;
    struct bytes rest = bytes_of(config->join);
    struct config_seed seed;
    while (config_next_seed(&rest, &seed)) {
        struct address_list addresses;
        char source[ADDRESS_SIZE];
        if (resolver_await(seed.host, seed.port, until_ms, &addresses) == TORC_OK &&
            find_other_source(&addresses, announced, source)) {
            log_warning(log,
                        "this node announces %s, but it reaches %s (--join) from %s. If the other "
                        "nodes cannot reach %s, set --%s %s, and check theirs too",
                        announced, seed.host, source, announced,
                        is_served(bind, source) ? "announce" : "bind", source);
            return;
        }
    }
}

void announce_check(const struct config *config, const struct bind_addresses *bind,
                    const char *announced, const struct log *log)
{
    if (config->announce[0] != '\0') {
        check_family(config, bind, log);
    } else if (bind_host_is_wildcard(bind->main) || bind_host_is_loopback(bind->main)) {
        check_routes(config, bind, announced, log); /* the operator has chosen no address */
    }
}
