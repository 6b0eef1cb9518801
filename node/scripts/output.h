/* A string that grows, kept by Lua: it is freed also if Lua leaves the function by an error. Lives
 * in one place of the stack, which must stay where it is. */
#ifndef TORC_NODE_SCRIPTS_OUTPUT_H
#define TORC_NODE_SCRIPTS_OUTPUT_H

#include <lua.h>
#include <stddef.h>

struct output {
    lua_State *lua;
    int place; /* on the stack */
    char *data;
    size_t size, capacity;
};

/* Takes a new place on top of the stack. */
void output_init(struct output *out, lua_State *lua);
/* Room for `size` more bytes. */
void output_reserve(struct output *out, size_t size);
/* Room for `size` more bytes, which count as written. */
char *output_add(struct output *out, size_t size);
void output_append(struct output *out, const void *data, size_t size);
/* Puts the string on the stack. */
void output_push(const struct output *out);

#endif
