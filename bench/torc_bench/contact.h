/*
 * The first contact with the servers, before any load is sent: the login, which of them answer, who
 * owns the slots, and whether they suit the options. Main thread; it blocks.
 */
#ifndef TORC_BENCH_CONTACT_H
#define TORC_BENCH_CONTACT_H

#include "base/attributes.h"
#include "bench/torc_bench/run.h"

/* Fills the credentials, the seeds and the map of the run. 0, or after a complaint on standard
 * error: TORC_EINVAL (wrong usage), TORC_EREPLY (a server would refuse every operation),
 * TORC_ECONNECT, TORC_ENOMEM. */
int contact_servers(struct run *run) TORC_MUST_USE;

#endif
