/* The library `cjson`. Source: its manual
 * (https://www.kyne.com.au/~mark/software/lua-cjson-manual.html) and what Redis 7.0 returns. */
#include "base/text.h"
#include "node/resp/number.h"
#include "node/scripts/engine_state.h"
#include "node/scripts/output.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define STACK_EACH 6 /* Lua stack slots that one level of nesting needs */

const struct json_options json_defaults = {.encode_depth_max = 1000,
                                           .decode_depth_max = 1000,
                                           .precision = 14,
                                           .sparse_ratio = 2,
                                           .sparse_safe = 10,
                                           .decode_invalid = true,
                                           .keep_buffer = true};

/* ---- encoding ---- */

static inline void put(struct output *out, const char *text)
{
    output_append(out, text, strlen(text));
}

static bool needs_escape(unsigned char c)
{
    return c < ' ' || c == 127 || c == '"' || c == '\\' || c == '/';
}

static void put_escape(struct output *out, unsigned char c)
{
    static const char names[] = "btn.fr"; /* of the characters 8 to 13 */
    if (c == '"' || c == '\\' || c == '/') {
        output_append(out, (const char[]){'\\', (char)c}, 2);
    } else if (c >= 8 && c <= 13 && c != 11) {
        output_append(out, (const char[]){'\\', names[c - 8]}, 2);
    } else {
        put(out, "\\u00");
        output_append(out, (const char[]){(char)('0' + (c >> 4)), "0123456789abcdef"[c & 15]}, 2);
    }
}

static void put_string(struct output *out, struct bytes text)
{
    size_t from = 0;
    put(out, "\"");
    for (size_t i = 0; i < text.size; i++) {
        if (needs_escape((unsigned char)text.data[i])) {
            output_append(out, text.data + from, i - from);
            put_escape(out, (unsigned char)text.data[i]);
            from = i + 1;
        }
    }
    output_append(out, text.data + from, text.size - from);
    put(out, "\"");
}

static void refuse(lua_State *lua, int type, const char *why)
{
    luaL_error(lua, "Cannot serialise %s: %s", lua_typename(lua, type), why);
}

static void put_number(struct output *out, const struct json_options *options, lua_Number number)
{
    char text[NUMBER_DOUBLE_SIZE];
    if (!isfinite(number) && options->encode_invalid == JSON_INVALID_ERROR) {
        refuse(out->lua, LUA_TNUMBER, "must not be NaN or Inf");
    }
    if (!isfinite(number) && options->encode_invalid == JSON_INVALID_NULL) {
        put(out, "null");
    } else if (isnan(number)) {
        put(out, "nan");
    } else {
        output_append(out, text, format_significant(text, number, options->precision));
    }
}

/* The length of the table on top of the stack if it is an array; -1 = it is an object. */
static int array_length(lua_State *lua, const struct json_options *options)
{
    lua_Number most = 0;
    int count = 0;
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        const lua_Number key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
        if (!(key >= 1 && key <= INT32_MAX) || floor(key) != key) {
            lua_pop(lua, 2);
            return -1;
        }
        most = key > most ? key : most;
        count++;
    }
    if (options->sparse_ratio > 0 && most > (lua_Number)count * options->sparse_ratio &&
        most > options->sparse_safe) {
        if (!options->convert_sparse) {
            refuse(lua, LUA_TTABLE, "excessively sparse array");
        }
        return -1;
    }
    return (int)most;
}

static void put_value(struct output *out, const struct json_options *options, int depth);

static void put_object(struct output *out, const struct json_options *options, int depth)
{
    lua_State *lua = out->lua;
    bool first = true;
    put(out, "{");
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        struct bytes key;
        put(out, first ? "" : ",");
        first = false;
        if (lua_type(lua, -2) == LUA_TNUMBER) {
            put(out, "\"");
            put_number(out, options, lua_tonumber(lua, -2));
            put(out, "\"");
        } else if (lua_type(lua, -2) == LUA_TSTRING) {
            key.data = lua_tolstring(lua, -2, &key.size);
            put_string(out, key);
        } else {
            refuse(lua, lua_type(lua, -2), "table key must be a number or string");
        }
        put(out, ":");
        put_value(out, options, depth);
    }
    put(out, "}");
}

