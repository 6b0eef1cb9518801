/*
 * Enforces a script's limits. Lua's allocator bounds the memory. A count of the work done ensures
 * that the host is asked often enough whether the script has to stop.
 *
 * Lua's hook counts instructions, but not what they cost. Comparing two strings, or finding the
 * next key of a table, is one instruction whose time grows with the string or table. So the larger
 * the largest block of memory is, the fewer instructions run between two checks.
 */
#include "base/consume.h"
#include "node/scripts/engine_state.h"

#include <assert.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#define STEPS_BETWEEN_CHECKS (WORK_BETWEEN_CHECKS / WORK_OF_STEP) /* at most: about 10 us */
#define SCAN_BETWEEN_CHECKS (32u * 1024 * 1024) /* bytes that those steps may scan */
#define LARGE_BLOCK_SIZE (SCAN_BETWEEN_CHECKS / STEPS_BETWEEN_CHECKS)
#define SPARE_BYTES_MAX (64 * 1024)

/* ---- checks ---- */

static void on_count(lua_State *lua, lua_Debug *activation)
{
    (void)activation;
    engine_check(lua);
}

/* Sets Lua's hook to check again after the right number of instructions. */
static void set_hook(struct engine *engine)
{
    size_t steps = STEPS_BETWEEN_CHECKS;
    if (engine->stopped) {
        steps = 1; /* the script may catch errors, so raise the next one at once */
    } else if (engine->large_sizes != 0) {
        const size_t fitting = engine->scan_max >> (63 - __builtin_clzll(engine->large_sizes));
        steps = fitting < 1 ? 1 : fitting < steps ? fitting : steps;
    }
    engine->step_work = WORK_BETWEEN_CHECKS / steps;
    lua_sethook(engine->running, on_count, LUA_MASKCOUNT, (int)steps);
}

bool engine_poll(struct engine *engine)
{
    engine->work = 0;
    if (engine->host != NULL && !engine->stopped &&
        (engine->over || engine->host->must_stop(engine->host->context))) {
        engine->stopped = true;
        set_hook(engine);
    }
    return engine->stopped;
}

void engine_check(lua_State *lua)
{
    if (engine_poll(engine_of(lua))) {
        lua_pushnil(lua);
        (void)lua_error(lua);
    }
}

void budget_switch(struct engine *engine, lua_State *thread)
{
    engine->running = thread;
    set_hook(engine);
}

void budget_begin(struct engine *engine, const struct engine_limits *limits,
                  const struct engine_host *host)
{
    assert(engine->host == NULL);
    engine->host = host;
    engine->work = 0;
    engine->used_max = engine->used + limits->memory_max;
    engine->churn_left = limits->churn_max;
    /* A high memory limit means that no other work waits for this thread, so checks can be
     * rarer. */
    const bool is_alone = limits->memory_max > SCAN_BETWEEN_CHECKS && !host->shares_thread;
    engine->scan_max = is_alone ? limits->memory_max : SCAN_BETWEEN_CHECKS;
    budget_switch(engine, engine->lua);
}

enum engine_result budget_end(struct engine *engine)
{
    assert(engine->running == engine->lua);
    const enum engine_result result = engine->over      ? ENGINE_NO_MEMORY
                                      : engine->stopped ? ENGINE_STOPPED
                                                        : ENGINE_REPLIED;
    engine->host = NULL;
    engine->running = NULL;
    engine->stopped = false;
    engine->over = false;
    return result;
}

/* ---- blocks ---- */

/* The free list for blocks of this size; SPARE_LISTS = none. */
static inline size_t list_for(size_t size)
{
    const size_t list = (size - 1) / SPARE_STEP; /* size 0 wraps around to no list */
    return list < SPARE_LISTS ? list : SPARE_LISTS;
}

/* Allocates from the free lists, because every script needs many small blocks. */
static void *take_block(struct engine *engine, size_t size)
{
    const size_t list = list_for(size);
    if (list == SPARE_LISTS) {
        return malloc(size);
    }
    struct spare_block *block = engine->spare[list];
    if (block == NULL) {
        return malloc((list + 1) * SPARE_STEP);
    }
    engine->spare[list] = block->next;
    engine->spare_bytes -= (list + 1) * SPARE_STEP;
    return block;
}

