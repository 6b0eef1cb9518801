/*
 * How a node sends an RDB file of unknown size to a client: as Redis sends one without a disk.
 *
 *      $EOF:MARK \r\n  the file  MARK                         it is whole
 *      $EOF:MARK \r\n  a part of it  RDB_SYNC_FAILURE why \r\n   it has failed; only Torc says why
 */
#ifndef TORC_RDB_RDB_SYNC_H
#define TORC_RDB_RDB_SYNC_H

#define RDB_SYNC_BEGINNING "$EOF:"
#define RDB_SYNC_MARK_SIZE 40
#define RDB_SYNC_FAILURE "-ERR the export has failed: "

#endif
