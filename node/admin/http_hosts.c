#include "node/admin/http_hosts.h"

#include "base/error.h"
#include "node/core/node.h"
#include "node/os/net.h"
#include "node/security/credentials.h"

#include <string.h>
#include <strings.h>
#include <unistd.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

/* Drops the port, the brackets of an IPv6 address, and a final dot. False if it is malformed. */
static bool parse_header(const char *header, char name[HOST_SIZE_MAX + 1])
{
    const bool bracketed = header[0] == '[';
    const char *start = header + bracketed;
    size_t size = strspn(start, bracketed ? "0123456789abcdefABCDEF:." : NAME_CHARACTERS);
    const char end = start[size];
    size -= size > 0 && start[size - 1] == '.';
    if (size == 0 || size > HOST_SIZE_MAX || (bracketed ? end != ']' : end != ':' && end != '\0')) {
        return false;
    }
    memcpy(name, start, size);
    name[size] = '\0';
    return true;
}

/* True if `name` is the first labels of `full`, or all of them. */
static bool abbreviates(const char *name, const char *full)
{
    const size_t size = strlen(name);
    return strncasecmp(name, full, size) == 0 && (full[size] == '\0' || full[size] == '.');
}

/* Accepts only the full name and its first label. Anybody might register another abbreviation. */
static bool is_full_or_short(const char *name, const char *full)
{
    return abbreviates(name, full) &&
           (strchr(name, '.') == NULL || strlen(full + strlen(name)) <= 1);
}

/* Kubernetes names a pod POD.SERVICE.NAMESPACE.svc.DOMAIN. Its search domains complete the pod's
 * name and the service's from any label on. */
static bool is_of_kubernetes(const char *name, const char *announce)
{
    return strstr(announce, ".svc.") != NULL &&
           (abbreviates(name, announce) || abbreviates(name, strchr(announce, '.') + 1));
}

/* RFC 6761, section 6.3. */
static bool is_localhost(const char *name)
{
    const char *dot = strrchr(name, '.');
    return strcasecmp(dot == NULL ? name : dot + 1, "localhost") == 0;
}

static bool is_listed(const char *name, const char *list)
{
    while (*list != '\0') {
        const size_t size = strcspn(list, ",");
        const size_t name_size = size - (size > 0 && list[size - 1] == '.');
        if (*list == '*' ||
            (name_size == strlen(name) && strncasecmp(name, list, name_size) == 0)) {
            return true;
        }
        list += size + (list[size] == ',');
    }
    return false;
}

bool http_host_is_own(struct node *node, const char *header, char name[HOST_SIZE_MAX + 1])
{
    name[0] = '\0';
    if (header == NULL || !parse_header(header, name)) {
        return header == NULL;
    }
    struct gossip_address address;
    char machine[HOST_SIZE_MAX + 1] = "";
    (void)gethostname(machine, sizeof(machine) - 1);
    return net_parse_address(name, 0, &address) == TORC_OK || is_localhost(name) ||
           is_full_or_short(name, node->announce) || is_full_or_short(name, machine) ||
           is_of_kubernetes(name, node->announce) || is_listed(name, node->config.http_hosts) ||
           credentials_certify(node->credentials, name);
}
