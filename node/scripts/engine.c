#include "node/scripts/engine_state.h"
#include "node/scripts/sha1.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define SCRIPT_BYTES_MAX (8 * 1024 * 1024) /* limit of the cache of compiled scripts */
#define SCRIPT_COUNT_MAX 1024
#define REPLY_KEPT 4096
/* Garbage that outlives its script is overhead, and costs keys. */
#define GARBAGE_KEPT (256 * 1024)
#define GARBAGE_MAX (1024 * 1024) /* see engine_is_bloated */
#define CHUNK_NAME "@user_script"
#define PIECE_SIZE 512 /* of text that is compiled between two checks */

/* ---- creating and destroying ---- */

static int describe_error(lua_State *lua);
static int call_guarded(lua_State *lua);

/* Lua creates these strings where no handler catches an error. If it had to allocate them after the
 * script has used up its memory, it would end the process. So they are kept interned. */
static void keep_late_errors(lua_State *lua)
{
    lua_createtable(lua, 2, 0);
    lua_pushliteral(lua, "error in error handling");
    lua_rawseti(lua, -2, 1);
    lua_pushliteral(lua, "C stack overflow");
    lua_rawseti(lua, -2, 2);
    lua_rawseti(lua, LUA_REGISTRYINDEX, LATE_ERRORS);
}

static int build(lua_State *lua)
{
    assert(tables_fit(lua));
    lua_createtable(lua, 0, 48);
    add_base(lua);
    add_coroutines(lua);
    add_table_functions(lua);
    add_string_functions(lua);
    add_math_functions(lua);
    add_os(lua);
    add_redis(lua);
    add_bit(lua);
    add_struct(lua);
    add_cjson(lua);
    add_cmsgpack(lua);
    lua_pushvalue(lua, -1);
    lua_rawseti(lua, LUA_REGISTRYINDEX, GLOBALS);
    protect_table(lua);
    lua_pushvalue(lua, -1);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, GLOBALS);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, "_G");
    lua_pop(lua, 1);
    lua_replace(lua, LUA_GLOBALSINDEX);
    add_libraries(lua);
    lua_pushcfunction(lua, describe_error);
    lua_rawseti(lua, LUA_REGISTRYINDEX, DESCRIBE_ERROR);
    lua_pushcfunction(lua, call_guarded);
    lua_rawseti(lua, LUA_REGISTRYINDEX, CALL_GUARDED);
    keep_late_errors(lua);
    lua_pushliteral(lua, "KEYS");
    lua_rawseti(lua, LUA_REGISTRYINDEX, NAME_OF_KEYS);
    lua_pushliteral(lua, "ARGV");
    lua_rawseti(lua, LUA_REGISTRYINDEX, NAME_OF_ARGV);
    return 0;
}

struct engine *engine_create(void)
{
    struct engine *engine = calloc(1, sizeof(*engine));
    if (engine == NULL) {
        return NULL;
    }
    engine->lua = lua_newstate(budget_allocate, engine);
    assert(engine->lua == NULL || intern_fits(engine->lua));
    if (engine->lua == NULL || lua_cpcall(engine->lua, build, NULL) != 0) {
        engine_destroy(engine);
        return NULL;
    }
    return engine;
}

static void forget_scripts(struct engine *engine)
{
    for (size_t i = 0; i < SCRIPT_BUCKETS; i++) {
        while (engine->scripts[i] != NULL) {
            struct script *script = engine->scripts[i];
            engine->scripts[i] = script->next;
            luaL_unref(engine->lua, LUA_REGISTRYINDEX, script->function);
            free(script);
        }
        engine->by_name[i] = NULL;
    }
    engine->script_count = 0;
    engine->script_bytes = 0;
}

void engine_destroy(struct engine *engine)
{
    if (engine == NULL) {
        return;
    }
    if (engine->lua != NULL) {
        forget_scripts(engine);
        lua_close(engine->lua);
    }
    budget_deinit(engine);
    buf_deinit(&engine->reply);
    free(engine->argv);
    free(engine->numbers);
    free(engine);
}

/* ---- compiling ---- */

