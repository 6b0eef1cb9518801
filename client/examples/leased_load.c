/*
 * Eight processes need one value, and only one of them asks the database.
 *
 *     cc leased_load.c $(pkg-config --cflags --libs torc) -o leased_load
 */
#include <stdio.h>
#include <sys/wait.h>
#include <torc/torc.h>
#include <unistd.h>

#define PROCESSES 8
#define LEASE_MS 10000 /* after so long, another process replaces a loader */

static int load_price(struct torc *torc, struct torc_bytes key, struct torc_value *value,
                      void *context)
{
    (void)torc;
    (void)context;
    printf("loading %.*s\n", (int)key.size, key.data);
    usleep(100000); /* a slow query */
    return torc_value_set(value, torc_text("9.99"));
}

static int read_price(struct torc *torc)
{
    const struct torc_load_options from_database = {.load = load_price, .ttl_ms = 60000};
    struct torc_value value;
    const int error =
        torc_get_or_load_leased(torc, torc_text("price:7"), &from_database, LEASE_MS, &value);
    torc_value_free(&value);
    return error;
}

/* After the database has changed. A load that has read the old price can no longer store it. */
static int forget_price(struct torc *torc)
{
    return torc_invalidate(torc, torc_text("price:7"));
}

/* Returns an exit code. */
static int connect_and(int (*work)(struct torc *), const char *seeds)
{
    const struct torc_options options = {.seeds = seeds};
    struct torc *torc;
    const int failed = torc_connect(&options, &torc) != 0 || work(torc) != 0;
    if (failed) {
        fprintf(stderr, "leased_load: %s\n", torc_error(torc));
    }
    torc_close(torc);
    return failed;
}

int main(int argc, char **argv)
{
    const char *seeds = argc > 1 ? argv[1] : "127.0.0.1:7001";
    for (int i = 0; i < PROCESSES; i++) {
        if (fork() == 0) {
            return connect_and(read_price, seeds);
        }
    }
    int served = 0;
    for (int status; wait(&status) > 0;) {
        served += status == 0;
    }
    printf("%d processes have the price\n", served);
    return connect_and(forget_price, seeds);
}
