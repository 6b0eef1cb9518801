/*
 * The internals of the engine, for the files that add functions to its sandbox. Everything here
 * runs within a script. On an error or without memory, Lua leaves a C function by longjmp, so such
 * a function must hold no resource that Lua does not free.
 *
 * A function for scripts must stay interruptible: each of its loops calls engine_step or
 * engine_work, unless the loop makes just one pass over one string or table.
 */
#ifndef TORC_NODE_SCRIPTS_ENGINE_STATE_H
#define TORC_NODE_SCRIPTS_ENGINE_STATE_H

#include "node/scripts/engine.h"
#include "node/scripts/lua_layout.h"

#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>

#define SCRIPT_BUCKETS 256

/* Fixed indexes in Lua's registry: the globals of scripts and of libraries, and functions that
 * every run needs. */
enum {
    GLOBALS = 1,
    LIBRARY_GLOBALS = 2,
    LOADING_GLOBALS = 3,
    DESCRIBE_ERROR = 4,
    CALL_GUARDED = 5,
    LOADING_NAMES = 6, /* of the functions that a library has registered so far */
    LATE_ERRORS = 7,   /* error texts that Lua must be able to use without allocating */
    NAME_OF_KEYS = 8,  /* the strings "KEYS" and "ARGV", so that no run has to hash them */
    NAME_OF_ARGV = 9,
};

/* What a script may set in cjson. */
struct json_options {
    int encode_depth_max, decode_depth_max, precision;
    int sparse_ratio, sparse_safe;
    bool convert_sparse, decode_invalid, keep_buffer;
    enum json_invalid { JSON_INVALID_ERROR, JSON_INVALID_NUMBER, JSON_INVALID_NULL } encode_invalid;
};
extern const struct json_options json_defaults;

/* Free lists of small blocks that Lua has released, by size: up to 16 bytes, up to 32, and so
 * on. */
#define SPARE_STEP 16
#define SPARE_LISTS 8
struct spare_block {
    struct spare_block *next;
};

struct engine {
    lua_State *lua;

    /* script_limits.c */
    const struct engine_host *host; /* of the script that runs; else NULL */
    lua_State *running;             /* `lua`, or a coroutine; NULL without a script */
    struct spare_block *spare[SPARE_LISTS];
    size_t spare_bytes;
    size_t used, used_max; /* bytes allocated by Lua */
    size_t churn_left;     /* bytes that the script may still allocate; freeing does not add any */
    int large_blocks[64];  /* the number of blocks of 2^index to 2^(index+1) bytes */
    uint64_t large_sizes;  /* a bit for each nonzero entry of large_blocks */
    size_t scan_max;       /* bytes that the instructions between two checks may scan */
    size_t work;           /* since the last check */
    size_t step_work;      /* the work that one instruction counts as */
    bool must_allocate;    /* Lua cannot survive a failed allocation now; the script ends later */
    bool over;             /* the script has exceeded its memory limit */
    bool stopped;          /* the script has to end */

    size_t used_after_collection;
    size_t reply_max;        /* size of the output at which the reply is too long */
    bool has_keys;           /* KEYS and ARGV of the last script are still set */
    struct library *loading; /* the library that is registering its functions; else NULL */
    int protocol;            /* in which commands reply to the script */
    bool raises;             /* the command under way was called by redis.call, not redis.pcall */
    uint64_t random;         /* state of math.random */
    struct json_options json;
    struct buf reply;   /* of the last command */
    struct bytes *argv; /* of the next command; room for argv_max */
    size_t argv_max;
    char (*numbers)[40]; /* text for the arguments in `argv` that are Lua numbers */
    struct script *scripts[SCRIPT_BUCKETS]; /* by the hash of the text */
    struct script *by_name[SCRIPT_BUCKETS];
    size_t script_count, script_bytes;
};

static inline struct engine *engine_of(lua_State *lua)
{
    return shared_state_of(lua)->engine;
}

/* A function to run under limits. Both functions find `argument` at index 1 of the Lua stack. */
struct engine_task {
    lua_CFunction function;
    /* Writes the reply if `function` has raised an error. The error is at index 2: usually {err,
     * source, line}, but it may be any value. */
    lua_CFunction reply_failure;
    void *argument;
    const struct engine_limits *limits;
    const struct engine_host *host;
    struct reply_writer *reply;
    uint64_t seed; /* of math.random */
};
/* The only way to run Lua code. Nothing is replied unless the result is ENGINE_REPLIED. */
enum engine_result engine_guard(struct engine *engine,
                                const struct engine_task *task) TORC_MUST_USE;

