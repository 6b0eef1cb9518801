#include "client/rules/reply_builder.h"

#include "base/error.h"
#include "client/rules/hiredis_compat.h"
#include "client/rules/limits.h"
#include "client/rules/reply.h"
#include "torc/torc.h"

#include <stdlib.h>

#define CAPACITY_MIN 4 /* of an array's members and of the open arrays; a power of two */
/* Of hiredis 0.14; later ones have no limit, but grow with the depth. */
#define READER_DEPTH_MAX 8
#define NO_TEXT ((struct bytes){NULL, 0})

struct open_array {
    redisReply *array; /* `elements` counts the members that have arrived */
    size_t count;      /* as announced */
};

static redisReader *create_reader(struct reply_builder *builder);

/* ---- the tree ---- */

/* The array takes the member over on success. Its room doubles whenever it is full. */
static int append_member(redisReply *array, redisReply *member)
{
    const size_t count = array->elements;
    if (count == 0 || (count >= CAPACITY_MIN && (count & (count - 1)) == 0)) {
        const size_t capacity = count == 0 ? CAPACITY_MIN : 2 * count;
        redisReply **element = realloc(array->element, capacity * sizeof(redisReply *));
        if (element == NULL) {
            return TORC_ENOMEM;
        }
        array->element = element;
    }
    array->element[array->elements++] = member;
    return TORC_OK;
}

static int open_array(struct reply_builder *builder, redisReply *array, size_t count)
{
    if (builder->depth == builder->capacity) {
        const size_t capacity = builder->capacity == 0 ? CAPACITY_MIN : 2 * builder->capacity;
        struct open_array *open = realloc(builder->open, capacity * sizeof(*open));
        if (open == NULL) {
            return TORC_ENOMEM;
        }
        builder->open = open;
        builder->capacity = capacity;
    }
    builder->open[builder->depth++] = (struct open_array){array, count};
    return TORC_OK;
}

static bool is_full(const struct open_array *open)
{
    return open->array->elements == open->count;
}

/* Takes the next value over, which is NULL without memory. Returns what the reader expects of its
 * callbacks: NULL to stop it, or else any pointer. */
static inline void *add(struct reply_builder *builder, redisReply *value, size_t member_count)
{
    if (value == NULL) {
        return NULL;
    }
    if (builder->skip_count > 0) {
        builder->skip_count = builder->skip_count - 1 + member_count;
        torc_reply_free(value);
        return builder;
    }
    if (builder->depth == 0) {
        builder->reply = value;
    } else if (append_member(builder->open[builder->depth - 1].array, value) != TORC_OK) {
        torc_reply_free(value);
        return NULL;
    }
    if (member_count > 0) {
        return open_array(builder, value, member_count) == TORC_OK ? builder : NULL;
    }
    while (builder->depth > 0 && is_full(&builder->open[builder->depth - 1])) {
        builder->depth--;
    }
    return builder;
}

static void *add_array(struct reply_builder *builder, int type, size_t count)
{
    if (count == 0 || builder->depth < REPLY_DEPTH_MAX || builder->skip_count > 0) {
        return add(builder, reply_create(type, NO_TEXT), count);
    }
    const struct bytes text = BYTES_LITERAL("ERR the reply is nested too deeply");
    void *added = add(builder, reply_create(REDIS_REPLY_ERROR, text), 0);
    builder->skip_count = count;
    return added;
}

static void *add_integer(struct reply_builder *builder, int type, long long integer)
{
    redisReply *value = reply_create(type, NO_TEXT);
    if (value != NULL) {
        value->integer = integer;
    }
    return add(builder, value, 0);
}

/* ---- callbacks of the reader ---- */

