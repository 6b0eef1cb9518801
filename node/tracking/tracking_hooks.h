/*
 * The key listener and the session filter through which client-side caching sees reads, changes and
 * commands: see core/hooks/key_listener.h and core/hooks/session_filter.h.
 */
#ifndef TORC_NODE_TRACKING_TRACKING_HOOKS_H
#define TORC_NODE_TRACKING_TRACKING_HOOKS_H

extern const struct key_listener tracking_listener;
extern const struct session_filter tracking_filter;

#endif
