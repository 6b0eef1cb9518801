#include "base/error.h"
#include "base/prng.h"
#include "ring/placement/placement.h"

#include <check.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MEMBERS_MAX 1000
#define GOLDEN_SUM 4165219844u /* see the_result_is_the_same_on_every_machine_and_release */

struct cluster {
    size_t count;
    struct placement_member members[MEMBERS_MAX];
    char zones[MEMBERS_MAX][16];
};

static struct cluster cluster;
static struct placement placed;
static struct placement other;

/* `count` members of weight 1 in `zones` zones in turn; 0 zones: none has one. */
static void make_cluster(struct cluster *out, uint64_t seed, size_t count, unsigned zones)
{
    struct prng prng;
    prng_init(&prng, seed);
    out->count = count;
    for (size_t i = 0; i < count; i++) {
        node_id_generate(&out->members[i].id, &prng);
        out->members[i].weight = WEIGHT_UNIT;
        out->zones[i][0] = '\0';
        if (zones > 0) {
            snprintf(out->zones[i], sizeof(out->zones[i]), "z%u", (unsigned)(i % zones));
        }
        out->members[i].zone = out->zones[i];
    }
}

static void build(struct placement *out, const struct cluster *from, unsigned copies)
{
    ck_assert_int_eq(placement_build(out, from->members, from->count, copies), 0);
}

static uint32_t load_of(const struct placement *placement, unsigned rank, size_t member)
{
    uint32_t load = 0;
    for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
        load += placement->owners[rank][slot] == member ? 1 : 0;
    }
    return load;
}

static uint64_t weight_sum(const struct cluster *of)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < of->count; i++) {
        sum += of->members[i].weight;
    }
    return sum;
}

/* ceil(1.05 x weighted share) */
static uint32_t bound_of(const struct cluster *of, size_t member, uint64_t sum)
{
    uint64_t slots = UINT64_C(21) * SLOT_COUNT * of->members[member].weight;
    return (uint32_t)((slots + 20 * sum - 1) / (20 * sum));
}

static void expect_bounds(const struct placement *placement, const struct cluster *of,
                          unsigned ranks)
{
    for (unsigned rank = 0; rank < ranks; rank++) {
        static uint32_t loads[MEMBERS_MAX];
        memset(loads, 0, sizeof(loads));
        for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
            loads[placement->owners[rank][slot]]++;
        }
        uint64_t sum = weight_sum(of);
        for (size_t i = 0; i < of->count; i++) {
            uint32_t bound = bound_of(of, i, sum);
            if (loads[i] > bound) {
                ck_abort_msg("%zu members, rank %u: %u slots, bound %u", of->count, rank, loads[i],
                             bound);
            }
        }
    }
}

static bool owners_are_right(const struct placement *placement, const struct cluster *of,
                             unsigned ranks, size_t slot)
{
    for (unsigned rank = 0; rank < COPIES_MAX; rank++) {
        uint16_t owner = placement->owners[rank][slot];
        if (rank >= ranks) {
            if (owner != PLACEMENT_NONE) {
                return false;
            }
            continue;
        }
        if (owner >= of->count || of->members[owner].weight == 0) {
            return false;
        }
        for (unsigned lower = 0; lower < rank; lower++) {
            if (owner == placement->owners[lower][slot]) {
                return false;
            }
        }
    }
    return true;
}

/* Full, in range, distinct; nothing past the ranks that there are. */
static void expect_owners(const struct placement *placement, const struct cluster *of,
                          unsigned copies)
{
    unsigned ranks = 0;
    for (size_t i = 0; i < of->count && ranks < copies; i++) {
        ranks += of->members[i].weight > 0 ? 1 : 0;
    }
    /* An assertion of Check for each slot would take longer than the placement. */
    size_t wrong = SLOT_COUNT;
    for (size_t slot = 0; slot < SLOT_COUNT && wrong == SLOT_COUNT; slot++) {
        wrong = owners_are_right(placement, of, ranks, slot) ? wrong : slot;
    }
    ck_assert_msg(wrong == SLOT_COUNT, "slot %zu", wrong);
}

/* Slots with two owners in one zone. */
static size_t shared_zones(const struct placement *placement, const struct cluster *of,
                           unsigned copies)
{
    size_t shared = 0;
    for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
        bool found = false;
        for (unsigned rank = 1; rank < copies; rank++) {
            for (unsigned lower = 0; lower < rank; lower++) {
                const char *zone = of->members[placement->owners[rank][slot]].zone;
                found =
                    found || (zone[0] != '\0' &&
                              strcmp(zone, of->members[placement->owners[lower][slot]].zone) == 0);
            }
        }
        shared += found ? 1 : 0;
    }
    return shared;
}

