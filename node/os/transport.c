#include "node/os/transport.h"

#include "base/error.h"
#include "base/limits.h"
#include "base/linked_list.h"
#include "node/os/net.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SHARED_BYTES (512u * 1024) /* divided among the receives of a batch */
/* Between two shares, so that their first bytes do not compete for one set of the CPU's cache. */
#define SHARE_GAP 192u
#define WIRE_KEPT_BYTES 4096 /* of a codec's buffer, between bursts */

#define AHEAD_BLOCK_BYTES (64u * 1024 - 32) /* with its head, a size class of the allocator */

/* ---- reading ahead ---- */

/* Blocks, so that a long queue is never copied as it grows, and is freed as it shrinks. */
struct ahead_block {
    struct ahead_block *next, *previous;
    size_t start, end;
    char data[AHEAD_BLOCK_BYTES];
};

static void free_block(struct transport *transport, struct ahead_block *block)
{
    transport->ahead_size -= block->end - block->start;
    LIST_REMOVE(transport->ahead, block, next, previous);
    free(block);
}

ssize_t transport_read_ahead(struct transport *transport)
{
    struct ahead_block *block = LIST_LAST(transport->ahead, previous);
    if (block == NULL || block->end == AHEAD_BLOCK_BYTES) {
        block = malloc(sizeof(*block));
        if (block == NULL) {
            return -ENOMEM;
        }
        block->start = block->end = 0;
        LIST_APPEND(transport->ahead, block, next, previous);
    }
    struct io_call call = {.fd = transport->fd,
                           .data = block->data + block->end,
                           .size = AHEAD_BLOCK_BYTES - block->end};
    io_batch_run(NULL, IO_RECEIVE, &(struct io_call *){&call}, 1);
    if (call.result > 0) {
        block->end += (size_t)call.result;
        transport->ahead_size += (size_t)call.result;
    } else if (block->end == 0) {
        free_block(transport, block);
    }
    return call.result;
}

/* In place of a receive from the socket. */
static void receive_ahead(struct transport *transport, struct io_call *call)
{
    struct ahead_block *block = transport->ahead;
    const size_t left = block->end - block->start;
    const size_t size = left < call->size ? left : call->size;
    memcpy(call->data, block->data + block->start, size);
    block->start += size;
    transport->ahead_size -= size;
    if (size == left) {
        free_block(transport, block);
    }
    call->result = (ssize_t)size;
    if (transport->reading) {
        transport_want_receive(transport);
    }
}

void transport_drop_ahead(struct transport *transport)
{
    while (transport->ahead != NULL) {
        free_block(transport, transport->ahead);
    }
}

bool transport_has_input(const struct transport *transport)
{
    return transport->all != NULL && net_has_input(transport->fd);
}

/* ---- stacks of codecs ---- */

struct transport_codec *transport_stack_codecs(struct transport_codec *outer,
                                               struct transport_codec *inner)
{
    if (outer == NULL) {
        return inner;
    }
    assert(outer->inner == NULL);
    assert(inner->inner == NULL);
    outer->inner = inner;
    return outer;
}

static void destroy_stack(struct transport_codec *codec)
{
    if (codec->inner != NULL) {
        codec->inner->destroy(codec->inner);
    }
    codec->destroy(codec);
}

/* As `decode` of one codec. The inner codec gets more input only when it has used what it has. */
static ssize_t decode_stack(struct transport_codec *outer, char *plain, size_t size)
{
    struct transport_codec *inner = outer->inner;
    size_t done = 0;
    ssize_t result = 0;
    do {
        result = inner->wire_in.failed ? -ENOMEM : inner->decode(inner, plain + done, size - done);
        if (result <= 0 && result != -EAGAIN) {
            return result;
        }
        done += result > 0 ? (size_t)result : 0;
        /* The rest of `plain` is free, and serves as the buffer between the two. */
        result = done == size ? -EAGAIN : outer->decode(outer, plain + done, size - done);
        buf_append(&inner->wire_in, plain + done, result > 0 ? (size_t)result : 0);
    } while (result > 0);
    buf_trim(&inner->wire_in, WIRE_KEPT_BYTES);
    return done > 0 ? (ssize_t)done : result;
}

