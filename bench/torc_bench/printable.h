/*
 * Names of files, and text from files and servers, must not move the cursor of a terminal. Pure.
 */
#ifndef TORC_BENCH_PRINTABLE_H
#define TORC_BENCH_PRINTABLE_H

#include "base/bytes.h"

#include <stddef.h>

/* Copies as much of the text as fits before a terminating zero, with '?' for each byte of a control
 * character. Other UTF-8 stays. Returns `out`. */
const char *printable_copy(char *out, size_t size, struct bytes text);

#endif
