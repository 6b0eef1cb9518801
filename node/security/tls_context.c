#include "node/security/tls_context.h"

#include "base/pem_file.h"
#include "node/config/config.h"
#include "node/security/watched_files.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

/* Forward secrecy and AEAD only; the fastest first. */
#define CIPHERS_1_2 "ECDHE+AES128+AESGCM:ECDHE+AESGCM:ECDHE+CHACHA20"
#define CIPHERS_1_3 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define CIPHER_OF_NODES "TLS_AES_128_GCM_SHA256"
#define CHAIN_DEPTH_MAX 10 /* authorities may sign each other in a circle */

const char *tls_take_error(void)
{
    const unsigned long error = ERR_peek_error();
    const char *text =
        ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error)) : ERR_reason_error_string(error);
    ERR_clear_error();
    return text == NULL ? "unknown error" : text;
}

static SSL_CTX *create_context(int oldest_version, const char *ciphers_1_3)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    if (context == NULL || SSL_CTX_set_min_proto_version(context, oldest_version) != 1 ||
        SSL_CTX_set_cipher_list(context, CIPHERS_1_2) != 1 ||
        SSL_CTX_set_ciphersuites(context, ciphers_1_3) != 1) {
        SSL_CTX_free(context);
        return NULL;
    }
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                     SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    /* An idle connection would otherwise keep two buffers of 16 KiB. */
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    /* Sessions resume by tickets, which cost the node no memory. */
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 1);
    return context;
}

SSL_CTX *tls_context_for_secret(void)
{
    SSL_CTX *context = create_context(TLS1_3_VERSION, CIPHER_OF_NODES);
    if (context != NULL) {
        SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
        SSL_CTX_set_num_tickets(context, 0);
        /* It trusts no authority, so a server that presents a certificate fails. */
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    }
    return context;
}

/* NULL, or what is wrong. */
static const char *load_certificate(SSL_CTX *context, const char *path)
{
    const char *wrong = pem_file_use_certificate(context, path);
    return wrong == NULL && tls_context_expiry(context) <= time(NULL)
               ? "the certificate has expired"
               : wrong;
}

SSL_CTX *tls_context_load(const struct config *config, struct buf *error)
{
    const struct {
        const char *option, *path;
        const char *(*load)(SSL_CTX *context, const char *path);
    } files[] = {
        {"--tls-cert", config->tls_cert, load_certificate},
        {"--tls-key", config->tls_key, pem_file_use_key},
        /* Without --tls-ca no client is verified, and --join trusts this node's own chain. */
        {"--tls-ca", config->tls_ca[0] == '\0' ? config->tls_cert : config->tls_ca, pem_file_trust},
    };
    ERR_clear_error();
    SSL_CTX *context = create_context(TLS1_2_VERSION, CIPHERS_1_3);
    if (context == NULL) {
        buf_append_format(error, "cannot set up TLS: %s", tls_take_error());
        return NULL;
    }
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        const char *why = watched_file_check(files[i].path);
        why = why != NULL ? why : files[i].load(context, files[i].path);
        if (why != NULL) {
            buf_append_format(error, "%s %s: %s", files[i].option, files[i].path, why);
            if (ERR_peek_error() != 0) {
                buf_append_format(error, " (%s)", tls_take_error());
            }
            SSL_CTX_free(context);
            return NULL;
        }
    }
    return context;
}

static int64_t seconds_of(const ASN1_TIME *date)
{
    struct tm parts;
    return ASN1_TIME_to_tm(date, &parts) == 1 ? timegm(&parts) : 0;
}

static int64_t expiry_of(const X509 *certificate)
{
    return seconds_of(X509_get0_notAfter(certificate));
}

int64_t tls_context_expiry(SSL_CTX *context)
{
    return expiry_of(SSL_CTX_get0_certificate(context));
}

/* Of the authorities that have issued `subject`, the one that expires last; it may be `best`. With
 * NULL as `subject`, all count. */
static X509 *find_lasting(const STACK_OF(X509) * authorities, X509 *subject, X509 *best)
{
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        X509 *authority = sk_X509_value(authorities, i);
        if ((subject == NULL || X509_check_issued(authority, subject) == X509_V_OK) &&
            (best == NULL || expiry_of(authority) > expiry_of(best))) {
            best = authority;
        }
    }
    return best;
}

/* Not simply the first date in the files: a bundle may have old roots that nothing depends on, and
 * a renewed authority may stand beside its old certificate. */
int64_t tls_context_authority_expiry(SSL_CTX *context, const struct config *config)
{
    STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(context, &chain);
    const X509 *first =
        config->tls_clients == TLS_CLIENTS_NO ? NULL : find_lasting(trusted, NULL, NULL);
    X509 *subject = SSL_CTX_get0_certificate(context);
    for (int depth = 0; depth < CHAIN_DEPTH_MAX && X509_self_signed(subject, 0) != 1; depth++) {
        X509 *issuer = find_lasting(chain, subject, find_lasting(trusted, subject, NULL));
        if (issuer == NULL) {
            break;
        }
        if (first == NULL || expiry_of(issuer) < expiry_of(first)) {
            first = issuer;
        }
        subject = issuer;
    }
    const int64_t expiry_s = first == NULL ? 0 : expiry_of(first);
    sk_X509_pop_free(trusted, X509_free);
    return expiry_s;
}

/* Certificates of which one has to be valid, if there are any. */
struct candidates {
    const char *complaint;
    bool any, valid;
    int64_t valid_from_s; /* the earliest start in the future; 0 = none */
};

static void add_candidate(struct candidates *candidates, const X509 *certificate, int64_t now_s)
{
    const int64_t from_s = seconds_of(X509_get0_notBefore(certificate));
    candidates->any = true;
    candidates->valid |= from_s <= now_s && now_s < expiry_of(certificate);
    if (from_s > now_s && (candidates->valid_from_s == 0 || from_s < candidates->valid_from_s)) {
        candidates->valid_from_s = from_s;
    }
}

const char *tls_context_check_dates(SSL_CTX *context, const struct config *config, int64_t now_s,
                                    int64_t *retry_s)
{
    struct candidates own = {.complaint = "the certificate of --tls-cert is not valid yet"};
    X509 *certificate = SSL_CTX_get0_certificate(context);
    add_candidate(&own, certificate, now_s);

    /* Not the rest of the chain: clients find their way around an expired cross-signature. */
    struct candidates issuers = {.complaint =
                                     "the issuer in --tls-cert has expired or is not valid yet"};
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(context, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        if (X509_check_issued(sk_X509_value(chain, i), certificate) == X509_V_OK) {
            add_candidate(&issuers, sk_X509_value(chain, i), now_s);
        }
    }

    struct candidates authorities = {.complaint = "no authority in --tls-ca is valid now"};
    const STACK_OF(X509_OBJECT) *trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    for (int i = 0; config->tls_clients != TLS_CLIENTS_NO && i < sk_X509_OBJECT_num(trusted); i++) {
        const X509 *authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i));
        if (authority != NULL) {
            add_candidate(&authorities, authority, now_s);
        }
    }

    const struct candidates all[] = {own, issuers, authorities};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        if (all[i].any && !all[i].valid) {
            *retry_s = all[i].valid_from_s;
            return all[i].complaint;
        }
    }
    *retry_s = 0;
    return NULL;
}

bool tls_context_names(SSL_CTX *context, const char *host)
{
    X509 *certificate = SSL_CTX_get0_certificate(context);
    return X509_check_ip_asc(certificate, host, 0) == 1 ||
           X509_check_host(certificate, host, 0, 0, NULL) == 1;
}