/* As `encode` of one codec. `plain` may be empty: the inner codec may have output left. */
static ssize_t encode_stack(struct transport_codec *outer, struct bytes plain)
{
    struct transport_codec *inner = outer->inner;
    struct buf *between = &inner->wire_out;
    const ssize_t encoded = plain.size > 0 ? inner->encode(inner, plain) : 0;
    if (between->failed) {
        return -ENOMEM;
    }
    const ssize_t passed = buf_size(between) > 0 ? outer->encode(outer, buf_bytes(between)) : 0;
    buf_consume(between, passed > 0 ? (size_t)passed : 0);
    buf_trim(between, WIRE_KEPT_BYTES);
    return passed < 0 && passed != -EAGAIN ? passed : encoded;
}

/* ---- one transport ---- */

static bool is_channel(const struct transport *transport)
{
    return transport->fd < 0;
}

static struct transport_queues *queues_of(const struct transport *transport)
{
    return is_channel(transport) ? &transport->all->channels : &transport->all->sockets;
}

static void leave_ready(struct transport *transport)
{
    if (transport->ready_previous != NULL) {
        LIST_REMOVE(queues_of(transport)->ready, transport, ready_next, ready_previous);
        queues_of(transport)->ready_count--;
    }
}

static void leave_sending(struct transport *transport)
{
    if (transport->sending_previous != NULL) {
        LIST_REMOVE(queues_of(transport)->sending, transport, sending_next, sending_previous);
    }
}

/* libev calls the watchers that are ready in reverse, the latest first. Prepending restores the
 * order of arrival. */
static void on_readable(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    struct transport *transport = watcher->data;
    if (transport->ready_previous == NULL) {
        LIST_PREPEND(queues_of(transport)->ready, transport, ready_next, ready_previous);
        queues_of(transport)->ready_count++;
    }
}

static void on_writable(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)events;
    struct transport *transport = watcher->data;
    ev_io_stop(loop, watcher);
    transport->blocked = false;
    transport_want_send(transport);
}

static void block(struct transport *transport)
{
    transport->blocked = true;
    ev_io_start(transport->all->loop, &transport->writer);
}

void transport_open(struct transport *transport, struct transports *all, int fd,
                    const struct transport_owner *owner, void *context)
{
    *transport = (struct transport){.all = all, .owner = owner, .context = context, .fd = fd};
    ev_io_init(&transport->reader, on_readable, fd, EV_READ);
    ev_io_init(&transport->writer, on_writable, fd, EV_WRITE);
    transport->reader.data = transport;
    transport->writer.data = transport;
    transport_set_reading(transport, true);
}

void transport_set_codec(struct transport *transport, struct transport_codec *codec)
{
    transport->codec = codec;
    if (codec != NULL) {
        transport->undecoded = true;
        transport_want_receive(transport);
        transport_want_send(transport);
    }
}

void transport_open_channel(struct transport *transport, struct transports *all,
                            struct transport_codec *codec, const struct transport_owner *owner,
                            void *context)
{
    *transport = (struct transport){
        .all = all, .owner = owner, .context = context, .codec = codec, .fd = -1, .reading = true};
    codec->channel = transport;
}

void transport_note_input(struct transport *transport)
{
    transport->undecoded = true;
    if (transport->reading) {
        transport_want_receive(transport);
    }
}

struct transport_codec *transport_take_codec(struct transport *transport)
{
    struct transport_codec *codec = transport->codec;
    transport->codec = NULL;
    return codec;
}

