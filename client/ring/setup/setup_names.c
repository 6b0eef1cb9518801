#include "client/ring/setup/setup_names.h"

#include "base/error.h"

static int add_given(struct setup *setup, const char *word)
{
    struct machine host;
    const char *wrong = machine_parse_host(&host, word);
    if (wrong != NULL) {
        return setup_refuse_word(setup, "--shared-name ", word, wrong);
    }
    if (!certificate_names_add_host(&setup->shared_names, host.kind, host.address.host)) {
        return setup_fail_openssl(setup);
    }
    return TORC_OK;
}

static int read_names(struct setup *setup, const struct machine *machine,
                      struct certificate_names *out)
{
    struct certificate node = {0};
    int result = setup_load_public(setup, setup_path(setup, machine, "node.crt").text, &node);
    if (result == TORC_OK && !certificate_names_add_those_of(out, node.x509)) {
        result = setup_fail_openssl(setup);
    }
    certificate_deinit(&node);
    return result;
}

static int choose_if_lacking(struct setup *setup, struct machine *machine)
{
    struct certificate_names names = {0};
    const int result = read_names(setup, machine, &names);
    if (result == TORC_OK && !certificate_names_include(&names, &setup->shared_names)) {
        machine->work = WORK_REISSUE;
    }
    certificate_names_deinit(&names);
    return result;
}

/* In a cluster of one machine, all certificates have that machine's host too. */
static int remove_own_host(struct setup *setup, const struct machine *machine,
                           struct certificate_names *common)
{
    struct certificate_names own = {0};
    const bool is_added = certificate_names_add_host(&own, machine->kind, machine->address.host);
    certificate_names_subtract(common, &own);
    certificate_names_deinit(&own);
    return is_added ? TORC_OK : setup_fail_openssl(setup);
}

static int find_common(struct setup *setup, struct certificate_names *common)
{
    const struct machine *last = NULL;
    size_t count = 0;
    int result = TORC_OK;
    for (size_t i = 0; i < setup->machine_count && result == TORC_OK; i++) {
        const struct machine *machine = &setup->machines[i];
        /* A new machine has no certificate yet, and an operator may have moved one away. */
        if (setup_is_missing(setup_path(setup, machine, "node.crt").text)) {
            continue;
        }
        if (count == 0) {
            result = read_names(setup, machine, common);
        } else {
            struct certificate_names names = {0};
            result = read_names(setup, machine, &names);
            certificate_names_intersect(common, &names);
            certificate_names_deinit(&names);
        }
        last = machine;
        count++;
    }
    return result == TORC_OK && count == 1 ? remove_own_host(setup, last, common) : result;
}

static int inherit(struct setup *setup)
{
    struct certificate_names common = {0};
    int result = find_common(setup, &common);
    if (result == TORC_OK && !certificate_names_add_set(&setup->shared_names, &common)) {
        result = setup_fail_openssl(setup);
    }
    certificate_names_deinit(&common);
    return result;
}

int setup_choose_shared_names(struct setup *setup, const struct init_request *request)
{
    const struct init_names *given = &request->shared_names;
    int result = TORC_OK;
    for (size_t i = 0; i < given->count && result == TORC_OK; i++) {
        result = add_given(setup, given->names[i]);
    }
    for (size_t i = 0; i < setup->machine_count && result == TORC_OK; i++) {
        if (given->count > 0 && setup->machines[i].work == WORK_NONE) {
            result = choose_if_lacking(setup, &setup->machines[i]);
        }
    }
    if (result == TORC_OK && setup_count_machines(setup, WORK_CREATE) > 0) {
        result = inherit(setup);
    }
    return result;
}
