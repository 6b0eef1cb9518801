/*
 * The folder of --data-dir, and the *manifest*, which lists its segments. The manifest is kept in
 * the state directory, so that it reveals a missing segment, or a folder that was replaced by an
 * older copy. Any thread that may wait for the disk.
 */
#ifndef TORC_NODE_PERSISTENCE_FILES_FOLDER_H
#define TORC_NODE_PERSISTENCE_FILES_FOLDER_H

#include "base/log.h"
#include "node/config/config.h"
#include "replication/disk/disk_reader.h"
#include "ring/view/persistence.h"

#include <stdatomic.h>

#define SEGMENT_PATH_SIZE (CONFIG_PATH_SIZE_MAX + 32)
#define FOLDER_SEGMENTS_MAX 4096 /* a node has a few */
#define WHOLE_BY_STOP UINT64_MAX
/* The way out for a node that has lost its identity. A format that takes the state directory. */
#define STATE_LOST_REMEDY                                                                          \
    "If the other nodes serve all slots, empty this node's directories and start it with --join. " \
    "Otherwise first save its keys: torc-node --export-data FILE.rdb %s. See \"A state file is "   \
    "lost\" in docs/runbook.md"

struct manifest {
    uint64_t on_epoch;    /* see struct persistence; 0 = there are no files */
    uint32_t first, last; /* segments; none if first > last */
    uint64_t
        synced; /* a place that the segments reach; or the start of a segment that was given up */
    /* Whether the files have every write that the node has acknowledged:
     *      WHOLE_BY_STOP   yes, the node has stopped in order
     *      an epoch        yes, as long as the mode is the `always` that was set in this epoch
     *      0, or a cut     no; for the cut see manifest_cut */
    uint64_t whole;
};

/* After a recovery has loaded whole files, they stand for the recovery's resulting cut. The
 * manifest records that cut, in case the disk fails before its claim is written. 0 = none. */
static inline uint64_t manifest_cut(const struct manifest *manifest)
{
    return manifest->whole != WHOLE_BY_STOP && manifest->whole >= persistence_first_count(1)
               ? manifest->whole
               : 0;
}

/* True if the files have every write that their node has acknowledged. */
static inline bool manifest_is_whole(const struct manifest *manifest,
                                     const struct persistence *persistence)
{
    return manifest->whole == WHOLE_BY_STOP ||
           (persistence->mode == PERSIST_ALWAYS && manifest->whole == persistence->mode_epoch);
}

void segment_path(const char *folder, uint32_t segment, char path[SEGMENT_PATH_SIZE]);
/* The lowest and highest segment in the folder; first > last if it has none. TORC_EIO, with errno.
 */
int folder_list(const char *folder, uint32_t *first, uint32_t *last) TORC_MUST_USE;
/* 0 if the segment is not there. */
uint64_t segment_size(const char *folder, uint32_t segment);
/* Removes the segment, or with `keeps` gives it a name that ends in ".damaged". TORC_EIO, with
 * errno. */
int segment_retire(const char *folder, uint32_t segment, bool keeps) TORC_MUST_USE;
/* Returned by value, so that `file_trouble(...).text` can be an argument of printf. */
struct file_trouble {
    char text[96];
};
/* What is wrong with a file, for an error of segment_reader_next: "is missing", "is damaged" ...
 * `cause` is the errno of TORC_EIO. */
struct file_trouble file_trouble(int error, int cause);
/* True for a file that is probably intact, but that this user may not read. */
bool file_is_forbidden(int error, int cause);

/* Replaces the manifest, durably. TORC_EIO, with errno; TORC_ENOMEM. */
int manifest_write(const struct config *config, const struct manifest *manifest) TORC_MUST_USE;
/* Errors are those of checked_file_read. */
int manifest_read(const char *state_dir, struct manifest *manifest) TORC_MUST_USE;
/* What an operator can do about an error of manifest_read. */
const char *manifest_remedy(int error);
/* At the start: finds the node's files. *oldest is the lowest segment that may be there; segments
 * before manifest->first are left over. Refuses files of another node or a later version, and
 * files that it may not read, and logs why. */
int folder_examine(const struct config *config, const struct node_id *node, const struct log *log,
                   struct manifest *manifest, uint32_t *oldest) TORC_MUST_USE;

/* For a node that gives up its identity: takes the manifest and all segments out of their
 * folders, durably. They are moved to the folder `former`, or deleted if that is NULL. *count is
 * their number. TORC_EIO, with errno. */
int folder_clear(const struct config *config, const char *former, unsigned *count) TORC_MUST_USE;

/* Reads the segments of a folder. */
struct folder_source {
    struct disk_source source;
    const char *folder;
    int fd;
    int cause; /* the errno of the last TORC_EIO */
    /* Unless this is 0, each file is synced first, since a killed process may have left data in the
     * page cache. It is the result if that fails. */
    int sync_error;
    /* Optional. Called before each read; false ends the reading. */
    bool (*goes_on)(void *context, size_t size);
    void *context;
};
void folder_source_init(struct folder_source *files, const char *folder);
void folder_source_deinit(struct folder_source *files);

#endif
