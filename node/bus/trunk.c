#include "node/bus/trunk.h"

#include "base/codec.h"
#include "base/linked_list.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* In an id: the other side has opened the channel. A receiver flips the bit. */
#define OPENED_BY_PEER (UINT32_C(1) << 31)
#define SIZE_BITS 24
#define CREDIT_MIN (TRUNK_WINDOW / 4) /* less is not worth a frame */
/* Queued bytes of one channel: limits how long a refill delays others. */
#define OUT_MAX (128u * 1024)
#define HEAD_READ_SIZE (8u * 1024) /* enough for the small frames between two large ones */
#define BORROWED_MAX 8             /* pieces of one channel; a read has few large ones */

enum trunk_kind {
    KIND_DATA = 1,
    KIND_OPEN = 2,
    KIND_CREDIT = 3,
    KIND_CLOSE = 4,
    KIND_COUNT = 5,
    KIND_WIDTH = 6
};

struct channel {
    struct transport_codec codec; /* first, so that a codec can be cast to its channel */
    struct trunk *trunk;          /* NULL: the channel has ended */
    struct channel *next, *previous;
    uint32_t id;
    /* The input that its owner has not read: `in`, and then pieces of the connection's input. */
    struct buf in;
    struct bytes borrowed[BORROWED_MAX];
    size_t borrowed_count;
    size_t unread;   /* bytes in all of that */
    size_t credit;   /* bytes that it may send */
    size_t queued;   /* bytes added to trunk->out since that was nearly empty */
    size_t received; /* bytes for which the peer has no new credit yet */
};

static void put_header(struct trunk *trunk, uint32_t id, enum trunk_kind kind, size_t size)
{
    write_u32(&trunk->out, id);
    write_u32(&trunk->out, (uint32_t)kind << SIZE_BITS | (uint32_t)size);
    transport_want_send(trunk->wire);
}

/* Sends the counter of `cuts` if it has risen. */
static void put_count(struct trunk *trunk)
{
    const uint64_t count = trunk->cuts == NULL ? 0 : cuts_now(trunk->cuts);
    if (TORC_UNLIKELY(count != trunk->count_sent)) {
        put_header(trunk, (uint32_t)count, KIND_COUNT, (size_t)(count >> 32));
        trunk->count_sent = count;
    }
}

/* Asks the peer for the workers and senders that this node needs, once in each of its rounds. */
static void put_width(struct trunk *trunk)
{
    const uint32_t told = trunk->widths == NULL
                              ? 0
                              : atomic_load_explicit(&trunk->widths->told, memory_order_relaxed);
    if (TORC_UNLIKELY(told != trunk->width_sent) && told != 0) {
        put_header(trunk, (uint8_t)(told >> TOLD_WORKERS_SHIFT), KIND_WIDTH,
                   (uint8_t)(told >> TOLD_SENDERS_SHIFT));
        trunk->width_sent = told;
    }
}

/* False: there is no memory. */
static bool keep_input(struct channel *channel)
{
    for (size_t i = 0; i < channel->borrowed_count; i++) {
        buf_append(&channel->in, channel->borrowed[i].data, channel->borrowed[i].size);
    }
    channel->borrowed_count = 0;
    channel->unread = buf_size(&channel->in);
    return !channel->in.failed;
}

static void leave(struct channel *channel)
{
    struct trunk *trunk = channel->trunk;
    (void)keep_input(channel); /* without memory, the channel ends earlier */
    LIST_REMOVE(trunk->channels, channel, next, previous);
    trunk->accepted_count -= (channel->id & OPENED_BY_PEER) != 0;
    channel->trunk = NULL;
    channel->codec.ended = true;
}

/* ---- a channel, as its transport sees it ---- */

/* Moves up to `size` bytes from the front of `from` to `to`. Returns how many. */
static size_t move_bytes(char *to, size_t size, struct bytes *from)
{
    size = size < from->size ? size : from->size;
    if (size > 0) {
        memcpy(to, from->data, size);
        *from = bytes_after(*from, size);
    }
    return size;
}

