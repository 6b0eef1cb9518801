/*
 * Reports the node's state to systemd, by the protocol of sd_notify(3): a datagram to the socket
 * that NOTIFY_SOCKET names. Without that variable the functions do nothing. A failure is logged,
 * and the node continues. Any thread.
 */
#ifndef TORC_NODE_OS_SERVICE_MANAGER_H
#define TORC_NODE_OS_SERVICE_MANAGER_H

#include "base/log.h"

#include <stdint.h>

/* The node listens, and waits for its cluster. `systemctl status` shows that. */
void service_manager_starting(const struct log *log);
/* The node has all its copies. `systemctl start` returns. */
void service_manager_ready(const struct log *log);
/* The node hands its slots over. Extends the unit's stop timeout to cover `leave_timeout_s`. */
void service_manager_stopping(const struct log *log, uint32_t leave_timeout_s);
/* The node is about to exit, because it was removed from its cluster. The unit must not fail. */
void service_manager_removed(const struct log *log);

#endif
