#include "node/commands/stream/stream_references.h"

#include <assert.h>

#define BATCH_MAX 128 /* ids in one effect; fits a request even with tiny limits */

bool reference_rule_parse(const struct call *call, size_t index, enum reference_rule *rule)
{
    if (*rule != RULE_NOT_GIVEN) {
        return false;
    }
    *rule = call_argument_is(call, index, "keepref")  ? RULE_KEEPREF
            : call_argument_is(call, index, "delref") ? RULE_DELREF
            : call_argument_is(call, index, "acked")  ? RULE_ACKED
                                                      : RULE_NOT_GIVEN;
    return *rule != RULE_NOT_GIVEN;
}

/* ---- looking ---- */

struct stream_id references_read_by_all(const struct stream *stream)
{
    struct stream_id least = STREAM_ID_MAX;
    for (size_t i = 0; i < groups_count(stream->groups); i++) {
        const struct stream_id last = groups_at(stream->groups, i)->last_id;
        least = stream_id_compare(last, least) < 0 ? last : least;
    }
    return least;
}

bool references_pending(const struct stream *stream, struct stream_id id)
{
    struct group_pending pending;
    bool found = false;
    for (size_t i = 0; i < groups_count(stream->groups) && !found; i++) {
        found = group_find_pending(groups_at(stream->groups, i), id, &pending);
    }
    return found;
}

uint64_t references_pending_count(const struct stream *stream)
{
    uint64_t count = 0;
    for (size_t i = 0; i < groups_count(stream->groups); i++) {
        count += groups_at(stream->groups, i)->pending.count;
    }
    return count;
}

/* ---- dropping ---- */

/* Ids that are about to be acknowledged in one group. */
struct batch {
    struct group_place place;
    struct id_list ids;
};

static void batch_begin(struct batch *batch, const struct call *call, struct stream *stream,
                        size_t group_index)
{
    struct stream_group *group = groups_at(stream->groups, group_index);
    batch->place = (struct group_place){.key = call->argv[1],
                                        .hash = call->hash,
                                        .name = group_name(group),
                                        .stream = stream,
                                        .group = group};
    id_list_init(&batch->ids);
}

/* Adds an id. True if the batch was full, so that its earlier ids were acknowledged first. */
static bool batch_add(struct batch *batch, struct call *call, struct stream_id id)
{
    if (batch->ids.count < BATCH_MAX && id_list_add(&batch->ids, id)) {
        return false;
    }
    group_forget(call, &batch->place, &batch->ids);
    batch->ids.count = 0;
    const bool added = id_list_add(&batch->ids, id);
    assert(added);
    return true;
}

static void batch_end(struct batch *batch, struct call *call)
{
    group_forget(call, &batch->place, &batch->ids);
    id_list_deinit(&batch->ids);
}

void references_drop(struct call *call, struct stream *stream, const struct id_list *ids)
{
    for (size_t index = 0; index < groups_count(stream->groups); index++) {
        struct batch batch;
        struct group_pending pending;
        batch_begin(&batch, call, stream, index);
        for (size_t i = 0; i < ids->count; i++) {
            if (group_find_pending(batch.place.group, ids->items[i], &pending)) {
                (void)batch_add(&batch, call, ids->items[i]);
            }
        }
        batch_end(&batch, call);
    }
}

void references_drop_up_to(struct call *call, struct stream *stream, struct stream_id last)
{
    for (size_t index = 0; index < groups_count(stream->groups); index++) {
        struct batch batch;
        struct group_pending pending;
        struct stream_entry entry;
        batch_begin(&batch, call, stream, index);
        const struct stream_group *group = batch.place.group;
        struct group_cursor cursor = group_pending_from(group, NULL, stream_first_id(stream));
        while (group_next_pending(&cursor, &pending) && stream_id_compare(pending.id, last) <= 0) {
            /* As in Redis, an entry that was deleted earlier stays pending. */
            if (stream_find(stream, pending.id, &entry) && batch_add(&batch, call, pending.id)) {
                cursor = group_pending_from(group, NULL, pending.id);
                (void)group_next_pending(&cursor, &pending);
            }
        }
        batch_end(&batch, call);
    }
}
