#include "client/engine/listed_seeds.h"

#include "client/rules/seed_choice.h"

#include <string.h>
#include <strings.h>

#define HOSTS_PER_NODE 2 /* a Torc node may have one for clients, and one for other nodes */

struct search {
    struct listed_seeds *listed;
    const struct client_options *options;
    const struct topology *topology;
    uint64_t wanted;
    int event_fd;
};

/* NULL: the node has no second host. */
static const char *host_at(const struct topology *topology, size_t host_index)
{
    const size_t node = host_index / HOSTS_PER_NODE;
    const char *for_clients = topology->nodes[node].any.host;
    if (host_index % HOSTS_PER_NODE == 0) {
        return for_clients;
    }
    const char *announced = topology->view == NULL ? for_clients : topology->view->nodes[node].host;
    return strcmp(announced, for_clients) == 0 ? NULL : announced;
}

static bool has_port(const struct topology *topology, size_t index, uint16_t port)
{
    if (topology->view == NULL) {
        return port == topology->nodes[index].any.port;
    }
    const struct view_node *node = &topology->view->nodes[index];
    return port == node->client_port || port == node->direct_port || port == node->replica_port ||
           port == node->tls_port || port == node->tls_direct_port ||
           port == node->tls_replica_port || port == node->http_port || port == node->bus_port;
}

static bool is_sought(const struct search *search, size_t seed)
{
    return (search->wanted & ~search->listed->found & seed_bit(seed)) != 0;
}

/* True if the seed is sought, and only its host has yet to match that of the topology. */
static bool may_match(const struct search *search, size_t seed, size_t host_index)
{
    return is_sought(search, seed) && host_at(search->topology, host_index) != NULL &&
           has_port(search->topology, host_index / HOSTS_PER_NODE,
                    search->options->seeds[seed].port);
}

static void compare_names(const struct search *search)
{
    for (size_t host = 0; host < HOSTS_PER_NODE * search->topology->node_count; host++) {
        for (size_t seed = 0; seed < search->options->seed_count; seed++) {
            const char *name = search->options->seeds[seed].host;
            if (may_match(search, seed, host) &&
                strcasecmp(name, host_at(search->topology, host)) == 0) {
                search->listed->found |= seed_bit(seed);
            }
        }
    }
}

static void cancel_lookup(struct listed_seeds *listed)
{
    if (listed->resolution != NULL) {
        resolver_abandon(listed->resolution);
        listed->resolution = NULL;
    }
}

/* False: the lookup is under way, so call this again for the same host. Otherwise the caller frees
 * *out, which is NULL after a failure. The addresses have the port 0. */
static bool look_up(const struct search *search, const char *host, struct addrinfo **out)
{
    struct listed_seeds *listed = search->listed;
    *out = NULL;
    if (listed->resolution == NULL) {
        struct endpoint endpoint;
        endpoint_set(&endpoint, host, 0);
        if (resolver_numeric(&endpoint, out) == EAI_NONAME) {
            listed->resolution = resolver_start(&endpoint, search->event_fd);
        }
    }
    int failed;
    if (listed->resolution != NULL && resolver_take(listed->resolution, &failed, out)) {
        listed->resolution = NULL;
    }
    return listed->resolution == NULL;
}

/* False: a lookup is under way. */
static bool look_up_seeds(const struct search *search)
{
    struct listed_seeds *listed = search->listed;
    for (; listed->seed_index < search->options->seed_count; listed->seed_index++) {
        const size_t seed = listed->seed_index;
        if (!is_sought(search, seed)) {
            cancel_lookup(listed);
        } else if (!look_up(search, search->options->seeds[seed].host, &listed->addresses[seed])) {
            return false;
        }
    }
    return true;
}

static bool have_common_address(const struct addrinfo *some, const struct addrinfo *others)
{
    for (const struct addrinfo *a = some; a != NULL; a = a->ai_next) {
        for (const struct addrinfo *b = others; b != NULL; b = b->ai_next) {
            if (a->ai_addrlen == b->ai_addrlen &&
                memcmp(a->ai_addr, b->ai_addr, a->ai_addrlen) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Compares the addresses of one host with those of the seeds. False: its lookup is under way. */
static bool compare_addresses(const struct search *search, size_t host)
{
    struct listed_seeds *listed = search->listed;
    bool is_needed = false;
    for (size_t seed = 0; seed < search->options->seed_count; seed++) {
        is_needed = is_needed || (listed->addresses[seed] != NULL && may_match(search, seed, host));
    }
    if (!is_needed) {
        cancel_lookup(listed);
        return true;
    }
    struct addrinfo *addresses;
    if (!look_up(search, host_at(search->topology, host), &addresses)) {
        return false;
    }
    for (size_t seed = 0; seed < search->options->seed_count; seed++) {
        if (may_match(search, seed, host) &&
            have_common_address(listed->addresses[seed], addresses)) {
            listed->found |= seed_bit(seed);
        }
    }
    if (addresses != NULL) {
        freeaddrinfo(addresses);
    }
    return true;
}

void listed_seeds_search(struct listed_seeds *listed, const struct client_options *options,
                         const struct topology *topology, uint64_t wanted, int event_fd)
{
    const struct search search = {listed, options, topology, wanted, event_fd};
    compare_names(&search);
    if (!look_up_seeds(&search)) {
        return;
    }
    while (listed->host_index < HOSTS_PER_NODE * topology->node_count &&
           compare_addresses(&search, listed->host_index)) {
        listed->host_index++;
    }
}

void listed_seeds_deinit(struct listed_seeds *listed)
{
    cancel_lookup(listed);
    for (size_t seed = 0; seed < SEEDS_MAX; seed++) {
        if (listed->addresses[seed] != NULL) {
            freeaddrinfo(listed->addresses[seed]);
        }
    }
    *listed = (struct listed_seeds){0};
}

void listed_seeds_abandon(struct listed_seeds *listed)
{
    listed->resolution = NULL;
}
