/*
 * Feature levels: how nodes of different releases form one cluster. A node reads everything that
 * its level and the levels below it have, at any time. It writes by the level of the cluster
 * (view.level), which is agreed in the view and rises once every member can read it.
 *
 *      0   release 0.1.0
 *      1   the view says the level itself; settings of the whole cluster; DUMP as Redis has it;
 *          requests and effects of more than 1 048 576 arguments; torc.changes
 *      2   release 0.2.0: torc.crashed; keys that were read and messages travel with replies;
 *          a clock in the heads of transactions; an epoch in torc.messages;
 *          memory in requests for a lease; credits in torc.room; shares of slots, and queues for
 *          them; the client in a request's id; one request for a node's slots in a wait;
 *          key groups; persistence, and a count in each effect
 *
 * To change a format: raise FEATURE_LEVEL with each release that changes any, add a line here and
 * to docs/internals/protocol.md ("Feature levels"), and write the new form from that level of the
 * view on.
 */
#ifndef TORC_RING_FEATURE_LEVEL_H
#define TORC_RING_FEATURE_LEVEL_H

#include <stddef.h>
#include <stdint.h>

#define FEATURE_LEVEL 2 /* of this software; fits 16 bits */

/* Writes what a node says of its software, zero-terminated: "0.1.0" at level 0, "0.2.0+level.2" at
 * level 2. The text is cut if `size` is too small. */
void feature_level_write(char *out, size_t size, const char *version, uint16_t level);

/* The level of the software that says so: the number behind "+level.", which only a dot and more
 * may follow (https://semver.org, build metadata). 0 of every other text. */
uint16_t feature_level_read(const char *software);

#endif
