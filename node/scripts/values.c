#include "node/resp/number.h"
#include "node/scripts/engine_state.h"
#include "node/scripts/lua_layout.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

/* ---- replies to Lua ---- */

/* Reads the number in a line, and moves *at past the line. */
static int64_t read_line_number(const char **at)
{
    const bool negative = **at == '-';
    const char *digit = *at + negative;
    uint64_t number = 0;
    for (; *digit != '\r'; digit++) {
        number = 10 * number + (uint64_t)(*digit - '0');
    }
    *at = digit + 2;
    return (int64_t)(negative ? 0 - number : number);
}

/* Puts the rest of a line on the stack. */
static const char *push_line(lua_State *lua, const char *at)
{
    const char *end = strchr(at, '\r');
    lua_pushlstring(lua, at, (size_t)(end - at));
    return end + 2;
}

/* Replaces the value on top of the stack with {name = value}. */
static void wrap(lua_State *lua, const char *name)
{
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, name);
}

static const char *push_bulk(lua_State *lua, const char *at)
{
    const int64_t size = read_line_number(&at);
    if (size < 0) {
        lua_pushboolean(lua, 0);
        return at;
    }
    lua_pushlstring(lua, at, (size_t)size);
    return at + size + 2;
}

static const char *push_array(lua_State *lua, const char *at)
{
    const int64_t count = read_line_number(&at);
    if (count < 0) {
        lua_pushboolean(lua, 0);
        return at;
    }
    /* In RESP3 the array may have nils, so its length depends on how the table grew. Grow it as
     * Redis does. */
    lua_createtable(lua, engine_of(lua)->protocol == 3 ? 0 : (int)count, 0);
    for (int i = 1; i <= count; i++) {
        at = push_reply(lua, at);
        lua_rawseti(lua, -2, i);
    }
    return at;
}

static const char *push_map(lua_State *lua, const char *at, bool is_set)
{
    const int64_t count = read_line_number(&at);
    lua_createtable(lua, 0, (int)count);
    for (int64_t i = 0; i < count; i++) {
        at = push_reply(lua, at);
        if (is_set) {
            lua_pushboolean(lua, 1);
        } else {
            at = push_reply(lua, at);
        }
        lua_rawset(lua, -3);
    }
    wrap(lua, is_set ? "set" : "map");
    return at;
}

static const char *push_verbatim(lua_State *lua, const char *at)
{
    const size_t size = (size_t)read_line_number(&at);
    lua_createtable(lua, 0, 2);
    lua_pushlstring(lua, at, 3);
    lua_setfield(lua, -2, "format");
    lua_pushlstring(lua, at + 4, size - 4);
    lua_setfield(lua, -2, "string");
    wrap(lua, "verbatim_string");
    return at + size + 2;
}

const char *push_reply(lua_State *lua, const char *at)
{
    engine_work(lua, WORK_OF_STEP);
    luaL_checkstack(lua, 8, "reply is nested too deeply");
    switch (*at++) {
    case ':': lua_pushnumber(lua, (lua_Number)read_line_number(&at)); return at;
    case '$': return push_bulk(lua, at);
    case '*': return push_array(lua, at);
    case '%': return push_map(lua, at, false);
    case '~': return push_map(lua, at, true);
    case '=': return push_verbatim(lua, at);
    case '+':
        at = push_line(lua, at);
        wrap(lua, "ok");
        return at;
    case '-':
        at = push_line(lua, at);
        wrap(lua, "err");
        lua_pushboolean(lua, 1);
        lua_setfield(lua, -2, "ignore_error_stats_update");
        return at;
    case '#': lua_pushboolean(lua, *at == 't'); return at + 3;
    case ',':
        lua_pushnumber(lua, read_double(at, &at));
        wrap(lua, "double");
        return strchr(at, '\r') + 2;
    case '(':
        at = push_line(lua, at);
        wrap(lua, "big_number");
        return at;
    default: lua_pushnil(lua); return strchr(at, '\r') + 2; /* '_' */
    }
}

void push_error(lua_State *lua, const char *text)
{
    lua_createtable(lua, 0, 1);
    lua_pushfstring(lua, "%s", text);
    lua_setfield(lua, -2, "err");
}

/* ---- Lua to replies ---- */

/* Writes the rest of a reply's line. Line ends in the text become spaces. */
static void end_line(struct reply_writer *reply, const char *text, size_t size)
{
    if (buf_reserve(reply->out, size + 2) != 0) {
        return;
    }
    char *out = buf_tail(reply->out);
    for (size_t i = 0; i < size; i++) {
        *out++ = (char)(text[i] == '\r' || text[i] == '\n' ? ' ' : text[i]);
    }
    *out++ = '\r';
    *out = '\n';
    buf_commit(reply->out, size + 2);
}

static void write_line(struct reply_writer *reply, char type, const char *text, size_t size)
{
    buf_append(reply->out, &type, 1);
    end_line(reply, text, size);
}

/* Pushes a field of the table on top of the stack, if the field has this type. */
static bool push_field(lua_State *lua, const char *name, int type)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    if (lua_type(lua, -1) == type) {
        return true;
    }
    lua_pop(lua, 1);
    return false;
}

