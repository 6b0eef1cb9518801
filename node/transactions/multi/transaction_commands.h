/*
 * MULTI, EXEC, DISCARD, WATCH and UNWATCH. Between MULTI and EXEC a session filter queues the
 * client's commands. EXEC sends them to the slot's primary as one command, which is routed, retried
 * and replicated like any other (see batch.h). For keys in several slots, see coordinator.h.
 *
 *      MULTI ─► commands (QUEUED) ─► EXEC ─► torc.batch.write ─► the primary
 *
 * WATCH asks the primary for the state of each key. The batch carries these states, and is not
 * executed if any key has changed. So the primary keeps no list of watchers, and a slot may move
 * between WATCH and EXEC.
 */
#ifndef TORC_NODE_TRANSACTIONS_MULTI_TRANSACTION_COMMANDS_H
#define TORC_NODE_TRANSACTIONS_MULTI_TRANSACTION_COMMANDS_H

/* Queues what a client sends between MULTI and EXEC. */
extern const struct session_filter transaction_filter;

#endif
