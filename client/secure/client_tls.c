#include "client/secure/client_tls.h"

#include "base/limits.h"
#include "base/pem_file.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define RECORD_SIZE SSL3_RT_MAX_PLAIN_LENGTH
#define FAILURE_SIZE 160

struct client_tls_context {
    SSL_CTX *ssl;
    BIO_METHOD *socket_method;
    char server_name[HOST_SIZE_MAX + 1]; /* "" = the host of each session */
};

struct client_tls {
    int fd;
    bool has_more; /* the receiving thread */

    pthread_mutex_t lock; /* OpenSSL cannot read and write at the same time; guards all below */
    SSL *ssl;
    int socket_error;       /* errno; 0 = none, or the end of the stream */
    bool certificate_asked; /* the server has asked for ours */
    bool accepted;          /* data has arrived: in TLS 1.3 the first proof that it accepts us */
    bool rejected;
    char failure[FAILURE_SIZE]; /* "" = none; constant once it is set */
};

/* The reason of the thread's first OpenSSL error; static storage. */
static const char *openssl_reason(void)
{
    const unsigned long error = ERR_peek_error();
    const char *text = ERR_SYSTEM_ERROR(error) ? strerrordesc_np(ERR_GET_REASON(error))
                                               : ERR_reason_error_string(error);
    return text != NULL ? text : "unknown error";
}

/* ---- the socket, because OpenSSL's own BIO raises SIGPIPE ---- */

static int socket_result(BIO *bio, ssize_t size, int direction)
{
    struct client_tls *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) {
        BIO_set_flags(bio, direction | BIO_FLAGS_SHOULD_RETRY);
    } else if (size < 0) {
        tls->socket_error = errno;
    }
    return (int)size;
}

static int socket_write(BIO *bio, const char *data, int size)
{
    const struct client_tls *tls = BIO_get_data(bio);
    const ssize_t sent = send(tls->fd, data, (size_t)size, MSG_NOSIGNAL);
    if (sent < 0 && tls->accepted && peer_has_closed(errno)) {
        errno = EAGAIN; /* after a failure, OpenSSL could not read the last replies */
    }
    return socket_result(bio, sent, BIO_FLAGS_WRITE);
}

static int socket_read(BIO *bio, char *out, int size)
{
    const struct client_tls *tls = BIO_get_data(bio);
    return socket_result(bio, recv(tls->fd, out, (size_t)size, 0), BIO_FLAGS_READ);
}

static long socket_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

/* ---- contexts ---- */

static int load_files(SSL_CTX *ssl, const struct torc_security *options,
                      char error[SECURITY_ERROR_SIZE])
{
    const struct {
        const char *what, *path;
        const char *(*load)(SSL_CTX *context, const char *path);
    } files[] = {
        {"CA certificates", options->ca_file, pem_file_trust},
        {"a certificate", options->cert_file, pem_file_use_certificate},
        {"the certificate's unencrypted key",
         options->key_file != NULL ? options->key_file : options->cert_file, pem_file_use_key},
    };
    if (options->ca_file == NULL && SSL_CTX_set_default_verify_paths(ssl) != 1) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        const char *wrong = files[i].path == NULL ? NULL : files[i].load(ssl, files[i].path);
        if (wrong != NULL) {
            const bool says_more = ERR_peek_error() != 0;
            (void)snprintf(error, SECURITY_ERROR_SIZE, "cannot use '%.300s' as %s: %s%s%s",
                           files[i].path, files[i].what, wrong, says_more ? ": " : "",
                           says_more ? openssl_reason() : "");
            return TORC_EINVAL;
        }
    }
    return TORC_OK;
}

