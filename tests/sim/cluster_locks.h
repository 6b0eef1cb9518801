/*
 * What the slots of a simulated node do for transactions, and the messages that they get for it.
 * The coordinator is in cluster_transactions.c.
 */
#ifndef TORC_TESTS_SIM_CLUSTER_LOCKS_H
#define TORC_TESTS_SIM_CLUSTER_LOCKS_H

#include "replication/copy_transaction.h"
#include "tests/sim/cluster_transactions.h"

#define AGAIN_US 10000   /* until something that could not be done is tried again */
#define SILENCE_US 60000 /* a slot asks the home slot after that */
#define UNANSWERED_MAX 5
#define ANSWER_US 400000 /* a message without an answer is lost */
#define LIMIT_US 1000000 /* a client does not wait longer */
#define AGE_US 100000    /* VARIANT_FORGET_BY_AGE */

enum message_kind { MESSAGE_RUN, MESSAGE_PREPARE, MESSAGE_SETTLE, MESSAGE_ASK };

/* What the node that leads a slot is asked, and what it answers. */
struct message {
    uint8_t kind; /* enum message_kind */
    bool is_answer;
    bool counts;    /* settle */
    bool early;     /* prepare: a hold stays; run: the votes are asked for with it */
    bool follows;   /* run: see struct lock_request */
    uint8_t mode;   /* run: enum lock_mode */
    uint8_t step;   /* run: its number */
    uint8_t status; /* answer: enum hold_result, transaction_vote, transaction_state, or a bool */
    uint16_t slot;  /* that is asked */
    uint16_t about; /* ask: the slot that wants to know */
    struct transaction_name name;
    struct transaction_age age;
    uint64_t hold;          /* run: 0 = take the slot first */
    uint32_t number;        /* run: of the transaction, for the list */
    struct sim_step what;   /* run */
    struct sim_seen result; /* answer to run */
};

/* A transaction that a slot has waited for at the last looks. */
struct asking {
    struct asking *next;
    struct transaction_name name;
    uint16_t slot;
    bool still;
    uint64_t since_us;
    unsigned unanswered;
};

/* A step that waits for its slot, or the request for the vote that follows it. */
struct waiting {
    struct waiting *next;
    struct message message;
    uint16_t from;
    uint64_t arrives_us; /* 0 = it has */
    uint64_t until_us;
    struct transaction_name behind; /* the transaction that has prepared there; number 0 = none */
};

struct sim_transactions {
    struct running *running;
    struct telling *telling;
    struct asking *asking;
    struct waiting *waiting;
    uint64_t run, last_number, clock;
};

static inline uint64_t now(const struct sim_node *node)
{
    return node->cluster->network.now_us;
}

/* The node that leads the slot by the view that is installed here; -1: none. */
int message_receiver(const struct sim_node *node, uint16_t slot);
void message_send(struct sim_node *node, const struct message *message);
/* It leaves when the slot's members have acknowledged all that it may rest on. */
void message_send_guarded(struct sim_node *node, uint16_t slot, int to,
                          const struct message *message);

struct bytes list_name(unsigned tag, char text[24]);
/* Does one step. What it has changed goes into `effects`. */
struct sim_seen do_step(struct sim_node *node, const struct sim_step *step, uint32_t number,
                        struct buf *effects);

/* Executes a step of a transaction, if that has the slot or gets it. */
void slots_run_step(struct sim_node *node, const struct message *asked, bool is_queued,
                    struct message *answer);
void slots_take_request(struct sim_node *node, uint16_t from, const struct message *asked);
/* The answer to MESSAGE_ASK. */
void slots_take_state(struct sim_node *node, const struct message *answer);
/* Tries the waiting requests again. */
void slots_go_on(struct sim_node *node);
/* Slots that wait for a transaction ask what has become of it. */
void slots_tick(struct sim_node *node);
void slots_end(struct sim_transactions *self);

#endif
