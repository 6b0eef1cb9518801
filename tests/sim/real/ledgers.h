/*
 * Ledgers are lists to which each write appends its own number. In the end they show which writes
 * were applied, how often, and in which order. The clients of ports.h, once.h and losses.h send the
 * writes in their own ways, and share this checker:
 *
 *  - No write is applied twice, and no refused write is applied.
 *  - A write that was answered before another was sent comes first.
 *  - An acknowledged write is there, at the place that its reply has named.
 *  - A write to two ledgers is in both or in neither.
 *
 * The last two rules do not hold for a write that was sent before ledgers_allow_loss.
 */
#ifndef TORC_TESTS_SIM_REAL_LEDGERS_H
#define TORC_TESTS_SIM_REAL_LEDGERS_H

#include "tests/sim/real/scenario.h"

#define LEDGERS 12

struct ledger_write {
    unsigned number; /* from 1 on */
    struct span span;
    size_t part_count;
    struct ledger_part {
        unsigned ledger;
        int64_t replied; /* the length of the ledger, by the reply; 0 = none came */
        size_t found;    /* its place in the ledger, from 1 on; 0 = it is not there */
    } parts[2];
};

const char *ledger_key(unsigned ledger);
/* Chooses one or two ledgers for a write that is about to be sent. */
struct ledger_write *ledgers_begin_write(size_t part_count);
/* `reply`: of RPUSH, or of EXEC for two parts; NULL if none came. True if the write was done. */
bool ledgers_end_write(struct ledger_write *write, const struct client *client,
                       const struct reply *reply);
/* Sends a write on the client's connection, and waits for the reply. */
void ledgers_write(struct client *client, size_t part_count);

enum ledger_loss {
    LEDGER_LOSES_ALL,  /* it may begin empty, but must not go back to an older state */
    LEDGER_LOSES_END,  /* it may go back to an older state */
    LEDGER_LOSES_SOME, /* it may go on from a copy that was out of sync */
};
/* The ledger may rightly lose writes that were sent until now. */
void ledgers_allow_loss(unsigned ledger, enum ledger_loss loss);

/* On the healed cluster, while no write is under way. */
void ledgers_check(struct client *client);

#endif
