/* FT.CREATE, FT.ALTER, FT.DROPINDEX, FT.DROP, FT._LIST and the commands on aliases. */
#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/requests/commands/shared_change.h"
#include "node/search/catalog.h"
#include "node/search/definition_change.h"
#include "node/search/definitions.h"
#include "node/search/delete_documents.h"
#include "node/search/handlers.h"

static void change_definitions(struct call *call, enum definition_change kind)
{
    struct shared_change *change = definition_change_begin(call, kind);
    if (change != NULL) {
        shared_change_post(call->worker->node, change);
    }
}

void ft_create_command(struct call *call)
{
    if (catalog_is_ready(call)) {
        change_definitions(call, CHANGE_CREATE);
    }
}

void ft_alter_command(struct call *call)
{
    if (catalog_is_ready(call)) {
        change_definitions(call, CHANGE_ALTER);
    }
}

/* `option` asks for the opposite of `deletes`. */
static void drop(struct call *call, bool deletes, const char *option)
{
    const bool has_option = call->argc == 3 && call_argument_is(call, 2, option);
    /* Some releases of redis-py send an empty argument in the place of the option. */
    if (call->argc > 3 || (call->argc == 3 && !has_option && call->argv[2].size > 0)) {
        call_reply_syntax_error(call);
    } else if (catalog_is_ready(call)) {
        deletes != has_option ? delete_documents_and_drop(call)
                              : change_definitions(call, CHANGE_DROP);
    }
}

void ft_dropindex_command(struct call *call)
{
    drop(call, false, "dd");
}

void ft_drop_command(struct call *call)
{
    drop(call, true, "keepdocs");
}

void ft_aliasadd_command(struct call *call)
{
    if (catalog_is_ready(call)) {
        change_definitions(call, CHANGE_ALIAS_ADD);
    }
}

void ft_aliasupdate_command(struct call *call)
{
    if (catalog_is_ready(call)) {
        change_definitions(call, CHANGE_ALIAS_UPDATE);
    }
}

void ft_aliasdel_command(struct call *call)
{
    if (catalog_is_ready(call)) {
        change_definitions(call, CHANGE_ALIAS_DELETE);
    }
}

void ft_list_command(struct call *call)
{
    if (!catalog_is_ready(call)) {
        return;
    }
    const struct settings *settings = node_settings(call->worker->node);
    const struct setting_range indexes = definitions_of(settings, DEFINITION_INDEX, call->database);
    reply_set(call->reply, indexes.count);
    for (size_t i = 0; i < indexes.count; i++) {
        reply_bulk(call->reply, definition_name(indexes.items[i].name));
    }
    settings_release(settings);
}
