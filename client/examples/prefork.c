/*
 * Connects once, and forks workers that all use the handle.
 *
 *      prefork [SEEDS]
 */
#include <stdio.h>
#include <sys/wait.h>
#include <torc/torc.h>
#include <unistd.h>

#define WORKER_COUNT 10

/* In a child. Its first command opens a connection of its own. */
static int work(struct torc *torc, int number)
{
    redisReply *reply = torc_command(torc, "RPUSH workers %d", number);
    int failed = reply == NULL;
    if (failed) {
        fprintf(stderr, "prefork: %s\n", torc_error(torc));
    }
    torc_reply_free(reply);
    torc_close(torc); /* the parent's connections stay open */
    return failed;
}

int main(int argc, char **argv)
{
    struct torc_options options = {.seeds = argc > 1 ? argv[1] : "127.0.0.1:7001"};
    struct torc *torc;
    int error = torc_connect(&options, &torc);
    for (int i = 0; i < WORKER_COUNT && error == 0; i++) {
        if (fork() == 0) {
            return work(torc, i);
        }
    }
    while (wait(NULL) > 0) {
    }
    redisReply *reply = error == 0 ? torc_command(torc, "LLEN workers") : NULL;
    int failed = reply == NULL;
    if (failed) {
        fprintf(stderr, "prefork: %s\n", torc_error(torc));
    } else {
        printf("%lld workers have reported\n", reply->integer);
    }
    torc_reply_free(reply);
    torc_close(torc);
    return failed;
}
