/* The table `redis` of scripts. */
#include "base/limits.h"
#include "node/config/version.h"
#include "node/resp/number.h"
#include "node/scripts/engine_state.h"
#include "node/scripts/lua_layout.h"
#include "node/scripts/sha1.h"

#include <stdlib.h>
#include <string.h>

/* Raises an error that has no line number in its text. */
static int raise(lua_State *lua, const char *text)
{
    push_error(lua, text);
    return lua_error(lua);
}

/* Reads the arguments of redis.call. Returns the error, or NULL. */
static const char *read_arguments(lua_State *lua, struct engine *engine, size_t count)
{
    if (count == 0) {
        return "ERR Please specify at least one argument for this redis lib call";
    }
    if (count > engine->argv_max) {
        struct bytes *argv = realloc(engine->argv, 2 * count * sizeof(*argv));
        engine->argv = argv == NULL ? engine->argv : argv;
        char(*numbers)[40] = realloc(engine->numbers, 2 * count * sizeof(*numbers));
        engine->numbers = numbers == NULL ? engine->numbers : numbers;
        if (argv == NULL || numbers == NULL) {
            return "ERR out of memory";
        }
        engine->argv_max = 2 * count;
    }
    size_t total = 0;
    for (size_t i = 0; i < count; i++) {
        const int type = lua_type(lua, (int)i + 1);
        if (type == LUA_TNUMBER) {
            const lua_Number number = lua_tonumber(lua, (int)i + 1);
            /* -0 becomes 0, which commands take for an integer. */
            const size_t size = format_double(engine->numbers[i], number == 0 ? 0 : number);
            engine->argv[i] = (struct bytes){engine->numbers[i], size};
        } else if (type == LUA_TSTRING) {
            engine->argv[i].data = lua_tolstring(lua, (int)i + 1, &engine->argv[i].size);
        } else {
            return "ERR Lua redis lib command arguments must be strings or integers";
        }
        total += engine->argv[i].size;
    }
    /* Limit the total: a script may pass one long string many times, and the command copies
     * each. */
    engine->over = engine->over || total > engine->churn_left;
    if (engine->over || engine->stopped) {
        engine_check(lua);
    }
    return total > CONNECTION_INPUT_MAX ? "ERR the command is too large" : NULL;
}

#define REPLY_KEPT_RUNNING (64 * 1024) /* of engine->reply, between the commands of a script */

static int call_command(lua_State *lua, bool raises)
{
    struct engine *engine = engine_of(lua);
    const size_t count = (size_t)lua_gettop(lua);
    const char *fault = read_arguments(lua, engine, count);
    if (fault != NULL) {
        push_error(lua, fault);
        return raises ? lua_error(lua) : 1;
    }
    struct reply_writer reply = {.out = &engine->reply, .protocol = engine->protocol};
    buf_reset(&engine->reply, REPLY_KEPT_RUNNING);
    engine->raises = raises;
    engine->host->call(engine->host->context, engine->argv, count, &reply);
    lua_settop(lua, 0); /* the arguments may fill the stack */
    engine_check(lua);
    buf_append(&engine->reply, "", 1); /* a zero byte ends any search for a line's end */
    if (engine->reply.failed) {
        return raise(lua, "ERR out of memory");
    }
    const bool failed = *buf_head(&engine->reply) == '-';
    if (failed || engine_reply_use(engine) == REPLY_USED) {
        (void)push_reply(lua, buf_head(&engine->reply));
    }
    buf_reset(&engine->reply, REPLY_KEPT_RUNNING);
    return raises && failed ? lua_error(lua) : lua_gettop(lua);
}

/* True if the frame is of a Lua function that is executing `return f(...)`. Lua replaces such a
 * frame only if f is a Lua function too. */
static bool makes_tail_call(const struct frame *frame)
{
    const struct function_head *function = frame->function->pointer;
    return frame->function->type == LUA_TFUNCTION && !function->is_c &&
           (frame->next_instruction[-1] & OPCODE_MASK) == OPCODE_TAIL_CALL;
}

enum reply_use engine_reply_use(const struct engine *engine)
{
    const struct frame *frame = ((const struct thread_state *)engine->running)->frame;
    if (frame->results_wanted == LUA_MULTRET && makes_tail_call(frame - 1)) {
        frame--;
    }
    return frame->results_wanted != 0 ? REPLY_USED : engine->raises ? REPLY_CHECKED : REPLY_IGNORED;
}

static int call(lua_State *lua)
{
    return call_command(lua, true);
}

static int protected_call(lua_State *lua)
{
    return call_command(lua, false);
}

static int error_reply(lua_State *lua)
{
    if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
        push_error(lua, "ERR wrong number or type of arguments");
        return 1;
    }
    const char *text = lua_tostring(lua, 1);
    text += *text == '-';
    lua_pushfstring(lua, strchr(text, ' ') == NULL ? "ERR %s" : "%s", text);
    push_error(lua, lua_tostring(lua, -1));
    return 1;
}

static int status_reply(lua_State *lua)
{
    if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
        push_error(lua, "ERR wrong number or type of arguments");
        return 1;
    }
    lua_createtable(lua, 0, 1);
    lua_pushvalue(lua, 1);
    lua_setfield(lua, -2, "ok");
    return 1;
}

