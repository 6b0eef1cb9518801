/* The settings have a record of each node's options. Those of replaced nodes must not fill them. */
#include "base/error.h"
#include "node/access/access.h"
#include "node/requests/commands/shared_change.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "access:options:"

/* Settings with records of the second member, and of `strangers` nodes that are in no view. */
static struct settings *settings_with(size_t strangers)
{
    char(*names)[sizeof(PREFIX) + NODE_ID_TEXT_SIZE] = calloc(strangers + 1, sizeof(*names));
    struct setting_edit *edits = calloc(strangers + 1, sizeof(*edits));
    for (size_t i = 0; i <= strangers; i++) {
        const struct node_id stranger = {{(uint8_t)i, (uint8_t)(i >> 8), 7}};
        const struct node_id id = i == 0 ? fake_id(1) : stranger;
        node_id_format(&id, stpcpy(names[i], PREFIX));
        edits[i] = (struct setting_edit){.name = bytes_of(names[i]), .value = BYTES_LITERAL("x")};
    }
    struct settings *none = settings_create();
    struct settings *settings = NULL;
    const struct settings_number first = {1, 1};
    ck_assert_int_eq(settings_change(none, first, 1, edits, strangers + 1, &settings), TORC_OK);
    settings_release(none);
    free(edits);
    free(names);
    return settings;
}

START_TEST(records_of_replaced_nodes_go_when_there_are_very_many)
{
    const size_t strangers = _i == 0 ? 10 : NODES_MAX;
    struct fake_node *fake = fake_node_create();
    struct node *node = &fake->node;
    const struct fake_view view = {.epoch = 1, .status = {NODE_UP, NODE_UP, NODE_UP}};
    ck_assert(fake_node_install(fake, &view));
    node->control_loop = ev_loop_new(EVFLAG_AUTO);
    node->access->options.given = true;
    struct settings *settings = settings_with(strangers);
    (void)user_options_follow(&node->access->options, node, settings,
                              &(struct access_cluster_state){.current = true});

    char *mail = (char *)mailbox_take(&node->shared_changes);
    ck_assert_ptr_nonnull(mail);
    struct shared_change *change = (void *)(mail - offsetof(struct shared_change, mail));
    struct setting_edit *edits = NULL;
    size_t count = 0;
    size_t removed = 0;
    ck_assert_int_eq(setting_edits_decode(buf_bytes(&change->edits), &edits, &count), TORC_OK);
    for (size_t i = 0; i < count; i++) {
        removed += edits[i].remove;
    }
    ck_assert_uint_eq(removed, _i == 0 ? 0 : strangers);
    free(edits);
    shared_change_destroy(change);
    settings_release(settings);
    ev_loop_destroy(node->control_loop);
    fake_node_destroy(fake);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("option records");
    TCase *tcase = tcase_create("option records");
    tcase_set_timeout(tcase, 60);
    const int cases = SETTINGS_COUNT_MAX > NODES_MAX ? 2 : 1; /* tiny limits hold too few */
    tcase_add_loop_test(tcase, records_of_replaced_nodes_go_when_there_are_very_many, 0, cases);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
