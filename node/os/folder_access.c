#include "node/os/folder_access.h"

#include <errno.h>
#include <libgen.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_within(const char *path, const char *folder)
{
    const size_t size = strlen(folder);
    return strncmp(path, folder, size) == 0 && (path[size] == '\0' || path[size] == '/');
}

/* False if the path names no parent. */
static bool go_to_parent(char path[PATH_MAX])
{
    if (strcmp(path, ".") == 0 || strcmp(path, "/") == 0) {
        return false;
    }
    const char *parent = dirname(path);
    memmove(path, parent, strlen(parent) + 1);
    return true;
}

bool folder_is_writable(const char *folder, const char *made, char nearest[PATH_MAX])
{
    struct stat status;
    snprintf(nearest, PATH_MAX, "%s", folder);
    bool will_be_made = true;
    while (stat(nearest, &status) != 0) {
        if (errno != ENOENT || !will_be_made || !go_to_parent(nearest)) {
            return false;
        }
        will_be_made = is_within(made, nearest);
    }
    if (!S_ISDIR(status.st_mode)) {
        errno = ENOTDIR;
        return false;
    }
    return access(nearest, W_OK | X_OK) == 0;
}

const char *folder_file_system(const char *path, char out[FILE_SYSTEM_TEXT_SIZE])
{
    char parent[PATH_MAX];
    char folder[PATH_MAX];
    snprintf(out, FILE_SYSTEM_TEXT_SIZE, "of an unknown type");
    snprintf(parent, sizeof(parent), "%s", path);
    FILE *mounts =
        realpath(dirname(parent), folder) != NULL ? setmntent("/proc/self/mounts", "re") : NULL;
    if (mounts == NULL) {
        return out;
    }
    char line[2 * PATH_MAX];
    struct mntent mount;
    size_t longest = 0;
    while (getmntent_r(mounts, &mount, line, sizeof(line)) != NULL) {
        const size_t size = strlen(mount.mnt_dir);
        /* Of two mounts at one place, the later hides the earlier. */
        if (size >= longest && (size == 1 || is_within(folder, mount.mnt_dir))) {
            longest = size;
            snprintf(out, FILE_SYSTEM_TEXT_SIZE, "%s at %s", mount.mnt_type, mount.mnt_dir);
        }
    }
    endmntent(mounts);
    return out;
}
