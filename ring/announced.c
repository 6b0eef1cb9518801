#include "ring/announced.h"

#include "ring/feature_level.h"

#include <string.h>

void announced_copy_tls_ports(struct view_node *entry, const struct view_node *announced,
                              uint16_t level)
{
    const bool has_tls = level_has(level, FEATURE_TLS_PORTS);
    entry->tls_port = has_tls ? announced->tls_port : 0;
    entry->tls_direct_port = has_tls ? announced->tls_direct_port : 0;
}

static bool add_replica_ports(struct view_node *entry, const struct view_node *announced,
                              uint16_t level)
{
    if (!level_has(level, FEATURE_REPLICA_PORTS) || view_node_has_replica_port(entry)) {
        return false;
    }
    entry->replica_port = announced->replica_port;
    entry->tls_replica_port = announced->tls_replica_port;
    return view_node_has_replica_port(entry);
}

static bool add_client_ip(struct view_node *entry, const struct view_node *announced,
                          uint16_t level)
{
    if (!level_has(level, FEATURE_CLIENT_IP) || entry->client_ip[0] != '\0') {
        return false;
    }
    memcpy(entry->client_ip, announced->client_ip, sizeof(entry->client_ip));
    return entry->client_ip[0] != '\0';
}

bool announced_add_late(struct view_node *entry, const struct view_node *announced, uint16_t level)
{
    const bool gains_ports = add_replica_ports(entry, announced, level);
    return add_client_ip(entry, announced, level) || gains_ports;
}

void announced_copy(struct view_node *entry, const struct view_node *announced, uint16_t level)
{
    entry->incarnation = announced->incarnation;
    memcpy(entry->host, announced->host, sizeof(entry->host));
    memcpy(entry->zone, announced->zone, sizeof(entry->zone));
    entry->client_port = announced->client_port;
    entry->direct_port = announced->direct_port;
    entry->http_port = announced->http_port;
    entry->bus_port = announced->bus_port;
    announced_copy_tls_ports(entry, announced, level);
    entry->replica_port = entry->tls_replica_port = 0; /* those of an earlier run */
    entry->client_ip[0] = '\0';
    (void)announced_add_late(entry, announced, level);
}
