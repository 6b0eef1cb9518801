/* Sealers on a network in memory, which records every datagram. */
#include "base/prng.h"
#include "node/security/sealer.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define NODES 3
#define PACKETS_MAX 8192
#define OLD "the secret of last year"
#define NEW "the secret of this year"

struct packet {
    uint16_t from, to;
    size_t size;
    char data[GOSSIP_DATAGRAM_SIZE_MAX];
};

static struct sealer nodes[NODES];
static struct packet packets[PACKETS_MAX];
static size_t sent, carried;
static uint64_t now_ms;

static void record(void *context, const struct gossip_address *to, struct bytes datagram)
{
    ck_assert_uint_lt(sent, PACKETS_MAX);
    packets[sent] = (struct packet){.from = (uint16_t)((struct sealer *)context - nodes),
                                    .to = to->port,
                                    .size = datagram.size};
    memcpy(packets[sent++].data, datagram.data, datagram.size);
}

static void reload(uint16_t node, const char *text)
{
    struct secrets secrets;
    ck_assert_ptr_null(secrets_parse(&secrets, bytes_of(text)));
    ck_assert_int_eq(sealer_start_run(&nodes[node], &secrets, now_ms), 0);
}

static void restart(uint16_t node, const char *text)
{
    sealer_deinit(&nodes[node]);
    nodes[node] =
        (struct sealer){.self = {{(uint8_t)(node + 1)}}, .send = record, .context = &nodes[node]};
    reload(node, text);
}

static void setup(void)
{
    sent = carried = 0;
    now_ms = 100000;
    for (uint16_t i = 0; i < NODES; i++) {
        restart(i, OLD);
    }
}

/* Sends a message of the largest size; returns the last packet that this has caused. */
static struct packet *post(uint16_t from, uint16_t to)
{
    static const char message[SEAL_PLAIN_SIZE_MAX] = "message";
    sealer_send(&nodes[from], &(struct gossip_address){.port = to}, &nodes[to].self,
                (struct bytes){message, sizeof(message)}, now_ms);
    return &packets[sent - 1];
}

static int deliver(const struct packet *packet, uint16_t to)
{
    char scratch[SEAL_PLAIN_SIZE_MAX];
    struct bytes datagram = {packet->data, packet->size};
    enum seal_verdict verdict = sealer_receive(
        &nodes[to], &(struct gossip_address){.port = packet->from}, &datagram, scratch, now_ms);
    if (verdict == SEAL_DELIVER) {
        ck_assert_str_eq(datagram.data, "message");
    }
    return (int)verdict;
}

/* Carries all that is under way. Returns how many messages have arrived. */
static int settle(void)
{
    int count = 0;
    for (; carried < sent; carried++) {
        count += deliver(&packets[carried], packets[carried].to) == SEAL_DELIVER;
    }
    return count;
}

static bool reaches(uint16_t from, uint16_t to)
{
    post(from, to);
    return settle() > 0;
}

START_TEST(a_datagram_opens_once_at_one_run_and_only_unchanged)
{
    ck_assert(reaches(0, 1) && reaches(0, 2));
    struct packet *packet = post(0, 1);
    for (size_t i = 0; i < packet->size; i++) {
        packet->data[i] ^= 2;
        ck_assert_int_gt(deliver(packet, 1), SEAL_GREETED);
        packet->data[i] ^= 2;
    }
    ck_assert_int_eq(deliver(packet, 0), SEAL_INVALID);
    ck_assert_int_eq(deliver(packet, 2), SEAL_INVALID);
    ck_assert_int_eq(deliver(packet, 1), SEAL_DELIVER);
    ck_assert_int_eq(deliver(packet, 1), SEAL_REPLAYED);
    restart(1, OLD);
    carried = 0; /* all again, with the greetings */
    ck_assert_int_eq(settle(), 0);
}
END_TEST

START_TEST(reordering_is_allowed_within_the_window)
{
    ck_assert(reaches(0, 1));
    const struct packet *first = post(0, 1);
    for (int i = 1; i < 1100; i++) {
        post(0, 1);
    }
    for (int i = 0; i < 1100; i++) {
        ck_assert_int_eq(deliver(first + 1099 - i, 1), i < 1024 ? SEAL_DELIVER : SEAL_REPLAYED);
    }
}
END_TEST

START_TEST(a_diverted_hello_does_not_divert_messages)
{
    ck_assert_int_eq(deliver(post(0, 1), 2), SEAL_GREETED);
    settle();
    post(0, 1);
    for (size_t i = 0; i < sent; i++) {
        ck_assert_int_ne(deliver(&packets[i], 2), SEAL_DELIVER);
    }
    now_ms += 100;
    ck_assert(reaches(0, 1));
}
END_TEST

