#include "node/os/net.h"

#include "base/error.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/if_addr.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define LISTEN_BACKLOG 4096 /* the kernel limits it to net.core.somaxconn */
/* Firewalls and NATs forget a connection that is idle, some after only 30 s. */
#define BUS_IDLE_SECONDS 15
#define BUS_KEEP_ALIVE_PROBES 8 /* one in 5 s; so many that a lossy link does not lose them all */
#define BUS_UNACKNOWLEDGED_MS_MAX 55000 /* as long as the idle time and all probes take */
/* Not a temporary address. IPV6_PREFER_SRC_PUBLIC of RFC 5014, which the C library lacks. */
#define PREFER_PUBLIC_SOURCE 2
#define SMALL_INPUT_BYTES (8u * 1024)
#define WINDOW_MAX (1 << 30) /* of TCP */

#ifndef SO_BUF_LOCK
#define SO_BUF_LOCK 72 /* as in the kernel's socket.h; the installed one may be too old */
#endif

static const uint8_t mapped_prefix[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

bool net_is_ipv4(const struct gossip_address *address)
{
    return memcmp(address->ip, mapped_prefix, sizeof(mapped_prefix)) == 0;
}

unsigned net_to_sockaddr(const struct gossip_address *address, struct sockaddr_storage *out)
{
    memset(out, 0, sizeof(*out));
    if (net_is_ipv4(address)) {
        struct sockaddr_in *in = (struct sockaddr_in *)out;
        in->sin_family = AF_INET;
        in->sin_port = htons(address->port);
        memcpy(&in->sin_addr, address->ip + sizeof(mapped_prefix), sizeof(in->sin_addr));
        return sizeof(*in);
    }
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)out;
    in6->sin6_family = AF_INET6;
    in6->sin6_port = htons(address->port);
    memcpy(&in6->sin6_addr, address->ip, sizeof(in6->sin6_addr));
    return sizeof(*in6);
}

bool net_from_sockaddr(const struct sockaddr_storage *from, struct gossip_address *out)
{
    if (from->ss_family == AF_INET) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)from;
        memcpy(out->ip, mapped_prefix, sizeof(mapped_prefix));
        memcpy(out->ip + sizeof(mapped_prefix), &in->sin_addr, sizeof(in->sin_addr));
        out->port = ntohs(in->sin_port);
        return true;
    }
    if (from->ss_family == AF_INET6) {
        const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)from;
        memcpy(out->ip, &in6->sin6_addr, sizeof(out->ip));
        out->port = ntohs(in6->sin6_port);
        return true;
    }
    return false;
}

int net_parse_address(const char *text, uint16_t port, struct gossip_address *out)
{
    if (inet_pton(AF_INET, text, out->ip + sizeof(mapped_prefix)) == 1) {
        memcpy(out->ip, mapped_prefix, sizeof(mapped_prefix));
    } else if (inet_pton(AF_INET6, text, out->ip) != 1) {
        return TORC_ERESOLVE;
    }
    out->port = port;
    return TORC_OK;
}

bool net_is_loopback(const struct gossip_address *address)
{
    static const uint8_t ipv6_loopback[16] = {[15] = 1};
    return net_is_ipv4(address) ? address->ip[sizeof(mapped_prefix)] == 127
                                : memcmp(address->ip, ipv6_loopback, sizeof(ipv6_loopback)) == 0;
}

static int bound_socket(const char *address, uint16_t port, int type, bool shared, int *out)
{
    const bool ipv6_only = strcmp(address, NET_ALL_IPV6) == 0;
    struct gossip_address where;
    if (net_parse_address(ipv6_only ? "::" : address, port, &where) != TORC_OK) {
        return TORC_ERESOLVE;
    }
    struct sockaddr_storage storage;
    socklen_t size = net_to_sockaddr(&where, &storage);
    int fd = socket(storage.ss_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return TORC_EIO;
    }
    int on = 1;
    if (type == SOCK_STREAM) {
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    }
    if (shared) {
        setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
    }
    if (ipv6_only) {
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
    }
    if (bind(fd, (struct sockaddr *)&storage, size) != 0) {
        int saved = errno;
        close(fd);
        errno = saved;
        return TORC_EIO;
    }
    *out = fd;
    return TORC_OK;
}

void net_limit_unsent(int fd, uint32_t size)
{
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &size, sizeof(size));
}

