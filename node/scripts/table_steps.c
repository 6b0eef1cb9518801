/*
 * The budget (script_limits.c) assumes that one Lua instruction makes at most one pass over a table
 * or string. Three operations can take quadratic time instead, and no hook interrupts them. The
 * linker redirects them here:
 *
 * - Resizing a table looks up every key again, and each lookup is a pass if the keys collide.
 * - A loop of lua_next in C looks up every key too.
 * - The collector reads `__mode` again for each table that has it, however long the text is.
 *
 * Scripts see no difference: each key gets the entry that Lua would give it, so the order of
 * `pairs` and the length of a table with holes stay the same.
 */
#include "node/scripts/engine_state.h"
#include "node/scripts/lua_layout.h"

#include <assert.h>
#include <math.h>
#include <string.h>

/* Smaller hash parts are resized within 0.2 ms, whatever the keys are. */
#define LARGE_HASH_BITS 8
#define ARRAY_BITS_MAX 26 /* Lua keeps larger keys in the hash part */
#define EVENT_MODE 3      /* Lua's number for `__mode` */

/* NOLINTBEGIN(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming): not ours */
extern const struct tagged luaO_nilobject_; /* the result of a lookup that finds no entry */
const struct tagged *luaH_get(struct lua_table *table, const struct tagged *key);
_Noreturn void luaD_throw(lua_State *lua, int status);

WRAPPED(struct tagged *, luaH_set, lua_State *lua, struct lua_table *table,
        const struct tagged *key);
WRAPPED(struct tagged *, luaH_setnum, lua_State *lua, struct lua_table *table, int key);
WRAPPED(struct tagged *, luaH_setstr, lua_State *lua, struct lua_table *table,
        const struct interned *key);
WRAPPED(void, luaH_resizearray, lua_State *lua, struct lua_table *table, int array_count);
WRAPPED(int, luaH_next, lua_State *lua, struct lua_table *table, struct tagged *key);
WRAPPED(const struct tagged *, luaT_gettm, struct lua_table *metatable, int event,
        const struct interned *name);
/* NOLINTEND(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming) */

static size_t entry_count(const struct lua_table *table)
{
    return (size_t)1 << table->hash_bits;
}

static bool has_large_hash(const struct lua_table *table)
{
    return table->hash_bits >= LARGE_HASH_BITS;
}

bool tables_fit(lua_State *lua)
{
    lua_createtable(lua, 3, 4);
    const struct lua_table *table = lua_topointer(lua, -1);
    const bool fits =
        table->array_count == 3 && entry_count(table) == 4 && table->unused == table->entries + 4;
    lua_pop(lua, 1);
    return fits;
}

/* Counts one lookup. True: the script has to end, and may do so here. */
static bool count_lookup(struct engine *engine)
{
    return engine_add_work(engine, engine->step_work) && !engine->must_allocate;
}

/* ---- when Lua resizes, and to what ---- */

/* The entry at which the search for a key begins. */
static const struct table_entry *main_entry(const struct lua_table *table, const struct tagged *key)
{
    const unsigned mask = (unsigned)entry_count(table) - 1;
    uint64_t bits = 0;
    switch (key->type) {
    case LUA_TSTRING: return &table->entries[key->string->hash & mask];
    case LUA_TBOOLEAN: return &table->entries[(unsigned)key->boolean & mask];
    case LUA_TNUMBER:
        if (key->number != 0) { /* 0 and -0 are one key */
            memcpy(&bits, &key->number, sizeof(bits));
        }
        return &table->entries[(uint32_t)(bits + (bits >> 32)) % mask];
    default: return &table->entries[(uint32_t)(uintptr_t)key->pointer % mask];
    }
}

/* True if Lua would resize the table to set that key. */
static bool lacks_entry(struct lua_table *table, const struct tagged *key)
{
    for (; table->unused > table->entries; table->unused--) {
        if (table->unused[-1].key.type == LUA_TNIL) {
            return false;
        }
    }
    if (key->type == LUA_TNIL || (key->type == LUA_TNUMBER && isnan(key->number))) {
        return false; /* Lua raises an error */
    }
    return luaH_get(table, key) == &luaO_nilobject_ &&
           main_entry(table, key)->value.type != LUA_TNIL;
}

/* The key as a position in an array part, from 1; 0 = it can have none. */
static size_t position_of(const struct tagged *key)
{
    if (key->type != LUA_TNUMBER || !(key->number >= 1 && key->number <= 1 << ARRAY_BITS_MAX)) {
        return 0;
    }
    const int position = (int)key->number;
    return position == key->number ? (size_t)position : 0;
}

