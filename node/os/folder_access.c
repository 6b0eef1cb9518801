#include "node/os/folder_access.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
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
