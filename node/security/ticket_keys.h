/*
 * The keys that encrypt TLS session tickets. A stolen key would expose the recorded TLS 1.2
 * sessions of its tickets. So a key encrypts for one hour, decrypts for one more, and is then
 * erased. Any thread.
 */
#ifndef TORC_NODE_SECURITY_TICKET_KEYS_H
#define TORC_NODE_SECURITY_TICKET_KEYS_H

#include <openssl/types.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct ticket_key {
    bool exists;
    uint8_t name[16], cipher[32], mac[32];
};

struct ticket_keys {
    pthread_mutex_t lock;
    /* `current` is generated for the first ticket that needs it. */
    struct ticket_key current, previous;
    uint64_t hour; /* of `current`, since 1970 */
};

void ticket_keys_init(struct ticket_keys *keys);
void ticket_keys_deinit(struct ticket_keys *keys);
/* Makes the context use these keys, which must outlive its handshakes. */
void ticket_keys_attach(struct ticket_keys *keys, SSL_CTX *context);
/* Call it every few seconds, with the wall clock, which also advances while the machine is
 * suspended. */
void ticket_keys_rotate(struct ticket_keys *keys, uint64_t now_ms);
/* Voids all tickets. */
void ticket_keys_erase(struct ticket_keys *keys);

#endif
