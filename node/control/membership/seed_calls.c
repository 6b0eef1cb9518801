#include "node/control/membership/seed_calls.h"

#include "base/error.h"
#include "base/own_clients.h"
#include "node/access/access.h"
#include "node/access/identity.h"
#include "node/access/seed_login.h"
#include "node/config/config_checks.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/os/resolver.h"
#include "node/security/bus_guard.h"
#include "node/security/credentials.h"
#include "node/security/port_policy.h"
#include "node/security/tunnel.h"
#include "ring/view/naming.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CALLS_PER_PERIOD 8 /* on average, after the first call to each seed */
#define CALL_LIMIT_MS 2000
#define COMPLAIN_MS 10000 /* between log lines about the same seed */
#define NOT_READY_MS 5000 /* between the first of them and the first warning */
#define READ_SIZE 16384
#define TLS_RECORD_HEADER_SIZE 5
#define REPLY_SIZE_MAX ((size_t)4 * 1024 * 1024) /* twice the largest view */

/* The ways to protect a connection, in the order in which they are tried. The numbers below
 * SECRETS_MAX are indexes of cluster secrets. */
enum { WAY_CERTIFICATE = SECRETS_MAX, WAY_PLAIN, WAY_COUNT };

static const struct transport_owner seed_owner;

int seed_calls_init(struct seed_calls *calls)
{
    const char *at = calls->thread->node->config.join;
    calls->count = *at == '\0' ? 0 : 1;
    for (const char *c = at; *c != '\0'; c++) {
        calls->count += *c == ',';
    }
    calls->seeds = calloc(calls->count + 1, sizeof(*calls->seeds));
    if (calls->seeds == NULL) {
        calls->count = 0;
        return TORC_ENOMEM;
    }
    struct bytes rest = bytes_of(at);
    struct config_seed entry;
    for (struct seed *seed = calls->seeds; config_next_seed(&rest, &entry); seed++) {
        seed->calls = calls;
        memcpy(seed->host, entry.host, sizeof(seed->host));
        seed->port = entry.port;
    }
    return TORC_OK;
}

static void hang_up(struct seed *seed)
{
    transport_close(&seed->transport);
    if (seed->reader != NULL) {
        redisReaderFree(seed->reader);
    }
    seed->reader = NULL;
    buf_reset(&seed->in, 0);
    buf_reset(&seed->out, 0);
    seed->received = 0;
    seed->proof = PROOF_NONE;
    seed->asked = false;
}

static void drop_later_addresses(struct seed *seed)
{
    while (seed->next_address != NULL) {
        struct seed *dropped = seed->next_address;
        seed->next_address = dropped->next_address;
        hang_up(dropped);
        free(dropped);
    }
}

void seed_calls_deinit(struct seed_calls *calls)
{
    for (size_t i = 0; i < calls->count; i++) {
        hang_up(&calls->seeds[i]);
        drop_later_addresses(&calls->seeds[i]);
    }
    free(calls->seeds);
    calls->seeds = NULL;
    calls->count = 0;
}

/* ---- one call ---- */

void seed_ask(struct seed *seed, const char *question)
{
    assert(!seed->asked);
    char *command = NULL;
    const int size = redisFormatCommand(&command, question);
    if (size > 0) { /* without memory the question times out */
        buf_append(&seed->out, command, (size_t)size);
        redisFreeCommand(command);
    }
    seed->asked_ms = clock_monotonic_ms();
    seed->asked = true;
    transport_want_send(&seed->transport);
}

static void give_up(struct seed *seed, const char *why)
{
    hang_up(seed);
    seed->calls->answered(seed->calls->context, seed, NULL, why);
}

static void cannot_connect(struct seed *seed, int error)
{
    char why[200];
    snprintf(why, sizeof(why), "cannot connect: %s", strerror(error));
    seed->foreign = false;
    seed->is_unreachable = true;
    give_up(seed, why);
}

/* A node that requires the cluster secret trusts only seeds that know the secret. Any other seed
 * could give it a forged view. */
static bool is_allowed(const struct node *node, const struct secrets *secrets, unsigned way)
{
    if (way < SECRETS_MAX) {
        return way < secrets->count;
    }
    return credentials_allow_plain(node->credentials) &&
           (way == WAY_PLAIN ? node->config.port : node->config.tls_port) != 0;
}