static int sha1hex(lua_State *lua)
{
    char digits[SHA1_TEXT_SIZE];
    struct bytes text;
    if (lua_gettop(lua) != 1) {
        return raise(lua, "ERR wrong number of arguments");
    }
    text.data = lua_tolstring(lua, 1, &text.size);
    text.size = text.data == NULL ? 0 : text.size;
    sha1_text(text, digits);
    engine_work(lua, WORK_OF_ELEMENT * text.size);
    lua_pushlstring(lua, digits, sizeof(digits));
    return 1;
}

static int write_log(lua_State *lua)
{
    const int count = lua_gettop(lua);
    if (count < 2) {
        return raise(lua, "ERR redis.log() requires two arguments or more.");
    }
    if (lua_isnumber(lua, 1) == 0) {
        return raise(lua, "ERR First argument must be a number (log level).");
    }
    const lua_Number level = lua_tonumber(lua, 1);
    if (!(level >= 0 && level <= 3)) {
        return raise(lua, "ERR Invalid log level.");
    }
    lua_pushliteral(lua, "");
    for (int i = 2; i <= count; i++) {
        engine_step(lua);
        if (lua_isstring(lua, i) != 0) {
            lua_pushstring(lua, i == 2 ? "" : " ");
            lua_pushvalue(lua, i);
            lua_concat(lua, 3);
        }
    }
    struct bytes text;
    text.data = lua_tolstring(lua, -1, &text.size);
    const struct engine_host *host = engine_of(lua)->host;
    host->log(host->context, (int)level, text);
    engine_work(lua, 64 * WORK_OF_STEP); /* the cost of a system call */
    return 0;
}

static int set_protocol(lua_State *lua)
{
    if (lua_gettop(lua) != 1) {
        return raise(lua, "ERR redis.setresp() requires one argument.");
    }
    const lua_Number protocol = lua_tonumber(lua, 1);
    if (protocol != 2 && protocol != 3) {
        return raise(lua, "ERR RESP version must be 2 or 3.");
    }
    engine_of(lua)->protocol = (int)protocol;
    return 0;
}

/* redis.set_repl only checks its argument: replicas always get what a script has changed. */
static int set_replication(lua_State *lua)
{
    const lua_Number flags = lua_tonumber(lua, 1);
    if (lua_gettop(lua) != 1) {
        return raise(lua, "ERR redis.set_repl() requires one argument.");
    }
    if (!(flags >= 0 && flags <= 3)) {
        return raise(lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or "
                          "REPL_NONE.");
    }
    return 0;
}

static int return_true(lua_State *lua)
{
    lua_pushboolean(lua, 1);
    return 1;
}

static int return_nothing(lua_State *lua)
{
    (void)lua;
    return 0;
}

static int check_access(lua_State *lua)
{
    struct engine *engine = engine_of(lua);
    const size_t count = (size_t)lua_gettop(lua);
    const char *fault = read_arguments(lua, engine, count);
    if (fault == NULL && !engine->host->knows(engine->host->context, engine->argv, count)) {
        fault = "ERR Invalid command passed to redis.acl_check_cmd()";
    }
    if (fault != NULL) {
        return raise(lua, fault);
    }
    lua_pushboolean(lua, engine->host->permits(engine->host->context, engine->argv, count));
    engine_check(lua);
    return 1;
}

struct named_number {
    const char *name;
    int value;
};

static void add_numbers(lua_State *lua, const struct named_number *numbers)
{
    for (; numbers->name != NULL; numbers++) {
        lua_pushinteger(lua, numbers->value);
        lua_setfield(lua, -2, numbers->name);
    }
}

void add_redis_log(lua_State *lua)
{
    static const struct named_number numbers[] = {{"LOG_DEBUG", 0},
                                                  {"LOG_VERBOSE", 1},
                                                  {"LOG_NOTICE", 2},
                                                  {"LOG_WARNING", 3},
                                                  {"REDIS_VERSION_NUM", REDIS_COMPATIBLE_NUMBER},
                                                  {NULL, 0}};
    add_numbers(lua, numbers);
    lua_pushcfunction(lua, write_log);
    lua_setfield(lua, -2, "log");
    lua_pushliteral(lua, REDIS_COMPATIBLE_VERSION);
    lua_setfield(lua, -2, "REDIS_VERSION");
}

void add_redis(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"acl_check_cmd", check_access},
                                         {"breakpoint", return_nothing},
                                         {"call", call},
                                         {"debug", return_nothing},
                                         {"error_reply", error_reply},
                                         {"pcall", protected_call},
                                         {"replicate_commands", return_true},
                                         {"set_repl", set_replication},
                                         {"setresp", set_protocol},
                                         {"sha1hex", sha1hex},
                                         {"status_reply", status_reply},
                                         {NULL, NULL}};
    static const struct named_number numbers[] = {{"REPL_NONE", 0},  {"REPL_AOF", 1},
                                                  {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2},
                                                  {"REPL_ALL", 3},   {NULL, 0}};
    lua_createtable(lua, 0, 24);
    luaL_register(lua, NULL, functions);
    add_numbers(lua, numbers);
    add_redis_log(lua);
    protect_table(lua);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, -3, "server"); /* Valkey's name for it */
    lua_setfield(lua, -2, "redis");
}
