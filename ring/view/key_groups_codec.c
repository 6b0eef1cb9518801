/* Writes key groups for a reader of any feature level, and reads them. */
#include "base/error.h"
#include "ring/feature_level.h"
#include "ring/view/key_groups_internal.h"

#include <stdlib.h>
#include <string.h>

enum prefix_flag {
    FLAG_KEEP = 1,
    FLAG_IN_FORCE = 2,
    FLAG_MOVING = 4,
    FLAG_RECENT = 8,
    FLAG_UNSAVED = 16,
    FLAG_PASSED = 32,
    FLAGS = 63
};

static uint8_t flags_of(const struct group_prefix *prefix)
{
    return (uint8_t)((prefix->keep ? FLAG_KEEP : 0) | (prefix->in_force ? FLAG_IN_FORCE : 0) |
                     (prefix->moving ? FLAG_MOVING : 0) | (prefix->recent ? FLAG_RECENT : 0) |
                     (prefix->unsaved ? FLAG_UNSAVED : 0) | (prefix->passed ? FLAG_PASSED : 0));
}

/* The flags that a reader of this level gets. 0 = the reader does not get the prefix. */
static uint8_t flags_at(const struct group_prefix *prefix, uint16_t level)
{
    const unsigned unknown = (level_has(level, FEATURE_GROUP_CHECKS) ? 0 : FLAG_UNSAVED) |
                             (level_has(level, FEATURE_REST_GROUP) ? 0 : FLAG_PASSED);
    const uint8_t flags = (uint8_t)(flags_of(prefix) & ~unknown);
    const bool is_known = group_prefix_is_sweep(prefix)
                              ? level_has(level, FEATURE_KEEP_OLDER_ONCE)
                              : prefix->size > 0 || level_has(level, FEATURE_REST_GROUP);
    return is_known && flags != FLAG_KEEP ? flags : 0;
}

/* The failure, or the nearest failure that a reader of this level knows. */
static enum key_groups_failure failure_at(enum key_groups_failure failure, uint16_t level)
{
    return failure <= GROUPS_NO_ROOM || level_has(level, FEATURE_GROUP_CHECKS) ? failure
                                                                               : GROUPS_NO_COPY;
}

/* A reader that knows no gathering gets the sweep that follows it. */
static enum key_groups_step step_at(const struct key_groups *groups, uint16_t level)
{
    const bool is_known = level_has(level, FEATURE_GATHERING) || !key_groups_hold_all_keys(groups);
    return is_known ? groups->step : GROUPS_CLEAN;
}

bool key_groups_are_known_at(const struct key_groups *groups, uint16_t level)
{
    const enum key_groups_failure failure = failure_at(groups->failure, level);
    const enum key_groups_step step = step_at(groups, level);
    bool suit =
        level_has(level, FEATURE_KEY_GROUPS) && failure == groups->failure && step == groups->step;
    for (size_t i = 0; i < groups->count; i++) {
        const uint8_t flags = flags_at(&groups->prefixes[i], level);
        suit = suit && flags == flags_of(&groups->prefixes[i]);
    }
    return suit;
}

void key_groups_write(const struct key_groups *groups, uint16_t level, struct buf *out)
{
    size_t count = 0;
    bool moves = false;
    for (size_t i = 0; i < groups->count; i++) {
        const uint8_t flags = flags_at(&groups->prefixes[i], level);
        count += flags != 0;
        moves = moves || (flags & FLAG_MOVING) != 0;
    }
    write_u64(out, groups->version);
    write_u32(out, groups->switches);
    write_u8(out, (uint8_t)(moves ? step_at(groups, level) : GROUPS_STEADY));
    write_u8(out, (uint8_t)failure_at(groups->failure, level));
    write_u8(out, (uint8_t)count);
    for (size_t i = 0; i < groups->count; i++) {
        const struct group_prefix *prefix = &groups->prefixes[i];
        const uint8_t flags = flags_at(prefix, level);
        if (flags != 0) {
            write_bytes16(out, bytes_of(prefix->name));
            write_bytes16(out, group_prefix_text(prefix));
            write_u8(out, flags);
        }
    }
}

