/* The functions of Lua itself that scripts may call. */
#include "node/scripts/engine_state.h"

#include <math.h>
#include <string.h>
#include <time.h>

/* ---- tables that cannot be changed ---- */

/* Its address is the metatable key under which a proxy keeps the real table. */
static const char shown_key;

static int refuse_change(lua_State *lua)
{
    return luaL_error(lua, "Attempt to modify a readonly table");
}

void protect_table(lua_State *lua)
{
    lua_newtable(lua); /* the proxy, which stays empty */
    lua_createtable(lua, 0, 4);
    lua_pushvalue(lua, -3);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse_change);
    lua_setfield(lua, -2, "__newindex");
    lua_pushboolean(lua, 0);
    lua_setfield(lua, -2, "__metatable");
    lua_pushlightuserdata(lua, (void *)(uintptr_t)&shown_key);
    lua_pushvalue(lua, -4);
    lua_rawset(lua, -3);
    lua_setmetatable(lua, -2);
    lua_replace(lua, -2);
}

void put_library(lua_State *lua, const char *name, const char *version)
{
    lua_pushstring(lua, name);
    lua_setfield(lua, -2, "_NAME");
    lua_pushstring(lua, version);
    lua_setfield(lua, -2, "_VERSION");
    protect_table(lua);
    lua_setfield(lua, -2, name);
}

bool push_protected(lua_State *lua, int index)
{
    if (lua_type(lua, index) != LUA_TTABLE || lua_getmetatable(lua, index) == 0) {
        return false;
    }
    lua_pushlightuserdata(lua, (void *)(uintptr_t)&shown_key);
    lua_rawget(lua, -2);
    lua_replace(lua, -2);
    if (lua_isnil(lua, -1)) {
        lua_pop(lua, 1);
        return false;
    }
    return true;
}

void check_changeable(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    if (push_protected(lua, 1)) {
        push_error(lua, "ERR Attempt to modify a readonly table");
        (void)lua_error(lua);
    }
}

/* ---- wrappers of Lua's own functions ---- */

void override(lua_State *lua, const char *name, lua_CFunction function)
{
    lua_getfield(lua, -1, name);
    lua_pushcclosure(lua, function, 1);
    lua_setfield(lua, -2, name);
}

static int raw_set(lua_State *lua)
{
    check_changeable(lua);
    return call_overridden(lua);
}

/* ---- base functions ---- */

static int next_pair(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    lua_settop(lua, 2);
    if (push_protected(lua, 1)) {
        lua_replace(lua, 1);
    }
    if (lua_next(lua, 1) != 0) {
        return 2;
    }
    lua_pushnil(lua);
    return 1;
}

static int pairs(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_pushvalue(lua, 1);
    lua_pushnil(lua);
    return 3;
}

static int raw_get(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    luaL_checkany(lua, 2);
    lua_settop(lua, 2);
    if (push_protected(lua, 1)) {
        lua_replace(lua, 1);
    }
    lua_rawget(lua, 1);
    return 1;
}

static int set_metatable(lua_State *lua)
{
    check_changeable(lua);
    luaL_argcheck(lua, lua_isnil(lua, 2) || lua_istable(lua, 2), 2, "nil or table expected");
    if (luaL_getmetafield(lua, 1, "__metatable") != 0) {
        return luaL_error(lua, "cannot change a protected metatable");
    }
    lua_settop(lua, 2);
    lua_setmetatable(lua, 1);
    return 1;
}

/* pcall. As in Redis, an error of the form {err = text} is returned as the text. */
static int protected_call(lua_State *lua)
{
    luaL_checkany(lua, 1);
    const int failed = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
    if (failed != 0) {
        engine_check(lua);
        if (lua_istable(lua, -1)) {
            lua_getfield(lua, -1, "err");
            if (lua_isstring(lua, -1)) {
                lua_replace(lua, -2);
            } else {
                lua_pop(lua, 1);
            }
        }
    }
    lua_pushboolean(lua, failed == 0);
    lua_insert(lua, 1);
    return lua_gettop(lua);
}

/* Upvalue: the script's xpcall handler. It is not called for a script that has to end, because
 * nothing could interrupt the handler then. */
