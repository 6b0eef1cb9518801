/*
 * Writes where the calling thread stands, from a signal handler. Only for signals.c.
 */
#ifndef TORC_NODE_OS_BACKTRACE_H
#define TORC_NODE_OS_BACKTRACE_H

#include "base/log.h"

#include <elf.h>
#include <stddef.h>
#include <stdint.h>

/* The program's own table of functions, which also has the static ones. Empty if it is stripped. */
struct backtrace_symbols {
    const Elf64_Sym *items;
    size_t count;
    const char *names;
    uintptr_t base; /* where the program is loaded */
};

/* Does beforehand what a signal handler may not do. The symbols stay until the process ends. */
void backtrace_prepare(struct backtrace_symbols *symbols);

/* Async-signal-safe. Logs an error line of these words, which end with NULL, and then a line for
 * each frame of the calling thread's stack. */
void backtrace_log(const struct backtrace_symbols *symbols, const struct log *log,
                   const char *const *words);

#endif
