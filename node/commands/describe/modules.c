#include "node/commands/describe/modules.h"

#include "node/resp/reply.h"
#include "ring/feature_level.h"

#define MODULE_VERSION 80000 /* 8.0.0: the modules of Redis 8 have their server's version */

static const struct {
    const char *name;
    enum command_group group;
} modules[] = {{"ReJSON", GROUP_JSON}, {"bf", GROUP_BLOOM}, {"search", GROUP_SEARCH}};
#define MODULE_COUNT (sizeof(modules) / sizeof(*modules))

static size_t count_shown(uint16_t level)
{
    return level_has(level, FEATURE_MODULE_TYPES) ? MODULE_COUNT : 0;
}

void modules_reply(struct reply_writer *reply, uint16_t level)
{
    reply_array(reply, count_shown(level));
    for (size_t i = 0; i < count_shown(level); i++) {
        reply_map(reply, 4);
        reply_bulk_text(reply, "name");
        reply_bulk_text(reply, modules[i].name);
        reply_bulk_text(reply, "ver");
        reply_integer(reply, MODULE_VERSION);
        reply_bulk_text(reply, "path");
        reply_bulk_text(reply, "");
        reply_bulk_text(reply, "args");
        reply_array(reply, 0);
    }
}

void modules_write_info(struct buf *out, uint16_t level)
{
    for (size_t i = 0; i < count_shown(level); i++) {
        buf_append_format(out,
                          "module:name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]\r\n",
                          modules[i].name, MODULE_VERSION);
    }
}

bool module_has_command(struct bytes name, const struct command *command)
{
    for (size_t i = 0; i < MODULE_COUNT; i++) {
        if (bytes_equal(name, bytes_of(modules[i].name))) {
            return command->group == modules[i].group;
        }
    }
    return false;
}