/* Like luaL_loadbuffer, but refuses bytecode. Does not return if the script has to end. */
bool engine_compile(lua_State *lua, struct bytes text, const char *name) TORC_MUST_USE;
/* Moves the value on top of the stack into the registry, and returns its reference. */
int engine_keep(lua_State *lua);

/* ---- the budget of a script ---- */

/* The unit of work is the time that it takes to copy one byte. */
#define WORK_BETWEEN_CHECKS (64u * 1024)
#define WORK_OF_STEP 64u    /* of a simple instruction */
#define WORK_OF_ELEMENT 16u /* of moving one element of a table */

void *budget_allocate(void *context, void *block, size_t old_size, size_t size);
void budget_deinit(struct engine *engine);
void budget_begin(struct engine *engine, const struct engine_limits *limits,
                  const struct engine_host *host);
/* Call it when the script switches to another coroutine. */
void budget_switch(struct engine *engine, lua_State *thread);
enum engine_result budget_end(struct engine *engine);

/* False: the host has no room for so many more bytes. */
bool engine_make_room(const struct engine *engine, size_t size) TORC_MUST_USE;
/* Counts memory that the script uses outside of Lua. Does not return if that exceeds the limit. */
void engine_charge(lua_State *lua, size_t size);

/* Calls host.must_stop. True: the script has to end, and its next instruction raises an error. */
bool engine_poll(struct engine *engine);
/* Like engine_poll, but does not return if the script has to end. */
void engine_check(lua_State *lua);

/* Counts work where no error may be raised. True: the script has to end. */
static inline bool engine_add_work(struct engine *engine, size_t work)
{
    engine->work += work;
    return engine->work >= WORK_BETWEEN_CHECKS ? engine_poll(engine) : engine->stopped;
}

/* Counts work. Does not return if the script has to end. */
static inline void engine_work(lua_State *lua, size_t work)
{
    if (engine_add_work(engine_of(lua), work)) {
        engine_check(lua);
    }
}

/* Like engine_work, for the most that one instruction may cost: a pass over any string or table. */
static inline void engine_step(lua_State *lua)
{
    engine_work(lua, engine_of(lua)->step_work);
}

/* False if Lua's structs do not match lua_layout.h. tables_fit may raise a Lua error. */
bool intern_fits(lua_State *lua);
bool tables_fit(lua_State *lua);

/* ---- values and functions ---- */

/* Pushes a RESP reply as a Lua value. Returns the position after the reply. */
const char *push_reply(lua_State *lua, const char *at);
/* Writes the value on top of the stack as one reply, and removes it. */
void write_value(lua_State *lua, struct reply_writer *reply);
/* Pushes {err = text}. */
void push_error(lua_State *lua, const char *text);

/* Replaces the table on top of the stack with a read-only proxy of it. */
void protect_table(lua_State *lua);
/* Makes it an error to read a name that the table on top of the stack does not have. */
void refuse_unknown_names(lua_State *lua);
/* Gives the table on top of the stack a _NAME and a _VERSION, protects it, and stores it under
 * `name` in the table below. */
void put_library(lua_State *lua, const char *name, const char *version);
/* If the value at `index` is a proxy made by protect_table, pushes the real table. */
bool push_protected(lua_State *lua, int index);
/* Raises an error unless the first argument is a table that may be changed. */
void check_changeable(lua_State *lua);

/* Replaces Lua's function `name`, in the table on top of the stack, with `function`. */
void override(lua_State *lua, const char *name, lua_CFunction function);
/* Calls the function that `override` has replaced, in the same frame, so that errors name the right
 * function and line. */
static inline int call_overridden(lua_State *lua)
{
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}
/* Converts a numeric string argument to a number, and counts the work: a Lua function may get
 * thousands of arguments, and each string may be huge. */
void convert_number(lua_State *lua, int index);
/* For `override`: wraps a function that takes any number of numeric arguments. */
int call_with_numbers(lua_State *lua);

/* Each of these adds functions to the table on top of the stack. */
void add_base(lua_State *lua);
void add_coroutines(lua_State *lua);
void add_table_functions(lua_State *lua);
void add_string_functions(lua_State *lua);
void add_math_functions(lua_State *lua);
void add_os(lua_State *lua);
void add_redis(lua_State *lua);
void add_bit(lua_State *lua);
void add_struct(lua_State *lua);
void add_cjson(lua_State *lua);
void add_cmsgpack(lua_State *lua);
/* Adds redis.log, the redis.LOG_* constants, and the version. */
void add_redis_log(lua_State *lua);
/* Prepares the globals of libraries. Leaves the stack unchanged. */
void add_libraries(lua_State *lua);

#endif
