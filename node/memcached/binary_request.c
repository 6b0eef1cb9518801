/* Parses the requests of the binary protocol. */
#include "node/memcached/binary_protocol.h"

#include <endian.h>

#define NEVER_CREATE UINT32_MAX /* as the expiry of an increment */

enum key_use { KEY_NONE, KEY_OPTIONAL, KEY_NEEDED, KEY_RETURNED };

struct binary_request {
    const struct opcode_row *row;
    struct pending pending;
    struct bytes extras, key;
    struct bytes value; /* has not arrived yet, except in a login */
    uint64_t token;
};

struct opcode_row {
    void (*handle)(struct translator *self, struct binary_request *request); /* NULL = unknown */
    uint8_t operation;                                                       /* enum operation */
    uint8_t traits;                                                          /* enum trait */
    uint8_t extras_size;
    uint8_t key_use; /* enum key_use */
    bool has_value;
    uint8_t mode; /* enum item_mode */
};

static uint32_t read_be32(struct bytes extras, size_t offset)
{
    uint32_t wire;
    memcpy(&wire, extras.data + offset, sizeof(wire));
    return be32toh(wire);
}

static uint64_t read_be64(struct bytes extras, size_t offset)
{
    return (uint64_t)read_be32(extras, offset) << 32 | read_be32(extras, offset + 4);
}

/* The head of an error reply, which is sent for a quiet request too. */
static struct pending_head failing(const struct binary_request *request, enum binary_status status)
{
    return (struct pending_head){.opcode = request->pending.head.opcode,
                                 .status = (uint8_t)status,
                                 .opaque = request->pending.head.opaque};
}

/* ---- commands ---- */

static void get(struct translator *self, struct binary_request *request)
{
    struct item_options options = {.given = ITEM_NEED_TOKEN};
    const bool touches = request->extras.size > 0;
    if (touches) {
        options.given |=
            ITEM_EXPIRY | (pending_has(&request->pending, TRAIT_VALUE) ? 0u : ITEM_NO_VALUE);
        options.expiry = read_be32(request->extras, 0);
    }
    translator_set_options(self, &options);
    translator_send_item(self, &request->pending, touches ? ITEM_COMMAND_GETEX : ITEM_COMMAND_GET,
                         request->key);
}

static void store(struct translator *self, struct binary_request *request)
{
    struct item_options options = {.mode = request->row->mode, .compare = request->token};
    if (request->extras.size > 0) {
        options.client_flags = read_be32(request->extras, 0);
        options.expiry = read_be32(request->extras, 4);
        if (request->token != 0) { /* also an add or a replace is then a cas */
            options.mode = ITEM_SET;
            request->pending.head.operation = OPERATION_CAS;
        }
    }
    options.given = (options.client_flags != 0 ? ITEM_CLIENT_FLAGS : 0u) |
                    (options.expiry != 0 ? ITEM_EXPIRY : 0u) |
                    (options.mode != ITEM_SET ? ITEM_MODE : 0u) |
                    (request->token != 0 ? ITEM_COMPARE : 0u);
    translator_begin_store(self, &request->pending, request->key, &options, request->value.size);
}

static void delete_key(struct translator *self, struct binary_request *request)
{
    translator_set_options(self,
                           &(struct item_options){.given = request->token != 0 ? ITEM_COMPARE : 0,
                                                  .compare = request->token});
    translator_send_item(self, &request->pending, ITEM_COMMAND_DEL, request->key);
}

static void count(struct translator *self, struct binary_request *request)
{
    struct item_options options = {.delta = read_be64(request->extras, 0),
                                   .initial = read_be64(request->extras, 8),
                                   .vivify = read_be32(request->extras, 16),
                                   .compare = request->token};
    options.given = ITEM_DELTA | (request->row->operation == OPERATION_DECR ? ITEM_DECREMENT : 0u) |
                    (options.vivify != NEVER_CREATE ? ITEM_VIVIFY | ITEM_INITIAL : 0u) |
                    (request->token != 0 ? ITEM_COMPARE : 0u);
    translator_set_options(self, &options);
    translator_send_item(self, &request->pending, ITEM_COMMAND_INCR, request->key);
}

static void flush(struct translator *self, struct binary_request *request)
{
    translator_send_flush(self, request->pending.head,
                          request->extras.size > 0 ? read_be32(request->extras, 0) : 0);
}

static void stats(struct translator *self, struct binary_request *request)
{
    if (!translator_send_stats(self, request->pending.head, request->key)) {
        translator_answer(self, failing(request, STATUS_NOT_FOUND), "Not found");
    }
}

