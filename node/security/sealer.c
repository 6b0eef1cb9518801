#include "node/security/sealer.h"

#include "base/codec.h"
#include "base/error.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

#define TABLE_MAX ((size_t)2 * NODES_MAX) /* routes, and senders */
#define WINDOW 1024                       /* counters below the highest that may still arrive */
#define HELLO_PAUSE_MS 100                /* between hellos to one address */
#define SILENCE_MS 500                    /* after which a run may have ended */
#define ROUTE_AGE_MS 60000                /* after which another node may have the address */
#define WELCOME_LIMIT_MS 1000             /* a node with a common secret has answered by then */
#define WAITING_BYTES_MAX 4096            /* for one address */

struct sealer_route {
    struct gossip_address address;
    /* From the last welcome, like the next three fields; NULL = none came. */
    const struct secret *secret;
    struct seal_run run;
    struct node_id id;
    uint64_t welcomed_ms;
    uint64_t challenge; /* of the unanswered hellos; 0 = none */
    uint64_t challenged_ms;
    uint64_t hello_due_ms;
    struct buf waiting; /* for the first welcome: id (zero = any) and bytes16 of each datagram */
    uint64_t waiting_since_ms;
};

struct sealer_sender {
    struct seal_run run;
    uint64_t heard_ms; /* when it last proved to know this run */
    uint64_t highest;
    uint8_t seen[WINDOW / 8]; /* by counter modulo WINDOW */
};

/* The payload of a hello and of a welcome. */
struct greeting {
    struct node_id sender;
    uint8_t challenge[8];
};

static_assert(sizeof(struct greeting) == 28, "it is sent as it is");

static bool same_run(const struct seal_run *a, const struct seal_run *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}

static bool same_address(const struct gossip_address *a, const struct gossip_address *b)
{
    return a->port == b->port && memcmp(a->ip, b->ip, sizeof(a->ip)) == 0;
}

/* Searches from the newest: older runs have mostly ended. */
static struct sealer_sender *find_sender(const struct sealer *sealer, const struct seal_run *run)
{
    for (size_t i = sealer->sender_count; i > 0; i--) {
        if (same_run(&sealer->senders[i - 1].run, run)) {
            return &sealer->senders[i - 1];
        }
    }
    return NULL;
}

/* ---- sending ---- */

static void emit(struct sealer *sealer, const struct sealer_route *route, enum seal_kind kind,
                 struct bytes plain)
{
    const struct seal_header header = {
        .kind = kind, .sender = sealer->run, .receiver = route->run, .counter = ++sealer->counter};
    char sealed[GOSSIP_DATAGRAM_SIZE_MAX];
    if (seal_encrypt(route->secret, &header, plain, sealed)) {
        sealer->send(sealer->context, &route->address,
                     (struct bytes){sealed, plain.size + SEAL_OVERHEAD});
    }
}

static void send_hello(struct sealer *sealer, struct sealer_route *route, uint64_t now_ms)
{
    if (route->challenge == 0) {
        route->challenge = ++sealer->counter;
        route->challenged_ms = now_ms;
    }
    route->hello_due_ms = now_ms + HELLO_PAUSE_MS;
    struct greeting hello = {.sender = sealer->self};
    memcpy(hello.challenge, &route->challenge, sizeof(hello.challenge));
    for (size_t i = 0; i < sealer->secrets.count; i++) {
        const struct sealer_route any_run = {.address = route->address,
                                             .secret = &sealer->secrets.items[i]};
        emit(sealer, &any_run, SEAL_HELLO, (struct bytes){(const char *)&hello, sizeof(hello)});
    }
}

static void forget_routes(struct sealer *sealer)
{
    while (sealer->route_count > 0) {
        buf_deinit(&sealer->routes[--sealer->route_count].waiting);
    }
}

/* NULL without memory. */
static struct sealer_route *get_route(struct sealer *sealer, const struct gossip_address *to)
{
    for (size_t i = sealer->route_count; i > 0; i--) {
        if (same_address(&sealer->routes[i - 1].address, to)) {
            return &sealer->routes[i - 1];
        }
    }
    if (sealer->route_count == TABLE_MAX) {
        forget_routes(sealer); /* those in use come back within a round trip */
    }
    struct sealer_route *routes =
        realloc(sealer->routes, (sealer->route_count + 1) * sizeof(*routes));
    if (routes == NULL) {
        return NULL;
    }
    sealer->routes = routes;
    routes[sealer->route_count] = (struct sealer_route){.address = *to};
    return &routes[sealer->route_count++];
}

static bool leads_to(const struct sealer_route *route, const struct node_id *id)
{
    return route->secret != NULL && (node_id_is_zero(id) || node_id_equal(id, &route->id));
}

