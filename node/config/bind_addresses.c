#include "node/config/bind_addresses.h"

#include "base/error.h"
#include "base/log.h"
#include "node/config/config.h"
#include "node/config/config_checks.h"
#include "node/config/config_options.h"
#include "node/os/net.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define HOST_SIZE (IP_TEXT_SIZE_MAX + 1)
#define WHY_SIZE 128

/* ---- the list ---- */

bool bind_next_word(struct bytes *list, struct bind_word *out)
{
    struct bytes word = config_next_word(list);
    if (word.size == 0) {
        return false;
    }
    if (word.size > 2 && strchr("\"'", word.data[0]) != NULL &&
        word.data[word.size - 1] == word.data[0]) {
        word = (struct bytes){word.data + 1, word.size - 2};
    }
    out->is_optional = word.size > 1 && word.data[0] == '-';
    word = bytes_after(word, out->is_optional);
    word = config_without_brackets(word);
    word = bytes_equal(word, BYTES_LITERAL("*"))     ? BYTES_LITERAL(BIND_ALL_IPV4)
           : bytes_equal(word, BYTES_LITERAL("::*")) ? BYTES_LITERAL(BIND_ALL_ADDRESSES)
                                                     : word;
    snprintf(out->host, sizeof(out->host), "%.*s", (int)word.size, word.data);
    return true;
}

/* The resolver would read "10.1" as 10.0.0.1, and "0" as all addresses. */
static bool is_address_or_name(const char *host)
{
    const bool looks_numeric = host[strspn(host, "0123456789.-")] == '\0';
    return looks_numeric ? config_check_address(bytes_of(host))
                         : config_check_announce(bytes_of(host));
}

bool bind_check(struct bytes list)
{
    struct bind_word first;
    return bind_next_word(&list, &first) && is_address_or_name(first.host);
}

/* ---- the addresses ---- */

bool bind_host_is_loopback(const char *host)
{
    struct gossip_address address;
    return net_parse_address(host, 0, &address) == TORC_OK && net_is_loopback(&address);
}

const char *bind_addresses_outside(const struct bind_addresses *addresses)
{
    for (size_t i = 0; i < addresses->count; i++) {
        if (!bind_host_is_loopback(addresses->hosts[i])) {
            return addresses->hosts[i];
        }
    }
    return NULL;
}

bool bind_host_is_wildcard(const char *host)
{
    return strcmp(host, BIND_ALL_IPV4) == 0 || strcmp(host, BIND_ALL_ADDRESSES) == 0;
}

bool bind_host_includes(const char *host, const char *other)
{
    const char *wildcard = strchr(other, ':') == NULL ? BIND_ALL_IPV4 : NET_ALL_IPV6;
    return strcmp(host, other) == 0 || strcmp(host, wildcard) == 0 ||
           strcmp(host, BIND_ALL_ADDRESSES) == 0;
}

/* The kernel refuses a second socket on a port if the addresses overlap. */
static void add_host(struct bind_addresses *addresses, const char *host)
{
    size_t kept = 0;
    for (size_t i = 0; i < addresses->count; i++) {
        if (bind_host_includes(addresses->hosts[i], host)) {
            return;
        }
        if (!bind_host_includes(host, addresses->hosts[i])) {
            memmove(addresses->hosts[kept++], addresses->hosts[i], HOST_SIZE);
        }
    }
    assert(kept < BIND_ADDRESSES_MAX);
    snprintf(addresses->hosts[kept], HOST_SIZE, "%s", host);
    addresses->count = kept + 1;
}

/* False after writing which port is taken. */
static bool has_free_ports(const struct config *config, const char *host, char why[WHY_SIZE])
{
    const uint16_t ports[] = {config->port,
                              config->direct_port,
                              config->http_port,
                              config->tls_port,
                              config->tls_direct_port,
                              config->sentinel_port,
                              config->replica_port,
                              config->tls_replica_port,
                              config->memcached_port,
                              config->tls_memcached_port};
    for (size_t i = 0; i < sizeof(ports) / sizeof(ports[0]); i++) {
        if (ports[i] != 0 && net_probe_free(host, ports[i]) != TORC_OK) {
            snprintf(why, WHY_SIZE, "port %u: %s", ports[i], strerror(errno));
            return false;
        }
    }
    return true;
}

