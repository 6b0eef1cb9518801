#include "node/watcher/watcher_send.h"

#include "base/error.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/security/sealer.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

/* Voters do not answer a farewell, so the watcher repeats it. With a secret, the rounds must also
 * outlast a round trip to the furthest voter. */
#define ROUNDS 15
#define ROUND_MS 20

struct sender {
    const struct watcher_orders *orders;
    int fd; /* a socket of its own: the node's next run may have the bus port already */
    /* Has a run of its own: the node's run would repeat nonces. Unused without secrets. */
    struct sealer sealer;
};

static void send_raw(void *context, const struct gossip_address *to, struct bytes datagram)
{
    const struct sender *sender = context;
    net_send_datagram(sender->fd, to, datagram);
}

static void send_round(struct sender *sender, struct bytes farewell)
{
    const struct watcher_orders *orders = sender->orders;
    for (size_t i = 0; i < orders->voter_count; i++) {
        const struct watcher_voter *voter = &orders->voters[i];
        if (orders->secrets.count == 0) {
            send_raw(sender, &voter->address, farewell);
        } else {
            sealer_send(&sender->sealer, &voter->address, &voter->id, farewell,
                        clock_monotonic_ms());
        }
    }
}

/* A voter's welcome makes the sealer send the farewell that has waited for it. */
static void receive_welcome(struct sender *sender)
{
    char data[GOSSIP_DATAGRAM_SIZE_MAX];
    char opened[SEAL_PLAIN_SIZE_MAX];
    struct sockaddr_storage storage = {0};
    socklen_t size = sizeof(storage);
    struct gossip_address from;
    const ssize_t got =
        recvfrom(sender->fd, data, sizeof(data), 0, (struct sockaddr *)&storage, &size);
    if (got >= 0 && sender->orders->secrets.count > 0 && net_from_sockaddr(&storage, &from)) {
        struct bytes datagram = {data, (size_t)got};
        (void)sealer_receive(&sender->sealer, &from, &datagram, opened, clock_monotonic_ms());
    }
}

static void await_next_round(struct sender *sender)
{
    const uint64_t until_ms = clock_monotonic_ms() + ROUND_MS;
    for (uint64_t now_ms; (now_ms = clock_monotonic_ms()) < until_ms;) {
        struct pollfd input = {.fd = sender->fd, .events = POLLIN};
        if (poll(&input, 1, (int)(until_ms - now_ms)) > 0) {
            receive_welcome(sender);
        }
    }
}

void watcher_send_farewell(const struct watcher_orders *orders)
{
    struct sender sender = {.orders = orders,
                            .sealer = {.self = orders->run.node,
                                       .send = send_raw,
                                       .context = &sender,
                                       .allows_plain = orders->allows_plain}};
    if (orders->voter_count == 0 || net_udp(orders->bind, 0, &sender.fd) != TORC_OK) {
        return;
    }
    struct buf farewell = {0};
    quorum_encode_end(&orders->run, &farewell);
    const bool can_send = !farewell.failed && (orders->secrets.count == 0 ||
                                               sealer_start_run(&sender.sealer, &orders->secrets,
                                                                clock_monotonic_ms()) == TORC_OK);
    for (unsigned round = 0; round < ROUNDS && can_send; round++) {
        send_round(&sender, buf_bytes(&farewell));
        await_next_round(&sender);
    }
    buf_deinit(&farewell);
    sealer_deinit(&sender.sealer);
    close(sender.fd);
}
