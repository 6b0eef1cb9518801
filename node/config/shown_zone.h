/*
 * The zone that clients are told: --zone, or else Valkey's option availability-zone, which places
 * nothing. That option takes any text, and CONFIG SET may change it. Any thread.
 */
#ifndef TORC_NODE_CONFIG_SHOWN_ZONE_H
#define TORC_NODE_CONFIG_SHOWN_ZONE_H

#include "base/bytes.h"

#define SHOWN_ZONE_SIZE 128 /* with the terminating zero; a longer text is cut */

struct config;

/* Relaxed atomics, so a reader beside CONFIG SET may get parts of both texts. */
struct availability_zone {
    _Atomic char text[SHOWN_ZONE_SIZE];
};

/* Control characters become '?', since INFO is made of lines. */
void availability_zone_store(struct availability_zone *zone, struct bytes text);
/* These two return `out`, which is "" if there is no zone. */
const char *availability_zone_read(const struct availability_zone *zone, char out[SHOWN_ZONE_SIZE]);
const char *shown_zone(const struct config *config, char out[SHOWN_ZONE_SIZE]);

#endif
