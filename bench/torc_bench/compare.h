/*
 * The verb `torc-bench compare`: its command line and its files. comparison.h says what it shows.
 * Main thread.
 */
#ifndef TORC_BENCH_COMPARE_H
#define TORC_BENCH_COMPARE_H

#include "base/attributes.h"

/* argv[0] is the verb. 0, or an error after a complaint on standard error. */
int compare_files(int argc, char **argv) TORC_MUST_USE;

#endif
