/* The library `cmsgpack`. Source: the MessagePack specification, and what Redis 7.0 returns. */
#include "node/scripts/engine_state.h"
#include "node/scripts/output.h"

#include <math.h>
#include <string.h>

#define DEPTH_MAX 16 /* deeper values are packed as nil, as in Redis */

/* ---- packing ---- */

/* A type byte, and a number of `size` bytes. */
static void put_head(struct output *out, unsigned type, uint64_t number, size_t size)
{
    char *at = output_add(out, 1 + size);
    *at = (char)type;
    for (size_t i = size; i > 0; i--) {
        at[i] = (char)number;
        number >>= 8;
    }
}

static void put_integer(struct output *out, int64_t number)
{
    if (number >= 0) {
        const uint64_t value = (uint64_t)number;
        value <= 0x7f         ? put_head(out, (unsigned)value, 0, 0)
        : value <= 0xff       ? put_head(out, 0xcc, value, 1)
        : value <= 0xffff     ? put_head(out, 0xcd, value, 2)
        : value <= 0xffffffff ? put_head(out, 0xce, value, 4)
                              : put_head(out, 0xcf, value, 8);
        return;
    }
    number >= -32         ? put_head(out, (unsigned)(number & 0xff), 0, 0)
    : number >= INT8_MIN  ? put_head(out, 0xd0, (uint64_t)number, 1)
    : number >= INT16_MIN ? put_head(out, 0xd1, (uint64_t)number, 2)
    : number >= INT32_MIN ? put_head(out, 0xd2, (uint64_t)number, 4)
                          : put_head(out, 0xd3, (uint64_t)number, 8);
}

static void put_number(struct output *out, lua_Number number)
{
    const union {
        double number;
        uint64_t bits;
    } whole = {number};
    const union {
        float number;
        uint32_t bits;
    } half = {(float)number};
    if (number >= -0x1p63 && number < 0x1p63 && (lua_Number)(int64_t)number == number) {
        put_integer(out, (int64_t)number);
    } else if ((double)half.number == number) {
        put_head(out, 0xca, half.bits, 4);
    } else {
        put_head(out, 0xcb, whole.bits, 8);
    }
}

static void put_string(struct output *out, struct bytes text)
{
    text.size < 32        ? put_head(out, 0xa0 | (unsigned)text.size, 0, 0)
    : text.size <= 0xff   ? put_head(out, 0xd9, text.size, 1)
    : text.size <= 0xffff ? put_head(out, 0xda, text.size, 2)
                          : put_head(out, 0xdb, text.size, 4);
    output_append(out, text.data, text.size);
}

/* The number of pairs of the table on top of the stack. *is_array: its keys are 1, 2 ... */
static size_t count_pairs(lua_State *lua, bool *is_array)
{
    size_t count = 0;
    lua_Number most = 0;
    *is_array = true;
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        const lua_Number key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
        *is_array = *is_array && key >= 1 && floor(key) == key;
        most = key > most ? key : most;
        count++;
    }
    *is_array = *is_array && most == (lua_Number)count;
    return count;
}

/* Packs the value on top of the stack, and pops it. */
static void put_value(struct output *out, int depth)
{
    lua_State *lua = out->lua;
    const int type = lua_type(lua, -1);
    struct bytes text;
    engine_step(lua);
    luaL_checkstack(lua, 5, "in function mp_encode_lua_table");
    if (type == LUA_TSTRING) {
        text.data = lua_tolstring(lua, -1, &text.size);
        put_string(out, text);
    } else if (type == LUA_TNUMBER) {
        put_number(out, lua_tonumber(lua, -1));
    } else if (type == LUA_TBOOLEAN) {
        put_head(out, lua_toboolean(lua, -1) != 0 ? 0xc3 : 0xc2, 0, 0);
    } else if (type != LUA_TTABLE || depth == DEPTH_MAX) {
        put_head(out, 0xc0, 0, 0);
    } else {
        bool is_array;
        const size_t count = count_pairs(lua, &is_array);
        count < 16        ? put_head(out, (is_array ? 0x90 : 0x80) | (unsigned)count, 0, 0)
        : count <= 0xffff ? put_head(out, is_array ? 0xdc : 0xde, count, 2)
                          : put_head(out, is_array ? 0xdd : 0xdf, count, 4);
        for (size_t i = 1; is_array && i <= count; i++) {
            lua_rawgeti(lua, -1, (int)i);
            put_value(out, depth + 1);
        }
        for (lua_pushnil(lua); !is_array && lua_next(lua, -2) != 0;) {
            lua_pushvalue(lua, -2);
            put_value(out, depth + 1);
            put_value(out, depth + 1);
        }
        if (is_array) {
            lua_pop(lua, 1);
        }
    }
    lua_pop(lua, 1);
}

static int pack(lua_State *lua)
{
    const int count = lua_gettop(lua);
    struct output out;
    luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
    output_init(&out, lua);
    for (int i = 1; i <= count; i++) {
        lua_pushvalue(lua, i);
        put_value(&out, 0);
    }
    output_push(&out);
    return 1;
}

/* ---- unpacking ---- */

struct unpacker {
    lua_State *lua;
    const unsigned char *at;
    size_t left;
};

static const unsigned char *take(struct unpacker *from, size_t size)
{
    if (from->left < size) {
        luaL_error(from->lua, "Missing bytes in input.");
    }
    const unsigned char *at = from->at;
    from->at += size;
    from->left -= size;
    return at;
}

