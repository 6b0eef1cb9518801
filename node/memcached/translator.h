/*
 * The state of one memcached connection, and the functions by which the parsers send commands to
 * the node. Only for the files of this folder: see memcached_codec.h.
 *
 * Every request of the client becomes at least one command, even if its reply is known at once.
 * The node can then stop a client that does not read, and refuse one that may not connect.
 */
#ifndef TORC_NODE_MEMCACHED_TRANSLATOR_H
#define TORC_NODE_MEMCACHED_TRANSLATOR_H

#include "node/commands/item/item_format.h"
#include "node/memcached/counters.h"
#include "node/memcached/memcached_codec.h"
#include "node/memcached/pending.h"
#include "node/resp/number.h"

/* Of a line, or of a login. Only a get may be longer: its keys are read as they come. */
#define LINE_SIZE_MAX 8192

/* The size of a reply that a command for several keys should not exceed. */
#define COMMAND_REPLY_BYTES ((size_t)1024 * 1024)

/* The client's first byte decides, as in memcached. */
enum dialect { DIALECT_UNKNOWN, DIALECT_TEXT, DIALECT_BINARY };

/* What the next bytes of the client are. */
enum expecting {
    EXPECTING_REQUEST,
    EXPECTING_KEY,       /* of a get, or the end of its line */
    EXPECTING_LINE_END,  /* the rest of a get that was refused; dropped */
    EXPECTING_VALUE,     /* `input_left` bytes, which are passed on */
    EXPECTING_VALUE_END, /* the line end behind a value */
    EXPECTING_SKIPPED,   /* `input_left` bytes of a request that was refused; dropped */
    EXPECTING_NOTHING,   /* the connection closes; all input is dropped */
};

enum item_command {
    ITEM_COMMAND_GET,
    ITEM_COMMAND_GETEX,
    ITEM_COMMAND_DEL,
    ITEM_COMMAND_INCR,
    ITEM_COMMAND_SET
};

struct translator {
    struct transport_codec codec; /* must be first: the codec is cast to the translator */
    const bool *anonymous;
    _Atomic uint64_t *counters;
    bool is_tls;
    enum dialect dialect;
    struct buf pending; /* see pending.h */

    /* requests */
    enum expecting expecting;
    size_t input_left;
    bool has_begun;     /* the first line has been read */
    bool is_logging_in; /* a login has no reply yet; later requests assume that it succeeds */
    char *room;         /* during `decode`: where the next commands go */
    size_t room_size;
    struct buf overflow;     /* commands that did not fit into the room */
    size_t store_entry_size; /* of the last entry in `pending`, while its value is arriving */
    struct pending_head get; /* for each key of the get that is being read */
    size_t options_size;
    char options[ITEM_OPTIONS_SIZE_MAX]; /* of the command that is being sent */

    /* replies */
    size_t to_pass, to_drop; /* bytes of the present reply that are still to come, in this order */
    size_t elements_left;    /* of the array that answers a command for several keys */
    size_t last_value_size;  /* of the last hit; an estimate for the next ones */
    bool owes_end;           /* END follows the value */
    bool get_has_failed;     /* the replies for the remaining keys of a get are dropped */
};

static inline void translator_count(struct translator *self, enum memcached_counter counter,
                                    uint64_t amount)
{
    _Atomic uint64_t *at = &self->counters[counter];
    atomic_store_explicit(at, atomic_load_explicit(at, memory_order_relaxed) + amount,
                          memory_order_relaxed);
}

/* These two write at `at`, and return the end of what they wrote. */
static inline char *put_bytes(char *at, struct bytes bytes)
{
    return mempcpy(at, bytes.data, bytes.size);
}

/* It needs NUMBER_INT64_SIZE bytes of room. */
static inline char *put_number(char *at, uint64_t number)
{
    if (number < 10) {
        *at = (char)('0' + number);
        return at + 1;
    }
    return at + format_uint64(at, number);
}

/* Passes bytes of RESP on to the node. */
void translator_pass(struct translator *self, struct bytes bytes);

/* Sets the options of the following ITEM commands. */
static inline void translator_set_options(struct translator *self,
                                          const struct item_options *options)
{
    self->options_size = options->given == 0 ? 0 : item_options_format(options, self->options);
}

/* Each of the next functions sends one command, and queues `pending` for its reply. */

/* Not for ITEM_COMMAND_SET. */
void translator_send_item(struct translator *self, const struct pending *pending,
                          enum item_command command, struct bytes key);
/* Fetches keys for the get in self->get, and queues an entry for each. A get that touches has one
 * key in each command. */
void translator_send_keys(struct translator *self, const struct bytes *keys, size_t count,
                          bool ends_get);
/* Begins an ITEM.SET, whose value of `size` bytes is the next input. A value that is too large is
 * refused and skipped. */
void translator_begin_store(struct translator *self, const struct pending *pending,
                            struct bytes key, const struct item_options *options, size_t size);
void translator_send(struct translator *self, const struct pending *pending, size_t argc,
                     const struct bytes *argv);
void translator_send_flush(struct translator *self, struct pending_head head, int64_t time);
void translator_send_login(struct translator *self, struct pending_head head, struct bytes user,
                           struct bytes password);
/* False: there is no such group of statistics, and nothing was sent. */
bool translator_send_stats(struct translator *self, struct pending_head head, struct bytes group);
/* For ElastiCache's `config get`. False: there is no such key, and nothing was sent. */
bool translator_send_config(struct translator *self, struct pending_head head, struct bytes key);
/* Has `text` sent as the reply: a line without its end, or the body of a binary reply. */
void translator_answer(struct translator *self, struct pending_head head, const char *text);
/* As translator_answer, and then closes the connection. */
void translator_quit(struct translator *self, struct pending_head head, const char *text);
/* Likewise, for input that cannot be parsed. The node counts a protocol error. */
void translator_refuse(struct translator *self, struct pending_head head, const char *text);
/* Closes the connection without a reply, as memcached does for HTTP. The node logs a warning. */
void translator_refuse_http(struct translator *self);

/* Completes the ITEM.SET whose value has been passed on. If the value was not valid, the command
 * stores nothing. */
void translator_end_store(struct translator *self, bool is_valid);
/* Drops the next `size` bytes of input. */
void translator_skip(struct translator *self, size_t size);

#endif
