/*
 * Transactions over several slots in a simulated cluster. Only in runs with --transactions: what
 * goes over the network is drawn anew there.
 *
 * Each tag has a list. A step of a transaction reads the list, and may append the transaction's
 * number to it. So the lists tell in the end in which order everything has happened.
 */
#ifndef TORC_TESTS_SIM_CLUSTER_TRANSACTIONS_H
#define TORC_TESTS_SIM_CLUSTER_TRANSACTIONS_H

#include "tests/sim/cluster_node.h"

/* cluster_transactions.c: the node */
void sim_transactions_start(struct sim_node *node);
void sim_transactions_end(struct sim_node *node);
void sim_transactions_tick(struct sim_node *node);
void sim_transactions_packet(struct sim_node *node, const struct packet *packet);
/* A client asks for a transaction whose home slot is led here. */
void sim_transactions_request(struct sim_node *node, const struct sim_request *asked);

/* cluster_locks.c */
/* True if the request, which needs one slot, only reads what no transaction has written there. */
bool sim_may_read(struct sim_node *node, const struct sim_request *asked);
/* The list of a tag, u32 each; borrowed until its slot changes. */
struct bytes sim_list(const struct sim_node *node, unsigned tag, char scratch[OBJECT_SCRATCH_SIZE]);

/* check_transactions.c: what clients saw, and whether one thing after the other could have
 * happened (strict serializability). */
struct transaction_history *transaction_history_create(void);
void transaction_history_destroy(struct transaction_history *history);
/* Draws the steps of a transaction, and notes that it begins. */
void transaction_history_begin(struct cluster *cluster, struct sim_request *request);
/* `answer`: NULL unless it is done. */
void transaction_history_end(struct cluster *cluster, const struct sim_request *request,
                             uint8_t outcome, const struct sim_answer *answer);
void check_transactions(struct cluster *cluster);
/* Fills `why` if a slot still waits for a decision, or remembers one. */
void check_transactions_healed(const struct cluster *cluster, char *why, size_t size);

#endif