/* Tries once to send what is left: TLS ends with an alert, which says that nothing was cut off. */
static void close_codec(struct transport_codec *codec, int fd)
{
    if (codec->finish != NULL) {
        codec->finish(codec);
    }
    if (buf_size(&codec->wire_out) > 0) {
        ssize_t ignored = send(fd, buf_head(&codec->wire_out), buf_size(&codec->wire_out),
                               MSG_NOSIGNAL | MSG_DONTWAIT);
        (void)ignored;
    }
    destroy_stack(codec);
}

#ifdef TORC_THREAD_SANITIZER
/* libev takes a descriptor out of its epoll set only at the next event. By then another thread may
 * own a released one, and close it. libev expects that, but TSan would report a race on the
 * descriptor. So this one call bypasses TSan, which still sees all that Torc does with it. */
int epoll_ctl(int set, int operation, int fd, struct epoll_event *event)
{
    return (int)syscall(SYS_epoll_ctl, set, operation, fd, event);
}
#endif

int transport_release(struct transport *transport)
{
    const int fd = transport->fd;
    if (transport->all == NULL) {
        return -1;
    }
    ev_io_stop(transport->all->loop, &transport->reader);
    ev_io_stop(transport->all->loop, &transport->writer);
    leave_ready(transport);
    leave_sending(transport);
    transport_drop_ahead(transport);
    if (transport->transfer != NULL) {
        transport->transfer->transport = NULL;
    }
    if (transport->codec != NULL) {
        close_codec(transport->codec, fd);
    }
    *transport = (struct transport){0};
    return fd;
}

void transport_close(struct transport *transport)
{
    const int fd = transport_release(transport);
    if (fd >= 0) {
        close(fd);
    }
}

void transport_discard(int fd, struct transport_codec *codec)
{
    if (codec != NULL) {
        destroy_stack(codec);
    }
    if (fd >= 0) {
        close(fd);
    }
}

void transport_abort(struct transport *transport)
{
    if (transport->all != NULL && is_channel(transport)) {
        transport->codec->finish(transport->codec);
        transport_note_input(transport);
        transport_want_send(transport);
    } else if (transport->all != NULL) {
        (void)shutdown(transport->fd, SHUT_RDWR);
    }
}

void transport_set_reading(struct transport *transport, bool reading)
{
    if (reading == transport->reading || transport->all == NULL) {
        return;
    }
    transport->reading = reading;
    if (!reading) {
        ev_io_stop(transport->all->loop, &transport->reader);
        leave_ready(transport);
        return;
    }
    if (!is_channel(transport)) {
        ev_io_start(transport->all->loop, &transport->reader);
    }
    if (transport->undecoded || transport->ahead != NULL) {
        transport_want_receive(transport);
    }
}

void transport_want_receive(struct transport *transport)
{
    if (transport->ready_previous == NULL && transport->all != NULL) {
        LIST_APPEND(queues_of(transport)->ready, transport, ready_next, ready_previous);
        queues_of(transport)->ready_count++;
    }
}

void transport_want_send(struct transport *transport)
{
    if (transport->sending_previous != NULL || transport->all == NULL) {
        return;
    }
    if (transport->owner->urgent) {
        LIST_PREPEND(queues_of(transport)->sending, transport, sending_next, sending_previous);
    } else {
        LIST_APPEND(queues_of(transport)->sending, transport, sending_next, sending_previous);
    }
}

/* ---- batches ---- */

static void begin_transfer(struct transfer *transfer, struct transport *transport)
{
    *transfer =
        (struct transfer){.transport = transport, .call = {.fd = transport->fd, .result = -EAGAIN}};
    transport->transfer = transfer;
}

static void end_transfer(struct transfer *transfer)
{
    if (transfer->transport != NULL) {
        transfer->transport->transfer = NULL;
        transfer->transport = NULL;
    }
}

