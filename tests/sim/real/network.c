#include "tests/sim/real/network.h"

#include "base/min_max.h"
#include "tests/sim/real/causes.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define FIRST_FD 1000     /* a real system call on one of these fails */
#define SOCKETS_MAX 35000 /* each has a port of its own */
#define RETRANSMIT_MIN (20 * MS)
#define RETRANSMIT_MAX (200 * MS)
#define DOUBLINGS_MAX 3        /* of that time, on a route that backs off */
#define FLIGHT_SIZE_MAX 8192   /* that one connection has in the queue of a bottleneck */
#define SYN_RETRANSMIT SECOND  /* after a listener's queue was full */
#define KEEPALIVE (2 * SECOND) /* after which a client notices that a host has lost power */

enum state { STATE_NEW, STATE_LISTENING, STATE_CONNECTING, STATE_CONNECTED };

struct socket {
    int fd;
    const struct host *host, *peer_host;
    uint16_t port, peer_port;
    enum state state;
    bool is_datagram;
    bool closed;
    struct fiber **thread;

    /* TCP. Bytes go from the peer's send to `wire`, and arrive in `in`. */
    struct socket *peer;
    struct buf wire, in;
    uint64_t arrived; /* when the last bytes did */
    bool delivery_due;
    unsigned retransmits;          /* deliveries in a row that have failed */
    bool has_large;                /* a segment on the wire is too large for the route */
    size_t before_large;           /* bytes */
    bool end_on_wire, end_arrived; /* the peer sends no more */
    int error;
    struct socket *next_accepted; /* from a listener on, those that wait for accept */
    int backlog, queued;          /* of a listener */

    struct datagram *datagrams; /* UDP; the oldest first */
};

struct datagram {
    struct datagram *next;
    const struct host *from, *to;
    uint16_t from_port, to_port;
    size_t size;
    char data[];
};

static struct {
    struct socket *sockets[SOCKETS_MAX];
    size_t count;
    struct route routes[HOSTS][HOSTS];
    uint64_t latency_max;
    size_t window;
    double split; /* how often only a part of the bytes arrives */
} network;

void network_init(void)
{
    network.latency_max = chance(0.7) ? 200 : 2 * MS;
    network.window = chance(0.5) ? 64 * 1024 : 1024 * 1024;
    network.split = chance(0.5) ? 0 : 0.15;
}

void network_set_window(size_t size)
{
    assert(size >= network.window);
    network.window = size;
}

struct route *network_route(const struct host *from, const struct host *to)
{
    return &network.routes[from->index][to->index];
}

/* A fault of the network lasts until the last packet that has met it arrives. */
static void note_fault(const struct host *from, const struct host *to)
{
    const struct route *route = network_route(from, to);
    if (route->cuts > 0 || route->delay > 0 || route->loss > 0 || route->size_max != 0 ||
        route->bottleneck != NULL) {
        const uint64_t free_at = route->bottleneck == NULL ? 0 : route->bottleneck->free_at;
        causes_note(CAUSE_NETWORK, from, route->delay + beyond(free_at, world_now()));
    }
}

static bool passes(const struct host *from, const struct host *to)
{
    const struct route *route = network_route(from, to);
    note_fault(from, to);
    return route->cuts == 0 && !to->is_off && (route->loss == 0 || !chance(route->loss));
}

static uint64_t latency(const struct host *from, const struct host *to)
{
    note_fault(from, to);
    return draw(20, network.latency_max) + network_route(from, to)->delay;
}

/* Puts a packet into the route's queue, and returns when it will have left. */
static uint64_t queue_up(const struct route *route, size_t size)
{
    struct bottleneck *link = route->bottleneck;
    if (link == NULL) {
        return 0;
    }
    link->free_at = link->free_at > world_now() ? link->free_at : world_now();
    link->free_at += size * SECOND / link->bytes_per_second;
    return link->free_at - world_now();
}

static bool is_too_large(const struct route *route, size_t size)
{
    return route->size_max != 0 && size > route->size_max;
}

/* ---- sockets ---- */

static struct socket *socket_at(int fd)
{
    assert(fd >= FIRST_FD && (size_t)(fd - FIRST_FD) < network.count);
    struct socket *socket = network.sockets[fd - FIRST_FD];
    assert(!socket->closed); /* numbers are not used again, so every use after close shows */
    return socket;
}