/* SO_RCVBUF alone would fix the size for good. SO_BUF_LOCK lets the kernel tune it again. */
void net_start_input_at(int fd, uint32_t size)
{
    const int none = 0;
    if (setsockopt(fd, SOL_SOCKET, SO_BUF_LOCK, &none, sizeof(none)) != 0) {
        return;
    }
    const uint32_t half = size / 2; /* the kernel doubles it */
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &half, sizeof(half));
    setsockopt(fd, SOL_SOCKET, SO_BUF_LOCK, &none, sizeof(none));
    /* The window has a limit of its own, which an earlier or a small size may have set. */
    const int window = WINDOW_MAX;
    setsockopt(fd, IPPROTO_TCP, TCP_WINDOW_CLAMP, &window, sizeof(window));
}

int net_listen(const char *address, uint16_t port, unsigned options, int *out)
{
    int fd = -1;
    int result = bound_socket(address, port, SOCK_STREAM, (options & NET_SHARED) != 0, &fd);
    if (result != TORC_OK) {
        return result;
    }
    /* Its connections inherit these limits. */
    net_limit_unsent(fd, NET_UNSENT_BYTES);
    if ((options & NET_SMALL_INPUT) != 0) {
        net_start_input_at(fd, SMALL_INPUT_BYTES);
    }
    if (listen(fd, LISTEN_BACKLOG) != 0) {
        int saved = errno;
        close(fd);
        errno = saved;
        return TORC_EIO;
    }
    *out = fd;
    return TORC_OK;
}

void net_set_backlog(int fd, uint32_t backlog)
{
    (void)listen(fd, backlog < LISTEN_BACKLOG ? (int)backlog : LISTEN_BACKLOG);
}

int net_probe_free(const char *address, uint16_t port)
{
    int fd = -1;
    int result = net_listen(address, port, 0, &fd);
    if (result == TORC_OK) {
        close(fd);
    }
    return result;
}

int net_udp(const char *address, uint16_t port, int *fd)
{
    return bound_socket(address, port, SOCK_DGRAM, false, fd);
}

void net_accept_with_data(int fd, unsigned seconds)
{
    int limit = (int)seconds;
    setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &limit, sizeof(limit));
}

void net_tune(int fd)
{
    int on = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    /* If few packets are in flight, the kernel first retransmits every 200 ms instead of backing
     * off. Under heavy loss a write then waits half a second, not three. */
    setsockopt(fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, &on, sizeof(on));
}

void net_tune_bus(int fd)
{
    net_tune(fd);
    net_limit_unsent(fd, 0); /* nodes are few, and each connection carries many clients' requests */
    net_keep_alive(fd, BUS_IDLE_SECONDS);
    const int probes = BUS_KEEP_ALIVE_PROBES;
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes));
    /* So data flows soon after a partition ends. TCP then gives up after 15 s, which would cost
     * clients their subscriptions; nodes reconnect. */
    int retry_ms_max = NET_RETRY_MS_MAX;
    if (setsockopt(fd, IPPROTO_TCP, TCP_RTO_MAX_MS, &retry_ms_max, sizeof(retry_ms_max)) != 0) {
        /* Kernels before 6.15 lack that option, and would retransmit for 15 minutes. */
        const int limit_ms = BUS_UNACKNOWLEDGED_MS_MAX;
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &limit_ms, sizeof(limit_ms));
    }
}

void net_keep_alive(int fd, unsigned seconds)
{
    const int questions = 3;
    int on = seconds > 0;
    int idle = (int)seconds;
    int interval = idle < questions ? 1 : idle / questions;
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    if (on) {
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof(interval));
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &questions, sizeof(questions));
    }
}

void net_send_datagram(int fd, const struct gossip_address *to, struct bytes datagram)
{
    struct sockaddr_storage address;
    const socklen_t size = net_to_sockaddr(to, &address);
    (void)sendto(fd, datagram.data, datagram.size, 0, (struct sockaddr *)&address, size);
}

int net_connect(const struct gossip_address *to, int *out)
{
    struct sockaddr_storage storage;
    socklen_t size = net_to_sockaddr(to, &storage);
    int fd = socket(storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return TORC_EIO;
    }
    net_tune_bus(fd);
    if (connect(fd, (struct sockaddr *)&storage, size) != 0 && errno != EINPROGRESS) {
        int saved = errno;
        close(fd);
        errno = saved;
        return TORC_ECONNECT;
    }
    *out = fd;
    return TORC_OK;
}