static const struct {
    const char *name;
    unsigned flag;
} flag_names[] = {{"no-writes", SCRIPT_NO_WRITES},
                  {"allow-oom", SCRIPT_ALLOW_OOM},
                  {"allow-stale", SCRIPT_ALLOW_STALE},
                  {"no-cluster", SCRIPT_NO_CLUSTER},
                  {"allow-cross-slot-keys", SCRIPT_CROSS_SLOT}};

unsigned script_flag_of(struct bytes name)
{
    for (size_t i = 0; i < sizeof(flag_names) / sizeof(*flag_names); i++) {
        if (bytes_equal(name, bytes_of(flag_names[i].name))) {
            return flag_names[i].flag;
        }
    }
    return 0;
}

const char *script_flag_name(unsigned flag)
{
    for (size_t i = 0; i < sizeof(flag_names) / sizeof(*flag_names); i++) {
        if (flag_names[i].flag == flag) {
            return flag_names[i].name;
        }
    }
    return NULL;
}

/* Reads "a,b". False: an error was replied. */
static bool read_flags(struct bytes list, unsigned *flags, struct reply_writer *reply)
{
    while (list.size > 0) {
        const char *comma = memchr(list.data, ',', list.size);
        const size_t size = comma == NULL ? list.size : (size_t)(comma - list.data);
        const struct bytes name = {list.data, size};
        const unsigned flag = script_flag_of(name);
        *flags |= flag;
        if (flag == 0) {
            reply_error(reply, "ERR Unexpected flag in script shebang: %.*s",
                        (int)(size < 128 ? size : 128), name.data);
            return false;
        }
        list.data += size + (comma != NULL);
        list.size -= size + (comma != NULL);
    }
    return true;
}

/* Reads the first line if it is "#!lua ...". *body is the rest, with the line's end, so that lines
 * keep their numbers. False: an error was replied. */
static bool read_shebang(struct bytes text, struct bytes *body, unsigned *flags,
                         struct reply_writer *reply)
{
    *body = text;
    *flags = 0;
    if (text.size < 2 || memcmp(text.data, "#!", 2) != 0) {
        return true;
    }
    const char *end = memchr(text.data, '\n', text.size);
    if (end == NULL) {
        reply_error(reply, "ERR Invalid script shebang");
        return false;
    }
    *flags = SCRIPT_HAS_SHEBANG;
    *body = (struct bytes){end, text.size - (size_t)(end - text.data)};
    bool first = true;
    for (const char *at = text.data; at < end;) {
        const char *space = memchr(at, ' ', (size_t)(end - at));
        const char *word_end = space == NULL ? end : space;
        const struct bytes word = {at, (size_t)(word_end - at)};
        at = word_end + 1;
        if (word.size == 0) {
            continue;
        }
        const int shown = reply_shown_size(word);
        if (first && !bytes_equal(word, bytes_of("#!lua"))) {
            reply_error(reply, "ERR Unexpected engine in script shebang: %.*s", shown, word.data);
            return false;
        }
        if (!first && (word.size < 6 || memcmp(word.data, "flags=", 6) != 0)) {
            reply_error(reply, "ERR Unknown lua shebang option: %.*s", shown, word.data);
            return false;
        }
        if (!first && !read_flags(bytes_after(word, 6), flags, reply)) {
            return false;
        }
        first = false;
    }
    return true;
}

unsigned script_flags_of_text(struct bytes text)
{
    struct buf error = {0};
    struct bytes body;
    unsigned flags;
    const bool is_right = read_shebang(text, &body, &flags, &(struct reply_writer){.out = &error});
    buf_deinit(&error);
    return is_right ? flags : 0;
}

struct source {
    struct bytes rest;
    bool begun;
};

/* Feeds the compiler in pieces, and checks between them: the compiler runs no hook, and long chains
 * of `or` or `elseif` take quadratic time. Must run no Lua code, because a garbage collection would
 * free the name of the chunk. */
static const char *read_piece(lua_State *lua, void *context, size_t *size)
{
    struct source *source = context;
    const char *piece = source->rest.data;
    *size = source->rest.size < PIECE_SIZE ? source->rest.size : PIECE_SIZE;
    if (*size == 0 || (source->begun && engine_poll(engine_of(lua)))) {
        return NULL;
    }
    source->rest = (struct bytes){piece + *size, source->rest.size - *size};
    source->begun = true;
    return piece;
}

