/*
 * Validators for options whose values are names or addresses. An option's row in the table
 * (config_options.h) names one as its `check`. Pure.
 */
#ifndef TORC_NODE_CONFIG_CONFIG_CHECKS_H
#define TORC_NODE_CONFIG_CONFIG_CHECKS_H

#include "base/bytes.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

/* An IPv4 or IPv6 address. */
bool config_check_address(struct bytes text);
/* The same, or an empty text. */
bool config_check_optional_address(struct bytes text);
/* The address in "[ADDRESS]", as URLs write IPv6; any other text as it is. */
struct bytes config_without_brackets(struct bytes text);
/* A host name or an address. An empty text is allowed: the node then finds its address itself. */
bool config_check_announce(struct bytes text);
/* Printable ASCII without spaces. */
bool config_check_word(struct bytes text);
/* The permissions of a file, in octal up to 777. */
bool config_check_mode(struct bytes text);
/* Any number of HOST:PORT, with commas between them. */
bool config_check_join(struct bytes text);
/* Any number of hosts, with commas between them; or "*". */
bool config_check_http_hosts(struct bytes text);
/* Up to CONFIG_PREFIXES_MAX different words, with commas between them. */
bool config_check_prefixes(struct bytes text);

struct config_seed {
    char host[HOST_SIZE_MAX + 1]; /* without brackets */
    uint16_t port;
};

/* Takes the next entry from a list that config_check_join has accepted. False at its end. */
bool config_next_seed(struct bytes *list, struct config_seed *out);

#endif
