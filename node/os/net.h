/*
 * Sockets: the few things that all parts of the node need from the kernel. All sockets are
 * non-blocking and are closed on exec. Errors are TORC_E..., with errno as the kernel set it.
 */
#ifndef TORC_NODE_OS_NET_H
#define TORC_NODE_OS_NET_H

#include "base/attributes.h"
#include "ring/gossip/gossip.h"

#include <netinet/tcp.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NET_RETRY_MS_MAX 1000 /* the smallest value that the kernel accepts */

/* An accepted socket takes no more output while it holds so many bytes that it has not sent yet. By
 * default it would take 4 MiB, which a container counts and --memory does not. Bytes in flight are
 * not limited, so distance costs a reader no throughput. */
#define NET_UNSENT_BYTES (128u * 1024)
#define NET_USUAL_INPUT_BYTES (128u * 1024) /* the receive buffer that Linux gives a new socket */

#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44 /* as in the kernel's tcp.h; the C library's may be too old */
#endif

/* An address to listen on: all those of IPv6. Unlike "::", it takes no IPv4 connections. */
#define NET_ALL_IPV6 "::*"

/* Bits, so that they can be combined. */
enum net_listen_option {
    NET_SHARED = 1, /* SO_REUSEPORT */
    /* Its connections start with a receive buffer of a few KiB: see net_start_input_at. Only the
     * listening socket can do that, since the handshake offers a window. */
    NET_SMALL_INPUT = 2,
};

/* Opens a listening TCP socket. Sets *fd on success. TORC_EIO, TORC_ERESOLVE. */
int net_listen(const char *address, uint16_t port, unsigned options, int *fd) TORC_MUST_USE;
/* Lowers the number of connections that wait to be accepted, or raises it again. */
void net_set_backlog(int fd, uint32_t backlog);
/* 0 if nobody listens on the port yet; otherwise an error of net_listen. Without this check,
 * SO_REUSEPORT would let a second node silently share the first one's port. */
int net_probe_free(const char *address, uint16_t port) TORC_MUST_USE;
int net_udp(const char *address, uint16_t port, int *fd) TORC_MUST_USE;
/* Sends from a socket of net_udp. Reports no error, because all senders expect loss. */
void net_send_datagram(int fd, const struct gossip_address *to, struct bytes datagram);
/* Starts to connect, without blocking. A later failure shows in the first send or receive. */
int net_connect(const struct gossip_address *to, int *fd) TORC_MUST_USE;
/* Has a listening socket hold a new connection back until it has sent data, or for so long. */
void net_accept_with_data(int fd, unsigned seconds);
/* Replaces NET_UNSENT_BYTES for one connection. 0: the system's default. */
void net_limit_unsent(int fd, uint32_t size);
/* Sets the size of the receive buffer. The kernel still enlarges it if the socket is read quickly.
 * Does nothing before Linux 5.14. */
void net_start_input_at(int fd, uint32_t size);
/* Turns on TCP_NODELAY and keep-alive. */
void net_tune(int fd);
/* The same for a connection between nodes; net_connect does it too. Where the kernel can, it also
 * retransmits at least every NET_RETRY_MS_MAX. TCP then gives up after 15 s, not 15 minutes: nodes
 * reconnect, but a client would lose its session. Keepalives keep a firewall from forgetting the
 * connection, and end one that is dead within a minute. */
void net_tune_bus(int fd);
/* Has the kernel ask the other side whether it is still there after a silence of so many seconds,
 * and close the connection if that is not answered for as long again. 0: never. */
void net_keep_alive(int fd, unsigned seconds);

/* Reads a literal IPv4 or IPv6 address. TORC_ERESOLVE: the text is not one; for a host name see
 * resolver.h. */
int net_parse_address(const char *text, uint16_t port, struct gossip_address *out) TORC_MUST_USE;
bool net_is_ipv4(const struct gossip_address *address);
/* True for a loopback address, which only processes on this machine can reach. */
bool net_is_loopback(const struct gossip_address *address);
/* "1.2.3.4" or "::1". */
void net_format_host(const struct gossip_address *address, char *out, size_t size);
/* "1.2.3.4:5" or "[::1]:5". */
void net_format(const struct gossip_address *address, char *out, size_t size);
/* True if the other end has aborted the connection. What it sent before may still be readable. */
bool net_is_reset(int fd);
struct net_state {
    bool has_hung_up; /* the other end sends no more; what it sent may still be readable */
    bool is_reset;
    bool is_retransmitting; /* an acknowledgement is overdue */
    uint32_t silent_ms;     /* since its last bytes arrived */
};
/* False if it is no TCP socket. */
bool net_ask_state(int fd, struct net_state *out) TORC_MUST_USE;
enum net_presence {
    NET_CONNECTED,
    NET_HUNG_UP,   /* the other end sends no more; what it sent may still be readable */
    NET_BACKED_UP, /* much input is unread, so the other end's close may be stuck behind more */
};
/* Also for a Unix socket. */
enum net_presence net_ask_presence(int fd);
/* True if the socket has bytes to read, and not only its end. */
bool net_has_input(int fd);
/* True if the other end has not acknowledged all bytes that were written to the socket. */
bool net_has_undelivered(int fd);
/* The other end of a connection. False: it is closed. */
bool net_peer_address(int fd, struct gossip_address *out) TORC_MUST_USE;
void net_peer_name(int fd, char *out, size_t size);
void net_local_name(int fd, char *out, size_t size);
/* A link-local IPv6 address is of no use without the name of an interface, so it has no kind. */
enum net_address_kind { NET_IPV4, NET_IPV6, NET_IPV4_LINK_LOCAL };
/* This machine's first address of that kind; false if there is none. Loopback does not count, nor
 * does an IPv6 address that will not last. */
bool net_own_address(enum net_address_kind kind, char *out, size_t size);
/* 0 if this machine has the address, TORC_ENOTFOUND if not. TORC_EIO: that cannot be told now, as
 * for lack of descriptors. */
int net_check_own(const struct gossip_address *address) TORC_MUST_USE;
/* The address from which packets to `to` leave. Sends none. False if there is no route. */
bool net_route_source(const struct gossip_address *to, struct gossip_address *out) TORC_MUST_USE;
/* Writes the address of `host` that this machine has, IPv4 if there is one. Blocks while a name is
 * looked up. TORC_ERESOLVE: the name is unknown. TORC_ENOTFOUND: the address is not of this
 * machine. */
int net_find_own(const char *host, char *out, size_t size) TORC_MUST_USE;

struct sockaddr_storage;
unsigned net_to_sockaddr(const struct gossip_address *address, struct sockaddr_storage *out);
bool net_from_sockaddr(const struct sockaddr_storage *from, struct gossip_address *out);

#endif