static int handle_error(lua_State *lua)
{
    if (engine_of(lua)->stopped || engine_of(lua)->over) {
        return 1;
    }
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, 1, 1);
    return 1;
}

static int protected_call_with_handler(lua_State *lua)
{
    luaL_checkany(lua, 2);
    lua_settop(lua, 2);
    lua_pushcclosure(lua, handle_error, 1);
    lua_insert(lua, 1);
    const int failed = lua_pcall(lua, 0, LUA_MULTRET, 1);
    if (failed != 0) {
        engine_check(lua);
    }
    lua_pushboolean(lua, failed == 0);
    lua_replace(lua, 1);
    return lua_gettop(lua);
}

static int load_text(lua_State *lua, const char *text, size_t size, const char *name)
{
    if (engine_compile(lua, (struct bytes){text, size}, name)) {
        return 1;
    }
    lua_pushnil(lua);
    lua_insert(lua, -2);
    return 2;
}

static int load_string(lua_State *lua)
{
    size_t size;
    const char *text = luaL_checklstring(lua, 1, &size);
    return load_text(lua, text, size, luaL_optstring(lua, 2, text));
}

/* load(f), where f returns the text piece by piece. */
static int load_pieces(lua_State *lua)
{
    size_t size;
    luaL_checktype(lua, 1, LUA_TFUNCTION);
    const char *name = luaL_optstring(lua, 2, "=(load)");
    lua_settop(lua, 2);
    lua_newtable(lua);
    for (int count = 1;; count++) {
        engine_step(lua);
        lua_pushvalue(lua, 1);
        lua_call(lua, 0, 1);
        if (lua_isnil(lua, -1) || (lua_isstring(lua, -1) && lua_objlen(lua, -1) == 0)) {
            lua_pop(lua, 1);
            break;
        }
        if (!lua_isstring(lua, -1)) {
            return luaL_error(lua, "reader function must return a string");
        }
        lua_rawseti(lua, 3, count);
    }
    lua_pushvalue(lua, lua_upvalueindex(1)); /* table.concat */
    lua_pushvalue(lua, 3);
    lua_call(lua, 1, 1);
    const char *text = lua_tolstring(lua, -1, &size);
    return load_text(lua, text, size, name);
}

static int collect_garbage(lua_State *lua)
{
    static const char *const options[] = {"collect", "stop",     "restart",    "count",
                                          "step",    "setpause", "setstepmul", NULL};
    const int option = luaL_checkoption(lua, 1, "collect", options);
    if (option == 3) {
        lua_pushnumber(lua, (lua_Number)engine_of(lua)->used / 1024);
        return 1;
    }
    if (option == 4) {
        lua_pushboolean(lua, lua_gc(lua, LUA_GCSTEP, 1));
        engine_check(lua); /* one step may have scanned the whole heap */
        return 1;
    }
    lua_pushinteger(lua, 0); /* other options are ignored: collection is automatic */
    return 1;
}

static int memory_used(lua_State *lua)
{
    lua_pushinteger(lua, (lua_Integer)(engine_of(lua)->used / 1024));
    return 1;
}

static int find_nothing(lua_State *lua)
{
    if (lua_type(lua, 2) == LUA_TSTRING || lua_type(lua, 2) == LUA_TNUMBER) {
        return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                          lua_tostring(lua, 2));
    }
    return 0;
}

/* Replaces Lua's unpack, in which the count can overflow. */
static int unpack(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    const int64_t first = luaL_optint(lua, 2, 1);
    const int64_t last = lua_isnoneornil(lua, 3) ? (int)lua_objlen(lua, 1) : luaL_checkint(lua, 3);
    const int64_t count = last < first ? 0 : last - first + 1;
    if (count > INT32_MAX || lua_checkstack(lua, (int)count) == 0) {
        return luaL_error(lua, "too many results to unpack");
    }
    for (int64_t i = first; i <= last; i++) {
        lua_rawgeti(lua, 1, (int)i);
    }
    engine_work(lua, (size_t)count * WORK_OF_ELEMENT);
    return (int)count;
}

void refuse_unknown_names(lua_State *lua)
{
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, find_nothing);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, -2);
}

