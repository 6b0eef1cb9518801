/* Script objects: a Lua script that is sent by its SHA-1, and whole only where that is unknown. */
#include "torc/torc.h"

#include "base/error.h"
#include "client/api/helper.h"
#include "client/api/last_error.h"
#include "client/api/submit.h"
#include "client/engine/clock.h"
#include "client/rules/reply.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>

#define KEYS_AT 3 /* EVALSHA sha count key ... */

struct torc_script {
    char sha[2 * SHA_DIGEST_LENGTH + 1];
    size_t size;
    char text[];
};

int torc_script_create(struct torc_bytes text, struct torc_script **out)
{
    unsigned char digest[SHA_DIGEST_LENGTH];
    if (out == NULL) {
        return TORC_EINVAL;
    }
    *out = NULL;
    if (text.data == NULL) {
        return TORC_EINVAL;
    }
    if (text.size > REQUEST_BULK_SIZE_MAX) {
        return TORC_ETOOBIG;
    }
    struct torc_script *script = malloc(sizeof(*script) + text.size);
    if (script == NULL || SHA1((const unsigned char *)text.data, text.size, digest) == NULL) {
        free(script);
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < sizeof(digest); i++) {
        (void)snprintf(script->sha + 2 * i, 3, "%02x", digest[i]);
    }
    script->size = text.size;
    memcpy(script->text, text.data, text.size);
    *out = script;
    return TORC_OK;
}

void torc_script_destroy(struct torc_script *script)
{
    free(script);
}

/* Fills in the first two arguments, and runs the command. */
static redisReply *run(struct torc *handle, const struct torc_script *script, struct bytes *argv,
                       size_t argc)
{
    const uint64_t until_ms = clock_now_ms() + handle->options.timeout_ms;
    redisReply *reply = NULL;
    argv[0] = BYTES_LITERAL("EVALSHA");
    argv[1] = bytes_of(script->sha);
    /* After an unanswered attempt, NOSCRIPT comes as an error: call_report_maybe_executed. */
    if (submit_bytes(handle, argv, argc, &reply) != TORC_OK ||
        !reply_is_error(reply, "NOSCRIPT No matching script")) {
        return reply;
    }
    torc_reply_free(reply);
    /* EVAL also loads the script, at just the node that lacks it. */
    argv[0] = BYTES_LITERAL("EVAL");
    argv[1] = (struct bytes){script->text, script->size};
    return helper_run_until(handle, until_ms, argv, argc, &reply) == TORC_OK ? reply : NULL;
}

redisReply *torc_script_run(struct torc *handle, const struct torc_script *script,
                            const struct torc_bytes *keys, size_t key_count,
                            const struct torc_bytes *arguments, size_t argument_count)
{
    if (helper_begin(handle, script != NULL) != TORC_OK) {
        return NULL;
    }
    char count[24];
    ON_EXIT(arguments_deinit) struct arguments words = {0};
    redisReply *reply = NULL;
    if (key_count > LIBTORC_ARGUMENTS_MAX || argument_count > LIBTORC_ARGUMENTS_MAX) {
        (void)helper_fail(handle, TORC_ETOOBIG, "EVALSHA");
    } else if (arguments_resize(&words, KEYS_AT + key_count + argument_count) != TORC_OK) {
        (void)last_error_plain(handle, TORC_ENOMEM);
    } else if (!helper_convert(words.items + KEYS_AT, keys, key_count) ||
               !helper_convert(words.items + KEYS_AT + key_count, arguments, argument_count)) {
        (void)last_error_set(handle, TORC_EINVAL, "EVALSHA: a key or an argument is NULL");
    } else {
        (void)snprintf(count, sizeof(count), "%zu", key_count);
        words.items[KEYS_AT - 1] = bytes_of(count);
        reply = run(handle, script, words.items, words.count);
    }
    return reply;
}