START_TEST(refuses_what_it_cannot_place)
{
    make_cluster(&cluster, 1, 3, 0);
    ck_assert_int_eq(placement_build(&placed, cluster.members, 3, 0), TORC_EINVAL);
    ck_assert_int_eq(placement_build(&placed, cluster.members, 3, COPIES_MAX + 1), TORC_EINVAL);
    ck_assert_int_eq(placement_build(&placed, cluster.members, NODES_MAX + 1, 2), TORC_EINVAL);
    cluster.members[2].id = cluster.members[0].id;
    ck_assert_int_eq(placement_build(&placed, cluster.members, 3, 2), TORC_EINVAL);
}
END_TEST

START_TEST(few_members_own_what_there_is)
{
    for (size_t count = 0; count <= 4; count++) {
        for (unsigned copies = 1; copies <= COPIES_MAX; copies++) {
            make_cluster(&cluster, count, count, 0);
            build(&placed, &cluster, copies);
            expect_owners(&placed, &cluster, copies);
        }
    }
}
END_TEST

START_TEST(order_of_members_does_not_matter)
{
    struct prng prng;
    prng_init(&prng, 5);
    for (int round = 0; round < 8; round++) {
        make_cluster(&cluster, (uint64_t)round, 17, 3);
        cluster.members[3].weight = 2 * WEIGHT_UNIT;
        cluster.members[4].weight = 1;
        build(&placed, &cluster, 3);
        static struct cluster shuffled;
        shuffled = cluster;
        for (size_t i = shuffled.count - 1; i > 0; i--) {
            size_t j = (size_t)prng_below(&prng, i + 1);
            struct placement_member member = shuffled.members[i];
            shuffled.members[i] = shuffled.members[j];
            shuffled.members[j] = member;
        }
        build(&other, &shuffled, 3);
        size_t different = 0;
        for (unsigned rank = 0; rank < 3; rank++) {
            for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
                different += node_id_equal(&cluster.members[placed.owners[rank][slot]].id,
                                           &shuffled.members[other.owners[rank][slot]].id)
                                 ? 0
                                 : 1;
            }
        }
        ck_assert_uint_eq(different, 0);
    }
}
END_TEST

START_TEST(the_result_is_the_same_on_every_machine_and_release)
{
    /* Nodes and clients of different builds must agree. If this fails, ownership has changed and
     * the version of the encoded view must change with it. */
    make_cluster(&cluster, 1, 20, 4);
    cluster.members[7].weight = 2500;
    build(&placed, &cluster, 3);
    uint32_t sum = 0;
    for (unsigned rank = 0; rank < 3; rank++) {
        for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
            sum = sum * 31 + placed.owners[rank][slot];
        }
    }
    ck_assert_uint_eq(sum, GOLDEN_SUM);
}
END_TEST

START_TEST(shares_stay_within_the_bound_at_every_rank)
{
    static const size_t counts[] = {1, 2, 3, 4, 5, 7, 10, 16, 33, 64, 100, 333, 1000};
    for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        for (unsigned copies = 1; copies <= COPIES_MAX; copies++) {
            for (uint64_t seed = 0; seed < (counts[i] < 10 ? 10 : 1); seed++) {
                make_cluster(&cluster, seed, counts[i], 0);
                build(&placed, &cluster, copies);
                expect_owners(&placed, &cluster, copies);
                expect_bounds(&placed, &cluster, copies < counts[i] ? copies : (unsigned)counts[i]);
            }
        }
    }
}
END_TEST

START_TEST(a_change_of_one_node_moves_little_more_than_it_must)
{
    make_cluster(&cluster, 2, 101, 0);
    cluster.count = 2;
    build(&placed, &cluster, 2);
    for (size_t count = 2; count <= 100; count++) {
        /* Member number `count` joins; read backwards, it leaves. */
        cluster.count = count + 1;
        build(&other, &cluster, 2);
        uint32_t moved = 0;
        for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
            moved += placed.owners[0][slot] != other.owners[0][slot] ? 1 : 0;
        }
        uint32_t least_added = (uint32_t)(SLOT_COUNT / (count + 1));
        uint32_t least_removed = load_of(&other, 0, count);
        ck_assert_msg(moved <= 1.25 * least_added, "adding to %zu: %u moved, least %u", count,
                      moved, least_added);
        ck_assert_msg(moved <= 1.25 * least_removed, "removing from %zu: %u moved, least %u",
                      count + 1, moved, least_removed);
        ck_assert_uint_ge(moved, least_removed);
        placed = other;
    }
}
END_TEST

