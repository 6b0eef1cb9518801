#include "node/security/bus_guard.h"

#include "node/security/credentials.h"

static bool restricts_clients(const struct credentials *credentials)
{
    const struct config *config = credentials->config;
    /* Protected mode restricts only the clients of other machines. */
    if (credentials->bus_is_on_network && atomic_load(&config->protected_mode) != 0) {
        return true;
    }
    return config_names_users(config) || config->tls_clients == TLS_CLIENTS_REQUIRED ||
           atomic_load(&credentials->needs_login);
}

static bool needs_secret(const struct credentials *credentials)
{
    return credentials != NULL && !credentials_have_secret(credentials) &&
           restricts_clients(credentials);
}

static bool is_kept_open(const struct credentials *credentials)
{
    return atomic_load(&credentials->knows_members) ||
           atomic_load(&credentials->config->secret_mode) == SECRET_NONE;
}

void bus_guard_note_member(struct credentials *credentials)
{
    if (credentials != NULL) {
        atomic_store(&credentials->knows_members, true);
    }
}

bool bus_guard_is_closed(const struct credentials *credentials)
{
    return needs_secret(credentials) && !is_kept_open(credentials);
}

bool bus_guard_is_unprotected(const struct credentials *credentials)
{
    return needs_secret(credentials) && is_kept_open(credentials);
}
