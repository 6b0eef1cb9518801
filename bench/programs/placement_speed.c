/*
 * Prints the milliseconds of CPU that a node needs to place all slots on 1000 nodes in three zones,
 * with two copies. Every node does that for each change of the ring. `./dev bench failover` runs
 * it.
 */
#include "base/prng.h"
#include "ring/placement/placement.h"

#include <stdio.h>
#include <time.h>

#define MEMBERS 1000
#define ROUNDS 5

int main(void)
{
    static const char *const zones[] = {"a", "b", "c"};
    static struct placement_member members[MEMBERS];
    static struct placement placement;
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t i = 0; i < MEMBERS; i++) {
        members[i] = (struct placement_member){.weight = WEIGHT_UNIT, .zone = zones[i % 3]};
        node_id_generate(&members[i].id, &prng);
    }
    const clock_t began = clock();
    for (unsigned round = 0; round < ROUNDS; round++) {
        if (placement_build(&placement, members, MEMBERS, 2) != 0) {
            (void)fprintf(stderr, "placement-speed: out of memory\n");
            return 1;
        }
    }
    printf("%.1f\n", 1000.0 * (double)(clock() - began) / CLOCKS_PER_SEC / ROUNDS);
    return 0;
}
