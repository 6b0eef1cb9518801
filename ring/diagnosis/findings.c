#include "ring/diagnosis/findings.h"

#include "base/error.h"
#include "ring/diagnosis/rules.h"
#include "ring/view/naming.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OF_A_KIND_MAX 5

void findings_deinit(struct findings *findings)
{
    for (size_t i = 0; i < findings->count; i++) {
        buf_deinit(&findings->items[i].command);
    }
    buf_deinit(&findings->spare.command);
    free(findings->items);
    *findings = (struct findings){.items = NULL};
}

const struct finding *findings_find(const struct findings *findings, const char *kind)
{
    for (size_t i = 0; i < findings->count; i++) {
        if (strcmp(findings->items[i].kind, kind) == 0) {
            return &findings->items[i];
        }
    }
    return NULL;
}

void finding_write_line(const struct finding *finding, struct buf *out)
{
    const struct bytes command = buf_bytes(&finding->command);
    buf_append_format(out, "%s. %s%s", finding->text, finding->step, command.size > 0 ? ": " : "");
    buf_append(out, command.data, command.size);
}

/* ---- adding ---- */

static struct finding *begin(struct findings *out, int node)
{
    const struct rule *rule = out->rule;
    struct finding *finding = &out->spare;
    if (++out->count_of_rule <= OF_A_KIND_MAX || rule->of_the_rest == NULL) {
        struct finding *items = realloc(out->items, (out->count + 1) * sizeof(*items));
        out->failed = out->failed || items == NULL;
        out->items = items != NULL ? items : out->items;
        finding = items != NULL ? &items[out->count++] : finding;
    }
    buf_deinit(&out->spare.command);
    *finding = (struct finding){.kind = rule->kind, .severity = rule->severity, .node = node};
    finding_step(finding, "%s", rule->step != NULL ? rule->step : "");
    out->gravest = rule->severity > out->gravest ? rule->severity : out->gravest;
    return finding;
}

/* Names of groups and zones may have any bytes. */
TORC_PRINTF(3, 0) static void append(char *text, size_t size, const char *format, va_list arguments)
{
    char *end = text + strlen(text);
    (void)vsnprintf(end, size - (size_t)(end - text), format, arguments);
    for (; *end != '\0'; end++) {
        if ((unsigned char)*end < ' ' || *end == 0x7f) {
            *end = '?';
        }
    }
}

struct finding *findings_add(struct findings *out, const char *format, ...)
{
    struct finding *finding = begin(out, -1);
    va_list arguments;
    va_start(arguments, format);
    append(finding->text, sizeof(finding->text), format, arguments);
    va_end(arguments);
    return finding;
}

struct finding *findings_add_node(struct findings *out, const struct summary *summary, size_t index,
                                  const char *format, ...)
{
    struct finding *finding = begin(out, (int)index);
    (void)snprintf(finding->text, sizeof(finding->text), "%s ",
                   naming_label(&summary->view->nodes[index]).text);
    va_list arguments;
    va_start(arguments, format);
    append(finding->text, sizeof(finding->text), format, arguments);
    va_end(arguments);
    return finding;
}

struct finding *findings_add_wait(struct findings *out, const struct summary *summary, size_t index,
                                  uint32_t slots, const char *what, const char *why)
{
    struct finding *finding = findings_add(out, "%u slots wait for %s%s, which %s", slots, what,
                                           naming_label(&summary->view->nodes[index]).text, why);
    finding->node = (int)index;
    return finding;
}

void finding_step(struct finding *finding, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    finding->step[0] = '\0';
    append(finding->step, sizeof(finding->step), format, arguments);
    va_end(arguments);
}

/* ---- the rules ---- */

static void apply(const struct rule *rule, const struct summary *summary, struct findings *out)
{
    assert((rule->of_cluster == NULL) != (rule->of_node == NULL));
    out->rule = rule;
    out->count_of_rule = 0;
    if (rule->of_cluster != NULL) {
        rule->of_cluster(summary, out);
    }
    for (size_t i = 0; rule->of_node != NULL && i < summary->view->node_count; i++) {
        rule->of_node(summary, i, out);
    }
    if (out->count_of_rule > OF_A_KIND_MAX && rule->of_the_rest != NULL && !out->failed) {
        const size_t more = out->count_of_rule - OF_A_KIND_MAX;
        out->count_of_rule = 0;
        struct finding *rest = findings_add(out, "%zu more %s", more, rule->of_the_rest);
        if (rest->step[0] == '\0') {
            finding_step(rest, "Begin with the nodes that are named");
        }
    }
}

int rules_apply(struct summary *summary)
{
    static const struct rule *const tables[] = {reach_rules, outage_rules, fault_rules,
                                                notice_rules};
    struct findings *out = &summary->findings;
    findings_deinit(out);
    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
        for (const struct rule *rule = tables[i]; rule->kind != NULL; rule++) {
            apply(rule, summary, out);
        }
    }
    for (size_t i = 0; i < out->count; i++) {
        assert(out->items[i].step[0] != '\0');
        out->failed = out->failed || out->items[i].command.failed;
    }
    return out->failed ? TORC_ENOMEM : TORC_OK;
}
