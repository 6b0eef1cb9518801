#include "node/rescue/stopped_node.h"

#include "base/error.h"
#include "ring/view/naming.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PATH_SIZE_MAX (CONFIG_PATH_SIZE_MAX - sizeof("/data"))

static bool has_file(const char *folder, const char *name)
{
    char path[SEGMENT_PATH_SIZE];
    snprintf(path, sizeof(path), "%s/%s", folder, name);
    return access(path, F_OK) == 0;
}

static bool is_state_dir(const char *folder)
{
    return has_file(folder, "manifest") || has_file(folder, STATE_FILE_NAME) ||
           has_file(folder, SETTINGS_FILE_NAME);
}

/* By default the files are in `data` of the state directory. Either of the two may be named. */
static void find_folders(struct stopped_node *node)
{
    char *folder = node->data_dir;
    size_t size = strlen(folder);
    while (size > 1 && folder[size - 1] == '/') {
        folder[--size] = '\0';
    }
    const char *slash = strrchr(folder, '/');
    uint32_t first = 1;
    uint32_t last = 0;
    if (node->state_dir[0] != '\0') {
        return;
    }
    const bool is_empty = folder_list(folder, &first, &last) == TORC_OK && first > last;
    if (is_state_dir(folder) || (is_empty && has_file(folder, "data"))) {
        memcpy(node->state_dir, folder, size + 1);
        if (is_empty) {
            memcpy(folder + size, "/data", sizeof("/data"));
        }
    } else if (strcmp(slash == NULL ? folder : slash + 1, "data") == 0) {
        snprintf(node->state_dir, sizeof(node->state_dir), "%.*s.", (int)(size - strlen("data")),
                 folder);
        if (!is_state_dir(node->state_dir)) { /* --data-dir may be anywhere */
            node->state_dir[0] = '\0';
        }
    }
}

bool stopped_node_init(struct stopped_node *node, const char *folder, const char *state_dir)
{
    *node = (struct stopped_node){.state_error = TORC_ENOTFOUND,
                                  .settings_error = TORC_ENOTFOUND,
                                  .manifest_error = TORC_ENOTFOUND};
    folder_source_init(&node->files, node->data_dir);
    state_dir = state_dir == NULL ? "" : state_dir;
    if (folder == NULL || strlen(folder) > PATH_SIZE_MAX || strlen(state_dir) > PATH_SIZE_MAX) {
        return false;
    }
    snprintf(node->data_dir, sizeof(node->data_dir), "%s", folder);
    snprintf(node->state_dir, sizeof(node->state_dir), "%s", state_dir);
    find_folders(node);
    return true;
}

void stopped_node_deinit(struct stopped_node *node)
{
    folder_source_deinit(&node->files);
    disk_index_destroy(node->index);
    settings_release(node->settings);
    node_state_deinit(&node->state);
}

/* Finds the data files as folder_examine does. */
static bool find_segments(struct stopped_node *node, const char *prefix)
{
    struct manifest *manifest = &node->manifest;
    uint32_t first;
    uint32_t last;
    if (folder_list(node->data_dir, &first, &last) != TORC_OK) {
        fprintf(stderr, "%scannot read %s: %s\n", prefix, node->data_dir, strerror(errno));
        return false;
    }
    const bool is_given_up =
        last == manifest->last + 1 && disk_place_segment(manifest->synced) == last;
    if (node->manifest_error != TORC_OK) {
        *manifest = (struct manifest){.first = first, .last = last};
    } else if (last > manifest->last && !is_given_up &&
               segment_size(node->data_dir, last) > SEGMENT_BATCHES_AT) {
        *manifest = (struct manifest){.first = manifest->first, .last = last};
    }
    if (stopped_node_has_files(node) && manifest->last - manifest->first > FOLDER_SEGMENTS_MAX) {
        fprintf(stderr, "%sthe files in %s do not belong together\n", prefix, node->data_dir);
        return false;
    }
    return true;
}

/* The reader is closed, and has the header and the size if this returns true. */
static bool read_header(struct stopped_node *node, uint32_t segment, struct segment_reader *reader)
{
    *reader = (struct segment_reader){0};
    const bool opens = segment_reader_open(reader, &node->files.source, segment) == TORC_OK;
    segment_reader_deinit(reader);
    return opens;
}

bool stopped_node_open(struct stopped_node *node, const char *prefix)
{
    if (node->state_dir[0] != '\0') {
        node->state_error = state_file_read(node->state_dir, &node->state);
        node->state_cause = errno;
        node->settings_error =
            settings_file_read(node->state_dir, &node->settings_cluster, &node->settings);
        node->settings_cause = errno;
        node->manifest_error = manifest_read(node->state_dir, &node->manifest);
        node->manifest_cause = errno;
    }
    if (!find_segments(node, prefix)) {
        return false;
    }
    struct segment_reader reader;
    for (uint32_t segment = node->manifest.first;
         segment <= node->manifest.last && node->owner.number == 0; segment++) {
        node->owner = read_header(node, segment, &reader) ? reader.header : node->owner;
    }
    return true;
}

void stopped_node_say_unreadable(const struct stopped_node *node, const char *prefix, int error)
{
    if (error == TORC_ECLOSED) {
        fprintf(stderr, "%sinterrupted\n", prefix);
    } else {
        fprintf(stderr, "%scannot read %s: %s%s\n", prefix, node->data_dir, torc_strerror(error),
                error == TORC_ENOMEM ? "" : ". Is its node running?");
    }
}

bool stopped_node_scan(struct stopped_node *node, const char *prefix)
{
    const struct manifest *manifest = &node->manifest;
    const int result = disk_index_create(&node->files.source, manifest->first, manifest->last,
                                         manifest->synced, &node->index);
    if (result != TORC_OK) {
        stopped_node_say_unreadable(node, prefix, result);
    }
    return result == TORC_OK;
}

int stopped_node_describe_file(struct stopped_node *node, uint32_t segment, struct buf *out)
{
    char path[SEGMENT_PATH_SIZE];
    struct segment_reader reader;
    size_t count;
    const struct disk_damage *damages = disk_index_damages(node->index, &count);
    segment_path(node->data_dir, segment, path);
    node->files.cause = EIO; /* of a file that can be opened, and fails further on */
    if (read_header(node, segment, &reader) &&
        !node_id_equal(&reader.header.node_id, &node->owner.node_id)) {
        buf_append_format(out, "%s belongs to another node, %s", path,
                          naming_id(&reader.header.node_id).text);
        return TORC_EEXIST;
    }
    for (const struct disk_damage *damage = damages; count > 0; count--, damage++) {
        if (disk_place_segment(damage->place) != segment) {
            continue;
        }
        buf_append_format(out, "%s %s", path, file_trouble(damage->error, node->files.cause).text);
        if (damage->error == TORC_ECORRUPT) {
            buf_append_format(out, ", from byte %" PRIu64 " on", disk_place_offset(damage->place));
        }
        return damage->error;
    }
    buf_append_format(out, "%s is sound: %" PRIu64 " bytes", path, reader.size);
    return TORC_OK;
}

struct file_trouble stopped_node_trouble(int error, int cause)
{
    return error == TORC_ECORRUPT ? (struct file_trouble){"is damaged"}
                                  : file_trouble(error, cause);
}