/* Copies functions of Lua's own library, which is in the globals of a new state. */
static void copy(lua_State *lua, const char *const *names)
{
    for (; *names != NULL; names++) {
        lua_getfield(lua, LUA_GLOBALSINDEX, *names);
        lua_setfield(lua, -2, *names);
    }
}

static void open_library(lua_State *lua, lua_CFunction open, const char *name)
{
    lua_pushcfunction(lua, open);
    lua_pushstring(lua, name);
    lua_call(lua, 1, 0);
}

void add_base(lua_State *lua)
{
    static const char *const names[] = {"_VERSION", "assert",   "error",  "getmetatable",
                                        "ipairs",   "rawequal", "rawset", "select",
                                        "tonumber", "tostring", "type",   NULL};
    static const luaL_Reg functions[] = {{"collectgarbage", collect_garbage},
                                         {"gcinfo", memory_used},
                                         {"loadstring", load_string},
                                         {"next", next_pair},
                                         {"pcall", protected_call},
                                         {"rawget", raw_get},
                                         {"setmetatable", set_metatable},
                                         {"unpack", unpack},
                                         {"xpcall", protected_call_with_handler},
                                         {NULL, NULL}};
    open_library(lua, luaopen_base, "");
    open_library(lua, luaopen_table, LUA_TABLIBNAME);
    open_library(lua, luaopen_string, LUA_STRLIBNAME);
    open_library(lua, luaopen_math, LUA_MATHLIBNAME);
    copy(lua, names);
    override(lua, "rawset", raw_set);
    luaL_register(lua, NULL, functions);
    lua_getfield(lua, -1, "next");
    lua_pushcclosure(lua, pairs, 1);
    lua_setfield(lua, -2, "pairs");
    lua_getfield(lua, LUA_GLOBALSINDEX, "table");
    lua_getfield(lua, -1, "concat");
    lua_pushcclosure(lua, load_pieces, 1);
    lua_setfield(lua, -3, "load");
    lua_pop(lua, 1);
    refuse_unknown_names(lua);
}

/* ---- math ---- */

/* Gives the same sequence as Redis, which uses the generator of drand48(3). */
static int random_number(lua_State *lua)
{
    struct engine *engine = engine_of(lua);
    engine->random = (engine->random * 0x5deece66d + 0xb) & 0xffffffffffff;
    const lua_Number part = (lua_Number)((engine->random >> 17) % INT32_MAX) / INT32_MAX;
    if (lua_gettop(lua) == 0) {
        lua_pushnumber(lua, part);
        return 1;
    }
    if (lua_gettop(lua) > 2) {
        return luaL_error(lua, "wrong number of arguments");
    }
    const bool both = lua_gettop(lua) == 2;
    const int low = both ? luaL_checkint(lua, 1) : 1;
    const int high = luaL_checkint(lua, both ? 2 : 1);
    luaL_argcheck(lua, low <= high, both ? 2 : 1, "interval is empty");
    const int count = (int)((unsigned)high - (unsigned)low + 1); /* wraps around, as in Redis */
    lua_pushnumber(lua, floor(part * count) + low);
    return 1;
}

static int seed_random(lua_State *lua)
{
    engine_of(lua)->random = (uint64_t)(uint32_t)luaL_checkint(lua, 1) << 16 | 0x330e;
    return 0;
}

void add_math_functions(lua_State *lua)
{
    lua_getfield(lua, LUA_GLOBALSINDEX, "math");
    lua_pushcfunction(lua, random_number);
    lua_setfield(lua, -2, "random");
    lua_pushcfunction(lua, seed_random);
    lua_setfield(lua, -2, "randomseed");
    override(lua, "max", call_with_numbers);
    override(lua, "min", call_with_numbers);
    protect_table(lua);
    lua_setfield(lua, -2, "math");
}

/* ---- os ---- */

static int processor_seconds(lua_State *lua)
{
    lua_pushnumber(lua, (lua_Number)clock() / CLOCKS_PER_SEC);
    return 1;
}

/* As in Redis 7.4, the table has only os.clock. */
void add_os(lua_State *lua)
{
    lua_newtable(lua);
    lua_pushcfunction(lua, processor_seconds);
    lua_setfield(lua, -2, "clock");
    protect_table(lua);
    lua_setfield(lua, -2, "os");
}
