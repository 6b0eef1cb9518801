/* The library `coroutine`. Lua counts the instructions of each coroutine separately, from zero, so
 * a script with many short coroutines would never be checked. Here every switch is a check. */
#include "node/scripts/engine_state.h"

/* As coroutine.status says; NULL for "suspended". */
static const char *why_not_resumable(lua_State *lua, lua_State *thread)
{
    lua_Debug frame;
    if (thread == lua) {
        return "running";
    }
    if (lua_status(thread) != 0) {
        return lua_status(thread) == LUA_YIELD ? NULL : "dead";
    }
    if (lua_getstack(thread, 0, &frame) != 0) {
        return "normal";
    }
    return lua_gettop(thread) == 0 ? "dead" : NULL;
}

/* Resumes the coroutine with the `count` values on top of the stack, and pushes what it yields or
 * returns. False: an error was pushed instead. */
static bool switch_to(lua_State *lua, lua_State *thread, int count)
{
    struct engine *engine = engine_of(lua);
    const char *status = why_not_resumable(lua, thread);
    if (status != NULL) {
        lua_settop(lua, lua_gettop(lua) - count);
        lua_pushfstring(lua, "cannot resume %s coroutine", status);
        return false;
    }
    /* A memory error in a coroutine that is not running cannot be caught: Lua would end the
     * process. */
    engine->must_allocate = true;
    const bool fits = lua_checkstack(thread, count) != 0;
    engine->must_allocate = false;
    engine_check(lua);
    if (!fits) {
        luaL_error(lua, "too many arguments to resume");
    }
    lua_xmove(lua, thread, count);
    lua_setlevel(lua, thread); /* the limit of nested C calls holds for all coroutines together */
    budget_switch(engine, thread);
    const int result = lua_resume(thread, count);
    budget_switch(engine, lua);
    engine_check(lua);
    const bool good = result == 0 || result == LUA_YIELD;
    const int results = good ? lua_gettop(thread) : 1;
    if (lua_checkstack(lua, results + 1) == 0) {
        luaL_error(lua, "too many results to resume");
    }
    lua_xmove(thread, lua, results);
    return good;
}

static int resume(lua_State *lua)
{
    lua_State *thread = lua_tothread(lua, 1);
    luaL_argcheck(lua, thread != NULL, 1, "coroutine expected");
    lua_pushboolean(lua, switch_to(lua, thread, lua_gettop(lua) - 1));
    lua_replace(lua, 1);
    return lua_gettop(lua);
}

/* Upvalue: the coroutine. */
static int resume_wrapped(lua_State *lua)
{
    if (switch_to(lua, lua_tothread(lua, lua_upvalueindex(1)), lua_gettop(lua))) {
        return lua_gettop(lua);
    }
    if (lua_isstring(lua, -1)) {
        luaL_where(lua, 1);
        lua_insert(lua, -2);
        lua_concat(lua, 2);
    }
    return lua_error(lua);
}

static int wrap(lua_State *lua)
{
    luaL_argcheck(lua, lua_isfunction(lua, 1) && !lua_iscfunction(lua, 1), 1,
                  "Lua function expected");
    lua_State *thread = lua_newthread(lua);
    lua_pushvalue(lua, 1);
    lua_xmove(lua, thread, 1);
    lua_pushcclosure(lua, resume_wrapped, 1);
    return 1;
}

void add_coroutines(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"resume", resume}, {"wrap", wrap}, {NULL, NULL}};
    lua_getfield(lua, LUA_GLOBALSINDEX, LUA_COLIBNAME);
    luaL_register(lua, NULL, functions);
    protect_table(lua);
    lua_setfield(lua, -2, LUA_COLIBNAME);
}
