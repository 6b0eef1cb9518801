#include "client/ring/shared/help.h"

#include "base/text.h"
#include "client/secure/login_options.h"

#define SYNTAX_WIDTH 19 /* of the first column in the list of verbs */

/* Lists of verbs. */
#define CHANGES "add drain weight remove rebalance copies move unpin"
#define WITH_JSON                                                                                  \
    CHANGES " status events slots prefixes curve links plan cancel watch check group tenant"
#define WITH_SERVER WITH_JSON " report delete import compare export"

/* One way to use a verb. */
struct form {
    const char *syntax; /* begins with the verb */
    const char *summary;
    const char *example; /* or NULL */
};

/* Lines that belong to the help of some verbs. The help of the whole program has them all. */
struct passage {
    const char *verbs;
    const char *text;
};

static const struct form forms[] = {
    {"init DIR HOST[:PORT]...", "write the files for the machines of a new cluster",
     "init mycluster 10.0.0.1 10.0.0.2 10.0.0.3 --memory 4gb"},
    {"init DIR --client NAME", "issue a certificate for a client", NULL},
    {"init DIR --renew", "renew the certificates in that folder", NULL},
    {"status", "the nodes, what each has, and what is wrong", NULL},
    {"events", "what has happened to the cluster, and when", NULL},
    {"report FILE",
     "write a .tar.gz for a bug report, without any password,\n"
     "secret, key or value",
     "report report.tar.gz"},
    {"slots KEY...", "slot, primary and replicas of each key", "slots user:1 user:2"},
    {"prefixes [PREFIX]",
     "the largest and the busiest kinds of key, or those\n"
     "inside one prefix",
     "prefixes user:"},
    {"curve", "the hit ratio that more or less memory would give", NULL},
    {"links", "the delays between nodes, as their probes measure them", NULL},
    {"plan CHANGE",
     "what a change would move and evict, how long it would\n"
     "take, and how full each node would be",
     "plan add 10.0.0.9:7001"},
    {"add NODE... [W]", "give nodes without slots their share, or weight W each",
     "add 10.0.0.9:7001 --watch"},
    {"drain NODE...", "take all slots from nodes; they stay members", "drain 1f3a --yes --watch"},
    {"weight NODE W", "set a node's share relative to the others, 0 to 100", "weight 1f3a 1.5"},
    {"remove NODE...", "take all slots from nodes, and remove the nodes",
     "remove 10.0.0.4:7001 --watch"},
    {"rebalance --by WHAT",
     "set weights that even out bytes, ops or slots, or that\n"
     "follow the nodes' memory limits; overfills no node",
     "rebalance --by bytes"},
    {"rebalance --by WHAT --pin",
     "even out bytes or ops by pinning single slots;\n"
     "changes no weight",
     "rebalance --by ops --pin"},
    {"copies N", "keep N copies of each key, 1 to 4", "copies 3 --watch"},
    {"move key|group|slot VALUE NODE", "make NODE the primary of that slot, by a pin",
     "move group jobs 10.0.0.2:7001 --watch"},
    {"move key|group|slot VALUE PRIMARY REPLICA...",
     "pin that slot to these owners, one for each copy;\n"
     "they may be its present owners",
     "move group jobs 10.0.0.2:7001 10.0.0.3:7001 --watch"},
    {"unpin key|group|slot VALUE", "let the ring place that slot again", "unpin key '{cart}'"},
    {"unpin all", "remove all pins", NULL},
    {"cancel", "move back what the change under way has moved", NULL},
    {"watch", "follow the change under way until it ends", NULL},
    {"check",
     "verify views, leaders and that all copies are equal,\n"
     "while the cluster is used",
     NULL},
    {"group add NAME PREFIX...", "keep all keys with these prefixes in one slot",
     "group add jobs bull: rq: --keep"},
    {"group add NAME --rest", "keep all keys of no other group in one slot", NULL},
    {"group list", "the key groups, and where they are", NULL},
    {"group remove NAME", "move the keys of a group back to their own slots", NULL},
    {"tenant set NAME", "give some keys their own eviction rule and limit",
     "tenant set pages --db 1 --limit 6gb --dry-run"},
    {"tenant list", "the tenants, with their sizes and counters", NULL},
    {"tenant remove NAME", "remove a tenant; its keys stay", NULL},
    {"delete PATTERN",
     "delete the keys that match, as in SCAN; shows examples\n"
     "and an estimate, and asks",
     "delete 'page:*' --db 1 --dry-run"},
    {"import SOURCE",
     "copy the keys and functions of Redis or Valkey, or\n"
     "restore an export with its indexes and key groups",
     "import dump.rdb --dry-run"},
    {"compare URL", "verify that Redis or Valkey has the same keys and values",
     "compare redis://10.0.0.8:6379"},
    {"export FILE",
     "write the cluster at one moment to an RDB file;\n"
     "FILE - is standard output",
     "export backup.rdb"},
    {NULL, NULL, NULL},
};

