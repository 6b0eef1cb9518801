#include "client/ring/setup/machine.h"

#include "base/text.h"

#include <arpa/inet.h>
#include <ctype.h>

#define NAME_SIZE_MAX 253 /* RFC 1035, 2.3.4 */
#define LABEL_SIZE_MAX 63
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-."
#define PORT_MIN 1024 /* the service has no right to lower ports */
#define PORT_MAX (UINT16_MAX - MACHINE_BUS_PORT_OFFSET)

#define BAD_NAME "no certificate can hold this name: "
#define NOT_ONE_MACHINE "this is not the address of one machine"

uint16_t machine_default_sentinel_port(const struct machine *machine)
{
    if (machine->address.port == MACHINE_DEFAULT_PORT) {
        return MACHINE_USUAL_SENTINEL_PORT;
    }
    return (uint16_t)(machine->address.port + MACHINE_SENTINEL_PORT_OFFSET);
}

static const char *read_port(struct machine *machine, struct bytes text)
{
    uint64_t port = 0;
    if (!text_parse_digits(text, &port) || port < PORT_MIN || port > PORT_MAX) {
        return "the port must be a number from 1024 to 55535";
    }
    machine->address.port = (uint16_t)port;
    machine->has_port = true;
    return NULL;
}

/* RFC 5280, 4.2.1.6: a certificate holds only names in the syntax of RFC 1123. */
static const char *check_name(const char *name)
{
    struct bytes rest = bytes_of(name);
    struct bytes label = rest;
    if (strspn(name, NAME_CHARACTERS) < rest.size) {
        return BAD_NAME "it may have only ASCII letters, digits, '-' and '.'";
    }
    if (name[rest.size - 1] == '.') {
        return BAD_NAME "it ends with a dot";
    }
    while (rest.size > 0) {
        label = text_take_until(&rest, '.');
        if (label.size == 0 || label.size > LABEL_SIZE_MAX) {
            return BAD_NAME "each part between dots needs 1 to 63 characters";
        }
        if (label.data[0] == '-' || label.data[label.size - 1] == '-') {
            return BAD_NAME "a part of it begins or ends with '-'";
        }
    }
    /* Such as 10.0.0.256; or 0x7f000001, which resolvers take for an address. */
    struct in_addr address;
    (void)text_take_digits(&label);
    if (label.size == 0 || inet_aton(name, &address) != 0) {
        return "an IPv4 address is four numbers from 0 to 255, without leading zeros";
    }
    return NULL;
}

static const char *read_ipv6(struct machine *machine)
{
    char *host = machine->address.host;
    struct in6_addr address;
    if (inet_pton(AF_INET6, host, &address) != 1) {
        return "this is not HOST, HOST:PORT, an IPv6 address or [IPV6]:PORT";
    }
    if (IN6_IS_ADDR_V4MAPPED(&address)) {
        return "write an IPv4 address without ::ffff:";
    }
    if (IN6_IS_ADDR_UNSPECIFIED(&address) || IN6_IS_ADDR_MULTICAST(&address) ||
        IN6_IS_ADDR_LINKLOCAL(&address)) {
        return NOT_ONE_MACHINE;
    }
    (void)inet_ntop(AF_INET6, &address, host, sizeof(machine->address.host));
    machine->kind = HOST_IPV6;
    machine->is_loopback = IN6_IS_ADDR_LOOPBACK(&address);
    return NULL;
}

static const char *read_host(struct machine *machine, struct bytes text)
{
    char *host = machine->address.host;
    if (text.size == 0 || text.size > NAME_SIZE_MAX) {
        return BAD_NAME "it needs 1 to 253 characters";
    }
    for (size_t i = 0; i < text.size; i++) {
        host[i] = (char)tolower((unsigned char)text.data[i]);
    }
    if (strchr(host, ':') != NULL) {
        return read_ipv6(machine);
    }
    struct in_addr address;
    if (inet_pton(AF_INET, host, &address) != 1) {
        machine->kind = HOST_NAME;
        machine->is_loopback = strcmp(host, "localhost") == 0;
        return check_name(host);
    }
    const in_addr_t number = ntohl(address.s_addr);
    if (number == INADDR_ANY || number == INADDR_BROADCAST || IN_MULTICAST(number)) {
        return NOT_ONE_MACHINE;
    }
    machine->kind = HOST_IPV4;
    machine->is_loopback = number >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    return NULL;
}

