#include "node/os/unix_socket.h"

#include "base/error.h"

#include <errno.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define SOCKET_TYPE (SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC)

static bool is_abandoned(const struct sockaddr_un *address)
{
    struct stat file;
    if (lstat(address->sun_path, &file) != 0 || !S_ISSOCK(file.st_mode)) {
        return false;
    }
    const int probe = socket(AF_UNIX, SOCKET_TYPE, 0);
    if (probe < 0) {
        return false;
    }
    const bool refuses = connect(probe, (const struct sockaddr *)address, sizeof(*address)) != 0 &&
                         errno == ECONNREFUSED;
    close(probe);
    return refuses;
}

int unix_socket_listen(const char *path, unsigned mode, int *fd)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof(address.sun_path)) {
        errno = ENAMETOOLONG;
        return TORC_EIO;
    }
    memcpy(address.sun_path, path, strlen(path) + 1);
    if (is_abandoned(&address)) {
        (void)unlink(path);
    }
    const int made = socket(AF_UNIX, SOCKET_TYPE, 0);
    if (made < 0) {
        return TORC_EIO;
    }
    const bool is_bound = bind(made, (const struct sockaddr *)&address, sizeof(address)) == 0;
    /* Nobody can connect before listen, so nobody gets in with the permissions of the umask. */
    if (is_bound && (mode == 0 || chmod(path, mode) == 0) && listen(made, SOMAXCONN) == 0) {
        *fd = made;
        return TORC_OK;
    }
    const int cause = errno;
    if (is_bound) {
        (void)unlink(path);
    }
    close(made);
    errno = cause;
    return TORC_EIO;
}