START_TEST(who_takes_over_from_a_removed_primary_mostly_has_the_data)
{
    make_cluster(&cluster, 3, 10, 0);
    build(&placed, &cluster, 2);
    cluster.count = 9;
    build(&other, &cluster, 2);
    uint32_t primary_slots = 0;
    uint32_t had = 0;
    for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
        if (placed.owners[0][slot] == 9) {
            primary_slots++;
            had += other.owners[0][slot] == placed.owners[1][slot] ? 1 : 0;
        }
    }
    ck_assert_uint_gt(primary_slots, 0);
    ck_assert_msg(had >= 0.9 * primary_slots, "%u of %u", had, primary_slots);
}
END_TEST

START_TEST(neighbouring_slots_mostly_share_their_owners)
{
    make_cluster(&cluster, 4, 3, 0);
    build(&placed, &cluster, 2);
    size_t runs = 1;
    for (size_t slot = 1; slot < SLOT_COUNT; slot++) {
        runs += placed.owners[0][slot] != placed.owners[0][slot - 1] ||
                        placed.owners[1][slot] != placed.owners[1][slot - 1]
                    ? 1
                    : 0;
    }
    /* No more than one for each token. */
    ck_assert_uint_le(runs, 3 * PLACEMENT_TOKENS_PER_UNIT);
}
END_TEST

START_TEST(owners_are_in_distinct_zones_where_there_are_enough)
{
    for (unsigned zones = 2; zones <= 5; zones++) {
        for (unsigned copies = 2; copies <= zones && copies <= COPIES_MAX; copies++) {
            for (size_t each = 1; each <= 8; each += each) {
                for (uint64_t seed = 0; seed < 4; seed++) {
                    make_cluster(&cluster, seed, zones * each, zones);
                    build(&placed, &cluster, copies);
                    expect_owners(&placed, &cluster, copies);
                    expect_bounds(&placed, &cluster, copies);
                    ck_assert_msg(shared_zones(&placed, &cluster, copies) == 0,
                                  "%u zones of %zu, %u copies, seed %u", zones, each, copies,
                                  (unsigned)seed);
                }
            }
        }
    }
}
END_TEST

START_TEST(unequal_zones_are_kept_apart_as_far_as_bounds_allow)
{
    /* Four in one zone, three and three in others: enough room to keep every slot apart. */
    make_cluster(&cluster, 1, 10, 3);
    build(&placed, &cluster, 2);
    ck_assert_uint_eq(shared_zones(&placed, &cluster, 2), 0);
    expect_bounds(&placed, &cluster, 2);

    /* One node alone in its zone beside nine: it is replica of what its bound allows and not of
     * 90 % of the slots; the others have both owners in the big zone. */
    make_cluster(&cluster, 1, 10, 1);
    strcpy(cluster.zones[9], "alone");
    build(&placed, &cluster, 2);
    expect_owners(&placed, &cluster, 2);
    expect_bounds(&placed, &cluster, 2);
    ck_assert_uint_eq(load_of(&placed, 1, 9), bound_of(&cluster, 9, weight_sum(&cluster)));
    ck_assert_uint_eq(shared_zones(&placed, &cluster, 2),
                      SLOT_COUNT - load_of(&placed, 0, 9) - load_of(&placed, 1, 9));

    /* More copies than zones: full all the same. */
    make_cluster(&cluster, 1, 9, 2);
    build(&placed, &cluster, 4);
    expect_owners(&placed, &cluster, 4);
    expect_bounds(&placed, &cluster, 4);
}
END_TEST

START_TEST(weights_are_respected)
{
    make_cluster(&cluster, 6, 12, 0);
    cluster.members[0].weight = 2 * WEIGHT_UNIT;
    cluster.members[1].weight = WEIGHT_UNIT / 2;
    cluster.members[2].weight = 0;
    cluster.members[3].weight = 1;
    build(&placed, &cluster, 2);
    expect_owners(&placed, &cluster, 2);
    expect_bounds(&placed, &cluster, 2);
    double unit = SLOT_COUNT / ((double)weight_sum(&cluster) / WEIGHT_UNIT);
    for (unsigned rank = 0; rank < 2; rank++) {
        ck_assert_double_ge(load_of(&placed, rank, 0), 0.8 * 2 * unit);
        ck_assert_double_ge(load_of(&placed, rank, 1), 0.8 * 0.5 * unit);
        ck_assert_double_ge(load_of(&placed, rank, 5), 0.8 * unit);
        ck_assert_uint_eq(load_of(&placed, rank, 2), 0);
    }
    for (size_t i = 0; i < cluster.count; i++) {
        cluster.members[i].weight = 0;
    }
    build(&placed, &cluster, 2);
    expect_owners(&placed, &cluster, 2);
}
END_TEST

