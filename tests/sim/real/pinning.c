#include "tests/sim/real/pinning.h"

#include "node/core/node.h"
#include "ring/view/naming.h"
#include "tests/sim/random_pins.h"
#include "tests/sim/real/copies.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <string.h>

#define PIN_TEXT_SIZE (8 + COPIES_MAX * (NAMING_SHORT_ID_SIZE + 1))
#define TRIES_MAX 20

void pinning_propose(struct host *host)
{
    struct client client = {.name = "operator", .is_steady = true};
    if (client_connect_to(&client, host) && host_runs(host) && host->node->view != NULL) {
        const struct view *view = host->node->view;
        struct prng prng;
        struct pins pins;
        prng_init(&prng, draw(0, UINT32_MAX));
        random_pins(&pins, view, &prng);
        char request[64 + PINS_MAX * PIN_TEXT_SIZE] = "";
        APPEND(request, "TORC.RING PIN %016llx", (unsigned long long)view_ring_tag(view));
        for (const struct pin *pin = pins.items; pin < pins.items + pins.count; pin++) {
            APPEND(request, " %u", pin->slot);
            for (size_t rank = 0; rank < pin->owner_count; rank++) {
                APPEND(request, "%c%s", rank == 0 ? ' ' : ',',
                       naming_short_id(&pin->owners[rank]).text);
            }
        }
        (void)client_call(&client, "%s", request);
    }
    client_close(&client);
}

void pinning_pin_some(struct client *client)
{
    for (unsigned tries = 0; !view_has_pins(host_at(0)->node->view); tries++) {
        if (tries == TRIES_MAX) {
            fail("healing", "the cluster takes no pin");
        }
        pinning_propose(scenario_any_host());
        fiber_sleep(LEASE);
    }
    healing_await(client);
}

void pinning_set_up_faults(void)
{
    copies_set_up_faults();
    scenario.changes_pins = true;
}
