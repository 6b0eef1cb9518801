/* Why a node that runs cannot be reached. Such a node looks dead, so these findings come first. */
#include "ring/diagnosis/rules.h"

#include "base/own_clients.h"
#include "ring/membership/trouble.h"
#include "ring/view/naming.h"

/* Gossip gets an answer twice a second. */
#define UDP_SILENT_MS_MAX 5000
#define UNCONNECTED_S_MAX 10

#define SHARES_ADDRESS "announces the same address as another running node"

/* ---- by the other nodes ---- */

static bool has_outsider(const struct summary *summary)
{
    return summary->stray.address[0] != '\0' && summary->stray.index < 0;
}

static void has_shared_addresses(const struct summary *summary, struct findings *out)
{
    if (has_outsider(summary) && info_is_above(summary->stray.info.shares_address, 0)) {
        findings_add(out, "the node at %s cannot join: it " SHARES_ADDRESS, summary->stray.address);
    }
    for (size_t i = 0; i < summary->view->node_count; i++) {
        if (info_is_above(summary->nodes[i].info.shares_address, 0)) {
            findings_add_node(out, summary, i, SHARES_ADDRESS);
        }
    }
}

/* Silence is a fault only if there is a node that should be heard. */
static bool is_deaf(const struct summary *summary, const struct node_info *info)
{
    if (!info_is_above(info->udp_silent_ms, UDP_SILENT_MS_MAX) ||
        info_is_above(info->shares_address, 0)) {
        return false;
    }
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct node_info *other = &summary->nodes[i].info;
        if (other != info && info_is_above(other->uptime_s, UDP_SILENT_MS_MAX / 1000)) {
            return true;
        }
    }
    return false;
}

static void advise_on_secret(struct finding *finding, const struct node_info *info)
{
    if (info_is_above(info->meets_other_secret, 0)) {
        finding_step(finding, "It refuses their datagrams, because the cluster secrets differ. "
                              "Give all nodes the same --secret-file");
    }
}

static void has_deaf_nodes(const struct summary *summary, struct findings *out)
{
    const struct stray_node *stray = &summary->stray;
    if (has_outsider(summary) && is_deaf(summary, &stray->info)) {
        advise_on_secret(
            findings_add(out, "the node at %s is no member, and hears no other node over UDP",
                         stray->address),
            &stray->info);
    }
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        if (is_deaf(summary, info)) {
            advise_on_secret(findings_add_node(out, summary, i,
                                               "runs, but hears no other node at its UDP port %u",
                                               summary->view->nodes[i].bus_port),
                             info);
        }
    }
}

/* Primaries connect to a node as soon as it is to get their slots. If the port is closed, probes
 * fail too, and may get the node excluded. */
static void gets_no_connection(const struct summary *summary, size_t index, struct findings *out)
{
    const struct view_node *node = &summary->view->nodes[index];
    const struct node_info *info = &summary->nodes[index].info;
    const bool awaits_slots =
        node->status == NODE_SYNCING || trouble_is_excluded(node) ||
        (node->status == NODE_UP && node->weight_target > node->weight_current);
    if (awaits_slots && summary->slots_served > 0 && info->loaded_percent == INFO_UNKNOWN &&
        info->bus_connections == 0 && info_is_above(info->uptime_s, UNCONNECTED_S_MAX)) {
        findings_add_node(out, summary, index,
                          "waits for its slots, but no node has connected to its TCP port %u",
                          node->bus_port);
    }
}

/* ---- by torc-ring, and so by cluster clients ---- */

static void refuses(const struct summary *summary, size_t index, struct findings *out)
{
    const char *refusal = summary->nodes[index].refusal;
    if (refusal[0] == '\0') {
        return;
    }
    struct finding *finding =
        findings_add_node(out, summary, index, "cannot be asked: %s", refusal);
    if (bytes_begin_with(bytes_of(refusal), BYTES_LITERAL("TLS"))) {
        finding_step(finding,
                     "Its --tls-cert must be valid for %s, and each side must trust the other's "
                     "authority. It reloads changed files without a restart",
                     view_node_client_host(&summary->view->nodes[index]));
    } else if (strstr(refusal, TOO_MANY_CLIENTS) != NULL) {
        finding_step(finding,
                     "It has reached its --clients-max. Stop the program that leaks connections");
    }
}

static void answers_elsewhere(const struct summary *summary, size_t index, struct findings *out)
{
    const struct stray_node *stray = &summary->stray;
    const struct node_summary *node = &summary->nodes[index];
    if (stray->address[0] == '\0' || stray->index != (int)index || node->refusal[0] != '\0') {
        return;
    }
    findings_add_node(out, summary, index, "answers at %s, but %s", stray->address,
                      node->has_successor ? "the address that it announces leads to another node"
                                          : "not at the host and direct port that it announces");
}

const struct rule reach_rules[] = {
    {"shared-address", SEVERITY_WARNING, .of_cluster = has_shared_addresses,
     .step = "Give each node the address of its own machine as --announce, and restart those that "
             "had a wrong one",
     .of_the_rest = "share an address"},
    {"wrong-address", SEVERITY_WARNING, .of_node = answers_elsewhere,
     .step = "Its --announce must lead to its own machine, and the firewall must let clients reach "
             "its direct port"},
    {"deaf", SEVERITY_WARNING, .of_cluster = has_deaf_nodes,
     .step =
         "Open the bus port between all nodes, for UDP as well as TCP. If it is open, check the "
         "network, and the node's --announce and --secret-file",
     .of_the_rest = "hear no other node"},
    {"unconnected", SEVERITY_WARNING, .of_node = gets_no_connection,
     .step = "Open the bus port between all nodes, for TCP as well as UDP",
     .of_the_rest = "get no connection"},
    {"refuses", SEVERITY_WARNING, .of_node = refuses,
     .step = "Its process runs. See its log, and docs/errors.md", .of_the_rest = "cannot be asked"},
    {.kind = NULL}};
