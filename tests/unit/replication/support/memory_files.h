/* The data files of one node in memory, written batch by batch. For the fuzzer too: no Check. */
#ifndef TORC_TESTS_MEMORY_FILES_H
#define TORC_TESTS_MEMORY_FILES_H

#include "base/error.h"
#include "replication/disk/disk_index.h"

#include <assert.h>
#include <string.h>

#define MEMORY_SEGMENTS_MAX 6

/* Zeroed = none. */
struct memory_files {
    struct buf segments[MEMORY_SEGMENTS_MAX + 1]; /* by number */
    bool missing[MEMORY_SEGMENTS_MAX + 1];
    uint32_t last;
    unsigned syncs;
    uint32_t opened;
    int read_result;
};

static inline struct segment_header memory_header(uint32_t segment)
{
    return (struct segment_header){
        {{1}}, {{2}}, .on_epoch = 3, .number = segment, .version = SEGMENT_PACKED};
}

static inline uint64_t memory_seed(uint32_t segment)
{
    const struct segment_header header = memory_header(segment);
    return segment_seed(&header);
}

static inline uint64_t memory_end(const struct memory_files *files)
{
    return disk_place(files->last, buf_size(&files->segments[files->last]));
}

static inline void memory_begin_segment(struct memory_files *files)
{
    assert(files->last < MEMORY_SEGMENTS_MAX);
    const struct segment_header header = memory_header(++files->last);
    segment_header_encode(&header, &files->segments[files->last]);
}

/* Returns the place of the content. */
static inline uint64_t memory_add_batch(struct memory_files *files, enum batch_kind kind,
                                        struct bytes content)
{
    static const char room[BATCH_HEADER_SIZE];
    struct buf *file = &files->segments[files->last];
    const size_t offset = buf_size(file);
    buf_append(file, room, sizeof(room));
    buf_append(file, content.data, content.size);
    batch_seal(buf_head(file) + offset, sizeof(room) + content.size, kind, memory_seed(files->last),
               offset);
    return disk_place(files->last, offset + sizeof(room));
}

static inline uint64_t memory_add_op(struct memory_files *files, const struct op *op)
{
    struct buf bytes = {0};
    op_encode(&bytes, op);
    const uint64_t place = memory_add_batch(files, BATCH_OPS, buf_bytes(&bytes));
    buf_deinit(&bytes);
    return place;
}

/* It claims the slots below `slot_count`. */
static inline uint64_t memory_add_claim(struct memory_files *files, uint64_t cut, uint64_t durable,
                                        unsigned slot_count)
{
    struct disk_claim claim = {.cut = cut, .durable = durable};
    struct buf bytes = {0};
    for (unsigned slot = 0; slot < slot_count; slot++) {
        slot_set_put(&claim.slots, slot, true);
    }
    disk_claim_encode(&claim, false, &bytes);
    const uint64_t place = memory_add_batch(files, BATCH_CLAIM, buf_bytes(&bytes));
    buf_deinit(&bytes);
    return place;
}

static inline void memory_sync(struct memory_files *files)
{
    struct buf *file = &files->segments[files->last];
    char sync_point[SEGMENT_SYNC_POINT_SIZE];
    const uint64_t at = segment_sync_point_encode(memory_seed(files->last), buf_size(file),
                                                  files->syncs++, sync_point);
    memcpy(buf_head(file) + at, sync_point, sizeof(sync_point));
}

static inline void memory_flip(struct memory_files *files, uint64_t place)
{
    buf_head(&files->segments[disk_place_segment(place)])[disk_place_offset(place)] ^= 0x10;
}

static inline void memory_truncate(struct memory_files *files, uint64_t place)
{
    struct buf *file = &files->segments[disk_place_segment(place)];
    file->end = file->start + disk_place_offset(place);
}

static inline int memory_open(void *context, uint32_t segment, uint64_t *size)
{
    struct memory_files *files = context;
    if (segment > files->last || files->missing[segment]) {
        return TORC_ENOTFOUND;
    }
    files->opened = segment;
    *size = buf_size(&files->segments[segment]);
    return TORC_OK;
}

static inline int memory_read(void *context, uint64_t offset, char *out, size_t size)
{
    const struct memory_files *files = context;
    const struct buf *file = &files->segments[files->opened];
    assert(offset + size <= buf_size(file));
    memcpy(out, buf_head(file) + offset, size);
    return files->read_result;
}

static inline struct disk_source memory_source(struct memory_files *files)
{
    return (struct disk_source){.context = files, .open = memory_open, .read = memory_read};
}

static inline void memory_files_deinit(struct memory_files *files)
{
    for (size_t i = 0; i <= MEMORY_SEGMENTS_MAX; i++) {
        buf_deinit(&files->segments[i]);
    }
    *files = (struct memory_files){0};
}

#endif