static void put_table(struct output *out, const struct json_options *options, int depth)
{
    lua_State *lua = out->lua;
    if (depth > options->encode_depth_max || lua_checkstack(lua, STACK_EACH) == 0) {
        luaL_error(lua, "Cannot serialise, excessive nesting (%d)", depth);
    }
    const int length = array_length(lua, options);
    if (length <= 0) {
        put_object(out, options, depth);
        return;
    }
    put(out, "[");
    for (int i = 1; i <= length; i++) {
        put(out, i == 1 ? "" : ",");
        lua_rawgeti(lua, -1, i);
        put_value(out, options, depth);
        lua_pop(lua, 1);
    }
    put(out, "]");
}

/* Encodes the value on top of the stack. */
static void put_value(struct output *out, const struct json_options *options, int depth)
{
    lua_State *lua = out->lua;
    struct bytes text;
    engine_step(lua);
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
        text.data = lua_tolstring(lua, -1, &text.size);
        put_string(out, text);
        break;
    case LUA_TNUMBER: put_number(out, options, lua_tonumber(lua, -1)); break;
    case LUA_TBOOLEAN: put(out, lua_toboolean(lua, -1) != 0 ? "true" : "false"); break;
    case LUA_TNIL: put(out, "null"); break;
    case LUA_TTABLE: put_table(out, options, depth + 1); break;
    case LUA_TLIGHTUSERDATA:
        if (lua_touserdata(lua, -1) == NULL) {
            put(out, "null");
            break;
        }
        /* fallthrough */
    default: refuse(lua, lua_type(lua, -1), "type not supported");
    }
}

static int encode(lua_State *lua)
{
    struct output out;
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    output_init(&out, lua);
    lua_pushvalue(lua, 1);
    put_value(&out, &engine_of(lua)->json, 0);
    output_push(&out);
    return 1;
}

/* ---- decoding ---- */

struct json_reader {
    lua_State *lua;
    const struct json_options *options;
    const char *text, *at, *end; /* a zero byte is at `end` */
    int depth;
};

static void fail(const struct json_reader *reader, const char *expected, const char *found,
                 const char *at)
{
    luaL_error(reader->lua, "Expected %s but found %s at character %d", expected, found,
               (int)(at - reader->text) + 1);
}

static void skip_space(struct json_reader *reader)
{
    while (*reader->at == ' ' || *reader->at == '\t' || *reader->at == '\n' ||
           *reader->at == '\r') {
        reader->at++;
    }
}

static int hex4(const char *at)
{
    int value = 0;
    for (int i = 0; i < 4; i++) {
        const int digit = text_hex_value(at[i]);
        if (digit < 0) {
            return -1;
        }
        value = 16 * value + digit;
    }
    return value;
}

/* Reads \uXXXX or a surrogate pair, and writes UTF-8. Returns the bytes read; 0 = invalid. */
static size_t read_unicode(const char *at, struct output *out)
{
    int code = hex4(at + 2);
    size_t size = 6;
    if (code < 0 || (code & 0xfc00) == 0xdc00) {
        return 0;
    }
    if ((code & 0xfc00) == 0xd800) {
        const int low = at[6] == '\\' && at[7] == 'u' ? hex4(at + 8) : -1;
        if (low < 0 || (low & 0xfc00) != 0xdc00) {
            return 0;
        }
        code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
        size = 12;
    }
    if (code < 0x80) {
        *output_add(out, 1) = (char)code;
    } else if (code < 0x800) {
        char *to = output_add(out, 2);
        to[0] = (char)(0xc0 | code >> 6);
        to[1] = (char)(0x80 | (code & 63));
    } else if (code < 0x10000) {
        char *to = output_add(out, 3);
        to[0] = (char)(0xe0 | code >> 12);
        to[1] = (char)(0x80 | (code >> 6 & 63));
        to[2] = (char)(0x80 | (code & 63));
    } else {
        char *to = output_add(out, 4);
        to[0] = (char)(0xf0 | code >> 18);
        to[1] = (char)(0x80 | (code >> 12 & 63));
        to[2] = (char)(0x80 | (code >> 6 & 63));
        to[3] = (char)(0x80 | (code & 63));
    }
    return size;
}