static const struct passage notes[] = {
    {"init", "DIR gets a folder for each HOST, with torc.conf, the secret, the users and a\n"
             "certificate. Run init again to add a HOST. It contacts no machine, and prints\n"
             "what to copy where. PORT is the client port; default: 7001. The Sentinel port\n"
             "is 26379, or with another PORT that port plus 3000.\n"},
    {"plan", "CHANGE is add, drain, weight, remove, rebalance, copies, move or unpin, with\n"
             "its arguments.\n"},
    {"plan add drain weight remove move",
     "NODE is an id, its first 4 or more characters, or host:port of any of its ports.\n"},
    {"plan add drain remove",
     "Several nodes are one change, so data moves once. It is refused if one of them\n"
     "is down, or if fewer nodes than copies would remain.\n"},
    {"move unpin rebalance",
     "A pin names the owners of one slot. A ring has up to 64, and status lists them.\n"
     "A change of pins takes no share from a node that is down.\n"},
    {CHANGES " cancel watch",
     "A change is made by the cluster: it goes on when torc-ring is killed.\n"},
    {"import", "SOURCE is an RDB or append-only file, maybe compressed; an append-only folder;\n"
               "or a URL.\n"},
    {"import compare", "URL names a server, a cluster's node or a sentinel:\n"
                       "redis[s]://[USER:PASSWORD@]HOST[:PORT].\n"},
    {NULL, NULL},
};

static const struct passage options[] = {
    {WITH_SERVER, "  -s, --server HOST:PORT[,..]  ports of any nodes; the first that answers\n"
                  "                           is asked; default: $TORC_SERVER\n"},
    {WITH_JSON, "      --json               JSON instead of text\n"},
    {CHANGES " cancel group tenant delete import",
     "      --yes                change without asking\n"},
    {CHANGES " cancel", "      --watch              after a change has begun, go on as watch\n"},
    {"tenant delete import",
     "      --dry-run            tenant, delete, import: only show what would change\n"},
    {"plan rebalance", "      --by WHAT            rebalance: bytes, ops, slots or memory\n"
                       "      --pin                rebalance: change the pins, not the weights\n"},
    {"delete", "      --db N               delete: only in this database, not in all; a URL\n"
               "                           that ends with /0 means --db 0\n"},
    {"group", "      --rest               group add: take all keys that are in no other group\n"
              "      --keep               group add: never evict the keys of the group\n"},
    {"group tenant",
     "      --escaped            group add, tenant set: \\xNN in a prefix is a byte\n"},
    {"report import export", "      --replace            import: overwrite keys that exist;\n"
                             "                           export, report: overwrite FILE\n"},
    {"export", "      --for WHOM           export: redis (default), valkey or redis-7.0;\n"
               "                           needed only if the export says so\n"},
    {"init", "      --memory SIZE        init: the limit of each new node, such as 4gb;\n"
             "                           default: that of the first machine in DIR, or none\n"
             "      --hide-cluster       init: make a new cluster look like one server on its\n"
             "                           client ports, as StackExchange.Redis needs\n"
             "      --shared-name NAME   init: add a load balancer's name to all nodes'\n"
             "                           certificates; may be repeated\n"
             "      --client NAME        init: write NAME.crt and NAME.key for a client\n"
             "                           into DIR/clients; may be repeated\n"
             "      --renew              init: rewrite only the certificates, of all\n"
             "                           machines and clients, or of each HOST\n"},
    {"", "  -h, --help               print this, or the help of VERB, and exit\n"
         "      --version            print the version and exit\n"},
    {"tenant", "\nTenant set\n"
               "      --db N               the keys of this database\n"
               "      --prefix TEXT        the keys that begin so (no pattern); may be repeated\n"
               "      --evict WHICH        any, expiring or never; default: by the policy\n"
               "      --limit SIZE         the most for one copy of its keys, such as 2gb\n"},
    {"import", "\nImport\n"
               "      --flush              check the source, then delete ALL keys, functions\n"
               "                           and indexes of the cluster before copying\n"
               "      --allow-eviction     go on when the cluster evicts keys: only the\n"
               "                           kept keys must fit\n"
               "      --follow             go on applying the source's writes until Ctrl-C\n"
               "      --switch             follow, then pause the source's writes and compare;\n"
               "                           refused if a replica of the source can be promoted\n"},
    {"import compare",
     "\nThe source of import and compare; it ignores the TORC_* variables\n"
     "      --source-master NAME which of a sentinel's masters is the source\n"
     "      --source-password-file FILE  the source's password is its first line\n"
     "      --source-ca FILE     trust these CAs for the source\n"
     "      --source-cert FILE   client certificate for the source\n"
     "      --source-key FILE    its key, if that is not in the same file\n"},
    {WITH_SERVER, "\n" LOGIN_OPTIONS_HELP},
    {NULL, NULL},
};

