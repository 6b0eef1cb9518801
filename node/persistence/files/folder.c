#include "node/persistence/files/folder.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/os/data_file.h"
#include "node/persistence/files/checked_file.h"
#include "ring/view/naming.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME_DIGITS 8
#define NAME_ENDING ".data"

static const struct checked_format manifest_format = {
    .magic = 0x4d445254 /* "TRDM" */, .version = 1, .size_max = 4096};

/* ---- segments ---- */

void segment_path(const char *folder, uint32_t segment, char path[SEGMENT_PATH_SIZE])
{
    snprintf(path, SEGMENT_PATH_SIZE, "%s/%0*u" NAME_ENDING, folder, NAME_DIGITS, segment);
}

struct range {
    uint32_t first, last;
};

static void note_name(void *context, const char *name)
{
    struct range *range = context;
    if (strspn(name, "0123456789") != NAME_DIGITS || strcmp(name + NAME_DIGITS, NAME_ENDING) != 0) {
        return;
    }
    const uint32_t segment = (uint32_t)strtoul(name, NULL, 10);
    if (segment > 0 && segment <= SEGMENT_NUMBER_MAX) {
        range->first = segment < range->first ? segment : range->first;
        range->last = segment > range->last ? segment : range->last;
    }
}

int folder_list(const char *folder, uint32_t *first, uint32_t *last)
{
    struct range range = {.first = UINT32_MAX};
    const int result = data_folder_list(folder, note_name, &range);
    *first = range.last == 0 ? 1 : range.first;
    *last = range.last;
    return result;
}

uint64_t segment_size(const char *folder, uint32_t segment)
{
    char path[SEGMENT_PATH_SIZE];
    uint64_t size = 0;
    int fd = -1;
    segment_path(folder, segment, path);
    if (data_file_open(path, &fd, &size) == TORC_OK) {
        data_file_close(fd);
    }
    return size;
}

int segment_retire(const char *folder, uint32_t segment, bool keeps)
{
    char path[SEGMENT_PATH_SIZE];
    char aside[SEGMENT_PATH_SIZE + sizeof(".damaged")];
    segment_path(folder, segment, path);
    snprintf(aside, sizeof(aside), "%s.damaged", path);
    return keeps ? data_file_rename(path, aside) : data_file_remove(path);
}

struct file_trouble file_trouble(int error, int cause)
{
    struct file_trouble trouble;
    if (error == TORC_EIO) {
        snprintf(trouble.text, sizeof(trouble.text), "cannot be read (%s)", strerror(cause));
        return trouble;
    }
    snprintf(trouble.text, sizeof(trouble.text), "%s",
             error == TORC_ENOTFOUND  ? "is missing"
             : error == TORC_EVERSION ? "was written by a later version of Torc"
                                      : "is damaged or cut short");
    return trouble;
}

bool file_is_forbidden(int error, int cause)
{
    return error == TORC_EIO && (cause == EACCES || cause == EPERM);
}

/* ---- reading them ---- */

static int note_cause(struct folder_source *files, int result)
{
    if (result == TORC_EIO) {
        files->cause = errno;
    }
    return result;
}

static int open_segment(void *context, uint32_t segment, uint64_t *size)
{
    struct folder_source *files = context;
    char path[SEGMENT_PATH_SIZE];
    folder_source_deinit(files);
    segment_path(files->folder, segment, path);
    const int result = note_cause(files, data_file_open(path, &files->fd, size));
    files->fd = result == TORC_OK ? files->fd : -1;
    if (result == TORC_OK && files->sync_error != 0 &&
        note_cause(files, data_file_sync(files->fd)) != TORC_OK) {
        /* The kernel may now take unwritten pages for clean, and let the next sync succeed. */
        data_file_uncache(files->fd);
        return files->sync_error;
    }
    return result;
}

static int read_segment(void *context, uint64_t offset, char *out, size_t size)
{
    struct folder_source *files = context;
    return files->goes_on == NULL || files->goes_on(files->context, size)
               ? note_cause(files, data_file_read(files->fd, offset, out, size))
               : TORC_ECLOSED;
}

