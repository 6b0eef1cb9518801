/* The session filter that restricts the commands of subscribed clients: see
 * core/hooks/session_filter.h. */
#ifndef TORC_NODE_PUBSUB_PUBSUB_HOOKS_H
#define TORC_NODE_PUBSUB_PUBSUB_HOOKS_H

extern const struct session_filter pubsub_filter;

#endif