static bool is_form_of(const struct form *form, const char *verb)
{
    struct bytes syntax = bytes_of(form->syntax);
    return bytes_equal(text_take_until(&syntax, ' '), bytes_of(verb));
}

static bool is_about(const struct passage *passage, const char *verb)
{
    for (struct bytes rest = bytes_of(passage->verbs); rest.size > 0;) {
        if (bytes_equal(text_take_until(&rest, ' '), bytes_of(verb))) {
            return true;
        }
    }
    return false;
}

/* Writes a paragraph with the passages about `verb`, or with all if it is NULL. */
static void write_passages(struct buf *out, const struct passage *passages, const char *verb)
{
    const char *separator = "\n";
    for (const struct passage *passage = passages; passage->text != NULL; passage++) {
        if (verb == NULL || is_about(passage, verb)) {
            buf_append_format(out, "%s%s", separator, passage->text);
            separator = "";
        }
    }
}

/* Writes `left` in a column of that width, and the lines of `right` beside it. */
static void write_columns(struct buf *out, const char *left, int width, const char *right)
{
    if (strlen(left) > (size_t)width) {
        buf_append_format(out, "  %s\n", left);
        left = "";
    }
    for (struct bytes rest = bytes_of(right); rest.size > 0; left = "") {
        const struct bytes line = text_take_line(&rest);
        buf_append_format(out, "  %-*s  %.*s\n", width, left, (int)line.size, line.data);
    }
}

static void write_program(struct buf *out)
{
    buf_append_text(out,
                    "Usage: torc-ring [-s HOST:PORT[,HOST:PORT...]] VERB [ARGUMENTS] [OPTIONS]\n"
                    "Shows the ring of a Torc cluster, and changes it while it is served.\n\n");
    for (const struct form *form = forms; form->syntax != NULL; form++) {
        write_columns(out, form->syntax, SYNTAX_WIDTH, form->summary);
    }
    write_passages(out, notes, NULL);
    write_passages(out, options, NULL);
    buf_append_text(out,
                    "\nExit codes: 0 all is well; 1 a problem was found; 2 wrong usage; 3 cannot\n"
                    "connect; 4 refused, or not what was asked for; 5 not confirmed; 6 not begun\n"
                    "in time; 7 waits for a node; 8 the source cannot be used; 9 not finished.\n"
                    "Colour only on a terminal, and not if NO_COLOR is set.\n"
                    "\n"
                    "Examples:\n"
                    "  torc-ring -s 127.0.0.1:7001 status\n"
                    "  torc-ring drain --help\n");
}

static void write_verb(struct buf *out, const char *verb)
{
    for (const struct form *form = forms; form->syntax != NULL; form++) {
        if (is_form_of(form, verb)) {
            buf_append_format(out, "Usage: torc-ring %s [OPTIONS]\n", form->syntax);
            write_columns(out, "", 0, form->summary);
        }
    }
    write_passages(out, notes, verb);
    write_passages(out, options, verb);
    const char *heading = "\nExample:\n";
    for (const struct form *form = forms; form->syntax != NULL; form++) {
        if (is_form_of(form, verb) && form->example != NULL) {
            buf_append_format(out, "%s  torc-ring %s\n", heading, form->example);
            heading = "";
        }
    }
}

static bool is_verb(const char *word)
{
    for (const struct form *form = forms; form->syntax != NULL; form++) {
        if (is_form_of(form, word)) {
            return true;
        }
    }
    return false;
}

void help_write(struct buf *out, const char *verb)
{
    if (verb != NULL && is_verb(verb)) {
        write_verb(out, verb);
    } else {
        write_program(out);
    }
    buf_append_text(out, "\nMore in torc-ring(1).\n");
}
