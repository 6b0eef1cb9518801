/*
 * From Redis 8.10 on, hashes with the same field names may share one list of them: a *template*. A
 * DUMP payload contains the names, followed by the values. An RDB file stores each template once,
 * and its keys refer to the template by ID. Pure.
 * Source: pull request 15364 of Redis, and the readers that follow it.
 *
 *      in a dump    0  listpack of names  |  1  count  name ...      and then the values
 *      the values   a listpack: id  value ...    |    value ...
 *      in a file    a template: id  count  name ...      a key: that listpack  |  id  value ...
 */
#ifndef TORC_RDB_RDB_TEMPLATE_H
#define TORC_RDB_RDB_TEMPLATE_H

#include "base/attributes.h"
#include "rdb/rdb_packed.h"
#include "rdb/rdb_value.h"

/* Visits the field names and values, alternating, of an RDB_TEMPLATE_LISTPACK or
 * RDB_TEMPLATE_STRINGS. 0, TORC_ECORRUPT or TORC_ENOMEM. */
int rdb_visit_templated(struct reader *in, unsigned type, rdb_value_visitor *visit,
                        void *context) TORC_MUST_USE;
/* Skips a value of one of those two types, for rdb_walk_value. */
void rdb_walk_templated(struct rdb_walk *walk, unsigned type);

/* The templates of one file. Zeroed = none. */
struct rdb_templates {
    struct buf index; /* struct template */
    struct buf names; /* encoded as in the file */
    bool is_sorted;
    struct buf value; /* the last result of rdb_templates_resolve */
};

void rdb_templates_deinit(struct rdb_templates *templates);
/* Reads the template that follows RDB_OPCODE_TEMPLATE. 0 or TORC_ENOMEM. */
int rdb_templates_read(struct rdb_templates *templates, struct rdb_walk *walk) TORC_MUST_USE;
/* Reads a value that refers to a template, and converts it into a value that contains the field
 * names. Changes *type to match. *out is borrowed until the next call. 0 or TORC_ENOMEM. */
int rdb_templates_resolve(struct rdb_templates *templates, struct rdb_walk *walk, uint8_t *type,
                          struct bytes *out) TORC_MUST_USE;

#endif