static void *create_string(const redisReadTask *task, char *text, size_t size)
{
#if HIREDIS_HAS_RESP3
    if (task->type == REDIS_REPLY_VERB && size >= 4) { /* "txt:" */
        redisReply *value = reply_create(task->type, (struct bytes){text + 4, size - 4});
        if (value != NULL) {
            memcpy(value->vtype, text, 3);
        }
        return add(task->privdata, value, 0);
    }
#endif
    return add(task->privdata, reply_create(task->type, (struct bytes){text, size}), 0);
}

static void *create_array(const redisReadTask *task, hiredis_count count)
{
    struct reply_builder *builder = task->privdata;
    void *added = add_array(builder, task->type, (size_t)count);
    unsigned depth = 1;
    for (const redisReadTask *outer = task->parent; outer != NULL; outer = outer->parent) {
        depth++;
    }
    if (added == NULL || count == 0 || depth < READER_DEPTH_MAX) {
        return added;
    }
    /* A stopped reader drops its unparsed bytes, so they are handed over first. */
    const redisReader *reader = builder->reader;
    builder->successor = create_reader(builder);
    if (builder->successor != NULL) {
        /* Without memory, its next redisReaderGetReply fails. */
        (void)redisReaderFeed(builder->successor, reader->buf + reader->pos,
                              reader->len - reader->pos);
    }
    return NULL;
}

static void *create_integer(const redisReadTask *task, long long value)
{
    return add_integer(task->privdata, REDIS_REPLY_INTEGER, value);
}

static void *create_nil(const redisReadTask *task)
{
    /* task->type may be another type. */
    return add(task->privdata, reply_create(REDIS_REPLY_NIL, NO_TEXT), 0);
}

#if HIREDIS_HAS_RESP3
static void *create_double(const redisReadTask *task, double number, char *text, size_t size)
{
    redisReply *value = reply_create(REDIS_REPLY_DOUBLE, (struct bytes){text, size});
    if (value != NULL) {
        value->dval = number;
    }
    return add(task->privdata, value, 0);
}

static void *create_bool(const redisReadTask *task, int value)
{
    return add_integer(task->privdata, REDIS_REPLY_BOOL, value != 0);
}
#endif

static redisReader *create_reader(struct reply_builder *builder)
{
    /* The reader does not write to it, although the parameter is not const. There is no freeObject,
     * since the builder owns all values. */
    static const redisReplyObjectFunctions functions = {
        .createString = create_string,
        .createArray = create_array,
        .createInteger = create_integer,
        .createNil = create_nil,
#if HIREDIS_HAS_RESP3
        .createDouble = create_double,
        .createBool = create_bool,
#endif
    };
    redisReader *reader = redisReaderCreateWithFunctions((redisReplyObjectFunctions *)&functions);
    if (reader != NULL) {
        reader->privdata = builder;
    }
    return reader;
}

/* ---- the builder ---- */

struct reply_builder *reply_builder_create(void)
{
    struct reply_builder *builder = calloc(1, sizeof(*builder));
    if (builder == NULL) {
        return NULL;
    }
    builder->reader = create_reader(builder);
    if (builder->reader == NULL) {
        free(builder);
        return NULL;
    }
    return builder;
}

void reply_builder_destroy(struct reply_builder *builder)
{
    if (builder != NULL) {
        redisReaderFree(builder->reader);
        torc_reply_free(builder->reply);
        free(builder->open);
        free(builder);
    }
}

int reply_builder_next(struct reply_builder *builder, redisReply **out)
{
    *out = NULL;
    do {
        void *parsed = NULL;
        const int status = redisReaderGetReply(builder->reader, &parsed);
        if (builder->successor != NULL) {
            redisReaderFree(builder->reader);
            builder->reader = builder->successor;
            builder->successor = NULL;
        } else if (status != REDIS_OK) {
            return builder->reader->err == REDIS_ERR_OOM ? TORC_ENOMEM : TORC_EPROTOCOL;
        } else if (parsed == NULL) {
            return TORC_OK;
        }
    } while (builder->depth > 0 || builder->skip_count > 0);
    *out = builder->reply;
    builder->reply = NULL;
    return TORC_OK;
}
