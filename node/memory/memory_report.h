/*
 * What the node's memory is used for: the figures behind INFO memory, MEMORY STATS and MEMORY
 * DOCTOR. Any thread.
 */
#ifndef TORC_NODE_MEMORY_MEMORY_REPORT_H
#define TORC_NODE_MEMORY_MEMORY_REPORT_H

#include <stdint.h>

struct node;

/* Bytes, unless something else is said. */
struct memory_report {
    uint64_t used;              /* by keys and values */
    uint64_t peak;              /* the most that these have used */
    uint64_t overhead;          /* resident beyond them: code, connections, buffers, unused pages */
    uint64_t resident;          /* of the process */
    uint64_t limit;             /* --memory; 0 = none */
    uint64_t machine;           /* what the machine has */
    uint64_t freeing;           /* of deleted values that are not freed yet */
    uint64_t clients;           /* replies that clients have not read */
    uint64_t streams;           /* sent to replicas and not acknowledged */
    uint64_t allocated, active; /* by the allocator, and in its pages; 0 = not known */
};

void memory_report_take(struct memory_report *out, const struct node *node);

#endif
