/* Computes the ports that no option has set, and checks that the options for ports and TLS
 * fit together. Also names the ports in the log. */
#ifndef TORC_NODE_CONFIG_CONFIG_PORTS_H
#define TORC_NODE_CONFIG_CONFIG_PORTS_H

#include "base/log.h"
#include "node/config/config.h"

/* Ports that are not set are 0. False after appending a line to `error`. */
bool config_derive_ports(struct config *config, struct buf *error) TORC_MUST_USE;

/* Logs a line that begins with "ready" for each kind of port that clients can use. */
void config_log_ready(const struct config *config, const struct log *log);

/* For the log of a node that cannot open a port. */
#define CONFIG_PORT_REMEDY "Free that port, or change the option or --bind"

#endif
