#include "node/os/resolver.h"

#include "base/error.h"

#include <check.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

/* A name server of the test's own: it is silent about names that begin with "silent" until
 * `speak` is posted, knows none that begin with "no", and gives all others the next address. */
static sem_t speak;
static sem_t answers;
static sem_t questions; /* posted for each lookup that began */
static _Atomic unsigned lookups;
static struct resolver *resolver;

static void look_up(const char *host, bool ipv4_only, struct address_list *out)
{
    (void)ipv4_only;
    const unsigned number = atomic_fetch_add(&lookups, 1) + 1;
    sem_post(&questions);
    if (strncmp(host, "silent", 6) == 0) {
        sem_wait(&speak);
    }
    out->items[0] = (struct gossip_address){.ip[15] = (uint8_t)number};
    out->count = strncmp(host, "no", 2) != 0 ? 1 : 0;
}

static void on_answer(void *context)
{
    sem_post(context);
}

static void setup(void)
{
    sem_init(&speak, 0, 0);
    sem_init(&answers, 0, 0);
    sem_init(&questions, 0, 0);
    atomic_store(&lookups, 0);
    const struct resolver_options options = {
        .lookup = look_up, .answered = on_answer, .context = &answers};
    resolver = resolver_create(&options);
    ck_assert_ptr_nonnull(resolver);
}

static int find(const char *host, uint64_t now_ms, struct gossip_address *out)
{
    return resolver_find(resolver, host, 7, now_ms, out);
}

START_TEST(literal_addresses_need_no_lookup)
{
    struct gossip_address address;
    ck_assert_int_eq(find("10.1.2.3", 1, &address), TORC_OK);
    ck_assert_uint_eq(address.ip[15], 3);
    ck_assert_uint_eq(address.port, 7);
    ck_assert_int_eq(find("::9", 1, &address), TORC_OK);
    ck_assert_uint_eq(address.ip[15], 9);
    ck_assert_uint_eq(atomic_load(&lookups), 0);
    resolver_destroy(resolver);
}
END_TEST

START_TEST(a_silent_name_server_holds_nobody_up)
{
    struct gossip_address address;
    const char *const silent[] = {"silent-a", "silent-b", "silent-c", "silent-d", "silent-e"};
    for (size_t i = 0; i < 5; i++) {
        ck_assert_int_eq(find(silent[i], 1, &address), TORC_EAGAIN);
    }
    ck_assert_int_eq(find("known", 1, &address), TORC_EAGAIN);
    sem_wait(&answers); /* of the only one that can be answered */
    ck_assert_int_eq(find("known", 2, &address), TORC_OK);
    ck_assert_uint_eq(address.port, 7);
    for (int i = 0; i < 6; i++) {
        sem_wait(&questions); /* each name has a thread, which begins when it likes */
    }
    ck_assert_int_eq(find("silent-a", 99999, &address), TORC_EAGAIN);
    ck_assert_uint_eq(atomic_load(&lookups), 6);
    resolver_destroy(resolver); /* with lookups under way */
    for (int i = 0; i < 5; i++) {
        sem_post(&speak);
    }
    ck_assert_int_ne(sem_trywait(&answers), 0);
}
END_TEST

START_TEST(an_answer_is_renewed_for_who_asks_again)
{
    struct gossip_address first;
    struct gossip_address address;
    ck_assert_int_eq(find("moving", 1000, &address), TORC_EAGAIN);
    sem_wait(&answers);
    ck_assert_int_eq(find("moving", 1001, &first), TORC_OK);
    ck_assert_uint_eq(atomic_load(&lookups), 1);
    ck_assert_int_eq(find("moving", 20000, &address), TORC_OK); /* the last known, at once */
    ck_assert_uint_eq(address.ip[15], first.ip[15]);
    sem_wait(&answers);
    ck_assert_int_eq(find("moving", 20001, &address), TORC_OK);
    ck_assert_uint_ne(address.ip[15], first.ip[15]);
    ck_assert_uint_eq(atomic_load(&lookups), 2);
    resolver_destroy(resolver);
}
END_TEST

START_TEST(a_name_that_is_not_known_is_looked_up_again)
{
    struct gossip_address address = {.port = 0};
    ck_assert_int_eq(find("nobody", 1000, &address), TORC_EAGAIN);
    sem_wait(&answers);
    ck_assert_int_eq(find("nobody", 1001, &address), TORC_ERESOLVE);
    ck_assert_uint_eq(address.port, 0); /* with a port it would pass for an address */
    ck_assert_uint_eq(atomic_load(&lookups), 1);
    ck_assert_int_eq(find("nobody", 3000, &address), TORC_ERESOLVE);
    sem_wait(&answers);
    ck_assert_uint_eq(atomic_load(&lookups), 2);
    resolver_destroy(resolver);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("resolver");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, literal_addresses_need_no_lookup);
    tcase_add_test(tests, a_silent_name_server_holds_nobody_up);
    tcase_add_test(tests, an_answer_is_renewed_for_who_asks_again);
    tcase_add_test(tests, a_name_that_is_not_known_is_looked_up_again);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