START_TEST(a_node_too_heavy_for_its_share_of_replicas_leaves_them_to_the_others)
{
    for (unsigned copies = 2; copies <= 3; copies++) {
        make_cluster(&cluster, 8, 3, 0);
        cluster.members[0].weight = 10 * WEIGHT_UNIT;
        build(&placed, &cluster, copies);
        expect_owners(&placed, &cluster, copies);
        expect_bounds(&placed, &cluster, 1);
        /* Each light node is replica of half of what the heavy one leads. */
        double light = (SLOT_COUNT - SLOT_COUNT * 2 / 12.0) / 2;
        ck_assert_double_le(load_of(&placed, 1, 1), 1.05 * light + 1);
        ck_assert_double_le(load_of(&placed, 1, 2), 1.05 * light + 1);
    }
    /* Half of all weight: replica of nearly all that it does not lead. */
    make_cluster(&cluster, 8, 4, 0);
    cluster.members[0].weight = 3 * WEIGHT_UNIT;
    build(&placed, &cluster, 2);
    expect_owners(&placed, &cluster, 2);
    expect_bounds(&placed, &cluster, 2);
}
END_TEST

START_TEST(awkward_clusters_are_full_and_quick)
{
    /* One member in a zone of its own with a single token among 300 heavy ones of another. */
    make_cluster(&cluster, 9, 301, 1);
    for (size_t i = 0; i < 300; i++) {
        cluster.members[i].weight = WEIGHT_MAX;
    }
    strcpy(cluster.zones[300], "alone");
    cluster.members[300].weight = 1;
    build(&placed, &cluster, 4);
    expect_owners(&placed, &cluster, 4);
    expect_bounds(&placed, &cluster, 4);

    struct prng prng;
    prng_init(&prng, 11);
    for (uint64_t seed = 0; seed < 30; seed++) {
        size_t count = 1 + (size_t)prng_below(&prng, 30);
        make_cluster(&cluster, seed, count, 1 + (unsigned)prng_below(&prng, 5));
        for (size_t i = 0; i < count; i++) {
            uint64_t kind = prng_below(&prng, 4);
            cluster.members[i].weight = kind == 0   ? (uint32_t)prng_below(&prng, WEIGHT_MAX)
                                        : kind == 1 ? (uint32_t)prng_below(&prng, 3)
                                                    : WEIGHT_UNIT;
        }
        unsigned copies = 1 + (unsigned)prng_below(&prng, COPIES_MAX);
        build(&placed, &cluster, copies);
        expect_owners(&placed, &cluster, copies);
        if (weight_sum(&cluster) > 0) {
            expect_bounds(&placed, &cluster, 1);
        }
    }
}
END_TEST

/* `./dev bench failover` shows how long it takes. */
START_TEST(a_thousand_nodes_are_placed)
{
    make_cluster(&cluster, 10, 1000, 3);
    build(&placed, &cluster, 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("placement");
    TCase *tcase = tcase_create("placement");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, refuses_what_it_cannot_place);
    tcase_add_test(tcase, few_members_own_what_there_is);
    tcase_add_test(tcase, order_of_members_does_not_matter);
    tcase_add_test(tcase, the_result_is_the_same_on_every_machine_and_release);
    tcase_add_test(tcase, shares_stay_within_the_bound_at_every_rank);
    tcase_add_test(tcase, a_change_of_one_node_moves_little_more_than_it_must);
    tcase_add_test(tcase, who_takes_over_from_a_removed_primary_mostly_has_the_data);
    tcase_add_test(tcase, neighbouring_slots_mostly_share_their_owners);
    tcase_add_test(tcase, owners_are_in_distinct_zones_where_there_are_enough);
    tcase_add_test(tcase, unequal_zones_are_kept_apart_as_far_as_bounds_allow);
    tcase_add_test(tcase, weights_are_respected);
    tcase_add_test(tcase, a_node_too_heavy_for_its_share_of_replicas_leaves_them_to_the_others);
    tcase_add_test(tcase, awkward_clusters_are_full_and_quick);
    tcase_add_test(tcase, a_thousand_nodes_are_placed);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
