/*
 * The client's side of TLS 1.2 and 1.3, by OpenSSL, for libtorc and the tools. The server's
 * certificate and name are always verified. A context serves any thread. One thread may send on a
 * session while another one receives. Nothing raises SIGPIPE.
 */
#ifndef TORC_CLIENT_SECURE_CLIENT_TLS_H
#define TORC_CLIENT_SECURE_CLIENT_TLS_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "torc/torc.h"

#include <errno.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <sys/types.h>

#define SECURITY_ERROR_SIZE 512
#define CLIENT_TLS_NO_ANSWER "no answer to the TLS handshake; is this a TLS port?"

struct client_tls_context;
struct client_tls; /* a session */

/* Reads the files. 0, TORC_ENOMEM, or TORC_EINVAL with the file and the reason in `error`. */
int client_tls_context_create(struct client_tls_context **out, const struct torc_security *options,
                              char error[SECURITY_ERROR_SIZE]) TORC_MUST_USE;
/* Reads the files again, for later sessions. No other thread may create a session meanwhile. Errors
 * as above; the context then stays as it was. */
int client_tls_context_reload(struct client_tls_context *context,
                              const struct torc_security *options,
                              char error[SECURITY_ERROR_SIZE]) TORC_MUST_USE;
/* After its sessions. NULL is allowed. */
void client_tls_context_destroy(struct client_tls_context *context);

/* For a connected socket, which stays the caller's. The certificate must name `host`, or the
 * context's server name. NULL without memory. */
struct client_tls *client_tls_create(const struct client_tls_context *context, int fd,
                                     const char *host);
/* Before the socket is closed. NULL is allowed. */
void client_tls_destroy(struct client_tls *tls);
/* Around a fork: no thread sends or receives on the session meanwhile. */
void client_tls_lock(struct client_tls *tls);
void client_tls_unlock(struct client_tls *tls);
/* In the child of a fork: the session never uses its socket again. NULL is allowed. */
void client_tls_abandon(struct client_tls *tls);

enum handshake { HANDSHAKE_DONE, HANDSHAKE_READS, HANDSHAKE_WRITES, HANDSHAKE_FAILED };
/* Call it again when the socket is ready for what it returns. */
enum handshake client_tls_handshake(struct client_tls *tls) TORC_MUST_USE;

/* True if this errno of a send means that the server has closed the connection. Its last replies
 * may still be unread, and whoever reads them finds the end too. */
static inline bool peer_has_closed(int number)
{
    return number == EPIPE || number == ECONNRESET;
}

/* As sendmsg(2) and recv(2), which they are if `tls` is NULL. After a short send, the next one must
 * offer at least the same bytes again; the server cannot read any of them until then. With TLS, a
 * send to a server that has closed the connection gives EAGAIN. */
ssize_t client_tls_send(struct client_tls *tls, int fd, const struct msghdr *message);
static inline ssize_t client_tls_send_bytes(struct client_tls *tls, int fd, struct bytes bytes)
{
    struct iovec part = {(char *)(uintptr_t)bytes.data, bytes.size};
    return client_tls_send(tls, fd, &(struct msghdr){.msg_iov = &part, .msg_iovlen = 1});
}
ssize_t client_tls_receive(struct client_tls *tls, int fd, char *out, size_t size);
/* True if the receiver must call again without waiting for the socket. NULL is allowed. */
bool client_tls_has_more(const struct client_tls *tls);

/* After a failure: its reason, borrowed from the session. */
const char *client_tls_failure(const struct client_tls *tls);
/* After a failure: true if one side has rejected the other, so that a retry would not help. */
bool client_tls_rejected(const struct client_tls *tls);

#endif
