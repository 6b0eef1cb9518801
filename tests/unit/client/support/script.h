/* Fake nodes that refuse, redirect or fall silent as a test tells them. */
#ifndef TORC_TESTS_UNIT_CLIENT_SUPPORT_SCRIPT_H
#define TORC_TESTS_UNIT_CLIENT_SUPPORT_SCRIPT_H

#include "tests/unit/client/support/fake.h"
#include "torc/torc.h"

/* Key "k" has slot 7629: of the first of two nodes. */
#define KEY "k"

/* What a fake has been told to do, and what it has done. One lock for all of it. */
struct script {
    pthread_mutex_t lock;
    unsigned ports[2];
    bool cluster;
    const char *refusals[64]; /* replies to the next commands; NULL: it is executed */
    size_t refusal_count;
    size_t refusal_next;
    char log[4096]; /* values of APPEND, in the order of execution */
    unsigned asked; /* ASKING since the last command */
    unsigned executed;
    unsigned counter; /* INCR */
    unsigned topology_questions;
    unsigned close_every; /* INCR: the connection is closed, before or after */
    bool breaks;          /* every connection is closed at its first command */
    unsigned broken;      /* connections that were closed so */
    bool holds_back;      /* no command is answered meanwhile */
    unsigned held_back;   /* GET that came meanwhile */
    _Atomic(bool) silent;
    _Atomic(unsigned) silent_below; /* connections of smaller numbers are not answered */
};

extern struct script script;

void begin_script(bool cluster);
void refuse_next(const char *reply);
/* How often CLUSTER SLOTS was asked for since the last time. */
unsigned take_topology_questions(void);
bool answer(struct fake *fake, unsigned connection, const struct arguments *arguments,
            struct buf *out);
struct torc *connect_to(const struct fake *fake, const struct torc_options *more);
/* A cluster of two nodes. */
void begin_two(struct fake nodes[2]);

#endif