static struct socket *new_socket(const struct host *host)
{
    assert(network.count < SOCKETS_MAX);
    struct socket *socket = world_allocate(sizeof(*socket));
    socket->fd = FIRST_FD + (int)network.count;
    socket->host = host;
    socket->port = (uint16_t)(30000 + network.count);
    network.sockets[network.count++] = socket;
    return socket;
}

int socket_create(bool is_datagram)
{
    struct socket *socket = new_socket(host_self());
    socket->is_datagram = is_datagram;
    return socket->fd;
}

static void wake(const struct socket *socket)
{
    if (socket->thread != NULL && !socket->closed) {
        fiber_wake(*socket->thread);
    }
}

void socket_wakes(int fd, struct fiber **thread)
{
    socket_at(fd)->thread = thread;
}

bool socket_is_readable(int fd)
{
    const struct socket *socket = socket_at(fd);
    if (socket->state == STATE_LISTENING) {
        return socket->next_accepted != NULL;
    }
    return buf_size(&socket->in) > 0 || socket->end_arrived || socket->error != 0 ||
           socket->datagrams != NULL;
}

static size_t room(const struct socket *socket)
{
    return socket->state != STATE_CONNECTED
               ? 0
               : network.window - buf_size(&socket->peer->wire) - buf_size(&socket->peer->in);
}

bool socket_is_writable(int fd)
{
    return socket_at(fd)->error != 0 || room(socket_at(fd)) > 0;
}

/* One of the sockets on the port, as with SO_REUSEPORT; NULL = none. */
static struct socket *find_bound(const struct host *host, uint16_t port, bool is_datagram)
{
    struct socket *found = NULL;
    unsigned count = 0;
    for (size_t i = 0; i < network.count; i++) {
        struct socket *socket = network.sockets[i];
        if (socket->port == port && socket->host == host && !socket->closed &&
            (is_datagram ? socket->is_datagram : socket->state == STATE_LISTENING) &&
            draw_index(++count) == 0) {
            found = socket;
        }
    }
    return found;
}

/* ---- TCP ---- */

static void reset(void *context, uint64_t error)
{
    struct socket *socket = context;
    if (socket->error == 0) {
        socket->error = (int)error;
        buf_deinit(&socket->wire);
        socket->end_on_wire = false;
        wake(socket);
    }
}

static uint64_t retransmit_time(const struct socket *socket)
{
    if (!network_route(socket->peer_host, socket->host)->backs_off) {
        return draw(RETRANSMIT_MIN, RETRANSMIT_MAX);
    }
    return RETRANSMIT_MAX << (socket->retransmits < DOUBLINGS_MAX ? socket->retransmits
                                                                  : DOUBLINGS_MAX);
}

static void deliver_soon(struct socket *socket);

/* Brings at most `flight` bytes from the wire. */
static void deliver(void *context, uint64_t flight)
{
    struct socket *socket = context;
    const size_t waiting = buf_size(&socket->wire);
    socket->has_large = socket->has_large && waiting > 0 &&
                        network_route(socket->peer_host, socket->host)->size_max != 0;
    if (!passes(socket->peer_host, socket->host) ||
        network_route(socket->host, socket->peer_host)->cuts > 0 ||
        (socket->has_large && socket->before_large == 0)) {
        world_after(retransmit_time(socket), deliver, socket, flight);
        socket->retransmits++;
        return;
    }
    socket->retransmits = 0;
    socket->delivery_due = false;
    if (socket->closed || socket->error != 0) {
        if (waiting > 0) {
            world_after(latency(socket->host, socket->peer_host), reset, socket->peer, ECONNRESET);
        }
        return;
    }
    size_t passing = socket->has_large ? socket->before_large : waiting;
    passing = passing < flight ? passing : flight;
    const size_t size = passing > 1 && chance(network.split) ? draw(1, passing) : passing;
    socket->before_large -= socket->has_large ? size : 0;
    world_append(&socket->in, buf_head(&socket->wire), size);
    buf_consume(&socket->wire, size);
    socket->arrived = size > 0 ? world_now() : socket->arrived;
    if (size < passing) {
        socket->delivery_due = true;
        world_after(draw(1, network.latency_max), deliver, socket, flight - size);
    } else if (size < waiting) {
        deliver_soon(socket);
    } else {
        socket->end_arrived = socket->end_on_wire;
    }
    wake(socket);
}

