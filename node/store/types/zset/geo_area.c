/*
 * The sorted set is an implicit k-d tree: each bit of a score halves a rectangle of the map, and
 * ranks tell how many members each half holds. The search halves rectangles while they hold many
 * members, and drops the halves outside the area's bounding box.
 */
#include "node/store/types/zset/geo_area.h"

#define SCAN_COUNT 32       /* members that are cheaper to read than to halve */
#define VERTICES_PER_STEP 8 /* edges of a polygon that are tested in one step */
#define HALF_EQUATOR_M 20037726.37

struct search {
    const struct geo_area *area;
    const struct object *zset;
    struct geo_cell low, high; /* the bounding box, inclusive; columns may wrap around the map */
    struct geo_limits left;
    bool gave_up;
    struct buf *matches;
};

/* The 2^bits scores from `first` on. */
struct tile {
    uint64_t first;
    unsigned bits;
};

struct geo_point geo_polygon_centre(const struct geo_point *vertices, size_t count)
{
    double x = 0, y = 0, z = 0;
    for (size_t i = 0; i < count; i++) {
        const double longitude = vertices[i].longitude * GEO_RADIANS;
        const double latitude = vertices[i].latitude * GEO_RADIANS;
        x += cos(latitude) * cos(longitude);
        y += cos(latitude) * sin(longitude);
        z += sin(latitude);
    }
    return (struct geo_point){atan2(y, x) / GEO_RADIANS, atan2(z, hypot(x, y)) / GEO_RADIANS};
}

/* A point is inside if an odd number of edges crosses the ray from the point to the east. */
static bool polygon_contains(const struct geo_area *area, struct geo_point point)
{
    bool inside = false;
    struct geo_point from = area->vertices[area->vertex_count - 1];
    for (size_t i = 0; i < area->vertex_count; from = area->vertices[i++]) {
        const struct geo_point to = area->vertices[i];
        if ((from.latitude > point.latitude) != (to.latitude > point.latitude)) {
            const double share = (point.latitude - from.latitude) / (to.latitude - from.latitude);
            inside ^= point.longitude < from.longitude + share * (to.longitude - from.longitude);
        }
    }
    return inside;
}

bool geo_area_contains(const struct geo_area *area, struct geo_point point, double *distance_m)
{
    if (area->shape == GEO_POLYGON && !polygon_contains(area, point)) {
        return false;
    }
    const struct geo_point corner = {area->centre.longitude, point.latitude};
    if (area->shape == GEO_BOX && (geo_distance_m(corner, area->centre) > area->height_m / 2 ||
                                   geo_distance_m(point, corner) > area->width_m / 2)) {
        return false;
    }
    *distance_m = geo_distance_m(area->centre, point);
    return area->shape != GEO_CIRCLE || *distance_m <= area->radius_m;
}

/* The largest difference in longitude within the area. All angles are in radians. */
static double longitude_reach(const struct geo_area *area, double latitude_reach)
{
    const double latitude = fabs(area->centre.latitude) * GEO_RADIANS;
    if (area->shape == GEO_CIRCLE) {
        const bool has_pole = latitude + latitude_reach >= M_PI_2;
        return has_pole ? M_PI : asin(fmin(1, sin(latitude_reach) / cos(latitude)));
    }
    const double farthest = fmin(latitude + latitude_reach, GEO_LATITUDE_MAX * GEO_RADIANS);
    const double half_angle = fmin(area->width_m / 4 / GEO_EARTH_RADIUS_M, M_PI_2);
    return 2 * asin(fmin(1, sin(half_angle) / cos(farthest)));
}

static struct geo_cell set_polygon_bounds(struct search *search)
{
    const struct geo_area *area = search->area;
    struct geo_point low = area->vertices[0], high = low;
    for (size_t i = 1; i < area->vertex_count; i++) {
        const struct geo_point at = area->vertices[i];
        low =
            (struct geo_point){fmin(low.longitude, at.longitude), fmin(low.latitude, at.latitude)};
        high = (struct geo_point){fmax(high.longitude, at.longitude),
                                  fmax(high.latitude, at.latitude)};
    }
    search->low = geo_cell_of(low);
    search->high = geo_cell_of(high);
    return (struct geo_cell){(search->low.column + search->high.column) / 2,
                             (search->low.row + search->high.row) / 2};
}

