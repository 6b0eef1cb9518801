/*
 * The scenario of persistence. Several times in a run, some nodes or all lose power, are killed or
 * stop in order, also during other faults and while they recover. An operator saves, and changes
 * the mode. Each time that the cluster has healed, journals.h checks what is left.
 */
#ifndef TORC_TESTS_SIM_REAL_OUTAGES_H
#define TORC_TESTS_SIM_REAL_OUTAGES_H

#include "tests/sim/real/client.h"

void outages_set_up(void);
void outages_set_up_one_node(void); /* with --persist always, and damage */
void outages_set_up_changing_modes(void);
void outages_set_up_pins(void);        /* the pins also change just before an outage */
void outages_set_up_older_files(void); /* see older_files.h */
void outages_play(struct client *client);

void outages_set_up_three_nodes(void);
void outages_after_a_late_cut(struct client *client);
void outages_after_a_start_on_a_bad_disk(struct client *client);
void outages_after_a_partial_save(struct client *client);
void outages_after_files_were_removed(struct client *client);

void outages_set_up_two_copies(void);
void outages_after_the_saver_was_cut_off(struct client *client);
void outages_set_up_two_logs(void);
void outages_after_a_refill_from_a_bad_disk(struct client *client);
void outages_set_up_always(void);
void outages_after_a_refill_to_a_bad_disk(struct client *client);
void outages_set_up_small_nodes(void);
void outages_with_a_large_slot(struct client *client);
void outages_after_a_save_at_a_late_node(struct client *client);
void outages_with_proposals_at_a_late_node(struct client *client);

void outages_set_up_without_acks(void);
void outages_after_a_slow_replica(struct client *client);

#endif
