#include "node/config/config_ports.h"

struct derived_port {
    const char *name;
    uint16_t *port;
    const uint16_t *base; /* 0 there: the port is not opened */
    unsigned offset;
};

/* A node must not start with less protection than its options suggest. */
static const char *find_conflict(const struct config *config)
{
    if (config->tls_port != 0 && (config->tls_cert[0] == '\0' || config->tls_key[0] == '\0')) {
        return "--tls-port needs --tls-cert and --tls-key";
    }
    if (config->tls_port == 0 && config->port == 0 && config->unix_socket[0] != '\0') {
        return "--port: a node needs a TCP port beside its Unix socket. Replace 0 with a port, and "
               "keep others out with --bind 127.0.0.1 and --requirepass";
    }
    if (config->tls_port == 0 && config->port == 0) {
        return "--port: 0 closes the plain ports, and needs --tls-port";
    }
    if (config->tls_port == 0 &&
        (config->tls_cert[0] != '\0' || config->tls_key[0] != '\0' || config->tls_ca[0] != '\0' ||
         config->tls_direct_port != 0 || config->announce_tls_port != 0 ||
         config->announce_tls_direct_port != 0 || config->tls_replica_port != 0 ||
         config->announce_tls_replica_port != 0 || config->tls_memcached_port != 0)) {
        return "the options for TLS have no effect without --tls-port";
    }
    if (config->sentinel_port == 0 && config->announce_sentinel_port != 0) {
        return "--announce-sentinel-port has no effect without --sentinel-port";
    }
    if (config->replica_port == 0 && config->announce_replica_port != 0) {
        return "--announce-replica-port has no effect without --replica-port";
    }
    if (config->tls_replica_port == 0 && config->announce_tls_replica_port != 0) {
        return "--announce-tls-replica-port has no effect without --tls-replica-port";
    }
    if (config->memcached_user[0] != '\0' && config->memcached_port == 0 &&
        config->tls_memcached_port == 0) {
        return "--memcached-user has no effect without --memcached-port";
    }
    if (config->memcached_database >= config->databases) {
        return "--memcached-database must be below --databases";
    }
    if (config->rejoin && config->join[0] == '\0') {
        return "--rejoin needs --join, to find the cluster again";
    }
    if (config->tls_clients != TLS_CLIENTS_NO && config->tls_ca[0] == '\0') {
        return "--tls-clients needs --tls-ca, to verify the certificates of clients";
    }
    return NULL;
}

static void default_to(uint16_t *port, uint16_t value)
{
    *port = *port == 0 ? value : *port;
}

static bool derive_listening(struct config *config, struct buf *error)
{
    const uint16_t *base = config->port != 0 ? &config->port : &config->tls_port;
    const struct derived_port ports[] = {
        {"port", &config->port, &config->port, 0},
        {"direct-port", &config->direct_port, &config->port, CONFIG_DIRECT_PORT_OFFSET},
        {"http-port", &config->http_port, base, CONFIG_HTTP_PORT_OFFSET},
        {"bus-port", &config->bus_port, base, CONFIG_BUS_PORT_OFFSET},
        {"tls-port", &config->tls_port, &config->tls_port, 0},
        {"tls-direct-port", &config->tls_direct_port, &config->tls_port, CONFIG_DIRECT_PORT_OFFSET},
        {"sentinel-port", &config->sentinel_port, &config->sentinel_port, 0},
        {"replica-port", &config->replica_port, &config->replica_port, 0},
        {"tls-replica-port", &config->tls_replica_port, &config->tls_replica_port, 0},
        {"memcached-port", &config->memcached_port, &config->memcached_port, 0},
        {"tls-memcached-port", &config->tls_memcached_port, &config->tls_memcached_port, 0},
    };
    for (const struct derived_port *at = ports; at < ports + sizeof(ports) / sizeof(ports[0]);
         at++) {
        if (*at->base == 0) {
            continue;
        }
        const unsigned port = *at->port == 0 ? *at->base + at->offset : *at->port;
        if (port > UINT16_MAX) {
            buf_append_format(
                error, "torc-node: --%s: port %u + %u is past %u; give --%s, or a --%s up to %u\n",
                at->name, *at->base, at->offset, UINT16_MAX, at->name,
                at->base == &config->port ? "port" : "tls-port", UINT16_MAX - at->offset);
            return false;
        }
        *at->port = (uint16_t)port;
        for (const struct derived_port *other = ports; other < at; other++) {
            if (*other->port == port) {
                buf_append_format(error, "torc-node: --%s: %u is taken by --%s already\n", at->name,
                                  port, other->name);
                return false;
            }
        }
    }
    return true;
}

bool config_derive_ports(struct config *config, struct buf *error)
{
    const char *conflict = find_conflict(config);
    if (conflict != NULL) {
        buf_append_format(error, "torc-node: %s\n", conflict);
        return false;
    }
    const bool tls_only = config->port == 0;
    if (tls_only) { /* the options for the plain ports then mean the TLS ports */
        default_to(&config->tls_direct_port, config->direct_port);
        default_to(&config->announce_tls_port, config->announce_port);
        default_to(&config->announce_tls_direct_port, config->announce_direct_port);
        config->direct_port = config->announce_port = config->announce_direct_port = 0;
        default_to(&config->tls_replica_port, config->replica_port);
        default_to(&config->announce_tls_replica_port, config->announce_replica_port);
        config->replica_port = config->announce_replica_port = 0;
        default_to(&config->tls_memcached_port, config->memcached_port);
        config->memcached_port = 0;
    }
    if (!derive_listening(config, error)) {
        return false;
    }
    /* Others reach a port by its own number, unless something between them changes it. */
    default_to(&config->announce_tls_port, config->tls_port);
    default_to(&config->announce_tls_direct_port, config->tls_direct_port);
    default_to(&config->announce_port, tls_only ? config->announce_tls_port : config->port);
    default_to(&config->announce_direct_port,
               tls_only ? config->announce_tls_direct_port : config->direct_port);
    default_to(&config->announce_bus_port, config->bus_port);
    default_to(&config->announce_sentinel_port, config->sentinel_port);
    default_to(&config->announce_replica_port, config->replica_port);
    default_to(&config->announce_tls_replica_port, config->tls_replica_port);
    return true;
}

void config_log_ready(const struct config *config, const struct log *log)
{
    if (config->port != 0) {
        log_info(log, "ready: clients on port %u, direct %u", config->port, config->direct_port);
    }
    if (config->tls_port != 0) {
        log_info(log, "ready: clients on port %u, direct %u, with TLS", config->tls_port,
                 config->tls_direct_port);
    }
    if (config->replica_port != 0) {
        log_info(log, "ready: replica port %u", config->replica_port);
    }
    if (config->tls_replica_port != 0) {
        log_info(log, "ready: replica port %u, with TLS", config->tls_replica_port);
    }
    if (config->memcached_port != 0) {
        log_info(log, "ready: memcached clients on port %u", config->memcached_port);
    }
    if (config->tls_memcached_port != 0) {
        log_info(log, "ready: memcached clients on port %u, with TLS", config->tls_memcached_port);
    }
    if (config->sentinel_port != 0) {
        log_info(log, "ready: Sentinel clients on port %u, master '%s'", config->sentinel_port,
                 config->sentinel_name);
    }
}
