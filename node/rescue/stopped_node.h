/*
 * What a stopped node has left on disk: its state directory and its data files. Any of these files
 * may be damaged or missing. Nothing is ever written, so a read-only mount will do. One thread.
 *
 *      stopped_node_init ──► stopped_node_open ──► stopped_node_scan
 *      takes the paths       reads the small files  reads the data files
 */
#ifndef TORC_NODE_RESCUE_STOPPED_NODE_H
#define TORC_NODE_RESCUE_STOPPED_NODE_H

#include "node/control/thread/state_file.h"
#include "node/control/views/settings_file.h"
#include "node/persistence/files/folder.h"
#include "replication/disk/disk_index.h"

/* It points into itself, so it must not move. */
struct stopped_node {
    char data_dir[CONFIG_PATH_SIZE_MAX + 1];
    char state_dir[CONFIG_PATH_SIZE_MAX + 1]; /* "" = not known */
    struct folder_source files;

    /* By stopped_node_open. The errors are those of checked_file_read. */
    int state_error, settings_error, manifest_error;
    int state_cause, settings_cause, manifest_cause; /* the errno of TORC_EIO */
    struct node_state state;
    struct settings *settings; /* retained; NULL = none */
    struct node_id settings_cluster;
    struct manifest manifest;    /* as the node would take it at its start */
    struct segment_header owner; /* of the first data file that can be read; zeroed = none */

    struct disk_index *index; /* by stopped_node_scan; owned */
};

/* `folder` is the state directory or the data directory. `state_dir` may be NULL. False: `folder`
 * is NULL, or a path is too long. Call stopped_node_deinit in either case. */
bool stopped_node_init(struct stopped_node *node, const char *folder,
                       const char *state_dir) TORC_MUST_USE;
void stopped_node_deinit(struct stopped_node *node);

/* If these two return false, they have printed `prefix` and the reason to stderr. Damage is no
 * failure. */
bool stopped_node_open(struct stopped_node *node, const char *prefix) TORC_MUST_USE;
bool stopped_node_scan(struct stopped_node *node, const char *prefix) TORC_MUST_USE;
/* Prints why the reading of the data files has failed with that error. */
void stopped_node_say_unreadable(const struct stopped_node *node, const char *prefix, int error);

static inline bool stopped_node_has_files(const struct stopped_node *node)
{
    return node->manifest.first <= node->manifest.last;
}
/* After the scan: appends the path of a data file and its condition. Returns 0 if the file is
 * sound, TORC_EEXIST if it is another node's, and otherwise an error of segment_reader_next.
 * files.cause then has the errno of TORC_EIO. */
int stopped_node_describe_file(struct stopped_node *node, uint32_t segment, struct buf *out);
/* What is wrong with a small file, for an error of checked_file_read: "is missing" ... */
struct file_trouble stopped_node_trouble(int error, int cause);

#endif
