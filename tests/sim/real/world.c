#include "tests/sim/real/world.h"

#include "base/prng.h"

#include <assert.h>
#include <execinfo.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define EVENTS_MAX (1u << 20)
#define CLOCK_READ_NS 40
#define FRAMES_MAX 24

struct event {
    uint64_t at_ns, order;
    void (*run)(void *context, uint64_t tag);
    void *context;
    uint64_t tag;
};

static struct {
    uint64_t seed, now_ns, order, digest;
    struct prng prng;
    bool tracing;
    volatile bool allocating; /* the compiler takes it that calloc does not look */
    size_t count;
    struct event events[EVENTS_MAX]; /* a binary heap, the earliest first */
} world;

void world_init(uint64_t seed, bool tracing)
{
    world.seed = seed;
    world.tracing = tracing;
    prng_init(&world.prng, seed);
}

/* ---- time ---- */

uint64_t world_seed(void)
{
    return world.seed;
}

uint64_t world_now(void)
{
    return world.now_ns / 1000;
}

uint64_t world_read_clock_ns(void)
{
    return world.now_ns += CLOCK_READ_NS;
}

static bool is_earlier(const struct event *a, const struct event *b)
{
    return a->at_ns != b->at_ns ? a->at_ns < b->at_ns : a->order < b->order;
}

void world_after(uint64_t delay, void (*run)(void *context, uint64_t tag), void *context,
                 uint64_t tag)
{
    const struct event event = {world.now_ns + delay * 1000, world.order++, run, context, tag};
    assert(world.count < EVENTS_MAX);
    size_t at = world.count++;
    for (; at > 0 && is_earlier(&event, &world.events[(at - 1) / 2]); at = (at - 1) / 2) {
        world.events[at] = world.events[(at - 1) / 2];
    }
    world.events[at] = event;
}

static struct event take_earliest(void)
{
    const struct event first = world.events[0];
    const struct event last = world.events[--world.count];
    size_t at = 0;
    for (size_t child = 1; child < world.count; at = child, child = 2 * at + 1) {
        child +=
            child + 1 < world.count && is_earlier(&world.events[child + 1], &world.events[child]);
        if (!is_earlier(&world.events[child], &last)) {
            break;
        }
        world.events[at] = world.events[child];
    }
    world.events[at] = last;
    return first;
}

bool world_step(void)
{
    if (world.count == 0) {
        return false;
    }
    const struct event event = take_earliest();
    world.now_ns = event.at_ns > world.now_ns ? event.at_ns : world.now_ns;
    world.digest = world.digest * 31 + world.now_ns;
    event.run(event.context, event.tag);
    return true;
}

uint64_t world_digest(void)
{
    return world.digest;
}

/* ---- chance ---- */

uint64_t draw(uint64_t low, uint64_t high)
{
    assert(low <= high);
    return low + prng_below(&world.prng, high - low + 1);
}

unsigned draw_index(size_t count)
{
    return (unsigned)draw(0, count - 1);
}

bool chance(double probability)
{
    return prng_unit(&world.prng) < probability;
}

/* ---- output ---- */

bool world_is_tracing(void)
{
    return world.tracing;
}

void trace(const char *format, ...)
{
    if (world.tracing) {
        va_list arguments;
        va_start(arguments, format);
        printf("%10.3f  ", (double)world.now_ns / 1e6);
        vprintf(format, arguments);
        putchar('\n');
        va_end(arguments);
    }
}

void fail(const char *checker, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    printf("seed %llu FAILED at %.3f ms, %s: ", (unsigned long long)world.seed,
           (double)world.now_ns / 1e6, checker);
    vprintf(format, arguments);
    putchar('\n');
    va_end(arguments);
    fflush(stdout);
    _exit(EXIT_FAILURE);
}

static void print_own_stack(void)
{
    void *frames[FRAMES_MAX];
    char command[128 + FRAMES_MAX * 20];
    const int count = backtrace(frames, FRAMES_MAX);
    /* getpid is simulated, so the shell says who has called it. */
    int used = snprintf(command, sizeof(command), "addr2line -fips -e /proc/$PPID/exe");
    for (int i = 1; i < count; i++) {
        used += snprintf(command + used, sizeof(command) - (size_t)used, " %p",
                         (void *)((char *)frames[i] - 1)); /* the call, not what follows it */
    }
    snprintf(command + used, sizeof(command) - (size_t)used, " | sed '/^?/d; s/^/      /'");
    if (system(command) != 0) {
        puts("      (addr2line has failed)");
    }
}

/* In a child, because backtrace allocates: the sizes of later blocks would change the run. */
void print_stack(void)
{
    fflush(stdout);
    const pid_t child = fork();
    if (child == 0) {
        print_own_stack();
        fflush(stdout);
        _exit(EXIT_SUCCESS);
    }
    (void)waitpid(child, NULL, 0);
}

/* ---- memory ---- */

void *world_allocate(size_t size)
{
    world.allocating = true;
    void *memory = calloc(1, size);
    world.allocating = false;
    assert(memory != NULL);
    return memory;
}

void world_append(struct buf *buf, const void *data, size_t size)
{
    world.allocating = true;
    buf_append(buf, data, size);
    world.allocating = false;
    assert(!buf->failed);
}

bool world_is_allocating(void)
{
    return world.allocating;
}