/* The exponent of the smallest power of two that is at least `count`. */
static unsigned bits_for(size_t count)
{
    return count <= 1 ? 0 : 64 - (unsigned)__builtin_clzll(count - 1);
}

struct census {
    size_t keys;
    size_t positions[ARRAY_BITS_MAX + 1]; /* integer keys, by bits_for of their position */
};

static void count_key(struct census *census, size_t position)
{
    census->keys++;
    if (position != 0) {
        census->positions[bits_for(position)]++;
    }
}

struct table_sizes {
    size_t array_count;
    unsigned hash_bits;
};

/* The array part is the largest power of two that would be more than half full. */
static struct table_sizes sizes_with(const struct lua_table *table, const struct tagged *new_key)
{
    struct census census = {0};
    count_key(&census, position_of(new_key));
    for (size_t i = 0; i < (size_t)table->array_count; i++) {
        if (table->array[i].type != LUA_TNIL) {
            count_key(&census, i + 1);
        }
    }
    for (size_t i = 0; i < entry_count(table); i++) {
        if (table->entries[i].value.type != LUA_TNIL) {
            count_key(&census, position_of(&table->entries[i].key));
        }
    }
    size_t array_count = 0;
    size_t in_array = 0;
    size_t fitting = 0;
    for (unsigned bits = 0; bits <= ARRAY_BITS_MAX; bits++) {
        fitting += census.positions[bits];
        if (2 * fitting > (size_t)1 << bits) {
            array_count = (size_t)1 << bits;
            in_array = fitting;
        }
    }
    return (struct table_sizes){array_count, bits_for(census.keys - in_array)};
}

/* ---- resizing ---- */

static void reallocate_array(lua_State *lua, struct lua_table *table, size_t count)
{
    const size_t each = sizeof(*table->array);
    table->array =
        luaM_realloc_(lua, table->array, (size_t)table->array_count * each, count * each);
    table->array_count = (int)count;
}

/* Also moves the values that belong there out of the hash part. */
static void grow_array(lua_State *lua, struct lua_table *table, size_t count)
{
    const size_t before = (size_t)table->array_count;
    reallocate_array(lua, table, count);
    memset(table->array + before, 0, (count - before) * sizeof(*table->array));
    for (size_t i = 0; i < entry_count(table); i++) {
        struct table_entry *entry = &table->entries[i];
        const size_t position = entry->value.type == LUA_TNIL ? 0 : position_of(&entry->key);
        if (position != 0 && position <= count) {
            table->array[position - 1] = entry->value;
            entry->value.type = LUA_TNIL;
        }
    }
}

/* Inserts all keys beyond `array_count` into `copy`, in Lua's order. False: the script has to
 * end. */
static bool copy_entries(lua_State *lua, const struct lua_table *table, size_t array_count,
                         struct lua_table *copy)
{
    struct engine *engine = engine_of(lua);
    for (size_t i = array_count; i < (size_t)table->array_count; i++) {
        if (table->array[i].type != LUA_TNIL) {
            *__real_luaH_setnum(lua, copy, (int)i + 1) = table->array[i];
            if (count_lookup(engine)) {
                return false;
            }
        }
    }
    for (size_t i = entry_count(table); i > 0; i--) {
        const struct table_entry *entry = &table->entries[i - 1];
        if (entry->value.type != LUA_TNIL) {
            *__real_luaH_set(lua, copy, &entry->key) = entry->value;
            if (count_lookup(engine)) {
                return false;
            }
        }
    }
    return true;
}

/* The new hash part is built aside. So the table keeps its keys if the script ends meanwhile: it
 * may belong to a library, which outlives the call. */
static void resize(lua_State *lua, struct lua_table *table, struct table_sizes sizes)
{
    if (sizes.array_count > (size_t)table->array_count) {
        grow_array(lua, table, sizes.array_count);
    }
    struct lua_table copy = {.type = LUA_TTABLE, .hash_bits = (unsigned char)sizes.hash_bits};
    const size_t size = entry_count(&copy) * sizeof(*copy.entries);
    copy.entries = memset(luaM_realloc_(lua, NULL, 0, size), 0, size);
    copy.unused = copy.entries + entry_count(&copy);
    if (!copy_entries(lua, table, sizes.array_count, &copy)) {
        (void)luaM_realloc_(lua, copy.entries, size, 0);
        luaD_throw(lua, LUA_ERRMEM); /* as when the allocator stops a script */
    }
    assert(copy.hash_bits == sizes.hash_bits);
    assert(copy.array == NULL);
    (void)luaM_realloc_(lua, table->entries, entry_count(table) * sizeof(*table->entries), 0);
    table->hash_bits = copy.hash_bits;
    table->entries = copy.entries;
    table->unused = copy.unused;
    if (sizes.array_count < (size_t)table->array_count) {
        reallocate_array(lua, table, sizes.array_count);
    }
}