void folder_source_init(struct folder_source *files, const char *folder)
{
    *files = (struct folder_source){
        .source = {files, open_segment, read_segment}, .folder = folder, .fd = -1};
}

void folder_source_deinit(struct folder_source *files)
{
    if (files->fd >= 0) {
        data_file_close(files->fd);
        files->fd = -1;
    }
}

/* ---- the manifest ---- */

static void manifest_path(const char *state_dir, char path[SEGMENT_PATH_SIZE])
{
    snprintf(path, SEGMENT_PATH_SIZE, "%s/manifest", state_dir);
}

static int write_manifest_in(const char *folder, const struct manifest *manifest)
{
    char path[SEGMENT_PATH_SIZE];
    struct buf content = {0};
    manifest_path(folder, path);
    write_u64(&content, manifest->on_epoch);
    write_u32(&content, manifest->first);
    write_u32(&content, manifest->last);
    write_u64(&content, manifest->synced);
    write_u64(&content, manifest->whole);
    const int result = checked_file_write(path, &manifest_format, &content);
    buf_deinit(&content);
    return result;
}

int manifest_write(const struct config *config, const struct manifest *manifest)
{
    return write_manifest_in(config->state_dir, manifest);
}

int manifest_read(const char *state_dir, struct manifest *manifest)
{
    char path[SEGMENT_PATH_SIZE];
    struct buf content = {0};
    struct reader reader;
    manifest_path(state_dir, path);
    int result = checked_file_read(path, &manifest_format, &content);
    *manifest = (struct manifest){.first = 1};
    if (result == TORC_OK) {
        reader_init(&reader, buf_bytes(&content));
        manifest->on_epoch = read_u64(&reader);
        manifest->first = read_u32(&reader);
        manifest->last = read_u32(&reader);
        manifest->synced = read_u64(&reader);
        manifest->whole = read_u64(&reader);
        result = manifest->first == 0 || manifest->last >= SEGMENT_NUMBER_MAX ||
                         manifest->first > manifest->last + 1
                     ? TORC_ECORRUPT
                     : reader_finish(&reader);
    }
    buf_deinit(&content);
    return result;
}

const char *manifest_remedy(int error)
{
    return error == TORC_EVERSION ? "Install that version"
           : error == TORC_EIO    ? "Repair its permissions or the disk"
                                  : "Remove it: the node then takes the files as after a crash";
}

/* ---- for a new identity ---- */

static int take_out(const char *folder, uint32_t segment, const char *former)
{
    char path[SEGMENT_PATH_SIZE];
    char new_path[SEGMENT_PATH_SIZE];
    segment_path(folder, segment, path);
    if (former == NULL) {
        return data_file_remove(path);
    }
    segment_path(former, segment, new_path);
    const int result = data_folder_make(former);
    return result == TORC_OK ? data_file_rename(path, new_path) : result;
}

int folder_clear(const struct config *config, const char *former, unsigned *count)
{
    char path[SEGMENT_PATH_SIZE];
    uint32_t first;
    uint32_t last;
    int result = folder_list(config->data_dir, &first, &last);
    *count = last + 1 - first;
    for (uint32_t segment = first; segment <= last && result == TORC_OK; segment++) {
        result = take_out(config->data_dir, segment, former);
    }
    if (result == TORC_OK && *count > 0 && former != NULL) {
        struct manifest manifest; /* it tells --export-data whether the files are whole */
        result = manifest_read(config->state_dir, &manifest) == TORC_OK
                     ? write_manifest_in(former, &manifest)
                     : data_folder_sync(former);
    }
    if (result == TORC_OK && *count > 0) {
        result = data_folder_sync(config->data_dir);
    }
    manifest_path(config->state_dir, path);
    return result == TORC_OK ? data_file_remove(path) : result;
}

/* ---- at the start ---- */

/* Ignores damage, which the loader reports if the files are needed. A file that the node may not
 * read would pass for damaged, and its keys could be given up. Sets *on_epoch if the header can be
 * read. */
