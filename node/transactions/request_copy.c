#include "node/transactions/request_copy.h"

#include "base/error.h"
#include "node/resp/request_text.h"

static int parse(struct request_copy *copy)
{
    if (copy->text.failed) {
        return TORC_ENOMEM;
    }
    if (!request_parse_whole(buf_head(&copy->text), buf_size(&copy->text), &copy->list)) {
        return TORC_ECORRUPT;
    }
    copy->argv = copy->list.items;
    copy->argc = copy->list.count;
    return TORC_OK;
}

int request_copy_set(struct request_copy *copy, const struct bytes *argv, size_t argc)
{
    buf_reset(&copy->text, SIZE_MAX);
    request_append(&copy->text, argc, argv);
    return parse(copy);
}

int request_copy_parse(struct request_copy *copy, const struct buf *text)
{
    buf_reset(&copy->text, SIZE_MAX);
    buf_append(&copy->text, buf_head(text), buf_size(text));
    return parse(copy);
}

void request_copy_deinit(struct request_copy *copy)
{
    buf_deinit(&copy->text);
    argument_list_deinit(&copy->list);
    *copy = (struct request_copy){.argv = NULL};
}