/* Connects in the first allowed way from `way` on. */
static void connect_from(struct seed *seed, unsigned way)
{
    assert(seed->reader == NULL);
    struct control_thread *thread = seed->calls->thread;
    const struct secrets secrets = credentials_secrets(thread->node->credentials);
    while (way < WAY_COUNT && !is_allowed(thread->node, &secrets, way)) {
        way++;
    }
    if (way == WAY_COUNT) {
        give_up(seed, seed->tls_failure);
        return;
    }
    struct tunnel *tunnel = way == WAY_PLAIN ? NULL : tunnel_create(thread->node->credentials);
    int fd = -1;
    seed->way = way;
    seed->reader = redisReaderCreate();
    if (seed->reader == NULL || (tunnel == NULL && way != WAY_PLAIN) ||
        net_connect(&seed->address, &fd) != TORC_OK) {
        cannot_connect(seed, errno);
        tunnel_destroy(tunnel);
        return;
    }
    if (way < SECRETS_MAX) {
        tunnel_connect_secret(tunnel, &secrets.items[way]);
    } else if (way == WAY_CERTIFICATE) {
        tunnel_connect_certificate(tunnel, seed->host);
    }
    transport_open(&seed->transport, &thread->transports, fd, &seed_owner, seed);
    transport_set_codec(&seed->transport, tunnel_codec(tunnel));
    buf_append_text(&seed->out, HELLO_OF_NODE);
    seed->awaits_hello = true;
    seed_ask(seed, seed->calls->question);
}

static void give_up_at_full_seed(struct seed *seed)
{
    seed->foreign = false;
    give_up(seed, "it refuses new clients: it has reached its --clients-max");
}

/* A plain port that is full may answer a handshake with its error. OpenSSL takes the first bytes of
 * that for the header of a record, and leaves the rest. */
static bool has_refused_handshake(const struct tunnel *tunnel)
{
    const struct bytes error = BYTES_LITERAL("-" TOO_MANY_CLIENTS "\r\n");
    const struct bytes rest = bytes_after(error, TLS_RECORD_HEADER_SIZE);
    return bytes_equal(buf_bytes(&tunnel->codec.wire_in), rest);
}

/* The seed has accepted the connection, but has not answered. */
static void try_next_way(struct seed *seed, const char *error)
{
    const struct tunnel *tunnel = (const struct tunnel *)seed->transport.codec;
    seed->is_unreachable = false;
    seed->foreign = seed->reader->err == REDIS_ERR_PROTOCOL;
    if (tunnel == NULL || seed->received > 0) {
        char why[200];
        snprintf(why, sizeof(why), "no answer that a Torc node would give (%s)", error);
        give_up(seed, why);
        return;
    }
    if (has_refused_handshake(tunnel)) {
        give_up_at_full_seed(seed);
        return;
    }
    snprintf(seed->tls_failure, sizeof(seed->tls_failure), "%s (%s)",
             seed->way == WAY_CERTIFICATE || tunnel->failure == NULL
                 ? "the TLS handshake failed"
                 : "it does not accept this node's cluster secret",
             tunnel->failure != NULL ? tunnel->failure : error);
    hang_up(seed);
    connect_from(seed, seed->way + 1);
}

/* `error` is an errno; 0 = the seed has closed the connection. */
static void on_failure(struct seed *seed, int error)
{
    if (error == 0 || error == EPROTO || error == ECONNRESET || error == EPIPE) {
        try_next_way(seed, "it closed the connection");
    } else {
        cannot_connect(seed, error);
    }
}

static bool is_error(const redisReply *reply, const char *code)
{
    return reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, code, strlen(code)) == 0;
}

/* False if this node knows no fitting password. */
static bool send_proof(struct seed *seed)
{
    struct access *access = seed->calls->thread->node->access;
    struct policy *policy = access_policy(access);
    const struct user *user = seed_login_user(policy, seed->calls->thread->node->commands);
    struct buf format = {0};
    if (user != NULL) {
        const struct password_hash proof = identity_prove(user, user->passwords.count - 1);
        buf_append_text(&format, "TORC.SEED ");
        for (const char *at = user->name; *at != '\0'; at++) {
            buf_append(&format, *at == '%' ? "%%" : at, *at == '%' ? 2 : 1); /* for hiredis */
        }
        buf_append_format(&format, " %.*s%c", (int)sizeof(proof), proof.digits, '\0');
    }
    const bool sends = user != NULL && !format.failed;
    if (sends) {
        seed_ask(seed, buf_head(&format));
    }
    buf_deinit(&format);
    policy_release(policy);
    return sends;
}

/* If the seed asks for a login (access/seed_login.h), sends this node's proof and repeats the
 * question. Passes any other reply to seed_calls.answered. */
