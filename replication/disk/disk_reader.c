#include "replication/disk/disk_reader.h"

#include "base/error.h"

#include <string.h>

#define AHEAD_KEPT (2 * (size_t)DISK_READ_SIZE) /* a larger buffer is freed after its batch */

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
    buf_reset(&reader->ahead, AHEAD_KEPT);
    *reader = (struct segment_reader){
        .only_checks = reader->only_checks, .source = source, .ahead = reader->ahead};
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

/* Reads past the batch of `size` bytes whose header is in `ahead`, unless the batch is bad. */
static int check_in_pieces(struct segment_reader *reader, uint64_t size, struct read_batch *out)
{
    const uint64_t begin = reader->offset;
    char found[BATCH_HEADER_SIZE];
    char expected[BATCH_HEADER_SIZE];
    memcpy(found, buf_head(&reader->ahead), sizeof(found));
    struct batch_sum *sum =
        batch_sum_create(size, batch_kind_of(found), segment_seed(&reader->header), begin);
    if (sum == NULL) {
        return TORC_ENOMEM;
    }
    int result = TORC_OK;
    skip(reader, BATCH_HEADER_SIZE);
    while (reader->offset < begin + size &&
           (result = read_ahead(reader, 1, DISK_READ_SIZE)) == TORC_OK) {
        struct bytes piece = buf_bytes(&reader->ahead);
        const uint64_t left = begin + size - reader->offset;
        piece.size = piece.size < left ? piece.size : (size_t)left;
        batch_sum_add(sum, piece);
        skip(reader, piece.size);
    }
    batch_sum_finish(sum, expected);
    out->kind = memcmp(found, expected, sizeof(found)) == 0 ? batch_kind_of(found) : 0;
    if (out->kind == 0) {
        reader->offset = begin;
        buf_consume(&reader->ahead, buf_size(&reader->ahead));
    }
    return result;
}

/* Reads past the next batch. Leaves out->kind at 0 if there is no good batch. */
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
    if (reader->only_checks) {
        return check_in_pieces(reader, size, out);
    }
    result = read_ahead(reader, size, DISK_READ_SIZE);
    if (result == TORC_OK) {
        const struct bytes batch = {buf_head(&reader->ahead), (size_t)size};
        out->kind = batch_check(batch, segment_seed(&reader->header), reader->offset);
        out->place = disk_place(reader->header.number, reader->offset + BATCH_HEADER_SIZE);
        out->content = bytes_after(batch, BATCH_HEADER_SIZE);
        skip(reader, out->kind == 0 ? 0 : batch.size);
    }
    return result;
}

int segment_reader_next(struct segment_reader *reader, struct read_batch *out)
{
    *out = (struct read_batch){0};
    if (reader->ahead.capacity > AHEAD_KEPT) {
        segment_reader_skip(reader, 0);
    }
    const int result = read_batch(reader, out);
    return result == TORC_OK && out->kind == 0 && reader->offset < reader->synced ? TORC_ECORRUPT
                                                                                  : result;
}

void segment_reader_skip(struct segment_reader *reader, uint64_t size)
{
    buf_reset(&reader->ahead, AHEAD_KEPT);
    reader->offset += size < reader->size - reader->offset ? size : reader->size - reader->offset;
}

bool segment_error_is_damage(int error)
{
    return error != TORC_OK && error != TORC_ENOMEM && error != TORC_ECLOSED &&
           error != TORC_EAGAIN;
}

void segment_reader_deinit(struct segment_reader *reader)
{
    buf_deinit(&reader->ahead);
}
