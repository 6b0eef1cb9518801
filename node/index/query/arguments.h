/*
 * Walks over the options of a search command, and words the errors. Each function that fails
 * appends the whole text of an error reply, which names the argument and its position, and returns
 * TORC_EINVAL. Pure.
 */
#ifndef TORC_NODE_INDEX_QUERY_ARGUMENTS_H
#define TORC_NODE_INDEX_QUERY_ARGUMENTS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdint.h>

struct arguments {
    const struct bytes *argv; /* the whole command */
    size_t argc;
    size_t next;
    size_t option; /* the position of the option's name */
    struct buf *error;
};

/* Appends the start of a client's text, as printable ASCII. */
void arguments_quote(struct buf *error, struct bytes text);
/* "ERR PROBLEM, at argument N: `WORD`". The command's name is argument 0. */
int arguments_fail(struct buf *error, const char *problem, size_t position, struct bytes word);
/* Fails at the name of the current option. */
int arguments_refuse(const struct arguments *arguments, const char *problem);

/* Takes the next argument if it is this keyword, in any case. */
bool arguments_accept(struct arguments *arguments, const char *lower);
int arguments_take(struct arguments *arguments, size_t count,
                   const struct bytes **words) TORC_MUST_USE;
int arguments_take_number(struct arguments *arguments, int64_t min, int64_t max,
                          int64_t *number) TORC_MUST_USE;
/* Takes a count, and that many words. Fails if *words is set already: the option came twice. */
int arguments_take_list(struct arguments *arguments, uint32_t count_max, const struct bytes **words,
                        uint32_t *count) TORC_MUST_USE;

#endif