static void deliver_soon(struct socket *socket)
{
    if (socket->delivery_due) {
        return;
    }
    const struct route *route = network_route(socket->peer_host, socket->host);
    const size_t waiting = buf_size(&socket->wire);
    const size_t flight = route->bottleneck == NULL   ? SIZE_MAX
                          : waiting < FLIGHT_SIZE_MAX ? waiting
                                                      : FLIGHT_SIZE_MAX;
    socket->delivery_due = true;
    world_after(queue_up(route, flight) + latency(socket->peer_host, socket->host), deliver, socket,
                flight);
}

static void arrive_at_listener(void *context, uint64_t tag)
{
    struct socket *caller = context;
    if (caller->closed) {
        return;
    }
    if (!passes(caller->host, caller->peer_host) || !passes(caller->peer_host, caller->host)) {
        world_after(draw(RETRANSMIT_MIN, RETRANSMIT_MAX), arrive_at_listener, caller, tag);
        return;
    }
    struct socket *last = find_bound(caller->peer_host, caller->peer_port, false);
    if (last == NULL) {
        reset(caller, ECONNREFUSED);
        return;
    }
    if (last->queued > last->backlog) {
        world_after(SYN_RETRANSMIT, arrive_at_listener, caller, tag);
        return;
    }
    last->queued++;
    wake(last);
    struct socket *accepted = new_socket(caller->peer_host);
    accepted->port = caller->peer_port;
    accepted->peer_host = caller->host;
    accepted->peer_port = caller->port;
    accepted->peer = caller;
    caller->peer = accepted;
    caller->state = accepted->state = STATE_CONNECTED;
    while (last->next_accepted != NULL) {
        last = last->next_accepted;
    }
    last->next_accepted = accepted;
    wake(caller);
}

void socket_connect(int fd, const struct host *to, uint16_t port)
{
    struct socket *socket = socket_at(fd);
    socket->state = STATE_CONNECTING;
    socket->peer_host = to;
    socket->peer_port = port;
    world_after(latency(socket->host, to), arrive_at_listener, socket, 0);
}

static ssize_t refuse(int error)
{
    errno = error;
    return -1;
}

ssize_t socket_send(int fd, const void *data, size_t size)
{
    struct socket *socket = socket_at(fd);
    if (socket->error != 0 || (socket->peer != NULL && socket->peer->end_on_wire)) {
        return refuse(socket->error != 0 ? socket->error : EPIPE);
    }
    size = size < room(socket) ? size : room(socket);
    if (size == 0) {
        return refuse(EAGAIN);
    }
    if (!socket->peer->has_large &&
        is_too_large(network_route(socket->host, socket->peer_host), size)) {
        socket->peer->has_large = true;
        socket->peer->before_large = buf_size(&socket->peer->wire);
    }
    world_append(&socket->peer->wire, data, size);
    deliver_soon(socket->peer);
    return (ssize_t)size;
}

ssize_t socket_receive(int fd, void *data, size_t size)
{
    struct socket *socket = socket_at(fd);
    size = size < buf_size(&socket->in) ? size : buf_size(&socket->in);
    if (size == 0) {
        return socket->end_arrived ? 0 : refuse(socket->error != 0 ? socket->error : EAGAIN);
    }
    if (room(socket->peer) == 0) {
        wake(socket->peer);
    }
    memcpy(data, buf_head(&socket->in), size);
    buf_consume(&socket->in, size);
    return (ssize_t)size;
}

static void send_end(struct socket *socket)
{
    if (socket->peer != NULL && socket->error == 0) {
        socket->peer->end_on_wire = true;
        deliver_soon(socket->peer);
    }
}

static void close_socket(struct socket *socket)
{
    socket->closed = true;
    if (socket->state == STATE_LISTENING) {
        for (struct socket *at = socket->next_accepted; at != NULL; at = at->next_accepted) {
            close_socket(at);
        }
    } else if (buf_size(&socket->in) > 0) { /* as Linux does when input is unread */
        world_after(latency(socket->host, socket->peer_host), reset, socket->peer, ECONNRESET);
    } else {
        send_end(socket);
    }
}

void socket_close(int fd)
{
    close_socket(socket_at(fd));
}

void socket_reset(int fd)
{
    reset(socket_at(fd)->peer, ECONNRESET);
}

