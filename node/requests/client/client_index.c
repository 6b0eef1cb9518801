#include "node/requests/client/client_index.h"

#include "base/error.h"
#include "node/requests/machine/connection.h"

#include <assert.h>
#include <stdlib.h>

#define BUCKETS_MIN 64

static struct connection **bucket_of(const struct client_index *clients, uint64_t id)
{
    return &clients->buckets[id & (clients->bucket_count - 1)];
}

int client_index_init(struct client_index *clients)
{
    *clients = (struct client_index){.bucket_count = BUCKETS_MIN};
    clients->buckets = calloc(BUCKETS_MIN, sizeof(struct connection *));
    return clients->buckets == NULL ? TORC_ENOMEM : TORC_OK;
}

void client_index_deinit(struct client_index *clients)
{
    assert(clients->count == 0);
    free(clients->buckets);
    *clients = (struct client_index){0};
}

/* Doubles the number of buckets. If there is no memory, the chains grow instead. */
static void grow(struct client_index *clients)
{
    struct client_index larger = {.bucket_count = 2 * clients->bucket_count,
                                  .count = clients->count};
    larger.buckets = calloc(larger.bucket_count, sizeof(struct connection *));
    if (larger.buckets == NULL) {
        return;
    }
    for (size_t i = 0; i < clients->bucket_count; i++) {
        while (clients->buckets[i] != NULL) {
            struct connection *connection = clients->buckets[i];
            clients->buckets[i] = connection->id_next;
            struct connection **bucket = bucket_of(&larger, connection->session.id);
            connection->id_next = *bucket;
            *bucket = connection;
        }
    }
    free(clients->buckets);
    *clients = larger;
}

void client_index_add(struct client_index *clients, struct connection *connection)
{
    if (clients->count == clients->bucket_count) {
        grow(clients);
    }
    struct connection **bucket = bucket_of(clients, connection->session.id);
    connection->id_next = *bucket;
    *bucket = connection;
    clients->count++;
}

void client_index_remove(struct client_index *clients, struct connection *connection)
{
    struct connection **at = bucket_of(clients, connection->session.id);
    while (*at != connection) {
        at = &(*at)->id_next;
    }
    *at = connection->id_next;
    clients->count--;
}

struct connection *client_index_find(const struct client_index *clients, uint64_t id)
{
    struct connection *connection = *bucket_of(clients, id);
    while (connection != NULL && connection->session.id != id) {
        connection = connection->id_next;
    }
    return connection;
}
