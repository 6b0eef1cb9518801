/*
 * Bounds a link's requests that the peer has not reached yet, by the time that they take. Further
 * requests wait at their client's node, which sees when a client gives up. Pure; one owner.
 *
 * The peer reads requests in order, so any frame about one shows that it has reached all earlier
 * ones. Requests that wait there for a slot or a helper thus keep no others out.
 */
#ifndef TORC_NODE_BUS_WINDOW_H
#define TORC_NODE_BUS_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

#define WINDOW_TIME_US 50000 /* besides one round trip */
#define WINDOW_SIZE_MIN 64
#define WINDOW_GROWTH 4         /* in one round trip, if the peer answers at once */
#define WINDOW_AT_ONCE_US 10000 /* besides the round trip */
#define WINDOW_LIGHT_FADING 100 /* light traffic shrinks it so many times more slowly */
#define WINDOW_ROUND_TRIP_US_MAX 1000000
/* A peer that is silent for so long is not slow but stuck. Its requests need their timeouts. */
#define WINDOW_SILENCE_US 250000

/* Zeroed = nothing was sent. Requests are numbered from 1; times are on the monotonic clock. */
struct window {
    uint64_t sent, reached; /* the numbers of the last such requests */
    uint64_t measured;      /* `reached` at the last window_measure */
    uint64_t moved_us;      /* when the peer last reached a request, or got one while it had none */
    uint64_t round_trip_us;
    bool was_empty; /* at `moved_us` */
    double size;    /* what the peer reaches in the window's time */
};

static inline uint64_t window_ahead(const struct window *window)
{
    return window->sent - window->reached;
}

/* Call it before a request is added to a window that has none ahead. */
static inline void window_begin(struct window *window, uint64_t now_us)
{
    window->moved_us = now_us;
    window->was_empty = true;
}

static inline void window_reach(struct window *window, uint64_t number)
{
    window->reached = number > window->reached ? number : window->reached;
}

/* Call it after a batch of frames in which `reached` has grown. */
static inline void window_measure(struct window *window, uint64_t now_us)
{
    const uint64_t elapsed_us = now_us - window->moved_us;
    const bool is_prompt =
        window->was_empty && elapsed_us <= window->round_trip_us + WINDOW_AT_ONCE_US;
    if (window->was_empty) {
        window->round_trip_us =
            elapsed_us < WINDOW_ROUND_TRIP_US_MAX ? elapsed_us : WINDOW_ROUND_TRIP_US_MAX;
    }
    const double part = (double)elapsed_us / (double)(WINDOW_TIME_US + window->round_trip_us);
    const double count = (double)(window->reached - window->measured);
    const double size = part < 1 ? window->size * (1 - part) + count : count / part;
    /* A peer that is offered little has not shown what it can do. */
    const bool is_light = window->sent - window->measured < WINDOW_SIZE_MIN;
    const double least = is_light    ? window->size * (1 - part / WINDOW_LIGHT_FADING)
                         : is_prompt ? WINDOW_GROWTH * count
                                     : 0;
    window->size = size > least ? size : least;
    window->measured = window->reached;
    window->moved_us = now_us;
    window->was_empty = false;
}

/* True if the peer works through the requests, though it has not reached the last one. */
static inline bool window_moves(const struct window *window, uint64_t now_us)
{
    return window_ahead(window) > 0 && now_us < window->moved_us + WINDOW_SILENCE_US;
}

static inline bool window_is_silent(const struct window *window, uint64_t now_us)
{
    return window_ahead(window) > 0 && !window_moves(window, now_us);
}

static inline bool window_is_full(const struct window *window, uint64_t now_us)
{
    const uint64_t ahead = window_ahead(window);
    return ahead >= WINDOW_SIZE_MIN && (double)ahead >= window->size &&
           window_moves(window, now_us);
}

#endif