/* Writes the table on top of the stack as a map, or as a set of its keys. */
static void write_pairs(lua_State *lua, struct reply_writer *reply, bool is_set)
{
    size_t count = 0;
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        count++;
    }
    is_set ? reply_set(reply, count) : reply_map(reply, count);
    lua_pushnil(lua);
    for (; lua_next(lua, -2) != 0; count--) {
        lua_pushvalue(lua, -2);
        write_value(lua, reply);
        if (is_set) {
            lua_pop(lua, 1);
        } else {
            write_value(lua, reply);
        }
    }
    /* The garbage collector may have taken entries from a weak table since they were counted. */
    for (size_t missing = is_set ? count : 2 * count; missing > 0; missing--) {
        reply_null(reply);
    }
}

static void write_array(lua_State *lua, struct reply_writer *reply)
{
    int count = 0;
    lua_rawgeti(lua, -1, 1);
    while (!lua_isnil(lua, -1)) {
        lua_pop(lua, 1);
        lua_rawgeti(lua, -1, ++count + 1);
    }
    lua_pop(lua, 1);
    reply_array(reply, (size_t)count);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(lua, -1, i);
        write_value(lua, reply);
    }
}

/* Writes the table {format = ..., string = ...} on top of the stack. */
static void write_verbatim(lua_State *lua, struct reply_writer *reply)
{
    size_t format_size;
    struct bytes text;
    if (!push_field(lua, "format", LUA_TSTRING)) {
        reply_null(reply);
        return;
    }
    const char *format = lua_tolstring(lua, -1, &format_size);
    lua_pop(lua, 1);
    if (!push_field(lua, "string", LUA_TSTRING)) {
        reply_null(reply);
        return;
    }
    text.data = lua_tolstring(lua, -1, &text.size);
    char padded[4] = "   ";
    memcpy(padded, format, format_size < 3 ? format_size : 3);
    reply_verbatim(reply, padded, text);
    lua_pop(lua, 1);
}

/* False if the table on top of the stack is sure to have no key that is a string. */
static bool may_have_fields(lua_State *lua)
{
    const struct lua_table *table = lua_topointer(lua, -1);
    return table->hash_bits > 0 || table->entries->value.type != LUA_TNIL;
}

/* Writes the table on top of the stack. */
static void write_table(lua_State *lua, struct reply_writer *reply)
{
    size_t size;
    if (push_field(lua, "err", LUA_TSTRING)) {
        const char *text = lua_tostring(lua, -1);
        write_line(reply, '-', text, strlen(text)); /* as in Redis, up to a zero byte */
        reply->errors++;
    } else if (push_field(lua, "ok", LUA_TSTRING)) {
        const char *text = lua_tostring(lua, -1);
        write_line(reply, '+', text, strlen(text));
    } else if (push_field(lua, "double", LUA_TNUMBER)) {
        reply_double(reply, lua_tonumber(lua, -1));
    } else if (push_field(lua, "map", LUA_TTABLE)) {
        write_pairs(lua, reply, false);
    } else if (push_field(lua, "set", LUA_TTABLE)) {
        write_pairs(lua, reply, true);
    } else if (push_field(lua, "big_number", LUA_TSTRING)) {
        const char *text = lua_tolstring(lua, -1, &size);
        if (reply->protocol == 3) {
            write_line(reply, '(', text, size);
        } else {
            buf_append_format(reply->out, "$%zu\r\n", size);
            end_line(reply, text, size);
        }
    } else if (push_field(lua, "verbatim_string", LUA_TTABLE)) {
        write_verbatim(lua, reply);
    } else {
        write_array(lua, reply);
        return;
    }
    lua_pop(lua, 1);
}

static int64_t to_integer(lua_Number number)
{
    return number >= -0x1p63 && number < 0x1p63 ? (int64_t)number : INT64_MIN;
}

void write_value(lua_State *lua, struct reply_writer *reply)
{
    struct bytes text;
    /* Bound the reply: a small table that refers to another table many times has a huge reply. */
    const size_t copied = lua_type(lua, -1) == LUA_TSTRING ? lua_objlen(lua, -1) : 0;
    if (buf_size(reply->out) > engine_of(lua)->reply_max ||
        !engine_make_room(engine_of(lua), copied)) {
        engine_of(lua)->over = true;
        engine_check(lua);
    }
    engine_step(lua);
    if (lua_checkstack(lua, 8) == 0) {
        reply_error(reply, "ERR reached lua stack limit");
        lua_pop(lua, 1);
        return;
    }
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
        text.data = lua_tolstring(lua, -1, &text.size);
        reply_bulk(reply, text);
        break;
    case LUA_TNUMBER: reply_integer(reply, to_integer(lua_tonumber(lua, -1))); break;
    case LUA_TBOOLEAN:
        if (engine_of(lua)->protocol == 3) {
            reply_boolean(reply, lua_toboolean(lua, -1) != 0);
        } else if (lua_toboolean(lua, -1) != 0) {
            reply_integer(reply, 1);
        } else {
            reply_null(reply);
        }
        break;
    case LUA_TTABLE:
        may_have_fields(lua) ? write_table(lua, reply) : write_array(lua, reply);
        break;
    default: reply_null(reply); break;
    }
    lua_pop(lua, 1);
}
