/* torc-ring: shows the ring, and changes it. Options, the view through libtorc, then the verb. */
#include "base/error.h"
#include "client/api/connect.h"
#include "client/ring/shared/help.h"
#include "client/ring/verbs/join_wait.h"
#include "client/ring/verbs/verb.h"
#include "client/secure/url.h"
#include "ring/feature_level.h"
#include "torc/torc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CONNECT_TIMEOUT_MS 1000
#define VIEW_TIMEOUT_MS 3000

/* By the variables that decide what a locale's characters are, in their order. */
static bool shows_unicode(void)
{
    static const char *const names[] = {"LC_ALL", "LC_CTYPE", "LANG"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const char *value = getenv(names[i]);
        if (value != NULL && value[0] != '\0') {
            return strcasestr(value, "utf-8") != NULL || strcasestr(value, "utf8") != NULL;
        }
    }
    return false;
}

/* The next command of a script may ask any node, and must see the change. */
static enum exit_code after_change(struct session *session, enum exit_code code)
{
    if (code == EXIT_WELL) {
        session_await_view_everywhere(session);
    }
    return code;
}

static enum exit_code run(struct session *session)
{
    switch (session->options->verb) {
    case RING_STATUS: return verb_status(session);
    case RING_LINKS: return verb_links(session);
    case RING_EVENTS: return verb_events(session);
    case RING_REPORT: return verb_report(session);
    case RING_SLOTS: return verb_slots(session);
    case RING_PREFIXES: return verb_prefixes(session);
    case RING_CURVE: return verb_curve(session);
    case RING_PLAN: return verb_plan(session);
    case RING_CHANGE: return after_change(session, verb_change(session));
    case RING_CANCEL: return after_change(session, verb_cancel(session));
    case RING_WATCH: return after_change(session, verb_watch(session));
    case RING_CHECK: return verb_check(session);
    case RING_GROUP_LIST: return verb_group_list(session);
    case RING_GROUP_CHANGE: return after_change(session, verb_group_change(session));
    case RING_TENANT_LIST: return verb_tenant_list(session);
    case RING_TENANT_CHANGE: return verb_tenant_change(session);
    case RING_DELETE: return verb_delete(session);
    case RING_IMPORT: return verb_import(session);
    case RING_COMPARE: return verb_compare(session);
    case RING_EXPORT: return verb_export(session);
    case RING_INIT: return verb_init(&session->options->init);
    }
    return EXIT_USAGE;
}

static enum exit_code show_help_or_version(const struct ring_options *options)
{
    struct buf text = {0};
    if (options->help) {
        help_write(&text, options->help_verb);
    } else {
        buf_append_text(&text, "torc-ring " TORC_VERSION "\n");
    }
    return session_show(&text);
}

static enum exit_code refuse_unreachable(struct session *session, const char *seeds,
                                         const char *why)
{
    struct buf cause = {0};
    join_wait_explain(session->handle, why, &cause);
    if (!session->options->login.security.use_environment) {
        buf_append_text(&cause, "\ntorc-ring: TORC_SERVER has TLS, but -s has not, so "
                                "TORC_PASSWORD was not sent. Leave -s out, or add --tls");
    }
    buf_append(&cause, "", 1);
    const enum exit_code code = session_refuse(EXIT_UNREACHABLE, "cannot read the ring from %s: %s",
                                               seeds, cause.failed ? why : buf_head(&cause));
    buf_deinit(&cause);
    return code;
}

/* Sets the session's handle and view, or prints why it cannot. */
static enum exit_code connect_session(struct session *session)
{
    const struct ring_options *options = session->options;
    const struct torc_options connect = {.seeds = options->seeds,
                                         .user = options->login.user,
                                         .password = options->login.password,
                                         .connect_timeout_ms = CONNECT_TIMEOUT_MS,
                                         .timeout_ms = VIEW_TIMEOUT_MS};
    const char *seeds = url_without_login(options->seeds);
    const int result = connect_as_ring_tool(&connect, &options->login.security, &session->handle);
    const char *why = session->handle == NULL ? torc_strerror(result) : torc_error(session->handle);
    if (result == TORC_EINVAL || result == TORC_ETOOBIG) {
        if (strncmp(why, "seeds", strlen("seeds")) == 0) {
            return session_refuse(EXIT_USAGE, "%s: %s", ring_options_seeds_origin(options), why);
        }
        return session_refuse(EXIT_USAGE, "%s", why);
    }
    if (result != TORC_OK) {
        return refuse_unreachable(session, seeds, why);
    }
    if (!session_read_view(session)) {
        return session_refuse(EXIT_UNREACHABLE,
                              "cannot read the ring from %s: this is no Torc node", seeds);
    }
    if (level_is_below_floor(session->view->level)) {
        return session_refuse(EXIT_REFUSED,
                              "the cluster runs at feature level %u, and this release needs level "
                              "%d: finish the upgrade to %s first, with the torc-ring of %s",
                              session->view->level, FEATURE_LEVEL_OLDEST, OLDEST_RELEASE,
                              OLDEST_RELEASE);
    }
    /* The operator may have forgotten which cluster this shell was set up for. */
    if (options->seeds_from_environment && ring_options_may_change(options)) {
        (void)fprintf(stderr, "Cluster: %s (from TORC_SERVER)\n", seeds);
    }
    return EXIT_WELL;
}

int main(int argc, char **argv)
{
    struct ring_options options;
    char error[RING_ERROR_SIZE];
    if (ring_options_parse(&options, argc, argv, error) != TORC_OK) {
        (void)fprintf(stderr, "torc-ring: %s\n", error);
        return EXIT_USAGE;
    }
    if (options.help || options.version) {
        return (int)show_help_or_version(&options);
    }
    if (options.warning != NULL) {
        (void)fprintf(stderr, "torc-ring: warning: %s\n", options.warning);
    }
    struct session session = {.options = &options, .terminal = isatty(STDOUT_FILENO) == 1};
    session.look = (struct look){.colour = session.terminal && getenv("NO_COLOR") == NULL,
                                 .unicode = shows_unicode(),
                                 .escapes_utf8 = session.terminal && !shows_unicode()};
    enum exit_code code = options.verb == RING_INIT ? EXIT_WELL : connect_session(&session);
    if (code == EXIT_WELL) {
        code = run(&session);
    }
    view_release(session.view);
    torc_close(session.handle);
    return (int)code;
}