static uint64_t take_number(struct unpacker *from, size_t size)
{
    const unsigned char *at = take(from, size);
    uint64_t number = 0;
    for (size_t i = 0; i < size; i++) {
        number = number << 8 | at[i];
    }
    return number;
}

static void push_value(struct unpacker *from);

static void push_string(struct unpacker *from, size_t size)
{
    lua_pushlstring(from->lua, (const char *)take(from, size), size);
}

static void push_array(struct unpacker *from, size_t count)
{
    lua_newtable(from->lua);
    for (size_t i = 1; i <= count; i++) {
        push_value(from);
        lua_rawseti(from->lua, -2, (int)i);
    }
}

static void push_map(struct unpacker *from, size_t count)
{
    lua_newtable(from->lua);
    for (size_t i = 0; i < count; i++) {
        push_value(from);
        push_value(from);
        lua_settable(from->lua, -3);
    }
}

static void push_float(struct unpacker *from)
{
    const union {
        uint32_t bits;
        float number;
    } value = {(uint32_t)take_number(from, 4)};
    lua_pushnumber(from->lua, value.number);
}

static void push_double(struct unpacker *from)
{
    const union {
        uint64_t bits;
        double number;
    } value = {take_number(from, 8)};
    lua_pushnumber(from->lua, value.number);
}

static void push_value(struct unpacker *from)
{
    lua_State *lua = from->lua;
    engine_step(lua);
    luaL_checkstack(lua, 5,
                    "too many return values at once; use unpack_one or unpack_limit "
                    "instead.");
    const unsigned type = *take(from, 1);
    if (type < 0x80) {
        lua_pushnumber(lua, type);
    } else if (type < 0x90) {
        push_map(from, type & 15);
    } else if (type < 0xa0) {
        push_array(from, type & 15);
    } else if (type < 0xc0) {
        push_string(from, type & 31);
    } else if (type >= 0xe0) {
        lua_pushnumber(lua, (int8_t)type);
    } else {
        switch (type) {
        case 0xc0: lua_pushnil(lua); break;
        case 0xc2: lua_pushboolean(lua, 0); break;
        case 0xc3: lua_pushboolean(lua, 1); break;
        case 0xca: push_float(from); break;
        case 0xcb: push_double(from); break;
        case 0xcc: lua_pushnumber(lua, (lua_Number)take_number(from, 1)); break;
        case 0xcd: lua_pushnumber(lua, (lua_Number)take_number(from, 2)); break;
        case 0xce: lua_pushnumber(lua, (lua_Number)take_number(from, 4)); break;
        case 0xcf: lua_pushnumber(lua, (lua_Number)take_number(from, 8)); break;
        case 0xd0: lua_pushnumber(lua, (int8_t)take_number(from, 1)); break;
        case 0xd1: lua_pushnumber(lua, (int16_t)take_number(from, 2)); break;
        case 0xd2: lua_pushnumber(lua, (int32_t)take_number(from, 4)); break;
        case 0xd3: lua_pushnumber(lua, (lua_Number)(int64_t)take_number(from, 8)); break;
        case 0xd9: push_string(from, take_number(from, 1)); break;
        case 0xda: push_string(from, take_number(from, 2)); break;
        case 0xdb: push_string(from, take_number(from, 4)); break;
        case 0xdc: push_array(from, take_number(from, 2)); break;
        case 0xdd: push_array(from, take_number(from, 4)); break;
        case 0xde: push_map(from, take_number(from, 2)); break;
        case 0xdf: push_map(from, take_number(from, 4)); break;
        default: luaL_error(lua, "Bad data format in input.");
        }
    }
}

/* Pushes up to `limit` values; 0 = all. With `tells`, they are preceded by the offset of the
 * remaining input, or -1 if none remains. */
static int unpack_values(lua_State *lua, lua_Integer limit, lua_Integer offset, bool tells)
{
    struct bytes data;
    data.data = luaL_checklstring(lua, 1, &data.size);
    if (offset < 0 || limit < 0) {
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                          (int)offset, (int)data.size);
    }
    if ((size_t)offset > data.size) {
        return luaL_error(lua, "Start offset %d greater than input length %d.", (int)offset,
                          (int)data.size);
    }
    struct unpacker from = {lua, (const unsigned char *)data.data + offset,
                            data.size - (size_t)offset};
    lua_settop(lua, 1);
    int count = 0;
    for (; from.left > 0 && (limit == 0 || count < limit); count++) {
        push_value(&from);
    }
    if (!tells) {
        return count;
    }
    lua_pushinteger(lua, from.left == 0 ? -1 : (lua_Integer)(data.size - from.left));
    lua_insert(lua, 2);
    return count + 1;
}

static int unpack(lua_State *lua)
{
    return unpack_values(lua, 0, 0, false);
}

static int unpack_one(lua_State *lua)
{
    return unpack_values(lua, 1, luaL_optinteger(lua, 2, 0), true);
}

static int unpack_limit(lua_State *lua)
{
    const lua_Integer limit = luaL_checkinteger(lua, 2);
    return unpack_values(lua, limit, luaL_optinteger(lua, 3, 0), limit != 0);
}

void add_cmsgpack(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"pack", pack},
                                         {"unpack", unpack},
                                         {"unpack_limit", unpack_limit},
                                         {"unpack_one", unpack_one},
                                         {NULL, NULL}};
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    put_library(lua, "cmsgpack", "lua-cmsgpack 0.4.0");
}
