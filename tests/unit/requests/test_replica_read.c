/* When a replica answers a read after READONLY, and when it redirects the client. */
#include "node/requests/execute/replica_read.h"

#include "node/core/sessions/session.h"
#include "replication/transactions.h"

#include <check.h>

static struct slot replica = {.copy = {.role = COPY_FOLLOWER, .owner = true, .attached = true}};
static const struct transaction_name name = {.run = 1, .number = 1};

static bool answers_a_read(void)
{
    static struct session session = {.access = ACCESS_DIRECT, .readonly = true};
    static const struct command get = {.flags = COMMAND_READONLY};
    return replica_may_read_stale(&replica,
                                  &(struct execution){.command = &get, .session = &session});
}

/* The record of a transaction over thousands of slots may stay for many seconds. */
START_TEST(a_decided_transaction_does_not_send_reads_away)
{
    transactions_decide(&replica.copy.transactions,
                        &(struct decided){.name = name, .slots = BYTES_LITERAL("\0\1")});
    ck_assert(answers_a_read());
    transactions_forget(&replica.copy.transactions, &name);
}
END_TEST

/* Its client may have the reply already. */
START_TEST(a_prepared_transaction_sends_reads_away_until_it_ends)
{
    transactions_prepare(&replica.copy.transactions, &(struct prepared_effects){.name = name});
    ck_assert(!answers_a_read());
    transactions_unprepare(&replica.copy.transactions);
    ck_assert(answers_a_read());
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("replica_read");
    TCase *tests = tcase_create("replica_read");
    tcase_add_test(tests, a_decided_transaction_does_not_send_reads_away);
    tcase_add_test(tests, a_prepared_transaction_sends_reads_away_until_it_ends);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
