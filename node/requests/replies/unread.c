#include "node/requests/replies/unread.h"

#include "base/limits.h"
#include "base/linked_list.h"
#include "node/core/headroom.h"
#include "node/core/socket_room.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/requests/machine/connection.h"

/* unread_tick checks the clients ten times a second. */
#define STOPPED_LOOKS 2  /* checks without a read, after which the client counts as stopped */
#define STALLED_LOOKS 10 /* checks after which it may be disconnected to free memory */
#define PEAK_MS 4000     /* the recent maximum covers the last one or two such periods */

/* Once unread output totals 1/4 of --memory, a client must read all replies before its next
 * request. */
#define TOTAL_SHARE 4
/* At 1/2 of --memory, clients are disconnected. */
#define TOTAL_SHARE_MAX 2

/* Messages are counted whenever a client's output has grown by so much. Counting each one would
 * make all workers write the same counters. */
#define UNCOUNTED_BYTES_MAX (16u * 1024)

/* What Linux lets a socket hold by default. Programs that work with Redis may rely on that. */
#define USUAL_SOCKET_BYTES (4u * 1024 * 1024)
/* A socket that is widened gets 1/64 of the kernel's room in advance, for the rest of a burst. */
#define WIDENING_SHARE 64

/* For each reply, the codec of a memcached client keeps a note that may be larger than the reply.
 */
static size_t size_of(const struct connection *connection)
{
    const size_t size = buf_size(&connection->out);
    return size == 0 ? 0 : size + transport_backlog(&connection->transport);
}

bool unread_may_grow(const struct node *node)
{
    uint64_t limit = atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
    uint64_t total_max = limit == 0 ? CONNECTION_OUTPUT_TOTAL : limit / TOTAL_SHARE;
    return stat_read(&node->unread_bytes) < total_max && !ledger_is_under_pressure(&node->ledger);
}

bool unread_allows(const struct connection *connection)
{
    const size_t unread = size_of(connection);
    /* Short replies take far less memory than the commands that would wait for them. */
    const size_t pause =
        CONNECTION_OUTPUT_PAUSE + (connection->has_long_pipeline ? USUAL_SOCKET_BYTES : 0);
    return unread == 0 || (unread < pause && unread_may_grow(connection->worker->node));
}

static const struct output_limit *limit_of(const struct connection *connection)
{
    const struct config *config = &connection->worker->node->config;
    const struct session *session = &connection->session;
    const bool listens = session_is_subscribed(session) || session->monitor != NULL;
    return &config->output_limits[listens ? OUTPUT_PUBSUB : OUTPUT_NORMAL];
}

static void log_closing(const struct connection *connection, const char *why)
{
    log_rare(&connection->worker->node->log, LOG_WARNING,
             "%s leaves %llu bytes unread, %s: closing it", connection->session.address,
             (unsigned long long)stat_read(&connection->session.output_bytes), why);
}

/* True if the client has left more unread than its class allows. Logs that. */
static bool is_over(struct connection *connection)
{
    const struct output_limit *limit = limit_of(connection);
    uint64_t unread = stat_read(&connection->session.output_bytes);
    uint64_t hard = atomic_load_explicit(&limit->hard_bytes, memory_order_relaxed);
    uint64_t soft = atomic_load_explicit(&limit->soft_bytes, memory_order_relaxed);
    uint32_t seconds = atomic_load_explicit(&limit->soft_seconds, memory_order_relaxed);
    if (hard != 0 && unread >= hard) {
        log_closing(connection, "the hard limit of client-output-buffer-limit");
        return true;
    }
    if (soft == 0 || unread < soft) {
        connection->over_soft_since_ms = 0;
        return false;
    }
    uint64_t now_ms = clock_monotonic_ms();
    if (connection->over_soft_since_ms == 0) {
        connection->over_soft_since_ms = now_ms;
    }
    if (now_ms - connection->over_soft_since_ms <= (uint64_t)seconds * 1000) {
        return false;
    }
    log_closing(connection, "too long above the soft limit of client-output-buffer-limit");
    return true;
}

static void raise_peak(struct node *node, uint64_t unread)
{
    uint64_t peak = atomic_load_explicit(&node->unread_peaks[0], memory_order_relaxed);
    while (unread > peak && !atomic_compare_exchange_weak(&node->unread_peaks[0], &peak, unread)) {
    }
}