static void make_calls(struct transports *all, enum io_direction direction,
                       struct transfer *transfers, size_t count)
{
    struct io_call *calls[TRANSPORT_BATCH_MAX];
    size_t call_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct transport *transport = transfers[i].transport;
        if (transport == NULL || transfers[i].call.size == 0 || is_channel(transport) ||
            (direction == IO_SEND ? transport->blocked : transport->undecoded)) {
            continue;
        }
        if (TORC_UNLIKELY(direction == IO_RECEIVE && transport->ahead != NULL)) {
            receive_ahead(transport, &transfers[i].call);
        } else {
            calls[call_count++] = &transfers[i].call;
        }
    }
    if (call_count > 0) {
        io_batch_run(all->ring, direction, calls, call_count);
    }
}

/* ---- receiving ---- */

bool transport_room_in(struct buf *in, size_t size, struct io_call *call)
{
    if (buf_reserve(in, size) != TORC_OK) {
        return false;
    }
    call->data = buf_tail(in);
    call->size = buf_room(in);
    return true;
}

/* Makes transfers of at most `limit` ready transports. Returns how many. */
static size_t ask_for_room(struct transports *all, struct transport_queues *queues,
                           struct transfer *transfers, size_t limit)
{
    size_t share = TRANSPORT_SHARE_MAX;
    while (share * limit > SHARED_BYTES) {
        share /= 2;
    }
    size_t count = 0;
    for (size_t i = 0; i < limit && queues->ready != NULL; i++) {
        struct transport *transport = queues->ready;
        struct transfer *transfer = &transfers[count];
        char *shared = all->shared + count * (share + SHARE_GAP);
        leave_ready(transport);
        pacing_note(&all->pacing, &transport->pacing_window, transport->owner->urgent);
        begin_transfer(transfer, transport);
        transfer->call.data = shared;
        transfer->call.size = share;
        if (!transport->owner->room(transport->context, &transfer->call)) {
            end_transfer(transfer);
            continue;
        }
        transfer->shared = transfer->call.data == shared;
        if (transfer->call.size > READ_TURN_BYTES) {
            transfer->call.size = READ_TURN_BYTES;
        }
        count++;
    }
    return count;
}

/* Replaces the bytes that came over the wire by the plain ones. */
static void decode(struct transport *transport, struct io_call *call)
{
    struct transport_codec *codec = transport->codec;
    if (call->result > 0) {
        buf_append(&codec->wire_in, call->data, (size_t)call->result);
    } else if (call->result != -EAGAIN) {
        return;
    }
    call->result = codec->wire_in.failed  ? -ENOMEM
                   : codec->inner != NULL ? decode_stack(codec, call->data, call->size)
                                          : codec->decode(codec, call->data, call->size);
    if (buf_size(&codec->wire_in) == 0) {
        buf_reset(&codec->wire_in, WIRE_KEPT_BYTES);
    }
    transport->undecoded =
        call->result == (ssize_t)call->size || (call->result > 0 && codec->ended);
    if ((transport->undecoded || transport->ahead != NULL) && transport->reading) {
        transport_want_receive(transport);
    }
    if (!is_channel(transport)) {
        transport_want_send(transport); /* output may have waited for these bytes */
    }
}

/* Hands the first transfer to its owner, and those behind it that go with it. Returns how many. */
static size_t hand_over(struct transfer *transfers, size_t count)
{
    const struct transport *first = transfers[0].transport;
    if (first == NULL) {
        return 1;
    }
    if (first->owner->received_many == NULL) {
        if (transfers[0].call.result != -EAGAIN) {
            first->owner->received(first->context, transfers[0].call.result);
        }
        return 1;
    }
    size_t alike = 1;
    while (alike < count && transfers[alike].transport != NULL &&
           transfers[alike].transport->owner == first->owner) {
        alike++;
    }
    first->owner->received_many(transfers, alike);
    return alike;
}

