/*
 * Transactions that read and append to a few lists, in every form that a client has. The lists at
 * the end say what took effect, and in which order (Elle: Kingsbury and Alvaro 2020). The checkers
 * of messages and caches build on this history.
 */
#ifndef TORC_TESTS_SIM_REAL_LISTS_H
#define TORC_TESTS_SIM_REAL_LISTS_H

#include "tests/sim/real/scenario.h"

#define LISTS 8
#define TRANSACTIONS_MAX 40000
#define TRANSACTION_STEPS_MAX 6
#define UNSEEN (-1)

enum form {
    FORM_COMMAND, /* of one step */
    FORM_MULTI,
    FORM_SCRIPT,
    FORM_UNDECLARED, /* a script that declares at most its first key */
    FORM_SCRIPT_IN_MULTI,
    FORM_COUNT
};

struct step {
    unsigned list;
    bool appends;
    bool is_watch; /* no command: the list was read after WATCH, and EXEC has vouched for that */
    /* A read: the number of the transaction that appended last, or 0. An append: the new length. */
    int64_t seen;
};

struct transaction {
    unsigned number; /* from 1 on */
    unsigned connection;
    struct span span;
    enum form form;
    struct step steps[TRANSACTION_STEPS_MAX];
    size_t step_count;
    bool publishes;      /* its number, on the channel "news" */
    bool marks;          /* sets the key mark:NUMBER, for a keyspace event */
    bool ignores_pushes; /* a script does not use the replies of its appends */
    bool raises;         /* a script ends with an error, which undoes nothing */
    uint64_t watched_at; /* when WATCH was sent; 0 = it was not */
    unsigned follows;    /* the number of a transaction that must come before it; or 0 */
    unsigned appended;   /* after lists_read_back: how many lists have its number */
};

/* Starts clients that use the first `list_count` lists, in place of the workload's. */
void lists_add_writers(unsigned writer_count, unsigned list_count);
/* Starts clients that send pipelines of MULTIs over two slots. Most of them append to list 0. */
void lists_add_hot_writers(unsigned writer_count);
/* After lists_add_writers: helpers execute about that share of the MULTIs. */
void lists_make_transactions_long(double share);
/* Of a list: the tags put some of them into one slot. */
const char *list_key(unsigned list);
/* A transaction that only reads: any form, any of these lists. */
struct transaction *lists_choose_reads(const unsigned *lists, size_t count);
void lists_send(struct client *client, struct transaction *transaction);
/* True if it was done. */
bool lists_receive(struct client *client, struct transaction *transaction);

size_t lists_transaction_count(void);
struct transaction *lists_transaction(size_t number);

/* ---- lists_check.c ---- */

/* Reads the lists, and checks that the history is strictly serializable. */
void lists_check(struct client *client);
/* The rest is for later checkers. False if it is certain that the transaction had no effect. */
bool lists_may_have_run(const struct transaction *transaction);
/* Who has appended to the list right after that transaction, or first after 0; NULL = nobody. */
const struct transaction *lists_next_writer(unsigned list, size_t number);

#endif
