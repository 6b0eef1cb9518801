/*
 * The library `struct`: packs numbers and strings into bytes, as C lays them out. Source: its
 * documentation (http://www.inf.puc-rio.br/~roberto/struct/).
 *
 *      > <   big or little endian      b B h H i I l L T   integers
 *      !n    alignment                 f d                 floating point
 *      x     a zero byte               s, cn               a zero-terminated string, n characters
 */
#include "node/scripts/engine_state.h"
#include "node/scripts/output.h"

#include <ctype.h>
#include <string.h>

#define INTEGER_SIZE_MAX 32
#define ALIGN_DEFAULT 8

struct layout {
    bool little;
    size_t align;
};

static const struct layout native = {.little = __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
                                     .align = 1};

static size_t read_number(lua_State *lua, const char **at, size_t otherwise)
{
    if (isdigit((unsigned char)**at) == 0) {
        return otherwise;
    }
    int64_t number = 0;
    while (isdigit((unsigned char)**at) != 0) {
        number = 10 * number + (*(*at)++ - '0');
        if (number > INT32_MAX) {
            luaL_error(lua, "integral size overflow");
        }
    }
    return (size_t)number;
}

/* Reads the size of an option. Each loop over a format calls this, so it counts their work. */
static size_t size_of(lua_State *lua, char option, const char **at)
{
    size_t size;
    engine_step(lua);
    switch (option) {
    case 'B':
    case 'b': return 1;
    case 'H':
    case 'h': return sizeof(short);
    case 'L':
    case 'l': return sizeof(long);
    case 'T': return sizeof(size_t);
    case 'f': return sizeof(float);
    case 'd': return sizeof(double);
    case 'x': return 1;
    case 'c': return read_number(lua, at, 1);
    case 'i':
    case 'I':
        size = read_number(lua, at, sizeof(int));
        if (size > INTEGER_SIZE_MAX) {
            luaL_error(lua, "integral size %d is larger than limit of %d", (int)size,
                       INTEGER_SIZE_MAX);
        }
        return size;
    default: return 0;
    }
}

/* The padding before a value. */
static size_t gap(const struct layout *layout, char option, size_t size, size_t position)
{
    size = size > layout->align ? layout->align : size;
    return size == 0 || option == 'c' ? 0 : (size - (position & (size - 1))) & (size - 1);
}

/* Handles the options that take no value. */
static void control(lua_State *lua, char option, const char **at, struct layout *layout)
{
    switch (option) {
    case ' ': break;
    case '>': layout->little = false; break;
    case '<': layout->little = true; break;
    case '!':
        layout->align = read_number(lua, at, ALIGN_DEFAULT);
        if (layout->align == 0 || (layout->align & (layout->align - 1)) != 0) {
            luaL_error(lua, "alignment %d is not a power of 2", (int)layout->align);
        }
        break;
    default: {
        luaL_argerror(lua, 1, lua_pushfstring(lua, "invalid format option '%c'", option));
    }
    }
}

/* C leaves the conversion of numbers out of range undefined. These are Redis's results on
 * x86-64. */
static uint64_t bits_of(lua_Number number)
{
    if (number >= 0) {
        return number < 0x1p64 ? (uint64_t)number : 0;
    }
    return (uint64_t)(number >= -0x1p63 ? (int64_t)number : INT64_MIN);
}

static void put_integer(lua_State *lua, struct output *out, int index, size_t size, bool little)
{
    uint64_t value = bits_of(luaL_checknumber(lua, index));
    char *at = output_add(out, size);
    for (size_t i = 0; i < size; i++) {
        at[little ? i : size - 1 - i] = (char)value;
        value >>= 8;
    }
}

static void put_float(struct output *out, const void *value, size_t size, bool little)
{
    char *at = output_add(out, size);
    for (size_t i = 0; i < size; i++) {
        at[little == native.little ? i : size - 1 - i] = ((const char *)value)[i];
    }
}

static void put_text(lua_State *lua, struct output *out, int index, char option, size_t size)
{
    size_t length;
    const char *text = luaL_checklstring(lua, index, &length);
    size = size == 0 ? length : size;
    luaL_argcheck(lua, length >= size, index + 1, "string too short"); /* as in Redis */
    output_append(out, text, size);
    if (option == 's') {
        output_append(out, "", 1);
    }
}

