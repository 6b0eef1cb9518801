/*
 * Scenarios that once failed, written down: a seed stops reaching its scenario as soon as anything
 * else is drawn. The seed still chooses the order of threads and the delays.
 */
#ifndef TORC_TESTS_SIM_REAL_SCRIPTED_H
#define TORC_TESTS_SIM_REAL_SCRIPTED_H

#include "tests/sim/real/scenario.h"

struct script {
    const char *name;                    /* NULL ends the list */
    void (*set_up)(void);                /* changes what the seed has chosen for `scenario` */
    void (*play)(struct client *client); /* on the cluster that has formed; NULL = the workloads */
};

extern const struct script scripts[];

#endif
