/*
 * What goes wrong during the load. Faults overlap, but a process loses its memory only while every
 * slot has another whole copy. So no acknowledged write may be lost.
 */
#ifndef TORC_TESTS_SIM_REAL_FAULTS_H
#define TORC_TESTS_SIM_REAL_FAULTS_H

#include "tests/sim/real/host.h"

/* Cuts the host off from all other nodes, and returns when that has ended. */
void faults_isolate(const struct host *host, uint64_t time);
/* The same for a process that stands still, while its clocks go on. */
void faults_pause(const struct host *host, uint64_t time);
/* Lets some happen. Returns when all have ended. */
void faults_happen(void);

#endif
