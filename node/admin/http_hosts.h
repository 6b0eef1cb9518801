/*
 * Which names in a Host header mean this node. A foreign web page can point its own DNS name at the
 * node (DNS rebinding), and then read whatever needs no password. Its requests carry that name.
 */
#ifndef TORC_NODE_ADMIN_HTTP_HOSTS_H
#define TORC_NODE_ADMIN_HTTP_HOSTS_H

#include "base/limits.h"

#include <stdbool.h>

struct node;

/* True if the header has an address or a name of the node, or is NULL: every browser sends one.
 * Otherwise `name` is set to the name without the port, or to "" if the header is malformed. */
bool http_host_is_own(struct node *node, const char *header, char name[HOST_SIZE_MAX + 1]);

#endif
