/* Explains why Torc cannot store a *foreign* value: one of a type or with a feature that only Redis
 * or another server has. Pure. */
#ifndef TORC_RDB_RDB_FOREIGN_H
#define TORC_RDB_RDB_FOREIGN_H

#include "base/buf.h"
#include "base/bytes.h"

#include <stdint.h>

#define RDB_FOREIGN_SIZE 160
/* Such a server has some of the keys of those slots, and their owner has newer values. */
#define RDB_SLOTS_WERE_MOVING                                                                      \
    "slots were moving to the server when it wrote this, so they are incomplete; import again "    \
    "when the move has ended"

/* For a dump that rdb_open accepts. */
void rdb_name_foreign(struct bytes dump, char out[RDB_FOREIGN_SIZE]);
/* For a value in an RDB file; `byte` is its type byte. */
void rdb_name_foreign_value(uint8_t byte, uint16_t version, struct bytes value,
                            char out[RDB_FOREIGN_SIZE]);
/* False if this release knows no meaning of the type byte, which may then be damage. */
bool rdb_foreign_is_known(uint8_t byte, uint16_t version);
/* For the value of RDB_RECORD_MODULE_DATA. False: the module has saved only that it has nothing.
 * Otherwise *name is that of the first search index, if known; borrowed as by rdb_read_string. */
bool rdb_name_module_data(struct bytes value, char out[RDB_FOREIGN_SIZE], struct bytes *name,
                          struct buf *scratch);

#endif
