#include "client/ring/render/render_setup.h"

#include "base/text.h"

#include <stdio.h>

#define FAILOVER_MACHINES_MIN 3 /* so that a majority remains when one fails */

/* Writes `before`, the cluster's folder as a shell reads it, a slash, and `rest`. */
static void write_path(struct buf *out, const struct setup *setup, const char *before,
                       const char *rest)
{
    buf_append_text(out, before);
    text_append_shell_word(out, setup->folder);
    buf_append_format(out, "/%s", rest);
}

static const char *plural(size_t count)
{
    return count == 1 ? "" : "s";
}

static void write_ports(struct buf *out, const struct setup *setup)
{
    buf_append_text(out, "\n1. Open these TCP ports. The bus port needs UDP too.\n\n"
                         "    for clients and nodes  for clients  for monitoring  for nodes\n"
                         "    client  direct         Sentinel     HTTP            bus        on\n");
    for (size_t i = 0; i < setup->machine_count; i++) {
        const struct machine *machine = &setup->machines[i];
        if (machine->work != WORK_CREATE) {
            continue;
        }
        const int port = machine->address.port;
        char sentinel[sizeof("65535")] = "off";
        if (machine->sentinel_port != 0) {
            (void)snprintf(sentinel, sizeof(sentinel), "%u", machine->sentinel_port);
        }
        buf_append_format(out, "    %-6d  %-13d  %-11s  %-14d  %-9d  %s\n", port,
                          port + MACHINE_DIRECT_PORT_OFFSET, sentinel,
                          port + MACHINE_HTTP_PORT_OFFSET, port + MACHINE_BUS_PORT_OFFSET,
                          machine->address.host);
    }
}

static void write_apply(struct buf *out, const struct setup *setup)
{
    buf_append_text(out, "    torc-fleet apply ");
    text_append_shell_word(out, setup->folder);
    buf_append_text(out, "\n");
}

static void write_certificate_step(struct buf *out, const struct setup *setup)
{
    buf_append_text(out, "Bring them to the machines. The nodes load them without a restart:\n\n");
    write_apply(out, setup);
}

/* A password is never trimmed, since it may really end with a blank. */
static void write_password_doubts(struct buf *out, const struct setup *setup)
{
    for (size_t i = 0; i < SETUP_USER_COUNT; i++) {
        const char *doubt = text_password_doubt(bytes_of(setup->passwords[i]));
        if (doubt != NULL) {
            buf_append_format(
                out,
                "\nwarning: the password in %s %s.\n"
                "New machines get it as it is. If that is a mistake, correct the file, delete\n"
                "their folders, and run init again.\n",
                setup_users[i].password_file, doubt);
        }
    }
}

/* These stand before the steps, since they ask for changes to the files. */
static void write_warnings(struct buf *out, const struct setup *setup)
{
    if (setup->task == SETUP_ADD) {
        buf_append_text(out, "\nwarning: repeat any edits of torc.conf in each new folder.\n");
    }
    write_password_doubts(out, setup);
    /* The new machines come last, and all have the same limit. */
    if (setup->machines[setup->machine_count - 1].memory_bytes == 0) {
        buf_append_text(
            out,
            "\nwarning: without --memory, a node grows until its machine is full. Set \"memory\"\n"
            "in each new torc.conf before step 2.\n");
    }
    if (setup->machine_count < FAILOVER_MACHINES_MIN) {
        buf_append_text(
            out, "\nwarning: a cluster needs three machines to survive the failure of any one.\n");
    }
}

static void write_installation(struct buf *out, const struct setup *setup)
{
    const size_t count = setup_count_machines(setup, WORK_CREATE);
    buf_append_format(out, "Wrote the files of %zu new machine%s to %s.\n", count, plural(count),
                      setup->folder);
    write_warnings(out, setup);
    write_ports(out, setup);
    buf_append_text(
        out, "\n2. Install Torc and curl on each machine. Then bring the files there, over ssh.\n"
             "   Run the same command after each later edit of a torc.conf:\n\n");
    write_apply(out, setup);
    buf_append_text(out, "\n3. Point this shell at the cluster, and look at it:\n\n");
    write_path(out, setup, "    . ", "env\n    torc-ring status\n");
}

static void write_sentinels(struct buf *out, const struct setup *setup)
{
    for (size_t i = 0; i < setup->machine_count; i++) {
        struct endpoint sentinel = setup->machines[i].address;
        sentinel.port = setup->machines[i].sentinel_port;
        char address[ENDPOINT_TEXT_SIZE];
        endpoint_format(&sentinel, address);
        buf_append_format(out, "    %-11s  %s\n", i == 0 ? "sentinels" : "", address);
    }
}

