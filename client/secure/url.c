#include "client/secure/url.h"

#include "base/error.h"
#include "base/text.h"

#include <string.h>

#define DEFAULT_PORT ":6379"
#define DATABASE_DIGITS_MAX 9 /* fit an int */
#define DIGITS "0123456789"
#define NAME_CHARACTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_"
#define IPV6_CHARACTERS DIGITS "abcdefABCDEF:."
#define SYNTAX                                                                                     \
    "a URL is redis[s]://[USER:PASSWORD@]HOST[:PORT][/DB], with %2C for a comma in the login"

/* Removes the prefix, in any case. False if it is not there. */
static bool skip(struct bytes *text, const char *prefix)
{
    const size_t size = strlen(prefix);
    const bool found =
        text->size >= size && bytes_equal_nocase((struct bytes){text->data, size}, prefix);
    text_take(text, found ? size : 0);
    return found;
}

/* Removes the longest run of these characters. False if there is none. */
static bool skip_run(struct bytes *text, const char *characters)
{
    size_t size = 0;
    while (size < text->size && strchr(characters, text->data[size]) != NULL) {
        size++;
    }
    return text_take(text, size).size > 0;
}

/* Removes one byte, which may be percent-encoded (RFC 3986, 2.1). 0 if it is malformed. */
static char take_decoded(struct bytes *text)
{
    if (!skip(text, "%")) {
        return *text_take(text, 1).data;
    }
    if (text->size < 2 || text_hex_value(text->data[0]) < 0 || text_hex_value(text->data[1]) < 0) {
        return 0;
    }
    const char *digits = text_take(text, 2).data;
    return (char)(text_hex_value(digits[0]) * 16 + text_hex_value(digits[1]));
}

/* The functions below return NULL, or what is wrong. */

/* `out` is zeroed, or holds what an earlier member has said. */
static const char *read_login_text(char out[LOGIN_TEXT_SIZE], struct bytes text)
{
    const bool repeated = out[0] != '\0' && text.size > 0;
    bool differs = false;
    size_t size = 0;
    for (; text.size > 0; size++) {
        const char byte = take_decoded(&text);
        if (byte == 0) {
            return "a % in the login needs two hexadecimal digits, not 00; write %25 for % itself";
        }
        if (size == LOGIN_TEXT_SIZE - 1) {
            return "the user or password is too long";
        }
        differs = differs || out[size] != byte;
        out[size] = byte;
    }
    return repeated && (differs || out[size] != '\0') ? "the URLs have different logins" : NULL;
}

static const char *read_login(struct url_list *list, struct bytes login)
{
    const char *colon = memchr(login.data, ':', login.size);
    const size_t user_size = colon == NULL ? login.size : (size_t)(colon - login.data);
    const char *wrong = read_login_text(list->user, text_take(&login, user_size));
    return wrong == NULL && skip(&login, ":") ? read_login_text(list->password, login) : wrong;
}

static const char *read_database(struct url_list *list, struct bytes digits)
{
    struct bytes rest = digits;
    if (!skip_run(&rest, DIGITS) || rest.size > 0 || digits.size > DATABASE_DIGITS_MAX) {
        return SYNTAX;
    }
    int database = 0;
    for (size_t i = 0; i < digits.size; i++) {
        database = database * 10 + (digits.data[i] - '0');
    }
    if (list->database != URL_NO_DATABASE && list->database != database) {
        return "the URLs have different databases";
    }
    list->database = database;
    return NULL;
}

static const char *read_host(struct url_list *list, struct bytes text)
{
    const char *start = text.data;
    const bool has_host = skip(&text, "[") ? skip_run(&text, IPV6_CHARACTERS) && skip(&text, "]")
                                           : skip_run(&text, NAME_CHARACTERS);
    const bool has_port = skip(&text, ":");
    if (!has_host || (has_port && !skip_run(&text, DIGITS))) {
        return SYNTAX;
    }
    buf_append(&list->hosts, start, (size_t)(text.data - start));
    buf_append_text(&list->hosts, has_port ? "" : DEFAULT_PORT);
    if (skip(&text, "/") && text.size > 0) {
        return read_database(list, text);
    }
    return text.size == 0 ? NULL : SYNTAX;
}

static const char *read_member(struct url_list *list, struct bytes member)
{
    struct bytes text = member;
    skip_run(&text, " ");
    while (text.size > 0 && text.data[text.size - 1] == ' ') {
        text.size--;
    }
    const enum url_scheme scheme = skip(&text, "rediss://") || skip(&text, "valkeys://") ? URL_TLS
                                   : skip(&text, "redis://") || skip(&text, "valkey://") ? URL_PLAIN
                                                                                         : URL_NONE;
    const char *at = memrchr(text.data, '@', text.size);
    if (scheme == URL_NONE) {
        buf_append(&list->hosts, member.data, member.size);
        return at != NULL || memchr(text.data, '/', text.size) != NULL ? SYNTAX : NULL;
    }
    if (list->scheme != URL_NONE && list->scheme != scheme) {
        return "redis:// and rediss:// cannot be mixed";
    }
    list->scheme = scheme;
    const char *wrong =
        at == NULL ? NULL : read_login(list, text_take(&text, (size_t)(at - text.data)));
    skip(&text, "@");
    return wrong != NULL ? wrong : read_host(list, text);
}

int url_list_parse(struct url_list *out, const char *text, const char **reason)
{
    memset(out, 0, sizeof(*out));
    out->database = URL_NO_DATABASE;
    for (bool more = true; more;) {
        const size_t size = strcspn(text, ",");
        *reason = read_member(out, (struct bytes){text, size});
        if (*reason != NULL) {
            return TORC_EINVAL;
        }
        buf_append(&out->hosts, text + size, 1); /* the comma, or the final zero */
        more = text[size] == ',';
        text += size + 1;
    }
    return out->hosts.failed ? TORC_ENOMEM : TORC_OK;
}

void url_list_deinit(struct url_list *list)
{
    buf_deinit(&list->hosts);
    explicit_bzero(list, sizeof(*list));
}

int url_database(const char *text)
{
    struct url_list list;
    const char *reason;
    /* Without memory only the hosts are missing. */
    const bool is_valid = url_list_parse(&list, text, &reason) != TORC_EINVAL;
    const int database = is_valid ? list.database : URL_NO_DATABASE;
    url_list_deinit(&list);
    return database;
}

enum url_scheme url_scheme_of(const char *text)
{
    struct url_list list;
    const char *reason;
    const bool is_valid = url_list_parse(&list, text, &reason) != TORC_EINVAL;
    const enum url_scheme scheme = is_valid ? list.scheme : URL_NONE;
    url_list_deinit(&list);
    return scheme;
}

const char *url_without_login(const char *text)
{
    const char *at = strrchr(text, '@');
    return at == NULL ? text : at + 1;
}
