/*
 * Virtual time, chance and the trace of one run. Everything that happens is an event in one queue,
 * and everything that varies is drawn from the seed, so a run repeats exactly.
 *
 * A run has a process of its own and frees nothing. The state of the simulator is static, because
 * the functions that it replaces have no argument for it.
 */
#ifndef TORC_TESTS_SIM_REAL_WORLD_H
#define TORC_TESTS_SIM_REAL_WORLD_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MS UINT64_C(1000) /* times are in microseconds */
#define SECOND (1000 * MS)
#define NEVER UINT64_MAX
#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

/* Defines what the node calls in place of `name`. CMakeLists.txt collects these for the linker. */
#define REPLACE(type, name, ...)                                                                   \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

void world_init(uint64_t seed, bool tracing);
uint64_t world_seed(void);
uint64_t world_now(void);
/* Lets a little time pass within an event, so that a loop that watches the clock ends. */
uint64_t world_read_clock_ns(void);
void world_after(uint64_t delay, void (*run)(void *context, uint64_t tag), void *context,
                 uint64_t tag);
/* Runs the next event. False: there is none. */
bool world_step(void);
/* Equal for two runs in which the same happened at the same times. */
uint64_t world_digest(void);

/* Uniform, with both ends. */
uint64_t draw(uint64_t low, uint64_t high);
unsigned draw_index(size_t count);
bool chance(double probability);

void trace(const char *format, ...) TORC_PRINTF(1, 2);
bool world_is_tracing(void);
/* Ends the run as failed. */
_Noreturn void fail(const char *checker, const char *format, ...) TORC_PRINTF(2, 3);
/* Prints the functions that have called this one. */
void print_stack(void);

/* The simulator's own memory. It is zeroed, and no fault makes these fail. */
void *world_allocate(size_t size);
void world_append(struct buf *buf, const void *data, size_t size);
bool world_is_allocating(void);

#endif