static void leave_block(struct engine *engine, void *at, size_t size)
{
    const size_t list = list_for(size);
    if (list == SPARE_LISTS || engine->spare_bytes >= SPARE_BYTES_MAX) {
        free(at);
        return;
    }
    struct spare_block *block = at;
    block->next = engine->spare[list];
    engine->spare[list] = block;
    engine->spare_bytes += (list + 1) * SPARE_STEP;
}

void budget_deinit(struct engine *engine)
{
    for (size_t i = 0; i < SPARE_LISTS; i++) {
        while (engine->spare[i] != NULL) {
            struct spare_block *block = engine->spare[i];
            engine->spare[i] = block->next;
            free(block);
        }
    }
}

/* The host makes room only for the growth, but realloc would leave the old pages resident. */
static bool outgrows_large_block(void *block, size_t old_size, size_t size)
{
    return old_size >= CONSUME_SIZE_MIN && size > malloc_usable_size(block);
}

static void *resize_block(struct engine *engine, void *block, size_t old_size, size_t size)
{
    const size_t list = list_for(size);
    if (list == list_for(old_size) && !outgrows_large_block(block, old_size, size)) {
        return list == SPARE_LISTS ? realloc(block, size) : block;
    }
    void *moved = take_block(engine, size);
    if (moved == NULL) {
        return size < old_size ? block : NULL; /* Lua assumes that shrinking cannot fail */
    }
    bytes_consume(moved, block, old_size < size ? old_size : size);
    leave_block(engine, block, old_size);
    return moved;
}

/* Counts a large block that is allocated (`change` 1) or freed (-1). */
static void count_block(struct engine *engine, size_t size, int change)
{
    if (size < LARGE_BLOCK_SIZE) {
        return;
    }
    const int magnitude = 63 - __builtin_clzll(size);
    const uint64_t bit = (uint64_t)1 << magnitude;
    const uint64_t before = engine->large_sizes;
    engine->large_blocks[magnitude] += change;
    engine->large_sizes = engine->large_blocks[magnitude] > 0 ? before | bit : before & ~bit;
    if (engine->large_sizes != before && engine->running != NULL) {
        set_hook(engine);
    }
}

/* ---- memory ---- */

bool engine_make_room(const struct engine *engine, size_t size)
{
    const struct engine_host *host = engine->host;
    return host->make_room == NULL || host->make_room(host->context, size);
}

/* False: the script cannot have so many more bytes, and will end. */
static bool may_grow(struct engine *engine, size_t more)
{
    if (engine->host == NULL) {
        return true;
    }
    /* Count allocation as work: some of Lua's functions loop without running the hook, but allocate
     * ever larger strings. */
    if (engine_add_work(engine, more) && more >= LARGE_BLOCK_SIZE) {
        return false;
    }
    if (more > engine->churn_left || engine->used + more > engine->used_max ||
        !engine_make_room(engine, more)) {
        engine->over = true;
        return false;
    }
    engine->churn_left -= more;
    return true;
}

void *budget_allocate(void *context, void *block, size_t old_size, size_t size)
{
    struct engine *engine = context;
    if (size > old_size && !may_grow(engine, size - old_size) && !engine->must_allocate) {
        return NULL;
    }
    void *moved = NULL;
    if (size > 0) {
        moved =
            block == NULL ? take_block(engine, size) : resize_block(engine, block, old_size, size);
        if (moved == NULL) {
            engine->over = engine->host != NULL;
            return NULL;
        }
    } else if (block != NULL) {
        leave_block(engine, block, old_size);
    }
    engine->used += size - old_size;
    count_block(engine, size, 1);
    count_block(engine, old_size, -1);
    return moved;
}

void engine_charge(lua_State *lua, size_t size)
{
    struct engine *engine = engine_of(lua);
    if (may_grow(engine, size)) {
        engine->used_max -= size;
    } else {
        engine_check(lua);
    }
}
