/* Two trunks that are joined in memory. TORC_SEEDS=N tries so many seeds of the random tests. */
#include "base/prng.h"
#include "node/bus/trunk.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define ENDS_MAX (TRUNK_CHANNELS_MAX + 16)
#define PATTERN_SIZE 251 /* a prime, so that no size of a buffer hides a shift */
#define SEND_MAX (200u * 1024)

/* One end of a channel. Byte i of what it sends is i mod PATTERN_SIZE. */
struct end {
    struct transport transport;
    size_t wanted, sent, received;
    bool ended;
    bool has_large_room; /* at most one end has */
    bool refuses_input;
};

struct side {
    struct trunk trunk;
    struct transport wire; /* closed: the test moves the bytes */
    struct end opened[ENDS_MAX], accepted[ENDS_MAX];
    size_t opened_count, accepted_count;
    struct buf in; /* what the last carry has brought */
    size_t read_directly;
};

static struct transports all;
static struct side sides[2];
static char pattern[SEND_MAX + PATTERN_SIZE];

static bool room(void *context, struct io_call *call)
{
    static char large[SEND_MAX];
    const struct end *end = context;
    if (end->has_large_room) { /* otherwise shared memory */
        call->data = large;
        call->size = sizeof(large);
    }
    return !end->refuses_input;
}

static void stop(struct end *end)
{
    end->ended = true;
    transport_close(&end->transport);
}

static void received(void *context, ssize_t size)
{
    struct end *end = context;
    if (size <= 0) {
        stop(end);
        return;
    }
    ck_assert_int_eq(memcmp(end->transport.transfer->call.data,
                            pattern + end->received % PATTERN_SIZE, (size_t)size),
                     0);
    end->received += (size_t)size;
}

static struct bytes output(void *context)
{
    const struct end *end = context;
    const size_t left = end->wanted - end->sent;
    return (struct bytes){pattern + end->sent % PATTERN_SIZE, left < SEND_MAX ? left : SEND_MAX};
}

static bool sent(void *context, ssize_t size)
{
    struct end *end = context;
    if (size < 0) {
        stop(end);
        return false;
    }
    end->sent += (size_t)size;
    return end->sent < end->wanted;
}

static const struct transport_owner owner = {
    .room = room, .received = received, .output = output, .sent = sent};

static void accept_channel(void *context, struct transport_codec *codec)
{
    struct side *side = context;
    ck_assert_uint_lt(side->accepted_count, ENDS_MAX);
    struct end *end = &side->accepted[side->accepted_count++];
    transport_open_channel(&end->transport, &all, codec, &owner, end);
}

static struct end *open_channel(struct side *side)
{
    struct end *end = &side->opened[side->opened_count++];
    struct transport_codec *codec = trunk_open(&side->trunk);
    ck_assert_ptr_nonnull(codec);
    transport_open_channel(&end->transport, &all, codec, &owner, end);
    return end;
}

static void write_more(struct end *end, size_t size)
{
    end->wanted += size;
    transport_want_send(&end->transport);
}

static size_t read_directly(struct trunk *trunk, char *data, size_t size)
{
    struct side *side = trunk->context;
    struct trunk *from = &sides[side == &sides[0]].trunk;
    ck_assert_uint_le(size, buf_size(&from->out));
    memcpy(data, buf_head(&from->out), size);
    trunk_sent(from, size);
    side->read_directly += size;
    return size;
}

/* Moves at most so many bytes to the other side. Returns how many were waiting. */
static size_t carry(int from, size_t most)
{
    struct trunk *trunk = &sides[from].trunk;
    const size_t waiting = buf_size(&trunk->out);
    struct side *to = &sides[!from];
    ck_assert(trunk_keep_input(&to->trunk));
    const size_t planned = trunk_plan_read(&to->trunk);
    most = planned < most ? planned : most;
    const size_t size = waiting < most ? waiting : most;
    buf_reset(&to->in, SIZE_MAX);
    buf_append(&to->in, buf_head(&trunk->out), size);
    ck_assert(trunk_receive(&to->trunk, buf_bytes(&to->in)));
    trunk_sent(trunk, size);
    return waiting;
}

