#include "tests/sim/cluster_settings.h"

#include "base/error.h"

#include <stdlib.h>

#define WRITE_AGAIN_US 20000

/* What is on the disk is one set as its bytes, or nothing. */
void sim_settings_start(struct sim_node *node)
{
    const struct cluster *cluster = node->cluster;
    struct settings *remembered = NULL;
    if (cluster->settings == NULL) {
        return;
    }
    if (buf_size(&node->disk.settings) > 0 &&
        settings_decode(&remembered, buf_bytes(&node->disk.settings)) != TORC_OK) {
        abort();
    }
    struct settings_options options = {
        .self = node->id,
        .incarnation = node->incarnation,
        .cluster_id = quorum_view(node->quorum)->cluster_id,
        .break_answer_early = cluster->variant == VARIANT_SETTINGS_ANSWERED_EARLY,
        .break_ask_nobody = cluster->variant == VARIANT_SETTINGS_ASK_NOBODY,
        .break_old_reign = cluster->variant == VARIANT_SETTINGS_OLD_REIGN};
    node->settings = settings_agreement_create(&options, remembered);
    if (node->settings == NULL) {
        abort();
    }
    settings_release(remembered);
    node->settings_unsaved = false;
    node->settings_seen = (struct settings_number){0};
    node->settings_done_seen = UINT64_MAX;
}

void sim_settings_end(struct sim_node *node)
{
    if (node->settings != NULL) {
        check_settings_crashed(node->cluster, node);
    }
    settings_agreement_destroy(node->settings);
    settings_release(node->settings_writing);
    node->settings = NULL;
    node->settings_writing = NULL;
}

void sim_settings_install(struct sim_node *node)
{
    if (node->settings != NULL) {
        settings_agreement_install(node->settings, node->view, sim_now_ms(node));
    }
}

void sim_settings_tick(struct sim_node *node)
{
    if (node->settings != NULL) {
        int self = node->view == NULL ? -1 : view_find(node->view, &node->id);
        bool syncing = self >= 0 && node->view->nodes[self].status == NODE_SYNCING;
        settings_agreement_tick(node->settings, syncing || sim_has_lease(node), sim_now_ms(node));
    }
}

bool sim_settings_unsaved(const struct cluster *cluster)
{
    bool unsaved = false;
    for (size_t i = 0; i < cluster->node_count && cluster->settings != NULL; i++) {
        unsaved =
            unsaved || cluster->nodes[i]->disk_full > 0 || cluster->nodes[i]->settings_unsaved;
    }
    return unsaved;
}

bool sim_settings_current(const struct sim_node *node)
{
    return node->settings == NULL || settings_agreement_is_current(node->settings);
}

void sim_settings_packet(struct sim_node *node, const struct packet *packet)
{
    if (node->settings == NULL) {
        return;
    }
    sim_settings_tick(node); /* its lease may have ended while it stood still */
    int result = settings_agreement_receive(
        node->settings, (struct bytes){packet->data, packet->size}, sim_now_ms(node));
    if (result != TORC_OK) {
        cluster_fail(node->cluster, "settings: node %u refuses a message: %s", node->index,
                     torc_strerror(result));
    }
}

static void write_later(struct sim_node *node, uint64_t delay_us)
{
    struct network *network = &node->cluster->network;
    network_push(network, (struct event){.at_us = network->now_us + delay_us,
                                         .kind = EVENT_SETTINGS_WRITTEN,
                                         .index = node->index,
                                         .number = node->run});
}

static void begin_write(struct sim_node *node)
{
    bool must = settings_agreement_must_write(node->settings);
    if (node->settings_writing == NULL && (must || node->settings_unsaved)) {
        node->settings_writing = settings_retain(settings_agreement_settings(node->settings));
        write_later(node,
                    must ? network_random(&node->cluster->network, 100, 6000) : WRITE_AGAIN_US);
    }
}

void sim_settings_written(struct sim_node *node, uint64_t run)
{
    if (run != node->run) {
        return;
    }
    if (node->state == SIM_PAUSED) {
        write_later(node, WRITE_AGAIN_US);
        return;
    }
    const struct settings *written = node->settings_writing;
    node->settings_writing = NULL;
    node->settings_unsaved = node->disk_full > 0;
    if (node->disk_full == 0) { /* else it has not been kept, and the node says that it tried */
        buf_reset(&node->disk.settings, SIZE_MAX);
        buf_append(&node->disk.settings, written->encoded.data, written->encoded.size);
    }
    settings_agreement_written(node->settings, written->number, sim_now_ms(node));
    settings_release(written);
    sim_settings_settle(node);
}

static void send_messages(struct sim_node *node)
{
    struct settings_message message;
    while (settings_agreement_take(node->settings, &message)) {
        const struct sim_node *to = sim_find(node->cluster, &message.to);
        if (to != NULL) {
            sim_send(node, CHANNEL_CONTROL,
                     &(struct packet){.to = to->index, .kind = PACKET_SETTINGS},
                     buf_bytes(&message.bytes));
        }
        buf_deinit(&message.bytes);
    }
}

void sim_settings_settle(struct sim_node *node)
{
    uint64_t id = 0;
    enum settings_outcome outcome = SETTINGS_PENDING;
    if (node->settings == NULL) {
        return;
    }
    begin_write(node);
    send_messages(node);
    check_settings(node->cluster, node);
    while (!node->dying && settings_agreement_outcome(node->settings, &id, &outcome)) {
        check_settings_outcome(node->cluster, node, id, outcome);
    }
}