static void take_reply(struct seed *seed, const redisReply *reply)
{
    struct seed_calls *calls = seed->calls;
    const enum seed_proof step = seed->proof;
    seed->proof = PROOF_NONE;
    if (step == PROOF_NONE && is_error(reply, "NOAUTH") && send_proof(seed)) {
        seed->proof = PROOF_SENT;
    } else if (step == PROOF_SENT && reply->type == REDIS_REPLY_STATUS) {
        seed->proof = PROOF_ACCEPTED;
        seed_ask(seed, calls->question);
    } else if (is_error(reply, "NOAUTH") || is_error(reply, "WRONGPASS")) {
        calls->answered(calls->context, seed, NULL,
                        "it asks for a login: give this node the cluster's --secret-file, or its "
                        "present --requirepass-file or --aclfile");
    } else if (is_error(reply, "DENIED " BUS_IS_CLOSED)) {
        calls->answered(calls->context, seed, NULL,
                        "its bus is closed, because it has no cluster secret. " BUS_CURES
                        ", which CONFIG SET can set there");
    } else if (is_error(reply, "DENIED")) {
        calls->answered(calls->context, seed, NULL,
                        "it is in protected mode: start the nodes with --requirepass-file and "
                        "--secret-file, or with --protected-mode no");
    } else {
        calls->answered(calls->context, seed, reply, "");
    }
}

static void on_reply(struct seed *seed, const redisReply *reply)
{
    seed->is_unreachable = false;
    if (seed->tls_failure[0] != '\0' && reply->type == REDIS_REPLY_ERROR &&
        strcmp(reply->str, PORT_REQUIRES_TLS) == 0) {
        give_up(seed, seed->tls_failure);
        return;
    }
    if (is_error(reply, TOO_MANY_CLIENTS)) {
        give_up_at_full_seed(seed);
        return;
    }
    seed->asked = false;
    take_reply(seed, reply);
    if (!seed->asked) {
        hang_up(seed);
    }
}

static bool find_room(void *context, struct io_call *call)
{
    struct seed *seed = context;
    if (!transport_room_in(&seed->in, READ_SIZE, call)) {
        cannot_connect(seed, ENOMEM);
        return false;
    }
    return true;
}

/* As redisReaderGetReply, but drops the reply to HELLO_OF_NODE. An error other than NOAUTH counts
 * as the answer to the question, and so ends the call. */
static int read_reply(struct seed *seed, void **out)
{
    const int result = redisReaderGetReply(seed->reader, out);
    const redisReply *reply = *out;
    if (result != REDIS_OK || reply == NULL || !seed->awaits_hello) {
        return result;
    }
    seed->awaits_hello = false;
    if (reply->type == REDIS_REPLY_ERROR && !is_error(reply, "NOAUTH")) {
        return REDIS_OK;
    }
    freeReplyObject(*out);
    return redisReaderGetReply(seed->reader, out);
}

static void on_received(void *context, ssize_t size)
{
    struct seed *seed = context;
    void *reply = NULL;
    if (size <= 0) {
        on_failure(seed, (int)-size);
        return;
    }
    seed->received += (size_t)size;
    if (redisReaderFeed(seed->reader, buf_tail(&seed->in), (size_t)size) != REDIS_OK ||
        read_reply(seed, &reply) != REDIS_OK) {
        try_next_way(seed, seed->reader->errstr);
    } else if (reply != NULL) {
        on_reply(seed, reply);
        freeReplyObject(reply);
    } else if (seed->received > REPLY_SIZE_MAX) {
        try_next_way(seed, "too long");
    }
}

static struct bytes next_output(void *context)
{
    const struct seed *seed = context;
    return buf_bytes(&seed->out);
}

static bool on_sent(void *context, ssize_t size)
{
    struct seed *seed = context;
    if (size < 0) {
        on_failure(seed, (int)-size);
        return false;
    }
    buf_consume(&seed->out, (size_t)size);
    return buf_size(&seed->out) > 0;
}

static const struct transport_owner seed_owner = {
    .room = find_room, .received = on_received, .output = next_output, .sent = on_sent};

/* ---- all calls ---- */

static int compare_addresses(const void *a, const void *b)
{
    const struct gossip_address *first = a;
    const struct gossip_address *second = b;
    return memcmp(first->ip, second->ip, sizeof(first->ip));
}

/* Gives each address of a name its seed, beginning with `seed`. TORC_ENOMEM, or an error of the
 * resolver. */
static int follow_name(struct seed *seed, uint64_t now_ms)
{
    struct address_list addresses;
    const int result = resolver_find_all(seed->calls->thread->resolver, seed->host, seed->port,
                                         now_ms, &addresses);
    if (result != TORC_OK) {
        return result;
    }
    /* Name servers rotate their answers, but a seed must stay at its address. */
    qsort(addresses.items, addresses.count, sizeof(addresses.items[0]), compare_addresses);
    seed->address = addresses.items[0];
    for (size_t i = 1; i < addresses.count; i++) {
        if (seed->next_address == NULL) {
            struct seed *added = malloc(sizeof(*added));
            if (added == NULL) {
                return TORC_ENOMEM;
            }
            *added = (struct seed){.calls = seed->calls, .port = seed->port};
            memcpy(added->host, seed->host, sizeof(added->host));
            seed->next_address = added;
        }
        seed = seed->next_address;
        seed->address = addresses.items[i];
    }
    drop_later_addresses(seed);
    return TORC_OK;
}

