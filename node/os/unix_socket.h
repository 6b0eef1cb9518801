/* The listening Unix domain socket, for clients on this machine. */
#ifndef TORC_NODE_OS_UNIX_SOCKET_H
#define TORC_NODE_OS_UNIX_SOCKET_H

#include "base/attributes.h"

/* Makes a non-blocking socket at `path`, with these permissions; 0 leaves them to the umask. It
 * replaces a stale socket that a crash has left there, but never a socket in use, or any other
 * file. 0, or TORC_EIO with errno set. The caller removes the file at the end. */
int unix_socket_listen(const char *path, unsigned mode, int *fd) TORC_MUST_USE;

#endif
