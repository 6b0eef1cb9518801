/*
 * What a node must remember across restarts: its identity, how often it has started, the last view
 * that it installed, and its promises to the other voters. The file is small and is always written
 * whole: to a temporary name, synced, renamed, and the folder synced. A damaged file is reported
 * with its name; it never leads to a new identity.
 */
#ifndef TORC_NODE_CONTROL_THREAD_STATE_FILE_H
#define TORC_NODE_CONTROL_THREAD_STATE_FILE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/log.h"
#include "ring/node_id.h"
#include "ring/view/view.h"

#include <stdint.h>

#define STATE_FILE_NAME "node.state"
#define STATE_PATH_SIZE 1200

struct state_file {
    char path[STATE_PATH_SIZE];
    int lock_fd; /* locked, to keep a second process out of the folder */
};

struct node_state {
    struct node_id id;
    uint64_t incarnation;
    const struct view *view; /* owned; NULL = none yet */
    struct buf quorum;       /* owned; its promises and accepted views, see quorum_encode */
};

/* Creates the folder if need be, locks the folder, and reads the file. TORC_ENOTFOUND: there is no
 * file yet. TORC_EIO, TORC_EEXIST (another process uses the folder), TORC_ECORRUPT: logged, with
 * the path. */
int state_file_open(struct state_file *file, const char *folder, const struct log *log,
                    struct node_state *state) TORC_MUST_USE;
/* Like state_file_open, but creates and locks nothing. So a node may be running in the folder. */
int state_file_check(const char *folder, const struct log *log,
                     struct node_state *state) TORC_MUST_USE;
/* Only reads the file. The errors are those of checked_file_read, and are not logged. */
int state_file_read(const char *folder, struct node_state *state) TORC_MUST_USE;
/* Keeps nodes from starting in the folder until the caller closes *fd, and writes nothing. *fd is
 * -1 if the folder has no lock file. TORC_EEXIST: a node runs there. */
int state_file_keep_out(const char *folder, int *fd) TORC_MUST_USE;
/* The bytes of the file, which the caller owns. Out of memory shows in `failed`. */
struct buf state_file_encode(const struct node_state *state);
/* Waits for the disk, so it is only for a node that takes no part in a cluster yet; see
 * file_writer.h. When this returns 0, the state is on disk. TORC_EIO, TORC_ENOMEM: logged. */
int state_file_write(const struct state_file *file, const struct log *log,
                     const struct node_state *state) TORC_MUST_USE;
/* Renames a file of the state directory to *.former, if the file exists. A failure is logged. */
bool state_file_put_aside(const char *path, const struct log *log);
void state_file_close(struct state_file *file);
void node_state_deinit(struct node_state *state);

#endif