/* Spreads the calls out: every node may name all others as seeds, and calls them most often while
 * the cluster is in trouble. */
static uint64_t choose_pause_ms(const struct seed_calls *calls, uint32_t period_ms)
{
    size_t count = 0;
    for (size_t i = 0; i < calls->count; i++) {
        for (const struct seed *seed = &calls->seeds[i]; seed != NULL; seed = seed->next_address) {
            count++;
        }
    }
    if (count <= CALLS_PER_PERIOD) {
        return period_ms;
    }
    const uint64_t spread_ms = 2 * (count - CALLS_PER_PERIOD) * period_ms / CALLS_PER_PERIOD;
    return period_ms + prng_below(&calls->thread->prng, spread_ms + 1);
}

/* The first seed of a name looks it up for the others. */
static void call(struct seed *seed, bool is_first, uint32_t period_ms, uint64_t now_ms)
{
    struct seed_calls *calls = seed->calls;
    const int result = is_first ? follow_name(seed, now_ms) : TORC_OK;
    if (result == TORC_EAGAIN && now_ms < seed->due_ms + CALL_LIMIT_MS) {
        return; /* the next tick looks again */
    }
    seed->due_ms = now_ms + choose_pause_ms(calls, period_ms);
    if (result == TORC_OK) {
        seed->tls_failure[0] = '\0';
        connect_from(seed, 0);
    } else {
        calls->answered(calls->context, seed, NULL,
                        result == TORC_EAGAIN ? "the name server does not answer"
                                              : torc_strerror(result));
    }
}

/* If plain connections are allowed, a seed may be silent because it knows no TLS. A seed need not
 * be a member, so no lease applies. */
static bool is_overdue(const struct seed *seed, uint64_t now_ms)
{
    return now_ms >= seed->asked_ms + CALL_LIMIT_MS &&
           (credentials_allow_plain(seed->calls->thread->node->credentials) ||
            !tunnel_is_worth_waiting(&seed->transport, now_ms - seed->asked_ms, 0));
}

void seed_calls_expire(struct seed_calls *calls, uint64_t now_ms)
{
    for (size_t i = 0; i < calls->count; i++) {
        for (struct seed *seed = &calls->seeds[i]; seed != NULL; seed = seed->next_address) {
            if (!seed->asked || !is_overdue(seed, now_ms)) {
                continue;
            }
            if (seed->transport.blocked) {
                cannot_connect(seed, ETIMEDOUT);
            } else {
                try_next_way(seed, "timed out");
            }
        }
    }
}

void seed_calls_tick(struct seed_calls *calls, uint32_t period_ms, uint64_t now_ms)
{
    assert(control_thread_is_current(calls->thread));
    seed_calls_expire(calls, now_ms);
    for (size_t i = 0; i < calls->count; i++) {
        for (struct seed *seed = &calls->seeds[i]; seed != NULL; seed = seed->next_address) {
            if (seed->due_ms == 0) {
                seed->due_ms = now_ms;
            }
            if (!seed->asked && seed->due_ms <= now_ms) {
                call(seed, seed == &calls->seeds[i], period_ms, now_ms);
            }
        }
    }
}

bool seed_calls_agree(const struct seed_calls *calls, bool (*holds)(const struct seed *seed))
{
    for (size_t i = 0; i < calls->count; i++) {
        bool holds_somewhere = false;
        for (const struct seed *seed = &calls->seeds[i]; seed != NULL; seed = seed->next_address) {
            if (holds(seed)) {
                holds_somewhere = true;
            } else if (!seed->is_unreachable) {
                return false;
            }
        }
        if (!holds_somewhere) {
            return false;
        }
    }
    return true;
}

static bool is_only_address(const struct seed *seed)
{
    for (size_t i = 0; i < seed->calls->count; i++) {
        if (seed == &seed->calls->seeds[i]) {
            return seed->next_address == NULL;
        }
    }
    return false;
}

void seed_complain(struct seed *seed, const char *why)
{
    uint64_t now_ms = clock_monotonic_ms();
    if (now_ms >= seed->complain_ms) {
        /* Nodes that start together find each other not ready. That is normal, unless it lasts. */
        const bool is_normal = seed->complain_ms == 0 && !seed->foreign;
        seed->complain_ms = now_ms + (is_normal ? NOT_READY_MS : COMPLAIN_MS);
        char address[IP_TEXT_SIZE_MAX + 1] = "";
        if (!is_only_address(seed)) {
            net_format_host(&seed->address, address, sizeof(address));
        }
        log_write(&seed->calls->thread->node->log, is_normal ? LOG_INFO : LOG_WARNING,
                  "--join %s%s%s: %s", naming_host_port(seed->host, seed->port).text,
                  address[0] == '\0' ? "" : " at ", address, why);
    }
}