/* Sends a hello if the route may be outdated. */
static void check_route(struct sealer *sealer, struct sealer_route *route, const struct node_id *id,
                        uint64_t now_ms)
{
    const struct sealer_sender *sender = find_sender(sealer, &route->run);
    const bool silent = sender == NULL || now_ms > sender->heard_ms + SILENCE_MS;
    if (silent && sealer->allows_plain && route->challenge != 0 &&
        now_ms > route->challenged_ms + WELCOME_LIMIT_MS) {
        route->secret = NULL; /* the node may have restarted without a secret */
    }
    if (now_ms >= route->hello_due_ms && (silent || route->challenge != 0 || !leads_to(route, id) ||
                                          now_ms > route->welcomed_ms + ROUTE_AGE_MS)) {
        send_hello(sealer, route, now_ms);
    }
}

static void expire_waiting(struct sealer_route *route, uint64_t now_ms)
{
    if (buf_size(&route->waiting) == 0 || route->waiting.failed ||
        now_ms > route->waiting_since_ms + WELCOME_LIMIT_MS) {
        buf_reset(&route->waiting, 0);
        route->waiting_since_ms = now_ms;
    }
}

void sealer_send(struct sealer *sealer, const struct gossip_address *to, const struct node_id *id,
                 struct bytes plain, uint64_t now_ms)
{
    const struct node_id receiver = id == NULL ? (struct node_id){0} : *id;
    struct sealer_route *route = get_route(sealer, to);
    if (route == NULL) {
        return;
    }
    check_route(sealer, route, &receiver, now_ms);
    if (leads_to(route, &receiver)) {
        emit(sealer, route, SEAL_DATA, plain);
    } else if (sealer->allows_plain && route->secret == NULL) {
        sealer->send(sealer->context, to, plain);
    } else {
        expire_waiting(route, now_ms);
        if (buf_size(&route->waiting) + plain.size < WAITING_BYTES_MAX) {
            buf_append(&route->waiting, &receiver, sizeof(receiver));
            write_bytes16(&route->waiting, plain);
        }
    }
}

const struct secret *sealer_choose(struct sealer *sealer, const struct gossip_address *to,
                                   uint64_t now_ms)
{
    struct sealer_route *route = get_route(sealer, to);
    if (route != NULL) {
        check_route(sealer, route, &(struct node_id){0}, now_ms);
        if (route->secret != NULL) {
            return route->secret;
        }
    }
    return sealer->allows_plain ? NULL : &sealer->secrets.items[0];
}

/* ---- receiving ---- */

/* The sliding window of RFC 4303, section 3.4.3. False: seen before, or too old. */
static bool note_counter(struct sealer_sender *sender, uint64_t counter)
{
    if (counter > sender->highest) {
        for (uint64_t i = 0; i < counter - sender->highest && i < WINDOW; i++) {
            const uint64_t place = (counter - i) % WINDOW;
            sender->seen[place / 8] &= (uint8_t) ~(1u << place % 8);
        }
        sender->highest = counter;
    }
    uint8_t *byte = &sender->seen[counter % WINDOW / 8];
    const uint8_t bit = (uint8_t)(1u << counter % 8);
    if (sender->highest - counter >= WINDOW || (*byte & bit) != 0) {
        return false;
    }
    *byte |= bit;
    return true;
}

/* NULL: the datagram must be dropped. */
static struct sealer_sender *add_sender(struct sealer *sealer, const struct seal_run *run,
                                        uint64_t now_ms)
{
    if (sealer->sender_count == TABLE_MAX) {
        /* Forgetting a sender would let its datagrams in again, unless this run ends too. */
        const struct secrets same = sealer->secrets;
        int ignored = sealer_start_run(sealer, &same, now_ms);
        (void)ignored; /* the next new sender tries again */
        return NULL;
    }
    const size_t count = sealer->sender_count;
    if ((count & (count - 1)) == 0) { /* the array is full at each power of two */
        struct sealer_sender *senders =
            realloc(sealer->senders, (count > 0 ? 2 * count : 1) * sizeof(*senders));
        if (senders == NULL) {
            return NULL;
        }
        sealer->senders = senders;
    }
    sealer->senders[count] = (struct sealer_sender){.run = *run};
    return &sealer->senders[sealer->sender_count++];
}

/* `back` describes the sender. A hello may be a recording, so it never changes a route. */
static void answer_hello(struct sealer *sealer, const struct sealer_route *back, bool new_run,
                         uint64_t now_ms)
{
    /* Ask first: then the route is up to date before the new run's first request arrives. */
    for (size_t i = 0; i < sealer->route_count && new_run; i++) {
        struct sealer_route *route = &sealer->routes[i];
        if (node_id_equal(&route->id, &back->id) || same_address(&route->address, &back->address)) {
            send_hello(sealer, route, now_ms);
        }
    }
    struct greeting welcome = {.sender = sealer->self};
    memcpy(welcome.challenge, &back->challenge, sizeof(welcome.challenge));
    emit(sealer, back, SEAL_WELCOME, (struct bytes){(const char *)&welcome, sizeof(welcome)});
}

