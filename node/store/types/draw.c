#include "node/store/types/draw.h"

#include "base/error.h"
#include "node/store/types/members.h"
#include "node/store/types/small.h"
#include "node/store/value_type.h"

/* Where more than this share is wanted, a walk over all of them is quicker than draws of which more
 * and more have been drawn already. */
#define WALK_SHARE 3
/* Few enough that a walk is quick in any case; a draw from a small form is half of one. */
#define WALK_COUNT_MAX 512

static_assert(SMALL_HASH_FIELDS_MAX <= WALK_COUNT_MAX, "no draws from small forms");

/* ---- leaving out expired fields ---- */

struct live_filter {
    const struct object *object;
    uint64_t now_ms;
    member_visitor *visit;
    void *context;
    bool passed; /* a field was visited */
};

static void filter_drawn(void *context, struct bytes name, struct bytes value)
{
    struct live_filter *filter = context;
    const struct field_expiry *expiry = value_type_of(filter->object)->field_expiry;
    if (expiry->is_live(filter->object, name, filter->now_ms)) {
        filter->visit(filter->context, name, value);
        filter->passed = true;
    }
}

size_t source_count(const struct object *object, const struct member_source *source)
{
    return source->count(object) - source->expired_count;
}

uint64_t source_scan(const struct object *object, const struct member_source *source,
                     uint64_t cursor, size_t budget, member_visitor *visit, void *context)
{
    if (source->now_ms == 0 || !object_has_fields_due(object, source->now_ms)) {
        return source->scan(object, cursor, budget, visit, context);
    }
    const struct field_expiry *expiry = value_type_of(object)->field_expiry;
    return expiry->scan_live(object, source->now_ms, cursor, budget, visit, context);
}

static void source_random(const struct object *object, const struct member_source *source,
                          struct prng *prng, member_visitor *visit, void *context)
{
    if (source->expired_count == 0) {
        source->random(object, prng, visit, context);
        return;
    }
    struct live_filter filter = {object, source->now_ms, visit, context, false};
    while (!filter.passed) {
        source->random(object, prng, filter_drawn, &filter);
    }
}

/* ---- drawing ---- */

struct selection {
    struct prng *prng;
    size_t wanted;
    size_t left; /* members still to come */
    member_visitor *visit;
    void *context;
};

/* Knuth, The Art of Computer Programming 3.4.2, algorithm S. */
static void select_member(void *context, struct bytes member, struct bytes value)
{
    struct selection *selection = context;
    if (prng_below(selection->prng, selection->left) < selection->wanted) {
        selection->visit(selection->context, member, value);
        selection->wanted--;
    }
    selection->left--;
}

static void visit_drawn(void *context, const struct object *object)
{
    const struct selection *selection = context;
    selection->visit(selection->context, object_key(object), object_value(object));
}

/* Draws until there are enough different ones, and visits those. */
static int draw_few(const struct object *object, const struct member_source *source,
                    struct selection *selection)
{
    struct gathering drawn = {.members = members_create()};
    if (drawn.members == NULL) {
        return TORC_ENOMEM;
    }
    while (drawn.result == 0 && members_count(drawn.members) < selection->wanted) {
        source_random(object, source, selection->prng, members_gather, &drawn);
    }
    if (drawn.result == 0) {
        members_scan(drawn.members, 0, SIZE_MAX, visit_drawn, selection);
    }
    members_destroy(drawn.members);
    return drawn.result;
}

int draw_distinct(const struct object *object, const struct member_source *source, size_t count,
                  struct prng *prng, member_visitor *visit, void *context)
{
    size_t total = source_count(object, source);
    struct selection selection = {
        .prng = prng,
        .wanted = count < total ? count : total,
        .left = total,
        .visit = visit,
        .context = context,
    };
    if (total > WALK_COUNT_MAX && selection.wanted < total / WALK_SHARE &&
        source->expired_count <= total) {
        return draw_few(object, source, &selection);
    }
    source_scan(object, source, 0, SIZE_MAX, select_member, &selection);
    return 0;
}

void draw_repeated(const struct object *object, const struct member_source *source, size_t count,
                   struct prng *prng, member_visitor *visit, void *context)
{
    /* If most fields have expired, most draws would miss: draw from a copy of the others. */
    struct gathering live = {0};
    if (source->expired_count > 0 && source->expired_count > source_count(object, source)) {
        live.members = members_create();
    }
    if (live.members != NULL) {
        source_scan(object, source, 0, SIZE_MAX, members_gather, &live);
    }
    for (size_t i = 0; i < count; i++) {
        if (live.members != NULL && live.result == 0) {
            const struct object *member = members_random(live.members, prng);
            visit(context, object_key(member), object_value(member));
        } else {
            source_random(object, source, prng, visit, context);
        }
    }
    members_destroy(live.members);
}
