/* The arguments of GEOSEARCH, GEOSEARCHSTORE and the GEORADIUS commands. */
#ifndef TORC_NODE_COMMANDS_ZSET_GEO_QUERY_H
#define TORC_NODE_COMMANDS_ZSET_GEO_QUERY_H

#include "node/commands/call.h"
#include "node/store/types/zset/geo_area.h"

enum geo_syntax { GEO_RADIUS, GEO_RADIUS_BY_MEMBER, GEO_SEARCH, GEO_SEARCH_STORE };

struct geo_query {
    enum geo_syntax syntax;
    const struct object *zset; /* NULL if the key is absent */
    struct geo_area area;
    double unit_m;
    int64_t count; /* 0 = all */
    size_t store;  /* index of the destination's argument; 0 = none */
    enum { GEO_UNSORTED, GEO_ASCENDING, GEO_DESCENDING } order;
    bool any, store_distance;
    bool with_distance, with_hash, with_point;
    struct geo_point *vertices;              /* of `area`; owned */
    bool from_member, from_point, has_shape; /* which options of GEOSEARCH were given */
};

/* Finds the sorted set and parses the request. False after an error reply. Either way, call
 * geo_query_deinit afterwards. */
bool geo_query_parse(struct call *call, enum geo_syntax syntax,
                     struct geo_query *query) TORC_MUST_USE;
void geo_query_deinit(struct geo_query *query);

#endif
