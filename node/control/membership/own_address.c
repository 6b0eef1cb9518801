#include "node/control/membership/own_address.h"

#include "base/error.h"
#include "node/control/thread/control_thread.h"
#include "node/control/views/quorum_driver.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/os/resolver.h"
#include "ring/membership/trouble.h"
#include "ring/quorum/quorum.h"

#include <assert.h>
#include <string.h>

#define LOOK_PERIOD_MS 100  /* a small part of a lease */
#define SAY_PERIOD_MS 60000 /* between log lines about this node's own name */
#define QUIET_LEASES 2      /* by then the node's requests tell the voters that it hears none */
#define TEXT_SIZE (IP_TEXT_SIZE_MAX + sizeof("[]:65535"))

/* Finds the address at which other nodes reach this node, by resolving its announced name. Falls
 * back to an address of this machine, and returns an error, while the name is not resolved. Also
 * falls back if the name resolves to loopback, as a machine's own name often does in /etc/hosts. */
static int resolve(const struct own_address *own, struct gossip_address *out)
{
    const struct node *node = own->thread->node;
    struct gossip_address fallback;
    const uint16_t port = node->config.announce_bus_port;
    if (net_parse_address(node->announce, port, out) == TORC_OK) {
        return TORC_OK; /* a literal address is used as it is */
    }
    const int result =
        resolver_find(own->thread->resolver, node->announce, port, clock_monotonic_ms(), out);
    const int literal = net_parse_address(node->own_host, port, &fallback);
    assert(literal == TORC_OK);
    if (result != TORC_OK || (net_is_loopback(out) && !net_is_loopback(&fallback))) {
        *out = fallback;
    }
    return result;
}

void own_address_start(struct own_address *own)
{
    own->name_known = resolve(own, &own->address) == TORC_OK;
}

/* ---- the machine loses the address ---- */

/* The node's datagrams now leave from another address, and the voters' answers get lost. The voters
 * would go on renewing its lease, and writes would wait twice as long as for a dead machine. */
static void note_loss(struct own_address *own, uint64_t now_ms)
{
    char text[TEXT_SIZE];
    const uint64_t lease_ms = quorum_view(own->thread->quorum)->lease_ms;
    own->presence = ADDRESS_LOST;
    quorum_driver_keep_quiet(own->quorum_driver, now_ms + QUIET_LEASES * lease_ms);
    net_format_host(&own->address, text, sizeof(text));
    log_warning(&own->thread->node->log,
                "this machine has lost the address %s, at which the other nodes look for this "
                "node. Unless --announce is a name that follows the machine, restart the node with "
                "its new address",
                text);
}

static void set_presence(struct own_address *own, enum address_presence presence)
{
    own->presence = presence;
    quorum_driver_keep_quiet(own->quorum_driver, 0);
}

/* A bus at a single address is not watched: without that address it can send nothing. */
static void look(struct own_address *own, uint64_t now_ms)
{
    if (!bind_host_is_wildcard(own->thread->node->bind.main) || net_is_loopback(&own->address)) {
        return;
    }
    const int result = net_check_own(&own->address);
    if (result == TORC_OK) {
        set_presence(own, ADDRESS_HERE);
    } else if (result == TORC_ENOTFOUND && own->presence == ADDRESS_HERE) {
        note_loss(own, now_ms);
    }
}

void own_address_tick(struct own_address *own, uint64_t now_ms)
{
    if (now_ms < own->look_at_ms) {
        return;
    }
    own->look_at_ms = now_ms + LOOK_PERIOD_MS;
    look(own, now_ms);
    if (own->presence == ADDRESS_LOST) {
        own_address_follow_name(own, now_ms);
    }
}

/* ---- the name ---- */

/* The voters have heard this run of the node, and have lost it again. They do hear a node that
 * they have excluded. */
static bool is_given_up(const struct own_address *own)
{
    const struct node *node = own->thread->node;
    const struct view *view = quorum_view(own->thread->quorum);
    const int self = view_find(view, &node->id);
    return self >= 0 && view->nodes[self].status == NODE_DOWN &&
           !trouble_is_excluded(&view->nodes[self]) &&
           view->nodes[self].incarnation == node->incarnation && !atomic_load(&node->leaving);
}

static void warn_if_elsewhere(struct own_address *own, uint64_t now_ms)
{
    const struct node *node = own->thread->node;
    struct gossip_address bound;
    char text[TEXT_SIZE];
    if (now_ms >= own->say_at_ms && own->presence == ADDRESS_ELSEWHERE && is_given_up(own) &&
        net_parse_address(node->own_host, own->address.port, &bound) == TORC_OK &&
        memcmp(&bound, &own->address, sizeof(bound)) != 0) {
        own->say_at_ms = now_ms + SAY_PERIOD_MS;
        net_format(&own->address, text, sizeof(text));
        log_warning(&node->log,
                    "the other nodes look for this node at %s, but it runs at %s. Unless that "
                    "address leads here, correct %s (--announce)",
                    text, node->own_host, node->announce);
    }
}

static void warn_of_unknown_name(struct own_address *own, uint64_t now_ms)
{
    const struct node *node = own->thread->node;
    const bool is_ipv4_only = strchr(node->bind.main, ':') == NULL;
    if (now_ms >= own->say_at_ms) {
        own->say_at_ms = now_ms + SAY_PERIOD_MS;
        log_warning(&node->log,
                    "cannot resolve %s (--announce): other nodes are sent to %s so far%s",
                    node->announce, node->own_host,
                    is_ipv4_only ? ". If the name has only IPv6 addresses, set --bind ::" : "");
    }
}

static void move_to(struct own_address *own, const struct gossip_address *address, uint64_t now_ms)
{
    struct node *node = own->thread->node;
    pthread_mutex_lock(&node->gossip_lock);
    gossip_set_address(node->gossip, address);
    pthread_mutex_unlock(&node->gossip_lock);
    if (own->name_known || own->presence == ADDRESS_LOST) {
        char text[TEXT_SIZE];
        net_format(address, text, sizeof(text));
        log_info(&node->log, "%s (--announce) has a new address: other nodes are sent to %s",
                 node->announce, text);
        peers_note_own_move(node->peers);
    }
    own->address = *address;
    set_presence(own, ADDRESS_ELSEWHERE);
    look(own, now_ms);
}

void own_address_follow_name(struct own_address *own, uint64_t now_ms)
{
    struct gossip_address address;
    /* A lease proves that the others reach this node. So it keeps its address, even if its name
     * has been passed on to the machine that will replace it. */
    if (own->name_known && own->presence != ADDRESS_LOST && node_has_lease(own->thread->node)) {
        return;
    }
    const int result = resolve(own, &address);
    if (result == TORC_OK) {
        if (memcmp(&address, &own->address, sizeof(address)) != 0) {
            move_to(own, &address, now_ms);
        } else if (own->presence == ADDRESS_LOST) {
            resolver_reject(own->thread->resolver, own->thread->node->announce);
        }
        own->name_known = true;
        warn_if_elsewhere(own, now_ms);
    } else if (result == TORC_ERESOLVE && !own->name_known) {
        warn_of_unknown_name(own, now_ms);
    }
}
