#include "node/admin/http_routes.h"

#include "node/admin/metrics.h"
#include "node/admin/view_json.h"
#include "node/control/control.h"
#include "node/control/health/readiness.h"
#include "node/control/health/troubles.h"
#include "node/control/health/watchdog.h"
#include "node/core/node.h"

#include <microhttpd.h>
#include <string.h>

#define DASHBOARD "/dashboard/"

void http_routes_deinit(struct http_routes *routes)
{
    dashboard_deinit(&routes->dashboard);
}

static void unavailable(struct http_reply *reply, const char *why)
{
    reply->status = MHD_HTTP_SERVICE_UNAVAILABLE;
    buf_append_text(&reply->body, why);
}

static void answer_health(struct http_routes *routes, struct http_reply *reply)
{
    const char *complaint = watchdog_complaint(&routes->node->control->watchdog);
    if (complaint == NULL) {
        buf_append_text(&reply->body, "ok\n");
    } else {
        unavailable(reply, complaint);
    }
}

static void answer_ready(struct http_routes *routes, struct http_reply *reply)
{
    if (readiness_look(&routes->node->control->readiness)) {
        buf_append_text(&reply->body, "ready\n");
    } else {
        char trouble[TROUBLE_TEXT_SIZE];
        unavailable(reply, "not ready\n");
        if (troubles_describe_own(routes->node, trouble) != STAGE_WELL) {
            buf_append_format(&reply->body, "this node %s\n", trouble);
        }
        readiness_explain(routes->node, &reply->body);
        removal_explain(&routes->node->control->removal, &reply->body);
    }
}

static void answer_safe_to_stop(struct http_routes *routes, struct http_reply *reply)
{
    const struct removal *removal = &routes->node->control->removal;
    if (!removal_is_idle(removal)) {
        readiness_of_stop(routes->node, &reply->body);
    }
    if (buf_size(&reply->body) == 0) {
        buf_append_text(&reply->body, "safe\n");
    } else {
        reply->status = MHD_HTTP_SERVICE_UNAVAILABLE;
    }
    removal_explain(removal, &reply->body);
}

static void answer_cluster_health(struct http_routes *routes, struct http_reply *reply)
{
    cluster_probe_explain(&routes->node->control->cluster_probe, &reply->body);
    if (buf_size(&reply->body) == 0) {
        buf_append_text(&reply->body, "all slots are served\n");
    } else {
        reply->status = MHD_HTTP_SERVICE_UNAVAILABLE;
    }
}

/* The caller releases the view. NULL after replying that there is none. */
static const struct view *need_view(struct http_routes *routes, struct http_reply *reply)
{
    const struct view *view = node_view(routes->node);
    if (view == NULL) {
        unavailable(reply, "the node has not joined a cluster yet\n");
    }
    return view;
}

static void answer_view(struct http_routes *routes, struct http_reply *reply)
{
    const struct view *view = need_view(routes, reply);
    if (view != NULL) {
        reply->type = "application/json";
        view_json_write(view, troubles_policy(routes->node, view), &reply->body);
        view_release(view);
    }
}

static void answer_metrics(struct http_routes *routes, struct http_reply *reply)
{
    reply->type = METRICS_CONTENT_TYPE;
    metrics_write(&reply->body, routes->node);
}

static void answer_ring(struct http_routes *routes, struct http_reply *reply)
{
    const struct view *view = need_view(routes, reply);
    if (view != NULL) {
        reply->type = "application/json";
        dashboard_write_ring(&routes->dashboard, routes->node, view, &reply->body);
        view_release(view);
    }
}

static void answer_figures(struct http_routes *routes, struct http_reply *reply)
{
    const struct view *view = need_view(routes, reply);
    if (view != NULL) {
        dashboard_write_figures(&routes->dashboard, routes->node, view, &reply->body);
        view_release(view);
    }
}

/* NULL if the path names no file of the dashboard. */
static const struct dashboard_file *find_file(const char *path)
{
    const char *name = "";
    if (strcmp(path, "/") == 0) {
        name = "index.html";
    } else if (strncmp(path, DASHBOARD, strlen(DASHBOARD)) == 0) {
        name = path + strlen(DASHBOARD);
    }
    for (const struct dashboard_file *file = dashboard_files; file->name != NULL; file++) {
        if (strcmp(file->name, name) == 0) {
            return file;
        }
    }
    return NULL;
}

bool http_routes_is_file(const char *path)
{
    return find_file(path) != NULL;
}

static const char *type_of(const struct dashboard_file *file)
{
    const char *extension = strrchr(file->name, '.');
    return strcmp(extension, ".html") == 0  ? "text/html; charset=utf-8"
           : strcmp(extension, ".css") == 0 ? "text/css; charset=utf-8"
           : strcmp(extension, ".js") == 0  ? "text/javascript; charset=utf-8"
                                            : "image/svg+xml";
}

static const struct {
    const char *path;
    void (*answer)(struct http_routes *routes, struct http_reply *reply);
} paths[] = {
    {"/healthz", answer_health},
    {"/readyz", answer_ready},
    {"/safe-to-stop", answer_safe_to_stop},
    {"/cluster-health", answer_cluster_health},
    {"/view", answer_view},
    {"/metrics", answer_metrics},
    {DASHBOARD "ring", answer_ring},
    {DASHBOARD "figures", answer_figures},
};

struct http_reply http_routes_answer(struct http_routes *routes, const char *path)
{
    struct http_reply reply = {.status = MHD_HTTP_OK, .type = "text/plain"};
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        if (strcmp(path, paths[i].path) == 0) {
            paths[i].answer(routes, &reply);
            return reply;
        }
    }
    const struct dashboard_file *file = find_file(path);
    if (file != NULL) {
        reply.type = type_of(file);
        buf_append(&reply.body, file->content.data, file->content.size);
        return reply;
    }
    reply.status = MHD_HTTP_NOT_FOUND;
    buf_append_text(&reply.body, "torc-node answers /, /metrics, /healthz, /readyz, /safe-to-stop, "
                                 "/cluster-health and /view here\n");
    return reply;
}
