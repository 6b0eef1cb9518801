/*
 * Any bytes, as a secret file, as a datagram, and as the start of a bus connection, cut at any
 * place: nobody gets in. Sealed with the right secret, the same bytes arrive unchanged, once.
 */
#include "base/error.h"
#include "node/security/credentials.h"
#include "node/security/port_policy.h"
#include "node/security/tls_context.h"

#include <assert.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void drop(void *context, const struct gossip_address *to, struct bytes datagram)
{
    (void)context;
    (void)to;
    assert(seal_has_magic(datagram));
}

static void check_datagram(const struct secrets *secrets, struct bytes input)
{
    const struct gossip_address from = {.port = 1};
    struct sealer sealer = {.send = drop};
    char scratch[SEAL_PLAIN_SIZE_MAX];
    char sealed[GOSSIP_DATAGRAM_SIZE_MAX];
    struct bytes datagram = input;
    int result = sealer_start_run(&sealer, secrets, 0);
    assert(result == TORC_OK);
    sealer_send(&sealer, &from, NULL, BYTES_LITERAL("waits for a welcome"), 0);
    enum seal_verdict verdict = sealer_receive(&sealer, &from, &datagram, scratch, 0);
    assert(verdict > SEAL_GREETED);

    struct seal_header header;
    if (seal_read_header(&header, input)) {
        const struct bytes plain = {input.data + SEAL_OVERHEAD, input.size - SEAL_OVERHEAD};
        header.receiver = header.kind == SEAL_HELLO ? (struct seal_run){0} : sealer.run;
        const bool made = seal_encrypt(&secrets->items[0], &header, plain, sealed);
        assert(made);
        datagram = (struct bytes){sealed, input.size};
        verdict = sealer_receive(&sealer, &from, &datagram, scratch, 0);
        assert((verdict == SEAL_DELIVER && bytes_equal(datagram, plain)) ==
               (header.kind == SEAL_DATA));
        datagram = (struct bytes){sealed, input.size};
        verdict = sealer_receive(&sealer, &from, &datagram, scratch, 0);
        assert(verdict > SEAL_GREETED);
    }
    sealer_deinit(&sealer);
}

static void check_connection(struct credentials *credentials, struct bytes input)
{
    struct tunnel *tunnel = tunnel_create(credentials);
    int result = TORC_EAGAIN;
    for (size_t at = 0; at < input.size && result == TORC_EAGAIN;) {
        const size_t size = 1 + (uint8_t)input.data[input.size - 1 - at] % (input.size - at);
        buf_append(&tunnel->codec.wire_in, input.data + at, size);
        result = port_policy_accept(tunnel, PORT_BUS);
        at += size;
    }
    assert(result == (tunnel->failure == NULL ? TORC_EAGAIN : TORC_EPROTOCOL));
    tunnel_destroy(tunnel);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct config config = {.secret_mode = SECRET_REQUIRE};
    static struct credentials credentials = {.config = &config, .lock = PTHREAD_MUTEX_INITIALIZER};
    if (credentials.secret_context == NULL) {
        const char *error =
            secrets_parse(&credentials.sealer.secrets, BYTES_LITERAL("the secret of last year"));
        assert(error == NULL);
        credentials.secret_context = tls_context_for_secret();
    }
    const struct bytes input = {(const char *)data, size};
    struct secrets secrets;
    if (secrets_parse(&secrets, input) == NULL) {
        assert(secrets.count >= 1 && secrets.count <= SECRETS_MAX);
    }
    check_datagram(&credentials.sealer.secrets, input);
    check_connection(&credentials, input);
    return 0;
}
