#include "node/control/thread/state_file.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/whole_file.h"
#include "node/os/folder_access.h"
#include "node/persistence/files/checked_file.h"
#include "node/persistence/files/folder.h"
#include "ring/feature_level.h"
#include "ring/quorum/quorum.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATE_SIZE_MAX (4u * 1024 * 1024)
#define FOLDER_REMEDY "Let this user write there, or name another directory"
#define LOCK_NAME "lock"

static const struct checked_format state_format = {
    .magic = 0x54534354u, /* "TCST" */
    .version = 2,
    .size_max = STATE_SIZE_MAX,
};

static int make_folder(const char *folder)
{
    char path[1100];
    snprintf(path, sizeof(path), "%s", folder);
    for (char *at = path + 1; *at != '\0'; at++) {
        if (*at == '/') {
            *at = '\0';
            if (mkdir(path, 0755) != 0 && errno != EEXIST) {
                return TORC_EIO;
            }
            *at = '/';
        }
    }
    return mkdir(path, 0755) == 0 || errno == EEXIST ? TORC_OK : TORC_EIO;
}

static int decode_state(struct bytes input, struct node_state *state)
{
    struct reader reader;
    reader_init(&reader, input);
    read_raw(&reader, state->id.bytes, NODE_ID_SIZE);
    state->incarnation = read_u64(&reader);
    struct bytes view = read_bytes32(&reader, STATE_SIZE_MAX);
    struct bytes quorum = read_bytes32(&reader, STATE_SIZE_MAX);
    int result = reader_finish(&reader);
    if (result == TORC_OK) {
        result = quorum_check_durable(quorum, FEATURE_LEVEL);
    }
    state->view = NULL;
    if (result == TORC_OK && view.size > 0) {
        struct view *decoded = NULL;
        result = view_decode(&decoded, view, NULL);
        if (result == TORC_OK && !level_supports(FEATURE_LEVEL, decoded->level)) {
            view_release(decoded); /* a later release has run here */
            decoded = NULL;
            result = TORC_EVERSION;
        }
        if (result == TORC_OK && decoded->outline) {
            /* A node of level 0 has stored this in a later cluster. It must join again. */
            view_release(decoded);
            decoded = NULL;
        }
        state->view = decoded;
    }
    if (result == TORC_OK) {
        buf_init(&state->quorum);
        buf_append(&state->quorum, quorum.data, quorum.size);
        result = state->quorum.failed ? TORC_ENOMEM : TORC_OK;
    }
    return result;
}

int state_file_read(const char *folder, struct node_state *state)
{
    char path[STATE_PATH_SIZE];
    struct buf content = {0};
    snprintf(path, sizeof(path), "%s/" STATE_FILE_NAME, folder);
    int result = checked_file_read(path, &state_format, &content);
    if (result == TORC_OK) {
        result = decode_state(buf_bytes(&content), state);
    }
    buf_deinit(&content);
    return result;
}

static int read_or_explain(const char *folder, const struct log *log, struct node_state *state)
{
    char path[STATE_PATH_SIZE];
    snprintf(path, sizeof(path), "%s/" STATE_FILE_NAME, folder);
    const int error = state_file_read(folder, state);
    if (error == TORC_EIO || error == TORC_ENOMEM) {
        log_error(log, "cannot read %s: %s. Repair its permissions or the disk. " STATE_LOST_REMEDY,
                  path, error == TORC_EIO ? strerror(errno) : torc_strerror(error), folder);
    } else if (error == TORC_EVERSION) {
        log_error(log, "%s was written by another version of Torc: install that version", path);
    } else if (error != TORC_OK && error != TORC_ENOTFOUND) {
        log_error(log,
                  "%s is damaged. Do not restore a backup: it may lack votes. " STATE_LOST_REMEDY,
                  path, folder);
    }
    return error;
}

static int refuse_unwritable(const char *folder, const struct log *log)
{
    log_error(log, "cannot write to the state directory %s (--state-dir): %s. " FOLDER_REMEDY,
              folder, strerror(errno));
    return TORC_EIO;
}