/* False after writing why the word names no address of this machine. */
static bool find_address(const char *word, char address[HOST_SIZE], char why[WHY_SIZE])
{
    const int result =
        is_address_or_name(word) ? net_find_own(word, address, HOST_SIZE) : TORC_EINVAL;
    snprintf(why, WHY_SIZE, "%s",
             result == TORC_EINVAL     ? "it is neither an address nor a name"
             : result == TORC_ERESOLVE ? "the name is not known"
                                       : "this machine has no such address");
    return result == TORC_OK;
}

void bind_addresses_report(const struct bind_addresses *addresses, const struct config *config,
                           const struct log *log)
{
    struct bytes rest = bytes_of(config->bind);
    (void)config_next_word(&rest);
    if (config_next_word(&rest).size == 0) {
        return;
    }
    char list[BIND_ADDRESSES_MAX * (HOST_SIZE + 1)] = "";
    for (size_t i = 0, used = 0; i < addresses->count; i++) {
        used += (size_t)snprintf(list + used, sizeof(list) - used, " %s", addresses->hosts[i]);
    }
    log_info(log, "listening for clients at%s, and for other nodes at %s", list, addresses->main);
    const char *outside = bind_addresses_outside(addresses);
    if (outside != NULL && bind_host_is_loopback(addresses->main)) {
        log_warning(log,
                    "other nodes and redirected clients use %s, which only this machine reaches. "
                    "If they run elsewhere, put %s first in --bind",
                    addresses->main, outside);
    }
}

/* Adds the address of the word at that index. False after writing why it cannot be used. */
static bool add_word(struct bind_addresses *out, const struct config *config,
                     const struct bind_word *word, size_t index, char why[WHY_SIZE])
{
    char address[HOST_SIZE];
    if (index >= BIND_ADDRESSES_MAX) {
        snprintf(why, WHY_SIZE, "a node has at most %d addresses", BIND_ADDRESSES_MAX);
        return false;
    }
    if (!find_address(word->host, address, why)) {
        return false;
    }
    /* As the first address, "::" serves IPv4 too. Later it is IPv6 only, as in Redis. */
    const char *host =
        index > 0 && strcmp(address, BIND_ALL_ADDRESSES) == 0 ? NET_ALL_IPV6 : address;
    if (index > 0 && config->bind_is_lenient && !has_free_ports(config, host, why)) {
        return false;
    }
    const bool is_announced =
        strcmp(config->announce, word->host) == 0 || strcmp(config->announce, address) == 0;
    if (out->count == 0 || (is_announced && !bind_host_includes(out->main, address))) {
        memcpy(out->main, address, sizeof(out->main));
    }
    add_host(out, host);
    return true;
}

int bind_addresses_find(struct bind_addresses *out, const struct config *config,
                        const struct log *log)
{
    *out = (struct bind_addresses){0};
    struct bytes rest = bytes_of(config->bind);
    struct bind_word word;
    for (size_t index = 0; bind_next_word(&rest, &word); index++) {
        char why[WHY_SIZE];
        if (add_word(out, config, &word, index, why)) {
            continue;
        }
        if (!word.is_optional && !(index > 0 && config->bind_is_lenient)) {
            log_error(log, "cannot listen on %s (--bind): %s", word.host, why);
            return TORC_EIO;
        }
        log_write(log, word.is_optional ? LOG_INFO : LOG_WARNING,
                  "cannot listen on %s (--bind): %s; going on without it", word.host, why);
    }
    if (out->count == 0) {
        log_error(log, "cannot listen on any address of --bind");
        return TORC_EIO;
    }
    return TORC_OK;
}