/* Takes up to `size` bytes of the input that the trunk has read. Returns how many. */
static size_t take_unread(struct channel *channel, char *plain, size_t size)
{
    struct buf *in = &channel->in;
    size = size < channel->unread ? size : channel->unread;
    struct bytes kept = buf_bytes(in);
    size_t done = move_bytes(plain, size, &kept);
    buf_consume(in, done);
    for (size_t i = 0; done < size; i++) {
        assert(i < channel->borrowed_count);
        done += move_bytes(plain + done, size - done, &channel->borrowed[i]);
    }
    channel->unread -= size;
    if (buf_size(in) == 0) {
        buf_reset(in, 2 * OUT_MAX);
    }
    return size;
}

/* Reads up to `size` bytes of the arriving frame, if trunk_plan_read has left that to this channel.
 * Returns how many. */
static size_t read_directly(struct channel *channel, char *plain, size_t size)
{
    struct trunk *trunk = channel->trunk;
    if (trunk == NULL || trunk->reading != TRUNK_CHANNEL_READS || trunk->data_id != channel->id ||
        trunk->data_left == 0) {
        return 0;
    }
    const size_t got = trunk->read(trunk, plain, size < trunk->data_left ? size : trunk->data_left);
    trunk->data_left -= got;
    channel->received += got;
    /* An owner that reads in small steps would keep the other channels waiting for many rounds. */
    if (got > 0 && (size >= OUT_MAX || trunk->data_left == 0)) {
        trunk->reading = TRUNK_READS_HEADS;
    }
    return got;
}

static ssize_t decode(struct transport_codec *codec, char *plain, size_t size)
{
    struct channel *channel = (struct channel *)codec;
    const size_t got = channel->unread > 0 ? take_unread(channel, plain, size)
                                           : read_directly(channel, plain, size);
    if (got == 0) {
        return codec->ended ? 0 : -EAGAIN;
    }
    const size_t read = channel->received - channel->unread;
    if (channel->trunk != NULL && read >= CREDIT_MIN) {
        put_header(channel->trunk, channel->id, KIND_CREDIT, read);
        channel->received -= read;
    }
    return (ssize_t)got;
}

/* The most data for the channel's next frame. A frame that is not queued may be large, so that it
 * takes one system call, and the peer reads it directly. If the socket takes only a part, the rest
 * is queued, beyond OUT_MAX. */
static size_t frame_size_max(const struct channel *channel)
{
    const struct trunk *trunk = channel->trunk;
    const bool is_sent_at_once = trunk->append != NULL && channel->queued < OUT_MAX / 2 &&
                                 trunk->wire->codec == NULL && !transport_is_blocked(trunk->wire);
    if (is_sent_at_once) {
        return channel->credit;
    }
    const size_t room = channel->queued < OUT_MAX ? OUT_MAX - channel->queued : 0;
    return room < channel->credit ? room : channel->credit;
}

static ssize_t encode(struct transport_codec *codec, struct bytes plain)
{
    struct channel *channel = (struct channel *)codec;
    struct trunk *trunk = channel->trunk;
    if (trunk == NULL) {
        /* As with TCP, the owner first reads the remaining input, which may say why the channel
         * ended. */
        return channel->unread > 0 && codec->channel->reading ? -EAGAIN : -EPIPE;
    }
    const size_t most = frame_size_max(channel);
    const size_t size = plain.size < most ? plain.size : most;
    channel->codec.full = size < plain.size;
    if (size == 0) {
        return -EAGAIN;
    }
    put_count(trunk);
    put_width(trunk);
    put_header(trunk, channel->id, KIND_DATA, size);
    plain.size = size;
    trunk->append != NULL ? trunk->append(trunk, plain)
                          : buf_append(&trunk->out, plain.data, plain.size);
    channel->credit -= size;
    channel->queued = buf_size(&trunk->out) == 0 ? 0 : channel->queued + size;
    return (ssize_t)size;
}