int state_file_check(const char *folder, const struct log *log, struct node_state *state)
{
    char nearest[PATH_MAX];
    char lock_path[STATE_PATH_SIZE];
    snprintf(lock_path, sizeof(lock_path), "%s/" LOCK_NAME, folder);
    if (!folder_is_writable(folder, folder, nearest) ||
        (access(lock_path, R_OK | W_OK) != 0 && errno != ENOENT)) {
        return refuse_unwritable(folder, log);
    }
    return read_or_explain(folder, log, state);
}

int state_file_keep_out(const char *folder, int *fd)
{
    char path[STATE_PATH_SIZE];
    snprintf(path, sizeof(path), "%s/" LOCK_NAME, folder);
    *fd = open(path, O_RDONLY | O_CLOEXEC);
    return *fd >= 0 && flock(*fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK ? TORC_EEXIST
                                                                                  : TORC_OK;
}

int state_file_open(struct state_file *file, const char *folder, const struct log *log,
                    struct node_state *state)
{
    char lock_path[STATE_PATH_SIZE];
    snprintf(file->path, sizeof(file->path), "%s/" STATE_FILE_NAME, folder);
    snprintf(lock_path, sizeof(lock_path), "%s/" LOCK_NAME, folder);
    file->lock_fd = -1;
    if (make_folder(folder) != TORC_OK) {
        log_error(log, "cannot make the state directory %s (--state-dir): %s. " FOLDER_REMEDY,
                  folder, strerror(errno));
        return TORC_EIO;
    }
    file->lock_fd = open(lock_path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (file->lock_fd < 0) {
        return refuse_unwritable(folder, log);
    }
    if (flock(file->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        log_error(log,
                  "another process uses the state directory %s (--state-dir): stop that process, "
                  "or give this node a directory of its own",
                  folder);
        return TORC_EEXIST;
    }
    return read_or_explain(folder, log, state);
}

struct buf state_file_encode(const struct node_state *state)
{
    struct buf content = {0};
    struct buf view = {0};
    if (state->view != NULL) {
        view_encode(state->view, &view);
    }
    buf_append(&content, state->id.bytes, NODE_ID_SIZE);
    write_u64(&content, state->incarnation);
    write_bytes32(&content, buf_bytes(&view));
    write_bytes32(&content, buf_bytes(&state->quorum));
    content.failed = content.failed || view.failed || state->quorum.failed;
    const struct buf file = checked_file_encode(&state_format, &content);
    buf_deinit(&content);
    buf_deinit(&view);
    return file;
}

static void explain_failed_write(const char *path, int error, const struct log *log)
{
    char file_system[FILE_SYSTEM_TEXT_SIZE];
    if (error == EINVAL) {
        log_error(
            log,
            "cannot write %s: its file system (%s) cannot sync a file or a folder, so a power "
            "cut could undo this node's votes. Put --state-dir on a local file system, such "
            "as ext4 or XFS",
            path, folder_file_system(path, file_system));
    } else {
        log_error(log, "cannot write %s: %s. Make room, or repair the disk", path, strerror(error));
    }
}

int state_file_write(const struct state_file *file, const struct log *log,
                     const struct node_state *state)
{
    struct buf bytes = state_file_encode(state);
    const int result =
        bytes.failed ? TORC_ENOMEM : whole_file_replace(file->path, buf_bytes(&bytes));
    if (result != TORC_OK) {
        explain_failed_write(file->path, result == TORC_ENOMEM ? ENOMEM : errno, log);
    }
    buf_deinit(&bytes);
    return result;
}

bool state_file_put_aside(const char *path, const struct log *log)
{
    char former[1300];
    snprintf(former, sizeof(former), "%s.former", path);
    if (rename(path, former) != 0 && errno != ENOENT) {
        log_error(log, "cannot rename %s: %s", path, strerror(errno));
        return false;
    }
    return true;
}

void node_state_deinit(struct node_state *state)
{
    view_release(state->view);
    state->view = NULL;
    buf_deinit(&state->quorum);
}

void state_file_close(struct state_file *file)
{
    if (file->lock_fd >= 0) {
        close(file->lock_fd);
    }
    file->lock_fd = -1;
}
