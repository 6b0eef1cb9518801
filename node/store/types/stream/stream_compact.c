/*
 * Moves the blocks of a stream out of sparse pages, part by part. The cursor's position counts what
 * a part has passed. Parts that are searched by id go on at the cursor's id, and still end once the
 * position reaches their size: otherwise a busy stream could keep adding ahead of the cursor.
 */
#include "node/store/container_cursor.h"
#include "node/store/table/compaction.h"
#include "node/store/types/stream/stream_form.h"
#include "node/store/types/stream/stream_groups.h"

enum part {
    PART_BLOCKS,
    PART_MESSAGES,
    /* For each group: */
    PART_GROUP,
    PART_FIRST_CONSUMER, /* and one more part for each further consumer */
};

static struct stream_id id_of(const struct container_cursor *cursor)
{
    return (struct stream_id){cursor->id_ms, cursor->id_seq};
}

static void advance(struct container_cursor *cursor, size_t passed, struct stream_id next)
{
    cursor->position += passed;
    cursor->id_ms = next.ms;
    cursor->id_seq = next.seq;
}

/* False if it was the last leaf. */
static bool pass_leaf(struct container_cursor *cursor, const struct pending_leaf *leaf)
{
    if (leaf->next == NULL) {
        return false;
    }
    advance(cursor, leaf->count, leaf->next->ids[0]);
    return true;
}

/* These four move a part's next few blocks, and advance the cursor. False: the part is done. */

static bool compact_block(struct stream *stream, struct container_cursor *cursor,
                          struct compaction *compaction)
{
    if (cursor->position == 0) {
        stream->index = compaction_move_if_sparse(compaction, stream->index);
    }
    if (cursor->position >= stream->length) {
        return false;
    }
    struct stream_block *block = stream_block_at(stream, cursor->position++);
    char *fields = compaction_move_if_sparse(compaction, stream_block_fields(block));
    block->run.data = fields + block->fields_size;
    return true;
}

static bool compact_message(struct stream *stream, struct container_cursor *cursor,
                            struct compaction *compaction)
{
    if (cursor->position == 0) {
        stream->producers = compaction_move_if_sparse(compaction, stream->producers);
    }
    struct stream_id id = id_of(cursor);
    if (stream->producers == NULL || cursor->position >= stream->producers->message_count ||
        !producers_compact(stream->producers, &id, compaction)) {
        return false;
    }
    advance(cursor, 1, id);
    return true;
}

static bool compact_group(struct stream *stream, struct container_cursor *cursor,
                          struct compaction *compaction)
{
    if (cursor->position == 0) {
        groups_compact(&stream->groups, cursor->group, compaction);
    }
    struct stream_group *group = groups_at(stream->groups, cursor->group);
    return cursor->position < group->pending.count &&
           pass_leaf(cursor, group_compact_pending(group, id_of(cursor), compaction));
}

static bool compact_consumer(struct stream_group *group, struct container_cursor *cursor,
                             struct compaction *compaction)
{
    const size_t index = cursor->part - PART_FIRST_CONSUMER;
    if (index >= group->consumer_count) {
        return false;
    }
    if (cursor->position == 0) {
        group_compact_consumer(group, index, compaction);
    }
    struct pending_tree *pending = &group_consumer_at(group, index)->pending;
    return cursor->position < pending->count &&
           pass_leaf(cursor, pending_tree_compact(pending, id_of(cursor), compaction));
}

static bool compact_part(struct stream *stream, struct container_cursor *cursor,
                         struct compaction *compaction)
{
    switch (cursor->part) {
    case PART_BLOCKS: return compact_block(stream, cursor, compaction);
    case PART_MESSAGES: return compact_message(stream, cursor, compaction);
    case PART_GROUP: return compact_group(stream, cursor, compaction);
    default: return compact_consumer(groups_at(stream->groups, cursor->group), cursor, compaction);
    }
}

static bool is_last_part_of_group(const struct stream *stream,
                                  const struct container_cursor *cursor)
{
    return cursor->part >= PART_GROUP &&
           cursor->part - PART_GROUP >= groups_at(stream->groups, cursor->group)->consumer_count;
}

bool stream_compact_next(void *outside, struct container_cursor *cursor,
                         struct compaction *compaction)
{
    struct stream *stream = outside;
    if (cursor->part >= PART_GROUP && cursor->group >= groups_count(stream->groups)) {
        return false;
    }
    if (compact_part(stream, cursor, compaction)) {
        return true;
    }
    if (is_last_part_of_group(stream, cursor)) {
        *cursor = (struct container_cursor){.part = PART_GROUP, .group = cursor->group + 1};
    } else {
        *cursor = (struct container_cursor){.part = cursor->part + 1, .group = cursor->group};
    }
    return true;
}
