#include "node/core/flush_event.h"

#include "node/core/node.h"
#include "node/core/sessions/client_label.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#define DEED_SIZE 128

void flushed_add(struct flushed *flushed, uint16_t database)
{
    if (flushed->databases == FLUSHED_NOTHING) {
        *flushed = (struct flushed){FLUSHED_ONE, database};
    } else if (flushed->databases == FLUSHED_ONE && flushed->database != database) {
        flushed->databases = FLUSHED_SEVERAL;
    }
}

/* An application's test suite may flush before each test, which must not flood the log. */
static void log_deed(struct node *node, const char *who, const char *name, const char *deed)
{
    if (name[0] == '\0') {
        log_rare_event(&node->log, LOG_EVENT_FLUSH, "%s %s", who, deed);
    } else {
        log_rare_event(&node->log, LOG_EVENT_FLUSH, "%s (%s) %s", who, name, deed);
    }
}

void flush_event_log(struct node *node, const struct session *client, const char *format, ...)
{
    char who[SESSION_WHO_SIZE];
    char deed[DEED_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(deed, sizeof(deed), format, arguments);
    va_end(arguments);
    log_deed(node, session_who(client, who), client == NULL ? "" : client->name, deed);
}

void flush_event_log_commit(struct node *node, const struct session *client, struct bytes label,
                            struct flushed flushed)
{
    assert(flushed.databases != FLUSHED_NOTHING);
    char deed[DEED_SIZE];
    if (flushed.databases == FLUSHED_ONE) {
        (void)snprintf(deed, sizeof(deed), "has emptied database %u in a transaction or a script",
                       flushed.database);
    } else {
        (void)snprintf(deed, sizeof(deed), "has emptied %s databases in a transaction or a script",
                       flushed.databases == FLUSHED_ALL ? "all" : "several");
    }
    if (client != NULL) {
        flush_event_log(node, client, "%s", deed);
        return;
    }
    const char *address = "an unknown address";
    const char *name = "";
    char who[SESSION_WHO_SIZE];
    client_label_read(label, &address, &name);
    (void)snprintf(who, sizeof(who), "the client at %s", address);
    log_deed(node, who, name, deed);
}
