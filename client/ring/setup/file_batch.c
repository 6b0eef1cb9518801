#include "client/ring/setup/file_batch.h"

#include "base/error.h"
#include "base/new_file.h"
#include "base/text.h"
#include "base/whole_file.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

enum entry_kind { ENTRY_FOLDER, ENTRY_NEW_FILE, ENTRY_REPLACEMENT };

struct batch_entry {
    struct batch_entry *previous, *next;
    enum entry_kind kind;
    struct buf content;
    char path[];
};

void file_batch_deinit(struct file_batch *batch)
{
    while (batch->first != NULL) {
        struct batch_entry *entry = batch->first;
        batch->first = entry->next;
        text_erase(&entry->content);
        free(entry);
    }
    text_erase(&batch->lost);
}

static struct buf *add_entry(struct file_batch *batch, const char *path, enum entry_kind kind)
{
    const size_t path_size = strlen(path) + 1;
    struct batch_entry *entry = calloc(1, sizeof(*entry) + path_size);
    if (entry == NULL) {
        batch->lost.failed = true;
        return &batch->lost;
    }
    memcpy(entry->path, path, path_size);
    entry->kind = kind;
    entry->previous = batch->last;
    if (batch->last == NULL) {
        batch->first = entry;
    } else {
        batch->last->next = entry;
    }
    batch->last = entry;
    return &entry->content;
}

void file_batch_add_folder(struct file_batch *batch, const char *path)
{
    (void)add_entry(batch, path, ENTRY_FOLDER);
}

struct buf *file_batch_add(struct file_batch *batch, const char *path)
{
    return add_entry(batch, path, ENTRY_NEW_FILE);
}

struct buf *file_batch_replace(struct file_batch *batch, const char *path)
{
    return add_entry(batch, path, ENTRY_REPLACEMENT);
}

/* Returns 0, or a value of errno. */
static int write_entry(const struct batch_entry *entry)
{
    if (entry->kind == ENTRY_FOLDER) {
        if (mkdir(entry->path, S_IRWXU) != 0) {
            return errno;
        }
        (void)whole_file_sync_folder(entry->path); /* not every file system can */
        return 0;
    }
    struct new_file file = {0};
    int result = new_file_open(&file, entry->path, entry->kind == ENTRY_REPLACEMENT);
    result = result == TORC_OK ? new_file_append(&file, buf_bytes(&entry->content)) : result;
    result = result == TORC_OK ? new_file_commit(&file) : result;
    const int error = result == TORC_EIO ? errno : EEXIST;
    new_file_close(&file);
    return result == TORC_OK ? 0 : error;
}

static void remove_before(const struct batch_entry *failed)
{
    for (const struct batch_entry *entry = failed->previous; entry != NULL;
         entry = entry->previous) {
        if (entry->kind != ENTRY_REPLACEMENT) {
            (void)remove(entry->path);
        }
    }
}

int file_batch_write(const struct file_batch *batch, const char **failed_path)
{
    bool lacks_memory = batch->lost.failed;
    for (const struct batch_entry *entry = batch->first; entry != NULL; entry = entry->next) {
        lacks_memory = lacks_memory || entry->content.failed;
    }
    if (lacks_memory) {
        return TORC_ENOMEM;
    }
    /* Ctrl-C must not leave half of the files. */
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    int error = 0;
    for (const struct batch_entry *entry = batch->first; entry != NULL && error == 0;
         entry = entry->next) {
        error = write_entry(entry);
        *failed_path = entry->path;
        if (error != 0) {
            remove_before(entry);
        }
    }
    sigprocmask(SIG_SETMASK, &before, NULL);
    errno = error;
    return error == 0 ? TORC_OK : TORC_EIO;
}
