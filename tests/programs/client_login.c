/*
 * Opens a new connection of one handle for each line of input, and prints "ok" or the error. The
 * handle's log goes to standard error.
 *
 *      client-login [LOGIN OPTION...] SEEDS
 */
#include "client/secure/login_options.h"

#include <unistd.h>

static void ignore(struct torc *torc, const struct torc_message *message, void *context)
{
    (void)torc;
    (void)message;
    (void)context;
}

static void print_line(struct torc *torc, const char *line, void *context)
{
    (void)torc;
    (void)context;
    fprintf(stderr, "%s\n", line);
}

int main(int argc, char **argv)
{
    static const struct option rows[] = {LOGIN_OPTION_ROWS, {0}};
    struct login_options login = LOGIN_DEFAULTS;
    for (int code; (code = getopt_long(argc, argv, "", rows, NULL)) != -1;) {
        if (!login_options_set(&login, code, optarg)) {
            return 2;
        }
    }
    const struct torc_options options = {.seeds = argv[optind],
                                         .user = login.user,
                                         .connect_timeout_ms = 10000,
                                         .timeout_ms = 20000};
    const struct torc_bytes name = torc_text("news");
    const struct torc_subscribe_options wanted = {.names = &name, .count = 1, .on_message = ignore};
    struct torc *torc;
    /* A failure shows again below. As a daemon does, the program then leaves its directory. */
    (void)torc_connect_secure(&options, &login.security, &torc);
    if (torc_log(torc, print_line, NULL) != 0 || chdir("/") != 0) {
        return 1;
    }
    while (getchar() == '\n') {
        struct torc_subscription *subscription;
        printf("%s\n", torc_subscribe(torc, &wanted, &subscription) == 0 ? "ok" : torc_error(torc));
        (void)fflush(stdout);
        torc_unsubscribe(subscription);
    }
    torc_close(torc);
    return 0;
}
