/*
 * Overload. A crowd sends requests at a fixed rate, however slowly they are answered. Each request
 * takes an idle connection or opens one, and closes it when the crowd's patience is over, as
 * `torc-bench --rate --timeout` does. With `scenario.command_time`, the nodes can fall behind.
 */
#ifndef TORC_TESTS_SIM_REAL_CROWD_H
#define TORC_TESTS_SIM_REAL_CROWD_H

#include "tests/sim/real/client.h"

struct crowd_member;

struct crowd {
    /* Sends one request on a connected client, and reads its reply. True if it was done. */
    bool (*request)(struct client *client);
    uint64_t patience;
    struct host *host; /* NULL = any, for each connection */

    struct crowd_member *idle, *closed; /* stacks */
    unsigned busy;
    struct fiber *waiter;
};

struct crowd_tally {
    unsigned sent, in_time;
};

/* Returns after `time`. The tally is complete one patience later. */
const struct crowd_tally *crowd_offer(struct crowd *crowd, unsigned per_second, uint64_t time);
/* Waits for the last requests, and closes all connections. */
void crowd_end(struct crowd *crowd);

/* Requests. ledgers_check judges the writes. */
bool crowd_read(struct client *client);
bool crowd_write(struct client *client);

/* A scripted scenario: writes that were given up are applied at most once, and the nodes recover.
 */
void crowd_set_up(void);
void crowd_gives_up(struct client *client);

#endif
