#include "node/os/allocator.h"

#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define HUGE_PAGE_BYTES (2u * 1024 * 1024)

extern int mallctl(const char *name, void *old, size_t *old_size, void *new, size_t new_size)
    __attribute__((weak));

extern size_t nallocx(size_t size, int flags) __attribute__((weak));

extern void malloc_stats_print(void (*write)(void *context, const char *text), void *context,
                               const char *options) __attribute__((weak));

static bool read_size(const char *name, uint64_t *out)
{
    size_t value = 0;
    size_t size = sizeof(value);
    bool known = mallctl(name, &value, &size, NULL, 0) == 0;
    *out = value;
    return known;
}

/* Each large block has one page more than it needs. node/store/allocate.c makes sure that this page
 * is never touched, so it counts as active but uses no memory. */
static uint64_t untouched_bytes(void)
{
    unsigned classes = 0;
    size_t size = sizeof(classes);
    bool padded = false;
    size_t padded_size = sizeof(padded);
    uint64_t blocks = 0;
    uint64_t page = 0;
    if (mallctl("config.cache_oblivious", &padded, &padded_size, NULL, 0) != 0 || !padded ||
        mallctl("arenas.nlextents", &classes, &size, NULL, 0) != 0 ||
        !read_size("arenas.page", &page)) {
        return 0;
    }
    for (unsigned i = 0; i < classes; i++) {
        char name[64];
        uint64_t count = 0;
        (void)snprintf(name, sizeof(name), "stats.arenas.4096.lextents.%u.curlextents", i);
        (void)read_size(name, &count);
        blocks += count;
    }
    return blocks * page;
}

bool allocator_is_known(void)
{
    return mallctl != NULL;
}

bool allocator_stats(struct allocator_stats *stats)
{
    if (mallctl == NULL) {
        return false;
    }
    uint64_t epoch = 1;
    (void)mallctl("epoch", NULL, NULL, &epoch, sizeof(epoch)); /* else they are old */
    const bool known = read_size("stats.allocated", &stats->allocated) &&
                       read_size("stats.active", &stats->active);
    const uint64_t untouched = known ? untouched_bytes() : 0;
    stats->active -= untouched < stats->active ? untouched : 0;
    return known;
}

int64_t allocator_thread_bytes(void)
{
    static _Thread_local const volatile uint64_t *allocated, *freed; /* the allocator's counters */
    if (allocated == NULL) {
        size_t size = sizeof(allocated);
        if (mallctl == NULL || mallctl("thread.deallocatedp", &freed, &size, NULL, 0) != 0 ||
            mallctl("thread.allocatedp", &allocated, &size, NULL, 0) != 0) {
            return 0;
        }
    }
    return (int64_t)(*allocated - *freed);
}

void allocator_pause_background(void)
{
    bool wanted = false;
    if (mallctl != NULL) {
        (void)mallctl("background_thread", NULL, NULL, &wanted, sizeof(wanted));
    }
}

void allocator_resume_background(void)
{
    bool wanted = false;
    size_t size = sizeof(wanted);
    if (mallctl != NULL && mallctl("opt.background_thread", &wanted, &size, NULL, 0) == 0) {
        (void)mallctl("background_thread", NULL, NULL, &wanted, sizeof(wanted));
    }
}

struct page_sizes allocator_page_sizes(void)
{
    struct page_sizes sizes = {.kernel = (uint64_t)sysconf(_SC_PAGESIZE)};
    if (mallctl != NULL) {
        (void)read_size("arenas.page", &sizes.allocator);
    }
    return sizes;
}

uint64_t allocator_block_size(uint64_t size)
{
    return nallocx != NULL && size > 0 ? nallocx(size, 0) : size;
}

void allocator_describe(void (*write)(void *context, const char *text), void *context)
{
    if (malloc_stats_print != NULL) {
        malloc_stats_print(write, context, NULL);
    } else {
        write(context, "The allocator has no statistics.\n");
    }
}

static pthread_mutex_t purge_lock = PTHREAD_MUTEX_INITIALIZER;

static void purge(void)
{
    if (mallctl != NULL) {
        /* 4096 means all arenas (MALLCTL_ARENAS_ALL). A failure does no harm. */
        (void)mallctl("arena.4096.purge", NULL, NULL, NULL, 0);
    } else {
        malloc_trim(0);
    }
}

void allocator_purge(void)
{
    if (pthread_mutex_trylock(&purge_lock) == 0) {
        purge();
        pthread_mutex_unlock(&purge_lock);
    }
}

void allocator_purge_fully(void)
{
    pthread_mutex_lock(&purge_lock);
    purge();
    pthread_mutex_unlock(&purge_lock);
}

void allocator_flush_thread(void)
{
    if (mallctl != NULL) {
        (void)mallctl("thread.tcache.flush", NULL, NULL, NULL, 0);
    }
}

void *allocator_huge_table(size_t size)
{
    void *table;
    if (posix_memalign(&table, HUGE_PAGE_BYTES, size) != 0) {
        return NULL;
    }
    /* The table's end gets small pages, since a huge page is resident as a whole. They also do if
     * the advice fails. */
    (void)madvise(table, size - size % HUGE_PAGE_BYTES, MADV_HUGEPAGE);
    return memset(table, 0, size);
}

/* The file stays open: opening it costs more than reading it, and a node with large values measures
 * thousands of times a second. */
static int statm = -1;

static void open_statm(void)
{
    statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
}

uint64_t allocator_resident_bytes(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, open_statm);
    char text[128] = "";
    const char *resident = pread(statm, text, sizeof(text) - 1, 0) > 0 ? strchr(text, ' ') : NULL;
    const long page = sysconf(_SC_PAGESIZE);
    return resident == NULL || page < 0 ? 0 : strtoull(resident, NULL, 10) * (uint64_t)page;
}
