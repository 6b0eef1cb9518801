/*
 * Logs the calling thread's backtrace, from a signal handler. Only for signals.c.
 */
#ifndef TORC_NODE_OS_BACKTRACE_H
#define TORC_NODE_OS_BACKTRACE_H

#include "base/log.h"

#include <elf.h>
#include <stddef.h>
#include <stdint.h>

/* The program's symbol table, which also has the static functions. Empty if it is stripped. */
struct backtrace_symbols {
    const Elf64_Sym *items;
    size_t count;
    const char *names;
    uintptr_t base; /* where the program is loaded */
};

/* Loads what backtrace_log needs, which a signal handler may not do itself. The symbols stay until
 * the process ends. */
void backtrace_prepare(struct backtrace_symbols *symbols);

/* Async-signal-safe. Logs `words`, a list that ends with NULL, as one error line. Then logs a line
 * for each frame of the calling thread's stack. */
void backtrace_log(const struct backtrace_symbols *symbols, const struct log *log,
                   const char *const *words);

#endif
