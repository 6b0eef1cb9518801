#include "client/ring/setup/certificate.h"

#include "base/error.h"
#include "base/pem_file.h"

#include <assert.h>
#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#define SERIAL_BITS 127
#define BACKDATED_DAYS 1 /* another machine's clock may be behind */
#define DAY_SECONDS 86400

/* What a certificate is for. The texts are in the syntax of x509v3_config(5). */
struct profile {
    const char *subject;  /* of a first certificate */
    bool numbers_subject; /* at random, so that a client can trust several clusters */
    int days;
    const char *constraints, *usage;
    const char *extended_usage; /* NULL = none */
    struct certificate_names names;
};

void certificate_deinit(struct certificate *certificate)
{
    X509_free(certificate->x509);
    EVP_PKEY_free(certificate->key);
    *certificate = (struct certificate){0};
}

const char *certificate_load(struct certificate *out, const char *path, const char *key_path,
                             const char **wrong_path)
{
    *wrong_path = path;
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    if (context == NULL) {
        return torc_strerror(TORC_ENOMEM);
    }
    const char *wrong = pem_file_use_certificate(context, path);
    if (wrong == NULL && key_path != NULL) {
        *wrong_path = key_path;
        wrong = pem_file_use_key(context, key_path);
    }
    if (wrong == NULL) {
        out->x509 = SSL_CTX_get0_certificate(context);
        out->key =
            key_path != NULL ? SSL_CTX_get0_privatekey(context) : X509_get0_pubkey(out->x509);
        X509_up_ref(out->x509);
        EVP_PKEY_up_ref(out->key);
    }
    SSL_CTX_free(context);
    return wrong;
}

static bool set_serial(X509 *x509)
{
    BIGNUM *number = BN_new();
    const bool is_set = number != NULL &&
                        BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                        BN_to_ASN1_INTEGER(number, X509_get_serialNumber(x509)) != NULL;
    BN_free(number);
    return is_set;
}

static bool set_subject(X509 *x509, const X509 *previous, const struct profile *profile)
{
    if (previous != NULL) {
        return X509_set_subject_name(x509, X509_get_subject_name(previous)) == 1;
    }
    char name[CERTIFICATE_SUBJECT_SIZE_MAX + 1];
    assert(strlen(profile->subject) < sizeof(name));
    (void)snprintf(name, sizeof(name), "%s", profile->subject);
    if (profile->numbers_subject) {
        uint32_t number;
        if (RAND_bytes((unsigned char *)&number, sizeof(number)) != 1) {
            return false;
        }
        (void)snprintf(name, sizeof(name), "%s %08" PRIx32, profile->subject, number);
    }
    return X509_NAME_add_entry_by_NID(X509_get_subject_name(x509), NID_commonName, MBSTRING_ASC,
                                      (const unsigned char *)name, -1, -1, 0) == 1;
}

static bool set_validity(X509 *x509, int days)
{
    return X509_time_adj_ex(X509_getm_notBefore(x509), -BACKDATED_DAYS, 0, NULL) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(x509), days, 0, NULL) != NULL;
}

static bool add_extensions(X509 *x509, X509 *issuer, const struct profile *profile)
{
    const struct {
        int nid;
        const char *value;
    } rows[] = {
        {NID_basic_constraints, profile->constraints},  {NID_key_usage, profile->usage},
        {NID_ext_key_usage, profile->extended_usage},   {NID_subject_key_identifier, "hash"},
        {NID_authority_key_identifier, "keyid:always"},
    };
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, x509, NULL, NULL, 0);
    bool added = true;
    for (size_t i = 0; added && i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (rows[i].value != NULL) {
            X509_EXTENSION *extension =
                X509V3_EXT_nconf_nid(NULL, &context, rows[i].nid, rows[i].value);
            added = extension != NULL && X509_add_ext(x509, extension, -1) == 1;
            X509_EXTENSION_free(extension);
        }
    }
    return added;
}

static bool set_names(X509 *x509, const X509 *previous, const struct profile *profile)
{
    struct certificate_names names = {0};
    bool is_set = certificate_names_add_set(&names, &profile->names) &&
                  (previous == NULL || certificate_names_add_those_of(&names, previous));
    if (is_set && names.list != NULL) {
        is_set =
            X509_add1_ext_i2d(x509, NID_subject_alt_name, names.list, 0, X509V3_ADD_DEFAULT) == 1;
    }
    certificate_names_deinit(&names);
    return is_set;
}