bool engine_compile(lua_State *lua, struct bytes text, const char *name)
{
    /* Compiled code could escape the sandbox. */
    if (text.size > 0 && text.data[0] == LUA_SIGNATURE[0]) {
        lua_pushliteral(lua, "a script is text, not compiled code");
        return false;
    }
    struct source source = {.rest = text};
    const int status = lua_load(lua, read_piece, &source, name);
    if (engine_of(lua)->stopped || engine_of(lua)->over) {
        engine_check(lua);
    }
    return status == 0;
}

int engine_keep(lua_State *lua)
{
    /* A Lua table loses entries if an allocation fails in the middle of a resize. */
    engine_of(lua)->must_allocate = true;
    const int place = luaL_ref(lua, LUA_REGISTRYINDEX);
    engine_of(lua)->must_allocate = false;
    return place;
}

struct compilation {
    struct bytes body;
    int function;
    struct reply_writer *reply;
};

static int compile(lua_State *lua)
{
    struct compilation *compilation = lua_touserdata(lua, 1);
    const struct bytes body = compilation->body;
    if (engine_compile(lua, body, CHUNK_NAME)) {
        compilation->function = engine_keep(lua);
    } else {
        reply_error(compilation->reply, "ERR Error compiling script (new function): %s%s",
                    body.data[0] == LUA_SIGNATURE[0] ? "user_script:1: " : "",
                    lua_tostring(lua, -1));
    }
    return 0;
}

/* Syntax errors are not raised, so an error during compilation means a lack of memory. */
static int reply_no_memory(lua_State *lua)
{
    const struct compilation *compilation = lua_touserdata(lua, 1);
    reply_error(compilation->reply, "ERR out of memory");
    return 0;
}

const struct script *engine_find(const struct engine *engine, struct bytes text)
{
    const uint64_t hash = XXH3_64bits(text.data, text.size);
    const struct script *script = engine->scripts[hash % SCRIPT_BUCKETS];
    while (script != NULL && (script->hash != hash || !bytes_equal(script->text, text))) {
        script = script->next;
    }
    return script;
}

static size_t bucket_of_name(const char *sha)
{
    return XXH3_64bits(sha, sizeof(uint64_t)) % SCRIPT_BUCKETS;
}

const struct script *engine_find_named(const struct engine *engine, const char *sha)
{
    const struct script *script = engine->by_name[bucket_of_name(sha)];
    while (script != NULL && memcmp(script->name, sha, SHA1_TEXT_SIZE) != 0) {
        script = script->next_by_name;
    }
    return script;
}

const struct script *engine_load(struct engine *engine, struct bytes text,
                                 const struct engine_limits *limits, const struct engine_host *host,
                                 struct reply_writer *reply, enum engine_result *result)
{
    *result = ENGINE_REPLIED;
    const struct script *found = engine_find(engine, text);
    if (found != NULL) {
        return found;
    }
    const uint64_t hash = XXH3_64bits(text.data, text.size);
    struct script **bucket = &engine->scripts[hash % SCRIPT_BUCKETS];
    unsigned flags;
    struct compilation compilation = {.function = LUA_NOREF, .reply = reply};
    if (!read_shebang(text, &compilation.body, &flags, reply)) {
        return NULL;
    }
    if (engine->script_count >= SCRIPT_COUNT_MAX || engine->script_bytes > SCRIPT_BYTES_MAX) {
        forget_scripts(engine);
    }
    const struct engine_task task = {compile, reply_no_memory, &compilation, limits, host, reply,
                                     0};
    *result = engine_guard(engine, &task);
    const bool compiled = *result == ENGINE_REPLIED && compilation.function != LUA_NOREF;
    const size_t name_size = SHA1_TEXT_SIZE + 1;
    struct script *script = compiled ? malloc(sizeof(*script) + name_size + text.size) : NULL;
    if (script == NULL) {
        luaL_unref(engine->lua, LUA_REGISTRYINDEX, compilation.function);
        if (compiled) {
            reply_error(reply, "ERR out of memory");
        }
        return NULL;
    }
    char *name = (char *)(script + 1);
    char *copy = name + name_size;
    sha1_text(text, name);
    name[SHA1_TEXT_SIZE] = '\0';
    memcpy(copy, text.data, text.size);
    struct script **by_name = &engine->by_name[bucket_of_name(name)];
    *script = (struct script){.next = *bucket,
                              .next_by_name = *by_name,
                              .name = name,
                              .function = compilation.function,
                              .flags = flags,
                              .text = {copy, text.size},
                              .hash = hash};
    *bucket = script;
    *by_name = script;
    engine->script_count++;
    engine->script_bytes += text.size;
    return script;
}

