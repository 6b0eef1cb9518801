/*
 * The inside of the engine, for the files that add functions to its sandbox. All that is here runs
 * within a script: Lua leaves a function by a jump when there is an error or no memory, so hold
 * nothing then that Lua does not free.
 *
 * A function for scripts must not take long unnoticed: each of its loops calls engine_step or
 * engine_work, unless it makes one pass over one string or table.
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
    LATE_ERRORS = 7,   /* texts that Lua must find without allocating */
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

    /* budget.c */
    const struct engine_host *host; /* of the script that runs; else NULL */
    lua_State *running;             /* `lua`, or a coroutine; NULL without a script */
    struct spare_block *spare[SPARE_LISTS];
    size_t spare_bytes;
    size_t used, used_max; /* bytes of Lua */
    size_t churn_left;     /* bytes that it may still ask for, also if it gives them back */
    int large_blocks[64];  /* how many there are of 2^index bytes, or up to twice that */
    uint64_t large_sizes;  /* a bit for each of these counts that is not 0 */
    size_t scan_max;       /* bytes that the steps between two checks may go through */
    size_t work;           /* since the last check */
    size_t step_work;      /* what a step counts as */
    bool must_allocate;    /* Lua could not cope with a refusal; the script ends afterwards */
    bool over;             /* it wanted more memory */
    bool stopped;          /* the script has to end */

    size_t used_after_collection;
    size_t reply_max;        /* size of the output at which the reply is too long */
    bool has_keys;           /* KEYS and ARGV are there, from the last script */
    struct library *loading; /* registers its functions; else NULL */
    int protocol;            /* in which commands reply to the script */
    bool raises;             /* the command under way was called by redis.call, not redis.pcall */
    uint64_t random;         /* state of math.random */
    struct json_options json;
    struct buf reply;   /* of the last command */
    struct bytes *argv; /* of the next command; room for argv_max */
    size_t argv_max;
    char (*numbers)[40]; /* texts of those that are numbers */
    struct script *scripts[SCRIPT_BUCKETS];
    size_t script_count, script_bytes;
};

static inline struct engine *engine_of(lua_State *lua)
{
    void *engine;
    (void)lua_getallocf(lua, &engine);
    return engine;
}

/* Something to do within limits. Both functions find `argument` at place 1 of the stack. */
struct engine_task {
    lua_CFunction function;
    /* Replies if `function` has raised an error. That is at place 2: usually {err, source, line},
     * but it may be anything. */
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

/* As luaL_loadbuffer, for text alone. Does not return if the script has to end. */
bool engine_compile(lua_State *lua, struct bytes text, const char *name) TORC_MUST_USE;
/* Moves the value on top of the stack into the registry, and returns its place there. */
int engine_keep(lua_State *lua);

/* ---- the budget of a script ---- */

/* Work is counted in bytes that could be copied in the same time. */
#define WORK_BETWEEN_CHECKS (64u * 1024)
#define WORK_OF_STEP 64u    /* of a simple instruction */
#define WORK_OF_ELEMENT 16u /* to move one of a table */

void *budget_allocate(void *context, void *block, size_t old_size, size_t size);
void budget_deinit(struct engine *engine);
void budget_begin(struct engine *engine, const struct engine_limits *limits,
                  const struct engine_host *host);
/* The script goes on in this coroutine. */
void budget_switch(struct engine *engine, lua_State *thread);
enum engine_result budget_end(struct engine *engine);

/* False: the host has no room for so many more bytes. */
bool engine_make_room(const struct engine *engine, size_t size) TORC_MUST_USE;
/* Counts memory that the script takes outside of Lua. Does not return if it cannot have it. */
void engine_charge(lua_State *lua, size_t size);

/* Asks the host. True: the script has to end, and its next instruction raises an error. */
bool engine_poll(struct engine *engine);
/* The same, but it does not return if the script has to end. */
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

/* The same for what costs as much as an instruction may: one pass over any string or table. */
static inline void engine_step(lua_State *lua)
{
    engine_work(lua, engine_of(lua)->step_work);
}

/* False if Lua's structs do not look as lua_layout.h says. The second may raise an error. */
bool intern_fits(lua_State *lua);
bool tables_fit(lua_State *lua);

/* ---- values and functions ---- */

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
/* Raises an error unless the first argument is a table that may be changed. */
void check_changeable(lua_State *lua);

/* Puts `function` in the place of one of Lua's own, in the table on top of the stack. */
void override(lua_State *lua, const char *name, lua_CFunction function);
/* Ends such a function with Lua's own, so that errors name the function and the line. */
static inline int call_overridden(lua_State *lua)
{
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}
/* Turns the argument into a number if it is the text of one: Lua's functions take thousands of
 * arguments, and each text may be huge. */
void convert_number(lua_State *lua, int index);
/* For override: a function that takes any count of numbers. */
int call_with_numbers(lua_State *lua);

/* Each puts functions into the table on top of the stack. */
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
/* What redis.log and redis.LOG_... are, and the version. */
void add_redis_log(lua_State *lua);
/* Prepares the globals of libraries. The stack is as it was. */
void add_libraries(lua_State *lua);

#endif