/* NULL without a port. The colons of an IPv6 address without brackets begin none. */
static const char *find_colon_of_port(const char *text)
{
    const char *colon = strrchr(text, ':');
    return colon != NULL && (colon == strchr(text, ':') || colon[-1] == ']') ? colon : NULL;
}

const char *machine_parse(struct machine *out, const char *text)
{
    *out = (struct machine){.address.port = MACHINE_DEFAULT_PORT};
    if (strpbrk(text, ",/@") != NULL) {
        return "give each machine as an argument of its own, HOST or HOST:PORT";
    }
    struct bytes host = bytes_of(text);
    const char *colon = find_colon_of_port(text);
    if (colon != NULL) {
        const char *wrong = read_port(out, bytes_of(colon + 1));
        if (wrong != NULL) {
            return wrong;
        }
        host.size = (size_t)(colon - text);
    }
    if (host.size >= 2 && host.data[0] == '[' && host.data[host.size - 1] == ']') {
        host = (struct bytes){host.data + 1, host.size - 2};
    }
    return read_host(out, host);
}

const char *machine_parse_host(struct machine *out, const char *text)
{
    if (strpbrk(text, ",/@") != NULL || find_colon_of_port(text) != NULL) {
        return "give one host name, without a port; repeat the option for more";
    }
    return machine_parse(out, text);
}

static struct bytes without_quotes(struct bytes value)
{
    const bool is_quoted = value.size >= 2 && (value.data[0] == '"' || value.data[0] == '\'') &&
                           value.data[value.size - 1] == value.data[0];
    return is_quoted ? (struct bytes){value.data + 1, value.size - 2} : value;
}

/* Finds the last line of this option, as the node does. The value's data is NULL without one. */
static struct bytes find_value(struct bytes text, const char *option)
{
    struct bytes value = {NULL, 0};
    while (text.size > 0) {
        struct bytes line = text_trim(text_take_line(&text));
        if (text_take_prefix(&line, option) && line.size > 0 && text_is_space(line.data[0])) {
            value = without_quotes(text_trim(text_take_until(&line, '#')));
        }
    }
    return value;
}

static bool read_sentinel_port(struct machine *machine, struct bytes value)
{
    uint64_t port = 0;
    if (!text_parse_digits(value, &port) || port > UINT16_MAX) {
        return false;
    }
    machine->sentinel_port = (uint16_t)port;
    return true;
}

const char *machine_read_config(struct machine *machine, struct bytes text)
{
    const struct bytes memory = find_value(text, "memory");
    if (memory.data != NULL && !text_parse_size(memory, &machine->memory_bytes)) {
        return "its line 'memory' needs a plain size, such as 4gb";
    }
    if (read_port(machine, find_value(text, "tls-port")) != NULL) {
        return "it needs a line 'tls-port', with a number from 1024 to 55535";
    }
    const struct bytes sentinel_port = find_value(text, "sentinel-port");
    if (sentinel_port.data != NULL && !read_sentinel_port(machine, sentinel_port)) {
        return "its line 'sentinel-port' needs a number up to 65535";
    }
    machine->hides_cluster = bytes_equal_nocase(find_value(text, "cluster-commands"), "no");
    return NULL;
}

bool machine_read_announced(struct machine *out, struct bytes text)
{
    const struct bytes value = find_value(text, "announce");
    char word[ENDPOINT_TEXT_SIZE];
    if (value.size == 0 || value.size >= sizeof(word)) {
        return false;
    }
    memcpy(word, value.data, value.size);
    word[value.size] = '\0';
    return machine_parse(out, word) == NULL;
}