/* "1.2.3.4" or "::1". */
void net_format_host(const struct gossip_address *address, char *out, size_t size)
{
    bool mapped = net_is_ipv4(address);
    const void *ip = mapped ? address->ip + sizeof(mapped_prefix) : address->ip;
    if (inet_ntop(mapped ? AF_INET : AF_INET6, ip, out, (socklen_t)size) == NULL) {
        snprintf(out, size, "?");
    }
}

void net_format(const struct gossip_address *address, char *out, size_t size)
{
    char host[INET6_ADDRSTRLEN];
    net_format_host(address, host, sizeof(host));
    snprintf(out, size, net_is_ipv4(address) ? "%s:%u" : "[%s]:%u", host, address->port);
}

static void format_name(int result, const struct sockaddr_storage *name, char *out, size_t size)
{
    struct gossip_address address;
    if (result == 0 && net_from_sockaddr(name, &address)) {
        net_format(&address, out, size);
    } else {
        snprintf(out, size, "?:0");
    }
}

bool net_is_reset(int fd)
{
    struct sockaddr_storage name;
    return getpeername(fd, (struct sockaddr *)&name, &(socklen_t){sizeof(name)}) != 0 &&
           errno == ENOTCONN;
}

bool net_ask_state(int fd, struct net_state *out)
{
    struct tcp_info info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)}) != 0) {
        return false;
    }
    *out = (struct net_state){.has_hung_up = info.tcpi_state != TCP_ESTABLISHED,
                              .is_reset = info.tcpi_state == TCP_CLOSE,
                              .is_retransmitting = info.tcpi_retransmits > 0,
                              .silent_ms = info.tcpi_last_data_recv};
    return true;
}

/* The state of TCP is not to be had for a Unix socket. */
static bool has_hung_up(int fd)
{
    struct net_state state;
    if (net_ask_state(fd, &state)) {
        return state.has_hung_up;
    }
    struct pollfd wanted = {.fd = fd, .events = POLLRDHUP};
    return poll(&wanted, 1, 0) > 0;
}

enum net_presence net_ask_presence(int fd)
{
    if (has_hung_up(fd)) {
        return NET_HUNG_UP;
    }
    int unread = 0;
    int capacity = 0;
    /* The kernel counts its own overhead in the capacity, so a buffer is full at about half. */
    const bool is_backed_up =
        ioctl(fd, SIOCINQ, &unread) == 0 && unread > 0 &&
        getsockopt(fd, SOL_SOCKET, SO_RCVBUF, &capacity, &(socklen_t){sizeof(capacity)}) == 0 &&
        unread >= capacity / 4;
    return is_backed_up ? NET_BACKED_UP : NET_CONNECTED;
}

bool net_has_input(int fd)
{
    char first;
    return recv(fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) > 0;
}

bool net_has_undelivered(int fd)
{
    int size = 0;
    return ioctl(fd, SIOCOUTQ, &size) == 0 && size > 0;
}

bool net_peer_address(int fd, struct gossip_address *out)
{
    struct sockaddr_storage name = {0};
    socklen_t name_size = sizeof(name);
    return getpeername(fd, (struct sockaddr *)&name, &name_size) == 0 &&
           net_from_sockaddr(&name, out);
}

void net_peer_name(int fd, char *out, size_t size)
{
    struct sockaddr_storage name = {0};
    socklen_t name_size = sizeof(name);
    format_name(getpeername(fd, (struct sockaddr *)&name, &name_size), &name, out, size);
}

void net_local_name(int fd, char *out, size_t size)
{
    struct sockaddr_storage name = {0};
    socklen_t name_size = sizeof(name);
    format_name(getsockname(fd, (struct sockaddr *)&name, &name_size), &name, out, size);
}

/* 169.254.0.0/16 or fe80::/10 */
static bool is_link_local(const struct gossip_address *address)
{
    if (net_is_ipv4(address)) {
        return address->ip[12] == 169 && address->ip[13] == 254;
    }
    return address->ip[0] == 0xfe && (address->ip[1] & 0xc0) == 0x80;
}