static int pack(lua_State *lua)
{
    const char *format = luaL_checkstring(lua, 1);
    struct layout layout = native;
    struct output out;
    int index = 2;
    lua_pushnil(lua); /* so that a missing argument reads as nil, and not as the output buffer */
    output_init(&out, lua);
    while (*format != '\0') {
        const char option = *format++;
        const size_t size = size_of(lua, option, &format);
        const size_t zeros = gap(&layout, option, size, out.size);
        if (zeros > 0) {
            memset(output_add(&out, zeros), 0, zeros);
        }
        if (strchr("bBhHlLTiI", option) != NULL) {
            put_integer(lua, &out, index++, size, layout.little);
        } else if (option == 'x') {
            output_append(&out, "", 1);
        } else if (option == 'f') {
            const float value = (float)luaL_checknumber(lua, index++);
            put_float(&out, &value, size, layout.little);
        } else if (option == 'd') {
            const double value = luaL_checknumber(lua, index++);
            put_float(&out, &value, size, layout.little);
        } else if (option == 'c' || option == 's') {
            put_text(lua, &out, index++, option, size);
        } else {
            control(lua, option, &format, &layout);
        }
    }
    output_push(&out);
    return 1;
}

static lua_Number get_integer(const char *at, size_t size, bool little, bool is_signed)
{
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++) {
        value = value << 8 | (unsigned char)at[little ? size - 1 - i : i];
    }
    if (!is_signed) {
        return (lua_Number)value;
    }
    const uint64_t above = size >= 8 || size == 0 ? 0 : UINT64_MAX << (8 * size - 1);
    return (lua_Number)(int64_t)((value & above) != 0 ? value | above : value);
}

static void get_float(void *out, const char *at, size_t size, bool little)
{
    for (size_t i = 0; i < size; i++) {
        ((char *)out)[i] = at[little == native.little ? i : size - 1 - i];
    }
}

/* For the format c0: pops the number that was read last, which is the size of the string. */
static size_t size_before(lua_State *lua, int count)
{
    if (count == 0 || lua_isnumber(lua, -1) == 0) {
        luaL_error(lua, "format 'c0' needs a previous size");
    }
    const lua_Number size = lua_tonumber(lua, -1);
    lua_pop(lua, 1);
    return size >= 0 && size < 0x1p53 ? (size_t)size : SIZE_MAX / 2;
}

static int unpack(lua_State *lua)
{
    struct bytes data;
    const char *format = luaL_checkstring(lua, 1);
    data.data = luaL_checklstring(lua, 2, &data.size);
    const lua_Integer first = luaL_optinteger(lua, 3, 1);
    luaL_argcheck(lua, first > 0, 3, "offset must be 1 or greater");
    size_t at = (size_t)first - 1;
    struct layout layout = native;
    int count = 0;
    while (*format != '\0') {
        const char option = *format++;
        size_t size = size_of(lua, option, &format);
        at += gap(&layout, option, size, at);
        luaL_argcheck(lua, at <= data.size && size <= data.size - at, 2, "data string too short");
        luaL_checkstack(lua, 2, "too many results");
        const char *from = data.data + at;
        if (strchr("bBhHlLTiI", option) != NULL) {
            lua_pushnumber(lua, get_integer(from, size, layout.little, islower(option) != 0));
            count++;
        } else if (option == 'f') {
            float value;
            get_float(&value, from, size, layout.little);
            lua_pushnumber(lua, value);
            count++;
        } else if (option == 'd') {
            double value;
            get_float(&value, from, size, layout.little);
            lua_pushnumber(lua, value);
            count++;
        } else if (option == 'c') {
            if (size == 0) {
                size = size_before(lua, count--);
                luaL_argcheck(lua, size <= data.size - at, 2, "data string too short");
            }
            lua_pushlstring(lua, from, size);
            count++;
        } else if (option == 's') {
            const char *end = memchr(from, '\0', data.size - at);
            if (end == NULL) {
                luaL_error(lua, "unfinished string in data");
            }
            size = (size_t)(end - from) + 1;
            lua_pushlstring(lua, from, size - 1);
            count++;
        } else if (option != 'x') {
            control(lua, option, &format, &layout);
        }
        at += size;
    }
    lua_pushinteger(lua, (lua_Integer)at + 1);
    return count + 1;
}

static int size(lua_State *lua)
{
    const char *format = luaL_checkstring(lua, 1);
    struct layout layout = native;
    size_t sum = 0;
    while (*format != '\0') {
        const char option = *format++;
        const size_t one = size_of(lua, option, &format);
        if (option == 's' || (option == 'c' && one == 0)) {
            luaL_argerror(lua, 1,
                          option == 's' ? "option 's' has no fixed size"
                                        : "option 'c0' has no fixed size");
        }
        sum += gap(&layout, option, one, sum) + one;
        if (isalpha((unsigned char)option) == 0 || strchr("bBhHlLTiIfdcx", option) == NULL) {
            control(lua, option, &format, &layout);
        }
    }
    lua_pushinteger(lua, (lua_Integer)sum);
    return 1;
}

void add_struct(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", pack}, {"size", size}, {"unpack", unpack}, {NULL, NULL}};
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    protect_table(lua);
    lua_setfield(lua, -2, "struct");
}