static void write_client_settings(struct buf *out, const struct setup *setup)
{
    buf_append_text(
        out,
        "\n4. Set the application up for Redis Sentinel, so that it depends on no single\n"
        "   machine. Give it TLS and the login both for the sentinels and for the master:\n\n");
    write_sentinels(out, setup);
    buf_append_text(out, "    master name  mymaster\n");
    write_path(out, setup, "    TLS          on, with the CA certificate ", "ca.crt\n");
    buf_append_format(out, "    user         %s\n", setup_users[USER_APP].name);
    write_path(out, setup, "    password     in the file ", setup_users[USER_APP].password_file);
    buf_append_text(
        out, "\n\n   A cluster client takes all the direct ports in place of the sentinels.\n");
}

/* Lists the clients with this work, if there are any. */
static void write_clients(struct buf *out, const struct setup *setup, enum setup_work work,
                          const char *heading)
{
    for (size_t i = 0; i < setup->client_count; i++) {
        const struct setup_client *client = &setup->clients[i];
        if (client->work != work) {
            continue;
        }
        if (heading != NULL) {
            buf_append_format(out, "%s%s\n\n", buf_size(out) > 0 ? "\n" : "", heading);
            heading = NULL;
        }
        buf_append_text(out, "    ");
        text_append_shell_word(out, setup_client_path(setup, client->name, ".crt").text);
        buf_append_text(out, "\n");
    }
}

static void write_all_clients(struct buf *out, const struct setup *setup)
{
    write_clients(
        out, setup, WORK_CREATE,
        "Issued these certificates for clients. The key of each is in NAME.key beside it.");
    write_clients(out, setup, WORK_REISSUE,
                  "Renewed these certificates. Give each to its client, whose key stays.");
    write_clients(out, setup, WORK_NONE,
                  "These clients have a certificate already, which stays. --renew extends it.");
}

static void write_creation(struct buf *out, const struct setup *setup)
{
    write_installation(out, setup);
    write_client_settings(out, setup);
    /* The operator's own certificate needs no step, since `env` names it. */
    if (setup->client_count > 1) {
        write_all_clients(out, setup);
    }
    buf_append_format(
        out,
        "\nKeep %s safe: it has all passwords, and the authority's key.\n"
        "The certificates last %d days. Renew them with: torc-ring init DIR --renew\n",
        setup->folder, CERTIFICATE_DAYS);
}

static void write_addition(struct buf *out, const struct setup *setup)
{
    const size_t named_count = setup_count_machines(setup, WORK_REISSUE);
    const size_t new_count = setup_count_machines(setup, WORK_CREATE);
    if (named_count > 0) {
        buf_append_format(out, "Added the shared names to the certificates of %zu machine%s.\n",
                          named_count, plural(named_count));
        write_certificate_step(out, setup);
    }
    if (new_count > 0) {
        buf_append_text(out, named_count > 0 ? "\n" : "");
        write_installation(out, setup);
    }
    write_all_clients(out, setup);
    if (named_count + new_count + setup->client_count == 0) {
        buf_append_text(
            out,
            "The folder has these machines and names already, so nothing is written.\n"
            "To change an option such as the memory, edit each torc.conf in it. Then run:\n\n");
        write_apply(out, setup);
    }
}

static void write_renewal(struct buf *out, const struct setup *setup)
{
    const size_t count = setup_count_machines(setup, WORK_REISSUE);
    buf_append_format(out, "Renewed the certificates of %zu machine%s for %d days.\n", count,
                      plural(count), CERTIFICATE_DAYS);
    write_certificate_step(out, setup);
    write_all_clients(out, setup);
    if (setup->renews_authority) {
        buf_append_text(
            out, "\nwarning: the authority would have expired first, so it is renewed too.\n");
        write_path(out, setup, "Give the new ",
                   "ca.crt to all clients before their copy expires.\n");
    }
}

/* Warns of what this run has left out, whatever its task. */
static void write_omissions(struct buf *out, const struct setup *setup)
{
    for (struct bytes rest = buf_bytes(&setup->copies); rest.size > 0;) {
        const struct bytes name = text_take_line(&rest);
        buf_append_format(out,
                          "\nwarning: the folder %.*s is skipped as a copy,\n"
                          "because its torc.conf announces the host of another folder.\n",
                          (int)name.size, name.data);
    }
    if (setup->is_hiding_ignored) {
        buf_append_text(
            out,
            "\nwarning: --hide-cluster has no effect on a folder that exists. To hide a running\n"
            "cluster, send this command to any node: CONFIG SET cluster-commands no\n");
    }
}

void render_setup(struct buf *out, const struct setup *setup)
{
    switch (setup->task) {
    case SETUP_CREATE: write_creation(out, setup); break;
    case SETUP_ADD: write_addition(out, setup); break;
    case SETUP_RENEW: write_renewal(out, setup); break;
    }
    write_omissions(out, setup);
}