static void config(struct translator *self, struct binary_request *request)
{
    if (!translator_send_config(self, request->pending.head, request->key)) {
        translator_answer(self, failing(request, STATUS_NOT_FOUND), "Not found");
    }
}

static void answer(struct translator *self, struct binary_request *request)
{
    const uint8_t opcode = request->pending.head.opcode;
    translator_answer(self, request->pending.head,
                      opcode == OPCODE_VERSION     ? MEMCACHED_VERSION
                      : opcode == OPCODE_SASL_LIST ? "PLAIN"
                                                   : "");
}

static void quit(struct translator *self, struct binary_request *request)
{
    translator_quit(self, request->pending.head, "");
}

/* SASL PLAIN (RFC 4616) is an identity, which is ignored, the user, and the password. Zero bytes
 * separate them. It has no further step. */
static void log_in(struct translator *self, struct binary_request *request)
{
    const char *end = request->value.data + request->value.size;
    const char *first = memchr(request->value.data, 0, request->value.size);
    const char *second = first == NULL ? NULL : memchr(first + 1, 0, (size_t)(end - first - 1));
    if (second == NULL || request->pending.head.opcode != OPCODE_SASL_AUTH ||
        !bytes_equal(request->key, BYTES_LITERAL("PLAIN"))) {
        translator_answer(self, failing(request, STATUS_AUTH_ERROR), BINARY_AUTH_ERROR);
        return;
    }
    translator_send_login(self, request->pending.head,
                          (struct bytes){first + 1, (size_t)(second - first - 1)},
                          (struct bytes){second + 1, (size_t)(end - second - 1)});
}

/* ---- requests ---- */

#define QUIET TRAIT_QUIET
#define VALUE TRAIT_VALUE

static const struct opcode_row rows[OPCODE_COUNT] = {
    [OPCODE_GET] = {get, OPERATION_GET, VALUE, 0, KEY_NEEDED, false, 0},
    [OPCODE_GETQ] = {get, OPERATION_GET, VALUE | QUIET, 0, KEY_NEEDED, false, 0},
    [OPCODE_GETK] = {get, OPERATION_GET, VALUE, 0, KEY_RETURNED, false, 0},
    [OPCODE_GETKQ] = {get, OPERATION_GET, VALUE | QUIET, 0, KEY_RETURNED, false, 0},
    [OPCODE_TOUCH] = {get, OPERATION_TOUCH, 0, 4, KEY_NEEDED, false, 0},
    [OPCODE_GAT] = {get, OPERATION_TOUCH, VALUE, 4, KEY_NEEDED, false, 0},
    [OPCODE_GATQ] = {get, OPERATION_TOUCH, VALUE | QUIET, 4, KEY_NEEDED, false, 0},
    [OPCODE_GATK] = {get, OPERATION_TOUCH, VALUE, 4, KEY_RETURNED, false, 0},
    [OPCODE_GATKQ] = {get, OPERATION_TOUCH, VALUE | QUIET, 4, KEY_RETURNED, false, 0},
    [OPCODE_SET] = {store, OPERATION_STORE, 0, 8, KEY_NEEDED, true, ITEM_SET},
    [OPCODE_SETQ] = {store, OPERATION_STORE, QUIET, 8, KEY_NEEDED, true, ITEM_SET},
    [OPCODE_ADD] = {store, OPERATION_STORE, 0, 8, KEY_NEEDED, true, ITEM_ADD},
    [OPCODE_ADDQ] = {store, OPERATION_STORE, QUIET, 8, KEY_NEEDED, true, ITEM_ADD},
    [OPCODE_REPLACE] = {store, OPERATION_STORE, 0, 8, KEY_NEEDED, true, ITEM_REPLACE},
    [OPCODE_REPLACEQ] = {store, OPERATION_STORE, QUIET, 8, KEY_NEEDED, true, ITEM_REPLACE},
    [OPCODE_APPEND] = {store, OPERATION_STORE, 0, 0, KEY_NEEDED, true, ITEM_APPEND},
    [OPCODE_APPENDQ] = {store, OPERATION_STORE, QUIET, 0, KEY_NEEDED, true, ITEM_APPEND},
    [OPCODE_PREPEND] = {store, OPERATION_STORE, 0, 0, KEY_NEEDED, true, ITEM_PREPEND},
    [OPCODE_PREPENDQ] = {store, OPERATION_STORE, QUIET, 0, KEY_NEEDED, true, ITEM_PREPEND},
    [OPCODE_DELETE] = {delete_key, OPERATION_DELETE, 0, 0, KEY_NEEDED, false, 0},
    [OPCODE_DELETEQ] = {delete_key, OPERATION_DELETE, QUIET, 0, KEY_NEEDED, false, 0},
    [OPCODE_INCREMENT] = {count, OPERATION_INCR, 0, 20, KEY_NEEDED, false, 0},
    [OPCODE_INCREMENTQ] = {count, OPERATION_INCR, QUIET, 20, KEY_NEEDED, false, 0},
    [OPCODE_DECREMENT] = {count, OPERATION_DECR, 0, 20, KEY_NEEDED, false, 0},
    [OPCODE_DECREMENTQ] = {count, OPERATION_DECR, QUIET, 20, KEY_NEEDED, false, 0},
    [OPCODE_FLUSH] = {flush, OPERATION_FLUSH, 0, 4, KEY_NONE, false, 0},
    [OPCODE_FLUSHQ] = {flush, OPERATION_FLUSH, QUIET, 4, KEY_NONE, false, 0},
    [OPCODE_STAT] = {stats, OPERATION_STATS, 0, 0, KEY_OPTIONAL, false, 0},
    [OPCODE_CONFIG_GET] = {config, OPERATION_CLUSTER, 0, 0, KEY_NEEDED, false, 0},
    [OPCODE_NOOP] = {answer, OPERATION_FIXED, 0, 0, KEY_NONE, false, 0},
    [OPCODE_VERSION] = {answer, OPERATION_FIXED, 0, 0, KEY_NONE, false, 0},
    [OPCODE_QUIT] = {quit, OPERATION_FIXED, 0, 0, KEY_NONE, false, 0},
    [OPCODE_QUITQ] = {quit, OPERATION_FIXED, QUIET, 0, KEY_NONE, false, 0},
    [OPCODE_SASL_LIST] = {answer, OPERATION_FIXED, 0, 0, KEY_NONE, false, 0},
    [OPCODE_SASL_AUTH] = {log_in, OPERATION_LOGIN, 0, 0, KEY_NEEDED, true, 0},
    [OPCODE_SASL_STEP] = {log_in, OPERATION_LOGIN, 0, 0, KEY_NEEDED, true, 0},
};

