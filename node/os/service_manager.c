#include "node/os/service_manager.h"

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#define EXIT_MARGIN_S 270    /* after the hand-over: for a last snapshot, and to free the data */
#define SEND_LIMIT_US 200000 /* the caller also renews the lease, and must not wait for long */

/* Returns 0, or an error number. A name that begins with '@' is in the abstract namespace. */
static int send_datagram(const char *name, const char *message)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t size = strlen(name);
    if (name[0] != '/' && name[0] != '@') {
        return EAFNOSUPPORT;
    }
    if (size >= sizeof(address.sun_path)) {
        return ENAMETOOLONG;
    }
    memcpy(address.sun_path, name, size + 1);
    if (name[0] == '@') {
        address.sun_path[0] = '\0';
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return errno;
    }
    const struct timeval limit = {.tv_usec = SEND_LIMIT_US};
    bool sent = setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
                sendto(fd, message, strlen(message), 0, (const struct sockaddr *)&address,
                       (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size)) >= 0;
    int error = sent ? 0 : errno;
    close(fd);
    return error;
}

static void notify(const struct log *log, const char *message)
{
    const char *name = getenv("NOTIFY_SOCKET");
    if (name == NULL || name[0] == '\0') {
        return;
    }
    int error = send_datagram(name, message);
    if (error != 0) {
        log_warning(log, "cannot notify the service manager at %.200s (NOTIFY_SOCKET): %s", name,
                    strerror(error));
    }
}

void service_manager_starting(const struct log *log)
{
    notify(log, "STATUS=Waiting for the other nodes, and for its copies");
}

void service_manager_ready(const struct log *log)
{
    notify(log, "READY=1\nSTATUS=Joined its cluster");
}

void service_manager_stopping(const struct log *log, uint32_t leave_timeout_s)
{
    char message[128];
    snprintf(message, sizeof(message),
             "STOPPING=1\nSTATUS=Handing its slots over\nEXTEND_TIMEOUT_USEC=%llu",
             ((unsigned long long)leave_timeout_s + EXIT_MARGIN_S) * 1000000);
    notify(log, message);
}

/* A unit whose process exits before it is ready has failed, even with the exit code 0. */
void service_manager_removed(const struct log *log)
{
    notify(log, "READY=1\nSTATUS=Removed from its cluster");
}
