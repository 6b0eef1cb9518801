#include "client/engine/address_race.h"

#include "client/engine/clock.h"
#include "client/rules/stagger.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

static const struct addrinfo *behind(const struct address_race *race, const struct addrinfo *at)
{
    return at->ai_next != NULL ? at->ai_next : race->addresses;
}

/* The socket, or -1 with the reason in race->failure. */
static int start_connecting(struct address_race *race, const struct addrinfo *address)
{
    struct epoll_event event = {.events = EPOLLOUT, .data = {.ptr = race->tag}};
    const int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 &&
        (connect(fd, address->ai_addr, address->ai_addrlen) == 0 || errno == EINPROGRESS) &&
        (race->epoll_fd < 0 || epoll_ctl(race->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0)) {
        return fd;
    }
    race->failure = errno;
    if (fd >= 0) {
        close(fd);
    }
    return -1;
}

static void begin_due_attempts(struct address_race *race, uint64_t now_ms)
{
    while (race->begun_count < race->count && race->due_ms <= now_ms) {
        const int fd = start_connecting(race, race->next);
        race->next = behind(race, race->next);
        race->attempts[race->begun_count++] = (struct pollfd){.fd = fd, .events = POLLOUT};
        if (fd >= 0) {
            race->running_count++;
            race->due_ms += race->delay_ms;
        }
    }
    if (race->begun_count == race->count) {
        race->due_ms = UINT64_MAX;
    }
}

void address_race_begin(struct address_race *race, struct addrinfo *addresses,
                        const struct address_hint *hint, unsigned timeout_ms)
{
    race->addresses = addresses;
    race->next = addresses;
    for (const struct addrinfo *at = addresses; at != NULL; at = at->ai_next) {
        race->count++;
        if (hint != NULL && hint->size == at->ai_addrlen &&
            memcmp(&hint->address, at->ai_addr, hint->size) == 0) {
            race->next = hint->was_silent ? behind(race, at) : at;
        }
    }
    assert(race->count > 0);
    race->attempts = calloc(race->count, sizeof(*race->attempts));
    if (race->attempts == NULL) {
        race->failure = ENOMEM;
        return;
    }
    race->delay_ms = stagger_delay_ms(timeout_ms, race->count);
    race->due_ms = clock_now_ms();
    begin_due_attempts(race, race->due_ms);
}

static void close_attempt(struct address_race *race, struct pollfd *attempt)
{
    /* close alone leaves it in the epoll set while a new child process still has a copy. */
    if (race->epoll_fd >= 0) {
        (void)epoll_ctl(race->epoll_fd, EPOLL_CTL_DEL, attempt->fd, NULL);
    }
    close(attempt->fd);
    attempt->fd = -1;
    race->running_count--;
}

int address_race_advance(struct address_race *race)
{
    const uint64_t now_ms = clock_now_ms();
    const bool has_events = poll(race->attempts, race->begun_count, 0) > 0;
    for (size_t i = 0; has_events && i < race->begun_count; i++) {
        struct pollfd *attempt = &race->attempts[i];
        const int fd = attempt->fd;
        int number = 0;
        if (attempt->revents == 0) {
            continue;
        }
        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &number, &(socklen_t){sizeof(number)}) != 0) {
            number = errno;
        }
        if (number == 0) {
            attempt->fd = -1;
            return fd;
        }
        race->failure = number;
        race->due_ms = now_ms;
        close_attempt(race, attempt);
    }
    begin_due_attempts(race, now_ms);
    return -1;
}

static void close_attempts(struct address_race *race)
{
    for (size_t i = 0; i < race->begun_count; i++) {
        if (race->attempts[i].fd >= 0) {
            close_attempt(race, &race->attempts[i]);
        }
    }
}

void address_race_end(struct address_race *race)
{
    close_attempts(race);
    free(race->attempts);
    if (race->addresses != NULL) {
        freeaddrinfo(race->addresses);
    }
    *race = (struct address_race){0};
}

void address_race_abandon(struct address_race *race)
{
    race->epoll_fd = -1; /* the set is the parent's */
    close_attempts(race);
}