static void receive_batch(struct transports *all, struct transport_queues *queues, size_t limit)
{
    struct transfer transfers[TRANSPORT_BATCH_MAX];
    const size_t count = ask_for_room(all, queues, transfers, limit);
    make_calls(all, IO_RECEIVE, transfers, count);
    for (size_t i = 0; i < count; i++) {
        if (transfers[i].transport != NULL && transfers[i].transport->codec != NULL) {
            decode(transfers[i].transport, &transfers[i].call);
        }
    }
    for (size_t done = 0; done < count;) {
        done += hand_over(transfers + done, count - done);
    }
    for (size_t i = 0; i < count; i++) {
        end_transfer(&transfers[i]);
    }
}

static void receive_ready(struct transports *all, struct transport_queues *queues)
{
    if (TORC_UNLIKELY(all->shared == NULL) && queues->ready != NULL) {
        all->shared = malloc(SHARED_BYTES + TRANSPORT_BATCH_MAX * SHARE_GAP);
    }
    /* Those that become ready meanwhile wait for the next round. */
    for (size_t left = queues->ready_count; left > 0 && all->shared != NULL;) {
        const size_t limit = left < TRANSPORT_BATCH_MAX ? left : TRANSPORT_BATCH_MAX;
        receive_batch(all, queues, limit);
        left -= limit;
    }
}

size_t transport_receive_now(struct transport *transport, char *data, size_t size)
{
    assert(!is_channel(transport));
    assert(transport->transfer == NULL);
    struct transfer transfer = {.transport = transport,
                                .call = {.fd = transport->fd, .size = size, .result = -EAGAIN}};
    transfer.call.data = data;
    make_calls(transport->all, IO_RECEIVE, &transfer, 1);
    if (transport->codec != NULL) {
        decode(transport, &transfer.call);
    }
    return transfer.call.result > 0 ? (size_t)transfer.call.result : 0;
}

void transports_receive(struct transports *all)
{
    receive_ready(all, &all->sockets);
    receive_ready(all, &all->channels);
}

/* ---- sending ---- */

/* Sets what the call sends. Returns how much of `plain` a codec has accepted, or -errno. */
static ssize_t prepare_send(struct transport *transport, struct bytes plain, struct io_call *call)
{
    struct transport_codec *codec = transport->codec;
    struct bytes wire = {plain.data, plain.size < SEND_TURN_BYTES ? plain.size : SEND_TURN_BYTES};
    ssize_t encoded = 0;
    if (codec != NULL) {
        if (!transport->blocked && buf_size(&codec->wire_out) < SEND_TURN_BYTES) {
            encoded = codec->inner != NULL ? encode_stack(codec, wire)
                      : wire.size > 0      ? codec->encode(codec, wire)
                                           : 0;
        }
        encoded = codec->wire_out.failed ? -ENOMEM : encoded == -EAGAIN ? 0 : encoded;
        wire = buf_bytes(&codec->wire_out);
    }
    *call = (struct io_call){
        .fd = transport->fd, .data = (char *)(uintptr_t)wire.data, .size = wire.size};
    return encoded;
}

/* After the call. Returns how much of the owner's output has left, or -errno. */
static ssize_t finish_send(struct transport *transport, const struct io_call *call, ssize_t encoded)
{
    struct transport_codec *codec = transport->codec;
    const ssize_t sent = call->result == -EAGAIN ? 0 : call->result;
    if (sent < (ssize_t)call->size) {
        block(transport);
    }
    if (codec == NULL || sent < 0) {
        return sent;
    }
    buf_consume(&codec->wire_out, (size_t)sent);
    if (sent > 0 &&
        (encoded == 0 || (codec->inner != NULL && buf_size(&codec->inner->wire_out) > 0))) {
        transport_want_send(transport); /* the codec may have been too full to accept output */
    }
    buf_trim(&codec->wire_out, WIRE_KEPT_BYTES);
    return encoded;
}

