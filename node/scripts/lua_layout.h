/*
 * The layout of the private structs of Lua 5.1.5. That release, of 2012, is the last of Lua 5.1,
 * and the build accepts no other. Use this only where Lua has no interface, and in the functions to
 * which the linker redirects some of Lua's internal calls (--wrap).
 */
#ifndef TORC_NODE_SCRIPTS_LUA_LAYOUT_H
#define TORC_NODE_SCRIPTS_LUA_LAYOUT_H

#include <lua.h>
#include <stddef.h>
#include <stdint.h>

struct engine;

/* Lua's TString. The text follows, with a zero byte behind it. */
struct interned {
    struct interned *next;
    unsigned char type, marks, keyword;
    unsigned char weakness; /* our field, in Lua's padding: see table_steps.c; 0 = not known */
    unsigned hash;
    size_t size;
};

static inline const char *text_of(const struct interned *string)
{
    return (const char *)(string + 1);
}

/* Lua's TValue. Zeroed = nil. */
struct tagged {
    union {
        const void *pointer;
        const struct interned *string;
        lua_Number number;
        int boolean;
    };
    int type;
};

/* Lua's Node: one entry of a hash part. Zeroed = never used. */
struct table_entry {
    struct tagged value, key;
    struct table_entry *next; /* in the chain of keys that collide */
};

/* Lua's Table. */
struct lua_table {
    void *next;
    unsigned char type, marks;
    unsigned char flags; /* what is cached of a metatable; Lua clears it when a field is set */
    unsigned char hash_bits;
    struct lua_table *metatable;
    struct tagged *array;        /* the values of the keys 1 to array_count */
    struct table_entry *entries; /* the hash part: 2^hash_bits of them */
    struct table_entry *unused;  /* the entries from here on have all been used */
    void *next_gray;
    int array_count;
};

/* The beginning of Lua's global_State. */
struct shared_state {
    struct interned **chains;
    uint32_t string_count;
    int chain_count; /* a power of two */
    lua_Alloc allocate;
    struct engine *engine;
    unsigned char white; /* the mark of new objects */
};

/* The beginning of Lua's Closure. */
struct function_head {
    void *next;
    unsigned char type, marks, is_c;
};

/* Lua's CallInfo: a call under way. Frames are in an array, with the caller's just before. */
struct frame {
    struct tagged *base, *function, *top;
    const uint32_t *next_instruction; /* of a function in Lua, while it calls another one */
    int results_wanted;               /* or LUA_MULTRET */
    int tail_calls;
};

#define OPCODE_MASK 0x3f
#define OPCODE_TAIL_CALL 29

/* The beginning of lua_State. */
struct thread_state {
    void *next;
    unsigned char type, marks, status;
    void *top, *base;
    struct shared_state *shared;
    const struct frame *frame; /* of the function that runs */
};

static inline struct shared_state *shared_state_of(lua_State *lua)
{
    return ((struct thread_state *)lua)->shared;
}

/* Declares one of Lua's functions, and its replacement. cmake/lua.cmake lists them. */
#define WRAPPED(result, name, ...)                                                                 \
    result __real_##name(__VA_ARGS__);                                                             \
    result __wrap_##name(__VA_ARGS__)

/* NOLINTNEXTLINE(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming): not ours
 */
WRAPPED(struct interned *, luaS_newlstr, lua_State *lua, const char *text, size_t size);

/* Raises an error if there is no memory. */
/* NOLINTNEXTLINE(readability-identifier-naming): Lua's name */
void *luaM_realloc_(lua_State *lua, void *block, size_t old_size, size_t size);

#endif
