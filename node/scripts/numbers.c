/* Conversions between numbers and strings. Lua's own use strtod and sprintf, which are slow, so the
 * linker redirects its calls here. It cannot redirect those of the operator `..`, which are in the
 * same file as their target. */
#include "node/resp/number.h"
#include "node/scripts/engine_state.h"
#include "node/scripts/lua_layout.h"

#define LUA_DIGITS 14 /* as in LUA_NUMBER_FMT */

/* NOLINTBEGIN(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming): not ours */
WRAPPED(int, luaO_str2d, const char *text, lua_Number *number);
WRAPPED(int, luaV_tostring, lua_State *lua, struct tagged *value);
/* NOLINTEND(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming) */

int __wrap_luaO_str2d(const char *text, lua_Number *number)
{
    const char *end;
    *number = read_double(text, &end);
    /* Lua allows white space after the number. */
    return end > text && (*end == '\0' || __real_luaO_str2d(text, number));
}

int __wrap_luaV_tostring(lua_State *lua, struct tagged *value)
{
    if (value->type != LUA_TNUMBER) {
        return 0;
    }
    char text[NUMBER_DOUBLE_SIZE];
    const size_t size = format_significant(text, value->number, LUA_DIGITS);
    *value = (struct tagged){.string = __wrap_luaS_newlstr(lua, text, size), .type = LUA_TSTRING};
    return 1;
}

void convert_number(lua_State *lua, int index)
{
    if (lua_type(lua, index) == LUA_TSTRING) {
        engine_work(lua, lua_objlen(lua, index));
        if (lua_isnumber(lua, index)) {
            lua_pushnumber(lua, lua_tonumber(lua, index));
            lua_replace(lua, index);
        }
    }
}

int call_with_numbers(lua_State *lua)
{
    for (int i = lua_gettop(lua); i > 0; i--) {
        convert_number(lua, i);
    }
    return call_overridden(lua);
}
