#include "base/pem_file.h"

#include "base/error.h"
#include "base/text.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <string.h>

#define PEM_FILE_SIZE_MAX (16 << 20) /* Debian's bundle of all CAs has 200 KB */
#define DASHES "-----"

/* Without a passphrase OpenSSL would ask for one at the terminal. */
#define NO_PASSPHRASE ((void *)(uintptr_t) "")

/* Trims each line, and drops empty lines. Restores the line end that is missing where cat has
 * joined two files. */
static void tidy(struct bytes text, struct buf *out)
{
    while (text.size > 0) {
        struct bytes line = text_trim(text_take_line(&text));
        const char *joint =
            memmem(line.data, line.size, DASHES DASHES "BEGIN", strlen(DASHES DASHES "BEGIN"));
        if (joint != NULL) {
            const size_t size = (size_t)(joint - line.data) + strlen(DASHES);
            buf_append(out, line.data, size);
            buf_append_text(out, "\n");
            line = bytes_after(line, size);
        }
        buf_append(out, line.data, line.size);
        buf_append_text(out, line.size > 0 ? "\n" : "");
    }
}

static const char *use_file(SSL_CTX *context, const char *path,
                            const char *(*use)(SSL_CTX *context, BIO *text))
{
    struct buf raw = {0};
    struct buf text = {0};
    const char *wrong = text_read_file(path, PEM_FILE_SIZE_MAX, &raw);
    if (wrong != NULL) {
        return strcmp(wrong, TEXT_NOT_TEXT) == 0
                   ? "it is not text; convert DER or PKCS #12 to PEM format with openssl"
                   : wrong;
    }
    if (text_trim(buf_bytes(&raw)).size == 0) {
        text_erase(&raw);
        return "it is empty";
    }
    BIO *bio = NULL;
    /* A buffer that grows would leave copies of a key behind. */
    if (buf_reserve(&text, 2 * buf_size(&raw) + 1) == TORC_OK) {
        tidy(buf_bytes(&raw), &text);
        bio = BIO_new_mem_buf(buf_head(&text), (int)buf_size(&text));
    }
    wrong = bio == NULL ? torc_strerror(TORC_ENOMEM) : use(context, bio);
    BIO_free(bio);
    text_erase(&text);
    text_erase(&raw);
    return wrong;
}

/* False if a certificate is damaged or unusable. */
static bool use_chain(SSL_CTX *context, BIO *text)
{
    X509 *issuer;
    while ((issuer = PEM_read_bio_X509(text, NULL, NULL, NO_PASSPHRASE)) != NULL) {
        if (SSL_CTX_add0_chain_cert(context, issuer) != 1) {
            X509_free(issuer);
            return false;
        }
    }
    const unsigned long error = ERR_peek_last_error();
    if (ERR_GET_LIB(error) != ERR_LIB_PEM || ERR_GET_REASON(error) != PEM_R_NO_START_LINE) {
        return false;
    }
    ERR_clear_error(); /* the only error was the end of the file */
    return true;
}

static const char *use_certificate(SSL_CTX *context, BIO *text)
{
    X509 *certificate = PEM_read_bio_X509_AUX(text, NULL, NULL, NO_PASSPHRASE);
    const bool used = certificate != NULL && SSL_CTX_use_certificate(context, certificate) == 1 &&
                      use_chain(context, text);
    X509_free(certificate);
    return used ? NULL : "not a complete, usable certificate in PEM format";
}

static const char *use_key(SSL_CTX *context, BIO *text)
{
    EVP_PKEY *key = PEM_read_bio_PrivateKey(text, NULL, NULL, NO_PASSPHRASE);
    if (key == NULL) {
        return "not a complete private key in PEM format without a passphrase";
    }
    const bool used =
        SSL_CTX_use_PrivateKey(context, key) == 1 && SSL_CTX_check_private_key(context) == 1;
    EVP_PKEY_free(key);
    return used ? NULL : "the key does not belong to the certificate";
}

static const char *trust(SSL_CTX *context, BIO *text)
{
    STACK_OF(X509_INFO) *items = PEM_X509_INFO_read_bio(text, NULL, NULL, NO_PASSPHRASE);
    bool any = false;
    bool added = true;
    for (int i = 0; added && i < sk_X509_INFO_num(items); i++) {
        X509 *authority = sk_X509_INFO_value(items, i)->x509;
        if (authority != NULL) {
            any = true;
            added = X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority) == 1;
        }
    }
    sk_X509_INFO_pop_free(items, X509_INFO_free);
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    return any && added ? NULL : "not a complete list of certificates in PEM format";
}

const char *pem_file_use_certificate(SSL_CTX *context, const char *path)
{
    return use_file(context, path, use_certificate);
}

const char *pem_file_use_key(SSL_CTX *context, const char *path)
{
    return use_file(context, path, use_key);
}

const char *pem_file_trust(SSL_CTX *context, const char *path)
{
    return use_file(context, path, trust);
}
