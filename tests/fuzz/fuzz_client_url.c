/* Lists of addresses. Any text is parsed or refused with a reason, and no login is left among the
 * hosts. Any text also comes back as the password of a URL that was made of it. */
#include "base/error.h"
#include "client/rules/endpoint.h"
#include "client/secure/url.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void parse_as_list(const char *text)
{
    struct url_list list;
    const char *reason = NULL;
    const int result = url_list_parse(&list, text, &reason);
    assert((result == TORC_OK) == (reason == NULL));
    if (result == TORC_OK) {
        const char *hosts = buf_head(&list.hosts);
        struct endpoint *endpoints = NULL;
        struct bytes wrong;
        size_t count = 0;
        assert(strpbrk(hosts, "@/") == NULL);
        assert(list.scheme != URL_NONE || strcmp(hosts, text) == 0);
        if (endpoint_list_parse(&endpoints, &count, bytes_of(hosts), &wrong) == TORC_OK) {
            free(endpoints);
        }
    }
    url_list_deinit(&list);
}

static void parse_as_password(const char *password)
{
    struct buf url = {0};
    struct url_list list;
    const char *reason = NULL;
    buf_append_text(&url, "a:1, REDISS://ann:");
    for (const char *at = password; *at != '\0'; at++) {
        const bool encoded = *at == ',' || *at == '%' || (at - password) % 3 == 0;
        buf_append_format(&url, encoded ? "%%%02x" : "%c", (unsigned char)*at);
    }
    buf_append(&url, "@[::1]/0", sizeof("@[::1]/0"));
    const int result = url_list_parse(&list, buf_head(&url), &reason);
    assert((result == TORC_OK) == (strlen(password) < LOGIN_TEXT_SIZE));
    if (result == TORC_OK) {
        assert(list.scheme == URL_TLS);
        assert(strcmp(list.user, "ann") == 0);
        assert(strcmp(list.password, password) == 0);
        assert(strcmp(buf_head(&list.hosts), "a:1,[::1]:6379") == 0);
    }
    url_list_deinit(&list);
    buf_deinit(&url);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = size == 0 ? strdup("") : strndup((const char *)data, size);
    assert(text != NULL);
    parse_as_list(text);
    parse_as_password(text);
    free(text);
    return 0;
}
