/* GEOADD, GEOPOS, GEOHASH and GEODIST. */
#include "node/commands/zset/geo.h"

#include "node/commands/handlers.h"
#include "node/commands/zset/zset.h"
#include "node/resp/number.h"

#include <stdlib.h>

bool geo_point_parse(struct call *call, size_t index, struct geo_point *out)
{
    if (!zset_score_parse(call, index, &out->longitude) ||
        !zset_score_parse(call, index + 1, &out->latitude)) {
        return false;
    }
    if (!geo_point_is_valid(*out)) {
        reply_error(call->reply, "ERR invalid longitude,latitude pair %f,%f", out->longitude,
                    out->latitude);
        return false;
    }
    return true;
}

bool geo_unit_parse(struct call *call, size_t index, double *unit_m)
{
    *unit_m = geo_unit_m(call->argv[index]);
    if (*unit_m > 0) {
        return true;
    }
    reply_error(call->reply, "ERR unsupported unit provided. please use M, KM, FT, MI");
    return false;
}

bool geo_member_point(const struct call *call, const struct object *zset, struct bytes member,
                      struct geo_point *out)
{
    double score;
    if (zset == NULL || !zset_score(zset, member, &score)) {
        return false;
    }
    /* ZADD can store any score. For stored files: 0.8.0 took each score for a place, and its
     * effects must not fail. */
    if ((score < 0 || score >= 0x1p64) && !call->applying) {
        return false;
    }
    *out = geo_cell_centre(geohash_decode(score));
    return true;
}

void geo_reply_point(struct call *call, struct geo_point point)
{
    char text[NUMBER_LONG_DOUBLE_SIZE];
    reply_array(call->reply, 2);
    reply_double_text(call->reply,
                      (struct bytes){text, format_long_double_human(text, point.longitude)});
    reply_double_text(call->reply,
                      (struct bytes){text, format_long_double_human(text, point.latitude)});
}

void geo_reply_distance(struct call *call, double distance)
{
    char text[2 * NUMBER_INT64_SIZE];
    const uint64_t scaled = (uint64_t)llrint(distance * 10000);
    const size_t whole = format_uint64(text, scaled / 10000);
    /* A leading 1 keeps the zeros of the fraction; the point replaces it. */
    const size_t fraction = format_uint64(text + whole, 10000 + scaled % 10000);
    text[whole] = '.';
    reply_bulk(call->reply, (struct bytes){text, whole + fraction});
}

/* Executes the request as a ZADD. `argv` has room for its arguments, `scores` for their texts. */
static void add_points(struct call *call, size_t first, struct bytes *argv, char *scores)
{
    const struct bytes *sent = call->argv;
    const size_t sent_count = call->argc;
    size_t argc = first;
    memcpy(argv, sent, first * sizeof(*argv));
    for (size_t i = first; i < sent_count; i += 3, scores += NUMBER_INT64_SIZE) {
        struct geo_point point;
        if (!geo_point_parse(call, i, &point)) {
            return;
        }
        argv[argc++] =
            (struct bytes){scores, format_uint64(scores, geohash_encode(geo_cell_of(point)))};
        argv[argc++] = sent[i + 2];
    }
    call->argv = argv;
    call->argc = argc;
    zadd_command(call);
    call->argv = sent;
    call->argc = sent_count;
}

/* GEOADD key [NX | XX] [CH] longitude latitude member [longitude latitude member ...] */
void geoadd_command(struct call *call)
{
    bool absent = false, present = false;
    size_t first = 2;
    for (; first < call->argc; first++) {
        if (call_argument_is(call, first, "nx")) {
            absent = true;
        } else if (call_argument_is(call, first, "xx")) {
            present = true;
        } else if (!call_argument_is(call, first, "ch")) {
            break;
        }
    }
    const size_t count = (call->argc - first) / 3;
    if (first + 3 * count != call->argc || (absent && present)) {
        call_reply_syntax_error(call);
        return;
    }
    if (call_defer(call, count * GEO_POINT_STEPS)) {
        return;
    }
    const size_t argc = first + 2 * count;
    struct bytes *argv = malloc(argc * sizeof(*argv) + count * NUMBER_INT64_SIZE);
    if (argv == NULL) {
        call_reply_no_memory(call);
        return;
    }
    add_points(call, first, argv, (char *)(argv + argc));
    free(argv);
}

static void reply_each(struct call *call, void (*found)(struct call *, struct geo_point),
                       void (*absent)(struct reply_writer *))
{
    bool wrong;
    const struct object *zset = zset_find_read(call, &wrong);
    if (wrong || call_defer(call, call->argc * GEO_POINT_STEPS)) {
        return;
    }
    reply_array(call->reply, call->argc - 2);
    for (size_t i = 2; i < call->argc; i++) {
        struct geo_point point;
        geo_member_point(call, zset, call->argv[i], &point) ? found(call, point)
                                                            : absent(call->reply);
    }
}

void geopos_command(struct call *call)
{
    reply_each(call, geo_reply_point, reply_null_array);
}

static void reply_geohash(struct call *call, struct geo_point point)
{
    char text[GEOHASH_TEXT_SIZE];
    geohash_text(point, text);
    reply_bulk(call->reply, (struct bytes){text, sizeof(text)});
}

void geohash_command(struct call *call)
{
    reply_each(call, reply_geohash, reply_null);
}

/* GEODIST key member1 member2 [unit] */
void geodist_command(struct call *call)
{
    double unit_m = 1;
    if (call->argc > 5) {
        call_reply_syntax_error(call);
        return;
    }
    if (call->argc == 5 && !geo_unit_parse(call, 4, &unit_m)) {
        return;
    }
    bool wrong;
    struct geo_point a, b;
    const struct object *zset = zset_find_read(call, &wrong);
    if (geo_member_point(call, zset, call->argv[2], &a) &&
        geo_member_point(call, zset, call->argv[3], &b)) {
        geo_reply_distance(call, geo_distance_m(a, b) / unit_m);
    } else if (!wrong) {
        reply_null(call->reply);
    }
}
