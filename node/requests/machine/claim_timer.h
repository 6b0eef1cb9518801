/*
 * Ends the wait of XREADGROUP CLAIM when a pending entry has been idle for long enough. No command
 * marks that moment, so the waiting request has a timer. The timer looks at the request's streams,
 * serves the waiters of a stream that has a claimable entry, and sets itself for the next entry.
 * An entry that is delivered later is claimable an idle time later at the earliest, so the timer
 * never sleeps for much longer than that. The request keeps its place in the queues meanwhile.
 * For the request's worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_CLAIM_TIMER_H
#define TORC_NODE_REQUESTS_MACHINE_CLAIM_TIMER_H

struct blocking_state;

/* Call it when the command is in its queues. Does nothing unless the command claims entries. */
void claim_timer_start(struct blocking_state *blocked);
void claim_timer_stop(struct blocking_state *blocked);

#endif
