/* The hosts and config files that `torc-ring init` reads. An accepted host is safe in a path and in
 * a shell, has one spelling, and fits into a URL. */
#include "base/error.h"
#include "client/ring/setup/machine.h"
#include "client/secure/url.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_accepted(const struct machine *machine)
{
    const char *host = machine->address.host;
    assert(strspn(host, "abcdefghijklmnopqrstuvwxyz0123456789.:-") == strlen(host));
    assert(strchr(".-", host[0]) == NULL);

    char address[ENDPOINT_TEXT_SIZE];
    struct machine again;
    endpoint_format(&machine->address, address);
    assert(machine_parse(&again, address) == NULL);
    assert(endpoint_compare(&again.address, &machine->address) == 0);
    assert(machine_parse(&again, host) == NULL);
    assert(strcmp(again.address.host, host) == 0);

    char url[sizeof("rediss://") + ENDPOINT_TEXT_SIZE];
    (void)snprintf(url, sizeof(url), "rediss://%s", address);
    assert(url_scheme_of(url) == URL_TLS);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = size == 0 ? strdup("") : strndup((const char *)data, size);
    assert(text != NULL);
    struct machine machine;
    if (machine_parse(&machine, text) == NULL) {
        check_accepted(&machine);
    }
    if (machine_parse_host(&machine, text) == NULL) {
        assert(!machine.has_port);
        check_accepted(&machine);
    }
    if (machine_read_config(&machine, (struct bytes){(const char *)data, size}) == NULL) {
        assert(machine.address.port + MACHINE_BUS_PORT_OFFSET <= UINT16_MAX);
    }
    if (machine_read_announced(&machine, (struct bytes){(const char *)data, size})) {
        check_accepted(&machine);
    }
    free(text);
    return 0;
}