static void send_waiting(struct sealer *sealer, struct sealer_route *route, uint64_t now_ms)
{
    struct reader reader;
    expire_waiting(route, now_ms);
    reader_init(&reader, buf_bytes(&route->waiting));
    while (reader_left(&reader) > 0) {
        struct node_id id;
        read_raw(&reader, &id, sizeof(id));
        const struct bytes plain = read_bytes16(&reader, UINT16_MAX);
        if (leads_to(route, &id)) {
            emit(sealer, route, SEAL_DATA, plain);
        }
    }
    buf_reset(&route->waiting, 0);
}

/* The challenge finds the route: behind a NAT, the answer may come from another address. */
static void accept_welcome(struct sealer *sealer, const struct sealer_route *back, uint64_t now_ms)
{
    for (size_t i = 0; i < sealer->route_count && back->challenge != 0; i++) {
        struct sealer_route *route = &sealer->routes[i];
        if (route->challenge == back->challenge) {
            route->challenge = 0;
            route->secret = back->secret;
            route->run = back->run;
            route->id = back->id;
            route->welcomed_ms = now_ms;
            send_waiting(sealer, route, now_ms);
        }
    }
}

/* The secret that opens the datagram, or NULL. */
static const struct secret *try_secrets(const struct sealer *sealer, struct seal_header *header,
                                        struct bytes datagram, char *out)
{
    if (header->kind != SEAL_HELLO) {
        header->receiver = sealer->run;
    }
    for (size_t i = 0; i < sealer->secrets.count; i++) {
        if (seal_decrypt(&sealer->secrets.items[i], header, datagram, out)) {
            return &sealer->secrets.items[i];
        }
    }
    return NULL;
}

enum seal_verdict sealer_receive(struct sealer *sealer, const struct gossip_address *from,
                                 struct bytes *datagram, char scratch[SEAL_PLAIN_SIZE_MAX],
                                 uint64_t now_ms)
{
    struct seal_header header;
    struct greeting greeting;
    if (!seal_has_magic(*datagram)) {
        return sealer->allows_plain ? SEAL_DELIVER : SEAL_NO_SECRET;
    }
    if (!seal_read_header(&header, *datagram) || same_run(&header.sender, &sealer->run) ||
        (header.kind != SEAL_DATA && datagram->size != SEAL_OVERHEAD + sizeof(greeting))) {
        return SEAL_INVALID;
    }
    const struct secret *secret = try_secrets(sealer, &header, *datagram, scratch);
    struct sealer_sender *sender = find_sender(sealer, &header.sender);
    const bool new_run = sender == NULL;
    if (secret == NULL) {
        return header.kind == SEAL_HELLO && new_run ? SEAL_OTHER_SECRET : SEAL_INVALID;
    }
    sender = new_run ? add_sender(sealer, &header.sender, now_ms) : sender;
    if (sender == NULL || !note_counter(sender, header.counter)) {
        return SEAL_REPLAYED;
    }
    sender->heard_ms = header.kind == SEAL_HELLO ? sender->heard_ms : now_ms;
    if (header.kind == SEAL_DATA) {
        *datagram = (struct bytes){scratch, datagram->size - SEAL_OVERHEAD};
        return SEAL_DELIVER;
    }
    memcpy(&greeting, scratch, sizeof(greeting));
    struct sealer_route back = {
        .address = *from, .secret = secret, .run = header.sender, .id = greeting.sender};
    memcpy(&back.challenge, greeting.challenge, sizeof(back.challenge));
    if (header.kind == SEAL_HELLO) {
        answer_hello(sealer, &back, new_run, now_ms);
    } else {
        accept_welcome(sealer, &back, now_ms);
    }
    return SEAL_GREETED;
}

/* ---- creating and destroying ---- */

int sealer_start_run(struct sealer *sealer, const struct secrets *secrets, uint64_t now_ms)
{
    struct seal_run run;
    assert(secrets->count > 0);
    if (RAND_bytes(run.bytes, sizeof(run.bytes)) != 1) {
        return TORC_EIO;
    }
    sealer->run = run;
    sealer->secrets = *secrets;
    sealer->sender_count = 0;
    for (size_t i = 0; i < sealer->route_count; i++) {
        struct sealer_route *route = &sealer->routes[i];
        route->secret = NULL;
        if (now_ms <= route->hello_due_ms + ROUTE_AGE_MS) { /* others are out of use */
            send_hello(sealer, route, now_ms);
        }
    }
    return TORC_OK;
}

void sealer_deinit(struct sealer *sealer)
{
    forget_routes(sealer);
    free(sealer->routes);
    free(sealer->senders);
    OPENSSL_cleanse(sealer, sizeof(*sealer));
}
