/* Reads the batches of one segment, and distinguishes a torn end from damage (disk_format.h). Pure;
 * one owner. */
#ifndef TORC_REPLICATION_DISK_DISK_READER_H
#define TORC_REPLICATION_DISK_DISK_READER_H

#include "replication/disk/disk_format.h"

#ifndef DISK_READ_SIZE
#define DISK_READ_SIZE (512u * 1024) /* bytes of one read, unless a batch is larger */
#endif

/* The files of one node. One segment is open at a time. */
struct disk_source {
    void *context;
    /* 0, TORC_ENOTFOUND or TORC_EIO. */
    int (*open)(void *context, uint32_t segment, uint64_t *size);
    /* Reads exactly `size` bytes. 0 or TORC_EIO; or TORC_ECLOSED, which makes the reader give up.
     */
    int (*read)(void *context, uint64_t offset, char *out, size_t size);
};

/* Zeroed = none is open. */
struct segment_reader {
    bool only_checks; /* set by the owner: batches have no content, and large ones take no memory */
    const struct disk_source *source;
    struct segment_header header;
    uint64_t size, synced; /* of the file */
    uint64_t offset;       /* of the next batch; or of the damage */
    struct buf ahead;      /* bytes read from `offset` on */
};

struct read_batch {
    uint8_t kind;         /* enum batch_kind; 0 = the file has ended */
    uint64_t place;       /* of the content */
    struct bytes content; /* borrowed until the next call */
};

/* Both return 0; TORC_ENOTFOUND, TORC_EIO, TORC_ECORRUPT or TORC_EVERSION, which are damage at
 * reader->offset; or TORC_ENOMEM or TORC_ECLOSED, which say nothing about the file. */
int segment_reader_open(struct segment_reader *reader, const struct disk_source *source,
                        uint32_t segment) TORC_MUST_USE;
int segment_reader_next(struct segment_reader *reader, struct read_batch *out) TORC_MUST_USE;
/* Passes over the next `size` bytes without reading them. They must be whole batches. */
void segment_reader_skip(struct segment_reader *reader, uint64_t size);
bool segment_error_is_damage(int error);
void segment_reader_deinit(struct segment_reader *reader);

#endif
