/* The steps of outages.c, from which outage_cases.c puts its scenarios together. */
#ifndef TORC_TESTS_SIM_REAL_OUTAGE_STEPS_H
#define TORC_TESTS_SIM_REAL_OUTAGE_STEPS_H

#include "tests/sim/real/client.h"
#include "tests/sim/real/disk.h"

#define DISK_RETRY_LIMIT (10 * SECOND)

enum ending { POWER_FAILS, IS_KILLED, STOPS };

void outages_begin(void);
void outages_crash(struct host *host, enum ending ending);
void outages_ask_to_stop(struct host *host);
void outages_must_stop(void);
void outages_stop_all(void);
void outages_start_nodes(void);
void outages_trouble_disk(struct host *host, enum disk_fault fault, uint64_t time);
void outages_await_end_of_disk_faults(void);
/* A node may wait for the operator, but only if it says why. */
void outages_heal(struct client *client);
/* An error fails the run, unless a fault explains it. */
bool outages_request_succeeds(struct client *client, const char *request);
/* Requests may fail from now on, until outages_heal. */
void outages_allow_errors(void);

#endif
