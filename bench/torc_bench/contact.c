#include "bench/torc_bench/contact.h"

#include "base/error.h"
#include "bench/torc_bench/routing.h"
#include "bench/torc_bench/same_keys.h"
#include "bench/torc_bench/topology.h"
#include "bench/torc_bench/warnings.h"

#include <stdio.h>

/* Keeps the seeds that answer. In direct mode one is enough, and so it is in any mode, but each
 * that does not answer is named. 0, or TORC_ECONNECT when none does. */
static int probe_seeds(struct run *run)
{
    char error[TOPOLOGY_ERROR_SIZE];
    for (size_t i = 0; i < run->options->seeds.count; i++) {
        struct address address = run->options->seeds.items[i];
        if (topology_probe(&address, &run->credentials, !run->options->memcached, error) !=
            TORC_OK) {
            complain(error);
            continue;
        }
        run->seeds.items[run->seeds.count++] = address;
    }
    return run->seeds.count > 0 ? TORC_OK : TORC_ECONNECT;
}

static int prepare_direct_mode(struct run *run)
{
    char error[TOPOLOGY_ERROR_SIZE];
    if (routing_fetch_map(run, &run->map, error) != TORC_OK) {
        complain(error);
        complain("--mode direct needs a server that knows its cluster's slots");
        return TORC_ECONNECT;
    }
    const int result = routing_find_keys(run, error);
    if (result != TORC_OK) {
        complain(error);
    }
    return result;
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
    if (run->options->mode == MODE_DIRECT) {
        return prepare_direct_mode(run);
    }
    const int result = run->check != NULL ? same_keys_require(run, error) : TORC_OK;
    if (result != TORC_OK) {
        complain(error);
    }
    return result;
}
