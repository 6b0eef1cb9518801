#include "client/rules/reply_reader.h"

#include "base/error.h"
#include "client/rules/hiredis_compat.h"
#include "client/rules/limits.h"
#include "client/rules/reply.h"
#include "torc/torc.h"

#include <stdlib.h>

#define CAPACITY_MIN 4 /* of an array's members and of the open arrays; a power of two */
#define VERBATIM_PREFIX_SIZE (sizeof("txt:") - 1)

struct open_array {
    redisReply *array; /* `elements` counts the members that have arrived */
    size_t count;      /* as announced */
};

/* A value without its members. */
struct token {
    int type;
    struct bytes text; /* data NULL = it has none */
    long long integer;
    size_t member_count;
    size_t size; /* of its encoding */
};

/* ---- tokens ---- */

/* 0 = no value begins so. */
static int type_of(char first)
{
    switch (first) {
    case '$': return REDIS_REPLY_STRING;
    case '*': return REDIS_REPLY_ARRAY;
    case ':': return REDIS_REPLY_INTEGER;
    case '+': return REDIS_REPLY_STATUS;
    case '-': return REDIS_REPLY_ERROR;
    case '_': return REDIS_REPLY_NIL;
    case ',': return REDIS_REPLY_DOUBLE;
    case '#': return REDIS_REPLY_BOOL;
    case '%': return REDIS_REPLY_MAP;
    case '~': return REDIS_REPLY_SET;
    case '>': return REDIS_REPLY_PUSH;
    case '(': return REDIS_REPLY_BIGNUM;
    case '=': return REDIS_REPLY_VERB;
    default: return 0;
    }
}

/* The first "\r\n" behind the first byte. NULL: there is none. */
static const char *find_line_end(struct bytes in)
{
    for (size_t i = 1; i + 1 < in.size; i++) {
        if (in.data[i] == '\r' && in.data[i + 1] == '\n') {
            return in.data + i;
        }
    }
    return NULL;
}

static bool read_integer(struct bytes text, long long *out)
{
    const bool negative = text.size > 1 && text.data[0] == '-';
    long long number = 0;
    for (size_t i = negative ? 1 : 0; i < text.size; i++) {
        const int digit = text.data[i] - '0';
        if (digit < 0 || digit > 9 || __builtin_mul_overflow(number, 10, &number) ||
            __builtin_add_overflow(number, negative ? -digit : digit, &number)) {
            return false;
        }
    }
    *out = number;
    return text.size > 0;
}

/* Reads the `size` bytes that follow the token's line. */
static int read_bulk(struct token *token, struct bytes in, size_t size)
{
    const char *text = in.data + token->size;
    const size_t prefix_size = token->type == REDIS_REPLY_VERB ? VERBATIM_PREFIX_SIZE : 0;
    if (in.size - token->size < size + 2) {
        return TORC_EAGAIN;
    }
    if (size < prefix_size || memcmp(text + size, "\r\n", 2) != 0) {
        return TORC_EPROTOCOL;
    }
    token->text = (struct bytes){text + prefix_size, size - prefix_size};
    token->size += size + 2;
    return TORC_OK;
}

/* Reads a token whose line gives the number of its bytes or members. */
static int read_sized(struct token *token, struct bytes in, struct bytes line)
{
    long long number;
    if (!read_integer(line, &number) || number < -1) {
        return TORC_EPROTOCOL;
    }
    if (number == -1) {
        token->type = REDIS_REPLY_NIL;
        return TORC_OK;
    }
    if (token->type == REDIS_REPLY_STRING || token->type == REDIS_REPLY_VERB) {
        return read_bulk(token, in, (size_t)number);
    }
    if (number > UINT32_MAX) {
        return TORC_EPROTOCOL;
    }
    token->member_count = (size_t)number * (token->type == REDIS_REPLY_MAP ? 2 : 1);
    return TORC_OK;
}

