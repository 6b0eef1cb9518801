/*
 * Whether it is worth waiting for values to move to flash. Eviction, imports and refills all ask
 * that, and differ only in how long they can wait. Pure.
 */
#ifndef TORC_NODE_FLASH_OUTLOOK_H
#define TORC_NODE_FLASH_OUTLOOK_H

#include <stdbool.h>
#include <stdint.h>

/* Shorter waits of a write are usual in a bulk load, and delay no client. */
#define OUTLOOK_WRITE_HANGS_MS 1000
#define OUTLOOK_USEFUL_MS 500
#define OUTLOOK_OVERRUN_MS 1000

enum outlook {
    VALUES_STAY,       /* waiting frees no memory */
    VALUES_MOVE_LATER, /* an import can wait for that, but a client's write cannot */
    VALUES_MOVE_NOW,
};

/* About the values of the primary slots, or those of the copied slots. */
struct outlook_facts {
    bool has_values; /* some in memory can move */
    bool has_space;  /* the file works, and has room for them */
    bool is_delayed; /* the disk is far behind, or --flash-write-rate is used up */
};

enum outlook outlook_of(struct outlook_facts facts);

/* What has happened since the last call of outlook_paces_refills. */
struct pace_facts {
    bool has_space;         /* as above, for the copied slots */
    bool has_free_memory;   /* no value has to move now, so the refill quota is not 0 */
    bool copy_was_delayed;  /* a value of a copied slot had to wait for the disk or the rate */
    bool rate_cost_a_key;   /* clients write more than the rate, so a key was evicted */
    uint64_t write_wait_ms; /* of the oldest buffer */
};

/* Zeroed at first. */
struct pace {
    uint64_t useful_until_ms, overrun_until_ms;
};

/* True if refills get only the memory that moving values frees. That is so unless they would wait,
 * perhaps without end: the disk frees no memory for them, or the disk is not what they wait for. */
bool outlook_paces_refills(struct pace *pace, struct pace_facts facts, uint64_t now_ms);

#endif
