#include "node/security/secret.h"

#include "base/text.h"

#include <assert.h>
#include <openssl/hmac.h>
#include <string.h>

#define TEXT_SIZE_MIN 16
#define ADVICE "; make one with 'openssl rand -hex 32'"

static const char salt[] = "torc cluster secret";

/* HKDF-Expand, of which one block is needed. */
bool secret_derive(const struct secret *secret, const char *label, struct bytes context,
                   uint8_t out[SECRET_KEY_SIZE])
{
    uint8_t info[64];
    const size_t size = strlen(label) + context.size + 1;
    assert(size <= sizeof(info));
    memcpy(mempcpy(info, label, strlen(label)), context.data, context.size);
    info[size - 1] = 1;
    return HMAC(EVP_sha256(), secret->key, SECRET_KEY_SIZE, info, size, out, NULL) != NULL;
}

static const char *add_secret(struct secrets *secrets, struct bytes line)
{
    for (size_t i = 0; i < line.size; i++) {
        if (line.data[i] < ' ' || line.data[i] > '~') {
            return "a secret must be printable ASCII, but a line has a letter beyond it or an "
                   "invisible character" ADVICE;
        }
    }
    if (line.data[0] == '#') { /* a comment would become a secret that anybody can guess */
        return "a line begins with '#', but the file cannot have comments";
    }
    if (line.size < TEXT_SIZE_MIN) {
        return "a secret must have at least 16 characters" ADVICE;
    }
    if (secrets->count == SECRETS_MAX) {
        return "it has more than two lines";
    }
    struct secret *secret = &secrets->items[secrets->count++];
    uint8_t id[SECRET_KEY_SIZE];
    if (HMAC(EVP_sha256(), salt, sizeof(salt) - 1, (const uint8_t *)line.data, line.size,
             secret->key, NULL) == NULL ||
        !secret_derive(secret, "id", BYTES_LITERAL(""), id)) {
        return "out of memory";
    }
    memcpy(secret->id, id, SECRET_ID_SIZE);
    return NULL;
}

const char *secrets_parse(struct secrets *out, struct bytes text)
{
    *out = (struct secrets){0};
    while (text.size > 0) {
        const struct bytes line = text_trim(text_take_line(&text));
        const char *error = line.size == 0 ? NULL : add_secret(out, line);
        if (error != NULL) {
            return error;
        }
    }
    return out->count == 0 ? "it holds no secret" ADVICE : NULL;
}

const struct secret *secrets_find(const struct secrets *secrets, const uint8_t id[SECRET_ID_SIZE])
{
    for (size_t i = 0; i < secrets->count; i++) {
        if (memcmp(secrets->items[i].id, id, SECRET_ID_SIZE) == 0) {
            return &secrets->items[i];
        }
    }
    return NULL;
}
