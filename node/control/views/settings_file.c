#include "node/control/views/settings_file.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"
#include "node/persistence/files/checked_file.h"

#include <errno.h>
#include <stdio.h>

static const struct checked_format settings_format = {
    .magic = 0x45534354u, /* "TCSE" */
    .version = 1,
    .size_max = SETTINGS_BYTES_MAX + 64, /* with room for the cluster id and the framing */
};

int settings_file_read(const char *folder, struct node_id *cluster_id, struct settings **settings)
{
    char path[SETTINGS_PATH_SIZE];
    struct buf content = {0};
    struct reader reader;
    snprintf(path, sizeof(path), "%s/" SETTINGS_FILE_NAME, folder);
    int result = checked_file_read(path, &settings_format, &content);
    if (result == TORC_OK) {
        reader_init(&reader, buf_bytes(&content));
        read_raw(&reader, cluster_id->bytes, NODE_ID_SIZE);
        struct bytes encoded = {(const char *)reader.at, reader_left(&reader)};
        result = reader.failed ? TORC_ECORRUPT : settings_decode(settings, encoded);
    }
    buf_deinit(&content);
    return result;
}

int settings_file_open(struct settings_file *file, const char *folder, const struct log *log,
                       struct node_id *cluster_id, struct settings **settings)
{
    *settings = NULL;
    *cluster_id = (struct node_id){0};
    snprintf(file->path, sizeof(file->path), "%s/" SETTINGS_FILE_NAME, folder);
    const int result = settings_file_read(folder, cluster_id, settings);
    if (result == TORC_EIO || result == TORC_ENOMEM) {
        log_error(log, "cannot read %s: %s. Repair its permissions or the disk", file->path,
                  result == TORC_EIO ? strerror(errno) : torc_strerror(result));
    } else if (result == TORC_EVERSION) {
        log_error(log, "%s was written by another version of Torc: install that version",
                  file->path);
    } else if (result != TORC_OK && result != TORC_ENOTFOUND) {
        log_error(log, "%s is damaged. " SETTINGS_LOST_REMEDY, file->path);
    }
    return result == TORC_ENOTFOUND ? TORC_OK : result;
}

struct buf settings_file_encode(const struct node_id *cluster_id, const struct settings *settings)
{
    struct buf content = {0};
    buf_append(&content, cluster_id->bytes, NODE_ID_SIZE);
    buf_append(&content, settings->encoded.data, settings->encoded.size);
    const struct buf file = checked_file_encode(&settings_format, &content);
    buf_deinit(&content);
    return file;
}
