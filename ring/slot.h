/*
 * The slot of a key: CRC16 (XMODEM: polynomial 0x1021, start 0) of the hash tag, or of the whole
 * key without one, modulo 16384. Source: Redis Cluster specification, "Key distribution model" and
 * "Hash tags".
 */
#ifndef TORC_RING_SLOT_H
#define TORC_RING_SLOT_H

#include "base/bytes.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

uint16_t crc16(struct bytes bytes);

/* Returns what stands between the first '{' and the first '}' after it; the whole key if that is
 * empty or not there. Borrowed from the key. */
struct bytes slot_hash_tag(struct bytes key);

/* Returns the slot of a key that is in no key group, 0 .. SLOT_COUNT - 1: see key_groups_slot. */
uint16_t slot_of_key(struct bytes key);

#define SLOT_KEY_SIZE 3
/* Writes a binary key of that slot, by which a command on a whole slot is routed. It begins with a
 * zero byte, so it is in no key group. */
void slot_make_key(uint16_t slot, char key[SLOT_KEY_SIZE]);
/* True if the key has the form of those that slot_make_key writes. */
static inline bool slot_is_routing_key(struct bytes key)
{
    return key.size == SLOT_KEY_SIZE && *key.data == '\0';
}

#endif
