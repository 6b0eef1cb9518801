/*
 * A node's credentials: the cluster secret and its TLS certificate. Both are loaded from files, and
 * reloaded when the files change. Owned by the node; any thread, unless noted.
 */
#ifndef TORC_NODE_SECURITY_CREDENTIALS_H
#define TORC_NODE_SECURITY_CREDENTIALS_H

#include "base/log.h"
#include "node/config/config.h"
#include "node/security/sealer.h"
#include "node/security/ticket_keys.h"
#include "node/security/watched_files.h"

#include <ev.h>
#include <openssl/types.h>
#include <pthread.h>

#define REFUSAL_NO_SECRET                                                                          \
    "it does not use the cluster secret, which this node requires (--secret-file)"
#define REFUSAL_OTHER_SECRET "it uses a cluster secret that this node does not have (--secret-file)"

struct credentials {
    /* constant after start */
    const struct config *config;
    const struct log *log;
    const char *host;        /* by which clients reach this node */
    SSL_CTX *secret_context; /* NULL = the node has no secret */
    struct ev_loop *loop;    /* of credentials_watch */
    int udp_fd;              /* borrowed: see datagrams.h */
    bool bus_is_on_network;  /* its address is not loopback */

    /* lock */
    pthread_mutex_t lock;
    struct sealer sealer; /* has the secrets */
    SSL_CTX *certificate; /* NULL = the node has no TLS ports */

    /* any thread */
    struct ticket_keys ticket_keys;
    _Atomic uint64_t secret_loads; /* open connections check their secret when this grows */
    _Atomic uint64_t certificate_loads, failed_loads;
    _Atomic int64_t expiry_s;                           /* of the certificate; seconds since 1970 */
    _Atomic int64_t authority_expiry_s;                 /* see tls_context_authority_expiry */
    _Atomic bool secret_is_stale, certificate_is_stale; /* the last reload has failed */
    _Atomic uint64_t datagram_ms; /* when the last good one came, or the port opened; monotonic */
    _Atomic bool meets_other_secret; /* a datagram was refused for its secret since then */
    _Atomic uint64_t handshakes, handshakes_resumed, handshakes_failed, handshakes_pending;
    _Atomic uint64_t bus_connections; /* that the node has admitted */
    _Atomic bool knows_members;       /* for bus_guard.h: this run has known of another member */
    _Atomic bool needs_login;         /* likewise: the default user has a password, or is off */
    _Atomic uint64_t datagrams_plain, datagrams_refused, datagrams_replayed;

    /* control thread */
    struct watched_files secret_file, tls_files;
    ev_timer poll;
    ev_async reload;
    int64_t expiry_warning_due_s;
    int64_t reload_due_s;  /* when refused TLS files become valid; 0 = none */
    uint8_t strikes[1024]; /* refused datagrams in a row, by a hash of their source */
};

/* Loads the files that the options name. All arguments are borrowed until credentials_destroy. NULL
 * after logging the reason. */
struct credentials *credentials_create(const struct config *config, const struct log *log,
                                       const char *host);
/* After the loop of credentials_watch has ended. NULL is allowed. */
void credentials_destroy(struct credentials *credentials);
/* Control thread. Reloads changed files from now on; a bad file leaves the old contents in use. */
void credentials_watch(struct credentials *credentials, struct ev_loop *loop);
/* After credentials_watch. Has the files reloaded now, changed or not. */
void credentials_reload(struct credentials *credentials);

static inline bool credentials_have_secret(const struct credentials *credentials)
{
    return credentials != NULL && credentials->secret_context != NULL;
}
/* True if this node talks to nodes that have no secret. */
static inline bool credentials_allow_plain(const struct credentials *credentials)
{
    return !credentials_have_secret(credentials) ||
           atomic_load_explicit(&credentials->config->secret_mode, memory_order_relaxed) ==
               SECRET_ACCEPT;
}
struct secrets credentials_secrets(struct credentials *credentials);
/* A TLS connection with the present certificate. NULL without memory. */
SSL *credentials_new_ssl(struct credentials *credentials);
/* True if the node has a certificate that is valid for this DNS name or address. */
bool credentials_certify(struct credentials *credentials, const char *host);
/* Appends the lines of INFO security. */
void credentials_write_info(struct credentials *credentials, struct buf *out);

/* Logs why a peer was refused. Any thread. */
void credentials_log_refusal(const struct credentials *credentials,
                             const struct gossip_address *peer, const char *why);

#endif
