#include "client/rules/request.h"

#include "base/error.h"
#include "client/rules/blocking.h"

#include <stdlib.h>
#include <xxhash.h>

#define ARGUMENTS_CAPACITY_MIN 16

void arguments_deinit(struct arguments *arguments)
{
    free(arguments->items);
    *arguments = (struct arguments){0};
}

int arguments_resize(struct arguments *arguments, size_t count)
{
    if (count > arguments->capacity) {
        size_t capacity = 2 * arguments->capacity;
        capacity = capacity < ARGUMENTS_CAPACITY_MIN ? ARGUMENTS_CAPACITY_MIN : capacity;
        capacity = capacity < count ? count : capacity;
        struct bytes *items = realloc(arguments->items, capacity * sizeof(*items));
        if (items == NULL) {
            return TORC_ENOMEM;
        }
        arguments->items = items;
        arguments->capacity = capacity;
    }
    arguments->count = count;
    return TORC_OK;
}

int request_check(const struct bytes *argv, size_t argc)
{
    if (argc == 0 || argv[0].size == 0) {
        return TORC_EINVAL;
    }
    if (argc > LIBTORC_ARGUMENTS_MAX) {
        return TORC_ETOOBIG;
    }
    for (size_t i = 0; i < argc; i++) {
        if (argv[i].size > REQUEST_BULK_SIZE_MAX) {
            return TORC_ETOOBIG;
        }
    }
    return TORC_OK;
}

#define SHARED "needs a connection of its own, which a handle does not offer"
#define FOR_LOGIN SHARED "; give the login to torc_connect"
#define FOR_MULTI SHARED "; use torc_pipeline_execute_atomic"
#define FOR_WATCH SHARED "; use torc_watch"
#define FOR_MESSAGES SHARED "; use torc_subscribe"
#define FOR_REPLICAS SHARED "; use the option read_from"
#define FOR_TRACKING SHARED "; use the option near_bytes"
#define FOR_DATABASE SHARED "; name the database in the URL"

/* Sorted by the size of the name, so that the search ends early for GET and SET. */
static const struct refused_command {
    struct bytes name;
    const char *subcommand; /* NULL = all */
    const char *reason;
} refused_commands[] = {
    {BYTES_LITERAL("auth"), NULL, FOR_LOGIN},
    {BYTES_LITERAL("exec"), NULL, FOR_MULTI},
    {BYTES_LITERAL("quit"), NULL, SHARED},
    {BYTES_LITERAL("sync"), NULL, SHARED},
    {BYTES_LITERAL("hello"), NULL, SHARED},
    {BYTES_LITERAL("multi"), NULL, FOR_MULTI},
    {BYTES_LITERAL("psync"), NULL, SHARED},
    {BYTES_LITERAL("reset"), NULL, SHARED},
    {BYTES_LITERAL("watch"), NULL, FOR_WATCH},
    {BYTES_LITERAL("asking"), NULL, SHARED},
    {BYTES_LITERAL("client"), "reply", SHARED},
    {BYTES_LITERAL("client"), "tracking", FOR_TRACKING},
    {BYTES_LITERAL("script"), "debug", SHARED},
    {BYTES_LITERAL("select"), NULL, FOR_DATABASE},
    {BYTES_LITERAL("discard"), NULL, FOR_MULTI},
    {BYTES_LITERAL("monitor"), NULL, SHARED},
    {BYTES_LITERAL("unwatch"), NULL, FOR_WATCH},
    {BYTES_LITERAL("readonly"), NULL, FOR_REPLICAS},
    {BYTES_LITERAL("replconf"), NULL, SHARED},
    {BYTES_LITERAL("readwrite"), NULL, FOR_REPLICAS},
    {BYTES_LITERAL("subscribe"), NULL, FOR_MESSAGES},
    {BYTES_LITERAL("psubscribe"), NULL, FOR_MESSAGES},
    {BYTES_LITERAL("ssubscribe"), NULL, FOR_MESSAGES},
    {BYTES_LITERAL("unsubscribe"), NULL, FOR_MESSAGES},
    {BYTES_LITERAL("punsubscribe"), NULL, FOR_MESSAGES},
    {BYTES_LITERAL("sunsubscribe"), NULL, FOR_MESSAGES},
};

const char *request_refusal(const struct bytes *argv, size_t argc)
{
    const size_t count = sizeof(refused_commands) / sizeof(refused_commands[0]);
    for (size_t i = 0; i < count && refused_commands[i].name.size <= argv[0].size; i++) {
        const struct refused_command *row = &refused_commands[i];
        if (row->name.size == argv[0].size && bytes_equal_nocase(argv[0], row->name.data) &&
            (row->subcommand == NULL ||
             (argc > 1 && bytes_equal_nocase(argv[1], row->subcommand)))) {
            return row->reason;
        }
    }
    return NULL;
}

static size_t digits(size_t number)
{
    size_t count = 1;
    while (number >= 10) {
        number /= 10;
        count++;
    }
    return count;
}

size_t request_size(const struct bytes *argv, size_t argc)
{
    size_t size = 1 + digits(argc) + 2;
    for (size_t i = 0; i < argc; i++) {
        size += 1 + digits(argv[i].size) + 2 + argv[i].size + 2;
    }
    return size;
}

