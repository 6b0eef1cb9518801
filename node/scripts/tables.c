/* The library `table`, made interruptible. Lua's own loops count no work, and a table with just 30
 * well-chosen keys has a length of 2^30. */
#include "node/scripts/engine_state.h"
#include "node/scripts/lua_layout.h"

static void move_element(lua_State *lua, int from, int to)
{
    engine_work(lua, WORK_OF_ELEMENT);
    lua_rawgeti(lua, 1, from);
    lua_rawseti(lua, 1, to);
}

static int insert_element(lua_State *lua)
{
    check_changeable(lua);
    const int end = (int)lua_objlen(lua, 1) + 1;
    int place = end;
    if (lua_gettop(lua) == 3) {
        place = luaL_checkint(lua, 2);
        for (int i = end; i > place; i--) {
            move_element(lua, i - 1, i);
        }
    } else if (lua_gettop(lua) != 2) {
        return luaL_error(lua, "wrong number of arguments to 'insert'");
    }
    lua_rawseti(lua, 1, place);
    return 0;
}

static int remove_element(lua_State *lua)
{
    check_changeable(lua);
    const int last = (int)lua_objlen(lua, 1);
    const int place = luaL_optint(lua, 2, last);
    if (place < 1 || place > last) {
        return 0;
    }
    lua_rawgeti(lua, 1, place);
    for (int i = place; i < last; i++) {
        move_element(lua, i + 1, i);
    }
    lua_pushnil(lua);
    lua_rawseti(lua, 1, last);
    return 1;
}

/* Calls its upvalue. */
static int call_counted(lua_State *lua)
{
    engine_step(lua);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, lua_gettop(lua) - 1, 1);
    return 1;
}

/* Wraps functions that call their second argument in a loop. If that is a C function, the hook has
 * no instructions to count, so each call is counted here. */
static int call_with_callback(lua_State *lua)
{
    if (lua_iscfunction(lua, 2)) {
        lua_pushvalue(lua, 2);
        lua_pushcclosure(lua, call_counted, 1);
        lua_replace(lua, 2);
    }
    return call_overridden(lua);
}

/* NOLINTNEXTLINE(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming): not ours
 */
WRAPPED(int, lua_lessthan, lua_State *lua, int first, int second);

/* Counts the comparisons of a sort without a callback. The linker redirects them here. */
int __wrap_lua_lessthan(lua_State *lua, int first, int second)
{
    engine_step(lua);
    return __real_lua_lessthan(lua, first, second);
}

static int sort(lua_State *lua)
{
    check_changeable(lua);
    return call_with_callback(lua);
}

void add_table_functions(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"insert", insert_element}, {"remove", remove_element}, {NULL, NULL}};
    lua_getfield(lua, LUA_GLOBALSINDEX, "table");
    luaL_register(lua, NULL, functions);
    override(lua, "foreach", call_with_callback);
    override(lua, "foreachi", call_with_callback);
    override(lua, "sort", sort);
    protect_table(lua);
    lua_setfield(lua, -2, "table");
}