/* Puts the string on the stack whose first quote stands at `at`. */
static void read_string(struct json_reader *reader, const char *expected)
{
    static const char escapes[] = "\"\\/bfnrt";
    static const char meant[] = "\"\\/\b\f\n\r\t";
    const char *from = ++reader->at;
    reader->at += strcspn(from, "\"\\");
    if (reader->at < reader->end && *reader->at == '"') {
        lua_pushlstring(reader->lua, from, (size_t)(reader->at++ - from));
        return;
    }
    struct output out;
    output_init(&out, reader->lua);
    output_append(&out, from, (size_t)(reader->at - from));
    while (reader->at < reader->end && *reader->at != '"') {
        const char *at = reader->at;
        if (*at == '\0') {
            break;
        }
        if (*at != '\\') {
            *output_add(&out, 1) = *reader->at++;
            continue;
        }
        const char *escape = at[1] == '\0' ? NULL : strchr(escapes, at[1]);
        if (escape != NULL) {
            *output_add(&out, 1) = meant[escape - escapes];
            reader->at += 2;
            continue;
        }
        const size_t size = at[1] == 'u' ? read_unicode(at, &out) : 0;
        if (size == 0) {
            fail(reader, expected,
                 at[1] == 'u' ? "invalid unicode escape code" : "invalid escape code", at);
        }
        reader->at += size;
    }
    if (reader->at == reader->end || *reader->at != '"') {
        fail(reader, expected, "unexpected end of string", reader->at);
    }
    reader->at++;
    output_push(&out);
    lua_replace(reader->lua, out.place);
}

static inline bool take_word(struct json_reader *reader, const char *word)
{
    const size_t size = strlen(word);
    if ((size_t)(reader->end - reader->at) < size || memcmp(reader->at, word, size) != 0) {
        return false;
    }
    reader->at += size;
    return true;
}

/* True for numbers that JSON lacks: inf, nan, hexadecimal, or with a leading zero. */
static bool is_invalid_number(const char *at)
{
    at += *at == '+' || *at == '-';
    return (*at == '0' &&
            (tolower((unsigned char)at[1]) == 'x' || isdigit((unsigned char)at[1]))) ||
           strncasecmp(at, "inf", 3) == 0 || strncasecmp(at, "nan", 3) == 0;
}

static bool begins_number(const char *at)
{
    return (*at >= '0' && *at <= '9') || *at == '-' || *at == '+' || is_invalid_number(at);
}

static const char *name_token(const struct json_reader *reader)
{
    if (reader->at == reader->end) {
        return "T_END";
    }
    switch (*reader->at) {
    case '{': return "T_OBJ_BEGIN";
    case '}': return "T_OBJ_END";
    case '[': return "T_ARR_BEGIN";
    case ']': return "T_ARR_END";
    case ':': return "T_COLON";
    case ',': return "T_COMMA";
    case '"': return "T_STRING";
    default: break;
    }
    struct json_reader ahead = *reader;
    if (take_word(&ahead, "true") || take_word(&ahead, "false")) {
        return "T_BOOLEAN";
    }
    if (take_word(&ahead, "null")) {
        return "T_NULL";
    }
    if (begins_number(reader->at)) {
        const char *end;
        (void)read_double(reader->at, &end);
        return end == reader->at ? "invalid number" : "T_NUMBER";
    }
    return "invalid token";
}

