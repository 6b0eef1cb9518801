#include "node/security/watched_files.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

static uint64_t fingerprint(const struct watched_files *files)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < WATCHED_FILES_MAX; i++) {
        struct stat status;
        if (files->paths[i] != NULL && files->paths[i][0] != '\0' &&
            stat(files->paths[i], &status) == 0) {
            const int64_t facts[] = {(int64_t)status.st_ino, status.st_size, status.st_ctim.tv_sec,
                                     status.st_ctim.tv_nsec};
            hash = XXH3_64bits_withSeed(facts, sizeof(facts), hash);
        }
    }
    return hash;
}

void watched_files_start(struct watched_files *files)
{
    files->loaded = files->seen = fingerprint(files);
}

bool watched_files_poll(struct watched_files *files)
{
    const uint64_t before = files->seen;
    files->seen = fingerprint(files);
    if (files->seen != before || files->seen == files->loaded) {
        return false;
    }
    files->loaded = files->seen;
    return true;
}

const char *watched_file_check(const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0 || faccessat(AT_FDCWD, path, R_OK, AT_EACCESS) != 0) {
        return strerror(errno);
    }
    return S_ISREG(status.st_mode) ? NULL : "not a regular file";
}