/* Sets a key in a table with a large hash part. Not inlined, so that small tables pay one test. */
__attribute__((noinline)) static struct tagged *
set_in_large(lua_State *lua, struct lua_table *table, struct tagged key)
{
    if (lacks_entry(table, &key)) {
        const struct table_sizes sizes = sizes_with(table, &key);
        if (sizes.hash_bits >= LARGE_HASH_BITS) {
            resize(lua, table, sizes);
        }
    }
    return __real_luaH_set(lua, table, &key);
}

struct tagged *__wrap_luaH_set(lua_State *lua, struct lua_table *table, const struct tagged *key)
{
    return has_large_hash(table) ? set_in_large(lua, table, *key)
                                 : __real_luaH_set(lua, table, key);
}

struct tagged *__wrap_luaH_setnum(lua_State *lua, struct lua_table *table, int key)
{
    return has_large_hash(table)
               ? set_in_large(lua, table, (struct tagged){.number = key, .type = LUA_TNUMBER})
               : __real_luaH_setnum(lua, table, key);
}

struct tagged *__wrap_luaH_setstr(lua_State *lua, struct lua_table *table,
                                  const struct interned *key)
{
    return has_large_hash(table)
               ? set_in_large(lua, table, (struct tagged){.string = key, .type = LUA_TSTRING})
               : __real_luaH_setstr(lua, table, key);
}

/* For a constructor that ends with a call or `...`. */
void __wrap_luaH_resizearray(lua_State *lua, struct lua_table *table, int array_count)
{
    if (has_large_hash(table)) {
        resize(lua, table, (struct table_sizes){(size_t)array_count, table->hash_bits});
    } else {
        __real_luaH_resizearray(lua, table, array_count);
    }
}

/* ---- traversing ---- */

int __wrap_luaH_next(lua_State *lua, struct lua_table *table, struct tagged *key)
{
    if (has_large_hash(table) && count_lookup(engine_of(lua))) {
        luaD_throw(lua, LUA_ERRMEM);
    }
    return __real_luaH_next(lua, table, key);
}

/* ---- weak tables ---- */

enum { WEAK_KEYS = 1, WEAK_VALUES = 2, WEAKNESS_KNOWN = 4 };
#define WEAKNESS_SHIFT 5 /* in the flags of a metatable; Lua uses the bits below */

/* The weakness that a `__mode` value stands for. Cached in the string, which many metatables may
 * share. */
static unsigned weakness_of(const struct tagged *mode)
{
    if (mode->type != LUA_TSTRING) {
        return WEAKNESS_KNOWN;
    }
    struct interned *string = (struct interned *)(uintptr_t)mode->string;
    if (string->weakness == 0) {
        string->weakness = WEAKNESS_KNOWN | (strchr(text_of(string), 'k') != NULL ? WEAK_KEYS : 0) |
                           (strchr(text_of(string), 'v') != NULL ? WEAK_VALUES : 0);
    }
    return string->weakness;
}

/* Gives the collector a short `__mode` text with the same meaning. The result is cached in the
 * metatable, because the lookup may take a pass over the metatable. */
static const struct tagged *find_mode(struct lua_table *metatable, const struct interned *name)
{
    static const struct {
        struct interned head;
        char text[3];
    } texts[] = {{.text = ""}, {.text = "k"}, {.text = "v"}, {.text = "kv"}};
    static const struct tagged modes[] = {{.string = &texts[0].head, .type = LUA_TSTRING},
                                          {.string = &texts[1].head, .type = LUA_TSTRING},
                                          {.string = &texts[2].head, .type = LUA_TSTRING},
                                          {.string = &texts[3].head, .type = LUA_TSTRING}};
    if (metatable->flags >> WEAKNESS_SHIFT == 0) {
        const struct tagged *mode = __real_luaT_gettm(metatable, EVENT_MODE, name);
        if (mode == NULL) {
            return NULL; /* Lua itself caches the absence */
        }
        metatable->flags |= (unsigned char)(weakness_of(mode) << WEAKNESS_SHIFT);
    }
    return &modes[metatable->flags >> WEAKNESS_SHIFT & (WEAK_KEYS | WEAK_VALUES)];
}

const struct tagged *__wrap_luaT_gettm(struct lua_table *metatable, int event,
                                       const struct interned *name)
{
    return event == EVENT_MODE ? find_mode(metatable, name)
                               : __real_luaT_gettm(metatable, event, name);
}
