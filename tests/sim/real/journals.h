/*
 * A workload whose keys show exactly which writes they have: each write appends its number to one
 * or more journals, or makes or changes a key of its own. journals.c has the clients, and
 * journals_check.c compares what is there with what promises.h allows.
 */
#ifndef TORC_TESTS_SIM_REAL_JOURNALS_H
#define TORC_TESTS_SIM_REAL_JOURNALS_H

#include "tests/sim/real/promises.h"

#define JOURNALS 12 /* the even ones are lists, the others strings */
#define WRITES_MAX 2048
#define NUMBER_SIZE 5 /* of a write in a journal */

enum write_kind { WRITE_APPEND, WRITE_SET, WRITE_DELETE, WRITE_PERSIST };

/* The writes that one process has acknowledged or shown, in that order. */
struct witness {
    const struct process *process;
    uint16_t writes[4 * WRITES_MAX];
    size_t count;
};

struct journal_write {
    enum write_kind kind;
    enum outcome outcome;
    struct write_times times;
    const struct witness *witness; /* of the node that it was sent to, */
    size_t witnessed;              /* and its count then */
    unsigned parts;                /* a bit for each journal; 1 for the other kinds */
    unsigned lost;                 /* the parts that are gone for good */
    int64_t places[JOURNALS];      /* from 1, as replies have said; 0 = none has */
    int64_t expires_ms;            /* of WRITE_SET; 0 = never */
    struct journal_write *change;  /* of its key */
};

struct journals {
    int64_t paddings[JOURNALS]; /* elements or bytes before the first write */
    struct journal_write writes[WRITES_MAX];
    size_t count;
    struct witness witnesses[128];
    size_t witness_count;
    bool relies_on_one_disk; /* the last WAITAOF that succeeded counted no replica */
};

extern struct journals journals;

/* Starts the clients. */
void journals_start(struct client *client);
/* On a cluster that has healed. Clients may go on writing. */
void journals_check(struct client *client);

#endif
