/*
 * In every run, checks the cause of each eviction and of each refusal by a tenant. The limit that
 * it names must have been 90 % reached within the last two seconds. The share of the primary slots
 * is a limit only for kept keys. Sizes of keys come from the
 * stores, never from the sums by which the nodes decide.
 */
#ifndef TORC_TESTS_SIM_REAL_EVICTIONS_H
#define TORC_TESTS_SIM_REAL_EVICTIONS_H

#include <stdbool.h>
#include <stdint.h>

/* For runs whose requests may falsify a node's memory, or take most of a tenant's limit at once. */
void evictions_trust_causes(void);
/* The keys that all nodes have evicted in this run. */
uint64_t evictions_count(void);
/* How much of its limit the tenant's keys take now. */
int64_t evictions_tenant_percent(const char *name);
/* True if some node, or some tenant, was near its limit at that time or later. A node counts with
 * `more` bytes that a request needs. */
bool evictions_node_was_full(uint64_t since, uint64_t more);
bool evictions_tenant_was_full(uint64_t since);
/* A value for --eviction that keeps the keys which were used lately. */
const char *evictions_draw_policy(void);

#endif
