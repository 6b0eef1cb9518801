/*
 * Enforces logins, ACL rules and rate limits, as the first session filter at the node that the
 * client talks to. Other nodes check only the commands of scripts (script_access.h).
 */
#ifndef TORC_NODE_ACCESS_ACCESS_FILTER_H
#define TORC_NODE_ACCESS_ACCESS_FILTER_H

#include "node/access/permit.h"
#include "node/core/hooks/session_filter.h"

extern const struct session_filter access_filter;

/* For EXEC: true if the user's rules have changed since MULTI, so that the commands need a new
 * check. */
bool access_changed_in_multi(const struct session *session);
/* Checks one queued command again. False: EXECABORT was replied. */
bool access_check_queued(struct session *session, const struct invocation *request,
                         struct reply_writer *writer);

#endif
