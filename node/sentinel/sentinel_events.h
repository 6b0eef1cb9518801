/*
 * The events that a sentinel publishes, such as +sdown and +switch-master. They follow from the
 * difference between two views. Client libraries listen to different events, so a change causes all
 * the events that Redis Sentinel has for its result. One thread: the worker of the subscribers.
 */
#ifndef TORC_NODE_SENTINEL_SENTINEL_EVENTS_H
#define TORC_NODE_SENTINEL_SENTINEL_EVENTS_H

#include <stdint.h>

struct view;
struct worker;

/* A worker's part. */
struct sentinel_events {
    const struct view *told;    /* the view that subscribers have been told of; retained */
    const struct view *earlier; /* the view before the latest loss of a node; retained; or NULL */
    uint64_t repeat_ms;         /* when to repeat +sdown for that loss */
};

void sentinel_events_deinit(struct sentinel_events *events);
/* Call it after each new view. */
void sentinel_events_follow_view(struct worker *worker);
/* Call it regularly, if the node has a Sentinel port. */
void sentinel_events_tick(struct worker *worker, uint64_t now_ms);

#endif
