#include "node/scripts/script_name.h"

#include "node/core/scripts/script_state.h"
#include "node/core/worker.h"

#define TEXT_AT (SHA1_TEXT_SIZE + 1)
#define SEND_PAUSE_MS 10 /* as long as a refused request is held */

struct known_script *script_name_retain(struct worker *thread, struct bytes argument)
{
    if (argument.size < SHA1_TEXT_SIZE) {
        return NULL;
    }
    struct script_cache *cache = thread->node->scripts->cache;
    const unsigned shelf = thread->is_helper ? SCRIPT_NO_SHELF : thread->index;
    struct known_script *script = script_cache_find_any(cache, shelf, argument.data);
    if (script != NULL || argument.size < TEXT_AT) {
        return script;
    }
    const struct bytes text = bytes_after(argument, TEXT_AT);
    char sha[SHA1_TEXT_SIZE];
    sha1_text(text, sha);
    return script_cache_add_hidden(cache, text, sha);
}

bool script_name_may_send_text(struct known_script *script, uint64_t now_ms)
{
    _Atomic uint64_t *next_ms = &script->original->next_send_ms;
    uint64_t due_ms = atomic_load(next_ms);
    return now_ms >= due_ms &&
           atomic_compare_exchange_strong(next_ms, &due_ms, now_ms + SEND_PAUSE_MS);
}

void script_name_write_with_text(const struct known_script *script, struct reply_writer *writer)
{
    buf_append_format(writer->out, "$%zu\r\n%.*s ", TEXT_AT + script->text.size, SHA1_TEXT_SIZE,
                      script->sha);
    buf_append(writer->out, script->text.data, script->text.size);
    buf_append_text(writer->out, "\r\n");
}
