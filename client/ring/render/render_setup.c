#include "client/ring/render/render_setup.h"

#include "base/text.h"

#define FAILOVER_MACHINES_MIN 3 /* so that a majority remains when one fails */

/* Writes `before`, the cluster's folder as a shell reads it, a slash, and `rest`. */
static void write_path(struct buf *out, const struct setup *setup, const char *before,
                       const char *rest)
{
    buf_append_text(out, before);
    text_append_shell_word(out, setup->folder);
    buf_append_format(out, "/%s", rest);
}

static void write_ports(struct buf *out, const struct setup *setup)
{
    buf_append_text(out, "\n1. Open these TCP ports. The bus port needs UDP too.\n\n"
                         "    for clients and nodes  for monitoring  bus, for nodes only  on\n");
    for (size_t i = 0; i < setup->machine_count; i++) {
        const struct endpoint *address = &setup->machines[i].address;
        if (setup->machines[i].is_chosen) {
            buf_append_format(out, "    %-5d %-15d  %-14d  %-19d  %s\n", address->port,
                              address->port + MACHINE_DIRECT_PORT_OFFSET,
                              address->port + MACHINE_HTTP_PORT_OFFSET,
                              address->port + MACHINE_BUS_PORT_OFFSET, address->host);
        }
    }
}

/* Begins a loop over the chosen machines, which packs the files of each. tar sets owners and modes
 * on the way, and leaves no copy of a secret in a home folder. "torc:0" means the machine's group
 * torc, or root if it has no such group. */
static void write_loop_head(struct buf *out, const struct setup *setup)
{
    buf_append_text(out, "    for host in");
    for (size_t i = 0; i < setup->machine_count; i++) {
        if (setup->machines[i].is_chosen) {
            buf_append_format(out, " %s", setup->machines[i].address.host);
        }
    }
    write_path(out, setup, "; do\n      tar -cC ",
               "$host --owner=0 --group=torc:0 --mode=g=rX,o= ");
}

/* New nodes wait for each other, so the loop cannot wait for a restart. It would therefore empty a
 * running cluster, and must restart no member. The file of the secret tells a member, also while
 * its node is down or serves nothing. A machine whose setup fails does not keep that file, so the
 * next run tries it again. */
static void write_first_loop(struct buf *out, const struct setup *setup)
{
    write_loop_head(out, setup);
    buf_append_text(out, ". |\n"
                         "        ssh $host \"sudo sh -ec '\n"
                         "          cd /etc/torc\n"
                         "          if test -e secret; then\n"
                         "            echo $host is left alone: it has the files of a cluster\n"
                         "            exec cat >/dev/null\n"
                         "          fi\n"
                         "          tar -x &&\n"
                         "            runuser -u torc -- torc-node --config torc.conf "
                         "--check-config &&\n"
                         "            systemctl restart --no-block torc-node ||\n"
                         "            { rm -f secret; echo $host is not set up; exit 1; }'\"\n"
                         "    done\n");
}

static void write_certificate_loop(struct buf *out, const struct setup *setup)
{
    write_loop_head(out, setup);
    buf_append_text(out, "\\\n"
                         "        node.crt ca.crt | ssh $host sudo tar -xC /etc/torc\n"
                         "    done\n");
}

/* These stand before the steps, since they ask for changes to the files. */
static void write_warnings(struct buf *out, const struct setup *setup)
{
    if (setup->task == SETUP_ADD) {
        buf_append_text(
            out, "\nwarning: if you have rotated the secret, first copy /etc/torc/secret from a\n"
                 "running node into each new folder. Also repeat any edits of torc.conf there.\n");
    }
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
    buf_append_format(out, "Wrote the files of %zu new machine%s to %s.\n", setup->chosen_count,
                      setup->chosen_count == 1 ? "" : "s", setup->folder);
    write_warnings(out, setup);
    write_ports(out, setup);
    buf_append_text(
        out, "\n2. Install Torc on each machine. Then copy the machine's folder to /etc/torc,\n"
             "   readable by the group torc, and restart its node:\n\n");
    write_first_loop(out, setup);
    buf_append_text(out, "\n3. Point this shell at the cluster, and look at it:\n\n");
    write_path(out, setup, "    . ", "env\n    torc-ring status\n");
}

static void write_creation(struct buf *out, const struct setup *setup)
{
    char address[ENDPOINT_TEXT_SIZE];
    endpoint_format(&setup->machines[0].address, address);
    write_installation(out, setup);
    write_path(out, setup, "\n4. Let the application trust ", "ca.crt, and give it this URL:\n\n");
    write_path(out, setup, "    rediss://app:$(cat ", "app.password)");
    buf_append_format(out, "@%s\n", address);
    buf_append_format(
        out,
        "\nKeep %s safe: it has all passwords, and the authority's key.\n"
        "The certificates last %d days. Renew them with: torc-ring init DIR --renew\n",
        setup->folder, CERTIFICATE_DAYS);
}

static void write_addition(struct buf *out, const struct setup *setup)
{
    if (setup->chosen_count == 0) {
        buf_append_text(out,
                        "Each of these machines has its folder already, so nothing is written.\n"
                        "To change an option such as the memory, edit the machine's torc.conf.\n");
        return;
    }
    write_installation(out, setup);
}

static void write_renewal(struct buf *out, const struct setup *setup)
{
    buf_append_format(out,
                      "Renewed the certificates of %zu machine%s for %d days.\n"
                      "Copy them to the machines. The nodes load them without a restart.\n\n",
                      setup->chosen_count, setup->chosen_count == 1 ? "" : "s", CERTIFICATE_DAYS);
    write_certificate_loop(out, setup);
    if (setup->renews_authority) {
        buf_append_text(
            out, "\nwarning: the authority would have expired first, so it is renewed too.\n");
        write_path(out, setup, "Give the new ",
                   "ca.crt to all clients before their copy expires.\n");
    }
}

void render_setup(struct buf *out, const struct setup *setup)
{
    switch (setup->task) {
    case SETUP_CREATE: write_creation(out, setup); break;
    case SETUP_ADD: write_addition(out, setup); break;
    case SETUP_RENEW: write_renewal(out, setup); break;
    }
}
