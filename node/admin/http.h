/*
 * The admin port: small read-only answers over HTTP, for probes, scripts and people. libmicrohttpd
 * runs it in a thread of its own, which only reads what any thread may read. The paths are in
 * http_routes.h.
 */
#ifndef TORC_NODE_ADMIN_HTTP_H
#define TORC_NODE_ADMIN_HTTP_H

#include "base/attributes.h"

struct http;
struct node;

/* Listens on --bind and --http-port. NULL after logging the reason. */
struct http *http_start(struct node *node) TORC_MUST_USE;
void http_stop(struct http *http); /* NULL is allowed */

#endif
