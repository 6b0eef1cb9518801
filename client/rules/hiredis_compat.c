#include "client/rules/hiredis_compat.h"

#include "base/error.h"

#include <stdbool.h>

/* Uses only functions, and reads only bytes that a reply of every version has. */
static int check_reply(redisReader *reader)
{
    static const char text[] = "+seven b\r\n";
    void *parsed = NULL;
    if (redisReaderFeed(reader, text, sizeof(text) - 1) != REDIS_OK ||
        redisReaderGetReply(reader, &parsed) != REDIS_OK || parsed == NULL) {
        return TORC_ENOMEM;
    }
    const redisReply *reply = parsed;
    const bool fits = reply->type == REDIS_REPLY_STATUS && reply->len == sizeof("seven b") - 1;
    freeReplyObject(parsed);
    return fits ? TORC_OK : TORC_EVERSION;
}

/* `fn` is the last field but one, so it moves if any other field changes. */
static int check_reader(void)
{
    redisReplyObjectFunctions functions = {0};
    redisReader *reader = redisReaderCreateWithFunctions(&functions);
    if (reader == NULL) {
        return TORC_ENOMEM;
    }
    const bool fits = reader->fn == &functions;
    redisReaderFree(reader);
    return fits ? TORC_OK : TORC_EVERSION;
}

int hiredis_check(void)
{
    redisReader *reader = redisReaderCreate();
    if (reader == NULL) {
        return TORC_ENOMEM;
    }
    const int result = check_reply(reader);
    redisReaderFree(reader);
    return result == TORC_OK ? check_reader() : result;
}