/* Writes "<kind><number>\r\n", faster than snprintf. Returns the end. */
static inline char *write_number(char *out, char kind, size_t number)
{
    const size_t count = digits(number);
    *out++ = kind;
    for (size_t i = count; i-- > 0; number /= 10) {
        out[i] = (char)('0' + number % 10);
    }
    out[count] = '\r';
    out[count + 1] = '\n';
    return out + count + 2;
}

void request_write(char *out, const struct bytes *argv, size_t argc)
{
    out = write_number(out, '*', argc);
    for (size_t i = 0; i < argc; i++) {
        out = write_number(out, '$', argv[i].size);
        if (argv[i].size > 0) {
            memcpy(out, argv[i].data, argv[i].size);
            out += argv[i].size;
        }
        *out++ = '\r';
        *out++ = '\n';
    }
}

/* Removes "<kind><number>\r\n" from the front of *rest, and returns the number. False if there is
 * none. */
static bool take_number(struct bytes *rest, char kind, size_t *out)
{
    size_t number = 0;
    size_t at = 1;
    if (rest->size == 0 || rest->data[0] != kind) {
        return false;
    }
    while (at < rest->size && rest->data[at] >= '0' && rest->data[at] <= '9') {
        if (number > REQUEST_BULK_SIZE_MAX) {
            return false;
        }
        number = number * 10 + (size_t)(rest->data[at] - '0');
        at++;
    }
    if (at == 1 || rest->size - at < 2 || memcmp(rest->data + at, "\r\n", 2) != 0) {
        return false;
    }
    *out = number;
    *rest = bytes_after(*rest, at + 2);
    return true;
}

int request_take(struct arguments *out, struct bytes *rest)
{
    struct bytes encoded = *rest;
    size_t count;
    if (!take_number(&encoded, '*', &count)) {
        return TORC_ECORRUPT;
    }
    if (count > LIBTORC_ARGUMENTS_MAX) {
        return TORC_ETOOBIG;
    }
    int result = arguments_resize(out, count);
    if (result != TORC_OK) {
        return result;
    }
    for (size_t i = 0; i < count; i++) {
        size_t size;
        if (!take_number(&encoded, '$', &size) || encoded.size < 2 || size > encoded.size - 2 ||
            memcmp(encoded.data + size, "\r\n", 2) != 0) {
            return TORC_ECORRUPT;
        }
        out->items[i] = (struct bytes){encoded.data, size};
        encoded = bytes_after(encoded, size + 2);
    }
    *rest = encoded;
    return TORC_OK;
}

int request_split(struct arguments *out, struct bytes encoded)
{
    const int result = request_take(out, &encoded);
    return result == TORC_OK && encoded.size > 0 ? TORC_ECORRUPT : result;
}

static void add_slot(struct request_route *route, uint16_t slot)
{
    if (route->slot != REQUEST_NO_SLOT && route->slot != slot) {
        route->crosses_slots = true;
    }
    route->slot = route->crosses_slots ? REQUEST_NO_SLOT : slot;
}

struct request_route request_route(const struct command_table *table,
                                   const struct key_groups *groups, const struct bytes *argv,
                                   size_t argc)
{
    struct request_route route = {.slot = REQUEST_NO_SLOT};
    const struct command_keys *row = command_table_find(table, argv, argc);
    if (row == NULL) {
        return route;
    }
    route.readonly = row->readonly;
    route.blocking = row->blocking && blocking_waits(argv, argc);
    route.is_script = row->is_script;
    route.loads_script = row->loads_script;
    route.takes_id = (row->writes || row->is_script) && !row->readonly && !row->blocking;
    route.merge = row->merge;
    /* The direct port keeps a command in one slot of database 0. It also redirects a blocked XREAD,
     * whose `$` would then mean a later entry. */
    route.needs_client_port =
        row->has_hidden_keys || row->names_database || (route.blocking && route.readonly);
    route.is_plain_read = row->readonly && !row->blocking && !route.needs_client_port;
    if (groups != NULL && strcmp(row->name, "spublish") == 0) {
        groups = NULL; /* a channel has a slot, but is no key */
    }
    const struct bytes *key = NULL;
    size_t key_count = 0;
    for (size_t i = 0; i < row->spec_count; i++) {
        const struct key_range range = key_spec_find(&row->specs[i], argv, argc);
        for (size_t at = range.first; at < range.end && !route.crosses_slots; at += range.step) {
            key = &argv[at];
            key_count++;
            add_slot(&route, key_groups_slot(groups, *key));
        }
    }
    if (key_count == 1 && !row->has_hidden_keys) {
        route.key_hash = XXH3_64bits(key->data, key->size);
    }
    return route;
}

void request_route_add(struct request_route *route, const struct request_route *command)
{
    route->readonly = route->readonly && command->readonly;
    route->crosses_slots = route->crosses_slots || command->crosses_slots;
    if (command->slot != REQUEST_NO_SLOT || command->crosses_slots) {
        add_slot(route, command->slot);
    }
}
