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

/* Returns an exit code. */
static int finish(struct torc *torc, int error)
{
    if (error != 0) {
        fprintf(stderr, "leased_load: %s\n", torc_error(torc));
    }
    torc_close(torc);
    return error != 0;
}

int main(int argc, char **argv)
{
    struct torc_options options = {.seeds = argc > 1 ? argv[1] : "127.0.0.1:7001"};
    struct torc *torc;
    const int error = torc_connect(&options, &torc);
    if (error != 0) {
        return finish(torc, error);
    }
    for (int i = 0; i < PROCESSES; i++) {
        if (fork() == 0) {
            return finish(torc, read_price(torc));
        }
    }
    int served = 0;
    for (int status; wait(&status) > 0;) {
        served += status == 0;
    }
    printf("%d processes have the price\n", served);

    /* Do this after the database has changed. A load of the old price can then not store it. */
    return finish(torc, torc_invalidate(torc, torc_text("price:7")));
}