/* Raises the error for an unexpected token. A string is parsed first, so that its own error
 * wins. */
static void unexpected(struct json_reader *reader, const char *expected)
{
    if (reader->at < reader->end && *reader->at == '"') {
        const char *at = reader->at;
        read_string(reader, expected);
        reader->at = at;
    }
    fail(reader, expected, name_token(reader), reader->at);
}

static void read_value(struct json_reader *reader);

static void go_deeper(struct json_reader *reader)
{
    if (++reader->depth > reader->options->decode_depth_max ||
        lua_checkstack(reader->lua, STACK_EACH) == 0) {
        luaL_error(reader->lua, "Found too many nested data structures (%d) at character %d",
                   reader->depth, (int)(reader->at - reader->text) + 1);
    }
    reader->at++;
    skip_space(reader);
}

static bool at_char(const struct json_reader *reader, char c)
{
    return reader->at < reader->end && *reader->at == c;
}

static void read_object(struct json_reader *reader)
{
    go_deeper(reader);
    lua_newtable(reader->lua);
    while (!at_char(reader, '}')) {
        if (!at_char(reader, '"')) {
            unexpected(reader, "object key string");
        }
        read_string(reader, "object key string");
        skip_space(reader);
        if (!at_char(reader, ':')) {
            unexpected(reader, "colon");
        }
        reader->at++;
        read_value(reader);
        lua_rawset(reader->lua, -3);
        skip_space(reader);
        if (at_char(reader, '}')) {
            break;
        }
        if (!at_char(reader, ',')) {
            unexpected(reader, "comma or object end");
        }
        reader->at++;
        skip_space(reader);
        if (at_char(reader, '}')) {
            unexpected(reader, "object key string");
        }
    }
    reader->at++;
    reader->depth--;
}

static void read_array(struct json_reader *reader)
{
    go_deeper(reader);
    lua_newtable(reader->lua);
    for (int i = 1; !at_char(reader, ']'); i++) {
        read_value(reader);
        lua_rawseti(reader->lua, -2, i);
        skip_space(reader);
        if (at_char(reader, ']')) {
            break;
        }
        if (!at_char(reader, ',')) {
            unexpected(reader, "comma or array end");
        }
        reader->at++;
        skip_space(reader);
        if (at_char(reader, ']')) {
            unexpected(reader, "value");
        }
    }
    reader->at++;
    reader->depth--;
}

static void read_number(struct json_reader *reader)
{
    const char *end = reader->at;
    const double number = begins_number(reader->at) ? read_double(reader->at, &end) : 0;
    if (end == reader->at) {
        unexpected(reader, "value");
    }
    if (!reader->options->decode_invalid && is_invalid_number(reader->at)) {
        fail(reader, "value", "invalid number", reader->at);
    }
    lua_pushnumber(reader->lua, number);
    reader->at = end;
}

static void read_value(struct json_reader *reader)
{
    engine_work(reader->lua, WORK_OF_STEP);
    skip_space(reader);
    if (at_char(reader, '"')) {
        read_string(reader, "value");
    } else if (at_char(reader, '{')) {
        read_object(reader);
    } else if (at_char(reader, '[')) {
        read_array(reader);
    } else if (take_word(reader, "true")) {
        lua_pushboolean(reader->lua, 1);
    } else if (take_word(reader, "false")) {
        lua_pushboolean(reader->lua, 0);
    } else if (take_word(reader, "null")) {
        lua_pushlightuserdata(reader->lua, NULL);
    } else {
        read_number(reader);
    }
}

/* A zero byte ends the text, as in Redis. */
static int decode(lua_State *lua)
{
    struct bytes text;
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    text.data = luaL_checklstring(lua, 1, &text.size);
    struct json_reader reader = {.lua = lua,
                                 .options = &engine_of(lua)->json,
                                 .text = text.data,
                                 .at = text.data,
                                 .end = text.data + strlen(text.data)};
    if (text.size >= 2 && (text.data[0] == '\0' || text.data[1] == '\0')) {
        return luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
    }
    read_value(&reader);
    skip_space(&reader);
    if (reader.at != reader.end) {
        unexpected(&reader, "the end");
    }
    engine_work(lua, text.size);
    return 1;
}