/* True if the kernel will soon give up this IPv6 address. getifaddrs does not tell that. */
static bool is_passing(const struct gossip_address *address)
{
    char digits[2 * sizeof(address->ip) + 1];
    for (size_t i = 0; i < sizeof(address->ip); i++) {
        snprintf(digits + 2 * i, 3, "%02x", address->ip[i]);
    }
    FILE *file = fopen("/proc/self/net/if_inet6", "re");
    if (file == NULL) {
        return false;
    }
    unsigned long field = 0;
    char line[128]; /* the address, then in hexadecimal its interface, prefix, scope and flags */
    while (fgets(line, sizeof(line), file) != NULL) {
        if (strncmp(line, digits, strlen(digits)) == 0) {
            char *rest = line + strlen(digits);
            for (int i = 0; i < 4; i++) {
                field = strtoul(rest, &rest, 16);
            }
        }
    }
    fclose(file);
    return (field & (IFA_F_TEMPORARY | IFA_F_DEPRECATED | IFA_F_DADFAILED)) != 0;
}

/* False unless the interface has a usable address of that kind. */
static bool read_interface(const struct ifaddrs *interface, enum net_address_kind kind,
                           struct gossip_address *out)
{
    const bool is_ipv4 = kind != NET_IPV6;
    if (interface->ifa_addr == NULL ||
        interface->ifa_addr->sa_family != (is_ipv4 ? AF_INET : AF_INET6) ||
        (interface->ifa_flags & (IFF_LOOPBACK | IFF_UP)) != IFF_UP) {
        return false;
    }
    struct sockaddr_storage storage = {0};
    memcpy(&storage, interface->ifa_addr,
           is_ipv4 ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6));
    return net_from_sockaddr(&storage, out) &&
           is_link_local(out) == (kind == NET_IPV4_LINK_LOCAL) && (is_ipv4 || !is_passing(out));
}

bool net_own_address(enum net_address_kind kind, char *out, size_t size)
{
    struct ifaddrs *all = NULL;
    if (getifaddrs(&all) != 0) {
        return false;
    }
    struct gossip_address address;
    bool found = false;
    for (const struct ifaddrs *at = all; at != NULL && !found; at = at->ifa_next) {
        found = read_interface(at, kind, &address);
    }
    freeifaddrs(all);
    if (found) {
        net_format_host(&address, out, size);
    }
    return found;
}

int net_check_own(const struct gossip_address *address)
{
    char host[INET6_ADDRSTRLEN];
    int fd = -1;
    net_format_host(address, host, sizeof(host));
    if (bound_socket(host, 0, SOCK_STREAM, false, &fd) != TORC_OK) {
        const bool is_absent = errno == EADDRNOTAVAIL || errno == EAFNOSUPPORT || errno == EINVAL;
        return is_absent ? TORC_ENOTFOUND : TORC_EIO;
    }
    close(fd);
    return TORC_OK;
}

bool net_route_source(const struct gossip_address *to, struct gossip_address *out)
{
    struct sockaddr_storage storage;
    const socklen_t size = net_to_sockaddr(to, &storage);
    const int fd = socket(storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    const int lasting = PREFER_PUBLIC_SOURCE;
    setsockopt(fd, IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &lasting, sizeof(lasting));
    const bool found =
        connect(fd, (struct sockaddr *)&storage, size) == 0 &&
        getsockname(fd, (struct sockaddr *)&storage, &(socklen_t){sizeof(storage)}) == 0 &&
        net_from_sockaddr(&storage, out);
    close(fd);
    return found;
}

/* Other errors, such as a lack of descriptors, show when the port is opened. */
static bool is_own(const struct gossip_address *address, char *out, size_t size)
{
    net_format_host(address, out, size);
    return net_check_own(address) != TORC_ENOTFOUND;
}

int net_find_own(const char *host, char *out, size_t size)
{
    struct gossip_address address;
    if (net_parse_address(host, 0, &address) == TORC_OK) {
        return is_own(&address, out, size) ? TORC_OK : TORC_ENOTFOUND;
    }
    struct addrinfo *all = NULL;
    if (getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all) != 0) {
        return TORC_ERESOLVE;
    }
    static const int families[] = {AF_INET, AF_INET6};
    bool found = false;
    for (size_t i = 0; i < sizeof(families) / sizeof(families[0]); i++) {
        for (const struct addrinfo *at = all; at != NULL && !found; at = at->ai_next) {
            struct sockaddr_storage storage = {0};
            memcpy(&storage, at->ai_addr, at->ai_addrlen);
            found = at->ai_family == families[i] && net_from_sockaddr(&storage, &address) &&
                    is_own(&address, out, size);
        }
    }
    freeaddrinfo(all);
    return found ? TORC_OK : TORC_ENOTFOUND;
}