static bool read_prefix(struct reader *reader, struct group_prefix *prefix)
{
    read_text16(reader, prefix->name, GROUP_NAME_SIZE_MAX);
    read_text16(reader, prefix->text, GROUP_PREFIX_SIZE_MAX);
    const uint8_t flags = read_u8(reader);
    prefix->keep = (flags & FLAG_KEEP) != 0;
    prefix->in_force = (flags & FLAG_IN_FORCE) != 0;
    prefix->moving = (flags & FLAG_MOVING) != 0;
    prefix->recent = (flags & FLAG_RECENT) != 0;
    prefix->unsaved = (flags & FLAG_UNSAVED) != 0;
    prefix->passed = (flags & FLAG_PASSED) != 0;
    if (group_prefix_is_sweep(prefix)) {
        return !reader->failed && strcmp(prefix->text, SWEEP) == 0 &&
               (flags == FLAG_MOVING || flags == FLAG_UNSAVED);
    }
    return !reader->failed && (flags & ~FLAGS) == 0 && (flags & ~FLAG_KEEP) != 0 &&
           (!prefix->passed || (prefix->recent && !prefix->in_force)) &&
           group_name_is_valid(bytes_of(prefix->name)) &&
           (*prefix->text == '\0' || group_prefix_is_valid(bytes_of(prefix->text)));
}

/* True if the decoded prefix is consistent with the prefixes before it. */
static bool fits(const struct key_groups *groups, size_t index)
{
    const struct group_prefix *own = &groups->prefixes[index];
    for (const struct group_prefix *other = groups->prefixes; other < own; other++) {
        /* Prefixes that are `unsaved` move again, in place of those that are moving now. */
        const bool both_count =
            ((own->in_force || own->moving) && (other->in_force || other->moving)) ||
            ((own->in_force || own->unsaved) && (other->in_force || other->unsaved));
        const bool move_apart =
            ((own->moving && other->moving) || (own->unsaved && other->unsaved)) &&
            (own->in_force != other->in_force || strcmp(own->name, other->name) != 0);
        const bool clash =
            move_apart ||
            (both_count && group_prefixes_conflict(bytes_of(own->text), bytes_of(other->text)));
        if (group_prefixes_compare(other, own) >= 0 ||
            (clash && !group_prefix_is_sweep(own) && !group_prefix_is_sweep(other))) {
            return false;
        }
    }
    return !group_prefix_is_sweep(own) || !own->moving || groups->step >= GROUPS_SWITCH;
}

int key_groups_read(struct reader *reader, const struct key_groups **out)
{
    const uint64_t version = read_u64(reader);
    const uint32_t switches = read_u32(reader);
    const uint8_t step = read_u8(reader);
    const uint8_t failure = read_u8(reader);
    const size_t count = read_u8(reader);
    if (reader->failed || version == 0 || step > GROUPS_CLEAN || failure > GROUPS_PAUSED ||
        count > GROUP_PREFIXES_MAX + 1) {
        return TORC_ECORRUPT;
    }
    struct key_groups *groups = key_groups_create(count);
    if (groups == NULL) {
        return TORC_ENOMEM;
    }
    groups->version = version;
    groups->switches = switches;
    groups->step = (enum key_groups_step)step;
    groups->failure = (enum key_groups_failure)failure;
    groups->count = count;
    bool valid = true;
    size_t sweeps = 0;
    for (size_t i = 0; i < count && valid; i++) {
        valid = read_prefix(reader, &groups->prefixes[i]) && fits(groups, i);
        sweeps += group_prefix_is_sweep(&groups->prefixes[i]);
    }
    if (!valid || count > GROUP_PREFIXES_MAX + sweeps ||
        (key_groups_moving(groups) == NULL) != (step == GROUPS_STEADY) ||
        (key_groups_unsaved(groups) != NULL && step > GROUPS_MEASURE)) {
        free(groups);
        return TORC_ECORRUPT;
    }
    *out = key_groups_seal(groups);
    return TORC_OK;
}
