/*
 * The defaults of --threads and --memory, from the cores and the memory of the machine, or of the
 * container that the process runs in.
 */
#ifndef TORC_NODE_CONFIG_CONFIG_MACHINE_H
#define TORC_NODE_CONFIG_CONFIG_MACHINE_H

#include "base/buf.h"
#include "node/config/config.h"
#include "node/os/cgroup.h"

/* Part of a container's memory that --memory takes by default. The rest is for what the kernel
 * counts beside the process, such as the buffers of its sockets. */
#define CONFIG_MEMORY_PERCENT 80

/* Lowers the defaults to the container's limits. Appends a line to `out` that gives the resulting
 * values and their reasons. */
void config_fit_machine(struct config *config, const struct cgroup_limits *limits, struct buf *out);

#endif
