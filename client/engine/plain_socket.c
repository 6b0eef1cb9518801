#include "client/engine/plain_socket.h"

#include <fcntl.h>
#include <string.h>
#include <sys/time.h>

#define SEND_FLAGS (MSG_NOSIGNAL | MSG_DONTWAIT)
#define JOINED_SIZE_MAX 8192 /* on the stack */

void plain_socket_prepare(int fd)
{
    const struct timeval shortest = {.tv_usec = 1}; /* the kernel rounds it up to a tick */
    if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &shortest, sizeof(shortest)) == 0) {
        (void)fcntl(fd, F_SETFL, 0);
    }
}

/* The kernel spends more on a small part than it costs to copy it here. Not inlined, so that other
 * sends do not pay for probing this large stack frame. */
__attribute__((noinline)) static ssize_t send_joined(int fd, const struct msghdr *message)
{
    char joined[JOINED_SIZE_MAX];
    char *end = joined;
    for (size_t i = 0; i < message->msg_iovlen; i++) {
        end = mempcpy(end, message->msg_iov[i].iov_base, message->msg_iov[i].iov_len);
    }
    return send(fd, joined, (size_t)(end - joined), SEND_FLAGS);
}

ssize_t plain_socket_send(int fd, const struct msghdr *message, size_t size)
{
    if (message->msg_iovlen == 1) {
        return send(fd, message->msg_iov->iov_base, size, SEND_FLAGS);
    }
    return size <= JOINED_SIZE_MAX ? send_joined(fd, message) : sendmsg(fd, message, SEND_FLAGS);
}