static void finish(struct transport_codec *codec)
{
    struct channel *channel = (struct channel *)codec;
    if (channel->trunk != NULL) {
        put_header(channel->trunk, channel->id, KIND_CLOSE, 0);
        leave(channel);
    }
}

static void destroy(struct transport_codec *codec)
{
    finish(codec);
    buf_deinit(&((struct channel *)codec)->in);
    free(codec);
}

static struct channel *create(struct trunk *trunk, uint32_t id)
{
    struct channel *channel = malloc(sizeof(*channel));
    if (channel != NULL) {
        *channel = (struct channel){
            .codec = {.decode = decode, .encode = encode, .finish = finish, .destroy = destroy},
            .trunk = trunk,
            .id = id,
            .credit = TRUNK_WINDOW};
        LIST_APPEND(trunk->channels, channel, next, previous);
        trunk->accepted_count += (id & OPENED_BY_PEER) != 0;
    }
    return channel;
}

struct transport_codec *trunk_open(struct trunk *trunk)
{
    struct channel *channel =
        trunk->last_id + 1 < OPENED_BY_PEER ? create(trunk, ++trunk->last_id) : NULL;
    if (channel == NULL) {
        return NULL;
    }
    put_header(trunk, channel->id, KIND_OPEN, 0);
    return &channel->codec;
}

/* ---- the connection ---- */

static struct channel *find(const struct trunk *trunk, uint32_t id)
{
    struct channel *channel = trunk->channels;
    while (channel != NULL && channel->id != id) {
        channel = channel->next;
    }
    return channel;
}

static void wake(struct channel *channel)
{
    if (channel->codec.full) {
        channel->codec.full = false;
        transport_want_send(channel->codec.channel);
    }
}

static void end(struct channel *channel)
{
    leave(channel);
    transport_note_input(channel->codec.channel);
    wake(channel);
}

static bool accept_channel(struct trunk *trunk, uint32_t id)
{
    const bool valid = (id & OPENED_BY_PEER) != 0 && trunk->accepted_count < TRUNK_CHANNELS_MAX;
    struct channel *channel = valid ? create(trunk, id) : NULL;
    if (channel == NULL) {
        return false;
    }
    trunk->accept(trunk->context, &channel->codec);
    return true;
}

static bool take_width(const struct trunk *trunk, struct width asked)
{
    const bool valid = asked.workers > 0 && asked.senders > 0;
    if (valid && trunk->widths != NULL) {
        width_exchange_hear(trunk->widths, asked);
    }
    return valid;
}

/* Frames for a channel that this side has closed meanwhile are dropped. */
static bool take_header(struct trunk *trunk)
{
    struct reader reader;
    reader_init(&reader, (struct bytes){trunk->header, TRUNK_HEADER_SIZE});
    const uint32_t id = read_u32(&reader) ^ OPENED_BY_PEER;
    const uint32_t word = read_u32(&reader);
    const size_t size = word & ((UINT32_C(1) << SIZE_BITS) - 1);
    struct channel *channel = find(trunk, id);
    switch (word >> SIZE_BITS) {
    case KIND_DATA:
        trunk->data_id = id;
        trunk->data_left = size;
        return size <= TRUNK_WINDOW - (channel == NULL ? 0 : channel->received);
    case KIND_OPEN: return size == 0 && channel == NULL && accept_channel(trunk, id);
    case KIND_CREDIT:
        if (channel != NULL) {
            channel->credit += size;
            wake(channel);
        }
        return channel == NULL || channel->credit <= TRUNK_WINDOW;
    case KIND_CLOSE:
        if (channel != NULL) {
            end(channel);
        }
        return size == 0;
    case KIND_COUNT:
        if (trunk->cuts != NULL) {
            cuts_hear(trunk->cuts, (uint64_t)size << 32 | (id ^ OPENED_BY_PEER));
        }
        return true;
    case KIND_WIDTH: return take_width(trunk, (struct width){id ^ OPENED_BY_PEER, (unsigned)size});
    default: return false;
    }
}

