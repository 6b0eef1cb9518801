/*
 * Runs the agreement on the cluster-wide settings, such as users, functions and shared options
 * (ring/settings/settings_agreement.h). Passes its messages in and out, writes the settings to
 * disk, and applies new settings at this node. Control thread, unless marked otherwise.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_SETTINGS_DRIVER_H
#define TORC_NODE_CONTROL_VIEWS_SETTINGS_DRIVER_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct settings_driver;

/* What the node knows about its cluster when it starts. */
struct settings_start {
    bool joins;       /* the node will not found a cluster */
    bool was_member;  /* its state file has a view */
    bool may_give_up; /* it has been alone, and waits to join another cluster: see lone_node.h */
};

/* Any thread. A message of the agreement came over the bus. TORC_ENOMEM, TORC_EOVERLOAD. */
int settings_post_message(struct settings_driver *driver, struct bytes message) TORC_MUST_USE;

/* NULL without memory. */
struct settings_driver *settings_driver_create(struct control_thread *thread);
/* Call it after all workers have been destroyed. */
void settings_driver_destroy(struct settings_driver *driver);
/* Before the threads start: reads the file. TORC_E..., logged. */
int settings_driver_open(struct settings_driver *driver, struct settings_start start) TORC_MUST_USE;
/* The path of the settings file. */
const char *settings_driver_path(const struct settings_driver *driver);
/* Starts the agreement, once the cluster is known. TORC_E..., logged. */
int settings_driver_start(struct settings_driver *driver, const struct view *view) TORC_MUST_USE;
/* The node is about to install that view. */
void settings_driver_install(struct settings_driver *driver, const struct view *view);
/* Does what is due. Call it at every tick, and whenever the thread is woken. */
void settings_driver_tick(struct settings_driver *driver);
/* After the last tick: waits until that time for a write that is under way, and begins one more if
 * the file still lacks the newest settings. */
void settings_driver_flush(struct settings_driver *driver, uint64_t until_ms);
/* Gives an error to every client that still waits. Call it before the workers are destroyed. */
void settings_driver_stop(struct settings_driver *driver);

#endif
