/*
 * The cluster-wide settings of a simulated cluster: each node's part in agreeing on them, writers
 * that change them at any node, and what must hold. Only in runs with --settings: what goes over
 * the network is drawn anew there.
 */
#ifndef TORC_TESTS_SIM_CLUSTER_SETTINGS_H
#define TORC_TESTS_SIM_CLUSTER_SETTINGS_H

#include "ring/settings/settings_agreement.h"
#include "tests/sim/cluster_node.h"

struct settings_watch;

/* cluster_settings.c: the node */
void sim_settings_start(struct sim_node *node);
void sim_settings_end(struct sim_node *node);
void sim_settings_install(struct sim_node *node);
void sim_settings_tick(struct sim_node *node);
void sim_settings_packet(struct sim_node *node, const struct packet *packet);
/* After every event of the node: sends, writes, and has the checkers look. */
void sim_settings_settle(struct sim_node *node);
void sim_settings_written(struct sim_node *node, uint64_t run);
/* True if there are none, or the node has those that count. */
/* True if some disk lacks settings that the node was to keep. If all processes end now, these may
 * be lost: see docs/guarantees.md. */
bool sim_settings_unsaved(const struct cluster *cluster);
bool sim_settings_current(const struct sim_node *node);

/* check_settings.c: writers and checks */
struct settings_watch *settings_watch_create(void);
void settings_watch_destroy(struct settings_watch *watch);
/* The writers look whether they can go on. */
void settings_watch_event(struct cluster *cluster);
/* The node's set, or what it may do, has changed. */
void check_settings(struct cluster *cluster, struct sim_node *node);
void check_settings_outcome(struct cluster *cluster, const struct sim_node *node, uint64_t id,
                            enum settings_outcome outcome);
/* A process has ended: what it was asked for has no outcome. */
void check_settings_crashed(struct cluster *cluster, const struct sim_node *node);
/* Fills `why` if the settings have not healed. */
void check_settings_healed(const struct cluster *cluster, char *why, size_t size);
/* Once all has healed: every node is asked for a change, and answers soon. */
void settings_watch_last(struct cluster *cluster);
bool settings_watch_answered(const struct cluster *cluster);

#endif
