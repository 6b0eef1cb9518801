/*
 * A record of the flash file. Pure. A change of this format needs a new KEY_LIST_VERSION.
 *
 *      checksum   value size   key size   slot   key   value   zeros, up to a multiple of 16
 *      8          4            2          2
 *
 * The checksum covers the rest, and its seed differs for each address and each use of a page. So a
 * record from another place, or one that a lost write has left behind, is not taken for this one.
 */
#ifndef TORC_NODE_FLASH_RECORD_H
#define TORC_NODE_FLASH_RECORD_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

#define RECORD_HEAD_SIZE 16

struct record {
    uint16_t slot;
    struct bytes key, value;
};

size_t record_size(size_t key_size, size_t value_size);
/* Writes record_size bytes. */
void record_write(const struct record *record, uint64_t seed, char *out);
/* The size that the head claims. 0: it is no record's head, as in the zeros after a buffer. */
size_t record_size_at(const char *head);
/* False: the bytes are not one intact record. *out borrows from them. */
bool record_read(struct bytes bytes, uint64_t seed, struct record *out);

#endif
