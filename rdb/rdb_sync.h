/*
 * How a node sends an RDB file of unknown size to a client. The framing is that of Redis's diskless
 * replication; the error line is Torc's addition.
 *
 *      success   $EOF:DELIMITER \r\n  the file  DELIMITER
 *      failure   $EOF:DELIMITER \r\n  a part of the file  RDB_SYNC_FAILURE reason \r\n
 */
#ifndef TORC_RDB_RDB_SYNC_H
#define TORC_RDB_RDB_SYNC_H

#define RDB_SYNC_BEGINNING "$EOF:"
#define RDB_SYNC_DELIMITER_SIZE 40
#define RDB_SYNC_FAILURE "-ERR the export has failed: "
/* A reason after which another attempt would fail too. */
#define RDB_SYNC_TOO_NEW "the cluster has hash fields that expire, which Redis 7.0 cannot hold"

#endif