size_t transport_send_now(struct transport *transport, struct bytes bytes)
{
    if (transport->all == NULL || transport->blocked) {
        return 0;
    }
    struct transfer transfer = {.transport = transport};
    const ssize_t encoded = prepare_send(transport, bytes, &transfer.call);
    make_calls(transport->all, IO_SEND, &transfer, 1);
    const ssize_t sent = finish_send(transport, &transfer.call, encoded);
    return sent > 0 ? (size_t)sent : 0;
}

size_t transport_append(struct transport *transport, struct buf *out, struct bytes bytes)
{
    /* During a batch, `out` may still hold bytes that were sent. */
    if (TORC_LIKELY(bytes.size < TRANSPORT_LARGE) || transport->all == NULL ||
        transport->codec != NULL || transport->blocked || out->failed ||
        (transport->transfer != NULL && transport->transfer->is_send)) {
        buf_append(out, bytes.data, bytes.size);
        return 0;
    }
    struct io_call call = {transport->fd, (char *)(uintptr_t)bytes.data, bytes.size, 0};
    io_send_after(buf_bytes(out), &call);
    const size_t sent = call.result > 0 ? (size_t)call.result : 0;
    const size_t of_out = sent < buf_size(out) ? sent : buf_size(out);
    const size_t of_bytes = sent - of_out;
    buf_consume(out, of_out);
    if (of_bytes < bytes.size) {
        buf_append(out, bytes.data + of_bytes, bytes.size - of_bytes);
        block(transport);
    }
    return sent;
}

/* Tells the owner what has left. True if the transport is to send again in this batch. */
static bool report_sent(struct transfer *transfer, ssize_t size)
{
    struct transport *transport = transfer->transport;
    if (!transport->owner->sent(transport->context, size) || transfer->transport == NULL ||
        size <= 0) {
        return false;
    }
    transfer->taken += (size_t)size;
    if (transfer->taken >= SEND_TURN_BYTES && !is_channel(transport)) {
        block(transport); /* others have their turn first */
    }
    return !transport->blocked;
}

/* One send for each transfer. True if any has more to send. */
static bool send_once(struct transports *all, struct transfer *transfers, size_t count)
{
    ssize_t sizes[TRANSPORT_BATCH_MAX];
    for (size_t i = 0; i < count; i++) {
        struct transport *transport = transfers[i].transport;
        sizes[i] = transport == NULL
                       ? 0
                       : prepare_send(transport, transport->owner->output(transport->context),
                                      &transfers[i].call);
    }
    make_calls(all, IO_SEND, transfers, count);
    /* For all before the first callback, which may send on any of them. */
    for (size_t i = 0; i < count; i++) {
        if (transfers[i].transport != NULL) {
            sizes[i] = finish_send(transfers[i].transport, &transfers[i].call, sizes[i]);
        }
    }
    bool more = false;
    for (size_t i = 0; i < count; i++) {
        if (transfers[i].transport != NULL && report_sent(&transfers[i], sizes[i])) {
            more = true;
        } else {
            end_transfer(&transfers[i]);
        }
    }
    return more;
}

void transports_send(struct transports *all)
{
    while (all->channels.sending != NULL || all->sockets.sending != NULL) {
        struct transport_queues *queues =
            all->channels.sending != NULL ? &all->channels : &all->sockets;
        struct transfer transfers[TRANSPORT_BATCH_MAX];
        size_t count = 0;
        while (queues->sending != NULL && count < TRANSPORT_BATCH_MAX) {
            begin_transfer(&transfers[count], queues->sending);
            transfers[count++].is_send = true;
            leave_sending(queues->sending);
        }
        while (send_once(all, transfers, count)) {
        }
    }
}

void transports_serve(struct transports *all)
{
    while (transports_have_work(all)) {
        transports_receive(all);
        transports_send(all);
    }
}

void transports_deinit(struct transports *all)
{
    io_ring_destroy(all->ring);
    free(all->shared);
    *all = (struct transports){0};
}
