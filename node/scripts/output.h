/* A growing string buffer for C functions that scripts call. Lua owns the memory, so it is freed
 * even if an error unwinds the function. The buffer occupies one slot of the Lua stack, which must
 * not be moved. */
#ifndef TORC_NODE_SCRIPTS_OUTPUT_H
#define TORC_NODE_SCRIPTS_OUTPUT_H

#include <lua.h>
#include <stddef.h>
#include <string.h>

struct output {
    lua_State *lua;
    int place; /* index on the Lua stack */
    char *data;
    size_t size, capacity;
};

/* Pushes the buffer on the stack. */
void output_init(struct output *out, lua_State *lua);
/* Makes room for `size` more bytes. */
void output_reserve(struct output *out, size_t size);

/* Extends the string by `size` bytes, and returns them for the caller to fill. */
static inline char *output_add(struct output *out, size_t size)
{
    if (size > out->capacity - out->size) {
        output_reserve(out, size);
    }
    char *at = out->data + out->size;
    out->size += size;
    return at;
}

static inline void output_append(struct output *out, const void *data, size_t size)
{
    if (size > 0) {
        memcpy(output_add(out, size), data, size);
    }
}

/* Puts the string on the stack. */
void output_push(const struct output *out);

#endif
