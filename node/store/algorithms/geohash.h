/*
 * Points on the Earth as scores of a sorted set, as Redis stores them. The map is a grid of 2^26 by
 * 2^26 cells. A score interleaves the bits of column and row, so scores with a common prefix form a
 * rectangle. Pure; any thread.
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_GEOHASH_H
#define TORC_NODE_STORE_ALGORITHMS_GEOHASH_H

#include "base/bytes.h"

#include <math.h>
#include <stdbool.h>
#include <stdint.h>

#define GEO_GRID_BITS 26
#define GEO_GRID_SIZE (INT64_C(1) << GEO_GRID_BITS)
#define GEO_LONGITUDE_MAX 180.0
#define GEO_LATITUDE_MAX 85.05112878 /* the edge of the Web Mercator projection */
#define GEO_EARTH_RADIUS_M 6372797.560856
#define GEO_RADIANS (M_PI / 180) /* of a degree */
#define GEOHASH_TEXT_SIZE 11

struct geo_point {
    double longitude, latitude; /* degrees */
};

struct geo_cell {
    int64_t column, row;
};

static inline bool geo_point_is_valid(struct geo_point point)
{
    return fabs(point.longitude) <= GEO_LONGITUDE_MAX && fabs(point.latitude) <= GEO_LATITUDE_MAX;
}

/* The grid continues past the map. The eastern and northern edges are at GEO_GRID_SIZE. */
struct geo_cell geo_cell_of(struct geo_point point);
/* The centre of a cell, or the nearest point of the map. */
struct geo_point geo_cell_centre(struct geo_cell cell);
uint64_t geohash_encode(struct geo_cell cell);
/* Accepts any score, because ZADD can write any. */
struct geo_cell geohash_decode(double score);
/* The standard geohash in base 32, whose latitudes reach the poles. */
void geohash_text(struct geo_point point, char out[GEOHASH_TEXT_SIZE]);

/* The great-circle distance on a sphere, by the haversine formula. */
double geo_distance_m(struct geo_point a, struct geo_point b);
/* The metres in "m", "km", "ft" or "mi", in any case; 0 for any other name. */
double geo_unit_m(struct bytes name);

#endif