static void configure(struct client_tls_context *context)
{
    BIO_meth_set_write(context->socket_method, socket_write);
    BIO_meth_set_read(context->socket_method, socket_read);
    BIO_meth_set_ctrl(context->socket_method, socket_control);
    if (SSL_CTX_get_min_proto_version(context->ssl) < TLS1_2_VERSION) {
        SSL_CTX_set_min_proto_version(context->ssl, TLS1_2_VERSION);
    }
    SSL_CTX_set_verify(context->ssl, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_options(context->ssl, SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_mode(context->ssl,
                     SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
}

int client_tls_context_create(struct client_tls_context **out, const struct torc_security *options,
                              char error[SECURITY_ERROR_SIZE])
{
    const char *name = options->server_name != NULL ? options->server_name : "";
    const char *wrong = strlen(name) > HOST_SIZE_MAX ? "the TLS server name is too long"
                        : options->key_file != NULL && options->cert_file == NULL
                            ? "a TLS key needs a certificate"
                            : NULL;
    if (wrong != NULL) {
        (void)snprintf(error, SECURITY_ERROR_SIZE, "%s", wrong);
        return TORC_EINVAL;
    }
    struct client_tls_context *context = calloc(1, sizeof(*context));
    if (context == NULL) {
        return TORC_ENOMEM;
    }
    int result = TORC_ENOMEM;
    ERR_clear_error();
    memcpy(context->server_name, name, strlen(name) + 1);
    context->ssl = SSL_CTX_new(TLS_client_method());
    context->socket_method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "torc socket");
    if (context->ssl != NULL && context->socket_method != NULL) {
        configure(context);
        result = load_files(context->ssl, options, error);
    }
    ERR_clear_error();
    if (result != TORC_OK) {
        client_tls_context_destroy(context);
        return result;
    }
    *out = context;
    return TORC_OK;
}

int client_tls_context_reload(struct client_tls_context *context,
                              const struct torc_security *options, char error[SECURITY_ERROR_SIZE])
{
    struct client_tls_context *other;
    const int result = client_tls_context_create(&other, options, error);
    if (result == TORC_OK) {
        SSL_CTX *old = context->ssl; /* its sessions have references of their own */
        context->ssl = other->ssl;
        other->ssl = old;
        client_tls_context_destroy(other);
    }
    return result;
}

void client_tls_context_destroy(struct client_tls_context *context)
{
    if (context != NULL) {
        SSL_CTX_free(context->ssl);
        BIO_meth_free(context->socket_method);
        free(context);
    }
}

/* ---- sessions ---- */

static int on_certificate_asked(SSL *ssl, void *session)
{
    (void)ssl;
    ((struct client_tls *)session)->certificate_asked = true;
    return 1;
}

/* An address is not sent as a server name: RFC 6066, section 3. */
static bool expect_name(SSL *ssl, const char *name)
{
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1 ||
           (name[0] != '\0' && SSL_set1_host(ssl, name) == 1 &&
            SSL_set_tlsext_host_name(ssl, name) == 1);
}

struct client_tls *client_tls_create(const struct client_tls_context *context, int fd,
                                     const char *host)
{
    struct client_tls *tls = calloc(1, sizeof(*tls));
    SSL *ssl = SSL_new(context->ssl);
    BIO *bio = BIO_new(context->socket_method);
    if (tls == NULL || ssl == NULL || bio == NULL ||
        !expect_name(ssl, context->server_name[0] != '\0' ? context->server_name : host)) {
        BIO_free(bio);
        SSL_free(ssl);
        free(tls);
        ERR_clear_error();
        return NULL;
    }
    tls->fd = fd;
    tls->ssl = ssl;
    (void)pthread_mutex_init(&tls->lock, NULL);
    BIO_set_data(bio, tls);
    SSL_set_bio(ssl, bio, bio);
    SSL_set_cert_cb(ssl, on_certificate_asked, tls);
    return tls;
}

static bool has_failed(const struct client_tls *tls)
{
    return tls->failure[0] != '\0';
}

void client_tls_destroy(struct client_tls *tls)
{
    if (tls == NULL) {
        return;
    }
    if (!has_failed(tls) && SSL_is_init_finished(tls->ssl)) {
        (void)SSL_shutdown(tls->ssl); /* servers log a connection that ends without this */
        ERR_clear_error();
    }
    SSL_free(tls->ssl);
    (void)pthread_mutex_destroy(&tls->lock);
    free(tls);
}

void client_tls_lock(struct client_tls *tls)
{
    (void)pthread_mutex_lock(&tls->lock);
}

void client_tls_unlock(struct client_tls *tls)
{
    (void)pthread_mutex_unlock(&tls->lock);
}

void client_tls_abandon(struct client_tls *tls)
{
    static const char reason[] = "TLS: the session belongs to the parent process";
    if (tls != NULL) {
        memcpy(tls->failure, reason, sizeof(reason));
    }
}

static void describe_failure(struct client_tls *tls, bool of_protocol)
{
    const long verdict = SSL_get_verify_result(tls->ssl);
    const char *reason = of_protocol              ? openssl_reason()
                         : tls->socket_error != 0 ? strerrordesc_np(tls->socket_error)
                                                  : "the server closed the connection";
    const char *hint = "";
    if (verdict != X509_V_OK) {
        (void)snprintf(tls->failure, FAILURE_SIZE, "TLS: the server's certificate is rejected: %s",
                       X509_verify_cert_error_string(verdict));
        return;
    }
    if (tls->certificate_asked && !tls->accepted) {
        hint = SSL_get_certificate(tls->ssl) == NULL ? "; the server asks for a client certificate"
                                                     : "; does it accept the client certificate?";
    } else if (SSL_get_state(tls->ssl) == TLS_ST_CW_CLNT_HELLO) {
        hint = "; is this a TLS port?";
    }
    (void)snprintf(tls->failure, FAILURE_SIZE, "TLS: %s%s", reason, hint);
}

/* After a call of OpenSSL that has returned `result` and made no progress. */
static enum handshake note_stop(struct client_tls *tls, int result)
{
    const int kind = SSL_get_error(tls->ssl, result);
    if (kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE) {
        return kind == SSL_ERROR_WANT_READ ? HANDSHAKE_READS : HANDSHAKE_WRITES;
    }
    tls->rejected = kind == SSL_ERROR_SSL && !tls->accepted;
    describe_failure(tls, kind == SSL_ERROR_SSL);
    ERR_clear_error(); /* the program may use OpenSSL on this thread too */
    return HANDSHAKE_FAILED;
}

enum handshake client_tls_handshake(struct client_tls *tls)
{
    if (has_failed(tls)) {
        return HANDSHAKE_FAILED;
    }
    ERR_clear_error();
    const int result = SSL_connect(tls->ssl);
    if (result != 1) {
        return note_stop(tls, result);
    }
    /* Not earlier: what is read ahead during the handshake would wake nobody. */
    SSL_set_read_ahead(tls->ssl, 1);
    return HANDSHAKE_DONE;
}

/* Returns what a system call would after moving so many bytes. */
static ssize_t unlock_with(struct client_tls *tls, size_t moved)
{
    const int number = has_failed(tls) ? EPROTO : EAGAIN;
    client_tls_unlock(tls);
    errno = number;
    return moved > 0 ? (ssize_t)moved : -1;
}

/* Copies the message from `offset` on, so that small parts share a record. Returns the size. */
static size_t fill_record(char record[RECORD_SIZE], const struct msghdr *message, size_t offset)
{
    size_t size = 0;
    for (size_t i = 0; i < message->msg_iovlen && size < RECORD_SIZE; i++) {
        const struct iovec *part = &message->msg_iov[i];
        if (offset >= part->iov_len) {
            offset -= part->iov_len;
            continue;
        }
        const size_t left = part->iov_len - offset;
        const size_t copied = left < RECORD_SIZE - size ? left : RECORD_SIZE - size;
        memcpy(record + size, (const char *)part->iov_base + offset, copied);
        size += copied;
        offset = 0;
    }
    return size;
}

static ssize_t send_records(struct client_tls *tls, const struct msghdr *message)
{
    char record[RECORD_SIZE];
    size_t sent = 0;
    client_tls_lock(tls);
    ERR_clear_error();
    for (size_t size; !has_failed(tls) && (size = fill_record(record, message, sent)) > 0;) {
        if (SSL_write_ex(tls->ssl, record, size, &size) != 1) {
            note_stop(tls, 0);
            break;
        }
        sent += size;
    }
    return unlock_with(tls, sent);
}

ssize_t client_tls_send(struct client_tls *tls, int fd, const struct msghdr *message)
{
    if (tls != NULL) {
        return send_records(tls, message);
    }
    const struct iovec *first = message->msg_iov; /* for one part send(2) is cheaper */
    return message->msg_iovlen == 1 ? send(fd, first->iov_base, first->iov_len, MSG_NOSIGNAL)
                                    : sendmsg(fd, message, MSG_NOSIGNAL);
}

ssize_t client_tls_receive(struct client_tls *tls, int fd, char *out, size_t size)
{
    if (tls == NULL) {
        return recv(fd, out, size, 0);
    }
    size_t received = 0;
    client_tls_lock(tls);
    ERR_clear_error();
    while (!has_failed(tls) && received < size && (received == 0 || SSL_has_pending(tls->ssl))) {
        size_t part = 0;
        if (SSL_read_ex(tls->ssl, out + received, size - received, &part) != 1) {
            note_stop(tls, 0);
            break;
        }
        received += part;
        tls->accepted = true;
    }
    tls->has_more = received == size || (received > 0 && has_failed(tls));
    return unlock_with(tls, received);
}

bool client_tls_has_more(const struct client_tls *tls)
{
    return tls != NULL && tls->has_more;
}

const char *client_tls_failure(const struct client_tls *tls)
{
    return tls->failure;
}

bool client_tls_rejected(const struct client_tls *tls)
{
    return tls->rejected;
}