/* Updates the worker's list of clients with unread output, and the ledger. */
static void set_unread(struct connection *connection, uint64_t unread)
{
    struct worker *worker = connection->worker;
    uint64_t before = stat_read(&connection->session.output_bytes);
    if (before == 0 && unread > 0) {
        LIST_APPEND(worker->unread, connection, unread_next, unread_previous);
    } else if (before > 0 && unread == 0) {
        LIST_REMOVE(worker->unread, connection, unread_next, unread_previous);
        connection->has_long_pipeline = false;
    }
    atomic_fetch_add(&worker->node->unread_bytes, unread - before); /* wraps, so it subtracts too */
    /* A reply keeps its buffer until all of it is sent. */
    if (unread == 0 || unread > connection->unread_most) {
        ledger_enter(worker->node, connection->unread_has_pushes ? ACCOUNT_PUSHES : ACCOUNT_REPLIES,
                     (int64_t)unread - (int64_t)connection->unread_most);
        connection->unread_most = unread;
        connection->unread_has_pushes &= unread > 0;
    }
    if (unread > before) {
        ledger_grow(worker->node, unread - before);
    } else if (unread < before) {
        connection->unread_looks = 0;
    }
    atomic_store_explicit(&connection->session.output_bytes, unread, memory_order_relaxed);
}

void unread_count(struct connection *connection)
{
    set_unread(connection, size_of(connection));
}

/* Lets the socket hold more of the unread output, until it is closed. False: the socket has its
 * usual size already, or the kernel has no room. */
static bool widen_socket(struct connection *connection)
{
    struct node *node = connection->worker->node;
    const uint64_t room = socket_room(node);
    const uint64_t wanted = buf_size(&connection->out) + room / WIDENING_SHARE;
    const uint32_t left = USUAL_SOCKET_BYTES - connection->widened_bytes;
    const uint32_t size = wanted < left ? (uint32_t)wanted : left;
    if (size == 0 || connection->session.is_unix) {
        return false;
    }
    if (atomic_fetch_add(&node->widened_bytes, size) + size > room) {
        atomic_fetch_sub(&node->widened_bytes, size);
        return false;
    }
    connection->widened_bytes += size;
    net_limit_unsent(connection->session.fd, NET_UNSENT_BYTES + connection->widened_bytes);
    return true;
}

bool unread_note(struct connection *connection)
{
    unread_count(connection);
    /* Messages cannot wait for their reader. In the node, a burst costs keys or subscribers. */
    if (connection->unread_has_pushes && connection->transport.blocked) {
        (void)widen_socket(connection);
    }
    raise_peak(connection->worker->node, buf_size(&connection->out));
    return !is_over(connection);
}

/* Unlike replies, pushed messages cannot wait for memory, nor for eviction that lags behind. */
static bool overfills_node(struct node *node, const struct buf *out, size_t size)
{
    const size_t unread = buf_size(out);
    if (unread < CONNECTION_TURN_BYTES) {
        return false;
    }
    const uint64_t margin =
        ledger_watermark(node, WATERMARK_CEILING) - ledger_watermark(node, WATERMARK_LIMIT);
    const bool fill_margin =
        unread > margin || ledger_balance(&node->ledger, ACCOUNT_PUSHES) > margin;
    /* A buffer that grows is copied, and those of a channel's subscribers grow at one message. */
    const size_t added = buf_room(out) < size ? unread + size : size;
    return (ledger_lacks_for_replies(node) && !node_may_evict(node)) ||
           (headroom_is_used_up(node, added) && fill_margin);
}

void unread_close(struct connection *connection, const char *why)
{
    if (!atomic_exchange(&connection->session.kill_wanted, true)) {
        connection->is_closed_for_output = true;
        unread_count(connection);
        log_closing(connection, why);
        node_wake_worker(connection->worker->node, connection->worker->index);
    }
}

