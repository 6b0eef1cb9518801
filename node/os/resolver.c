#include "node/os/resolver.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/os/clock.h"
#include "node/os/net.h"

#include <assert.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

/* Concurrent lookups. There are enough that names which time out do not delay the others. */
#define THREADS_MAX 32
#define NAMES_MAX (2 * (size_t)NODES_MAX)
#define FRESH_MS 5000 /* an address is not looked up again before */
#define RETRY_MS 1000 /* nor a name that was not found */
#define AWAIT_PAUSE_NS 1000000

enum name_state { NAME_IDLE, NAME_WANTED, NAME_LOOKED_UP };

struct name {
    char host[HOST_SIZE_MAX + 1];
    enum name_state state;
    int result;                    /* TORC_EAGAIN until the first answer */
    struct address_list addresses; /* without ports */
    uint64_t asked_ms;             /* when the last lookup was wanted */
};

struct resolver {
    struct resolver_options options; /* constant */

    pthread_mutex_t lock; /* guards all that follows */
    struct name **names;
    size_t count;
    unsigned threads;
    bool closed; /* the last thread frees the resolver */
};

static void lookup_host(const char *host, bool ipv4_only, struct address_list *out)
{
    const struct addrinfo hints = {.ai_family = ipv4_only ? AF_INET : AF_UNSPEC,
                                   .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    if (getaddrinfo(host, NULL, &hints, &found) != 0) {
        return;
    }
    for (struct addrinfo *at = found; at != NULL && out->count < RESOLVER_ADDRESSES_MAX;
         at = at->ai_next) {
        struct sockaddr_storage storage = {0};
        memcpy(&storage, at->ai_addr, at->ai_addrlen);
        out->count += net_from_sockaddr(&storage, &out->items[out->count]);
    }
    freeaddrinfo(found);
}

struct resolver *resolver_create(const struct resolver_options *options)
{
    struct resolver *resolver = calloc(1, sizeof(*resolver));
    if (resolver != NULL) {
        resolver->options = *options;
        if (options->lookup == NULL) {
            resolver->options.lookup = lookup_host;
        }
        pthread_mutex_init(&resolver->lock, NULL);
    }
    return resolver;
}

static void free_resolver(struct resolver *resolver)
{
    for (size_t i = 0; i < resolver->count; i++) {
        free(resolver->names[i]);
    }
    free(resolver->names);
    pthread_mutex_destroy(&resolver->lock);
    free(resolver);
}

void resolver_destroy(struct resolver *resolver)
{
    if (resolver == NULL) {
        return;
    }
    pthread_mutex_lock(&resolver->lock);
    resolver->closed = true;
    bool last = resolver->threads == 0;
    pthread_mutex_unlock(&resolver->lock);
    if (last) {
        free_resolver(resolver);
    }
}

static struct name *next_wanted(const struct resolver *resolver)
{
    struct name *next = NULL;
    for (size_t i = 0; i < resolver->count; i++) {
        struct name *name = resolver->names[i];
        if (name->state == NAME_WANTED && (next == NULL || name->asked_ms < next->asked_ms)) {
            next = name;
        }
    }
    return next;
}

/* Looks up what is wanted, then ends. */
static void *run(void *context)
{
    struct resolver *resolver = context;
    pthread_mutex_lock(&resolver->lock);
    struct name *name = next_wanted(resolver);
    while (name != NULL && !resolver->closed) {
        char host[HOST_SIZE_MAX + 1];
        struct address_list addresses = {.count = 0};
        memcpy(host, name->host, sizeof(host));
        name->state = NAME_LOOKED_UP; /* keeps it in place */
        pthread_mutex_unlock(&resolver->lock);
        resolver->options.lookup(host, resolver->options.ipv4_only, &addresses);
        pthread_mutex_lock(&resolver->lock);
        name->state = NAME_IDLE;
        name->result = addresses.count > 0 ? TORC_OK : TORC_ERESOLVE;
        name->addresses = addresses;
        if (!resolver->closed && resolver->options.answered != NULL) {
            resolver->options.answered(resolver->options.context);
        }
        name = next_wanted(resolver);
    }
    resolver->threads--;
    bool last = resolver->closed && resolver->threads == 0;
    pthread_mutex_unlock(&resolver->lock);
    if (last) {
        free_resolver(resolver);
    }
    return NULL;
}

static void start_thread_locked(struct resolver *resolver)
{
    pthread_t thread;
    if (resolver->threads < THREADS_MAX && pthread_create(&thread, NULL, run, resolver) == 0) {
        pthread_detach(thread);
        resolver->threads++;
    } /* else another thread takes the name, or the next call tries again */
}

/* Makes room for one more name: a new place, or that of the name that was not wanted for longest.
 */
static struct name *new_name_locked(struct resolver *resolver)
{
    if (resolver->count == NAMES_MAX) {
        struct name *oldest = NULL;
        for (size_t i = 0; i < resolver->count; i++) {
            struct name *name = resolver->names[i];
            if (name->state == NAME_IDLE && (oldest == NULL || name->asked_ms < oldest->asked_ms)) {
                oldest = name;
            }
        }
        return oldest;
    }
    struct name **names = realloc(resolver->names, (resolver->count + 1) * sizeof(struct name *));
    if (names == NULL) {
        return NULL;
    }
    resolver->names = names;
    struct name *name = calloc(1, sizeof(*name));
    if (name != NULL) {
        names[resolver->count++] = name;
    }
    return name;
}

static struct name *find_name_locked(const struct resolver *resolver, const char *host)
{
    for (size_t i = 0; i < resolver->count; i++) {
        if (strcmp(resolver->names[i]->host, host) == 0) {
            return resolver->names[i];
        }
    }
    return NULL;
}

static struct name *get_name_locked(struct resolver *resolver, const char *host)
{
    struct name *name = find_name_locked(resolver, host);
    if (name == NULL && (name = new_name_locked(resolver)) != NULL) {
        *name = (struct name){.result = TORC_EAGAIN};
        memcpy(name->host, host, strlen(host) + 1);
    }
    return name;
}

int resolver_find_all(struct resolver *resolver, const char *host, uint16_t port, uint64_t now_ms,
                      struct address_list *out)
{
    assert(strlen(host) <= HOST_SIZE_MAX);
    if (net_parse_address(host, port, &out->items[0]) == TORC_OK) {
        out->count = 1;
        return TORC_OK;
    }
    int result = TORC_EAGAIN;
    pthread_mutex_lock(&resolver->lock);
    struct name *name = get_name_locked(resolver, host);
    if (name != NULL) {
        uint64_t pause_ms = name->result == TORC_OK ? FRESH_MS : RETRY_MS;
        bool due = name->result == TORC_EAGAIN || name->asked_ms + pause_ms <= now_ms;
        if (name->state == NAME_IDLE && due) {
            name->state = NAME_WANTED;
            name->asked_ms = now_ms;
            start_thread_locked(resolver);
        } else if (resolver->threads == 0) {
            start_thread_locked(resolver); /* that did not succeed before */
        }
        result = name->result;
        if (result == TORC_OK) {
            *out = name->addresses;
            for (size_t i = 0; i < out->count; i++) {
                out->items[i].port = port;
            }
        }
    }
    pthread_mutex_unlock(&resolver->lock);
    return result;
}

int resolver_find(struct resolver *resolver, const char *host, uint16_t port, uint64_t now_ms,
                  struct gossip_address *out)
{
    struct address_list addresses;
    const int result = resolver_find_all(resolver, host, port, now_ms, &addresses);
    if (result == TORC_OK) {
        *out = addresses.items[0];
    }
    return result;
}

void resolver_reject(struct resolver *resolver, const char *host)
{
    pthread_mutex_lock(&resolver->lock);
    struct name *name = find_name_locked(resolver, host);
    if (name != NULL && name->state == NAME_IDLE) { /* else a newer answer is on its way */
        name->result = TORC_ERESOLVE;
    }
    pthread_mutex_unlock(&resolver->lock);
}

int resolver_await(const char *host, uint16_t port, uint64_t until_ms, struct address_list *out)
{
    struct resolver *resolver = resolver_create(&(struct resolver_options){0});
    if (resolver == NULL) {
        return TORC_EAGAIN;
    }
    /* The thread of the lookup inherits the mask. It may outlast this call, and must not take the
     * signals that the node waits for later. */
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    int result = resolver_find_all(resolver, host, port, 0, out);
    while (result == TORC_EAGAIN && clock_monotonic_ms() < until_ms) {
        nanosleep(&(struct timespec){.tv_nsec = AWAIT_PAUSE_NS}, NULL);
        result = resolver_find_all(resolver, host, port, 0, out);
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    resolver_destroy(resolver);
    return result;
}
