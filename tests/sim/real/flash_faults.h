/*
 * Scripted scenarios (scripted.h) with flash files that are bad, slow or full. No reply may have a
 * wrong byte, and every wait must end.
 */
#ifndef TORC_TESTS_SIM_REAL_FLASH_FAULTS_H
#define TORC_TESTS_SIM_REAL_FLASH_FAULTS_H

#include "tests/sim/real/scenario.h"

void flash_set_up(void);
void flash_with_a_bad_record(struct client *client);
void flash_with_a_bad_replica(struct client *client);
void flash_with_bad_writes(struct client *client);
void flash_with_a_corrupt_disk(struct client *client);
void flash_with_edits_on_a_corrupt_disk(struct client *client);
void flash_with_a_stall(struct client *client);
void flash_with_a_hanging_disk(struct client *client);
void flash_kept_over_a_restart(struct client *client);
void flash_kept_without_a_copy(struct client *client);
void flash_kept_and_then_a_crash(struct client *client);

void flash_set_up_tiny(void);
void flash_kept_under_edits(struct client *client);
void flash_through_a_failover(struct client *client);

void flash_set_up_three_copies(void);
void flash_lost_in_a_failover(struct client *client);

void flash_set_up_large(void);
void flash_during_a_refill(struct client *client);

void flash_set_up_roomy(void);
void flash_kept_in_the_way(struct client *client);
void flash_beside_a_flood(struct client *client);
void flash_refilled_at_its_rate(struct client *client);
void flash_refilled_with_a_huge_slot(struct client *client);
void flash_refilled_with_a_slot_beyond_its_file(struct client *client);

void flash_set_up_four_roomy_nodes(void);
void flash_sent_a_huge_slot_again(struct client *client);
void flash_catches_up_without_a_quota(struct client *client);

void flash_set_up_limit(void);
void flash_at_a_full_replica(struct client *client);

#endif
