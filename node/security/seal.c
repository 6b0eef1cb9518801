#include "node/security/seal.h"

#include "base/codec.h"
#include "ring/gossip/gossip_message.h"

#include <assert.h>
#include <endian.h>
#include <openssl/evp.h>
#include <string.h>

#define MAGIC_SIZE 4
#define HEADER_SIZE 29
#define NONCE_SIZE 12
#define TAG_SIZE 16

static_assert(HEADER_SIZE + TAG_SIZE == SEAL_OVERHEAD, "nothing else is added");
static_assert(GOSSIP_PLAIN_SIZE_MAX <= SEAL_PLAIN_SIZE_MAX, "gossip leaves room for the seal");

/* Runs `in` through the cipher. Deriving the key each time costs microseconds, and saves keeping
 * state for senders that are not authenticated yet. */
static bool run_cipher(EVP_CIPHER_CTX *cipher, const struct secret *secret,
                       const struct seal_header *header, const char *head, struct bytes in,
                       char *out)
{
    const struct bytes run = {(const char *)header->sender.bytes, sizeof(header->sender)};
    const uint64_t counter = htole64(header->counter);
    uint8_t nonce[NONCE_SIZE] = {0};
    uint8_t key[SECRET_KEY_SIZE];
    int size = 0;
    memcpy(nonce, &counter, sizeof(counter));
    const bool good =
        secret_derive(secret, "datagram", run, key) &&
        EVP_CipherInit_ex(cipher, NULL, NULL, key, nonce, -1) == 1 &&
        EVP_CipherUpdate(cipher, NULL, &size, (const uint8_t *)head, HEADER_SIZE) == 1 &&
        EVP_CipherUpdate(cipher, NULL, &size, header->receiver.bytes, sizeof(header->receiver)) ==
            1 &&
        EVP_CipherUpdate(cipher, (uint8_t *)out, &size, (const uint8_t *)in.data, (int)in.size) ==
            1;
    OPENSSL_cleanse(key, sizeof(key));
    return good;
}

bool seal_encrypt(const struct secret *secret, const struct seal_header *header, struct bytes plain,
                  char out[GOSSIP_DATAGRAM_SIZE_MAX])
{
    assert(plain.size <= SEAL_PLAIN_SIZE_MAX);
    const uint64_t counter = htole64(header->counter);
    char *at = mempcpy(out, SEAL_MAGIC, MAGIC_SIZE);
    *at++ = (char)header->kind;
    at = mempcpy(at, &header->sender, sizeof(header->sender));
    at = mempcpy(at, &counter, sizeof(counter));
    uint8_t *tag = (uint8_t *)at + plain.size;
    int size = 0;
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    const bool good = cipher != NULL &&
                      EVP_EncryptInit_ex(cipher, EVP_aes_256_gcm(), NULL, NULL, NULL) == 1 &&
                      run_cipher(cipher, secret, header, out, plain, at) &&
                      EVP_EncryptFinal_ex(cipher, tag, &size) == 1 &&
                      EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_GET_TAG, TAG_SIZE, tag) == 1;
    EVP_CIPHER_CTX_free(cipher);
    return good;
}

bool seal_has_magic(struct bytes datagram)
{
    return datagram.size >= MAGIC_SIZE && memcmp(datagram.data, SEAL_MAGIC, MAGIC_SIZE) == 0;
}

bool seal_read_header(struct seal_header *out, struct bytes datagram)
{
    if (!seal_has_magic(datagram) || datagram.size <= SEAL_OVERHEAD ||
        datagram.size > GOSSIP_DATAGRAM_SIZE_MAX) {
        return false;
    }
    struct reader reader;
    reader_init(&reader, (struct bytes){datagram.data + MAGIC_SIZE, HEADER_SIZE - MAGIC_SIZE});
    *out = (struct seal_header){.kind = (enum seal_kind)read_u8(&reader)};
    read_raw(&reader, &out->sender, sizeof(out->sender));
    out->counter = read_u64(&reader);
    return out->kind >= SEAL_DATA && out->kind <= SEAL_WELCOME;
}

bool seal_decrypt(const struct secret *secret, const struct seal_header *header,
                  struct bytes datagram, char out[SEAL_PLAIN_SIZE_MAX])
{
    const struct bytes body = {datagram.data + HEADER_SIZE, datagram.size - SEAL_OVERHEAD};
    uint8_t tag[TAG_SIZE];
    int size = 0;
    memcpy(tag, body.data + body.size, TAG_SIZE);
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    const bool good = cipher != NULL &&
                      EVP_DecryptInit_ex(cipher, EVP_aes_256_gcm(), NULL, NULL, NULL) == 1 &&
                      run_cipher(cipher, secret, header, datagram.data, body, out) &&
                      EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, TAG_SIZE, tag) == 1 &&
                      EVP_DecryptFinal_ex(cipher, tag, &size) == 1;
    EVP_CIPHER_CTX_free(cipher);
    return good;
}
