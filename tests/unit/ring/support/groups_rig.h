/* Key groups for tests, from words: "jobs bull: rq:" adds prefixes, "jobs" removes the group, and
 * "+jobs bull:" keeps its keys. "all*" takes the rest. Each function takes over the reference that
 * it is given. */
#ifndef TORC_TESTS_GROUPS_RIG_H
#define TORC_TESTS_GROUPS_RIG_H

#include "base/error.h"
#include "ring/feature_level.h"
#include "ring/view/key_groups.h"

#include <check.h>
#include <string.h>

#define PROPOSAL_WORDS_MAX 8

struct worded_proposal {
    struct group_proposal proposal;
    struct bytes words[PROPOSAL_WORDS_MAX];
};

static inline const struct group_proposal *proposal_of(struct worded_proposal *out,
                                                       const char *text)
{
    const bool keep = *text == '+';
    size_t count = 0;
    for (text += keep; count == 0 || *text != '\0'; count++) {
        ck_assert_uint_lt(count, PROPOSAL_WORDS_MAX);
        out->words[count] = (struct bytes){text, strcspn(text, " ")};
        text += out->words[count].size;
        text += *text == ' ';
    }
    const bool rest = out->words[0].size > 0 && out->words[0].data[out->words[0].size - 1] == '*';
    out->words[0].size -= rest;
    out->proposal = (struct group_proposal){out->words[0], out->words + 1, count - 1, keep, rest};
    return &out->proposal;
}

static inline const struct key_groups *groups_begun(const struct key_groups *groups,
                                                    const char *text)
{
    struct worded_proposal proposal;
    const struct key_groups *next = NULL;
    char why[GROUPS_WHY_SIZE] = "";
    ck_assert_msg(key_groups_begin(groups, proposal_of(&proposal, text), &next, why) == TORC_OK,
                  "%s: %s", text, why);
    key_groups_release(groups);
    return next;
}

static inline const struct key_groups *groups_stepped(const struct key_groups *groups,
                                                      enum key_groups_failure failure)
{
    const struct key_groups *next = key_groups_next(groups, failure);
    ck_assert_ptr_nonnull(next);
    ck_assert_uint_eq(next->version, groups->version + 1);
    key_groups_release(groups);
    return next;
}

static inline const struct key_groups *groups_at(const struct key_groups *groups,
                                                 enum key_groups_step step)
{
    while (groups->step != step) {
        groups = groups_stepped(groups, GROUPS_NO_FAILURE);
    }
    return groups;
}

static inline const struct key_groups *groups_changed(const struct key_groups *groups,
                                                      const char *text)
{
    return groups_at(groups_begun(groups, text), GROUPS_STEADY);
}

/* After the change, whose deletions are not on disk yet. */
static inline const struct key_groups *groups_unsaved(const struct key_groups *groups,
                                                      const char *text)
{
    groups = groups_at(groups_begun(groups, text), GROUPS_CLEAN);
    const struct key_groups *next = key_groups_end_unsaved(groups);
    key_groups_release(groups);
    return next;
}

#endif
