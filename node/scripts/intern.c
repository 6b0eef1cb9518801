/*
 * Replaces Lua's string interning. Lua keeps one copy of each string in a hash table, and its hash
 * looks at 32 bytes at most. So strings that differ in a few bytes, as JSON records do, share one
 * chain and take quadratic time. The linker redirects Lua's calls of luaS_newlstr here.
 */
#include "node/scripts/engine_state.h"
#include "node/scripts/lua_layout.h"

#include <limits.h>
#include <string.h>
#include <xxhash.h>

#define BYTEWISE_SIZE_MAX 1024
#define WHITES 3 /* the collector's two marks for "not reached": of this cycle, and of the last */

/* NOLINTBEGIN(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming): not ours */
void luaS_resize(lua_State *lua, int chain_count);
/* NOLINTEND(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming) */

bool intern_fits(lua_State *lua)
{
    const struct shared_state *shared = shared_state_of(lua);
    void *engine;
    return shared->allocate == lua_getallocf(lua, &engine) && shared->engine == engine;
}

/* The hash determines the order of `pairs` and of cjson.encode. So for strings of any usual size it
 * is the hash of Redis 7: Lua's own, but over all bytes. */
static unsigned hash_of(const char *text, size_t size)
{
    if (size > BYTEWISE_SIZE_MAX) {
        return (unsigned)XXH3_64bits(text, size);
    }
    unsigned hash = (unsigned)size;
    while (size > 0) {
        hash ^= (hash << 5) + (hash >> 2) + (unsigned char)text[--size];
    }
    return hash;
}

static struct interned **chain_of(const struct shared_state *shared, unsigned hash)
{
    return &shared->chains[hash & (unsigned)(shared->chain_count - 1)];
}

static struct interned *add(lua_State *lua, struct bytes text, unsigned hash)
{
    struct shared_state *shared = shared_state_of(lua);
    struct interned *string = luaM_realloc_(lua, NULL, 0, sizeof(*string) + text.size + 1);
    struct interned **chain = chain_of(shared, hash);
    *string = (struct interned){.next = *chain,
                                .type = LUA_TSTRING,
                                .marks = shared->white & WHITES,
                                .hash = hash,
                                .size = text.size};
    char *copy = (char *)(string + 1);
    if (text.size > 0) {
        memcpy(copy, text.data, text.size);
    }
    copy[text.size] = '\0';
    *chain = string;
    if (++shared->string_count > (uint32_t)shared->chain_count &&
        shared->chain_count <= INT_MAX / 2) {
        luaS_resize(lua, 2 * shared->chain_count);
    }
    return string;
}

struct interned *__wrap_luaS_newlstr(lua_State *lua, const char *text, size_t size)
{
    struct shared_state *shared = shared_state_of(lua);
    const struct bytes wanted = {text, size};
    const unsigned hash = hash_of(text, size);
    size_t work = size;
    struct interned *string = *chain_of(shared, hash);
    while (string != NULL &&
           (string->hash != hash ||
            !bytes_equal((struct bytes){text_of(string), string->size}, wanted))) {
        work += WORK_OF_ELEMENT;
        string = string->next;
    }
    /* Count the work here: finding an existing string allocates nothing, so the allocator misses
     * it. */
    (void)engine_add_work(shared->engine, work);
    if (string == NULL) {
        return add(lua, wanted, hash);
    }
    if ((string->marks & ~shared->white & WHITES) != 0) {
        string->marks ^= WHITES; /* revive garbage that the collector has not swept yet */
    }
    return string;
}
