/*
 * Connects to one of a name's addresses. It begins the next attempt after a short delay, or when
 * one fails, and keeps the earlier ones. The first to connect wins. It never waits. One thread at a
 * time.
 */
#ifndef TORC_CLIENT_ENGINE_ADDRESS_RACE_H
#define TORC_CLIENT_ENGINE_ADDRESS_RACE_H

#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>

/* Where to begin. A frozen server still accepts connections, so the race cannot find that out.
 * Zeroed = at the first address. */
struct address_hint {
    struct sockaddr_in6 address; /* or a struct sockaddr_in */
    socklen_t size;
    bool was_silent; /* begin behind this address, not at it */
};

/* Zeroed = no race is on. */
struct address_race {
    /* set before address_race_begin */
    int epoll_fd; /* gets each socket, with `tag`, for EPOLLOUT; -1 = none */
    void *tag;

    struct addrinfo *addresses; /* owned */
    const struct addrinfo *next;
    size_t count;
    struct pollfd *attempts; /* owned; the fd of a failed one is -1 */
    size_t begun_count;
    size_t running_count; /* 0: the race is lost ... */
    int failure;          /* ... and this is the last errno */
    unsigned delay_ms;
    uint64_t due_ms; /* of the next attempt; UINT64_MAX = none is left */
};

/* Takes the addresses over, and begins the first attempt. `hint` may be NULL. */
void address_race_begin(struct address_race *race, struct addrinfo *addresses,
                        const struct address_hint *hint, unsigned timeout_ms);
/* Call this when a socket is writable, and at due_ms. Returns a connected socket, which is the
 * caller's and stays in the epoll set; or -1. */
int address_race_advance(struct address_race *race);
/* Closes the other sockets, and frees all. */
void address_race_end(struct address_race *race);
/* In the child of a fork: closes its copies of the sockets. address_race_end frees the rest. */
void address_race_abandon(struct address_race *race);

#endif
