#include "node/persistence/files/read_back.h"

#include "base/error.h"
#include "node/core/disk.h"

#define READ_BACK_BYTES (DISK_SYNC_BYTES / 4) /* in one step */

int read_back_begin(struct read_back *back, uint32_t keep_from, uint64_t end)
{
    back->keep_from = back->segment = keep_from;
    back->reader.only_checks = true;
    back->end = end;
    return segment_reader_open(&back->reader, &back->files.source, keep_from);
}

bool read_back_go_on(struct read_back *back, int *result)
{
    for (uint64_t read = 0; *result == TORC_OK && read < READ_BACK_BYTES;) {
        struct read_batch batch;
        if (disk_place(back->segment, back->reader.offset) >= back->end) {
            return true;
        }
        const uint64_t before = back->reader.offset;
        *result = segment_reader_next(&back->reader, &batch);
        read += back->reader.offset - before;
        if (*result == TORC_OK && batch.kind == 0) {
            *result =
                back->segment == disk_place_segment(back->end)
                    ? TORC_ECORRUPT
                    : segment_reader_open(&back->reader, &back->files.source, ++back->segment);
        }
    }
    return false;
}

void read_back_end(struct read_back *back)
{
    segment_reader_deinit(&back->reader);
    folder_source_deinit(&back->files);
    back->keep_from = 0;
}
