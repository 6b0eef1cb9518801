/*
 * Translates the dumps of Redis and Valkey to the portable form of a value (dump.c), which is what
 * replicas get. rdb_record.h writes such dumps. Pure.
 *
 * A dump of any version is read. Neither family has ever changed a type: a new form gets a new
 * number.
 */
#ifndef TORC_NODE_STORE_RDB_RDB_READ_H
#define TORC_NODE_STORE_RDB_RDB_READ_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

/*
 * Appends the value in its portable form to *out. TORC_ENOTFOUND: not such a dump, by its checksum;
 * TORC_EUNSUPPORTED: it holds something that Torc does not have (rdb/rdb_foreign.h); TORC_ECORRUPT;
 * TORC_ENOMEM. *out may then have some bytes more. keyspace_restore decides whether
 * the value is lawful.
 */
int rdb_to_object(struct bytes dump, struct buf *out) TORC_MUST_USE;

#endif
