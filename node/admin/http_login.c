#include "node/admin/http_login.h"

#include "node/access/access.h"
#include "node/access/identity.h"
#include "node/admin/http_hosts.h"
#include "node/admin/http_routes.h"
#include "node/core/node.h"
#include "node/os/net.h"

#include <microhttpd.h>
#include <stdio.h>

static const struct http_refusal unauthorized = {MHD_HTTP_UNAUTHORIZED,
                                                 "log in with the name and password of a user\n"};
static const struct http_refusal behind = {MHD_HTTP_SERVICE_UNAVAILABLE, ACCESS_BEHIND "\n"};

struct http_client {
    char address[SESSION_ADDRESS_SIZE];
    char *name, *password; /* NULL if the request has none; for MHD_free */
    bool current;          /* see access_is_current */
    const char *host;      /* the header; NULL if the request has none */
    char *scratch;         /* see http_login_check */
};

static bool shows_no_keys(const char *path)
{
    return strcmp(path, "/metrics") == 0 || strcmp(path, "/view") == 0 ||
           strcmp(path, "/safe-to-stop") == 0;
}

static struct http_refusal check_user(const struct node *node, const struct user *user,
                                      const char *path)
{
    if (!permit_command(user, node->commands, "info")) {
        return (struct http_refusal){MHD_HTTP_FORBIDDEN, "the user needs the permission +info\n"};
    }
    if (!shows_no_keys(path) && !permit_all_reads(user)) {
        return (struct http_refusal){MHD_HTTP_FORBIDDEN,
                                     "this page shows names of keys: the user needs the permission "
                                     "%R~*, in all databases\n"};
    }
    return (struct http_refusal){0};
}

/* A password keeps foreign web pages out. For a user without one, only the Host header does. */
static struct http_refusal check_host(struct node *node, const struct user *user,
                                      const struct http_client *client, const char *path)
{
    char name[HOST_SIZE_MAX + 1];
    if (!user->nopass || shows_no_keys(path) || http_host_is_own(node, client->host, name)) {
        return (struct http_refusal){0};
    }
    if (name[0] == '\0') {
        return (struct http_refusal){MHD_HTTP_BAD_REQUEST, "the Host header is malformed\n"};
    }
    snprintf(client->scratch, HTTP_REFUSAL_SIZE,
             "without a password, the dashboard opens only under an address or a name of this "
             "node: set a password, or start the node with --http-hosts %s\n",
             name);
    return (struct http_refusal){MHD_HTTP_FORBIDDEN, client->scratch};
}

static struct http_refusal check_client(struct node *node, const struct policy *policy,
                                        const struct http_client *client, const char *path)
{
    /* The page must open in an outage too: it then shows what /cluster-health says. */
    const bool is_file = http_routes_is_file(path);
    if (user_is_open(policy->default_user) &&
        check_user(node, policy->default_user, path).status == 0) {
        const bool doubtful = atomic_load(&node->access->expects_users) && !shows_no_keys(path);
        return doubtful && !is_file ? behind : check_host(node, policy->default_user, client, path);
    }
    if (client->name == NULL || client->password == NULL) {
        return unauthorized;
    }
    if (!client->current && !is_file && (identity_must_wait(node) || !shows_no_keys(path))) {
        return behind;
    }
    const struct identity identity = {.client = {.context = "http", .address = client->address},
                                      .name = client->name[0] == '\0' ? USER_DEFAULT
                                                                      : bytes_of(client->name),
                                      .hash = password_hash(bytes_of(client->password))};
    const enum identity_result result = identity_check(node, policy, &identity);
    if (result == IDENTITY_THROTTLED) {
        return (struct http_refusal){MHD_HTTP_TOO_MANY_REQUESTS,
                                     "too many failed logins from this address\n"};
    }
    if (result != IDENTITY_RIGHT) {
        return unauthorized;
    }
    const struct user *user = policy_user(policy, identity.name);
    const struct http_refusal refusal = check_user(node, user, path);
    return refusal.status != 0 ? refusal : check_host(node, user, client, path);
}

struct http_refusal http_login_check(struct node *node, struct MHD_Connection *connection,
                                     const char *path, char scratch[HTTP_REFUSAL_SIZE])
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    struct gossip_address from = {0};
    const bool is_local = info != NULL && info->client_addr != NULL &&
                          net_from_sockaddr((const void *)info->client_addr, &from) &&
                          net_is_loopback(&from);
    if (strcmp(path, "/healthz") == 0 || strcmp(path, "/readyz") == 0 ||
        strcmp(path, "/cluster-health") == 0 || (is_local && strcmp(path, "/safe-to-stop") == 0)) {
        return (struct http_refusal){0};
    }
    /* https_refusal has checked it. */
    const bool has_certificate =
        node->config.tls_port != 0 && node->config.tls_clients == TLS_CLIENTS_REQUIRED;
    struct http_client client = {
        .current = access_is_current(node),
        .host = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_HOST)};
    client.scratch = scratch;
    struct policy *policy = access_policy(node->access);
    net_format(&from, client.address, sizeof(client.address));
    client.name = MHD_basic_auth_get_username_password(connection, &client.password);
    const struct http_refusal refusal =
        !is_local && !has_certificate && access_is_protected(node, policy)
            ? (struct http_refusal){MHD_HTTP_FORBIDDEN, access_protected_text}
            : check_client(node, policy, &client, path);
    MHD_free(client.name);
    MHD_free(client.password);
    policy_release(policy);
    return refusal;
}
