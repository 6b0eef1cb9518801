/*
 * Who may use the HTTP port: the users of the client ports, by Basic authentication (RFC 7617).
 * /healthz and /readyz need no login, nor does /safe-to-stop from a loopback address. A path that
 * this file does not know needs the most permissions. HTTP thread.
 */
#ifndef TORC_NODE_ADMIN_HTTP_LOGIN_H
#define TORC_NODE_ADMIN_HTTP_LOGIN_H

#include "base/limits.h"

struct MHD_Connection;
struct node;

/* Send it with status 401. */
#define HTTP_LOGIN_CHALLENGE "Basic realm=\"Torc\", charset=\"UTF-8\""

#define HTTP_REFUSAL_SIZE (HOST_SIZE_MAX + 256)

struct http_refusal {
    unsigned status;  /* 0 = the request may be answered */
    const char *text; /* static, or in `scratch` */
};

struct http_refusal http_login_check(struct node *node, struct MHD_Connection *connection,
                                     const char *path, char scratch[HTTP_REFUSAL_SIZE]);

#endif