/* ---- options ---- */

static void option_number(lua_State *lua, int index, int *option, int low, int high)
{
    if (!lua_isnoneornil(lua, index)) {
        const lua_Integer value = luaL_checkinteger(lua, index);
        if (value < low || value > high) {
            luaL_argerror(lua, index,
                          lua_pushfstring(lua, "expected integer between %d and %d", low, high));
        }
        *option = (int)value;
    }
    lua_pushinteger(lua, *option);
}

static void option_flag(lua_State *lua, int index, bool *option)
{
    if (!lua_isnoneornil(lua, index)) {
        luaL_checktype(lua, index, LUA_TBOOLEAN);
        *option = lua_toboolean(lua, index) != 0;
    }
    lua_pushboolean(lua, *option);
}

static int encode_sparse_array(lua_State *lua)
{
    struct json_options *options = &engine_of(lua)->json;
    lua_settop(lua, 3);
    option_flag(lua, 1, &options->convert_sparse);
    option_number(lua, 2, &options->sparse_ratio, 0, INT32_MAX);
    option_number(lua, 3, &options->sparse_safe, 0, INT32_MAX);
    return 3;
}

static int encode_max_depth(lua_State *lua)
{
    option_number(lua, 1, &engine_of(lua)->json.encode_depth_max, 1, INT32_MAX);
    return 1;
}

static int decode_max_depth(lua_State *lua)
{
    option_number(lua, 1, &engine_of(lua)->json.decode_depth_max, 1, INT32_MAX);
    return 1;
}

static int encode_number_precision(lua_State *lua)
{
    option_number(lua, 1, &engine_of(lua)->json.precision, 1, 14);
    return 1;
}

static int encode_keep_buffer(lua_State *lua)
{
    option_flag(lua, 1, &engine_of(lua)->json.keep_buffer);
    return 1;
}

static int decode_invalid_numbers(lua_State *lua)
{
    option_flag(lua, 1, &engine_of(lua)->json.decode_invalid);
    return 1;
}

static int encode_invalid_numbers(lua_State *lua)
{
    static const char *const names[] = {"off", "on", "null", NULL};
    enum json_invalid *option = &engine_of(lua)->json.encode_invalid;
    if (lua_isboolean(lua, 1)) {
        *option = lua_toboolean(lua, 1) != 0 ? JSON_INVALID_NUMBER : JSON_INVALID_ERROR;
    } else if (!lua_isnoneornil(lua, 1)) {
        *option = (enum json_invalid)luaL_checkoption(lua, 1, NULL, names);
    }
    if (*option == JSON_INVALID_NULL) {
        lua_pushliteral(lua, "null");
    } else {
        lua_pushboolean(lua, *option == JSON_INVALID_NUMBER);
    }
    return 1;
}

/* cjson.new. Each script has its own options anyway, so this returns the same table. */
static int new_library(lua_State *lua)
{
    lua_getfield(lua, LUA_GLOBALSINDEX, "cjson");
    return 1;
}

void add_cjson(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"decode", decode},
                                         {"decode_invalid_numbers", decode_invalid_numbers},
                                         {"decode_max_depth", decode_max_depth},
                                         {"encode", encode},
                                         {"encode_invalid_numbers", encode_invalid_numbers},
                                         {"encode_keep_buffer", encode_keep_buffer},
                                         {"encode_max_depth", encode_max_depth},
                                         {"encode_number_precision", encode_number_precision},
                                         {"encode_sparse_array", encode_sparse_array},
                                         {"new", new_library},
                                         {NULL, NULL}};
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    lua_pushlightuserdata(lua, NULL);
    lua_setfield(lua, -2, "null");
    put_library(lua, "cjson", "2.1.0");
}