/* Returns the cell around which the search starts. Members lie at the centres of cells, which
 * leaves half a cell for rounding errors. */
static struct geo_cell set_bounds(struct search *search)
{
    const struct geo_area *area = search->area;
    if (area->shape == GEO_POLYGON) {
        return set_polygon_bounds(search);
    }
    const struct geo_point centre = area->centre;
    const double reach =
        (area->shape == GEO_BOX ? area->height_m / 2 : area->radius_m) / GEO_EARTH_RADIUS_M;
    const double north = reach / GEO_RADIANS, east = longitude_reach(area, reach) / GEO_RADIANS;
    search->low = geo_cell_of((struct geo_point){centre.longitude - east,
                                                 fmax(centre.latitude - north, -GEO_LATITUDE_MAX)});
    search->high = geo_cell_of((struct geo_point){centre.longitude + east,
                                                  fmin(centre.latitude + north, GEO_LATITUDE_MAX)});
    return geo_cell_of(centre);
}

struct geo_bounds geo_area_bounds(const struct geo_area *area)
{
    struct search search = {.area = area};
    (void)set_bounds(&search);
    return (struct geo_bounds){search.low, search.high};
}

enum overlap { OVERLAP_NONE, OVERLAP_PART, OVERLAP_ALL };

/* How much of the tile with that south-western corner lies in the bounding box. */
static inline enum overlap overlap_of(const struct search *search, struct geo_cell corner,
                                      unsigned bits)
{
    const int64_t top = corner.row + (INT64_C(1) << (bits + 1) / 2) - 1;
    /* Columns count eastwards from the box's western edge. */
    const int64_t width = search->high.column - search->low.column;
    const int64_t west = (corner.column - search->low.column) & (GEO_GRID_SIZE - 1);
    const int64_t east = west + (INT64_C(1) << bits / 2) - 1;
    if (top < search->low.row || corner.row > search->high.row ||
        (west > width && east < GEO_GRID_SIZE)) {
        return OVERLAP_NONE;
    }
    const bool inside = corner.row >= search->low.row && top <= search->high.row && east <= width;
    return inside ? OVERLAP_ALL : OVERLAP_PART;
}

static size_t rank_of(const struct search *search, uint64_t score)
{
    const struct zset_bound bound = {.kind = ZSET_BOUND_SCORE, .entry.score = (double)score};
    return zset_count_before(search->zset, &bound);
}

static bool is_over(const struct search *search)
{
    return search->gave_up || search->left.matches == 0;
}

/* The buffer of matches is copied when it grows. */
static bool may_add_match(const struct search *search)
{
    return buf_room(search->matches) >= sizeof(struct geo_match) ||
           meter_reserve(search->left.meter, 2 * buf_size(search->matches));
}

static void consider(struct search *search, struct zset_entry entry)
{
    const struct geo_cell cell = geohash_decode(entry.score);
    struct geo_match match = {.entry = entry};
    if (overlap_of(search, cell, 0) != OVERLAP_NONE &&
        geo_area_contains(search->area, geo_cell_centre(cell), &match.distance_m)) {
        if (!may_add_match(search)) {
            search->gave_up = true;
            return;
        }
        buf_append(search->matches, &match, sizeof(match));
        search->left.matches--;
    }
}

static void scan(struct search *search, size_t rank, size_t end)
{
    struct zset_cursor cursor;
    if (rank == end) {
        return;
    }
    zset_cursor_init(&cursor, search->zset, rank, false);
    while (rank < end && !is_over(search)) {
        /* Read a batch first, so that its cache misses overlap. */
        struct zset_entry entries[SCAN_COUNT];
        size_t count = 0;
        while (count < SCAN_COUNT && rank + count < end && zset_next(&cursor, &entries[count])) {
            count++;
        }
        const size_t steps = METER_MEMBER_STEPS + search->area->vertex_count / VERTICES_PER_STEP;
        search->gave_up = !meter_spend(search->left.meter, count * steps);
        for (size_t i = 0; i < count && !is_over(search); i++) {
            consider(search, entries[i]);
        }
        rank += count;
    }
}

#define UNKNOWN SIZE_MAX

static enum overlap tile_overlap(const struct search *search, struct tile tile)
{
    return overlap_of(search, geohash_decode((double)tile.first), tile.bits);
}

