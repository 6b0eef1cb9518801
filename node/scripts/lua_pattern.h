/*
 * Lua's pattern matching (Lua 5.1 reference manual, section 5.4.1). Lua's own matcher cannot be
 * interrupted, and some patterns run practically for ever. This matcher counts its work
 * (engine_state.h). It runs within a script, so errors are Lua errors.
 */
#ifndef TORC_NODE_SCRIPTS_LUA_PATTERN_H
#define TORC_NODE_SCRIPTS_LUA_PATTERN_H

#include "base/bytes.h"

#include <lua.h>
#include <stdbool.h>
#include <stddef.h>

#define PATTERN_CAPTURES_MAX 32
#define CAPTURE_OPEN (-1)
#define CAPTURE_POSITION (-2)

struct capture {
    const char *start;
    ptrdiff_t size; /* or CAPTURE_... */
};

struct matcher {
    lua_State *lua;
    struct engine *engine;
    const char *text, *text_end;
    const char *pattern_end;
    unsigned depth;
    int count; /* of captures */
    struct capture captures[PATTERN_CAPTURES_MAX];
};

void matcher_init(struct matcher *matcher, lua_State *lua, struct bytes text, struct bytes pattern);
/* Matches the pattern at `at`. Returns the end of the match, or NULL. */
const char *matcher_try(struct matcher *matcher, const char *at, const char *pattern);
/* Puts capture `index` on the stack. If there are none, 0 is the whole match. */
void matcher_push(struct matcher *matcher, int index, const char *from, const char *to);
/* Pushes all captures, or the whole match if there are none and `from` is not NULL. Returns the
 * number of values. */
int matcher_push_all(struct matcher *matcher, const char *from, const char *to);

#endif
