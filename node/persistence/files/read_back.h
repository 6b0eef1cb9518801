/*
 * Reads segments back from the disk, a part at a time, and verifies their checksums. The writer
 * deletes old segments only after it has read back those that replace them. The writer's thread.
 */
#ifndef TORC_NODE_PERSISTENCE_FILES_READ_BACK_H
#define TORC_NODE_PERSISTENCE_FILES_READ_BACK_H

#include "node/persistence/files/folder.h"

struct read_back {
    uint32_t keep_from; /* the first segment to read; 0 = no reading is under way */
    uint32_t segment;   /* that is being read */
    uint64_t end;       /* the place up to which to read */
    struct folder_source files;
    struct segment_reader reader;
};

/* Errors are those of segment_reader_next. */
int read_back_begin(struct read_back *back, uint32_t keep_from, uint64_t end) TORC_MUST_USE;
/* Reads the next part, unless *result is an error, and updates *result. True: all is read. */
bool read_back_go_on(struct read_back *back, int *result);
void read_back_end(struct read_back *back);

#endif
