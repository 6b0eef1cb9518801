#include "node/security/credentials.h"

#include "base/error.h"
#include "base/text.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/security/bus_guard.h"
#include "node/security/tls_context.h"

#include <inttypes.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define POLL_SECONDS 1.0
#define SETTLE_SECONDS 0.1 /* for so long a changed file must stay the same */
#define DAY_S INT64_C(86400)
#define EXPIRY_WARNING_S (14 * DAY_S)

/* ---- loading ---- */

/* NULL, or what is wrong. */
static const char *read_secrets(const struct credentials *credentials, struct secrets *out)
{
    const char *path = credentials->config->secret_file;
    const char *error = watched_file_check(path);
    struct buf text = {0};
    error = error != NULL ? error : text_read_file(path, SECRET_FILE_SIZE_MAX, &text);
    error = error != NULL ? error : secrets_parse(out, buf_bytes(&text));
    text_erase(&text);
    struct stat status;
    if (error == NULL && stat(path, &status) == 0 && (status.st_mode & S_IROTH) != 0) {
        log_warning(credentials->log, "--secret-file %s is readable by all users: chmod o-r", path);
    }
    return error;
}

static bool load_secrets(struct credentials *credentials)
{
    struct secrets secrets;
    const char *error = read_secrets(credentials, &secrets);
    pthread_mutex_lock(&credentials->lock);
    if (error == NULL &&
        sealer_start_run(&credentials->sealer, &secrets, clock_monotonic_ms()) != TORC_OK) {
        error = "the system has no randomness";
    }
    pthread_mutex_unlock(&credentials->lock);
    OPENSSL_cleanse(&secrets, sizeof(secrets));
    if (error != NULL) {
        log_error(credentials->log, "--secret-file %s: %s", credentials->config->secret_file,
                  error);
        return false;
    }
    credentials->secret_loads++;
    return true;
}

/* This machine's clock may be behind the authority's. At startup, accept the files anyway, because
 * there is no older certificate to keep. */
static bool accepts_dates(struct credentials *credentials, SSL_CTX *context)
{
    int64_t retry_s = 0;
    const int64_t now_s = time(NULL);
    const char *why = tls_context_check_dates(context, credentials->config, now_s, &retry_s);
    if (why == NULL) {
        return true;
    }
    if (credentials->certificate_loads == 0) {
        log_warning(credentials->log, "%s: TLS handshakes will fail", why);
        return true;
    }
    if (retry_s == 0) {
        log_error(credentials->log, "%s", why);
    } else {
        log_error(credentials->log, "%s: trying again in %" PRId64 " s", why, retry_s - now_s);
    }
    credentials->reload_due_s = retry_s;
    return false;
}

/* Of the certificate and its authorities. */
static int64_t first_expiry(const struct credentials *credentials)
{
    const int64_t own_s = credentials->expiry_s;
    const int64_t authority_s = credentials->authority_expiry_s;
    return authority_s != 0 && authority_s < own_s ? authority_s : own_s;
}

static bool load_certificate(struct credentials *credentials)
{
    credentials->reload_due_s = 0;
    struct buf error = {0};
    SSL_CTX *context = tls_context_load(credentials->config, &error);
    if (context == NULL) {
        buf_append(&error, "", 1);
        log_error(credentials->log, "%s", error.failed ? "out of memory" : buf_head(&error));
        buf_deinit(&error);
        return false;
    }
    if (!accepts_dates(credentials, context)) {
        SSL_CTX_free(context);
        return false;
    }
    ticket_keys_attach(&credentials->ticket_keys, context);
    ticket_keys_erase(&credentials->ticket_keys);
    if (!tls_context_names(context, credentials->host)) {
        log_warning(
            credentials->log,
            "--tls-cert %s is not valid for %s, where cluster clients are sent (--announce)",
            credentials->config->tls_cert, credentials->host);
    }
    pthread_mutex_lock(&credentials->lock);
    SSL_CTX *old = credentials->certificate;
    credentials->certificate = context;
    pthread_mutex_unlock(&credentials->lock);
    SSL_CTX_free(old); /* open connections keep a reference */
    credentials->expiry_s = tls_context_expiry(context);
    credentials->authority_expiry_s = tls_context_authority_expiry(context, credentials->config);
    credentials->expiry_warning_due_s = first_expiry(credentials) - EXPIRY_WARNING_S;
    credentials->certificate_loads++;
    return true;
}

/* ---- watching ---- */

static void warn_of_authority(const struct credentials *credentials, int64_t left_s)
{
    if (left_s > 0) {
        log_warning(credentials->log,
                    "an authority in --tls-ca or --tls-cert expires in %" PRId64 " hours",
                    left_s / 3600);
    } else {
        log_error(credentials->log, "an authority in --tls-ca or --tls-cert has expired");
    }
}

