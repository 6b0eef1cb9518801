/*
 * The expressions of APPLY and FILTER, such as `@price * 1.2 > $limit && !exists(@sold)`. An
 * expression is compiled once to a program for a stack, and then evaluated for each row. Pure.
 *
 * From the weakest operator to the strongest:   ||   &&   == != < <= > >=   + -   * / %   ! -   ^
 *
 * No value is an error. Arithmetic on anything but numbers gives null, and null equals only null.
 * A text counts as a number if it reads as a number, except where two texts are compared.
 */
#ifndef TORC_NODE_INDEX_AGGREGATE_EXPRESSION_H
#define TORC_NODE_INDEX_AGGREGATE_EXPRESSION_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "node/index/aggregate/cell.h"
#include "node/index/aggregate/functions.h"
#include "node/index/query/query_options.h"

#include <stdint.h>

/* Brackets, operators and arguments that wait for what follows. The parser recurses for each. */
#define EXPRESSION_DEPTH_MAX 128u

/* Zeroed = none. */
struct expression {
    struct buf program;
    struct buf texts; /* the literals, without their escapes */
};

/* What the names in an expression mean. */
struct expression_names {
    const struct query_options *options; /* for parameters, which the expression borrows */
    /* Gives the column of a property. Returns NULL, or why there is no column (static storage). */
    const char *(*find_column)(void *context, struct bytes name, uint32_t *column);
    void *context;
};

struct expression_error {
    const char *what; /* static storage */
    size_t offset;    /* in the text */
};

/* 0; TORC_ENOMEM; or TORC_EINVAL, with *error. Call expression_deinit also after a failure. */
int expression_compile(struct expression *expression, struct bytes text,
                       const struct expression_names *names,
                       struct expression_error *error) TORC_MUST_USE;
void expression_deinit(struct expression *expression);

/* The result borrows from the row, the expression, a parameter or `computed`. Fails as the
 * functions of rows.h do. */
int expression_evaluate(const struct expression *expression, const struct cell *row,
                        struct computed *computed, struct cell *result) TORC_MUST_USE;

#endif