void network_close_all(const struct host *host, bool silently)
{
    for (size_t i = 0; i < network.count; i++) {
        struct socket *socket = network.sockets[i];
        if (socket->host != host || socket->closed) {
            continue;
        }
        if (!silently || socket->peer == NULL) {
            close_socket(socket);
            continue;
        }
        socket->closed = true;
        buf_deinit(&socket->in);
        buf_deinit(&socket->peer->wire);
        wake(socket->peer);
        if (socket->peer_host->index == CLIENT_HOST) {
            world_after(KEEPALIVE, reset, socket->peer, ETIMEDOUT);
        }
    }
}

void network_reset_one(const struct host *host, const struct host *other)
{
    struct socket *chosen = NULL;
    unsigned count = 0;
    for (size_t i = 0; i < network.count; i++) {
        struct socket *socket = network.sockets[i];
        if (socket->host == host && socket->peer_host == other && socket->peer != NULL &&
            !socket->closed && draw_index(++count) == 0) {
            chosen = socket;
        }
    }
    if (chosen != NULL) {
        causes_note(CAUSE_NETWORK, host, 0);
        reset(chosen, ECONNRESET);
        world_after(draw(0, 50 * MS), reset, chosen->peer, ECONNRESET);
    }
}

/* ---- UDP ---- */

static void deliver_datagram(void *context, uint64_t tag)
{
    (void)tag;
    struct datagram *datagram = context;
    struct socket *socket = find_bound(datagram->to, datagram->to_port, true);
    if (socket != NULL && passes(datagram->from, datagram->to)) {
        struct datagram **end = &socket->datagrams;
        while (*end != NULL) {
            end = &(*end)->next;
        }
        *end = datagram;
        wake(socket);
    }
}

/* ---- the C library's names ---- */

static const struct host *host_of(const struct sockaddr *address, uint16_t *port)
{
    const struct sockaddr_in *in = (const struct sockaddr_in *)address;
    assert(in->sin_family == AF_INET);
    *port = ntohs(in->sin_port);
    return host_at(ntohl(in->sin_addr.s_addr) - INADDR_LOOPBACK);
}

static int name_host(const struct host *host, uint16_t port, struct sockaddr *out, socklen_t *size)
{
    const struct sockaddr_in in = {.sin_family = AF_INET,
                                   .sin_port = htons(port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK + host->index)};
    memcpy(out, &in, sizeof(in));
    *size = sizeof(in);
    return 0;
}

REPLACE(int, socket, int family, int type, int protocol)
{
    (void)protocol;
    return family != AF_INET
               ? (int)refuse(EAFNOSUPPORT)
               : socket_create((type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) == SOCK_DGRAM);
}

REPLACE(int, setsockopt, int fd, int level, int name, const void *value, socklen_t size)
{
    (void)level;
    (void)name;
    (void)value;
    (void)size;
    (void)socket_at(fd);
    return 0;
}

/* Only TCP_INFO and SO_RCVBUF. */
REPLACE(int, getsockopt, int fd, int level, int name, void *value, const socklen_t *size)
{
    if (level == SOL_SOCKET && name == SO_RCVBUF) {
        *(int *)value = (int)network.window;
        return 0;
    }
    const struct socket *socket = socket_at(fd);
    struct tcp_info *info = value;
    assert(level == IPPROTO_TCP && name == TCP_INFO && *size == sizeof(*info));
    *info =
        (struct tcp_info){.tcpi_state = socket->error != 0                  ? TCP_CLOSE
                                        : socket->state == STATE_CONNECTING ? TCP_SYN_SENT
                                        : socket->end_arrived               ? TCP_CLOSE_WAIT
                                                                            : TCP_ESTABLISHED,
                          .tcpi_retransmits = socket->peer != NULL && socket->peer->retransmits > 0,
                          .tcpi_last_data_recv = (uint32_t)((world_now() - socket->arrived) / MS)};
    return 0;
}

REPLACE(int, bind, int fd, const struct sockaddr *address, socklen_t size)
{
    (void)size;
    return host_of(address, &socket_at(fd)->port) == host_self() ? 0 : (int)refuse(EADDRNOTAVAIL);
}

REPLACE(int, listen, int fd, int backlog)
{
    socket_at(fd)->backlog = backlog;
    socket_at(fd)->state = STATE_LISTENING;
    return 0;
}

