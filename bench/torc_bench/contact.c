#include "bench/torc_bench/contact.h"

#include "base/error.h"
#include "bench/torc_bench/routing.h"
#include "bench/torc_bench/same_keys.h"
#include "bench/torc_bench/sentinels.h"
#include "bench/torc_bench/topology.h"
#include "bench/torc_bench/warnings.h"

#include <stdio.h>
#include <string.h>

/* Keeps the seeds that answer. In direct mode one is enough, and so it is in any mode, but each
 * that does not answer is named. 0, or TORC_ECONNECT when none does. */
static int probe_seeds(struct run *run)
{
    char error[TOPOLOGY_ERROR_SIZE];
    for (size_t i = 0; i < run->options->seeds.count; i++) {
        const struct topology_server server = {
            .address = &run->options->seeds.items[i],
            .credentials = &run->credentials,
            .timeout_ms = TOPOLOGY_TIMEOUT_MS,
            .is_login_optional = run->options->sentinel != NULL,
        };
        struct address address;
        if (topology_probe(&server, !run->options->memcached, &address, error) != TORC_OK) {
            complain(error);
            continue;
        }
        run->seeds.items[run->seeds.count++] = address;
    }
    return run->seeds.count > 0 ? TORC_OK : TORC_ECONNECT;
}

/* A sentinel has no keys, but it answers other commands, such as PING. */
static bool needs_keys(const struct run *run)
{
    return run->mix.entry_count == 0 || run->mix.has_reads || run->mix.has_sets;
}

/* True, after a complaint, if a client would send its GETs and SETs to a sentinel. */
static bool complain_of_sentinel(const struct run *run)
{
    if (run->options->memcached || !needs_keys(run)) {
        return false;
    }
    for (size_t i = 0; i < run->seeds.count && i < run->options->clients; i++) {
        const struct topology_server server = {.address = &run->seeds.items[i],
                                               .credentials = &run->credentials,
                                               .timeout_ms = TOPOLOGY_TIMEOUT_MS};
        char role[TOPOLOGY_ROLE_SIZE];
        char error[TOPOLOGY_ERROR_SIZE];
        if (topology_role(&server, role, error) == TORC_OK && strcmp(role, "sentinel") == 0) {
            char name[ADDRESS_TEXT_SIZE];
            address_format(server.address, name);
            (void)snprintf(error, sizeof(error),
                           "%s is a sentinel, and has no keys; add --sentinel with the name of its "
                           "master, such as --sentinel mymaster",
                           name);
            complain(error);
            return true;
        }
    }
    return false;
}

static int prepare_direct_mode(struct run *run)
{
    char error[TOPOLOGY_ERROR_SIZE];
    if (routing_fetch_map(run, &run->map, error) != TORC_OK) {
        complain(error);
        complain("--mode direct needs a server that knows its cluster's slots");
        (void)complain_of_sentinel(run);
        return TORC_ECONNECT;
    }
    const int result = routing_find_keys(run, error);
    if (result != TORC_OK) {
        complain(error);
    }
    return result;
}

static int find_master(struct run *run)
{
    char error[TOPOLOGY_ERROR_SIZE];
    struct address answered;
    int result = sentinels_fetch_map(run, &run->map, error);
    if (result == TORC_OK) {
        /* Unlike its sentinels, the master may need a password. */
        const struct topology_server master = {.address = &run->map.servers[0],
                                               .credentials = &run->credentials,
                                               .timeout_ms = TOPOLOGY_TIMEOUT_MS};
        result = topology_probe(&master, true, &answered, error);
    }
    if (result != TORC_OK) {
        complain(error);
    }
    return result == TORC_OK ? TORC_OK : TORC_ECONNECT;
}

static int prepare_any_mode(struct run *run)
{
    char error[TOPOLOGY_ERROR_SIZE];
    const int result = run->check != NULL ? same_keys_require(run, error) : TORC_OK;
    if (result != TORC_OK) {
        complain(error);
    }
    return complain_of_sentinel(run) && result == TORC_OK ? TORC_EREPLY : result;
}

int contact_servers(struct run *run)
{
    char error[TOPOLOGY_ERROR_SIZE];
    const struct login_options *login = &run->options->login;
    const struct torc_options given = {
        .seeds = run->options->servers, .user = login->user, .password = login->password};
    if (credentials_init(&run->credentials, &given, &login->security, NULL, error) != TORC_OK) {
        complain(error);
        return TORC_EINVAL;
    }
    if (run->options->memcached && run->credentials.password != NULL) {
        complain("--memcached: there is no login; leave out the password, or unset TORC_PASSWORD");
        return TORC_EINVAL;
    }
    if (run->credentials.password_doubt != NULL) {
        (void)fprintf(stderr, "torc-bench: warning: the password in the file %s\n",
                      run->credentials.password_doubt);
    }
    if (probe_seeds(run) != TORC_OK) {
        return TORC_ECONNECT;
    }
    if (run->options->sentinel != NULL) {
        return find_master(run);
    }
    return run->options->mode == MODE_DIRECT ? prepare_direct_mode(run) : prepare_any_mode(run);
}
