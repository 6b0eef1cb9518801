/* How much more memory the machine can give to processes. */
#ifndef TORC_NODE_OS_MACHINE_MEMORY_H
#define TORC_NODE_OS_MACHINE_MEMORY_H

#include <stdbool.h>
#include <stdint.h>

/* Reads MemAvailable of proc_meminfo(5), which includes the caches that the kernel can drop. False
 * if the kernel does not tell it. */
bool machine_memory_available(uint64_t *bytes);

#endif