/* ---- running ---- */

struct run {
    const struct script *script;
    const struct engine_arguments *arguments;
    struct reply_writer *reply;
    size_t start; /* of the reply */
};

static void push_list(lua_State *lua, const struct bytes *values, size_t count)
{
    lua_createtable(lua, (int)count, 0);
    for (size_t i = 0; i < count; i++) {
        engine_work(lua, WORK_OF_STEP);
        lua_pushlstring(lua, values[i].data, values[i].size);
        lua_rawseti(lua, -2, (int)i + 1);
    }
}

/* Finds the Lua line that raised an error, skipping C functions. */
static bool find_line(lua_State *lua, lua_Debug *place)
{
    for (int level = 1; level <= 3; level++) {
        if (lua_getstack(lua, level, place) == 0) {
            return false;
        }
        lua_getinfo(lua, "Sl", place);
        if (*place->what != 'C') {
            return true;
        }
    }
    return true;
}

/* The error handler: turns the raised value into {err, source, line}. */
static int describe_error(lua_State *lua)
{
    lua_Debug place;
    if (engine_of(lua)->stopped) {
        return 1;
    }
    if (!lua_istable(lua, 1)) {
        lua_getfield(lua, LUA_GLOBALSINDEX, "tostring");
        lua_pushvalue(lua, 1);
        lua_call(lua, 1, 1);
        lua_createtable(lua, 0, 3);
        lua_pushliteral(lua, "ERR ");
        lua_pushvalue(lua, -3);
        lua_concat(lua, 2);
        lua_setfield(lua, -2, "err");
        lua_replace(lua, 1);
    }
    if (find_line(lua, &place)) {
        lua_settop(lua, 1);
        lua_pushstring(lua, place.source);
        lua_setfield(lua, 1, "source");
        lua_pushinteger(lua, place.currentline);
        lua_setfield(lua, 1, "line");
    }
    lua_settop(lua, 1);
    return 1;
}

static int run(lua_State *lua)
{
    const struct run *run = lua_touserdata(lua, 1);
    const struct engine_arguments *arguments = run->arguments;
    const bool in_library = run->script->in_library;
    lua_settop(lua, 0);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, run->script->function);
    push_list(lua, arguments->keys, arguments->key_count);
    push_list(lua, arguments->values, arguments->value_count);
    if (!in_library || engine_of(lua)->has_keys) {
        lua_rawgeti(lua, LUA_REGISTRYINDEX, GLOBALS);
        lua_rawgeti(lua, LUA_REGISTRYINDEX, NAME_OF_KEYS);
        in_library ? lua_pushnil(lua) : lua_pushvalue(lua, 2);
        lua_rawset(lua, -3);
        lua_rawgeti(lua, LUA_REGISTRYINDEX, NAME_OF_ARGV);
        in_library ? lua_pushnil(lua) : lua_pushvalue(lua, 3);
        lua_rawset(lua, -3);
        engine_of(lua)->has_keys = !in_library;
        lua_settop(lua, in_library ? 3 : 1);
    }
    lua_call(lua, in_library ? 2 : 0, 1);
    const struct engine_limits *limits = &arguments->limits;
    engine_of(lua)->reply_max =
        run->start +
        (limits->churn_max < limits->memory_max ? limits->churn_max : limits->memory_max);
    write_value(lua, run->reply);
    return 0;
}

/* Replies with the error on the stack, which may be any value. */
static int reply_failure(lua_State *lua)
{
    const struct run *run = lua_touserdata(lua, 1);
    const char *text = NULL;
    if (lua_istable(lua, 2)) {
        lua_getfield(lua, 2, "err");
        lua_getfield(lua, 2, "source");
        lua_getfield(lua, 2, "line");
        text = lua_tostring(lua, 3);
    }
    text = text == NULL ? "ERR unknown error" : text;
    text += *text == '-';
    if (lua_gettop(lua) == 5 && lua_isstring(lua, 4) && lua_isstring(lua, 5)) {
        reply_error(run->reply, "%s script: %s, on %s:%s.", text, run->script->name,
                    lua_tostring(lua, 4), lua_tostring(lua, 5));
    } else {
        reply_error(run->reply, "%s script: %s", text, run->script->name);
    }
    return 0;
}