static void settle(void)
{
    do {
        transports_serve(&all);
    } while (carry(0, SIZE_MAX) + carry(1, SIZE_MAX) > 0);
}

static void setup(void)
{
    memset(sides, 0, sizeof(sides));
    for (size_t i = 0; i < sizeof(pattern); i++) {
        pattern[i] = (char)(i % PATTERN_SIZE);
    }
    for (int i = 0; i < 2; i++) {
        sides[i].trunk = (struct trunk){.accept = accept_channel,
                                        .context = &sides[i],
                                        .read = read_directly,
                                        .wire = &sides[i].wire};
    }
}

static void teardown(void)
{
    for (struct side *side = sides; side < sides + 2; side++) {
        trunk_end(&side->trunk, (struct bytes){NULL, 0});
        buf_deinit(&side->in);
        for (size_t i = 0; i < ENDS_MAX; i++) {
            transport_close(&side->opened[i].transport);
            transport_close(&side->accepted[i].transport);
        }
    }
    transports_deinit(&all);
}

START_TEST(a_channel_that_is_not_read_holds_up_no_other)
{
    struct end *stuck = open_channel(&sides[0]);
    struct end *other = open_channel(&sides[0]);
    settle();
    transport_set_reading(&sides[1].accepted[0].transport, false);
    write_more(stuck, 4 * TRUNK_WINDOW);
    write_more(other, 4 * TRUNK_WINDOW);
    settle();
    ck_assert_uint_eq(stuck->sent, TRUNK_WINDOW);
    ck_assert(transport_is_blocked(&stuck->transport));
    ck_assert_uint_eq(sides[1].accepted[1].received, 4 * TRUNK_WINDOW);
    transport_set_reading(&sides[1].accepted[0].transport, true);
    settle();
    ck_assert_uint_eq(sides[1].accepted[0].received, 4 * TRUNK_WINDOW);
    ck_assert(!transport_is_blocked(&stuck->transport));
}
END_TEST

START_TEST(a_small_message_waits_behind_little_of_a_large_one)
{
    struct end *large = open_channel(&sides[0]);
    struct end *small = open_channel(&sides[0]);
    write_more(large, TRUNK_WINDOW);
    transports_serve(&all);
    write_more(small, 10);
    transports_serve(&all);
    ck_assert_uint_eq(small->sent, 10);
    ck_assert_uint_lt(buf_size(&sides[0].trunk.out), TRUNK_WINDOW / 3);
}
END_TEST

/* Has the first `head` bytes of a large frame arrive, at a channel that is open. */
static void begin_large_frame(struct end *end, size_t head)
{
    write_more(end, 4 * TRUNK_WINDOW);
    transports_serve(&all);
    carry(0, TRUNK_HEADER_SIZE + head);
    transports_serve(&all);
}

START_TEST(a_channel_reads_most_of_large_frames_itself)
{
    struct end *end = open_channel(&sides[0]);
    settle();
    sides[1].accepted[0].has_large_room = true;
    begin_large_frame(end, 100);
    settle();
    ck_assert_uint_eq(sides[1].accepted[0].received, end->wanted);
    ck_assert_uint_gt(sides[1].read_directly, end->wanted * 9 / 10);
}
END_TEST

START_TEST(a_channel_that_leaves_its_frame_unread_delays_others_by_one_round)
{
    struct end *large = open_channel(&sides[0]);
    struct end *small = open_channel(&sides[0]);
    settle();
    begin_large_frame(large, 100);
    sides[1].accepted[0].refuses_input = true;
    write_more(small, 10);
    transports_serve(&all);
    for (int round = 0; round < 2; round++) {
        carry(0, SIZE_MAX);
        transports_serve(&all);
    }
    ck_assert_uint_eq(sides[1].accepted[1].received, 10);
}
END_TEST