/* `in` is not empty. 0, TORC_EPROTOCOL, or TORC_EAGAIN: more bytes are needed. */
static int read_token(struct token *token, struct bytes in)
{
    *token = (struct token){.type = type_of(in.data[0])};
    if (token->type == 0) {
        return TORC_EPROTOCOL;
    }
    const char *end = find_line_end(in);
    if (end == NULL) {
        return TORC_EAGAIN;
    }
    const struct bytes line = {in.data + 1, (size_t)(end - in.data) - 1};
    token->size = 1 + line.size + 2;
    switch (token->type) {
    case REDIS_REPLY_STATUS:
    case REDIS_REPLY_ERROR:
    case REDIS_REPLY_DOUBLE:
    case REDIS_REPLY_BIGNUM: token->text = line; return TORC_OK;
    case REDIS_REPLY_BOOL: token->integer = bytes_equal(line, BYTES_LITERAL("t")); return TORC_OK;
    case REDIS_REPLY_NIL: return line.size == 0 ? TORC_OK : TORC_EPROTOCOL;
    case REDIS_REPLY_INTEGER: return read_integer(line, &token->integer) ? TORC_OK : TORC_EPROTOCOL;
    default: return read_sized(token, in, line);
    }
}

/* ---- replies ---- */

/* NULL without memory. */
static redisReply *create_value(const struct token *token)
{
    redisReply *value = reply_create(token->type, token->text);
    if (value == NULL) {
        return NULL;
    }
    value->integer = token->integer;
#if HIREDIS_HAS_RESP3
    if (token->type == REDIS_REPLY_DOUBLE) {
        value->dval = strtod(value->str, NULL);
    } else if (token->type == REDIS_REPLY_VERB) {
        memcpy(value->vtype, token->text.data - VERBATIM_PREFIX_SIZE, VERBATIM_PREFIX_SIZE - 1);
    }
#endif
    return value;
}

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

static int open_array(struct reply_reader *reader, redisReply *array, size_t count)
{
    if (reader->depth == reader->capacity) {
        const size_t capacity = reader->capacity == 0 ? CAPACITY_MIN : 2 * reader->capacity;
        struct open_array *open = realloc(reader->open, capacity * sizeof(*open));
        if (open == NULL) {
            return TORC_ENOMEM;
        }
        reader->open = open;
        reader->capacity = capacity;
    }
    reader->open[reader->depth++] = (struct open_array){array, count};
    return TORC_OK;
}

static bool is_full(const struct open_array *open)
{
    return open->array->elements == open->count;
}

/* Adds the token to the reply that is being built. 0 or TORC_ENOMEM. */
static int add_token(struct reply_reader *reader, struct token token)
{
    if (reader->skip_count > 0) {
        reader->skip_count = reader->skip_count - 1 + token.member_count;
        return TORC_OK;
    }
    if (token.member_count > 0 && reader->depth == REPLY_DEPTH_MAX) {
        reader->skip_count = token.member_count;
        token = (struct token){.type = REDIS_REPLY_ERROR,
                               .text = BYTES_LITERAL("ERR the reply is nested too deeply")};
    }
    redisReply *value = create_value(&token);
    if (value == NULL) {
        return TORC_ENOMEM;
    }
    if (reader->depth == 0) {
        reader->reply = value;
    } else if (append_member(reader->open[reader->depth - 1].array, value) != TORC_OK) {
        torc_reply_free(value);
        return TORC_ENOMEM;
    }
    if (token.member_count > 0) {
        return open_array(reader, value, token.member_count);
    }
    while (reader->depth > 0 && is_full(&reader->open[reader->depth - 1])) {
        reader->depth--;
    }
    return TORC_OK;
}

int reply_reader_next(struct reply_reader *reader, redisReply **out)
{
    *out = NULL;
    if (reader->in.failed) {
        return TORC_ENOMEM;
    }
    while (*out == NULL && buf_size(&reader->in) > 0) {
        struct token token;
        int result = read_token(&token, buf_bytes(&reader->in));
        if (result == TORC_OK) {
            result = add_token(reader, token);
        }
        if (result != TORC_OK) {
            return result == TORC_EAGAIN ? TORC_OK : result;
        }
        buf_consume(&reader->in, token.size);
        if (reader->depth == 0 && reader->skip_count == 0) {
            *out = reader->reply;
            reader->reply = NULL;
        }
    }
    buf_trim(&reader->in, RECEIVE_KEPT_SIZE);
    return TORC_OK;
}

void reply_reader_deinit(struct reply_reader *reader)
{
    buf_deinit(&reader->in);
    torc_reply_free(reader->reply);
    free(reader->open);
    *reader = (struct reply_reader){0};
}