enum engine_result engine_run(struct engine *engine, const struct script *script,
                              const struct engine_arguments *arguments,
                              const struct engine_host *host, struct reply_writer *reply)
{
    struct run running = {script, arguments, reply, buf_size(reply->out)};
    const struct engine_task task = {run,  reply_failure, &running,       &arguments->limits,
                                     host, reply,         arguments->seed};
    return engine_guard(engine, &task);
}

/* ---- within limits ---- */

struct guarded {
    lua_CFunction function;
    void *argument;
};

/* A trampoline, so that no Lua closure has to be allocated for each function. */
static int call_guarded(lua_State *lua)
{
    const struct guarded *guarded = lua_touserdata(lua, 1);
    lua_pushlightuserdata(lua, guarded->argument);
    lua_replace(lua, 1);
    return guarded->function(lua);
}

/* Calls function(argument, the value at index 2) in protected mode, without allocating first.
 * False: the function has raised an error, which is on top of the stack. */
static bool try_call(lua_State *lua, lua_CFunction function, void *argument)
{
    struct guarded guarded = {function, argument};
    lua_rawgeti(lua, LUA_REGISTRYINDEX, CALL_GUARDED);
    lua_pushlightuserdata(lua, &guarded);
    lua_pushvalue(lua, 2);
    return lua_pcall(lua, 2, 0, 1) == 0;
}

/* Drops KEYS and ARGV of the last script first, because they may be large. */
static int collect_garbage(lua_State *lua)
{
    lua_rawgeti(lua, LUA_REGISTRYINDEX, GLOBALS);
    lua_pushnil(lua);
    lua_setfield(lua, -2, "KEYS");
    lua_pushnil(lua);
    lua_setfield(lua, -2, "ARGV");
    engine_of(lua)->has_keys = false;
    lua_gc(lua, LUA_GCCOLLECT, 0);
    return 0;
}

size_t engine_growth(const struct engine *engine)
{
    const size_t before = engine->used_after_collection;
    return engine->used > before ? engine->used - before : 0;
}

bool engine_is_bloated(const struct engine *engine)
{
    return engine->used > 2 * engine->used_after_collection + GARBAGE_MAX;
}

static void tidy(struct engine *engine, bool may_collect)
{
    lua_settop(engine->lua, 0);
    buf_reset(&engine->reply, REPLY_KEPT);
    if (may_collect && engine->used > 2 * engine->used_after_collection + GARBAGE_KEPT) {
        (void)lua_cpcall(engine->lua, collect_garbage, NULL);
        lua_settop(engine->lua, 0);
        engine->used_after_collection = engine->used;
    }
}

size_t engine_memory(const struct engine *engine)
{
    return engine->used_after_collection;
}

enum engine_result engine_guard(struct engine *engine, const struct engine_task *task)
{
    lua_State *lua = engine->lua;
    struct buf *out = task->reply->out;
    const size_t start = buf_size(out);
    engine->protocol = 2;
    engine->json = json_defaults;
    engine->random = task->seed;
    assert(lua_gettop(lua) == 0);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, DESCRIBE_ERROR);
    lua_pushnil(lua);
    budget_begin(engine, task->limits, task->host);
    bool done = try_call(lua, task->function, task->argument);
    /* Reading the error may run its metamethods, which may raise a second error. That one is not
     * read. */
    for (bool first = true; !done && !engine->stopped && !engine->over; first = false) {
        out->end = out->start + start;
        if (!first) {
            lua_pushnil(lua);
        }
        lua_replace(lua, 2);
        lua_settop(lua, 2);
        done = try_call(lua, task->reply_failure, task->argument);
    }
    const enum engine_result result = budget_end(engine);
    if (result != ENGINE_REPLIED) {
        out->end = out->start + start;
    }
    tidy(engine, !task->host->shares_thread);
    return result;
}
