/*
 * The inside of the engine, for the files that add functions to its sandbox. All that is here runs
 * within a script: Lua leaves a function by a jump when there is an error or no memory, so hold
 * nothing then that Lua does not free.
 */
#ifndef TORC_NODE_SCRIPTS_ENGINE_STATE_H
#define TORC_NODE_SCRIPTS_ENGINE_STATE_H

#include "node/scripts/engine.h"

#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>

#define SCRIPT_BUCKETS 256

/* Places in Lua's registry: what scripts see, the same for libraries, and functions that each run
 * needs. */
enum {
    GLOBALS = 1,
    LIBRARY_GLOBALS = 2,
    LOADING_GLOBALS = 3,
    DESCRIBE_ERROR = 4,
    CALL_GUARDED = 5,
    LOADING_NAMES = 6, /* of the functions that a library has registered so far */
};

/* What a script may set in cjson. */
struct json_options {
    int encode_depth_max, decode_depth_max, precision;
    int sparse_ratio, sparse_safe;
    bool convert_sparse, decode_invalid, keep_buffer;
    enum json_invalid { JSON_INVALID_ERROR, JSON_INVALID_NUMBER, JSON_INVALID_NULL } encode_invalid;
};
extern const struct json_options json_defaults;

/* Small blocks that Lua has given back, in lists by size: up to 16 bytes, up to 32, ... */
#define SPARE_STEP 16
#define SPARE_LISTS 8
struct spare_block {
    struct spare_block *next;
};

struct engine {
    lua_State *lua;
    struct spare_block *spare[SPARE_LISTS];
    size_t spare_bytes;
    size_t used, used_max; /* bytes of Lua */
    size_t used_after_collection;
    size_t churn_left;       /* bytes that it may still ask for, also if it gives them back */
    size_t reply_max;        /* size of the output at which the reply is too long */
    bool over;               /* it wanted more */
    bool stopped;            /* the host ends the script */
    bool has_keys;           /* KEYS and ARGV are there, from the last script */
    struct library *loading; /* registers its functions; else NULL */
    const struct engine_host *host; /* of the script that runs */
    int protocol;                   /* in which commands reply to the script */
    uint64_t random;                /* state of math.random */
    struct json_options json;
    struct buf reply;   /* of the last command */
    struct bytes *argv; /* of the next command; room for argv_max */
    size_t argv_max;
    char (*numbers)[40]; /* texts of those that are numbers */
    struct script *scripts[SCRIPT_BUCKETS];
    size_t script_count, script_bytes;
};

/* False: the host has no room for so many more bytes. */
bool engine_make_room(const struct engine *engine, size_t size) TORC_MUST_USE;

static inline struct engine *engine_of(lua_State *lua)
{
    void *engine;
    (void)lua_getallocf(lua, &engine);
    return engine;
}

/* Calls function(argument) with these limits. *failed: it has raised an error, which is at place 2
 * of the stack as {err, source, line}, if the result is ENGINE_REPLIED. */
enum engine_result engine_guard(struct engine *engine, const struct engine_limits *limits,
                                const struct engine_host *host, lua_CFunction function,
                                void *argument, bool *failed) TORC_MUST_USE;
/* Call it then, at the end. */
void engine_tidy(struct engine *engine);

/* Call it in every loop that may take long. Does not return if the script has to end. */
void engine_check(lua_State *lua);
/* Call it after work on so many bytes. */
static inline void engine_check_bytes(lua_State *lua, size_t size)
{
    if (size >= 16 * 1024) {
        engine_check(lua);
    }
}

/* Puts a RESP reply on the stack as a Lua value. Returns the position behind it. */
const char *push_reply(lua_State *lua, const char *at);
/* Writes the value on top of the stack as one reply, and removes it. */
void write_value(lua_State *lua, struct reply_writer *reply);
/* Puts {err = text} on the stack; "ERR " goes in front if it has no code. */
void push_error(lua_State *lua, const char *text);

/* Replaces the table on top of the stack by one that shows the same and cannot be changed. */
void protect_table(lua_State *lua);
/* Makes it an error to read a name that the table on top of the stack does not have. */
void refuse_unknown_names(lua_State *lua);
/* The same, and puts it as a library into the table below it. */
void put_library(lua_State *lua, const char *name, const char *version);
/* If the value at `index` is such a table, puts what it shows on the stack. */
bool push_protected(lua_State *lua, int index);

/* Each puts functions into the table on top of the stack. */
void add_base(lua_State *lua);
void add_table_functions(lua_State *lua);
void add_string_functions(lua_State *lua);
void add_math_functions(lua_State *lua);
void add_os(lua_State *lua);
void add_redis(lua_State *lua);
void add_bit(lua_State *lua);
void add_struct(lua_State *lua);
void add_cjson(lua_State *lua);
void add_cmsgpack(lua_State *lua);
/* What redis.log and redis.LOG_... are, and the version. */
void add_redis_log(lua_State *lua);
/* Prepares the globals of libraries. The stack is as it was. */
void add_libraries(lua_State *lua);

#endif
