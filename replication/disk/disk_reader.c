#include "replication/disk/disk_reader.h"

#include "base/error.h"

#ifndef DISK_READ_SIZE
#define DISK_READ_SIZE (1024u * 1024)
#endif

/* Reads until `ahead` has at least `size` bytes. The file must be long enough. */
static int read_ahead(struct segment_reader *reader, uint64_t size, uint64_t usual_size)
{
    const uint64_t have = buf_size(&reader->ahead);
    if (have >= size) {
        return TORC_OK;
    }
    const uint64_t left = reader->size - reader->offset - have;
    const uint64_t wanted = size - have > usual_size ? size - have : usual_size;
    const size_t more = (size_t)(wanted < left ? wanted : left);
    int result = buf_reserve(&reader->ahead, more);
    if (result == TORC_OK) {
        result = reader->source->read(reader->source->context, reader->offset + have,
                                      buf_tail(&reader->ahead), more);
    }
    buf_commit(&reader->ahead, result == TORC_OK ? more : 0);
    return result;
}

static void skip(struct segment_reader *reader, size_t size)
{
    buf_consume(&reader->ahead, size);
    reader->offset += size;
}

int segment_reader_open(struct segment_reader *reader, const struct disk_source *source,
                        uint32_t segment)
{
    buf_reset(&reader->ahead, 2 * (size_t)DISK_READ_SIZE);
    *reader = (struct segment_reader){.source = source, .ahead = reader->ahead};
    int result = source->open(source->context, segment, &reader->size);
    if (result == TORC_OK) {
        result = read_ahead(
            reader, reader->size < SEGMENT_BATCHES_AT ? reader->size : SEGMENT_BATCHES_AT, 0);
    }
    if (result == TORC_OK) {
        result = segment_header_decode(buf_bytes(&reader->ahead), &reader->header, &reader->synced);
    }
    if (result == TORC_OK) {
        skip(reader, SEGMENT_BATCHES_AT);
    }
    return result == TORC_OK && reader->header.number != segment ? TORC_ECORRUPT : result;
}

/* Leaves out->kind at 0 if there is no good batch. */
static int read_batch(struct segment_reader *reader, struct read_batch *out)
{
    const uint64_t left = reader->size - reader->offset;
    if (left < BATCH_HEADER_SIZE) {
        return TORC_OK;
    }
    int result = read_ahead(reader, BATCH_HEADER_SIZE, DISK_READ_SIZE);
    const uint64_t size = result == TORC_OK ? batch_size(buf_head(&reader->ahead)) : 0;
    if (size < BATCH_HEADER_SIZE || size > left) {
        return result;
    }
    result = read_ahead(reader, size, DISK_READ_SIZE);
    if (result == TORC_OK) {
        const struct bytes batch = {buf_head(&reader->ahead), (size_t)size};
        out->kind = batch_check(batch, segment_seed(&reader->header), reader->offset);
        out->place = disk_place(reader->header.number, reader->offset + BATCH_HEADER_SIZE);
        out->content =
            (struct bytes){batch.data + BATCH_HEADER_SIZE, batch.size - BATCH_HEADER_SIZE};
    }
    return result;
}

int segment_reader_next(struct segment_reader *reader, struct read_batch *out)
{
    *out = (struct read_batch){0};
    const int result = read_batch(reader, out);
    if (result != TORC_OK) {
        return result;
    }
    if (out->kind == 0) {
        return reader->offset < reader->synced ? TORC_ECORRUPT : TORC_OK;
    }
    skip(reader, BATCH_HEADER_SIZE + out->content.size);
    return TORC_OK;
}

bool segment_error_is_damage(int error)
{
    return error != TORC_OK && error != TORC_ENOMEM && error != TORC_ECLOSED;
}

void segment_reader_deinit(struct segment_reader *reader)
{
    buf_deinit(&reader->ahead);
}
