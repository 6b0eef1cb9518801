/*
 * Finds the members of a sorted set that lie in a circle, a box or a polygon. Pure; the caller
 * holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_TYPES_ZSET_GEO_AREA_H
#define TORC_NODE_STORE_TYPES_ZSET_GEO_AREA_H

#include "base/meter.h"
#include "node/store/algorithms/geohash.h"
#include "node/store/types/zset/zset.h"

enum geo_shape { GEO_CIRCLE, GEO_BOX, GEO_POLYGON };

/* Sizes are not negative, and may be infinite. */
struct geo_area {
    struct geo_point centre;
    enum geo_shape shape;
    double radius_m;          /* of a circle */
    double width_m, height_m; /* of a box; the width is measured at each point's latitude */
    /* Of a polygon; borrowed. Its edges are straight on a map of longitudes and latitudes, so none
     * crosses the 180th meridian. Where edges cross each other, the even-odd rule decides. */
    const struct geo_point *vertices;
    size_t vertex_count;
};

/* The mean of the vertices in space. As in Valkey, distances are measured from there. */
struct geo_point geo_polygon_centre(const struct geo_point *vertices, size_t count);

/* If true, *distance_m is the point's distance from the centre. */
bool geo_area_contains(const struct geo_area *area, struct geo_point point, double *distance_m);

/* A box of cells, inclusive. Columns may lie beyond the map, and then wrap around it. */
struct geo_bounds {
    struct geo_cell low, high;
};

/* The box contains each cell whose centre lies in the area. */
struct geo_bounds geo_area_bounds(const struct geo_area *area);

struct geo_match {
    struct zset_entry entry; /* borrowed from the set */
    double distance_m;
};

struct geo_limits {
    size_t matches; /* stop after so many */
    struct meter *meter;
};

/* Appends a struct geo_match for each member in the area. False if the meter has stopped it. */
bool geo_area_search(const struct geo_area *area, const struct object *zset,
                     struct geo_limits limits, struct buf *matches) TORC_MUST_USE;

#endif
