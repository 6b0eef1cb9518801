/*
 * Asks each run of each member once for its --acks, which WAIT must know even after the member has
 * failed: see core/write_safety.h. One owner: the control thread.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_ACKS_SURVEY_H
#define TORC_NODE_CONTROL_HEALTH_ACKS_SURVEY_H

#include <stddef.h>
#include <stdint.h>

struct control_thread;

struct acks_survey {
    struct control_thread *thread;
    uint64_t done_epoch; /* all members of this view have answered, unless they are down */
    uint64_t ask_at_ms;  /* when the others may be asked again; monotonic clock */
};

void acks_survey_tick(struct acks_survey *survey, uint64_t now_ms);

#endif
