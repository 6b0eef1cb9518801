/*
 * What goes wrong during the load. Faults overlap, but a process loses its memory only while every
 * slot has another whole copy, in memory or in files, or while the only other fault is a slow node
 * that must not cost a copy. So no acknowledged write may be lost.
 */
#ifndef TORC_TESTS_SIM_REAL_FAULTS_H
#define TORC_TESTS_SIM_REAL_FAULTS_H

#include "tests/sim/real/client.h"

/* The host's process stands still while its clocks go on. Returns when that has ended. */
void faults_pause(const struct host *host, uint64_t time);
/* Fails the run unless the process, which was asked to stop, ends within that time. */
void faults_await_stop(const struct host *host, uint64_t limit);
/* For a script: the usual workloads, and the first fault ends a node beside a slow one. */
void faults_set_up_slow_neighbour(void);
/* Cuts all links between the host and the other nodes, or takes those cuts back. */
void faults_set_apart(const struct host *host, bool is_apart);
/* Gives each link between nodes its own delay, of at most `delay_max`. */
void faults_slow_all_links(uint64_t delay_max);
/* So many times, another node asks to lead all its slots. */
void faults_hand_over(struct client *client, unsigned count);
/* An operator asks for a greater weight of the node, so that slots move. That may be refused. */
void faults_change_weight(struct host *host);
/* One fault at that host that ends no process. Returns when it has ended. */
void faults_disturb(struct host *host);
/* Lets some happen. Returns when all have ended. */
void faults_happen(void);

#endif
