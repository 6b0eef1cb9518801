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

void output_push(const struct output *out)
{
    lua_pushlstring(out->lua, out->data, out->size);
}
