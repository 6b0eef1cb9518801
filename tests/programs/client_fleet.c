/*
 * One process of a fleet, whose threads read, change and invalidate rows: see
 * tests/cluster/libtorc/test_client_fleet.py. It goes on until its standard input has a line. Then
 * it prints "idle", and keeps its handle until the input ends.
 *
 *      client-fleet SEEDS TIMEOUT_MS LEASE_MS ROWS SEED DATABASE_FILE
 *
 * It uses the first ROWS rows. All processes map the file, which also has a counter that orders
 * their events. Each line of the output is an event:
 *
 *      load ROW BEGAN ENDED
 *      read ROW BEGAN WAITED_UNTIL INVALIDATED_VERSION NEWEST_VERSION RESULT VERSION
 */
#include "torc/torc.h"

#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define THREAD_COUNT 3
#define SLOW_LOAD_MS 300

/* The first rows change. The others keep their version, so no invalidation ends a lost lease. */
enum { CHANGING_ROWS = 6, MISSING_ROW = 6, FAILING_ROW = 7, SLOW_ROW = 8, ROWS_MAX };

struct database {
    _Atomic(long) order;
    _Atomic(long) versions[ROWS_MAX];
    _Atomic(long) invalidated[ROWS_MAX]; /* torc_invalidate has returned after this version */
};

struct reading {
    int row;
    unsigned *seed;
    long waited_until;
};

static struct database *database;
static struct torc *torc;
static unsigned lease_ms;
static int row_count;
static _Atomic(bool) stop;
static _Atomic(long) last_load_began[ROWS_MAX]; /* in this process */

static long next_event(void)
{
    return atomic_fetch_add(&database->order, 1) + 1;
}

static int load(struct torc *handle, struct torc_bytes key, struct torc_value *value, void *context)
{
    struct reading *reading = context;
    const int row = reading->row;
    char text[24];
    (void)handle;
    (void)key;
    reading->waited_until = next_event();
    last_load_began[row] = reading->waited_until;
    const long version = database->versions[row];
    (void)poll(NULL, 0, row == SLOW_ROW ? SLOW_LOAD_MS : rand_r(reading->seed) % 40);
    printf("load %d %ld %ld\n", row, reading->waited_until, next_event());
    if (row == MISSING_ROW || version % 7 == 3) {
        return TORC_ENOTFOUND;
    }
    if (row >= FAILING_ROW || version % 7 == 5) {
        return TORC_EIO;
    }
    (void)snprintf(text, sizeof(text), "%ld", version);
    return torc_value_set(value, torc_text(text));
}

static void read_row(struct torc_bytes key, struct reading reading)
{
    const struct torc_load_options options = {.load = load, .context = &reading};
    struct torc_value value;
    const long began = next_event();
    const long invalidated = database->invalidated[reading.row];
    const int result = torc_get_or_load_leased(torc, key, &options, lease_ms, &value);
    if (reading.waited_until == 0) {
        /* Threads that have waited together share the load that ends their wait. */
        const long shared_began = last_load_began[reading.row];
        reading.waited_until = shared_began > began ? shared_began : next_event();
    }
    printf("read %d %ld %ld %ld %ld %d %s\n", reading.row, began, reading.waited_until, invalidated,
           (long)database->versions[reading.row], result, result == 0 ? value.data : "-1");
    torc_value_free(&value);
}

static void change_row(struct torc_bytes key, int row)
{
    const long version = atomic_fetch_add(&database->versions[row], 1) + 1;
    if (torc_invalidate(torc, key) != 0) {
        return;
    }
    long known = database->invalidated[row];
    while (known < version &&
           !atomic_compare_exchange_weak(&database->invalidated[row], &known, version)) {
    }
}

static void *work(void *seed)
{
    while (!stop) {
        char key[16];
        const int row = rand_r(seed) % row_count;
        (void)snprintf(key, sizeof(key), "row:%d", row);
        if (row < CHANGING_ROWS && rand_r(seed) % 6 == 0) {
            change_row(torc_text(key), row);
        } else {
            read_row(torc_text(key), (struct reading){.row = row, .seed = seed});
        }
        (void)poll(NULL, 0, rand_r(seed) % 60);
    }
    return NULL;
}

int main(int argc, char **argv)
{
    pthread_t threads[THREAD_COUNT];
    unsigned seeds[THREAD_COUNT];
    assert(argc == 7);
    const int fd = open(argv[6], O_RDWR);
    database = mmap(NULL, sizeof(*database), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    assert(database != MAP_FAILED);
    lease_ms = (unsigned)atoi(argv[3]);
    row_count = atoi(argv[4]);
    assert(row_count <= ROWS_MAX);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    /* After a failure, later calls connect. */
    (void)torc_connect(&(struct torc_options){.seeds = argv[1], .timeout_ms = atoi(argv[2])},
                       &torc);
    for (unsigned i = 0; i < THREAD_COUNT; i++) {
        seeds[i] = (unsigned)atoi(argv[5]) + i;
        const int failed = pthread_create(&threads[i], NULL, work, &seeds[i]);
        assert(failed == 0);
    }
    (void)getchar();
    stop = true;
    for (size_t i = 0; i < THREAD_COUNT; i++) {
        pthread_join(threads[i], NULL);
    }
    puts("idle");
    while (getchar() != EOF) {
    }
    torc_close(torc);
    return 0;
}