REPLACE(int, accept4, int fd, const struct sockaddr *address, const socklen_t *size, int flags)
{
    (void)flags;
    assert(address == NULL && size == NULL);
    struct socket *listener = socket_at(fd);
    const struct socket *accepted = listener->next_accepted;
    if (accepted == NULL) {
        return (int)refuse(EAGAIN);
    }
    listener->next_accepted = accepted->next_accepted;
    listener->queued--;
    return accepted->fd;
}

REPLACE(int, connect, int fd, const struct sockaddr *address, socklen_t size)
{
    (void)size;
    uint16_t port;
    const struct host *to = host_of(address, &port);
    socket_connect(fd, to, port);
    return (int)refuse(EINPROGRESS);
}

REPLACE(int, getpeername, int fd, struct sockaddr *out, socklen_t *size)
{
    const struct socket *socket = socket_at(fd);
    return socket->state != STATE_CONNECTED || socket->error != 0
               ? (int)refuse(ENOTCONN)
               : name_host(socket->peer_host, socket->peer_port, out, size);
}

REPLACE(int, getsockname, int fd, struct sockaddr *out, socklen_t *size)
{
    return name_host(socket_at(fd)->host, socket_at(fd)->port, out, size);
}

REPLACE(ssize_t, send, int fd, const void *data, size_t size, int flags)
{
    (void)flags;
    fiber_preempt();
    return socket_send(fd, data, size);
}

REPLACE(ssize_t, sendmsg, int fd, const struct msghdr *message, int flags)
{
    (void)flags;
    fiber_preempt();
    struct buf joined = {0};
    for (size_t i = 0; i < message->msg_iovlen; i++) {
        world_append(&joined, message->msg_iov[i].iov_base, message->msg_iov[i].iov_len);
    }
    const ssize_t sent = socket_send(fd, buf_head(&joined), buf_size(&joined));
    buf_deinit(&joined);
    return sent;
}

REPLACE(ssize_t, recv, int fd, void *data, size_t size, int flags)
{
    const struct buf *in = &socket_at(fd)->in;
    if ((flags & MSG_PEEK) != 0 && size > 0 && buf_size(in) > 0) {
        *(char *)data = *buf_head(in);
        return 1;
    }
    return socket_receive(fd, data, size);
}

REPLACE(int, shutdown, int fd, int how)
{
    struct socket *socket = socket_at(fd);
    if (socket->state != STATE_CONNECTED) {
        reset(socket, ECONNRESET);
        return 0;
    }
    send_end(socket);
    if (how == SHUT_RDWR) {
        socket->end_on_wire = socket->end_arrived = true;
        wake(socket);
    }
    return 0;
}

/* Only SIOCOUTQ. */
REPLACE(int, ioctl, int fd, unsigned long request, int *size)
{
    if (request == FIONREAD) {
        *size = (int)buf_size(&socket_at(fd)->in);
        return 0;
    }
    const struct socket *peer = socket_at(fd)->peer;
    *size = peer == NULL ? 0 : (int)buf_size(&peer->wire);
    return 0;
}

REPLACE(int, close, int fd)
{
    socket_close(fd);
    return 0;
}

REPLACE(ssize_t, sendto, int fd, const void *data, size_t size, int flags,
        const struct sockaddr *address, socklen_t address_size)
{
    (void)flags;
    (void)address_size;
    const struct socket *socket = socket_at(fd);
    for (unsigned copies = chance(0.01) ? 2 : 1; copies > 0; copies--) {
        struct datagram *datagram = world_allocate(sizeof(*datagram) + size);
        datagram->from = socket->host;
        datagram->from_port = socket->port;
        datagram->to = host_of(address, &datagram->to_port);
        datagram->size = size;
        memcpy(datagram->data, data, size);
        const struct route *route = network_route(datagram->from, datagram->to);
        if (!is_too_large(route, size)) {
            world_after(queue_up(route, size) + latency(datagram->from, datagram->to),
                        deliver_datagram, datagram, 0);
        }
    }
    return (ssize_t)size;
}

REPLACE(ssize_t, recvfrom, int fd, void *data, size_t size, int flags, struct sockaddr *address,
        socklen_t *address_size)
{
    (void)flags;
    struct socket *socket = socket_at(fd);
    const struct datagram *datagram = socket->datagrams;
    if (datagram == NULL) {
        return refuse(EAGAIN);
    }
    assert(datagram->size <= size);
    socket->datagrams = datagram->next;
    memcpy(data, datagram->data, datagram->size);
    name_host(datagram->from, datagram->from_port, address, address_size);
    return (ssize_t)datagram->size;
}
