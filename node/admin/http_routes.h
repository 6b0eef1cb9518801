/*
 * What each path of the HTTP port answers. Connections and logins are http.c's job. HTTP thread.
 *
 *      GET /healthz        200 while the process runs
 *      GET /readyz         200 while this node serves and has all its copies, else 503
 *      GET /safe-to-stop   200 if any one node may be stopped now, else 503 and the reasons
 *      GET /view           the view, as JSON
 *      GET /metrics        this node's figures, for Prometheus
 *      GET /               the dashboard; its files and data are below /dashboard/
 */
#ifndef TORC_NODE_ADMIN_HTTP_ROUTES_H
#define TORC_NODE_ADMIN_HTTP_ROUTES_H

#include "base/buf.h"
#include "node/admin/dashboard.h"

struct node;

struct http_routes {
    struct node *node;
    struct dashboard dashboard;
};

struct http_reply {
    unsigned status;
    const char *type; /* Content-Type; static */
    struct buf body;  /* the caller frees it; `failed` means out of memory */
};

void http_routes_deinit(struct http_routes *routes);
struct http_reply http_routes_answer(struct http_routes *routes, const char *path);
/* True for the dashboard's own files, which tell nothing about the cluster. */
bool http_routes_is_file(const char *path);

#endif
