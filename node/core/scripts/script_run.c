#include "node/core/scripts/script_run.h"

#include "base/linked_list.h"
#include "node/os/clock.h"
#include "node/resp/reply.h"

#define SHOWN_ARGUMENTS 32
#define SHOWN_BYTES 128 /* of each argument */
#define KILLABLE_MS 250 /* by then a script knows whether it waits for another one */

static void show(struct reply_writer *writer, struct bytes text)
{
    reply_bulk(writer,
               (struct bytes){text.data, text.size < SHOWN_BYTES ? text.size : SHOWN_BYTES});
}

static void describe(struct buf *out, const struct script_command *command)
{
    struct reply_writer writer = {.out = out, .protocol = 2};
    const size_t count = command->key_count + command->value_count;
    const size_t shown = count < SHOWN_ARGUMENTS ? count : SHOWN_ARGUMENTS;
    buf_reset(out, SIZE_MAX);
    reply_bulk_text(&writer, "name");
    reply_bulk_text(&writer, command->name);
    reply_bulk_text(&writer, "command");
    reply_array(&writer, 3 + shown);
    reply_bulk_text(&writer, command->command);
    reply_bulk_text(&writer, command->name);
    reply_bulk_integer(&writer, (int64_t)command->key_count);
    for (size_t i = 0; i < shown; i++) {
        show(&writer,
             i < command->key_count ? command->keys[i] : command->values[i - command->key_count]);
    }
}

static void show_duration(struct buf *out, uint64_t started_ms)
{
    struct reply_writer writer = {.out = out, .protocol = 2};
    reply_named_count(&writer, "duration_ms", clock_monotonic_ms() - started_ms);
}

void script_run_begin(struct script_run *run, const struct script_command *command)
{
    spin_lock(&run->lock);
    if (command->is_function) {
        describe(&run->shown, command);
    }
    spin_unlock(&run->lock);
    atomic_store(&run->kill, false);
    atomic_store(&run->has_written, command->has_written);
    atomic_store(&run->is_function, command->is_function);
    atomic_store(&run->slot, command->slot);
    atomic_store(&run->started_ms, clock_monotonic_ms());
    atomic_store(&run->running, true);
}

void script_run_end(struct script_run *run)
{
    atomic_store(&run->running, false);
}

void script_run_deinit(struct script_run *run)
{
    buf_deinit(&run->shown);
}

bool script_run_show(struct script_run *run, struct buf *out)
{
    if (!atomic_load(&run->running) || !atomic_load(&run->is_function)) {
        return false;
    }
    spin_lock(&run->lock);
    buf_append(out, buf_head(&run->shown), buf_size(&run->shown));
    spin_unlock(&run->lock);
    show_duration(out, atomic_load(&run->started_ms));
    return true;
}

void script_watch_begin(struct script_watches *all, struct script_watch *watch)
{
    watch->started_ms = clock_monotonic_ms();
    spin_lock(&all->lock);
    LIST_APPEND(all->first, watch, next, previous);
    spin_unlock(&all->lock);
}

void script_watch_end(struct script_watches *all, struct script_watch *watch)
{
    spin_lock(&all->lock);
    LIST_REMOVE(all->first, watch, next, previous);
    spin_unlock(&all->lock);
}

unsigned script_watches_kill(struct script_watches *all, enum script_kind kind)
{
    const uint64_t now_ms = clock_monotonic_ms();
    unsigned kinds = 0;
    spin_lock(&all->lock);
    for (struct script_watch *at = all->first; at != NULL; at = at->next) {
        if (now_ms >= at->started_ms + KILLABLE_MS && !atomic_load(&at->is_waiting)) {
            kinds |= at->kinds;
            if ((at->kinds & kind) != 0) {
                atomic_store(&at->kill, true);
            }
        }
    }
    spin_unlock(&all->lock);
    return kinds;
}

void open_function_begin(struct script_watches *all, struct open_function *function)
{
    function->started_ms = clock_monotonic_ms();
    spin_lock(&all->lock);
    LIST_APPEND(all->functions, function, next, previous);
    spin_unlock(&all->lock);
}

void open_function_end(struct script_watches *all, struct open_function *function)
{
    spin_lock(&all->lock);
    LIST_REMOVE(all->functions, function, next, previous);
    spin_unlock(&all->lock);
}

bool open_functions_show(struct script_watches *all, struct buf *out)
{
    spin_lock(&all->lock);
    const struct open_function *oldest = all->functions;
    if (oldest != NULL) {
        describe(out, &oldest->command);
        show_duration(out, oldest->started_ms);
    }
    spin_unlock(&all->lock);
    return oldest != NULL;
}
