#include "node/store/types/zset/zset_bound.h"
#include "node/store/types/zset/zset_sort.h"
#include "tests/unit/store/support.h"

#define COUNT_MAX 300

static unsigned reads;

static struct bytes read_member(const void *member)
{
    reads++;
    return ((const struct numbered_key *)member)->key;
}

static bool is_before(struct scored a, struct scored b)
{
    const struct zset_bound bound = {.entry = {read_member(b.member), b.score}};
    return zset_lies_before((struct zset_entry){read_member(a.member), a.score}, &bound);
}

static struct numbered_key names[COUNT_MAX];
static struct scored items[COUNT_MAX];

/* The members are distinct, so a strict order also shows that none is lost. */
START_TEST(any_count_is_sorted_by_score_and_member)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t count = 0; count <= COUNT_MAX; count++) {
        for (size_t i = 0; i < count; i++) {
            numbered_key(&names[i], prng_below(&prng, 1000) * COUNT_MAX + i);
            items[i] = (struct scored){(double)prng_below(&prng, 1 + count / 4) - 9, &names[i]};
        }
        require(zset_sort(items, count, read_member) == 0);
        for (size_t i = 1; i < count; i++) {
            require(is_before(items[i - 1], items[i]));
        }
    }
}
END_TEST

START_TEST(either_order_takes_linear_time)
{
    for (size_t i = 0; i < COUNT_MAX; i++) {
        numbered_key(&names[i], _i == 0 ? i : COUNT_MAX - i);
        items[i] = (struct scored){1, &names[i]};
    }
    reads = 0;
    require(zset_sort(items, COUNT_MAX, read_member) == 0);
    ck_assert_uint_le(reads, 2 * COUNT_MAX);
    ck_assert_ptr_eq(items[0].member, &names[_i == 0 ? 0 : COUNT_MAX - 1]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("zset sort");
    TCase *tests = tcase_create("sort");
    tcase_add_test(tests, any_count_is_sorted_by_score_and_member);
    tcase_add_loop_test(tests, either_order_takes_linear_time, 0, 2);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
