/*
 * From Redis 8.10 on, hashes with the same fields may share their names: a *template*. A dump has
 * the names before the values. A file has each template once, and its keys refer to it. Pure.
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

/* Visits name, value, name, value ... of RDB_TEMPLATE_LISTPACK or RDB_TEMPLATE_STRINGS.
 * 0, TORC_ECORRUPT or TORC_ENOMEM. */
int rdb_visit_templated(struct reader *in, unsigned type, rdb_value_visitor *visit,
                        void *context) TORC_MUST_USE;
/* For rdb_walk_value, of the same two types. */
void rdb_walk_templated(struct rdb_walk *walk, unsigned type);

/* Those of a file. Zeroed = none. */
struct rdb_templates {
    struct buf index; /* struct template */
    struct buf names; /* as the file has them */
    bool is_sorted;
    struct buf value; /* the last one of rdb_templates_resolve */
};

void rdb_templates_deinit(struct rdb_templates *templates);
/* Reads what follows RDB_OPCODE_TEMPLATE. This and the next return 0 or TORC_ENOMEM. */
int rdb_templates_read(struct rdb_templates *templates, struct rdb_walk *walk) TORC_MUST_USE;
/* Reads a value that refers to a template, and makes it one that has the names. That changes *type.
 * *out is borrowed until the next call. */
int rdb_templates_resolve(struct rdb_templates *templates, struct rdb_walk *walk, uint8_t *type,
                          struct bytes *out) TORC_MUST_USE;

#endif
