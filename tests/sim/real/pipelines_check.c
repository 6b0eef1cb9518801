#include "tests/sim/real/pipelines.h"

/* The rule. `first` was sent before `second`. */
static bool must_wait(const struct pipeline *pipeline, unsigned first, unsigned second)
{
    const struct event *a = &pipeline->events[first], *b = &pipeline->events[second];
    if (a->command == b->command) {
        return false; /* MSET and DEL go slot by slot */
    }
    return pipeline->is_strict || a->rank == FENCE || b->rank == FENCE ||
           (a->tag != NO_TAG && a->tag == b->tag) || (a->rank == DATA && b->rank == REFERENCE) ||
           (a->rank != READ && b->rank == MESSAGE);
}

/* What shows that `second` has run before `first`; NULL if nothing does. */
static const char *evidence(const struct pipeline *pipeline, unsigned first, unsigned second)
{
    const struct event *a = &pipeline->events[first], *b = &pipeline->events[second];
    if (a->kind == EVENT_LOOK && a->target == second && a->saw_target) {
        return "the read has seen the later write";
    }
    if (b->kind == EVENT_LOOK && b->target == first && b->succeeded && !b->saw_target) {
        return "the read has missed the write";
    }
    if ((a->seen_without_it >> second & 1) != 0) {
        return "a transaction has seen only the later one";
    }
    if (b->seen_at != 0 && a->missed_at > b->seen_at) {
        return "a read has missed the earlier one after the later one was seen";
    }
    if (a->kind == EVENT_PUBLISH && b->kind == EVENT_PUBLISH && b->succeeded && b->seen_at != 0 &&
        a->seen_at > b->seen_at) {
        return "its message has come first";
    }
    return NULL;
}

void pipeline_check(const struct pipeline *pipeline)
{
    unsigned before[PIPELINE_EVENTS_MAX] = {0}; /* a bit for each event that must precede it */
    for (unsigned second = 0; second < pipeline->event_count; second++) {
        /* Nothing is promised of a command that failed: an uncertain one may still run later. */
        for (unsigned first = 0; first < second; first++) {
            if (pipeline->events[first].succeeded && must_wait(pipeline, first, second)) {
                before[second] |= 1u << first | before[first];
            }
        }
        for (unsigned first = 0; first < second; first++) {
            const char *found = evidence(pipeline, first, second);
            if ((before[second] >> first & 1) != 0 && found != NULL) {
                fail("order", "in %s pipeline %u, event %u (%s) overtakes %u (%s): %s",
                     pipeline->is_strict ? "strict" : "ranked", pipeline->number, second,
                     pipeline->events[second].name, first, pipeline->events[first].name, found);
            }
        }
    }
}
