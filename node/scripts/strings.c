/* The functions of Lua's string library that look for patterns or make long strings. */
#include "base/limits.h"
#include "node/scripts/engine_state.h"
#include "node/scripts/lua_pattern.h"
#include "node/scripts/output.h"

#include <string.h>

static struct bytes check_text(lua_State *lua, int index)
{
    struct bytes text;
    text.data = luaL_checklstring(lua, index, &text.size);
    return text;
}

static bool has_specials(struct bytes pattern)
{
    for (size_t i = 0; i < pattern.size; i++) {
        if (pattern.data[i] != '\0' && strchr("^$*+?.([%-", pattern.data[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* string.find, and string.match, which returns no positions. */
static int find_or_match(lua_State *lua, bool find)
{
    const struct bytes text = check_text(lua, 1);
    struct bytes pattern = check_text(lua, 2);
    ptrdiff_t from = luaL_optinteger(lua, 3, 1);
    from = from < 0 ? from + (ptrdiff_t)text.size + 1 : from;
    from = from < 1 ? 0 : from - 1;
    from = (size_t)from > text.size ? (ptrdiff_t)text.size : from;
    const char *at = text.data + from;
    engine_work(lua, pattern.size);
    if (find && (lua_toboolean(lua, 4) != 0 || !has_specials(pattern))) {
        const char *found = pattern.size == 0
                                ? at
                                : memmem(at, text.size - (size_t)from, pattern.data, pattern.size);
        engine_work(lua, (size_t)((found == NULL ? text.data + text.size : found) - at));
        if (found == NULL) {
            lua_pushnil(lua);
            return 1;
        }
        lua_pushinteger(lua, found - text.data + 1);
        lua_pushinteger(lua, found - text.data + (ptrdiff_t)pattern.size);
        return 2;
    }
    struct matcher matcher;
    matcher_init(&matcher, lua, text, pattern);
    const bool anchored = pattern.size > 0 && *pattern.data == '^';
    do {
        const char *end = matcher_try(&matcher, at, pattern.data + anchored);
        if (end != NULL && find) {
            lua_pushinteger(lua, at - text.data + 1);
            lua_pushinteger(lua, end - text.data);
            return matcher_push_all(&matcher, NULL, NULL) + 2;
        }
        if (end != NULL) {
            return matcher_push_all(&matcher, at, end);
        }
    } while (at++ < matcher.text_end && !anchored);
    lua_pushnil(lua);
    return 1;
}

static int find(lua_State *lua)
{
    return find_or_match(lua, true);
}

static int match(lua_State *lua)
{
    return find_or_match(lua, false);
}

/* Upvalues: text, pattern, position. */
static int next_match(lua_State *lua)
{
    struct matcher matcher;
    struct bytes text;
    struct bytes pattern;
    text.data = lua_tolstring(lua, lua_upvalueindex(1), &text.size);
    pattern.data = lua_tolstring(lua, lua_upvalueindex(2), &pattern.size);
    matcher_init(&matcher, lua, text, pattern);
    const char *at = text.data + lua_tointeger(lua, lua_upvalueindex(3));
    for (; at <= matcher.text_end; at++) {
        const char *end = matcher_try(&matcher, at, pattern.data);
        if (end != NULL) {
            lua_pushinteger(lua, end - text.data + (end == at));
            lua_replace(lua, lua_upvalueindex(3));
            return matcher_push_all(&matcher, at, end);
        }
    }
    return 0;
}

static int find_all(lua_State *lua)
{
    (void)check_text(lua, 1);
    (void)check_text(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

/* Moves the string or number on top of the stack to the output. */
static void add_value(struct output *out)
{
    size_t size;
    const char *text = lua_tolstring(out->lua, -1, &size);
    output_append(out, text, size);
    lua_pop(out->lua, 1);
}

/* Adds the replacement text, in which %1 stands for a capture. */
static void add_text(struct matcher *matcher, struct output *out, const char *from, const char *to)
{
    size_t size;
    const char *text = lua_tolstring(matcher->lua, 3, &size);
    for (size_t i = 0; i < size; i++) {
        if (text[i] != '%') {
            *output_add(out, 1) = text[i];
            continue;
        }
        engine_work(matcher->lua, WORK_OF_STEP);
        const char kind = (char)(++i < size ? text[i] : '\0');
        if (kind == '0') {
            output_append(out, from, (size_t)(to - from));
        } else if (kind > '0' && kind <= '9') {
            matcher_push(matcher, kind - '1', from, to);
            add_value(out);
        } else {
            *output_add(out, 1) = kind;
        }
    }
}

static void add_replacement(struct matcher *matcher, struct output *out, const char *from,
                            const char *to)
{
    lua_State *lua = matcher->lua;
    const int type = lua_type(lua, 3);
    if (type == LUA_TSTRING || type == LUA_TNUMBER) {
        add_text(matcher, out, from, to);
        return;
    }
    engine_step(lua);
    if (type == LUA_TTABLE) {
        matcher_push(matcher, 0, from, to);
        lua_gettable(lua, 3);
    } else {
        lua_pushvalue(lua, 3);
        lua_call(lua, matcher_push_all(matcher, from, to), 1);
    }
    if (lua_toboolean(lua, -1) == 0) {
        lua_pop(lua, 1);
        lua_pushlstring(lua, from, (size_t)(to - from));
    } else if (lua_isstring(lua, -1) == 0) {
        luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    }
    add_value(out);
}

static int replace(lua_State *lua)
{
    const struct bytes text = check_text(lua, 1);
    const struct bytes pattern = check_text(lua, 2);
    const int type = lua_type(lua, 3);
    luaL_argcheck(lua,
                  type == LUA_TNUMBER || type == LUA_TSTRING || type == LUA_TFUNCTION ||
                      type == LUA_TTABLE,
                  3, "string/function/table expected");
    const ptrdiff_t most = luaL_optinteger(lua, 4, (lua_Integer)text.size + 1);
    const bool anchored = pattern.size > 0 && *pattern.data == '^';
    const char *at = text.data;
    ptrdiff_t count = 0;
    struct matcher matcher;
    struct output out; /* not a luaL_Buffer, which takes 8 KiB of stack: replacements may recurse */
    matcher_init(&matcher, lua, text, pattern);
    output_init(&out, lua);
    output_reserve(&out, text.size);
    while (count < most) {
        const char *end = matcher_try(&matcher, at, pattern.data + anchored);
        if (end != NULL) {
            count++;
            add_replacement(&matcher, &out, at, end);
        }
        if (end != NULL && end > at) {
            at = end;
        } else if (at < matcher.text_end) {
            *output_add(&out, 1) = *at++;
        } else {
            break;
        }
        if (anchored) {
            break;
        }
    }
    output_append(&out, at, (size_t)(matcher.text_end - at));
    output_push(&out);
    lua_pushinteger(lua, count);
    return 2;
}

static int repeat(lua_State *lua)
{
    const struct bytes text = check_text(lua, 1);
    const lua_Integer count = luaL_checkinteger(lua, 2);
    if (text.size == 0 || count <= 0) {
        lua_pushliteral(lua, "");
        return 1;
    }
    if ((size_t)count > SCRIPT_MEMORY_MAX / text.size) {
        return luaL_error(lua, "resulting string too large");
    }
    const size_t size = text.size * (size_t)count;
    char *out = lua_newuserdata(lua, size);
    memcpy(out, text.data, text.size);
    for (size_t done = text.size; done < size; done *= 2) {
        memcpy(out + done, out, done < size - done ? done : size - done);
    }
    lua_pushlstring(lua, out, size);
    return 1;
}

/* string.format */
static int format(lua_State *lua)
{
    const struct bytes text = check_text(lua, 1);
    const char *end = text.data + text.size;
    const char *at = text.data;
    int index = 2;
    while (index <= lua_gettop(lua) && (at = memchr(at, '%', (size_t)(end - at))) != NULL) {
        at += 1 + strspn(at + 1, "-+ #.0123456789");
        if (at == end) {
            break;
        }
        if (*at != '%' && *at != 's' && *at != 'q') {
            convert_number(lua, index);
        }
        index += *at++ != '%';
    }
    return call_overridden(lua);
}

void add_string_functions(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"find", find},    {"match", match}, {"gmatch", find_all}, {"gfind", find_all},
        {"gsub", replace}, {"rep", repeat},  {NULL, NULL}};
    lua_getfield(lua, LUA_GLOBALSINDEX, "string");
    luaL_register(lua, NULL, functions);
    override(lua, "char", call_with_numbers);
    override(lua, "format", format);
    protect_table(lua);
    /* For method calls on strings, such as ("text"):rep(2). */
    lua_pushliteral(lua, "");
    (void)lua_getmetatable(lua, -1);
    lua_pushvalue(lua, -3);
    lua_setfield(lua, -2, "__index");
    protect_table(lua);
    lua_getmetatable(lua, -2);
    lua_pushvalue(lua, -2);
    lua_setfield(lua, -2, "__metatable");
    lua_pop(lua, 3);
    lua_setfield(lua, -2, "string");
}