static bool take_data(struct trunk *trunk, struct bytes data)
{
    struct channel *channel = find(trunk, trunk->data_id);
    trunk->data_left -= data.size;
    if (channel == NULL) {
        return true;
    }
    if (channel->borrowed_count == BORROWED_MAX && !keep_input(channel)) {
        return false;
    }
    channel->borrowed[channel->borrowed_count++] = data;
    channel->unread += data.size;
    channel->received += data.size;
    transport_note_input(channel->codec.channel);
    return true;
}

size_t trunk_plan_read(struct trunk *trunk)
{
    if (trunk->reading == TRUNK_CHANNEL_READS) { /* it has read little or nothing in its round */
        trunk->reading = TRUNK_READS_ALL;
        return SIZE_MAX;
    }
    struct channel *channel =
        trunk->data_left >= TRANSPORT_LARGE ? find(trunk, trunk->data_id) : NULL;
    if (channel != NULL && channel->unread == 0 && channel->codec.channel->reading) {
        trunk->reading = TRUNK_CHANNEL_READS;
        transport_note_input(channel->codec.channel);
        return 0;
    }
    if (trunk->data_left > 0) { /* this frame is not read directly, so the next may not be either */
        trunk->reading = TRUNK_READS_ALL;
    }
    return trunk->reading == TRUNK_READS_HEADS ? HEAD_READ_SIZE : SIZE_MAX;
}

bool trunk_receive(struct trunk *trunk, struct bytes bytes)
{
    bool valid = true;
    while (valid && bytes.size > 0) {
        const size_t wanted =
            trunk->data_left > 0 ? trunk->data_left : TRUNK_HEADER_SIZE - trunk->header_size;
        const struct bytes piece = {bytes.data, wanted < bytes.size ? wanted : bytes.size};
        bytes = bytes_after(bytes, piece.size);
        if (trunk->data_left > 0) {
            valid = take_data(trunk, piece);
            continue;
        }
        memcpy(trunk->header + trunk->header_size, piece.data, piece.size);
        trunk->header_size = (trunk->header_size + piece.size) % TRUNK_HEADER_SIZE;
        valid = trunk->header_size > 0 || take_header(trunk);
    }
    return valid;
}

bool trunk_keep_input(struct trunk *trunk)
{
    bool has_memory = true;
    for (struct channel *channel = trunk->channels; channel != NULL; channel = channel->next) {
        has_memory = keep_input(channel) && has_memory;
    }
    return has_memory;
}

void trunk_sent(struct trunk *trunk, size_t size)
{
    buf_consume(&trunk->out, size);
    if (buf_size(&trunk->out) >= OUT_MAX / 2) {
        return;
    }
    if (buf_size(&trunk->out) == 0) {
        buf_reset(&trunk->out, 2 * OUT_MAX);
    }
    for (struct channel *channel = trunk->channels; channel != NULL; channel = channel->next) {
        channel->queued = 0;
        if (channel->credit > 0) {
            wake(channel);
        }
    }
}

void trunk_trim(struct trunk *trunk)
{
    buf_trim(&trunk->out, 0);
    for (struct channel *channel = trunk->channels; channel != NULL; channel = channel->next) {
        buf_trim(&channel->in, 0);
    }
}

void trunk_end(struct trunk *trunk, struct bytes final_input)
{
    while (trunk->channels != NULL) {
        (void)keep_input(trunk->channels);
        buf_append(&trunk->channels->in, final_input.data, final_input.size);
        end(trunk->channels);
    }
    buf_deinit(&trunk->out);
}
