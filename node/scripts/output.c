#include "node/scripts/output.h"

#include <string.h>

#define FIRST_CAPACITY 128

void output_init(struct output *out, lua_State *lua)
{
    *out = (struct output){.lua = lua, .capacity = FIRST_CAPACITY};
    out->data = lua_newuserdata(lua, out->capacity);
    out->place = lua_gettop(lua);
}

void output_reserve(struct output *out, size_t size)
{
    if (size > out->capacity - out->size) {
        const size_t capacity = 2 * out->capacity + size;
        char *data = lua_newuserdata(out->lua, capacity);
        memcpy(data, out->data, out->size);
        lua_replace(out->lua, out->place);
        out->data = data;
        out->capacity = capacity;
    }
}

char *output_add(struct output *out, size_t size)
{
    output_reserve(out, size);
    char *at = out->data + out->size;
    out->size += size;
    return at;
}

void output_append(struct output *out, const void *data, size_t size)
{
    if (size > 0) {
        memcpy(output_add(out, size), data, size);
    }
}

void output_push(const struct output *out)
{
    lua_pushlstring(out->lua, out->data, out->size);
}
