/*
 * What goes wrong during the load. Faults overlap, but a process loses its memory only while every
 * slot has another whole copy, in memory or in files. So no acknowledged write may be lost.
 */
#ifndef TORC_TESTS_SIM_REAL_FAULTS_H
#define TORC_TESTS_SIM_REAL_FAULTS_H

#include "tests/sim/real/host.h"

/* The host's process stands still while its clocks go on. Returns when that has ended. */
void faults_pause(const struct host *host, uint64_t time);
/* One fault at that host that ends no process. Returns when it has ended. */
void faults_disturb(struct host *host);
/* Lets some happen. Returns when all have ended. */
void faults_happen(void);

#endif
