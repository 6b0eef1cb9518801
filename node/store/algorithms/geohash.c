#include "node/store/algorithms/geohash.h"

/* The axis runs from -limit to limit. */
static int64_t to_grid(double degrees, double limit)
{
    return (int64_t)floor((degrees + limit) / (2 * limit) * GEO_GRID_SIZE);
}

/* The order of the operations decides the last digits, which clients see. */
static double from_grid(int64_t index, double limit)
{
    const double low = (double)index / GEO_GRID_SIZE * (2 * limit);
    const double high = (double)(index + 1) / GEO_GRID_SIZE * (2 * limit);
    const double centre = ((low - limit) + (high - limit)) / 2;
    return centre < limit ? centre : limit;
}

struct geo_cell geo_cell_of(struct geo_point point)
{
    return (struct geo_cell){to_grid(point.longitude, GEO_LONGITUDE_MAX),
                             to_grid(point.latitude, GEO_LATITUDE_MAX)};
}

struct geo_point geo_cell_centre(struct geo_cell cell)
{
    return (struct geo_point){from_grid(cell.column, GEO_LONGITUDE_MAX),
                              from_grid(cell.row, GEO_LATITUDE_MAX)};
}

/* Moves bit i to bit 2i. */
static uint64_t spread(int64_t index)
{
    uint64_t bits = (uint32_t)index;
    bits = (bits | bits << 16) & UINT64_C(0x0000ffff0000ffff);
    bits = (bits | bits << 8) & UINT64_C(0x00ff00ff00ff00ff);
    bits = (bits | bits << 4) & UINT64_C(0x0f0f0f0f0f0f0f0f);
    bits = (bits | bits << 2) & UINT64_C(0x3333333333333333);
    return (bits | bits << 1) & UINT64_C(0x5555555555555555);
}

/* Moves bit 2i to bit i. */
static int64_t gather(uint64_t bits)
{
    bits &= UINT64_C(0x5555555555555555);
    bits = (bits | bits >> 1) & UINT64_C(0x3333333333333333);
    bits = (bits | bits >> 2) & UINT64_C(0x0f0f0f0f0f0f0f0f);
    bits = (bits | bits >> 4) & UINT64_C(0x00ff00ff00ff00ff);
    bits = (bits | bits >> 8) & UINT64_C(0x0000ffff0000ffff);
    return (uint32_t)(bits | bits >> 16);
}

uint64_t geohash_encode(struct geo_cell cell)
{
    return spread(cell.column) << 1 | spread(cell.row);
}

struct geo_cell geohash_decode(double score)
{
    const uint64_t bits = fabs(score) < 0x1p63 ? (uint64_t)(int64_t)score : 0;
    return (struct geo_cell){gather(bits >> 1), gather(bits)};
}

void geohash_text(struct geo_point point, char out[GEOHASH_TEXT_SIZE])
{
    static const char digits[] = "0123456789bcdefghjkmnpqrstuvwxyz";
    const uint64_t bits = geohash_encode((struct geo_cell){
        to_grid(point.longitude, GEO_LONGITUDE_MAX), to_grid(point.latitude, 90)});
    for (unsigned i = 1; i < GEOHASH_TEXT_SIZE; i++) {
        out[i - 1] = digits[bits >> (2 * GEO_GRID_BITS - 5 * i) & 0x1f];
    }
    out[GEOHASH_TEXT_SIZE - 1] = '0'; /* 52 bits fill only ten digits */
}

double geo_distance_m(struct geo_point a, struct geo_point b)
{
    const double from = a.latitude * GEO_RADIANS, to = b.latitude * GEO_RADIANS;
    if (a.longitude == b.longitude) {
        return GEO_EARTH_RADIUS_M * fabs(to - from);
    }
    const double north = sin((to - from) / 2);
    const double east = sin((b.longitude * GEO_RADIANS - a.longitude * GEO_RADIANS) / 2);
    const double haversine = north * north + cos(from) * cos(to) * east * east;
    return 2 * GEO_EARTH_RADIUS_M * asin(sqrt(haversine < 1 ? haversine : 1));
}

double geo_unit_m(struct bytes name)
{
    static const struct {
        const char *name;
        double metres;
    } units[] = {{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (bytes_equal_nocase(name, units[i].name)) {
            return units[i].metres;
        }
    }
    return 0;
}
