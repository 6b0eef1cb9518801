#include "node/security/ticket_keys.h"

#include <openssl/core_names.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <string.h>

#define HOUR_MS (UINT64_C(3600) * 1000)
#define IV_SIZE 16

/* The results of OpenSSL's callback. */
enum { TICKET_ERROR = -1, TICKET_UNKNOWN = 0, TICKET_OK = 1, TICKET_RENEW = 2 };

static void erase(struct ticket_key *key)
{
    OPENSSL_cleanse(key, sizeof(*key)); /* with zeros */
}

static const struct ticket_key *draw_locked(struct ticket_keys *keys)
{
    struct ticket_key *key = &keys->current;
    if (!key->exists) {
        key->exists = RAND_bytes(key->name, sizeof(key->name)) == 1 &&
                      RAND_priv_bytes(key->cipher, sizeof(key->cipher)) == 1 &&
                      RAND_priv_bytes(key->mac, sizeof(key->mac)) == 1;
    }
    return key->exists ? key : NULL;
}

static bool has_name(const struct ticket_key *key, const uint8_t *name)
{
    return key->exists && memcmp(key->name, name, sizeof(key->name)) == 0;
}

static const struct ticket_key *find_locked(const struct ticket_keys *keys, const uint8_t *name)
{
    return has_name(&keys->current, name)    ? &keys->current
           : has_name(&keys->previous, name) ? &keys->previous
                                             : NULL;
}

/* The same algorithms as OpenSSL uses with its own keys. */
static bool use_key(const struct ticket_key *key, const uint8_t *iv, EVP_CIPHER_CTX *cipher,
                    EVP_MAC_CTX *mac, int seals)
{
    char digest[] = "SHA256";
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_end()};
    return EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), NULL, key->cipher, iv, seals) == 1 &&
           EVP_MAC_init(mac, key->mac, sizeof(key->mac), parameters) == 1;
}

static int on_ticket(SSL *ssl, uint8_t *name, uint8_t *iv, EVP_CIPHER_CTX *cipher, EVP_MAC_CTX *mac,
                     int seals)
{
    struct ticket_keys *keys = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    int result = TICKET_ERROR;
    pthread_mutex_lock(&keys->lock);
    const struct ticket_key *key = seals != 0 ? draw_locked(keys) : find_locked(keys, name);
    if (seals != 0) {
        if (key != NULL && RAND_bytes(iv, IV_SIZE) == 1 && use_key(key, iv, cipher, mac, seals)) {
            memcpy(name, key->name, sizeof(key->name));
            result = TICKET_OK;
        }
    } else if (key == NULL) {
        result = TICKET_UNKNOWN;
    } else if (use_key(key, iv, cipher, mac, seals)) {
        /* TLS 1.3 uses each ticket once, so renew it. In TLS 1.2 a new ticket would prolong the old
         * secret. */
        result = SSL_version(ssl) >= TLS1_3_VERSION ? TICKET_RENEW : TICKET_OK;
    }
    pthread_mutex_unlock(&keys->lock);
    return result;
}

void ticket_keys_init(struct ticket_keys *keys)
{
    *keys = (struct ticket_keys){0};
    pthread_mutex_init(&keys->lock, NULL);
}

void ticket_keys_deinit(struct ticket_keys *keys)
{
    ticket_keys_erase(keys);
    pthread_mutex_destroy(&keys->lock);
}

void ticket_keys_attach(struct ticket_keys *keys, SSL_CTX *context)
{
    SSL_CTX_set_app_data(context, keys);
    SSL_CTX_set_tlsext_ticket_key_evp_cb(context, on_ticket);
}

void ticket_keys_rotate(struct ticket_keys *keys, uint64_t now_ms)
{
    const uint64_t hour = now_ms / HOUR_MS;
    pthread_mutex_lock(&keys->lock);
    if (hour != keys->hour) {
        erase(&keys->previous);
        if (hour == keys->hour + 1) {
            keys->previous = keys->current;
        }
        erase(&keys->current);
        keys->hour = hour;
    }
    pthread_mutex_unlock(&keys->lock);
}

void ticket_keys_erase(struct ticket_keys *keys)
{
    pthread_mutex_lock(&keys->lock);
    erase(&keys->current);
    erase(&keys->previous);
    pthread_mutex_unlock(&keys->lock);
}