static int check_segment(const struct config *config, const struct node_id *node,
                         const struct log *log, const struct manifest *manifest, uint32_t segment,
                         uint64_t *on_epoch)
{
    char path[SEGMENT_PATH_SIZE];
    struct folder_source files;
    struct segment_reader reader = {0};
    folder_source_init(&files, config->data_dir);
    int result = segment_reader_open(&reader, &files.source, segment);
    segment_reader_deinit(&reader);
    folder_source_deinit(&files);
    segment_path(config->data_dir, segment, path);
    const struct file_trouble trouble = file_trouble(result, files.cause);
    if (result == TORC_EVERSION) {
        log_error(log, "%s %s: install that version, or move the file away", path, trouble.text);
        return result;
    }
    if (file_is_forbidden(result, files.cause) && segment >= manifest->first) {
        log_error(log, "%s %s. Give it to the user that runs the node", path, trouble.text);
        return result;
    }
    if (result == TORC_EIO) {
        log_warning(log, "%s %s", path, trouble.text);
    }
    if (!node_id_is_zero(&reader.header.node_id) && !node_id_equal(&reader.header.node_id, node)) {
        log_error(log,
                  "%s belongs to another node, %s: start with that node's --state-dir, or with "
                  "another --data-dir. Has this node lost its node.state? " STATE_LOST_REMEDY,
                  path, naming_id(&reader.header.node_id).text, config->data_dir);
        return TORC_EEXIST;
    }
    *on_epoch = result == TORC_OK ? reader.header.on_epoch : *on_epoch;
    return result == TORC_ENOMEM ? result : TORC_OK;
}

int folder_examine(const struct config *config, const struct node_id *node, const struct log *log,
                   struct manifest *manifest, uint32_t *oldest)
{
    uint32_t first;
    uint32_t last;
    const int listed = manifest_read(config->state_dir, manifest);
    if (listed != TORC_OK && listed != TORC_ENOTFOUND) {
        log_error(log, "%s/manifest, the list of the data files, %s. %s", config->state_dir,
                  file_trouble(listed, errno).text, manifest_remedy(listed));
        return listed;
    }
    if (folder_list(config->data_dir, &first, &last) != TORC_OK) {
        log_error(log, "cannot read %s (--data-dir): %s. Repair its permissions or the disk",
                  config->data_dir, strerror(errno));
        return TORC_EIO;
    }
    if (last > 0 && (last - first > FOLDER_SEGMENTS_MAX ||
                     (listed == TORC_OK && last > manifest->last + FOLDER_SEGMENTS_MAX))) {
        log_error(log,
                  "%s (--data-dir) has files that do not belong together: move %08u" NAME_ENDING
                  " or %08u" NAME_ENDING " away",
                  config->data_dir, first, last);
        return TORC_EINVAL;
    }
    uint64_t on_epoch = manifest->on_epoch;
    for (uint32_t segment = first; segment <= last; segment++) {
        const int result = check_segment(config, node, log, manifest, segment, &on_epoch);
        if (result != TORC_OK) {
            return result;
        }
    }
    /* An unlisted last segment has no batch yet, or was given up. Neither has anything of use. */
    if (last == manifest->last + 1 &&
        (disk_place_segment(manifest->synced) == last ||
         segment_size(config->data_dir, last) <= SEGMENT_BATCHES_AT) &&
        (config->only_checks || segment_retire(config->data_dir, last, false) == TORC_OK)) {
        last--;
    }
    if (listed == TORC_ENOTFOUND && last >= first) {
        log_warning(log, "%s/manifest is missing: the node takes its data files as after a crash",
                    config->state_dir);
    }
    if (last > manifest->last) {
        *manifest = (struct manifest){.on_epoch = on_epoch,
                                      .first = listed == TORC_OK ? manifest->first : first,
                                      .last = last};
    }
    *oldest = first <= last && first < manifest->first ? first : manifest->first;
    return TORC_OK;
}