START_TEST(input_outlives_the_buffer_that_it_came_in)
{
    struct end *end = open_channel(&sides[0]);
    for (size_t i = 0; i < 20; i++) { /* more frames than a channel borrows */
        write_more(end, 1000);
        transports_send(&all);
    }
    carry(0, SIZE_MAX);
    if (_i == 0) {
        ck_assert(trunk_keep_input(&sides[1].trunk));
    } else {
        trunk_end(&sides[1].trunk, (struct bytes){NULL, 0});
    }
    memset(sides[1].in.data, 0, sides[1].in.capacity);
    transports_serve(&all);
    ck_assert_uint_eq(sides[1].accepted[0].received, 20000);
}
END_TEST

START_TEST(what_was_sent_arrives_before_the_end)
{
    struct end *end = open_channel(&sides[0]);
    write_more(end, 1000);
    transports_serve(&all);
    _i == 0 ? transport_close(&end->transport) : transport_abort(&end->transport);
    settle();
    ck_assert_uint_eq(sides[1].accepted[0].received, 1000);
    ck_assert(sides[1].accepted[0].ended);
    ck_assert_int_eq(end->ended, _i);
}
END_TEST

START_TEST(the_end_of_the_connection_reaches_every_channel)
{
    struct end *first = open_channel(&sides[0]);
    struct end *second = open_channel(&sides[0]);
    write_more(second, 10);
    trunk_end(&sides[0].trunk, (struct bytes){pattern, 7});
    transports_send(&all);
    transports_serve(&all);
    ck_assert(first->ended && second->ended);
    ck_assert_uint_eq(first->received + second->received, 14);
}
END_TEST

#define OPEN_FIRST "\1\0\0\0\0\0\0\2"

static const struct {
    const char *bytes;
    size_t frames;
} invalid[] = {
    {"\1\0\0\0\0\0\0\6", 1},              /* asks for no sender */
    {"\0\0\0\0\1\0\0\6", 1},              /* for no worker */
    {"\1\0\0\0\1\0\0\7", 1},              /* no such kind */
    {"\1\0\0\x80\0\0\0\2", 1},            /* opens a channel in the receiver's name */
    {"\1\0\0\0\1\0\0\2", 1},              /* an opening with a size */
    {OPEN_FIRST OPEN_FIRST, 2},           /* twice */
    {OPEN_FIRST "\1\0\0\0\1\0\x08\1", 2}, /* data beyond the window */
    {OPEN_FIRST "\1\0\0\0\1\0\0\3", 2},   /* credit for what was never sent */
    {OPEN_FIRST "\1\0\0\0\1\0\0\4", 2},   /* a closing with a size */
};

START_TEST(invalid_frames_are_refused)
{
    const size_t valid = (invalid[_i].frames - 1) * TRUNK_HEADER_SIZE;
    ck_assert(trunk_receive(&sides[0].trunk, (struct bytes){invalid[_i].bytes, valid}));
    ck_assert(!trunk_receive(&sides[0].trunk,
                             (struct bytes){invalid[_i].bytes + valid, TRUNK_HEADER_SIZE}));
}
END_TEST

START_TEST(a_peer_may_open_only_so_many_channels)
{
    for (size_t i = 0; i < TRUNK_CHANNELS_MAX; i++) {
        open_channel(&sides[0]);
    }
    transport_close(&sides[0].opened[0].transport);
    open_channel(&sides[0]);
    settle();
    open_channel(&sides[0]);
    ck_assert(!trunk_receive(&sides[1].trunk, buf_bytes(&sides[0].trunk.out)));
}
END_TEST

