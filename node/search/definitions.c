#include "node/search/definitions.h"

#include "node/requests/commands/shared_change.h"

#include <assert.h>
#include <stdio.h>

static const char *const kinds[] = {[DEFINITION_INDEX] = "index:", [DEFINITION_ALIAS] = "alias:"};

struct bytes definition_setting(struct setting_name *room, enum definition_kind kind,
                                unsigned database, struct bytes name)
{
    const size_t size = (size_t)snprintf(room->text, sizeof(room->text), SETTING_SEARCH_IN "%s",
                                         database, kinds[kind]);
    assert(name.size <= sizeof(room->text) - size);
    if (name.size > 0) {
        memcpy(room->text + size, name.data, name.size);
    }
    return (struct bytes){room->text, size + name.size};
}

/* What follows the first `count` colons. */
static struct bytes skip_parts(struct bytes setting, unsigned count)
{
    for (; count > 0 && setting.size > 0; setting.data++, setting.size--) {
        count -= setting.data[0] == ':';
    }
    return setting;
}

bool definition_is_index(struct bytes setting)
{
    return bytes_begin_with(skip_parts(setting, 2), bytes_of(kinds[DEFINITION_INDEX]));
}

struct bytes definition_name(struct bytes setting)
{
    return skip_parts(setting, 3);
}

unsigned definition_database(struct bytes setting)
{
    const struct bytes rest = skip_parts(setting, 1);
    unsigned database = 0;
    for (size_t i = 0; i < rest.size && rest.data[i] != ':'; i++) {
        database = database * 10 + (unsigned)(rest.data[i] - '0');
    }
    return database;
}

struct setting_range definitions_of_all(const struct settings *settings)
{
    return settings_with_prefix(settings, BYTES_LITERAL(SETTING_SEARCH));
}

struct setting_range definitions_of(const struct settings *settings, enum definition_kind kind,
                                    unsigned database)
{
    struct setting_name room;
    return settings_with_prefix(settings,
                                definition_setting(&room, kind, database, BYTES_LITERAL("")));
}

const struct setting *definitions_find(const struct settings *settings, enum definition_kind kind,
                                       unsigned database, struct bytes name)
{
    if (name.size > SCHEMA_ARGUMENT_SIZE_MAX) {
        return NULL;
    }
    struct setting_name room;
    const struct bytes setting = definition_setting(&room, kind, database, name);
    const struct setting_range found = settings_with_prefix(settings, setting);
    return found.count > 0 && found.items[0].name.size == setting.size ? found.items : NULL;
}

const struct setting *definitions_resolve(const struct settings *settings, unsigned database,
                                          struct bytes name)
{
    const struct setting *index = definitions_find(settings, DEFINITION_INDEX, database, name);
    const struct setting *alias =
        index == NULL ? definitions_find(settings, DEFINITION_ALIAS, database, name) : NULL;
    return alias == NULL ? index
                         : definitions_find(settings, DEFINITION_INDEX, database, alias->value);
}