/* Daily, and at the moment of expiry. */
static void warn_of_expiry(struct credentials *credentials)
{
    const int64_t now_s = time(NULL);
    const int64_t left_s = first_expiry(credentials) - now_s;
    const char *path = credentials->config->tls_cert;
    if (credentials->expiry_s == 0 || now_s < credentials->expiry_warning_due_s) {
        return;
    }
    credentials->expiry_warning_due_s = now_s + (left_s > 0 && left_s < DAY_S ? left_s : DAY_S);
    if (first_expiry(credentials) < credentials->expiry_s) {
        warn_of_authority(credentials, left_s);
    } else if (left_s > 0) {
        log_warning(credentials->log, "--tls-cert %s expires in %" PRId64 " hours", path,
                    left_s / 3600);
    } else {
        log_error(credentials->log, "--tls-cert %s has expired: clients will refuse it", path);
    }
}

static void log_reload(struct credentials *credentials, const char *what, bool loaded)
{
    if (loaded) {
        log_info(credentials->log, "reloaded the %s", what);
    } else {
        log_warning(credentials->log, "the previous %s stays in use", what);
        credentials->failed_loads++;
    }
}

static void reload_secrets(struct credentials *credentials)
{
    credentials->secret_is_stale = !load_secrets(credentials);
    log_reload(credentials, "cluster secret", !credentials->secret_is_stale);
}

static void reload_certificate(struct credentials *credentials)
{
    credentials->certificate_is_stale = !load_certificate(credentials);
    log_reload(credentials, "certificate", !credentials->certificate_is_stale);
}

static void on_poll(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)events;
    struct credentials *credentials = timer->data;
    ticket_keys_rotate(&credentials->ticket_keys, clock_wall_ms());
    if (watched_files_poll(&credentials->secret_file)) {
        reload_secrets(credentials);
    }
    const bool due = credentials->reload_due_s != 0 && time(NULL) >= credentials->reload_due_s;
    if (watched_files_poll(&credentials->tls_files) ||
        (due && !watched_files_are_changing(&credentials->tls_files))) {
        reload_certificate(credentials);
    }
    warn_of_expiry(credentials);
    const bool changing = watched_files_are_changing(&credentials->secret_file) ||
                          watched_files_are_changing(&credentials->tls_files);
    timer->repeat = changing ? SETTLE_SECONDS : POLL_SECONDS;
    ev_timer_again(loop, timer);
}

static void on_reload(struct ev_loop *loop, ev_async *watcher, int events)
{
    (void)loop;
    (void)events;
    struct credentials *credentials = watcher->data;
    if (credentials_have_secret(credentials)) {
        watched_files_start(&credentials->secret_file);
        reload_secrets(credentials);
    }
    if (credentials->config->tls_port != 0) {
        watched_files_start(&credentials->tls_files);
        reload_certificate(credentials);
    }
}

void credentials_reload(struct credentials *credentials)
{
    ev_async_send(credentials->loop, &credentials->reload);
}

void credentials_watch(struct credentials *credentials, struct ev_loop *loop)
{
    credentials->loop = loop;
    ev_async_init(&credentials->reload, on_reload);
    credentials->reload.data = credentials;
    ev_async_start(loop, &credentials->reload);
    if (credentials_have_secret(credentials) || credentials->config->tls_port != 0) {
        ev_timer_init(&credentials->poll, on_poll, 0, POLL_SECONDS);
        credentials->poll.data = credentials;
        ev_timer_start(loop, &credentials->poll);
    }
}

/* ---- creating and destroying ---- */

static bool start_secret(struct credentials *credentials)
{
    credentials->secret_file = (struct watched_files){.paths = {credentials->config->secret_file}};
    watched_files_start(&credentials->secret_file);
    credentials->secret_context = tls_context_for_secret();
    if (credentials->secret_context == NULL) {
        log_error(credentials->log, "cannot set up TLS for the bus: %s", tls_take_error());
        return false;
    }
    if (credentials_allow_plain(credentials)) {
        log_warning(credentials->log, "--secret-mode accept leaves the bus port open to anybody: "
                                      "set it to require once all nodes have the secret");
    }
    return load_secrets(credentials);
}

static bool start_certificate(struct credentials *credentials)
{
    const struct config *config = credentials->config;
    credentials->tls_files =
        (struct watched_files){.paths = {config->tls_cert, config->tls_key, config->tls_ca}};
    watched_files_start(&credentials->tls_files);
    if (!credentials_have_secret(credentials)) {
        log_warning(credentials->log, "--tls-port protects clients only: without --secret-file the "
                                      "bus port is unencrypted");
    }
    return load_certificate(credentials);
}

