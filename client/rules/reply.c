#include "client/rules/reply.h"

#include "torc/torc.h"

#include <stdlib.h>

void torc_reply_free(redisReply *reply)
{
    if (reply == NULL) {
        return;
    }
    for (size_t i = 0; i < reply->elements; i++) {
        torc_reply_free(reply->element[i]); /* REPLY_DEPTH_MAX deep at most */
    }
    free(reply->element);
    free(reply->str);
    free(reply);
}

redisReply *reply_create(int type, struct bytes text)
{
    /* Not calloc, which glibc does not serve from its thread cache. */
    redisReply *reply = malloc(sizeof(*reply));
    if (reply == NULL) {
        return NULL;
    }
    *reply = (redisReply){.type = type};
    if (text.data == NULL) {
        return reply;
    }
    reply->str = malloc(text.size + 1);
    if (reply->str == NULL) {
        free(reply);
        return NULL;
    }
    memcpy(reply->str, text.data, text.size);
    reply->str[text.size] = '\0';
    reply->len = text.size;
    return reply;
}

redisReply *torc_reply_string(struct torc_bytes value)
{
    return reply_create(value.data == NULL ? REDIS_REPLY_NIL : REDIS_REPLY_STRING,
                        (struct bytes){value.data, value.size});
}

struct bytes reply_bytes(const redisReply *reply)
{
    return reply == NULL || reply->str == NULL ? (struct bytes){NULL, 0}
                                               : (struct bytes){reply->str, reply->len};
}

const redisReply *reply_field(const redisReply *map, const char *name)
{
    for (size_t i = 0; i + 1 < map->elements; i += 2) {
        if (bytes_equal(reply_bytes(map->element[i]), bytes_of(name))) {
            return map->element[i + 1];
        }
    }
    return NULL;
}

bool reply_is_error(const redisReply *reply, const char *beginning)
{
    return reply->type == REDIS_REPLY_ERROR &&
           strncmp(reply->str, beginning, strlen(beginning)) == 0;
}
