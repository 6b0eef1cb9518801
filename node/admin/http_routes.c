#include "node/admin/http_routes.h"

#include "node/admin/view_json.h"
#include "node/control/readiness.h"
#include "node/core/node.h"

#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>

static void unavailable(struct http_reply *reply, const char *why)
{
    reply->status = MHD_HTTP_SERVICE_UNAVAILABLE;
    buf_append_text(&reply->body, why);
}

static void answer_health(struct http_routes *routes, struct http_reply *reply)
{
    (void)routes;
    buf_append_text(&reply->body, "ok\n");
}

static void answer_ready(struct http_routes *routes, struct http_reply *reply)
{
    if (readiness_look(routes->node)) {
        buf_append_text(&reply->body, "ready\n");
    } else {
        unavailable(reply, "not ready\n");
    }
}

static void answer_safe_to_stop(struct http_routes *routes, struct http_reply *reply)
{
    readiness_of_stop(routes->node, &reply->body);
    if (buf_size(&reply->body) == 0) {
        buf_append_text(&reply->body, "safe\n");
    } else {
        reply->status = MHD_HTTP_SERVICE_UNAVAILABLE;
    }
}

static void answer_view(struct http_routes *routes, struct http_reply *reply)
{
    const struct view *view = node_view(routes->node);
    if (view == NULL) {
        unavailable(reply, "the node has not joined a cluster yet\n");
        return;
    }
    json_t *json = view_json(view);
    char *text = json_dumps(json, JSON_INDENT(2));
    reply->type = "application/json";
    reply->body.failed = text == NULL;
    buf_append_text(&reply->body, text == NULL ? "" : text);
    free(text);
    json_decref(json);
    view_release(view);
}

static const struct {
    const char *path;
    void (*answer)(struct http_routes *routes, struct http_reply *reply);
} paths[] = {
    {"/healthz", answer_health},
    {"/readyz", answer_ready},
    {"/safe-to-stop", answer_safe_to_stop},
    {"/view", answer_view},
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
    reply.status = MHD_HTTP_NOT_FOUND;
    buf_append_text(&reply.body,
                    "torc-node answers /healthz, /readyz, /safe-to-stop and /view here\n");
    return reply;
}
