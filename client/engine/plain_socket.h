/*
 * Sends and receives on a connected socket without TLS. The socket is in blocking mode, so that one
 * system call can both wait for a reply and read it. Nothing else waits. No state; any thread.
 */
#ifndef TORC_CLIENT_ENGINE_PLAIN_SOCKET_H
#define TORC_CLIENT_ENGINE_PLAIN_SOCKET_H

#include <stdbool.h>
#include <sys/socket.h>
#include <sys/types.h>

/* Call this once it has connected. If the kernel refuses, plain_socket_receive never waits. */
void plain_socket_prepare(int fd);
/* As sendmsg(2). `size` is that of all parts together. */
ssize_t plain_socket_send(int fd, const struct msghdr *message, size_t size);

/* As recv(2). If it `waits`, then for two ticks of the kernel's clock at most. */
static inline ssize_t plain_socket_receive(int fd, char *out, size_t size, bool waits)
{
    return recv(fd, out, size, waits ? 0 : MSG_DONTWAIT);
}

#endif
