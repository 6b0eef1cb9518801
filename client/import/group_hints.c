#include "client/import/group_hints.h"

#include "base/text.h"
#include <ctype.h>

#define NAME_SIZE_MAX 32 /* of a group */
#define PROGRAM_PREFIXES_MAX 6
#define CELERY_BINDING "_kombu.binding." /* followed by the key of a queue, which is a list */

struct program {
    const char *name;
    const char *signature; /* a key with this prefix shows that the program is in use */
    const char *prefixes[PROGRAM_PREFIXES_MAX];
};

static const struct program programs[] = {
    {"bullmq", "bull:", {"bull:"}},
    {"rq", "rq:", {"rq:"}},
    {"dramatiq", "dramatiq:", {"dramatiq"}}, /* its script declares this exact key */
    {"celery", CELERY_BINDING, {"_kombu.", "unacked"}},
    {"sidekiq", "stat:processed", {"queue", "schedule", "retry", "dead", "processes", "stat:"}},
};

/* Shortens the prefix to what a key group accepts and a terminal can show. */
static struct bytes usable_part(struct bytes prefix)
{
    size_t size = 0;
    while (size < prefix.size && size < GROUP_HINT_PREFIX_SIZE_MAX && prefix.data[size] >= ' ' &&
           prefix.data[size] <= '~' && prefix.data[0] != '-') {
        size++;
    }
    return (struct bytes){prefix.data, size};
}

static bool overlaps_a_group(const struct key_groups *groups, struct bytes prefix)
{
    for (size_t i = 0; groups != NULL && i < groups->in_force; i++) {
        const struct bytes taken = group_prefix_text(&groups->prefixes[i]);
        if (bytes_begin_with(prefix, taken) || bytes_begin_with(taken, prefix)) {
            return true;
        }
    }
    return false;
}

/* Groups must not overlap, so the shorter of two prefixes stays. */
static void add_prefix(struct group_hints *hints, const struct key_groups *groups,
                       const char *program, struct bytes prefix)
{
    size_t kept = 0;
    prefix = usable_part(prefix);
    if (prefix.size == 0 || overlaps_a_group(groups, prefix)) {
        return;
    }
    for (size_t i = 0; i < hints->count; i++) {
        struct group_hint *hint = &hints->items[i];
        if (bytes_begin_with(prefix, bytes_of(hint->prefix))) {
            hint->program = hint->program != NULL ? hint->program : program;
            return;
        }
    }
    for (size_t i = 0; i < hints->count; i++) {
        if (bytes_begin_with(bytes_of(hints->items[i].prefix), prefix)) {
            program = program != NULL ? program : hints->items[i].program;
        } else {
            hints->items[kept++] = hints->items[i];
        }
    }
    hints->count = kept;
    if (kept >= (program != NULL ? GROUP_HINTS_MAX : GROUP_HINTS_MAX / 4)) {
        hints->has_more = true;
        return;
    }
    hints->items[kept] = (struct group_hint){.program = program};
    memcpy(hints->items[hints->count++].prefix, prefix.data, prefix.size);
}

static void add_program(struct group_hints *hints, const struct key_groups *groups,
                        const struct program *program, struct bytes key)
{
    for (size_t i = 0; i < PROGRAM_PREFIXES_MAX && program->prefixes[i] != NULL; i++) {
        add_prefix(hints, groups, program->name, bytes_of(program->prefixes[i]));
    }
    const size_t skipped = strlen(CELERY_BINDING);
    if (bytes_begin_with(key, BYTES_LITERAL(CELERY_BINDING)) &&
        memmem(key.data, key.size, "pidbox", strlen("pidbox")) == NULL) { /* a pidbox has no jobs */
        add_prefix(hints, groups, program->name, bytes_after(key, skipped));
    }
}

void group_hints_add(struct group_hints *hints, const struct key_groups *groups,
                     const struct rdb_record *key)
{
    const struct bytes name = key->name;
    if (name.size == 0 || key->expire_at_ms != 0 ||
        (groups != NULL && key_groups_find(groups, name) != NULL)) {
        return;
    }
    for (size_t i = 0; i < sizeof(programs) / sizeof(programs[0]); i++) {
        if (name.data[0] == programs[i].signature[0] &&
            bytes_begin_with(name, bytes_of(programs[i].signature))) {
            add_program(hints, groups, &programs[i], name);
            return;
        }
    }
    if (key->value_kind == RDB_KIND_LIST || key->value_kind == RDB_KIND_STREAM) {
        const char *colon = memchr(name.data, ':', name.size);
        const size_t size = colon != NULL ? (size_t)(colon - name.data) + 1 : name.size;
        add_prefix(hints, groups, NULL, (struct bytes){name.data, size});
    }
}

/* Makes a group name from the letters and digits of the text. */
static void write_name(const char *text, struct buf *out)
{
    size_t size = 0;
    for (; *text != '\0' && size < NAME_SIZE_MAX; text++) {
        if (isalnum((unsigned char)*text)) {
            buf_append_format(out, "%c", tolower((unsigned char)*text));
            size++;
        }
    }
    buf_append_text(out, size == 0 ? "queues" : "");
}

void group_hints_write(const struct group_hints *hints, struct buf *out)
{
    bool written[GROUP_HINTS_MAX] = {0};
    if (hints->count > 0) {
        buf_append_text(out, "these look like queues; in a key group they are faster, and never "
                             "evicted. Before the import, with the same -s:\n");
    }
    for (size_t i = 0; i < hints->count; i++) {
        const char *program = hints->items[i].program;
        if (written[i]) {
            continue;
        }
        buf_append_text(out, "  torc-ring group add ");
        write_name(program != NULL ? program : hints->items[i].prefix, out);
        for (size_t k = i; k < hints->count; k++) {
            if (k == i || (program != NULL && hints->items[k].program == program)) {
                buf_append_text(out, " ");
                text_append_shell_word(out, hints->items[k].prefix);
                written[k] = true;
            }
        }
        buf_append_text(out, " --keep\n");
    }
    buf_append_text(out, hints->has_more ? "  and more\n" : "");
}
