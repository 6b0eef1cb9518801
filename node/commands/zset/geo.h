/* What the geo commands share. The parsers return false after an error reply. */
#ifndef TORC_NODE_COMMANDS_ZSET_GEO_H
#define TORC_NODE_COMMANDS_ZSET_GEO_H

#include "node/commands/call.h"
#include "node/store/algorithms/geohash.h"

#define GEO_POINT_STEPS 8 /* to print or insert a point: see call_defer */

/* Longitude and latitude, at arguments `index` and `index` + 1. */
bool geo_point_parse(struct call *call, size_t index, struct geo_point *out) TORC_MUST_USE;
/* M, KM, FT or MI. */
bool geo_unit_parse(struct call *call, size_t index, double *unit_m) TORC_MUST_USE;

/* False if the set is NULL or lacks the member, or if the member's score is no geohash. */
bool geo_member_point(const struct call *call, const struct object *zset, struct bytes member,
                      struct geo_point *out);

void geo_reply_point(struct call *call, struct geo_point point);
void geo_reply_distance(struct call *call, double distance); /* with four decimals */

#endif
