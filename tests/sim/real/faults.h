/*
 * What goes wrong during the load. Faults overlap, but a process loses its memory only while every
 * slot has another whole copy. So no acknowledged write may be lost.
 */
#ifndef TORC_TESTS_SIM_REAL_FAULTS_H
#define TORC_TESTS_SIM_REAL_FAULTS_H

/* Lets some happen. Returns when all have ended. */
void faults_happen(void);

#endif
