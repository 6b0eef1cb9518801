#include "node/config/config_checks.h"

#include "base/text.h"
#include "node/config/config.h"
#include "node/resp/number.h"
#include "node/store/types/json/json_character.h"

#include <arpa/inet.h>
#include <assert.h>
#include <stdio.h>
#include <string.h>

static bool is_letter_or_digit(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

bool config_check_address(struct bytes text)
{
    char copy[INET6_ADDRSTRLEN];
    struct in6_addr address;
    if (text.size >= sizeof(copy)) {
        return false;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    return inet_pton(AF_INET, copy, &address) == 1 || inet_pton(AF_INET6, copy, &address) == 1;
}

struct bytes config_without_brackets(struct bytes text)
{
    if (text.size < 2 || text.data[0] != '[' || text.data[text.size - 1] != ']') {
        return text;
    }
    const struct bytes inside = {text.data + 1, text.size - 2};
    return config_check_address(inside) ? inside : text;
}

static bool check_host(struct bytes text)
{
    if (text.size == 0 || text.size > HOST_SIZE_MAX) {
        return false;
    }
    if (memchr(text.data, ':', text.size) != NULL) {
        return config_check_address(text);
    }
    for (size_t i = 0; i < text.size; i++) {
        if (!is_letter_or_digit(text.data[i]) && strchr("-._", text.data[i]) == NULL) {
            return false;
        }
    }
    return true;
}

bool config_check_announce(struct bytes text)
{
    return text.size == 0 || check_host(text);
}

bool config_check_optional_address(struct bytes text)
{
    return text.size == 0 || config_check_address(text);
}

bool config_check_word(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] <= ' ' || text.data[i] > '~') {
            return false;
        }
    }
    return true;
}

/* HOST:PORT; IPv6 addresses are in brackets. */
static bool check_host_port(struct bytes text)
{
    const char *colon = memrchr(text.data, ':', text.size);
    if (colon == NULL) {
        return false;
    }
    struct bytes host = {text.data, (size_t)(colon - text.data)};
    struct bytes digits = {colon + 1, text.size - host.size - 1};
    uint64_t port = 0;
    if (!parse_uint64(digits, &port) || port == 0 || port > UINT16_MAX) {
        return false;
    }
    const bool has_brackets = config_without_brackets(host).size < host.size;
    return has_brackets || (memchr(host.data, ':', host.size) == NULL && check_host(host));
}

/* Items with commas between them, or none. */
static bool check_list(struct bytes text, bool (*check_item)(struct bytes item))
{
    for (size_t start = 0, end = 0; text.size > 0 && end <= text.size; end++) {
        if (end == text.size || text.data[end] == ',') {
            if (!check_item((struct bytes){text.data + start, end - start})) {
                return false;
            }
            start = end + 1;
        }
    }
    return true;
}

bool config_check_join(struct bytes text)
{
    return check_list(text, check_host_port);
}

bool config_next_seed(struct bytes *list, struct config_seed *out)
{
    if (list->size == 0) {
        return false;
    }
    const struct bytes entry = text_take_until(list, ',');
    const char *colon = memrchr(entry.data, ':', entry.size);
    const int brackets = entry.data[0] == '[';
    snprintf(out->host, sizeof(out->host), "%.*s", (int)(colon - entry.data) - 2 * brackets,
             entry.data + brackets);
    uint64_t port = 0;
    const size_t port_size = (size_t)(entry.data + entry.size - colon) - 1;
    const bool is_number = parse_uint64((struct bytes){colon + 1, port_size}, &port);
    assert(is_number);
    out->port = (uint16_t)port;
    return true;
}

static bool check_http_host(struct bytes text)
{
    return check_host(config_without_brackets(text));
}

bool config_check_http_hosts(struct bytes text)
{
    return bytes_equal(text, BYTES_LITERAL("*")) || check_list(text, check_http_host);
}

/* Prometheus refuses all metrics if one label is not valid UTF-8. */
static bool check_prefix(struct bytes text)
{
    for (size_t at = 0; at < text.size;) {
        const size_t size = json_character_size(bytes_after(text, at));
        if (size == 0 || (size == 1 && !config_check_word((struct bytes){text.data + at, 1}))) {
            return false;
        }
        at += size;
    }
    return text.size > 0 && text.size <= CONFIG_PREFIX_SIZE_MAX;
}

bool config_check_prefixes(struct bytes text)
{
    struct bytes seen[CONFIG_PREFIXES_MAX];
    size_t count = 0;
    for (struct bytes rest = text; rest.size > 0; count++) {
        if (count == CONFIG_PREFIXES_MAX) {
            return false;
        }
        seen[count] = text_take_until(&rest, ',');
        for (size_t i = 0; i < count; i++) {
            if (bytes_equal(seen[i], seen[count])) {
                return false;
            }
        }
    }
    return check_list(text, check_prefix);
}

bool config_check_mode(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > (text.size - i > 3 ? '0' : '7')) {
            return false;
        }
    }
    return true;
}