struct credentials *credentials_create(const struct config *config, const struct log *log,
                                       const char *host)
{
    struct credentials *credentials = malloc(sizeof(*credentials));
    if (credentials == NULL) {
        log_error(log, "cannot start: out of memory");
        return NULL;
    }
    *credentials = (struct credentials){.config = config, .log = log, .host = host, .udp_fd = -1};
    pthread_mutex_init(&credentials->lock, NULL);
    ticket_keys_init(&credentials->ticket_keys);
    ticket_keys_rotate(&credentials->ticket_keys, clock_wall_ms());
    if ((config->secret_file[0] != '\0' && !start_secret(credentials)) ||
        (config->tls_port != 0 && !start_certificate(credentials))) {
        credentials_destroy(credentials);
        return NULL;
    }
    return credentials;
}

void credentials_destroy(struct credentials *credentials)
{
    if (credentials != NULL) {
        sealer_deinit(&credentials->sealer);
        ticket_keys_deinit(&credentials->ticket_keys);
        SSL_CTX_free(credentials->certificate);
        SSL_CTX_free(credentials->secret_context);
        pthread_mutex_destroy(&credentials->lock);
        free(credentials);
    }
}

/* ---- reading ---- */

struct secrets credentials_secrets(struct credentials *credentials)
{
    pthread_mutex_lock(&credentials->lock);
    const struct secrets secrets = credentials->sealer.secrets;
    pthread_mutex_unlock(&credentials->lock);
    return secrets;
}

SSL *credentials_new_ssl(struct credentials *credentials)
{
    pthread_mutex_lock(&credentials->lock);
    SSL *ssl = SSL_new(credentials->certificate);
    pthread_mutex_unlock(&credentials->lock);
    return ssl;
}

bool credentials_certify(struct credentials *credentials, const char *host)
{
    pthread_mutex_lock(&credentials->lock);
    const bool named =
        credentials->certificate != NULL && tls_context_names(credentials->certificate, host);
    pthread_mutex_unlock(&credentials->lock);
    return named;
}

void credentials_write_info(struct credentials *credentials, struct buf *out)
{
    const struct secrets secrets = credentials_secrets(credentials);
    buf_append_format(out, "secret_mode:%s\r\nsecret_ids:",
                      secrets.count == 0                     ? "none"
                      : credentials_allow_plain(credentials) ? "accept"
                                                             : "require");
    for (size_t i = 0; i < secrets.count; i++) {
        const uint8_t *id = secrets.items[i].id;
        buf_append_format(out, "%s%02x%02x-%02x%02x", i == 0 ? "" : ",", id[0], id[1], id[2],
                          id[3]);
    }
    buf_append_text(out, "\r\n");
    const uint64_t datagram_ms = credentials->datagram_ms;
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {
        {"secret_optional", secrets.count > 0 && credentials_allow_plain(credentials)},
        {"secret_reload_failed", credentials->secret_is_stale},
        {"bus_closed", bus_guard_is_closed(credentials)},
        {"bus_unprotected", bus_guard_is_unprotected(credentials)},
        {"bus_connections_admitted", credentials->bus_connections},
        {"datagrams_silent_ms", datagram_ms == 0 ? 0 : clock_monotonic_ms() - datagram_ms},
        {"datagrams_other_secret", credentials->meets_other_secret},
        {"datagrams_plain", credentials->datagrams_plain},
        {"datagrams_refused", credentials->datagrams_refused},
        {"datagrams_replayed", credentials->datagrams_replayed},
        {"tls_port", credentials->config->tls_port},
        {"tls_direct_port", credentials->config->tls_direct_port},
        {"tls_handshakes", credentials->handshakes},
        {"tls_handshakes_resumed", credentials->handshakes_resumed},
        {"tls_handshakes_failed", credentials->handshakes_failed},
        {"tls_handshakes_pending", credentials->handshakes_pending},
        {"tls_cert_loads", credentials->certificate_loads},
        {"tls_reload_failed", credentials->certificate_is_stale},
        {"failed_reloads", credentials->failed_loads},
    };
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        buf_append_format(out, "%s:%" PRIu64 "\r\n", fields[i].name, fields[i].value);
    }
    const int64_t expiry_s = credentials->expiry_s;
    if (expiry_s != 0) {
        buf_append_format(out,
                          "tls_cert_expires_at:%" PRId64 "\r\n"
                          "tls_cert_expires_in_seconds:%" PRId64 "\r\n",
                          expiry_s, expiry_s - time(NULL));
        buf_append_format(out, "tls_cert_names_host:%d\r\n",
                          credentials_certify(credentials, credentials->host));
    }
    const int64_t authority_expiry_s = credentials->authority_expiry_s;
    if (authority_expiry_s != 0) {
        buf_append_format(out, "tls_ca_expires_at:%" PRId64 "\r\n", authority_expiry_s);
    }
}

void credentials_log_refusal(const struct credentials *credentials,
                             const struct gossip_address *peer, const char *why)
{
    char address[64];
    net_format(peer, address, sizeof(address));
    log_rare(credentials->log, LOG_WARNING, "refused %s: %s", address, why);
}