START_TEST(a_need_for_workers_travels_once_with_data)
{
    struct width_exchange here = {.told = 16 << TOLD_WORKERS_SHIFT | 2 << TOLD_SENDERS_SHIFT};
    struct width_exchange there = {0};
    sides[0].trunk.widths = &here;
    sides[1].trunk.widths = &there;
    struct end *end = open_channel(&sides[0]);
    write_more(end, 1);
    settle();
    ck_assert_uint_eq(atomic_exchange(&there.asked_workers, 0), 1 << 15);
    ck_assert_uint_eq(there.asked_senders, 1 << 1);
    write_more(end, 1);
    settle();
    ck_assert_uint_eq(there.asked_workers | here.asked_workers, 0);
    sides[0].trunk.widths = sides[1].trunk.widths = NULL;
}
END_TEST

static void do_anything(struct prng *prng)
{
    const int index = (int)prng_below(prng, 2);
    struct side *side = &sides[index];
    const bool own = prng_below(prng, 2) == 0;
    const size_t count = own ? side->opened_count : side->accepted_count;
    struct end *end =
        count == 0 ? NULL : &(own ? side->opened : side->accepted)[prng_below(prng, count)];
    const size_t size = (size_t)prng_below(prng, UINT64_C(1) << prng_below(prng, 20));
    const uint64_t choice = prng_below(prng, 100);
    if (choice < 3 && side->opened_count < 6) {
        open_channel(side);
    } else if (choice < 40) {
        carry(index, size);
    } else if (choice < 60 || end == NULL) {
        choice % 2 == 0 ? transports_receive(&all) : transports_send(&all);
    } else if (choice < 85) {
        write_more(end, size);
    } else if (choice < 99 || size > 3) {
        transport_set_reading(&end->transport, choice % 2 == 0);
    } else {
        stop(end);
    }
}

START_TEST(any_order_of_events_delivers_all_in_order)
{
    struct prng prng;
    prng_init(&prng, (uint64_t)_i);
    for (int step = 0; step < 2000; step++) {
        do_anything(&prng);
    }
    settle();
    for (size_t i = 0; i < 2 * ENDS_MAX; i++) {
        transport_set_reading(&sides[i % 2].opened[i / 2].transport, true);
        transport_set_reading(&sides[i % 2].accepted[i / 2].transport, true);
    }
    settle();
    for (int index = 0; index < 2; index++) {
        ck_assert_uint_eq(sides[index].opened_count, sides[!index].accepted_count);
        for (size_t i = 0; i < sides[index].opened_count; i++) {
            const struct end *a = &sides[index].opened[i];
            const struct end *b = &sides[!index].accepted[i];
            ck_assert_int_eq(a->ended, b->ended);
            ck_assert(a->ended || (a->received == b->wanted && b->received == a->wanted));
        }
    }
}
END_TEST

int main(void)
{
    const char *seeds = getenv("TORC_SEEDS");
    Suite *suite = suite_create("trunk");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, a_channel_that_is_not_read_holds_up_no_other);
    tcase_add_test(tests, a_small_message_waits_behind_little_of_a_large_one);
    tcase_add_test(tests, a_channel_reads_most_of_large_frames_itself);
    tcase_add_test(tests, a_channel_that_leaves_its_frame_unread_delays_others_by_one_round);
    tcase_add_loop_test(tests, input_outlives_the_buffer_that_it_came_in, 0, 2);
    tcase_add_loop_test(tests, what_was_sent_arrives_before_the_end, 0, 2);
    tcase_add_test(tests, the_end_of_the_connection_reaches_every_channel);
    tcase_add_loop_test(tests, invalid_frames_are_refused, 0, sizeof(invalid) / sizeof(*invalid));
    tcase_add_test(tests, a_need_for_workers_travels_once_with_data);
    tcase_add_test(tests, a_peer_may_open_only_so_many_channels);
    tcase_add_loop_test(tests, any_order_of_events_delivers_all_in_order, 0,
                        seeds == NULL ? 10 : (int)strtol(seeds, NULL, 10));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
