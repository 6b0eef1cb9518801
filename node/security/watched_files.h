/*
 * Notices when a group of files has changed. It polls, because inotify misses a swapped symbolic
 * link, which is how Kubernetes updates a mounted secret. One thread.
 */
#ifndef TORC_NODE_SECURITY_WATCHED_FILES_H
#define TORC_NODE_SECURITY_WATCHED_FILES_H

#include <stdbool.h>
#include <stdint.h>

#define WATCHED_FILES_MAX 3

struct watched_files {
    const char *paths[WATCHED_FILES_MAX]; /* borrowed; NULL or "" = none */
    uint64_t loaded, seen;                /* hashes of what stat returned */
};

/* Call it before the files are first read. */
void watched_files_start(struct watched_files *files);
/* True once for each change, when two polls in a row agree: a writer may not have finished. */
bool watched_files_poll(struct watched_files *files);
static inline bool watched_files_are_changing(const struct watched_files *files)
{
    return files->seen != files->loaded;
}
/* NULL if the path is a readable, regular file; else why not. Opening a pipe could block. */
const char *watched_file_check(const char *path);

#endif
