/*
 * How a node sends an RDB file of unknown size to a client. The framing is that of Redis's diskless
 * replication; the error line is Torc's addition.
 *
 *      success   $EOF:MARK \r\n  the file  MARK
 *      failure   $EOF:MARK \r\n  a part of the file  RDB_SYNC_FAILURE reason \r\n
 */
#ifndef TORC_RDB_RDB_SYNC_H
#define TORC_RDB_RDB_SYNC_H

#define RDB_SYNC_BEGINNING "$EOF:"
#define RDB_SYNC_MARK_SIZE 40
#define RDB_SYNC_FAILURE "-ERR the export has failed: "
/* A reason after which another attempt would fail too. */
#define RDB_SYNC_TOO_NEW "the cluster has hash fields that expire, which Redis 7.0 cannot hold"

#endif
