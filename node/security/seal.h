/*
 * The bytes of a sealed datagram: AES-256-GCM, under a key for the sending process (struct
 * seal_run). Pure; any thread. Source: docs/internals/protocol.md, "Sealed datagrams".
 *
 *      "TORS" | u8 kind | sender's run | u64 counter | ciphertext | tag
 *
 * The tag also covers the receiver's run, which is not sent.
 */
#ifndef TORC_NODE_SECURITY_SEAL_H
#define TORC_NODE_SECURITY_SEAL_H

#include "base/limits.h"
#include "node/security/secret.h"

#define SEAL_MAGIC "TORS"
#define SEAL_OVERHEAD 45
#define SEAL_PLAIN_SIZE_MAX (GOSSIP_DATAGRAM_SIZE_MAX - SEAL_OVERHEAD)

enum seal_kind { SEAL_DATA = 1, SEAL_HELLO = 2, SEAL_WELCOME = 3 };

/* Random. It names one process with one set of secrets. */
struct seal_run {
    uint8_t bytes[16];
};

struct seal_header {
    enum seal_kind kind;
    struct seal_run sender;
    struct seal_run receiver; /* all zero in a hello */
    uint64_t counter;         /* the nonce: a run uses each value once */
};

/* Writes plain.size + SEAL_OVERHEAD bytes. False: no memory. */
bool seal_encrypt(const struct secret *secret, const struct seal_header *header, struct bytes plain,
                  char out[GOSSIP_DATAGRAM_SIZE_MAX]) TORC_MUST_USE;
bool seal_has_magic(struct bytes datagram);
/* Sets all but the receiver, and authenticates nothing. False: the datagram is malformed. */
bool seal_read_header(struct seal_header *out, struct bytes datagram) TORC_MUST_USE;
/* After seal_read_header. Writes datagram.size - SEAL_OVERHEAD bytes. False: not authentic. */
bool seal_decrypt(const struct secret *secret, const struct seal_header *header,
                  struct bytes datagram, char out[SEAL_PLAIN_SIZE_MAX]) TORC_MUST_USE;

#endif
