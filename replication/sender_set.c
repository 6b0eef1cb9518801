#include "replication/sender_set.h"

#include "base/error.h"

#include <assert.h>
#include <stdlib.h>

#define GROUP_SIZE 32u

struct group {
    uint32_t first;   /* the number of the lowest bit */
    uint32_t members; /* bits */
    uint32_t aged;    /* those of `members` that expire next */
};

struct sender_set {
    uint32_t group_count;
    struct group groups[]; /* in no order; some may be empty */
};

static uint32_t first_of(uint16_t number)
{
    return number - number % GROUP_SIZE;
}

static uint32_t bit_of(uint16_t number)
{
    return 1u << number % GROUP_SIZE;
}

static struct group *find_group(const struct sender_set *set, uint16_t number)
{
    for (size_t i = 0; set != NULL && i < set->group_count; i++) {
        if (set->groups[i].first == first_of(number)) {
            return (struct group *)(uintptr_t)&set->groups[i];
        }
    }
    return NULL;
}

/* False: no memory. */
static bool resize(struct sender_set **set, uint32_t group_count)
{
    struct sender_set *moved = realloc(*set, sizeof(*moved) + group_count * sizeof(struct group));
    if (moved == NULL) {
        return false;
    }
    moved->group_count = group_count;
    *set = moved;
    return true;
}

void sender_set_destroy(struct sender_set *set)
{
    free(set);
}

size_t sender_set_size(const struct sender_set *set)
{
    return set == NULL ? 0 : sizeof(*set) + set->group_count * sizeof(struct group);
}

bool sender_set_has(const struct sender_set *set, uint16_t number)
{
    const struct group *group = find_group(set, number);
    return group != NULL && (group->members & bit_of(number)) != 0;
}

int sender_set_add(struct sender_set **set, uint16_t number, bool is_aged)
{
    struct group *group = find_group(*set, number);
    if (group == NULL) {
        const uint32_t count = *set == NULL ? 0 : (*set)->group_count;
        if (!resize(set, count + 1)) {
            return TORC_ENOMEM;
        }
        group = &(*set)->groups[count];
        *group = (struct group){.first = first_of(number)};
    }
    assert((group->members & bit_of(number)) == 0);
    group->members |= bit_of(number);
    if (is_aged) {
        group->aged |= bit_of(number);
    }
    return TORC_OK;
}

void sender_set_remove(struct sender_set *set, uint16_t number)
{
    struct group *group = find_group(set, number);
    assert(group != NULL);
    group->members &= ~bit_of(number);
    group->aged &= ~bit_of(number);
}

static void visit_bits(const struct group *group, uint32_t bits, sender_visitor *visit,
                       void *context)
{
    for (; bits != 0; bits &= bits - 1) {
        visit(context, (uint16_t)(group->first + (uint32_t)__builtin_ctz(bits)));
    }
}

void sender_set_each(const struct sender_set *set, sender_visitor *visit, void *context)
{
    for (size_t i = 0; set != NULL && i < set->group_count; i++) {
        visit_bits(&set->groups[i], set->groups[i].members, visit, context);
    }
}

void sender_set_age(struct sender_set **set, sender_visitor *expired, void *context)
{
    if (*set == NULL) {
        return;
    }
    uint32_t kept = 0;
    for (size_t i = 0; i < (*set)->group_count; i++) {
        struct group group = (*set)->groups[i];
        visit_bits(&group, group.aged, expired, context);
        group.members &= ~group.aged;
        group.aged = group.members;
        if (group.members != 0) {
            (*set)->groups[kept++] = group;
        }
    }
    if (kept == 0) {
        free(*set);
        *set = NULL;
    } else if (kept < (*set)->group_count && !resize(set, kept)) {
        (*set)->group_count = kept; /* it stays in the larger block */
    }
}