/* Searches a tile that overlaps the bounding box. Its members have the ranks from `rank` to before
 * `end`. Either may be UNKNOWN: finding a rank costs more than all else here. */
static void visit(struct search *search, struct tile tile, size_t rank, size_t end)
{
    if (is_over(search)) {
        return;
    }
    const bool inside = tile.bits == 0 || tile_overlap(search, tile) == OVERLAP_ALL;
    const struct tile lower = {tile.first, inside ? 0 : tile.bits - 1};
    const struct tile upper = {tile.first + (UINT64_C(1) << lower.bits), lower.bits};
    const bool few = rank != UNKNOWN && end != UNKNOWN && end - rank <= SCAN_COUNT;
    if (!inside && !few && tile_overlap(search, upper) == OVERLAP_NONE) {
        visit(search, lower, rank, UNKNOWN);
        return;
    }
    if (!inside && !few && tile_overlap(search, lower) == OVERLAP_NONE) {
        visit(search, upper, UNKNOWN, end);
        return;
    }
    rank = rank != UNKNOWN ? rank : rank_of(search, tile.first);
    end = end != UNKNOWN ? end : rank_of(search, tile.first + (UINT64_C(1) << tile.bits));
    if (inside || end - rank <= SCAN_COUNT) {
        scan(search, rank, end);
        return;
    }
    const size_t middle = rank_of(search, upper.first);
    visit(search, lower, rank, middle);
    visit(search, upper, middle, end);
}

/* The search starts with three by three squares around the centre. Returns the logarithm of their
 * side. Any size that covers the bounding box is correct. This one, with the order of `around`,
 * usually gives unsorted results the order that they have in Redis. */
static unsigned start_side_bits(const struct search *search, struct geo_cell centre)
{
    const struct geo_area *area = search->area;
    const double reach_m =
        area->shape == GEO_BOX ? hypot(area->width_m, area->height_m) / 2 : area->radius_m;
    const double latitude = fabs(area->centre.latitude);
    const double cells = reach_m / HALF_EQUATOR_M * GEO_GRID_SIZE;
    const double wanted = logb(cells) + 1 + (latitude > 66) + (latitude > 80);
    unsigned bits = (unsigned)fmin(fmax(wanted, 0), GEO_GRID_BITS - 1);
    for (; bits < GEO_GRID_BITS - 1; bits++) {
        const int64_t side = INT64_C(1) << bits;
        const struct geo_cell corner = {centre.column & -side, centre.row & -side};
        if (search->low.column >= corner.column - side && search->low.row >= corner.row - side &&
            search->high.column < corner.column + 2 * side &&
            search->high.row < corner.row + 2 * side) {
            break;
        }
    }
    return bits;
}

bool geo_area_search(const struct geo_area *area, const struct object *zset,
                     struct geo_limits limits, struct buf *matches)
{
    static const struct geo_cell around[] = {{0, 0}, {0, 1},  {0, -1}, {1, 0},  {-1, 0},
                                             {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
    struct search search = {.area = area, .zset = zset, .left = limits, .matches = matches};
    const struct geo_cell centre = set_bounds(&search);
    const unsigned bits = start_side_bits(&search, centre);
    const int64_t side = INT64_C(1) << bits, mask = GEO_GRID_SIZE - side;
    for (size_t i = 0; i < sizeof(around) / sizeof(around[0]); i++) {
        const struct geo_cell corner = {(centre.column + around[i].column * side) & mask,
                                        (centre.row + around[i].row * side) & mask};
        /* On a map of two by two squares, opposite neighbours are the same square. */
        const bool repeated =
            2 * side == GEO_GRID_SIZE && (around[i].column < 0 || around[i].row < 0);
        if (!repeated && overlap_of(&search, corner, 2 * bits) != OVERLAP_NONE) {
            visit(&search, (struct tile){geohash_encode(corner), 2 * bits}, UNKNOWN, UNKNOWN);
        }
    }
    /* Points exactly on the eastern or northern edge have scores beyond the grid. */
    if (search.low.column <= 0 || search.high.column >= GEO_GRID_SIZE ||
        search.high.row >= GEO_GRID_SIZE) {
        const uint64_t beyond = GEO_GRID_SIZE * GEO_GRID_SIZE;
        scan(&search, rank_of(&search, beyond), rank_of(&search, 4 * beyond));
    }
    return !search.gave_up;
}
