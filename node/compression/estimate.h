/*
 * With --compress off, a node that evicts measures now and then what `auto` would gain. It samples
 * some values, and a helper trains a dictionary on them, which is then thrown away. Worker 0.
 */
#ifndef TORC_NODE_COMPRESSION_ESTIMATE_H
#define TORC_NODE_COMPRESSION_ESTIMATE_H

#include <stdint.h>

struct worker;

void estimate_tick(struct worker *worker, uint64_t now_ms);

#endif