bool unread_has_room(struct connection *connection, size_t size)
{
    const uint64_t hard =
        atomic_load_explicit(&limit_of(connection)->hard_bytes, memory_order_relaxed);
    const size_t unread = buf_size(&connection->out);
    /* A worker may deliver any number of messages before its next send counts them. */
    if (unread > stat_read(&connection->session.output_bytes) + UNCOUNTED_BYTES_MAX) {
        unread_count(connection);
        if (unread > NET_UNSENT_BYTES + connection->widened_bytes) {
            (void)widen_socket(connection); /* so that the next send takes them */
        }
    }
    if (TORC_UNLIKELY(hard != 0 && unread + size >= hard)) {
        unread_close(connection, "and the next message exceeds client-output-buffer-limit");
    } else if (TORC_UNLIKELY(overfills_node(connection->worker->node, &connection->out, size))) {
        unread_close(connection, "and the node has no memory for the next message");
    }
    /* Replies wait for room. Messages cannot, so keys are evicted for them. */
    if (!connection->unread_has_pushes && connection->unread_most > 0) {
        ledger_enter(connection->worker->node, ACCOUNT_PUSHES, (int64_t)connection->unread_most);
        ledger_enter(connection->worker->node, ACCOUNT_REPLIES, -(int64_t)connection->unread_most);
    }
    connection->unread_has_pushes = true;
    /* No message may follow one that the client has missed. */
    return !atomic_load_explicit(&connection->session.kill_wanted, memory_order_relaxed);
}

bool unread_has_stopped(const struct connection *connection)
{
    return connection->unread_looks >= STOPPED_LOOKS;
}

void unread_forget(struct connection *connection)
{
    set_unread(connection, 0);
    if (connection->widened_bytes > 0) {
        atomic_fetch_sub(&connection->worker->node->widened_bytes, connection->widened_bytes);
    }
}

/* Disconnects the worker's client with the most unread output, if all clients together hold too
 * much of --memory. */
static void keep_total(struct worker *worker, void (*disconnect)(struct connection *))
{
    struct node *node = worker->node;
    struct connection *most = NULL;
    uint64_t limit = atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
    if (limit == 0 || stat_read(&node->unread_bytes) < limit / TOTAL_SHARE_MAX) {
        return;
    }
    for (struct connection *at = worker->unread; at != NULL; at = at->unread_next) {
        if (most == NULL ||
            stat_read(&at->session.output_bytes) > stat_read(&most->session.output_bytes)) {
            most = at;
        }
    }
    const uint64_t bytes = most == NULL ? 0 : stat_read(&most->session.output_bytes);
    /* One reply may be as large as --memory, and a client that reads it must get all of it. */
    const bool reads_one = bytes >= stat_read(&node->unread_bytes) / 2 && bytes <= limit &&
                           most != NULL && most->unread_looks < STALLED_LOOKS;
    if (bytes >= CONNECTION_OUTPUT_PAUSE && !reads_one) {
        log_closing(most, "and all clients together half of --memory");
        disconnect(most);
    }
}

/* Moves the output of a client that has stopped reading into its socket, if others wait for memory.
 * Else keys would be evicted for it. False: the output stays. */
static bool makes_way(struct connection *connection)
{
    if (!unread_has_stopped(connection) || !ledger_has_waiters(&connection->worker->node->ledger) ||
        !widen_socket(connection)) {
        return false;
    }
    connection_want_flush(connection);
    return true;
}

/* True if the client has stopped reading, and others starve for that memory. Logs that. */
static bool starves_others(const struct connection *connection)
{
    if (connection->unread_looks < STALLED_LOOKS ||
        !atomic_load(&connection->worker->node->ledger.starves) ||
        connection->unread_most < CONNECTION_READ_SIZE) {
        return false;
    }
    log_closing(connection, "and other replies wait for that memory");
    return true;
}

static void turn_peaks(struct node *node, uint64_t now_ms)
{
    if (now_ms >= node->unread_peaks_turn_ms) {
        node->unread_peaks_turn_ms = now_ms + PEAK_MS;
        atomic_store(&node->unread_peaks[1], atomic_exchange(&node->unread_peaks[0], 0));
    }
}

void unread_tick(struct worker *worker, uint64_t now_ms, void (*disconnect)(struct connection *))
{
    if (worker->index == 0) {
        turn_peaks(worker->node, now_ms);
    }
    struct connection *connection = worker->unread;
    while (connection != NULL) {
        struct connection *next = connection->unread_next;
        raise_peak(worker->node, stat_read(&connection->session.output_bytes));
        connection->unread_looks += connection->unread_looks < STALLED_LOOKS;
        if (is_over(connection) || (!makes_way(connection) && starves_others(connection))) {
            disconnect(connection);
        }
        connection = next;
    }
    keep_total(worker, disconnect);
}
