/*
 * Checks that the Host header of an HTTP request names this node. This stops DNS rebinding: a
 * foreign web page points its own DNS name at the node, to read whatever needs no password. The
 * requests of such a page carry the foreign name.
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