/* `issuer` may be `subject` itself. */
static bool issue(struct certificate *subject, const struct profile *profile,
                  const struct certificate *issuer)
{
    if (subject->key == NULL) {
        subject->key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    }
    X509 *previous = subject->x509;
    X509 *x509 = X509_new();
    subject->x509 = x509;
    const bool is_issued =
        subject->key != NULL && x509 != NULL && X509_set_version(x509, X509_VERSION_3) == 1 &&
        set_serial(x509) && set_subject(x509, previous, profile) &&
        set_validity(x509, profile->days) && X509_set_pubkey(x509, subject->key) == 1 &&
        X509_set_issuer_name(x509, X509_get_subject_name(issuer->x509)) == 1 &&
        add_extensions(x509, issuer->x509, profile) && set_names(x509, previous, profile) &&
        X509_sign(x509, issuer->key, EVP_sha256()) > 0;
    X509_free(previous);
    return is_issued;
}

bool certificate_issue_authority(struct certificate *authority)
{
    const struct profile profile = {.subject = "Torc authority",
                                    .numbers_subject = true,
                                    .days = AUTHORITY_DAYS,
                                    .constraints = "critical,CA:TRUE,pathlen:0",
                                    .usage = "critical,keyCertSign,cRLSign"};
    return issue(authority, &profile, authority);
}

/* For tools on the machine itself. */
static bool add_loopback_names(struct certificate_names *names)
{
    return certificate_names_add_host(names, HOST_NAME, "localhost") &&
           certificate_names_add_host(names, HOST_IPV4, "127.0.0.1") &&
           certificate_names_add_host(names, HOST_IPV6, "::1");
}

bool certificate_issue_node(struct certificate *node, const struct machine *machine,
                            const struct certificate_names *shared_names,
                            const struct certificate *authority)
{
    struct profile profile = {.subject = "Torc node",
                              .numbers_subject = true,
                              .days = CERTIFICATE_DAYS,
                              .constraints = "critical,CA:FALSE",
                              .usage = "critical,digitalSignature",
                              .extended_usage = "serverAuth,clientAuth"};
    const bool is_issued =
        certificate_names_add_host(&profile.names, machine->kind, machine->address.host) &&
        add_loopback_names(&profile.names) &&
        certificate_names_add_set(&profile.names, shared_names) && issue(node, &profile, authority);
    certificate_names_deinit(&profile.names);
    return is_issued;
}

bool certificate_issue_client(struct certificate *client, const char *name,
                              const struct certificate *authority)
{
    const struct profile profile = {.subject = name,
                                    .days = CERTIFICATE_DAYS,
                                    .constraints = "critical,CA:FALSE",
                                    .usage = "critical,digitalSignature",
                                    .extended_usage = "clientAuth"};
    return issue(client, &profile, authority);
}

bool certificate_is_root(const struct certificate *certificate)
{
    return X509_check_ca(certificate->x509) == 1 && X509_self_signed(certificate->x509, 1) == 1;
}

bool certificate_is_leaf_of(const struct certificate *certificate,
                            const struct certificate *authority)
{
    const bool is_leaf = X509_check_ca(certificate->x509) == 0 &&
                         X509_verify(certificate->x509, authority->key) == 1;
    ERR_clear_error(); /* another's signature is no failure */
    return is_leaf;
}

bool certificate_expires_within(const struct certificate *certificate, int days)
{
    const time_t then = time(NULL) + (time_t)days * DAY_SECONDS;
    return ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate->x509), then) < 0;
}

static void append_bio(struct buf *out, BIO *bio)
{
    char *data = NULL;
    const long size = BIO_get_mem_data(bio, &data);
    buf_append(out, data, (size_t)size);
}

void certificate_write(struct buf *out, const struct certificate *certificate)
{
    BIO *bio = BIO_new(BIO_s_mem());
    if (bio != NULL && PEM_write_bio_X509(bio, certificate->x509) == 1) {
        append_bio(out, bio);
    } else {
        out->failed = true;
    }
    BIO_free(bio);
}

void certificate_write_key(struct buf *out, const struct certificate *certificate)
{
    BIO *bio = BIO_new(BIO_s_secmem());
    if (bio != NULL &&
        PEM_write_bio_PrivateKey(bio, certificate->key, NULL, NULL, 0, NULL, NULL) == 1) {
        append_bio(out, bio);
    } else {
        out->failed = true;
    }
    BIO_free(bio);
}
