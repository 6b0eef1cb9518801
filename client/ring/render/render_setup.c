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

/* Begins a loop over the machines with this work and this client port, or any port for 0. It packs
 * the files of each. tar sets owners and modes on the way, and leaves no copy of a secret in a home
 * folder. "torc:0" means the machine's group torc, or root if it has no such group. */
static void write_loop_head(struct buf *out, const struct setup *setup, enum setup_work work,
                            uint16_t port)
{
    buf_append_text(out, "    for host in");
    for (size_t i = 0; i < setup->machine_count; i++) {
        const struct machine *machine = &setup->machines[i];
        if (machine->work == work && (port == 0 || machine->address.port == port)) {
            buf_append_format(out, " %s", machine->address.host);
        }
    }
    write_path(out, setup, "; do\n      tar -cC ",
               "$host --owner=0 --group=torc:0 --mode=g=rX,o= ");
}

/* New nodes wait for each other, so the loop cannot wait until a node serves. It would therefore
 * empty a running cluster, and must restart no member. The file of the secret tells a member, also
 * while its node is down or serves nothing.
 *
 * The loop waits only for the HTTP port, which a node opens after all others and before it joins.
 * The package's lone node answers there too, so it is stopped first. A machine whose node has
 * exited without answering does not keep the secret, so the next run tries it again. A node that
 * still runs may have joined, so its secret stays. Without reset-failed, systemd refuses to start a
 * node that has just exited five times. */
static void write_first_loop(struct buf *out, const struct setup *setup, uint16_t port)
{
    write_loop_head(out, setup, WORK_CREATE, port);
    buf_append_format(
        out,
        ". |\n"
        "        ssh $host \"sudo sh -ec '\n"
        "          cd /etc/torc\n"
        "          if test -e secret; then\n"
        "            echo $host is left alone: it has the files of a cluster\n"
        "            exec cat >/dev/null\n"
        "          fi\n"
        "          give_up() { rm -f secret; echo $host is not set up; exit 1; }\n"
        "          systemctl -q is-failed torc-node && systemctl reset-failed torc-node\n"
        "          tar -x &&\n"
        "            runuser -u torc -- torc-node --config torc.conf --check-config &&\n"
        "            systemctl stop torc-node &&\n"
        "            systemctl start --no-block torc-node || give_up\n"
        "          for second in \\$(seq 30); do\n"
        "            sleep 1\n"
        "            curl -s -m 1 --noproxy 127.0.0.1 http://127.0.0.1:%d/healthz |\n"
        "              grep -qx ok && exit\n"
        "            systemctl -q is-failed torc-node && break\n"
        "          done\n"
        "          journalctl -t torc-node -n 5 -o cat\n"
        "          systemctl -q is-failed torc-node && give_up\n"
        "          echo $host has its files, but its node does not answer\n"
        "          exit 1'\"\n"
        "    done\n",
        port + MACHINE_HTTP_PORT_OFFSET);
}

static bool is_first_with_its_port(const struct setup *setup, const struct machine *machine)
{
    for (const struct machine *other = setup->machines; other < machine; other++) {
        if (other->work == machine->work && other->address.port == machine->address.port) {
            return false;
        }
    }
    return true;
}

/* A loop names the HTTP port, so machines with another port get a loop of their own. */
static void write_first_loops(struct buf *out, const struct setup *setup)
{
    for (size_t i = 0; i < setup->machine_count; i++) {
        const struct machine *machine = &setup->machines[i];
        if (machine->work == WORK_CREATE && is_first_with_its_port(setup, machine)) {
            write_first_loop(out, setup, machine->address.port);
        }
    }
}

static void write_certificate_loop(struct buf *out, const struct setup *setup)
{
    buf_append_text(out, "Copy them to the machines. The nodes load them without a restart.\n\n");
    write_loop_head(out, setup, WORK_REISSUE, 0);
    buf_append_text(out, "\\\n"
                         "        node.crt ca.crt | ssh $host sudo tar -xC /etc/torc\n"
                         "    done\n");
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
        buf_append_text(
            out,
            "\nwarning: repeat any edits of torc.conf in each new folder. If you have rotated\n"
            "the secret by hand, also copy /etc/torc/secret from a running node into it.\n");
    }
    write_password_doubts(out, setup);
    /* The new machines come last, and all have the same limit. */
    if (setup->machines[setup->machine_count - 1].memory_bytes == 0) {
        buf_append_text(
            out,
            "\nwarning: without --memory, a node grows until its machine is full. Set \"memory\"\n"
            "in each new torc.conf before you copy it.\n");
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
        out, "\n2. Install Torc and curl on each machine. Then copy the machine's folder to\n"
             "   /etc/torc, readable by the group torc, and restart its node. This loop sets a\n"
             "   machine up only once. For later edits, see \"Change torc.conf\" in\n"
             "   production.md.\n\n");
    write_first_loops(out, setup);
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
        write_certificate_loop(out, setup);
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
            "To change an option such as the memory, see \"Change torc.conf\" in production.md.\n");
    }
}

static void write_renewal(struct buf *out, const struct setup *setup)
{
    const size_t count = setup_count_machines(setup, WORK_REISSUE);
    buf_append_format(out, "Renewed the certificates of %zu machine%s for %d days.\n", count,
                      plural(count), CERTIFICATE_DAYS);
    write_certificate_loop(out, setup);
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