static bool fits_row(const struct binary_request *request)
{
    const struct opcode_row *row = request->row;
    const bool omits_delay = row->operation == OPERATION_FLUSH && request->extras.size == 0;
    return (request->extras.size == row->extras_size || omits_delay) &&
           (request->key.size > 0 ? row->key_use != KEY_NONE : row->key_use <= KEY_OPTIONAL) &&
           (row->has_value || request->value.size == 0) &&
           (row->operation != OPERATION_LOGIN || request->value.size <= LINE_SIZE_MAX);
}

size_t binary_read_request(struct translator *self, struct bytes input)
{
    struct binary_header header;
    if (input.size < sizeof(header)) {
        return 0;
    }
    memcpy(&header, input.data, sizeof(header));
    const size_t key_size = be16toh(header.key_size);
    const size_t body_size = be32toh(header.body_size);
    const size_t head_size = sizeof(header) + header.extras_size + key_size;
    struct binary_request request = {
        .row = header.opcode < OPCODE_COUNT ? &rows[header.opcode] : NULL,
        .pending = {.head = {.opcode = header.opcode, .opaque = header.opaque}},
        .extras = {NULL, header.extras_size},
        .key = {NULL, key_size},
        .value = {NULL, body_size + sizeof(header) - head_size},
        .token = be64toh(header.token)};
    const bool is_known = request.row != NULL && request.row->handle != NULL;
    if (header.magic != BINARY_REQUEST) {
        translator_refuse(self, (struct pending_head){.traits = TRAIT_QUIET}, "");
    } else if (key_size + header.extras_size > body_size) {
        translator_refuse(self, failing(&request, STATUS_UNKNOWN_COMMAND), "Unknown command");
    } else if (key_size > MEMCACHED_KEY_SIZE_MAX || (is_known && !fits_row(&request))) {
        translator_refuse(self, failing(&request, STATUS_INVALID), "Invalid arguments");
    } else if (!is_known) {
        translator_answer(self, failing(&request, STATUS_UNKNOWN_COMMAND), "Unknown command");
        translator_skip(self, body_size);
    } else {
        const bool is_login = request.row->operation == OPERATION_LOGIN;
        const size_t needed = head_size + (is_login ? request.value.size : 0);
        if (input.size < needed) {
            return 0;
        }
        request.extras.data = input.data + sizeof(header);
        request.key.data = request.extras.data + request.extras.size;
        request.value.data = input.data + head_size;
        request.pending.head.operation = request.row->operation;
        request.pending.head.traits = request.row->traits;
        request.pending.key =
            request.row->key_use == KEY_RETURNED ? request.key : BYTES_LITERAL("");
        request.row->handle(self, &request);
        return needed;
    }
    return sizeof(header);
}
