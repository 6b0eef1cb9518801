/*
 * Opens two accounts in one transaction, and then moves money if there is enough. On Torc the keys
 * may be in any slots.
 *
 *     cc transaction.c $(pkg-config --cflags --libs torc) -o transaction
 */
#include <stdio.h>
#include <stdlib.h>
#include <torc/torc.h>

#define TOO_POOR 1 /* the library's own errors are negative */

static int open_accounts(struct torc_pipeline *pipeline)
{
    int error = torc_pipeline_append(pipeline, "SET alice %d", 100);
    if (error == 0) {
        error = torc_pipeline_append(pipeline, "SET bob %d", 0);
    }
    return error != 0 ? error : torc_pipeline_execute_atomic(pipeline);
}

/* It runs again if another client changes "alice" meanwhile, so it only reads and appends. */
static int prepare_payment(struct torc *torc, struct torc_pipeline *pipeline, void *context)
{
    const long amount = *(const long *)context;
    struct torc_value value;
    int error = torc_get(torc, torc_text("alice"), &value);
    if (error != 0) {
        return error;
    }
    const long balance = strtol(value.data, NULL, 10);
    torc_value_free(&value);
    if (balance < amount) {
        return TOO_POOR;
    }
    error = torc_pipeline_append(pipeline, "DECRBY alice %ld", amount);
    return error != 0 ? error : torc_pipeline_append(pipeline, "INCRBY bob %ld", amount);
}

int main(int argc, char **argv)
{
    struct torc_options options = {.seeds = argc > 1 ? argv[1] : "127.0.0.1:7001"};
    struct torc *torc;
    struct torc_pipeline *pipeline = NULL;
    const struct torc_bytes watched = torc_text("alice");
    long amount = 40;
    int error = torc_connect(&options, &torc);
    if (error == 0) {
        error = torc_pipeline_create(torc, &pipeline);
    }
    if (error == 0) {
        error = open_accounts(pipeline);
    }
    while (error == 0) {
        error = torc_watch(pipeline, &watched, 1, prepare_payment, &amount);
        if (error == 0) {
            printf("bob has %lld\n", torc_pipeline_reply(pipeline, 1)->integer);
        }
    }
    if (error == TOO_POOR) {
        printf("alice cannot pay\n");
    } else {
        fprintf(stderr, "transaction: %s\n", torc_error(torc));
    }
    torc_pipeline_destroy(pipeline);
    torc_close(torc);
    return error == TOO_POOR ? 0 : 1;
}