START_TEST(nothing_is_lost_after_a_restart_or_a_rotation)
{
    ck_assert(reaches(0, 1));
    restart(1, OLD);
    ck_assert(reaches(1, 0) && reaches(0, 1));
    for (uint16_t step = 0; step < 4; step++) {
        reload(step % 2, step < 2 ? OLD "\r\n\n " NEW : NEW);
        settle();
        ck_assert(reaches(1, 0) && reaches(0, 1));
    }
    ck_assert_int_eq(deliver(post(2, 0), 0), SEAL_OTHER_SECRET);
    ck_assert(!reaches(0, 2));
}
END_TEST

START_TEST(plain_is_used_only_if_allowed_and_no_welcome_comes)
{
    const struct gossip_address address = {.port = 1};
    nodes[0].allows_plain = true;
    ck_assert_int_eq(deliver(post(0, 1), 1), SEAL_NO_SECRET);
    settle();
    ck_assert(reaches(0, 1));
    now_ms += 2000;
    ck_assert_ptr_nonnull(sealer_choose(&nodes[0], &address, now_ms));
    now_ms += 2000;
    ck_assert_ptr_null(sealer_choose(&nodes[0], &address, now_ms));
    nodes[0].allows_plain = false;
    ck_assert_ptr_nonnull(sealer_choose(&nodes[0], &address, now_ms));
    ck_assert_mem_eq(post(0, 1)->data, SEAL_MAGIC, 4);
}
END_TEST

START_TEST(a_full_table_of_senders_starts_a_new_run)
{
    ck_assert(reaches(0, 1));
    const struct packet old = packets[sent - 1];
    for (int i = 0; i < 2 * NODES_MAX; i++) {
        sent = carried = 0;
        restart(2, OLD);
        deliver(post(2, 1), 1);
    }
    ck_assert_uint_lt(nodes[1].sender_count, 2);
    ck_assert_int_eq(deliver(&old, 1), SEAL_INVALID);
}
END_TEST

START_TEST(under_random_faults_nothing_arrives_twice_or_elsewhere_and_all_recover)
{
    bool arrived[PACKETS_MAX] = {false};
    struct prng prng;
    prng_init(&prng, (uint64_t)_i);
    for (int step = 0; step < 3000; step++) {
        const uint16_t node = (uint16_t)prng_below(&prng, NODES);
        const uint64_t choice = prng_below(&prng, 200);
        now_ms += prng_below(&prng, 10);
        if (sent < 8 || choice < 30) {
            post(node, (uint16_t)((node + 1u + choice % 2) % NODES));
        } else if (choice < 32) {
            (choice == 30 ? restart : reload)(node, OLD);
        } else {
            const size_t at = sent - 1 - prng_below(&prng, choice < 60 ? sent : 8);
            if (deliver(&packets[at], node) == SEAL_DELIVER) {
                ck_assert(!arrived[at] && packets[at].to == node);
                arrived[at] = true;
            }
        }
    }
    ck_assert_ptr_nonnull(memchr(arrived, true, sizeof(arrived)));
    carried = sent;
    for (uint16_t from = 0; from < NODES; from++) {
        now_ms += 600;
        (void)reaches(from, (uint16_t)((from + 1) % NODES));
        ck_assert(reaches(from, (uint16_t)((from + 1) % NODES)));
    }
}
END_TEST

START_TEST(bad_secret_files_are_refused)
{
    static const char *const texts[] = {"",
                                        " \n",
                                        "fifteen letters",
                                        "# the secret of the cluster\n" OLD,
                                        OLD "\n" NEW "\n" OLD,
                                        "\xef\xbb\xbf" OLD,
                                        OLD "\nshort"};
    struct secrets secrets;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        ck_assert_ptr_nonnull(secrets_parse(&secrets, bytes_of(texts[i])));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("sealer");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, a_datagram_opens_once_at_one_run_and_only_unchanged);
    tcase_add_test(tests, reordering_is_allowed_within_the_window);
    tcase_add_test(tests, a_diverted_hello_does_not_divert_messages);
    tcase_add_test(tests, nothing_is_lost_after_a_restart_or_a_rotation);
    tcase_add_test(tests, plain_is_used_only_if_allowed_and_no_welcome_comes);
    tcase_add_test(tests, a_full_table_of_senders_starts_a_new_run);
    tcase_add_loop_test(
        tests, under_random_faults_nothing_arrives_twice_or_elsewhere_and_all_recover, 0, 5);
    tcase_add_test(tests, bad_secret_files_are_refused);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
