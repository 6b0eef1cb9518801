/* memcached's binary protocol. Only for the files of this folder. */
#ifndef TORC_NODE_MEMCACHED_BINARY_PROTOCOL_H
#define TORC_NODE_MEMCACHED_BINARY_PROTOCOL_H

#include "node/memcached/reply.h"
#include "node/memcached/translator.h"

#include <assert.h>

#define BINARY_REQUEST 0x80
#define BINARY_RESPONSE 0x81

/* Numbers are big-endian. The body follows: extras, key and value. */
struct binary_header {
    uint8_t magic, opcode;
    uint16_t key_size;
    uint8_t extras_size, data_type;
    uint16_t status;
    uint32_t body_size;
    uint32_t opaque;
    uint64_t token;
};
static_assert(sizeof(struct binary_header) == 24, "it has no padding");

enum binary_opcode {
    OPCODE_GET = 0x00,
    OPCODE_SET = 0x01,
    OPCODE_ADD = 0x02,
    OPCODE_REPLACE = 0x03,
    OPCODE_DELETE = 0x04,
    OPCODE_INCREMENT = 0x05,
    OPCODE_DECREMENT = 0x06,
    OPCODE_QUIT = 0x07,
    OPCODE_FLUSH = 0x08,
    OPCODE_GETQ = 0x09,
    OPCODE_NOOP = 0x0a,
    OPCODE_VERSION = 0x0b,
    OPCODE_GETK = 0x0c,
    OPCODE_GETKQ = 0x0d,
    OPCODE_APPEND = 0x0e,
    OPCODE_PREPEND = 0x0f,
    OPCODE_STAT = 0x10,
    OPCODE_SETQ = 0x11,
    OPCODE_ADDQ = 0x12,
    OPCODE_REPLACEQ = 0x13,
    OPCODE_DELETEQ = 0x14,
    OPCODE_INCREMENTQ = 0x15,
    OPCODE_DECREMENTQ = 0x16,
    OPCODE_QUITQ = 0x17,
    OPCODE_FLUSHQ = 0x18,
    OPCODE_APPENDQ = 0x19,
    OPCODE_PREPENDQ = 0x1a,
    OPCODE_TOUCH = 0x1c,
    OPCODE_GAT = 0x1d,
    OPCODE_GATQ = 0x1e,
    OPCODE_SASL_LIST = 0x20,
    OPCODE_SASL_AUTH = 0x21,
    OPCODE_SASL_STEP = 0x22,
    OPCODE_GATK = 0x23,
    OPCODE_GATKQ = 0x24,
    OPCODE_CONFIG_GET = 0x60, /* of ElastiCache */
    OPCODE_COUNT
};

enum binary_status {
    STATUS_OK = 0x00,
    STATUS_NOT_FOUND = 0x01,
    STATUS_EXISTS = 0x02,
    STATUS_TOO_LARGE = 0x03,
    STATUS_INVALID = 0x04,
    STATUS_NOT_STORED = 0x05,
    STATUS_NOT_NUMBER = 0x06,
    STATUS_AUTH_ERROR = 0x20,
    STATUS_UNKNOWN_COMMAND = 0x81,
    STATUS_NO_MEMORY = 0x82,
    STATUS_INTERNAL_ERROR = 0x84,
    STATUS_TEMPORARY_FAILURE = 0x86,
};

#define BINARY_AUTH_ERROR "Auth failure."

/* As text_read_request and text_write_reply in text_protocol.h. */
size_t binary_read_request(struct translator *self, struct bytes input);
bool binary_write_reply(struct translator *self, const struct pending *pending,
                        const struct node_reply *reply);

#endif
