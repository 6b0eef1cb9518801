#include "client/rules/key_spec.h"

#include "client/rules/reply.h"

#include <assert.h>
#include <ctype.h>

/* The fields of one of a specification's two parts. NULL unless that part has this type. */
static const redisReply *find_part(const redisReply *spec, const char *name, const char *type)
{
    const redisReply *part = reply_field(spec, name);
    if (part == NULL || !bytes_equal(reply_bytes(reply_field(part, "type")), bytes_of(type))) {
        return NULL;
    }
    return reply_field(part, "spec");
}

static bool read_number(int32_t *out, const redisReply *fields, const char *name, int32_t least)
{
    const redisReply *number = reply_field(fields, name);
    if (number == NULL || number->type != REDIS_REPLY_INTEGER || number->integer < least ||
        number->integer > INT32_MAX) {
        return false;
    }
    *out = (int32_t)number->integer;
    return true;
}

static bool read_beginning(struct key_spec *out, const redisReply *spec)
{
    const redisReply *fields = find_part(spec, "begin_search", "index");
    if (fields != NULL) {
        return read_number(&out->start, fields, "index", 1);
    }
    fields = find_part(spec, "begin_search", "keyword");
    if (fields == NULL) {
        return false;
    }
    const struct bytes keyword = reply_bytes(reply_field(fields, "keyword"));
    if (keyword.size == 0 || keyword.size > KEYWORD_SIZE_MAX) {
        return false;
    }
    for (size_t i = 0; i < keyword.size; i++) {
        out->keyword[i] = (char)tolower((unsigned char)keyword.data[i]);
    }
    /* Only MIGRATE searches backwards. It finds its node by MOVED instead. */
    return read_number(&out->start, fields, "startfrom", 1);
}

bool key_spec_read(struct key_spec *out, const redisReply *reply)
{
    *out = (struct key_spec){0};
    if (!read_beginning(out, reply)) {
        return false;
    }
    const redisReply *fields = find_part(reply, "find_keys", "range");
    if (fields != NULL) {
        return read_number(&out->last, fields, "lastkey", INT32_MIN) &&
               read_number(&out->step, fields, "keystep", 1) &&
               read_number(&out->divisor, fields, "limit", 0);
    }
    fields = find_part(reply, "find_keys", "keynum");
    out->is_counted = true;
    return fields != NULL && read_number(&out->count_at, fields, "keynumidx", 0) &&
           read_number(&out->first, fields, "firstkey", 0) &&
           read_number(&out->step, fields, "keystep", 1);
}

/* 0 unless the text is a number up to `most`. */
static size_t read_count(struct bytes text, size_t most)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size && count <= most; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') {
            return 0;
        }
        count = 10 * count + (size_t)(text.data[i] - '0');
    }
    return count <= most ? count : 0;
}

struct key_range key_spec_find(const struct key_spec *spec, const struct bytes *argv, size_t argc)
{
    assert(spec->step > 0);
    size_t begin = (size_t)spec->start;
    if (spec->keyword[0] != '\0') {
        while (begin < argc && !bytes_equal_nocase(argv[begin], spec->keyword)) {
            begin++;
        }
        begin++;
    }
    struct key_range range = {.first = begin + (size_t)spec->first, .step = (size_t)spec->step};
    const size_t count_at = begin + (size_t)spec->count_at;
    if (range.first >= argc || count_at >= argc) {
        return range;
    }
    const size_t left = argc - range.first;
    size_t length;
    if (spec->is_counted) {
        length = read_count(argv[count_at], left) * range.step;
    } else if (spec->last >= 0) {
        length = (size_t)spec->last + 1;
    } else if (spec->divisor > 1) {
        length = left / (size_t)spec->divisor;
    } else {
        const size_t behind_keys = (size_t)(-1 - spec->last);
        length = left > behind_keys ? left - behind_keys : 0;
    }
    range.end = range.first + (length < left ? length : left);
    return range;
}
