#include "rdb/rdb_functions.h"

#include "base/error.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_type.h"

int rdb_read_library(struct reader *in, struct buf *scratch, struct bytes *text)
{
    if (read_u8(in) != RDB_OPCODE_LIBRARY) {
        return in->failed ? TORC_ECORRUPT : TORC_EUNSUPPORTED;
    }
    *text = rdb_read_string(in, scratch);
    return in->failed ? TORC_ECORRUPT : TORC_OK;
}

void rdb_write_library(struct buf *out, struct bytes text)
{
    write_u8(out, RDB_OPCODE_LIBRARY);
    rdb_write_string(out, text);
}
