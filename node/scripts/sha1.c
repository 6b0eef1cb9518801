/* OpenSSL 3 deprecates SHA1_Init, but only these functions cannot fail: SHA1() allocates, and needs
 * a provider that offers SHA-1. It also takes three times the instructions for a short script. */
#define OPENSSL_API_COMPAT 10101

#include "node/scripts/sha1.h"

#include <openssl/sha.h>

void sha1_text(struct bytes data, char out[SHA1_TEXT_SIZE])
{
    SHA_CTX state;
    unsigned char digest[SHA_DIGEST_LENGTH];
    SHA1_Init(&state);
    SHA1_Update(&state, data.data, data.size);
    SHA1_Final(digest, &state);
    for (size_t i = 0; i < sizeof(digest); i++) {
        out[2 * i] = "0123456789abcdef"[digest[i] >> 4];
        out[2 * i + 1] = "0123456789abcdef"[digest[i] & 15];
    }
}
