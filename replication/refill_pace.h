/*
 * The pace of refills: how much of a worker's time they may take beside clients, and in how large
 * rounds. It depends on what is at risk while a slot waits, and never on the slot's size.
 *
 * Each risk has a balance of time. The balance grows by a share of all time, and by more while the
 * worker sleeps. Every round is charged to all balances. A slot may send while the balance of its
 * risk is not negative. Without clients nothing waits.
 *
 * Pure. Each worker has one, which may begin zeroed. Times are of a monotonic clock.
 */
#ifndef TORC_REPLICATION_REFILL_PACE_H
#define TORC_REPLICATION_REFILL_PACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The longest backlog to which a refill adds. It bounds the memory for an unreachable replica. */
#define REFILL_BACKLOG_MAX (1024u * 1024)

enum refill_risk {
    RISK_LOW, /* the slot has all its copies, and only moves */
    /* The slot lacks a copy, or its node is about to stop. Or its refill has begun: each write is
     * then sent in full, and the receiver holds two copies. */
    RISK_HIGH,
    /* Clients wait for the slot, or a catch-up must outrun its writes. Such a slot never rests. */
    RISK_ACUTE,
};
#define PACED_RISKS RISK_ACUTE /* how many risks have a balance */

/* What the worker knows before a round. */
struct refill_load {
    uint64_t now_us;
    uint64_t busy_us; /* all the time for which the worker has been awake, including its rounds */
    uint64_t turn_us; /* the part of that since it last woke */
    bool has_clients;
};

struct refill_pace {
    struct refill_load load; /* at the beginning of the last round */
    uint64_t progress_us;    /* when something was last sent, or new slots came */
    double balance_us[PACED_RISKS];
};

/* Adds to the balances what they have earned since the last call. */
void refill_pace_begin_round(struct refill_pace *pace, const struct refill_load *load);
/* Charges the round. Call it only if the round has sent something. */
void refill_pace_end_round(struct refill_pace *pace, uint64_t now_us);
/* New slots have come. The time before does not count as time without progress. */
void refill_pace_note_slots(struct refill_pace *pace, uint64_t now_us);

/* True if slots of that risk may send now. */
bool refill_pace_allows(const struct refill_pace *pace, enum refill_risk risk);
/* The bytes after which the present round ends. */
size_t refill_pace_round_bytes(const struct refill_pace *pace);
/* A slot of that risk adds nothing to a stream with so long a backlog. */
size_t refill_pace_backlog_max(const struct refill_pace *pace, enum refill_risk risk);

#endif
